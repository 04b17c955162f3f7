flotilla_test(common_transport_test DEPS flotilla::transport LABELS tsan)
