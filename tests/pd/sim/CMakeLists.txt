flotilla_test(pd_sim_test DEPS flotilla::pd_api flotilla::pd_meta flotilla::pd_recovery flotilla::pd_service flotilla::support flotilla::raftlog)
