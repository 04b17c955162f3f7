flotilla_test(store_coprocessor_test DEPS flotilla::store_core flotilla::memory LABELS asan tsan)
