flotilla_test(common_rpc_test DEPS flotilla::transport PkgConfig::cpphttplib LABELS tsan)
