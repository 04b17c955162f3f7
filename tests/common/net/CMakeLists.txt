flotilla_test(common_net_test DEPS flotilla::net LABELS asan)
