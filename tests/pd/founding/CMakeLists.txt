flotilla_test(pd_founding_test DEPS flotilla::pd_founding)
