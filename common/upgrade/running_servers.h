// Asks the servers that run whether a new one may start beside them. Nothing here changes a file.
//
// The functions block, and must not be called on the loop's thread.
#ifndef FLOTILLA_COMMON_UPGRADE_RUNNING_SERVERS_H_
#define FLOTILLA_COMMON_UPGRADE_RUNNING_SERVERS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/release.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"

namespace flotilla::upgrade {

// Asks PD's leader. FailedPrecondition, with the remedy: the version is below the floor.
// Unavailable: no leader has answered within two seconds.
absl::StatusOr<Release> AskClusterVersion(pdclient::PdClient& pd);

// Like AskClusterVersion, but a PD without a leader will do if one of `members` runs this release.
// That member has seen the old servers stop, and may need the stores' reports to be recovered.
absl::Status CheckPdIsUpgraded(pdclient::PdClient& pd, const std::vector<std::string>& members,
                               rpc::EventLoop& loop, rpc::ChannelPool& pool);

// FailedPrecondition, with the remedy: one of the servers runs an earlier release than this
// program. `names` has their addresses as keys. A server that does not answer counts as stopped.
absl::Status CheckAllStopped(const std::map<std::string, std::string>& names, rpc::EventLoop& loop,
                             rpc::ChannelPool& pool);

}  // namespace flotilla::upgrade

#endif  // FLOTILLA_COMMON_UPGRADE_RUNNING_SERVERS_H_
