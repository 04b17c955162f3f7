add_subdirectory(coprocessor)
add_subdirectory(import)
add_subdirectory(snapshot)
add_subdirectory(tidb)
add_subdirectory(txn)
file(GLOB store_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cc
  ${CMAKE_CURRENT_SOURCE_DIR}/*/*_test.cc)
list(FILTER store_test_sources EXCLUDE REGEX "/(coprocessor|import|snapshot|cluster|tidb|txn)/")
flotilla_test(store_test SOURCES ${store_test_sources} fake_pd.cc DEPS flotilla::store_core flotilla::pd_meta flotilla::memory
  APART operation/forced_change_test.cc peer/region_peer_test.cc quorum_loss/revival_test.cc)
flotilla_test_part(store_test large CASES ExpirySweeperTest.RemovesAMillionRowsWithinTwoMinutes LABELS slow asan)
# Whole stores under virtual time, with what changes and checks them.
flotilla_library(store_cluster SOURCES fake_pd.cc kv_workload_history.cc region_changer.cc region_history.cc
    snapshot_links.cc store_client.cc store_cluster.cc
  DEPS flotilla::store_core flotilla::pd_meta flotilla::support)
flotilla_test(store_cluster_test SOURCES cluster/store_cluster_test.cc cluster/leadership_test.cc cluster/message_faults_test.cc
    cluster/crash_point_test.cc cluster/partition_test.cc cluster/late_apply_test.cc cluster/removed_peer_test.cc
    cluster/child_snapshot_test.cc cluster/merge_test.cc cluster/merge_crash_test.cc cluster/quorum_loss_test.cc cluster/region_hibernation_test.cc
    cluster/key_group_test.cc cluster/split_replay_test.cc
  DEPS flotilla::store_cluster LABELS slow asan
  APART cluster/message_faults_test.cc cluster/crash_point_test.cc cluster/late_apply_test.cc cluster/removed_peer_test.cc
    cluster/child_snapshot_test.cc cluster/merge_test.cc cluster/merge_crash_test.cc cluster/quorum_loss_test.cc cluster/region_hibernation_test.cc)
flotilla_test(store_inspection_test SOURCES cluster/inspection_test.cc DEPS flotilla::store_cluster)
flotilla_test(store_faults_test OPTIMIZED SOURCES cluster/store_faults_test.cc DEPS flotilla::store_cluster
  LABELS slow seeds asan TIMEOUT 900)
