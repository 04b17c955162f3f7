flotilla_test(common_disk_test DEPS flotilla::disk flotilla::memory LABELS tsan)
