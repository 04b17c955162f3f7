// What a host asks its tenant without a group's delegate.
//
// Thread-safe: all raft workers call it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_TENANT_H_
#define FLOTILLA_COMMON_MULTIRAFT_TENANT_H_

#include <string_view>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/net/envelope.h"

namespace flotilla::multiraft {

class Tenant {
 public:
  virtual ~Tenant() = default;
  virtual absl::Status GroupNotFound(RegionId region_id) const = 0;
  virtual absl::Status Busy() const = 0;
  // The group's raft worker has stood still for so long that another peer probably leads.
  virtual absl::Status Stalled(RegionId /*region_id*/) const { return Busy(); }
  // The tenant may add the group and step the message again.
  virtual void OnMessageToUnknownGroup(net::Envelope envelope) = 0;
  // True: the command may be replicated without calling a delegate (fast_path.h). Each one that
  // MayHibernate would now accept it in its own epoch, as a proposal and from its leader, and it
  // does not outlive snapshots.
  virtual bool IsRoutine(std::string_view /*command*/) const { return false; }
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_TENANT_H_
