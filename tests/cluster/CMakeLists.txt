add_subdirectory(powerloss)
flotilla_library(cluster_support SOURCES shell.cc process_usage.cc client_crowd.cc open_loop.cc DEPS flotilla::cli)
add_subdirectory(chaos)

# Real processes. The parts run side by side, except those that assert times or need the processors to themselves.
flotilla_test(cluster_test DEPS flotilla::cluster_support flotilla::engine PkgConfig::cpphttplib
  LABELS slow processes TIMEOUT 2400
  SOURCES process_cluster.cc register_writers.cc failover_test.cc durability_test.cc drain_test.cc
  idle_test.cc paused_leader_test.cc catch_up_test.cc refusal_test.cc abuse_test.cc overload_test.cc
  disk_full_test.cc tiny_disk.cc damage_test.cc old_copy_test.cc pd_members_test.cc pd_recovery_test.cc
  recover_test.cc growth_test.cc hot_region_test.cc tls_test.cc day_two_test.cc large_result_test.cc
  client_crowd_test.cc txn_commands_test.cc process_cluster_test.cc
  APART old_copy_test.cc pd_recovery_test.cc recover_test.cc growth_test.cc)
target_compile_definitions(cluster_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
flotilla_test_part(cluster_test disks LABELS full processes CASES DiskFullTest.*)
flotilla_test_part(cluster_test repair LABELS full processes
  CASES DamageTest.* ScrubTest.* OldCopyTest.* EmptiedPdTest.* RecoverTest.* PdRecoveryTest.*)
flotilla_test_part(cluster_test growth CASES GrowthTest.* PdMembersTest.*)
flotilla_test_part(cluster_test crashes CASES DurabilityTest.* PausedLeaderTest.* CatchUpTest.*)
flotilla_test_part(cluster_test failover ALONE CASES FailoverTimeTest.* *DrainTest.* HotRegionTest.* ClientCrowdTest.*)
flotilla_test_part(cluster_test abuse ALONE CASES AbuseTest.Bytes* AbuseTest.Headers* AbuseTest.Questions*)
flotilla_test_part(cluster_test resources ALONE LABELS measures
  CASES AbuseTest.CallsThatAreTakenBackAtOnce AbuseTest.AStoreWithoutFileDescriptorsWaitsForThem)
flotilla_test_part(cluster_test idle ALONE LABELS full CASES IdleTest.*)
flotilla_test_part(cluster_test overload ALONE LABELS full measures CASES *OverloadTest.*)
foreach(program flotilla flotilla-pd flotilla-store)
  if(TARGET ${program})
    add_dependencies(cluster_test ${program})
  endif()
endforeach()

flotilla_test(many_cores_test DEPS flotilla::cluster_support PkgConfig::cpphttplib LABELS slow processes tsan TIMEOUT 600
  SOURCES process_cluster.cc register_writers.cc many_cores_test.cc client_threads_test.cc)
target_compile_definitions(many_cores_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(many_cores_test flotilla flotilla-pd flotilla-store)

flotilla_test(chaos_test DEPS flotilla::cluster_support LABELS slow alone TIMEOUT 600 SOURCES chaos_test.cc)
target_compile_definitions(chaos_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(chaos_test flotilla-chaos)
flotilla_test_part(chaos_test long ALONE LABELS full
  CASES ChaosTest.Timestamps* ChaosTest.NodesThatAreSlow* ChaosTest.DisksThatLie*)

# In networks of their own, as under chaos.
flotilla_test(narrow_link_test DEPS flotilla::chaos PkgConfig::cpphttplib LABELS slow full alone TIMEOUT 600
  SOURCES narrow_link_test.cc)
target_compile_definitions(narrow_link_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(narrow_link_test flotilla-chaos)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(flotilla_cluster_script name script cases)
  add_custom_target(${name} DEPENDS flotilla flotilla-pd flotilla-store)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${cases})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600 ${ARGN}
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endfunction()
flotilla_cluster_script(cluster_bulk_test bulk_test.py BulkTest)
flotilla_cluster_script(cluster_users_test users_test.py "UsersTest;WithoutTlsTest")
flotilla_cluster_script(cluster_credentials_test credentials_test.py CredentialsTest)
set_tests_properties(cluster_credentials_test PROPERTIES LABELS "slow;full;processes")
flotilla_cluster_script(cluster_method_rights_test method_rights_test.py MethodRightsTest LABELS processes)
flotilla_cluster_script(cluster_teams_test users_test.py "TokensTest;QuotasTest")
flotilla_cluster_script(cluster_markers_test encryption_test.py MarkersTest)
flotilla_cluster_script(cluster_keys_test encryption_test.py "KeysTest;RotationTest")
flotilla_cluster_script(cluster_vault_test encryption_test.py VaultTest)
flotilla_cluster_script(cluster_restart_test restart_test.py "StoresTest;FirstStartTest;MembersTest")
flotilla_cluster_script(cluster_debug_test debug_test.py "NamesTest;BundleTest;PagesTest;LiveOptionsTest")
flotilla_cluster_script(cluster_sudden_fill_test sudden_fill_test.py SuddenFillTest)
set_tests_properties(cluster_sudden_fill_test PROPERTIES LABELS "slow;full;processes")
flotilla_cluster_script(cluster_hung_read_test hung_read_test.py HungReadTest)
flotilla_cluster_script(cluster_hung_read_time_test hung_read_test.py HungReadTimeTest RUN_SERIAL TRUE)
flotilla_cluster_script(cluster_slow_peers_test slow_peers_test.py SlowPeersTest RUN_SERIAL TRUE)
flotilla_cluster_script(cluster_uneven_zones_test uneven_zones_test.py UnevenZonesTest RUN_SERIAL TRUE)
set_tests_properties(cluster_bulk_test cluster_users_test cluster_teams_test cluster_markers_test cluster_keys_test cluster_hung_read_test
  cluster_restart_test PROPERTIES LABELS "slow;processes")
# A build with a sanitizer has no heap profile.
set_tests_properties(cluster_debug_test PROPERTIES LABELS "slow;processes;measures")
set_tests_properties(cluster_hung_read_time_test cluster_slow_peers_test cluster_uneven_zones_test
  PROPERTIES LABELS "slow;processes;alone")
# A sanitizer's runtime must come before any preloaded library.
flotilla_cluster_script(cluster_one_address_test one_address_test.py "OneAddressTest;NoWayTest")
flotilla_cluster_script(cluster_slow_listen_test slow_listen_test.py SlowListenTest)
set_tests_properties(cluster_one_address_test cluster_slow_listen_test PROPERTIES LABELS "slow;processes;measures")
