flotilla_test(common_backup_test DEPS flotilla::backup_format)
