add_library(common_engine_under_test STATIC engine_under_test.cc failing_env.cc held_merges.cc)
target_link_libraries(common_engine_under_test PUBLIC flotilla::engine flotilla::rocksdb flotilla::memory GTest::gtest
  PRIVATE flotilla_warnings)
flotilla_test(common_engine_test DEPS common_engine_under_test flotilla::raftlog LABELS quick asan)
