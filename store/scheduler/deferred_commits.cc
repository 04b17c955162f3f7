#include "store/scheduler/deferred_commits.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace flotilla::store {
namespace {

bool IsReadBy(const ReadSpan& span, const TxnCommand& commit) {
  return std::ranges::any_of(commit.keys, [&span](const std::string& key) {
    return std::ranges::find(span.keys, key) != span.keys.end() ||
           std::ranges::any_of(span.ranges, [&](const auto& range) { return range.Contains(key); });
  });
}

}  // namespace

bool DeferredCommits::Add(TxnCommand& commit, env::Instant now) {
  if (size() >= kMaxCommits || commit.keys.size() > kMaxKeysOfRegion) return false;
  const RegionId region_id = commit.view->region.id();
  Shard& shard = ShardOf(region_id);
  MutexLock lock(shard.mutex);
  Waiting& waiting = shard.regions[region_id];
  if (waiting.keys + commit.keys.size() > kMaxKeysOfRegion) return false;
  if (waiting.commits.empty()) waiting.due = now + kMaxWait;
  waiting.keys += commit.keys.size();
  waiting.commits.push_back(std::move(commit));
  ++size_;
  return true;
}

DeferredCommits::Commits DeferredCommits::Take(RegionId region_id) {
  if (size() == 0) return {};
  Shard& shard = ShardOf(region_id);
  MutexLock lock(shard.mutex);
  const auto region = shard.regions.find(region_id);
  return region == shard.regions.end() ? Commits() : Take(shard.regions, region);
}

DeferredCommits::Commits DeferredCommits::TakeIfRead(const ReadSpan& span) {
  if (size() == 0) return {};
  Shard& shard = ShardOf(span.region_id);
  MutexLock lock(shard.mutex);
  const auto region = shard.regions.find(span.region_id);
  const bool is_read = region != shard.regions.end() &&
                       std::ranges::any_of(region->second.commits, [&span](const auto& commit) {
                         return IsReadBy(span, commit);
                       });
  return is_read ? Take(shard.regions, region) : Commits();
}

DeferredCommits::Commits DeferredCommits::TakeDue(env::Instant now) {
  Commits due;
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    for (auto next = shard.regions.begin(); next != shard.regions.end();) {
      const auto region = next++;
      if (region->second.due > now) continue;
      std::ranges::move(Take(shard.regions, region), std::back_inserter(due));
    }
  }
  return due;
}

DeferredCommits::Commits DeferredCommits::Take(ByRegion& regions, ByRegion::iterator region) {
  Commits commits = std::move(regions.extract(region).mapped().commits);
  size_ -= commits.size();
  return commits;
}

}  // namespace flotilla::store
