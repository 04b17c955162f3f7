# The clients of tests/common/rpc need flotilla::rpc.
flotilla_test(common_http_test DEPS flotilla::http flotilla::rpc PkgConfig::cpphttplib LABELS tsan)
