// The regions led here that have no locks, and in which nothing has been applied since the round
// before last. They share one safe timestamp, so a round (resolved_timestamps.h) does no work for
// them.
//
// A round raises that timestamp to its own, R, when
//  - the regions have left that had a memory lock, an entry or a new term after R was fetched. The
//    memory locks are listed first, because one that is gone by then has become an entry;
//  - each store that has a replica of the others has confirmed them (leader_checks.h). The regions
//    of a store that fails to answer leave, and go on with the majorities of their own rounds.
//
// Each of those stores has a roster of the quiet regions that it shares with this one. A request
// names those that join or leave, and the previous request, so a store notices what it has missed.
//
// Thread: that of ResolvedTimestamps.
#ifndef FLOTILLA_STORE_RESOLVE_QUIET_REGIONS_H_
#define FLOTILLA_STORE_RESOLVE_QUIET_REGIONS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "absl/container/btree_map.h"
#include "flotilla/txn.pb.h"
#include "store/region/leader_watch.h"
#include "store/resolve/replica_marks.h"

namespace flotilla::store {

// What a round has seen of a leader. While it stays the same, the region gets no lock.
struct LeaderState {
  static LeaderState Of(const PublishedPeer& peer) {
    return {peer.generation.load(), peer.ready_term.load(), peer.applying.load()};
  }
  bool operator==(const LeaderState&) const = default;

  uint64_t generation = 0;
  uint64_t term = 0;
  uint64_t index = 0;
};

class QuietRegions {
 public:
  // Both must outlive it. `watch` gets the regions that are disturbed.
  QuietRegions(StoreId store_id, ReplicaMarks* marks, LeaderWatch* watch)
      : store_id_(store_id), marks_(marks), watch_(watch) {}

  size_t size() const { return members_.size(); }
  txn::Timestamp safe_ts() const { return safe_ts_->load(); }

  // The stores that have not answered the last round have failed.
  void BeginRound(txn::Timestamp now);
  // Lets the region join if it can. The present round has found it without locks in `state`.
  bool TryAdd(const RegionViewPtr& view, LeaderState state);
  // The region is quiet, and is still as it was when it joined.
  bool HasUnchanged(const RegionViewPtr& view) const;
  // These do nothing for a region that is not quiet.
  void Remove(RegionId region_id);
  void Disturb(RegionId region_id);

  // Completes the round's requests, and adds those that only the quiet regions need.
  void Ask(std::map<StoreId, txnpb::CheckLeadersRequest>& requests);
  // `response` is null if the call has failed.
  void OnAnswer(StoreId store_id, const txnpb::CheckLeadersResponse* response);

 private:
  struct Member {
    RegionViewPtr view;
    LeaderState state;
  };
  // What another store's roster is, or will be after the next request.
  struct Roster {
    size_t members = 0;
    // 0: the next request begins a new one.
    txn::Timestamp round = 0;
    std::vector<RegionId> left;
  };

  void DisturbAllWith(StoreId store_id);
  void MaybeAdvance();

  const StoreId store_id_;
  ReplicaMarks* const marks_;
  LeaderWatch* const watch_;
  const std::shared_ptr<SharedSafeTs> safe_ts_ = std::make_shared<SharedSafeTs>();
  absl::btree_map<RegionId, Member> members_;
  std::map<StoreId, Roster> rosters_;
  txn::Timestamp round_ = 0;
  // The stores that have yet to confirm the present round.
  std::set<StoreId> awaited_;
  // The stores that have answered the present round, and the one before.
  std::set<StoreId> answered_;
  std::set<StoreId> answered_before_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_QUIET_REGIONS_H_
