flotilla_test(common_tls_test DEPS flotilla::tls LABELS tsan)
