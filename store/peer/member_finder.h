// Finds the current members of a region for a peer whose known members do not answer: PD returns
// them, and each is asked whether the peer is still a member (MembershipQuestion). PD's answer
// alone never destroys a peer: it may come from a leader whose change of members is not durable.
//
// Thread-safe; never blocks.
#ifndef FLOTILLA_STORE_PEER_MEMBER_FINDER_H_
#define FLOTILLA_STORE_PEER_MEMBER_FINDER_H_

#include <atomic>

#include "common/metrics/registry.h"
#include "common/net/envelope.h"
#include "common/net/transport.h"
#include "common/pdclient/pd_client.h"
#include "store/region/region.h"

namespace flotilla::store {

// From `self` to a peer of its region on another store.
net::Envelope AskWhetherMember(const PeerIdentity& self, PeerId peer, StoreId store);

class MemberFinder {
 public:
  // At most this many regions are looked up at once. Further peers ask again later
  // (leader_missing_timeout).
  static constexpr int kMaxUnderWay = 64;

  // All must outlive the finder and what it has under way.
  MemberFinder(pdclient::PdClient* pd, net::Transport* transport, metrics::Registry* metrics);

  void Ask(const PeerIdentity& self);

 private:
  void AskAllStores(const PeerIdentity& self);

  pdclient::PdClient* const pd_;
  net::Transport* const transport_;
  metrics::Counter& asked_;
  metrics::Counter& refused_;
  std::atomic<int> under_way_{0};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_MEMBER_FINDER_H_
