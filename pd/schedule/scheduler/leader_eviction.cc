// Moves leaders away from stores that should not lead: that stop, are being removed, are unhealthy,
// or have a leader weight of 0.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr size_t kRegionsTried = 64;
constexpr std::string_view kFull = "full";

// Empty: it may keep its leaders.
std::string_view WhyEvicted(const StoreInfo& store) {
  if (store.IsTombstone() || store.meta.physically_destroyed()) return "";
  if (store.stats.is_stopping()) return "stopping";
  if (store.IsRemoving()) return "being removed";
  if (store.settings.leader_weight <= 0) return "of leader weight 0";
  if (store.is_outlier) return "an outlier in health";
  return store.IsFull() ? kFull : "";
}

}  // namespace

Decision EvictLeaders(const ScheduleView& view, env::Random& random) {
  std::string stuck;
  for (const auto& [id, store] : view.cluster.stores) {
    const RegionSet& led = view.cluster.regions.On(id).led;
    const std::string_view why = WhyEvicted(store);
    if (why.empty() || led.size() == 0) continue;
    if (!view.HasTransferRoom(id)) {
      stuck = absl::StrCat("the limit of concurrent leader transfers is reached for store ",
                           id.value());
      continue;
    }
    const size_t start = random.Uniform(led.size());
    for (size_t i = 0; i < std::min(led.size(), kRegionsTried); ++i) {
      const RegionPtr region = view.cluster.regions.Find(led.at((start + i) % led.size()));
      if (region->IsJoint() || view.is_busy(region->id())) continue;
      StoreId next = PickNextLeader(view, *region, {id});
      if (next == StoreId() && store.is_outlier)
        next = PickNextLeader(view, *region, {id}, LeaderRules::kIgnore);
      if (next == StoreId() || !view.HasTransferRoom(next)) continue;
      if (why == kFull && view.Store(next)->IsFull()) continue;
      Operator op =
          MakeOperator("evict-leader", OperatorKind::kLeader, *region, {TransferLeader{id, next}},
                       absl::StrCat("store ", id.value(), " is ", ToAbsl(why)));
      op.priority = Priority::kMedium;
      return Decision::Of(std::move(op));
    }
    stuck = absl::StrCat("store ", id.value(), " is ", ToAbsl(why), " and leads ", led.size(),
                         " regions, which are busy or have no other voter that can lead");
  }
  return Decision::Nothing(stuck.empty() ? "no store has leaders to move away" : stuck);
}

}  // namespace flotilla::pd
