flotilla_test(pd_http_test DEPS flotilla::pd_http flotilla::memory flotilla::pd_api flotilla::toolkit PkgConfig::cpphttplib)
