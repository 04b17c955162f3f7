flotilla_test(pd_service_test DEPS flotilla::pd_service flotilla::memory)
