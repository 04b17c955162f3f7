// How data of a cluster below the floor (common/base/release.h) come to this release.
//
// The operator stops all servers, and starts the new ones:
//  1. A server makes sure that no old one runs (running_servers.h), before it changes a file. A
//     store asks PD's leader. A PD member asks all servers in its metadata (pd/full_stop.h).
//  2. Migrate converts the files, before the engines open. It may be interrupted at any step.
//     Tables need no step: the engine reads format 5, and writes format 6.
//  3. PD's leader raises the version before it serves, without waiting for absent servers. Those
//     get no messages until they run this release (Resolver in store/store_parts.h).
//
// To raise the floor, raise both constants of common/base/release.h, and delete the comparisons
// with kNewestClusterVersion that guard new entries, and the second list below. The tests that fail
// then name the scripts that have the number too.
//
// These places serve stored data, and cannot move here. Each is followed by its test.
//   Entries of old Raft logs, which are replayed:
//     store/operation/write.cc, erase.cc, fence.cc    StoredEntriesTest
//     pd/meta/cluster_version.h, with the five checks while applying in etcd_commands.cc and
//       meta_commands.cc     ClusterVersionTest.OldCommandsHaveTheEffectThatTheyHadAtTheirVersion
//     pd/meta/keyspace_commands.cc                    tests/pd/api/keyspace_history_test.cc
//   Tables and data directories:
//     common/engine/rocks_kv_engine.cc                RocksTableFormatTest
//     common/engine/space_reclaimer.cc                RocksGarbageTest
//     store/peer/unknown_region.h                     SplitReplayTest
//     store/request/api_reply.h                       tests/store/kv/txn_api_test.cc
//     pd/data_dir.cc                                  DataDirTest
//     client/cli/local/local_cluster.h                tests/client/cli/local_cluster_test.cc
//   PD's metadata:
//     pd/api/gc_api.cc                                tests/pd/api/gc_api_test.cc
//     pd/api/barrier_change.cc                        tests/pd/api/users_test.cc
//   Backups, logs and records of mirrors:
//     client/backup/mirror.cc, toolkit/feed_text.cc   tests/client/backup/mirror_test.py
//     client/backup/log_writer.cc                     StoredLogTest
//     client/backup/replay.cc                         LogTest
//     client/cli/backup/restore_command.cc            tests/client/backup/cluster_test.py
//     client/backup/log_files.cc                      tests/client/backup/choice_test.cc
//
// Only the floor's release needs these:
//     LeaveEmptyDatabase in upgrade.cc                MigrationTest, tests/upgrade/run
//     common/transport/raft_receiver.cc, reads_packed RaftReceiverTest
//     pd/meta/member_commands.cc, command_level       MemberMessageTest
//     client/sdk/checked_pd_client.cc, the wait       tests/client/sdk/checked_pd_client_test.cc
#ifndef FLOTILLA_COMMON_UPGRADE_UPGRADE_H_
#define FLOTILLA_COMMON_UPGRADE_UPGRADE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "common/env/file_system.h"
#include "common/raftlog/segment_log_engine.h"

namespace flotilla::upgrade {

// Brings the locked data directory `dir` to the current format, if it has another. DataLoss: the
// old files are damaged. ResourceExhausted: the disk is too full. In both cases they stay as they
// are.
absl::Status Migrate(env::FileSystem& files, const std::string& dir,
                     const raftlog::SegmentLogOptions& log_options);

// Whether the release that wrote this database could not open it again after this program has.
bool HasOldTables(const std::string& database);

// ResourceExhausted, with the space that `what` lacks, unless `bytes` are free.
absl::Status CheckSpace(const std::string& what, uint64_t bytes, const env::DiskSpace& space);

}  // namespace flotilla::upgrade

#endif  // FLOTILLA_COMMON_UPGRADE_UPGRADE_H_
