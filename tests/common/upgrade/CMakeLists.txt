flotilla_test(common_upgrade_test DEPS flotilla::upgrade flotilla::disk flotilla::rocksdb common_log_engine_under_test LABELS asan)
