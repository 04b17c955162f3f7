// The operators under way: at most one a region, limited by kind and by store, driven by the
// heartbeats of their regions, aborted when they time out or when the region changed under them.
//
// Thread-safe: one mutex. RPC threads report heartbeats; the leadership stage adds and expires.
#ifndef FLOTILLA_PD_SCHEDULE_OPERATOR_CONTROLLER_H_
#define FLOTILLA_PD_SCHEDULE_OPERATOR_CONTROLLER_H_

#include <array>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"
#include "pd/schedule/store_limiter.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

// An operator as it is reported.
struct OperatorRecord {
  uint64_t id = 0;
  std::string desc;
  OperatorKind kind = OperatorKind::kReplica;
  Priority priority = Priority::kLow;
  RegionId region_id;
  pdpb::OperatorStatus status = pdpb::RUNNING;
  // In words and as data, and how many are done.
  std::vector<std::string> steps;
  std::vector<steering::v1::Step> step_details;
  size_t steps_done = 0;
  // Why it was made.
  std::string purpose;
  // Why it was aborted.
  std::string reason;
  // By the wall clock; 0: it has not ended.
  int64_t began_at_ms = 0;
  int64_t ended_at_ms = 0;
  // The region's report that completed the operator; null: it did not succeed, or had nothing to
  // do.
  std::shared_ptr<const pdpb::Region> result;
};

// How many operators ended, by name (Operator::desc) and outcome.
using EndedOperators = absl::btree_map<std::pair<std::string, pdpb::OperatorStatus>, uint64_t>;

// The stores whose ping is overdue, with the age of their last one.
using SilentStores = absl::btree_map<StoreId, env::Duration>;

class OperatorController {
 public:
  OperatorController(const env::Clock* clock, const OperatorLimits& limits)
      : clock_(clock), limits_(limits) {}

  void SetLimits(const OperatorLimits& limits);

  // Also cancels the operators whose current step transfers a leader to an unreachable store.
  void SetSilentStores(SilentStores silent);

  // Takes the operator over and gives it an id. It takes the place of one of lower priority.
  // AlreadyExists: the region has one of the same or a higher one. ResourceExhausted: too many of
  // its kind are under way, or one of its stores has got or lost enough for now; neither holds for
  // urgent ones. An operator that merges keeps others away from the neighbour, too. One without
  // steps has succeeded at once. `record`, unless null, gets the operator as it begins.
  // FailedPrecondition: it moves a leader or a replica to a silent store.
  absl::Status Add(Operator op, OperatorRecord* record = nullptr);
  // What Add would answer for an urgent operator. Changes nothing.
  absl::StatusOr<OperatorRecord> Preview(Operator op);
  // False: there is none.
  bool Cancel(RegionId region, const std::string& reason);

  // Processes the region's heartbeat and returns what its leader should do now; nullopt: nothing,
  // or it was sent a moment ago.
  std::optional<pdpb::RegionHeartbeatResponse> OnRegion(const RegionInfo& region);
  // `other` covers what was known as `region`: this ends a merge, successfully or not.
  void OnRegionGone(RegionId region, const RegionInfo& other);
  // Regions whose instruction is due to be resent without a new report, in case it was lost.
  std::vector<RegionId> RegionsToRemind() const;
  // Aborts operators that timed out.
  void ExpireOverdue();
  // Aborts operators that add a replica on a lost store: they cannot finish.
  void GiveUpLostTargets(const absl::btree_set<StoreId>& lost);
  // Aborts the merges that need a replica on one of these stores: they would stop a region in vain.
  void GiveUpMergesOn(const absl::btree_set<StoreId>& failing);

  bool HasOperator(RegionId region) const;
  // Would an operator of this priority be taken for the region?
  bool MayAdd(RegionId region, Priority priority) const;
  bool HasRoom(OperatorKind kind) const;
  // How many more of the kind may begin.
  size_t Room(OperatorKind kind) const;
  // ResourceExhausted: one of the operator's stores has reached its limit. Changes nothing.
  absl::Status CheckStoreLimits(const Operator& op) const;
  size_t running_count() const;
  // What they will still change on the stores.
  Influence Remaining(const ClusterView& view) const;
  // The same, with what the stores' limits still allow.
  Influence RemainingWithBudgets(const ClusterView& view);

  // The operator under way, or the last one that the region had; nullopt: none is remembered.
  std::optional<OperatorRecord> Status(RegionId region) const;
  // Those under way, by region.
  std::vector<OperatorRecord> Running() const;
  // Finished operators that match `wanted`, the latest first; at most `limit`.
  std::vector<OperatorRecord> Ended(absl::FunctionRef<bool(const OperatorRecord&)> wanted,
                                    size_t limit) const;
  // Counts all operators of this leadership, including those that have left the history.
  EndedOperators CountEnded() const;

 private:
  struct Run {
    Operator op;
    int64_t began_at_ms = 0;
    env::Instant began;
    // The other region of a merge, whose operator fails with this one.
    RegionId partner;
    size_t step = 0;
    env::Instant step_began;
    // When the step was last sent to the leader; none: not yet.
    std::optional<env::Instant> told;
    // Of the region's leader at that time.
    uint64_t told_term = 0;
    std::shared_ptr<const pdpb::Region> result;
  };
  using Runs = absl::btree_map<RegionId, Run>;

  size_t Limit(OperatorKind kind) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckMayBegin(const Operator& op) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckTargets(const Operator& op) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckPings(StoreId store, env::Duration limit) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckNextLeader(const OpStep& step) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckGivesWay(RegionId region, Priority priority) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  const Run& Begin(Operator op, RegionId partner) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Passes over the steps that are done. False: the operator came to its end and is gone.
  bool AdvanceSteps(Runs::iterator it, const RegionInfo& region)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ends the operators for which `why` returns a reason.
  void GiveUp(pdpb::OperatorStatus status, absl::FunctionRef<std::string(const Run&)> why)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Finish(Runs::iterator it, pdpb::OperatorStatus status, std::string reason)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Ends the region's operator, if there is one, for the sake of `op`.
  void MakeWay(const Operator& op) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Remember(OperatorRecord record) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  static OperatorRecord RecordOf(const Run& run);

  const env::Clock* const clock_;
  mutable Mutex mutex_;
  OperatorLimits limits_ ABSL_GUARDED_BY(mutex_);
  StoreLimiter stores_ ABSL_GUARDED_BY(mutex_);
  TransferWindows transfers_ ABSL_GUARDED_BY(mutex_);
  SilentStores silent_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_id_ ABSL_GUARDED_BY(mutex_) = 0;
  Runs running_ ABSL_GUARDED_BY(mutex_);
  std::array<size_t, kOperatorKinds> running_by_kind_ ABSL_GUARDED_BY(mutex_) = {};
  std::deque<OperatorRecord> history_ ABSL_GUARDED_BY(mutex_);
  // Views share it, so a change makes a copy.
  std::shared_ptr<const HeldRegions> held_ ABSL_GUARDED_BY(mutex_);
  EndedOperators ended_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_OPERATOR_CONTROLLER_H_
