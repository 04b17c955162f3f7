#include "client/cli/admin/cluster_wait.h"

#include <chrono>

#include "absl/algorithm/container.h"

namespace flotilla::cli {
namespace {

// Stores report to a new leader of PD at once.
constexpr env::Duration kReportPause = std::chrono::milliseconds(200);
constexpr int kReportPauses = 15;

}  // namespace

absl::StatusOr<steering::v1::StoreDetail> AwaitStore(const CommandContext& context,
                                                     client::Admin& admin, StoreId id) {
  for (int pauses = 0;; ++pauses) {
    absl::StatusOr<steering::v1::StoreDetail> store = admin.steering().StoreById(id);
    if (!store.ok() || (store->state() != "up" && store->state() != "disconnected")) return store;
    const bool is_serving = context.session.probe().CheckHealth(store->store().address()).ok();
    if (!is_serving && store->state() == "up") store->set_state("unreachable");
    const bool is_complete = store->silent_ms() >= 0 || !is_serving || pauses >= kReportPauses;
    if (is_complete || context.processes.Pause(kReportPause)) return store;
  }
}

absl::StatusOr<toolkit::ClusterState> AwaitClusterState(CommandContext& context) {
  bool is_new = false;  // PD's leader.
  for (int pauses = 0;; ++pauses) {
    absl::StatusOr<toolkit::ClusterState> state = toolkit::CollectClusterState(context.session);
    if (!state.ok()) return state;
    const bool lacks_stores = absl::c_any_of(state->stores, [&](const toolkit::StoreState& store) {
      return !store.HasReported() && store.health.ok() && !store.store.physically_destroyed() &&
             pauses < kReportPauses;
    });
    is_new = is_new || lacks_stores;
    // The leaders of regions report together with their stores.
    const bool lacks_leaders = absl::c_any_of(
        state->regions, [](const pdpb::Region& region) { return region.leader().id() == 0; });
    const bool may_lack_leaders = is_new && pauses < kReportPauses;
    const bool is_complete = !lacks_stores && !(may_lack_leaders && lacks_leaders);
    if (is_complete || context.processes.Pause(kReportPause)) return state;
  }
}

}  // namespace flotilla::cli
