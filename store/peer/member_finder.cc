#include "store/peer/member_finder.h"

#include <vector>

#include "common/base/log.h"
#include "store/region/message_context.h"

namespace flotilla::store {

net::Envelope AskWhetherMember(const PeerIdentity& self, PeerId peer, StoreId store) {
  return MakeWord(self, peer, store, {}, MembershipQuestion{});
}

MemberFinder::MemberFinder(pdclient::PdClient* pd, net::Transport* transport,
                           metrics::Registry* metrics)
    : pd_(pd),
      transport_(transport),
      asked_(metrics->AddCounter("flotilla_store_member_searches_total",
                                 "Membership lookups at PD by peers without a leader")),
      refused_(metrics->AddCounter("flotilla_store_member_searches_refused_total",
                                   "Membership lookups postponed by the concurrency limit")) {}

void MemberFinder::Ask(const PeerIdentity& self) {
  if (under_way_.fetch_add(1) >= kMaxUnderWay) {
    under_way_.fetch_sub(1);
    refused_.Increment();
    return;
  }
  asked_.Increment();
  pd_->GetRegionById(self.region_id, [this, self](absl::StatusOr<pdpb::Region> found) {
    if (absl::IsNotFound(found.status())) return AskAllStores(self);
    under_way_.fetch_sub(1);
    if (!found.ok()) {
      LOG_INFO("region {} peer {}: no leader, and PD returned no members: {}", self.region_id,
               self.peer_id, found.status().ToString());
      return;
    }
    for (const metapb::Peer& peer : found->region().peers()) {
      const StoreId store(peer.store_id());
      if (store == self.store_id) continue;
      transport_->Send(AskWhetherMember(self, PeerId(peer.id()), store));
    }
  });
}

// The region may have merged into another one. Its last members keep their tombstones for as long
// as this peer exists, and each tombstone answers for all peers up to its own id.
void MemberFinder::AskAllStores(const PeerIdentity& self) {
  const auto ask = [this, self](const absl::StatusOr<std::vector<metapb::Store>>& stores) {
    under_way_.fetch_sub(1);
    if (!stores.ok()) {
      LOG_INFO("region {} peer {}: no leader, and PD returned no stores: {}", self.region_id,
               self.peer_id, stores.status().ToString());
      return;
    }
    LOG_INFO("region {} peer {}: no leader, and PD does not know the region; asking all stores",
             self.region_id, self.peer_id);
    const PeerId lowest(self.peer_id == PeerId(1) ? 2 : 1);
    for (const metapb::Store& store : *stores) {
      if (StoreId(store.id()) != self.store_id)
        transport_->Send(AskWhetherMember(self, lowest, StoreId(store.id())));
    }
  };
  pd_->GetAllStores(/*exclude_tombstones=*/true, ask);
}

}  // namespace flotilla::store
