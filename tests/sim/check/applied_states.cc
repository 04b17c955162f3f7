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
    if (cluster.logs().IsFollowedByIngestion(id, region.applied.index)) continue;
    const State state{node.id(), HashOf(node, region.state, cluster.plan().txn.clients > 0)};
    const auto [known, is_new] = states_.emplace(std::pair(id, region.applied.index), state);
    if (is_new || known->second.hash == state.hash) continue;
    cluster.violations().Add(
        fmt::format("applied states: region {} at {} is on store {} another one than on store {}",
                    id, region.applied.index, node.id(), known->second.store));
  }
}

}  // namespace flotilla::sim
