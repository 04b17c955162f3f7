flotilla_test(store_import_test DEPS flotilla::store_core flotilla::memory LABELS asan)
