#include "tests/sim/check/applied_states.h"

#include <spdlog/fmt/fmt.h>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "store/region/region_storage.h"

namespace flotilla::sim {
namespace {

// It reads everything: not each time.
constexpr uint64_t kEvery = 20;

// Of the region as its replica knows it, and of its keys.
uint64_t HashOf(StoreNode& node, const store::RegionState& state, bool has_transactions) {
  uint64_t hash = Xxh3(state.region.SerializeAsString()) +
                  Xxh3(state.merge.other.SerializeAsString()) +
                  static_cast<uint64_t>(state.merge.phase);
  engine::ReadOptions options;
  options.bounds = {state.region.start_key(), state.region.end_key()};
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    if (cf != engine::ColumnFamily::kDefault && !has_transactions) continue;
    const auto it = node.disk().engine.NewIterator(cf, options);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      hash = hash * 31 + Xxh3(it->key());
      hash = hash * 31 + Xxh3(it->value());
    }
    CHECK_OK(it->status());
  }
  return hash;
}

}  // namespace

void AppliedStates::Look(Cluster& cluster) {
  if (++looks_ % kEvery != 0) return;
  for (auto& node : cluster.stores()) {
    // What is damaged is for the product to find.
    if (node->IsServing() && !node->IsDamaged()) LookAt(cluster, *node);
  }
}

std::optional<Index> AppliedStates::ExactIndex(Cluster& cluster, StoreNode& node, RegionId id,
                                               Index stored) {
  Index index = stored;
  if (const store::RegionViewPtr view = node.core().index().Find(id)) {
    Life& life = lives_[{node.id(), id}];
    if (life.peer != view->peer || life.generation != view->peer->generation)
      life = {view->peer, view->peer->generation, cluster.logs().HighestIndex(id)};
    index = std::max(index, Index(view->peer->applying));
    if (index >= life.bound) return index;
  }
  return cluster.logs().IsFollowedByRawWrite(id, index) ? std::nullopt : std::optional(index);
}

void AppliedStates::LookAt(Cluster& cluster, StoreNode& node) {
  const auto regions = store::LoadRegions(node.disk().engine);
  CHECK_OK(regions.status());
  for (const store::PersistedRegion& region : *regions) {
    if (region.state.kind != store::RegionState::Kind::kNormal) continue;
    const RegionId id(region.state.region.id());
    // Its keys are its neighbour's on this store.
    const auto taken_in = store::IsTakenIn(node.disk().engine, id, /*flushed=*/false);
    CHECK_OK(taken_in.status());
    if (*taken_in) continue;
    cluster.logs().OnApplied(node.id(), id, region.applied);
    const std::optional<Index> index = ExactIndex(cluster, node, id, region.applied.index);
    if (!index.has_value() || cluster.logs().IsFollowedByIngestion(id, *index)) continue;
    const State state{node.id(), HashOf(node, region.state, cluster.plan().txn.clients > 0)};
    const auto [known, is_new] = states_.emplace(std::pair(id, *index), state);
    if (is_new || known->second.hash == state.hash) continue;
    cluster.violations().Add(
        fmt::format("applied states: region {} at {} is on store {} another one than on store {}",
                    id, *index, node.id(), known->second.store));
  }
}

}  // namespace flotilla::sim
