flotilla_test(common_jwt_test DEPS flotilla::jwt LABELS asan)
