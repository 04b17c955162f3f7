flotilla_test(common_curl_test DEPS flotilla::curl flotilla::tls PkgConfig::cpphttplib)
