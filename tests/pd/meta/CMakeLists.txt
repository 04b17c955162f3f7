flotilla_test(pd_meta_test DEPS flotilla::pd_meta flotilla::memory)
