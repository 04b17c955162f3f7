flotilla_test(pd_etcd_test DEPS flotilla::pd_api flotilla::memory)
