// Where a store forwards to: the other stores that PD knows.
#ifndef FLOTILLA_STORE_SERVICE_FORWARDING_H_
#define FLOTILLA_STORE_SERVICE_FORWARDING_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/pdclient/pd_client.h"
#include "common/rpc/forwarder.h"

namespace flotilla::store {

// Completes `parts`. `pd` must stay valid until its loop has stopped.
inline std::shared_ptr<rpc::Forwarder> MakeForwarder(rpc::Forwarder::Parts parts,
                                                     std::string own_address,
                                                     pdclient::PdClient* pd) {
  parts.header = "tikv-forwarded-host";
  parts.is_self = [own = std::move(own_address)](const std::string& address) {
    return address == own;
  };
  parts.list_targets = [pd](const rpc::Forwarder::TargetsCallback& done) {
    pd->GetAllStores(/*exclude_tombstones=*/true,
                     [done](const absl::StatusOr<std::vector<metapb::Store>>& stores) {
                       if (!stores.ok()) return done(stores.status());
                       rpc::Forwarder::Targets targets;
                       for (const metapb::Store& store : *stores)
                         targets[store.address()] = rpc::Forwarder::Target::kPeer;
                       done(std::move(targets));
                     });
  };
  return std::make_shared<rpc::Forwarder>(std::move(parts));
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_FORWARDING_H_
