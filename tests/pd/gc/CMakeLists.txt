flotilla_test(pd_gc_test DEPS flotilla::pd_gc)
