// Takes replicas that are known to differ out of service. Lifecycle:
//
//   1. The leader proposes the set of quarantined replicas after a comparison
//      (consistency/checker.h), or when PD has a finding that the region does not show yet
//      (heartbeat/finding_follower.h).
//   2. Apply: the peers are marked, and the region's version grows, so that no request takes effect
//      that was admitted before. A marked replica keeps a copy of its data.
//   3. A marked replica still votes and stores the log. It serves no request, sends no snapshot,
//      and passes leadership on.
//   4. PD rebuilds it from a replica without the mark.
//
// If no majority agrees, all replicas are marked, until a later comparison or an operator decides.
#ifndef FLOTILLA_STORE_OPERATION_QUARANTINE_H_
#define FLOTILLA_STORE_OPERATION_QUARANTINE_H_

#include <set>
#include <string_view>

#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "common/multiraft/state_machine.h"
#include "store/operation/hash.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// The outcome of a comparison. It names stores, because it also holds for the children of a split.
struct Difference {
  // Empty: all replicas are equal.
  std::set<StoreId> stores;
  // The other replicas are right.
  bool is_decided = false;
};

// Makes the marks of a region that this store leads follow the outcome. False: there is nothing to
// propose. REQUIRES: the cluster version is 0.6.0.
bool MaybeProposeQuarantine(const RegionView& view, const Difference& difference,
                            multiraft::Replicator& replicator, const env::Clock& clock);

// Replaces `region`. `sink` gets the data of this replica if it is newly marked, and may be null.
multiraft::CommandResult ApplyQuarantine(multiraft::ApplyContext& context,
                                         const engine::KvEngine& engine, std::string_view body,
                                         const PeerIdentity& self, Region& region,
                                         PublishedPeer& peer, HashSink* sink);

// Whether the command compares or marks replicas, which a quarantined leader may still propose.
bool DecidesQuarantine(std::string_view command);
// The error for every request to a quarantined replica; OK for any other replica.
absl::Status CheckNotQuarantined(const RegionView& view);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_QUARANTINE_H_
