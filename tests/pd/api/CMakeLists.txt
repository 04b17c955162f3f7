flotilla_test(pd_api_test DEPS flotilla::pd_service flotilla::memory)
