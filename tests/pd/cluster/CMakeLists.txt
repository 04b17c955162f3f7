flotilla_test(pd_cluster_test DEPS flotilla::pd_cluster)
