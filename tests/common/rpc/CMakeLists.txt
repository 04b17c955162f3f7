flotilla_test(common_rpc_test DEPS flotilla::rpc PkgConfig::cpphttplib LABELS tsan)
