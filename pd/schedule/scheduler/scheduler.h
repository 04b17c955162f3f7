// The scheduler interface: a name, a description, and a pure function of a view and a seed that
// returns what to do now, or the reason for doing nothing.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/random.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// The bytes that stores lack of their shares: of each ring, and with nullopt of all other regions.
using Lacking = std::map<std::optional<KeyspaceId>, std::map<StoreId, double>>;

struct Decision {
  std::vector<Operator> operators;
  // Why there are none.
  std::string why;
  Lacking lacking = {};
  // The scheduler makes one operator at a time, and may be asked again at once.
  bool is_partial = false;

  static Decision Of(std::vector<Operator> operators, std::string why_none) {
    if (!operators.empty()) why_none.clear();
    return {std::move(operators), std::move(why_none)};
  }
  static Decision Of(Operator op) {
    return {.operators = {std::move(op)}, .why = "", .is_partial = true};
  }
  static Decision Nothing(std::string why) { return {.operators = {}, .why = std::move(why)}; }
};

struct Scheduler {
  std::string_view name;
  // What it does, in a sentence.
  std::string_view description;
  // False: only after it was resumed.
  bool is_usual = true;
  // It is asked while there is room for another operator of this kind.
  OperatorKind kind = OperatorKind::kLeader;
  Decision (*schedule)(const ScheduleView& view, env::Random& random) = nullptr;
  // It transfers leaders, as many as the stores' windows allow (TransferWindows).
  bool is_bulk = false;
};

// In the order in which they are asked.
std::span<const Scheduler> AllSchedulers();

// ---- The schedulers; the file of each says what it does ----------------------------------------

Decision EvictLeaders(const ScheduleView& view, env::Random& random);

Decision BalanceRings(const ScheduleView& view, env::Random& random);
Decision BalanceRingLeaders(const ScheduleView& view, env::Random& random);

// The cost of a plan is counted in steps, each about as long as a look at a region or a store.
inline constexpr int64_t kStepsOfMove = 500;

// For plans (ring_plan.h): what the two schedulers of rings would do to the ring until it is
// balanced or no steps are left. `carry_out` must apply the operator to the view at once. Returns
// why they would not begin; empty: they would.
std::string SettleRing(const ScheduleView& view, const HashRing& ring, env::Random& random,
                       absl::FunctionRef<void(Operator)> carry_out, int64_t& steps_left);

Decision BalanceLeaders(const ScheduleView& view, env::Random& random);

// Moves the region's leader to the store of its voters that leads fewest; an operator without
// steps when it is there already. Peers stay where they are.
Operator ScatterLeader(const ScheduleView& view, const RegionInfo& region);

// More regions are scattered in several parts.
inline constexpr size_t kMaxScattered = 256;
// Returns an operator for each region, which spreads their replicas or else their leaders. It has
// no steps if the region is well placed. REQUIRES: they have leaders.
std::vector<Operator> Scatter(const ScheduleView& view, const std::vector<RegionPtr>& regions);

Decision BalanceRegions(const ScheduleView& view, env::Random& random);

Decision ReducePartners(const ScheduleView& view, env::Random& random);

Decision SpreadHotRegions(const ScheduleView& view, env::Random& random);

Decision ShuffleLeaders(const ScheduleView& view, env::Random& random);
Decision ShuffleRegions(const ScheduleView& view, env::Random& random);
Decision MergeAtRandom(const ScheduleView& view, env::Random& random);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_
