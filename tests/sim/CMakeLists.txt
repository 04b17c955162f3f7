# The whole-cluster simulator: PD, stores and clients in one thread under virtual time.
set(sim_sources ${PROJECT_SOURCE_DIR}/tests/store/region_history.cc)
foreach(folder . rpc node fault check)
  file(GLOB folder_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.cc)
  list(FILTER folder_sources EXCLUDE REGEX "(/main|_test)\\.cc$")
  list(APPEND sim_sources ${folder_sources})
endforeach()
flotilla_library(sim SOURCES ${sim_sources} DEPS flotilla::support flotilla::workload flotilla::pd_core
  flotilla::store_core flotilla::backup flotilla::sql_vfs APART ${CMAKE_CURRENT_SOURCE_DIR}/node/store_node.cc)
flotilla_uses_coroutines(flotilla_sim)

add_executable(flotilla-sim main.cc)
target_link_libraries(flotilla-sim PRIVATE flotilla::sim CLI11::CLI11 flotilla_warnings flotilla_allocator)

flotilla_test(sim_test OPTIMIZED SOURCES simulation_test.cc lost_store_test.cc workers_test.cc shortest_test.cc pd_away_test.cc repair_test.cc
  disk_copy_test.cc founding_test.cc gc_test.cc hot_region_test.cc mixed_releases_test.cc pd_streams_test.cc restart_test.cc
  client_deadlines_test.cc detours_test.cc lease_test.cc
  DEPS flotilla::sim LABELS slow seeds asan TIMEOUT 600)
file(GLOB txn_scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.cc)
flotilla_test(txn_cluster_test SOURCES ${txn_scenarios} DEPS flotilla::sim LABELS asan)
flotilla_uses_coroutines(txn_cluster_test)
file(GLOB tidb_scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tidb/*.cc)
flotilla_test(tidb_cluster_test SOURCES ${tidb_scenarios} scenarios/txn_cluster.cc scenarios/txn_requests.cc
  DEPS flotilla::sim LABELS asan)
file(GLOB user_scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/users/*.cc)
flotilla_test(users_cluster_test SOURCES ${user_scenarios} scenarios/txn_cluster.cc scenarios/txn_requests.cc
  DEPS flotilla::sim LABELS asan)
# The other half of the 1,000 seeds, so that the two run side by side.
add_custom_target(sim_more_seeds_test DEPENDS sim_test)
add_test(NAME sim_more_seeds_test COMMAND sim_test --gtest_filter=*PromisesHold*)
set_tests_properties(sim_more_seeds_test PROPERTIES TIMEOUT 600 LABELS "slow;full;seeds"
  ENVIRONMENT "FLOTILLA_FIRST_SEED=501")
