# All targets, in fuzz_corpus_test or, with FLOTILLA_FUZZ (tests/fuzz/run), in a program of libFuzzer.
file(GLOB fuzz_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_fuzz.cc)
add_library(flotilla_fuzz_targets STATIC ${fuzz_sources} seed_messages.cc)
target_include_directories(flotilla_fuzz_targets PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(flotilla_fuzz_targets
  PUBLIC flotilla::base flotilla::env
  PRIVATE flotilla::raft flotilla::raft_scenario flotilla::raftlog flotilla::multiraft flotilla::http flotilla::transport flotilla::config
    flotilla::engine flotilla::rocksdb flotilla::memory flotilla::store_core flotilla::store_txn flotilla::store_snapshot flotilla::store_snapshot_grpc flotilla::pd_core flotilla::client flotilla::cli flotilla::proto GTest::gtest
    flotilla::playground flotilla::tidb_plan nlohmann_json::nlohmann_json flotilla_warnings)
flotilla_uses_coroutines(flotilla_fuzz_targets)

# In every build, so that it is seen to compile.
add_library(flotilla_libfuzzer_main OBJECT libfuzzer_main.cc)
target_link_libraries(flotilla_libfuzzer_main PRIVATE flotilla_fuzz_targets flotilla_warnings)

if(FLOTILLA_FUZZ)
  add_executable(flotilla-fuzz $<TARGET_OBJECTS:flotilla_libfuzzer_main>)
  target_link_libraries(flotilla-fuzz PRIVATE flotilla_fuzz_targets flotilla_warnings)
  target_link_options(flotilla-fuzz PRIVATE -fsanitize=fuzzer)
else()
  flotilla_test(fuzz_corpus_test OPTIMIZED DEPS flotilla_fuzz_targets LABELS asan)
endif()
