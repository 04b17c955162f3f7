flotilla_test(common_auth_test DEPS flotilla::auth LABELS asan)
