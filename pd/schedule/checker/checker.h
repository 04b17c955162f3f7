// The checker interface: a name, a description, and a pure function that inspects one region and
// returns what it needs now.
#ifndef FLOTILLA_PD_SCHEDULE_CHECKER_CHECKER_H_
#define FLOTILLA_PD_SCHEDULE_CHECKER_CHECKER_H_

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

struct CheckView {
  const ScheduleView& view;
  // Keys at which a client waits for a split.
  const SplitBoundaries& asked_for;
};

// Why a region that needs an operator gets none yet.
struct Postponed {
  // As in Operator. Empty: the checker does not know them yet.
  std::string desc;
  std::string reason;
  // What the region waits for, with its id. Empty: nothing is postponed.
  std::string blocker;
  // It only waits for its turn at a busy store.
  bool is_brief = false;
  // The patrol looks at the region again from this time on, also if nothing is reported. If it is
  // not set, that is at once for a region with a blocker, and never for one without.
  std::optional<env::Instant> until = std::nullopt;
};

struct Checker {
  std::string_view name;
  // What it does, in a sentence.
  std::string_view description;
  OperatorKind kind = OperatorKind::kReplica;
  // Without an operator, `postponed` is unchanged or set to what the region waits for.
  std::optional<Operator> (*check)(const CheckView& view, const RegionInfo& region,
                                   Postponed* postponed) = nullptr;
};

// In the order in which they are asked: the first one that finds something decides.
std::span<const Checker> AllCheckers();

// ---- What they ask -----------------------------------------------------------------------------

// The one thing to do for the region now, or nullopt; then `postponed`, unless null, names the
// repair that has to wait, if any. New peers have id 0: the caller gives them one.
std::optional<Operator> CheckReplicas(const ScheduleView& view, const RegionInfo& region,
                                      Postponed* postponed = nullptr);

// Finishes a joint configuration that a leader's failure left behind.
std::optional<Operator> CheckJointState(const RegionInfo& region);

// Nothing while the region or its neighbour has its range for less than the configured interval, is
// hot, or is not as the placement rules want it. `why`, unless null, gives the reason why a small
// region is not merged.
std::optional<Operator> CheckMerge(const ScheduleView& view, const RegionInfo& region,
                                   std::string* why = nullptr);
// Before this time CheckMerge finds nothing, unless the region or the directives change.
env::Instant EarliestMerge(const ScheduleView& view, const RegionInfo& region);

// Cuts regions where a keyspace, an arc of its ring or a placement rule begins or ends, so that no
// region holds keys of two.

// Keys of one split operator: a store carries it out in one step.
inline constexpr size_t kMaxKeysPerSplit = 512;

// An operator that splits the region at the boundaries that lie inside it, or nullopt.
std::optional<Operator> CheckSplit(const SplitBoundaries& boundaries, const RegionInfo& region);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_CHECKER_CHECKER_H_
