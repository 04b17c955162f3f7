// An operator: the steps that bring one region from the state in which it was seen to a better one.
// A value; OperatorController runs it.
#ifndef FLOTILLA_PD_SCHEDULE_OPERATOR_H_
#define FLOTILLA_PD_SCHEDULE_OPERATOR_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/base/ids.h"
#include "pd/schedule/op_step.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// What it works on; each kind has its own limit. kReplica repairs; kRegion moves healthy replicas,
// for balance or away from a store that is being removed.
enum class OperatorKind { kReplica, kLeader, kSplit, kRegion, kMerge };
inline constexpr size_t kOperatorKinds = 5;

// A higher priority preempts a lower one: balance, repair, admin.
enum class Priority { kLow, kMedium, kHigh, kUrgent };

struct Operator {
  // The controller assigns it; it is unique within that controller.
  uint64_t id = 0;
  // Such as "make-up-replica"; clients look for "scatter-region".
  std::string desc;
  OperatorKind kind = OperatorKind::kReplica;
  Priority priority = Priority::kLow;
  RegionId region_id;
  // The region's epoch that the steps were made for, and its size. The conf_ver is the one before
  // what the steps find done already, such as a learner that has only to catch up.
  uint64_t version = 0;
  uint64_t conf_ver = 0;
  uint64_t bytes = 0;
  std::vector<OpStep> steps;
  // Why it was created, for display.
  std::string reason;
};

std::string_view KindName(OperatorKind kind);
std::string_view PriorityName(Priority priority);

// With the priority of its kind: repairs and splits come before balance and merges. REQUIRES: steps
// may be empty only for an operator that finds nothing to do.
Operator MakeOperator(std::string desc, OperatorKind kind, const RegionInfo& region,
                      std::vector<OpStep> steps, std::string reason = "");

// Does it count against the limit of its kind? Moves of nearly empty regions do not: their stores
// limit them.
bool IsLimited(const Operator& op);

// Returns the step of an operator that only transfers a leader; otherwise null.
const TransferLeader* TransferOf(const Operator& op);

// Gives an id to each new peer, in every step that names it. False: `next` returned 0, so no ids
// are left.
bool GiveIds(Operator& op, absl::FunctionRef<PeerId()> next);
// How many ids it needs.
uint32_t WantedIds(const Operator& op);

// What an operator will still change, where stores and regions are compared before it is done.
// Adds what the steps from `step` on will change of the region as it is now.
void AddInfluence(const Operator& op, size_t step, const RegionInfo& region, Influence& influence);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_OPERATOR_H_
