// Schedulers without a purpose, for tests: they keep leaders, replicas and ranges in motion. Off
// until they are resumed.
#include <iterator>
#include <utility>
#include <vector>

#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr char kShuffled[] = "shuffled for a test";
constexpr char kNoneFound[] = "the randomly chosen region cannot be changed now";

// A random healthy region of a random store; null: the chosen one is not healthy.
RegionPtr DrawRegion(const ScheduleView& view, env::Random& random) {
  const auto& stores = view.cluster.stores;
  if (stores.empty()) return nullptr;
  const auto drawn = std::next(stores.begin(), static_cast<int64_t>(random.Uniform(stores.size())));
  const RegionSet& led = view.cluster.regions.On(drawn->first).led;
  if (led.size() == 0) return nullptr;
  RegionPtr region = view.cluster.regions.Find(led.at(random.Uniform(led.size())));
  return IsWell(view, *region) ? region : nullptr;
}

const metapb::Peer& DrawPeer(const RegionInfo& region, env::Random& random) {
  const auto count = static_cast<uint64_t>(region.meta.peers_size());
  return region.meta.peers(static_cast<int>(random.Uniform(count)));
}

}  // namespace

Decision ShuffleLeaders(const ScheduleView& view, env::Random& random) {
  const RegionPtr region = DrawRegion(view, random);
  if (region == nullptr) return Decision::Nothing(kNoneFound);
  const metapb::Peer& peer = DrawPeer(*region, random);
  if (peer.id() == region->leader.id() || !MayLead(view, *region, peer)) {
    return Decision::Nothing(kNoneFound);
  }
  return Decision::Of(
      MakeOperator("shuffle-leader", OperatorKind::kLeader, *region,
                   {TransferLeader{region->leader_store(), StoreId(peer.store_id())}}, kShuffled));
}

Decision ShuffleRegions(const ScheduleView& view, env::Random& random) {
  const RegionPtr region = DrawRegion(view, random);
  if (region == nullptr) return Decision::Nothing(kNoneFound);
  const MovableReplica replica(view, *region, StoreId(DrawPeer(*region, random).store_id()));
  if (!replica.IsValid()) return Decision::Nothing(kNoneFound);
  std::vector<StoreId> targets;
  for (const auto& [id, store] : view.cluster.stores) {
    if (replica.MayGoTo(store)) targets.push_back(id);
  }
  if (targets.empty()) return Decision::Nothing(kNoneFound);
  auto op = replica.MoveTo(targets[random.Uniform(targets.size())], "shuffle-region", kShuffled);
  if (!op.has_value()) return Decision::Nothing(kNoneFound);
  return Decision::Of(*std::move(op));
}

Decision MergeAtRandom(const ScheduleView& view, env::Random& random) {
  const RegionPtr region = DrawRegion(view, random);
  if (region == nullptr) return Decision::Nothing(kNoneFound);
  const std::vector<RegionPtr> neighbours = Neighbours(view, *region);
  if (neighbours.empty()) return Decision::Nothing(kNoneFound);
  const RegionInfo& target = *neighbours[random.Uniform(neighbours.size())];
  if (!IsWell(view, target)) return Decision::Nothing(kNoneFound);
  absl::StatusOr<Operator> op = PlanMerge(view, *region, target, kShuffled);
  if (!op.ok()) return Decision::Nothing(std::string(op.status().message()));
  return Decision::Of(*std::move(op));
}

}  // namespace flotilla::pd
