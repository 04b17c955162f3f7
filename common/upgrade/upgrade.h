// How data of a cluster below the floor (common/base/release.h) come to this release.
//
// The operator stops all servers, and starts the new ones:
//  1. A server makes sure that no old one runs (running_servers.h), before it changes a file. A
//     store asks PD's leader. A PD member asks all servers in its metadata (pd/full_stop.h).
//  2. Migrate converts the files, before the engines open. It may be interrupted at any step.
//     Tables need no step: the engine reads format 5, and writes format 6.
//  3. PD's leader raises the version before it serves, without waiting for absent servers.
//
// To raise the floor, raise both constants of common/base/release.h, and delete what compared a
// version with the newest one, and the three things at the end of this list.
//
//   pd/meta/cluster_version.h client/sdk/checked_pd_client.cc common/engine/rocks_kv_engine.cc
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
