// A member's checks that it does not start beside the servers of a cluster below the floor
// (common/upgrade/upgrade.h). Both block, and refuse with FailedPrecondition and the remedy.
#ifndef FLOTILLA_PD_FULL_STOP_H_
#define FLOTILLA_PD_FULL_STOP_H_

#include "absl/status/status.h"
#include "common/encryption/key_store.h"
#include "common/env/file_system.h"
#include "pd/data_dir.h"
#include "pd/meta/member.h"
#include "pd/pd_config.h"

namespace flotilla::pd {

// For a new member, before it has a directory. It may go on if no leader answers.
absl::Status CheckClusterToJoin(const PdConfig& config);

// Makes `dir` refuse the releases that cannot use it any more. If its data are from below the
// floor, it first makes sure that all old servers have stopped, and else leaves the files as they
// are.
absl::Status RequireFloor(env::FileSystem& files, const encryption::KeyStore& keys, DataDir& dir,
                          const PdConfig& config, const MemberList& configured);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_FULL_STOP_H_
