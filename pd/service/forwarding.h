// Where a member of PD forwards to: the members and the stores in its copy of the metadata. That
// includes itself, for a client that has reached it under another address.
#ifndef FLOTILLA_PD_SERVICE_FORWARDING_H_
#define FLOTILLA_PD_SERVICE_FORWARDING_H_

#include <memory>
#include <string>
#include <utility>

#include "common/base/status_macros.h"
#include "common/rpc/forwarder.h"
#include "pd/member/replica.h"

namespace flotilla::pd {

inline absl::StatusOr<rpc::Forwarder::Targets> ForwardingTargets(Replica& replica) {
  using Target = rpc::Forwarder::Target;
  ASSIGN_OR_RETURN(const auto stores, replica.store().reader().Stores());
  rpc::Forwarder::Targets targets;
  for (const metapb::Store& store : stores) {
    // Data passes through the thread that also serves timestamps.
    if (store.state() != metapb::StoreState::Tombstone)
      targets[store.address()] = Target::kPacedPeer;
  }
  for (const Member& member : replica.members().All()) targets[member.address] = Target::kPeer;
  return targets;
}

// Completes `parts`. `replica` must stay valid until its loop has stopped.
inline std::shared_ptr<rpc::Forwarder> MakeForwarder(rpc::Forwarder::Parts parts,
                                                     Replica* replica) {
  parts.header = "pd-forwarded-host";
  // The header names the member that the client takes for the leader.
  parts.is_self = [replica](const std::string& address) {
    const Member& self = replica->members().self();
    return address == self.address || replica->leadership().leader() == self.id;
  };
  parts.list_targets = [replica](const auto& done) { done(ForwardingTargets(*replica)); };
  return std::make_shared<rpc::Forwarder>(std::move(parts));
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SERVICE_FORWARDING_H_
