flotilla_test(pd_keyspace_test DEPS flotilla::pd_keyspace)
