flotilla_test(client_query_test DEPS flotilla::query flotilla::store_core LABELS asan)
