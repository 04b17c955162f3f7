flotilla_test(common_multiraft_test DEPS flotilla::multiraft flotilla::support flotilla::errors LABELS tsan
  SOURCES apply_worker_test.cc command_frame_test.cc hand_over_test.cc host_log_test.cc host_read_test.cc host_hibernation_test.cc
    frames_test.cc host_catch_up_test.cc host_fast_path_test.cc host_frames_test.cc host_round_test.cc host_test.cc
    lease_keeper_test.cc log_truncation_test.cc proposal_queue_test.cc read_queue_test.cc store_liveness_test.cc threaded_host_test.cc
    ticker_test.cc tick_schedule_test.cc fitness_test.cc health_monitor_test.cc transferee_test.cc worker_inbox_test.cc)
flotilla_test_part(common_multiraft_test large CASES HostTest.GroupsTakeTurnsWhereNotAllHeartbeatsFit LABELS slow asan)
flotilla_test(common_multiraft_faults_test OPTIMIZED DEPS flotilla::multiraft flotilla::support SOURCES host_faults_test.cc
  LABELS slow seeds asan TIMEOUT 900)
# The worked example of docs/internals/state_machine.md.
flotilla_test(state_machine_example_test DEPS flotilla::multiraft flotilla::support
  SOURCES example/counter.cc example/counter_test.cc)
