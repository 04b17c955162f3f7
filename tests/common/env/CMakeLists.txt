flotilla_test(common_env_test DEPS flotilla::env flotilla::memory LABELS tsan)
