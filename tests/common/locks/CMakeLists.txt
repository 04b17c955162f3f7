flotilla_test(common_locks_test DEPS flotilla::locks)
