add_library(common_log_engine_under_test STATIC log_engine_under_test.cc)
target_link_libraries(common_log_engine_under_test PUBLIC flotilla::raftlog flotilla::memory GTest::gtest
  PRIVATE flotilla_warnings)
flotilla_compile_quickly(common_log_engine_under_test)
flotilla_test(common_raftlog_test DEPS common_log_engine_under_test flotilla::support LABELS asan tsan
  APART log_engine_test.cc log_writer_test.cc segment_log_engine_test.cc encrypted_segments_test.cc)
