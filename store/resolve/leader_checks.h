// Answers the rounds of other stores (resolved_timestamps.h): it says which of their leaders are
// still in the term of the replica here, and takes their safe timestamps.
//
// A quiet region (quiet_regions.h) is named only when it joins or leaves its store's roster. In
// between, an answer confirms it by not naming it as disturbed. That is safe because a peer lists
// its region as changed before it votes in a new term, and each answer follows that list first.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_RESOLVE_LEADER_CHECKS_H_
#define FLOTILLA_STORE_RESOLVE_LEADER_CHECKS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "flotilla/txn.pb.h"
#include "store/region/region_index.h"
#include "store/resolve/replica_marks.h"

namespace flotilla::store {

class LeaderChecks {
 public:
  // Both must outlive it.
  LeaderChecks(const RegionIndex* index, ReplicaMarks* marks)
      : index_(index),
        marks_(marks),
        changes_(index->changes().Subscribe(/*wants_writes=*/false)) {}

  void Answer(const txnpb::CheckLeadersRequest& request, txnpb::CheckLeadersResponse& response);
  // Called once a round. It forgets the replicas and the rosters that are gone.
  void Tidy();

 private:
  static constexpr uint32_t kMaxMissedRounds = 60;

  // A replica as it was when its region joined.
  struct Member {
    static Member Of(const RegionView& view);
    bool operator==(const Member&) const = default;

    uint64_t peer_id = 0;
    uint64_t version = 0;
    uint64_t term = 0;
  };
  struct Roster {
    txn::Timestamp round = 0;
    uint32_t missed_rounds = 0;
    std::shared_ptr<SharedSafeTs> safe_ts = std::make_shared<SharedSafeTs>();
    absl::flat_hash_map<RegionId, Member> members;
    // These have left since the last answer, because their replicas have changed.
    std::vector<RegionId> disturbed;
  };

  void FollowChanges() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Null: the request does not continue the roster that is here.
  Roster* Continue(const txnpb::CheckLeadersRequest::Quiet& quiet)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Remove(Roster& roster, RegionId region_id);

  const RegionIndex* const index_;
  ReplicaMarks* const marks_;
  const std::shared_ptr<RegionChanges::List> changes_;
  Mutex mutex_;
  std::map<StoreId, Roster> rosters_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_LEADER_CHECKS_H_
