#include "pd/schedule/patrol.h"

namespace flotilla::pd {
namespace {

// What the checkers read of the stores to decide that a region needs nothing. What they read only
// to choose a store does not matter here, because a region stays listed while it waits for one.
std::vector<uint64_t> StandingsOf(const ClusterView& cluster) {
  std::vector<uint64_t> standings;
  for (const auto& [id, store] : cluster.stores) {
    uint64_t standing = store.broken_links.size();
    for (const bool flag : {store.IsAlive(cluster.now), store.IsLost(cluster.now),
                            store.IsDisconnected(cluster.now), store.IsUnreachable(cluster.now),
                            store.IsReachedByPeers(cluster.now), store.has_failed}) {
      standing = standing << 1 | uint64_t{flag};
    }
    standings.push_back(standing);
    for (const StoreId other : store.broken_links) standings.push_back(other.value());
  }
  return standings;
}

}  // namespace

void Patrol::SetPaused(std::string_view checker, bool is_paused) {
  if (is_paused) {
    paused_.insert(checker);
  } else if (paused_.erase(checker) > 0) {
    CheckAll();
  }
}

void Patrol::Follow(const ClusterView& cluster, const Cluster::News& news) {
  for (const RegionId region : news.regions) {
    const bool is_gone = cluster.regions.PastOf(region) == nullptr;
    is_gone ? OnChecked(region, std::nullopt, cluster.now) : List(region);
  }
  std::vector<uint64_t> standings = StandingsOf(cluster);
  if (news.has_changed_stores || standings != standings_) CheckAll();
  standings_ = std::move(standings);
}

std::vector<RegionPtr> Patrol::Next(const ClusterView& cluster, size_t limit) {
  // One region that waits is looked at in each round, so that its checker can say what for.
  if (is_between_rounds() && !waits_.empty()) List(waits_by_time_.begin()->second);
  while (!waits_.empty() && waits_by_time_.begin()->first <= cluster.now)
    List(waits_by_time_.begin()->second);
  std::vector<RegionPtr> batch;
  if (place_.whole_rounds > 0) {
    batch = cluster.regions.NextById(place_.after, limit);
    if (batch.size() < limit) --place_.whole_rounds;
  } else {
    for (auto id = listed_.upper_bound(place_.after); id != listed_.end() && batch.size() < limit;
         ++id) {
      if (RegionPtr region = cluster.regions.Find(*id)) batch.push_back(std::move(region));
    }
  }
  place_.after = batch.size() < limit ? RegionId() : batch.back()->id();
  return batch;
}

void Patrol::OnChecked(RegionId region, std::optional<env::Instant> again, env::Instant now) {
  if (again.has_value() && *again <= now) return List(region);
  listed_.erase(region);
  EndWait(region);
  if (!again.has_value()) return;
  waits_[region] = *again;
  waits_by_time_.emplace(*again, region);
}

void Patrol::List(RegionId region) {
  EndWait(region);
  listed_.insert(region);
}

void Patrol::EndWait(RegionId region) {
  const auto wait = waits_.find(region);
  if (wait == waits_.end()) return;
  waits_by_time_.erase({wait->second, region});
  waits_.erase(wait);
}

}  // namespace flotilla::pd
