// Limits of each store on moves of replicas and of leaders.
//
// Not thread-safe: OperatorController guards them.
#ifndef FLOTILLA_PD_SCHEDULE_STORE_LIMITER_H_
#define FLOTILLA_PD_SCHEDULE_STORE_LIMITER_H_

#include <optional>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "common/env/clock.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_config.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// Replicas that a store may get or lose at once.
struct MoveBudget {
  double replicas = 0;
  std::optional<env::Instant> as_of;
};
struct MoveBudgets {
  MoveBudget adds;
  MoveBudget removals;
};

// Limits how fast stores get and lose replicas: one budget per store that refills over time. A
// store that has used it up waits; a large replica may overdraw it once. Repairs wait only for the
// stores that receive replicas.
class StoreLimiter {
 public:
  // ResourceExhausted, naming the store: the operator has to wait.
  absl::Status Check(const OperatorLimits& limits, const Operator& op, env::Instant now);
  // The result of Check, without refilling the budgets.
  absl::Status Peek(const OperatorLimits& limits, const Operator& op, env::Instant now) const;
  // The operator begins.
  void Take(const OperatorLimits& limits, const Operator& op, env::Instant now);
  // Adds what is left of each store's budgets.
  void AddTo(const OperatorLimits& limits, const ClusterView& view, Influence& influence);

 private:
  absl::btree_map<StoreId, MoveBudgets> stores_;
};

// Adds an operator that has not begun: all that it will change, and its cost to the budgets.
void AddPlanned(const Operator& op, const RegionInfo& region, Influence& influence);

// How many leaders a store may gain and lose at a time: a window that grows with each transfer that
// ends quickly and halves when one is slow. So leaders move as fast as the stores elect them.
class TransferWindows {
 public:
  // Operators that do more than transfer a leader are ignored, because other limits cover them.
  void Begin(const Operator& op);
  // `succeeded`: the region reported the new leader.
  void End(const Operator& op, env::Instant began, env::Instant now, bool succeeded);

  // Adds each store's window.
  void AddTo(Influence& influence) const;

 private:
  struct Window {
    int size = kFirstTransferWindow;
    int under_way = 0;
    // True if it has filled up since it was last empty. Only then do quick transfers enlarge it.
    bool was_full = false;
    // Transfers that began before do not halve it again.
    env::Instant halved{};
  };

  absl::btree_map<StoreId, Window> stores_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_STORE_LIMITER_H_
