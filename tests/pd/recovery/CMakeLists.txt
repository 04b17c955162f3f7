flotilla_test(pd_recovery_test DEPS flotilla::backup_format flotilla::pd_recovery flotilla::memory flotilla::pd_api)
