flotilla_test(pd_tso_test DEPS flotilla::pd_tso)
