add_subdirectory(scenario)
add_subdirectory(sim)

add_executable(raft-scenario raft_scenario.cc)
target_link_libraries(raft-scenario PRIVATE flotilla::raft_scenario flotilla_warnings)

add_executable(raft-sim raft_sim.cc)
target_link_libraries(raft-sim PRIVATE flotilla::raft_sim flotilla_warnings)

flotilla_test(raft_scenario_test SOURCES scenario_test.cc DEPS flotilla::raft_scenario LABELS asan)
flotilla_test(raft_sim_test OPTIMIZED SOURCES sim_test.cc DEPS flotilla::raft_sim LABELS slow seeds TIMEOUT 1200)
target_compile_definitions(raft_sim_test PRIVATE FLOTILLA_RAFT_SIM="$<TARGET_FILE:raft-sim>")
add_dependencies(raft_sim_test raft-sim)
