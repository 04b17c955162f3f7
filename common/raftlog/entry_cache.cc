#include "common/raftlog/entry_cache.h"

#include <algorithm>

#include "common/base/check.h"

namespace flotilla::raftlog {
namespace {

// Returns the approximate memory that an entry takes.
uint64_t CostOf(const raft::Entry& entry) {
  return sizeof(raft::Entry) + sizeof(uint64_t) + entry.data.size();
}

}  // namespace

void EntryCache::Append(RegionId region_id, const raft::EntryList& entries) {
  if (entries.empty()) return;
  Group& group = groups_[region_id];
  std::optional<uint64_t> old_age;
  if (!group.empty()) old_age = group.front().age;

  const Index first = entries.front().index;
  while (!group.empty() && group.back().entry.index >= first) PopBack(group);
  if (!group.empty() && group.back().entry.index + 1 != first) {
    while (!group.empty()) PopBack(group);
  }
  const uint64_t age = next_age_++;
  for (const raft::Entry& entry : entries) {
    group.push_back({entry, age});
    bytes_ += CostOf(entry);
  }
  if (old_age != group.front().age) Reorder(region_id, old_age);
  while (bytes_ > capacity_bytes_) EvictOldest();
}

void EntryCache::TruncateTo(RegionId region_id, Index index) {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return;
  Group& group = it->second;
  const uint64_t old_age = group.front().age;
  while (!group.empty() && group.front().entry.index <= index) PopFront(group);
  Reorder(region_id, old_age);
}

void EntryCache::Drop(RegionId region_id) {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return;
  Group& group = it->second;
  const uint64_t old_age = group.front().age;
  while (!group.empty()) PopBack(group);
  Reorder(region_id, old_age);
}

raft::EntryList EntryCache::Entries(RegionId region_id, Index low, Index high,
                                    uint64_t max_bytes) const {
  raft::EntryList found;
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return found;
  const Group& group = it->second;
  if (low < group.front().entry.index || low > group.back().entry.index) return found;

  uint64_t bytes = 0;
  const Index end = std::min(high, group.back().entry.index + 1);
  found.reserve(std::min<uint64_t>(end - low, 1024));
  for (size_t i = low - group.front().entry.index; i < group.size(); ++i) {
    const raft::Entry& entry = group[i].entry;
    if (entry.index >= end) break;
    bytes += entry.data.size();
    if (!found.empty() && bytes > max_bytes) break;
    found.push_back(entry);
  }
  return found;
}

std::optional<Term> EntryCache::TermAt(RegionId region_id, Index index) const {
  const raft::Entry* entry = Find(region_id, index);
  if (entry == nullptr) return std::nullopt;
  return entry->term;
}

std::optional<Index> EntryCache::FirstIndex(RegionId region_id) const {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return std::nullopt;
  return it->second.front().entry.index;
}

const raft::Entry* EntryCache::Find(RegionId region_id, Index index) const {
  const auto it = groups_.find(region_id);
  if (it == groups_.end()) return nullptr;
  const Group& group = it->second;
  if (index < group.front().entry.index || index > group.back().entry.index) return nullptr;
  return &group[index - group.front().entry.index].entry;
}

void EntryCache::PopFront(Group& group) {
  bytes_ -= CostOf(group.front().entry);
  group.pop_front();
}

void EntryCache::PopBack(Group& group) {
  bytes_ -= CostOf(group.back().entry);
  group.Truncate(group.size() - 1);
}

void EntryCache::Reorder(RegionId region_id, std::optional<uint64_t> old_age) {
  const auto it = groups_.find(region_id);
  CHECK(it != groups_.end()) << "region " << region_id;
  const bool is_empty = it->second.empty();
  if (!is_empty && old_age == it->second.front().age) return;
  if (old_age) by_age_.erase(*old_age);
  if (is_empty) {
    groups_.erase(it);
  } else {
    by_age_.emplace(it->second.front().age, region_id);
  }
}

void EntryCache::EvictOldest() {
  CHECK(!by_age_.empty()) << bytes_ << " bytes without an entry";
  const auto [age, region_id] = *by_age_.begin();
  Group& group = groups_.at(region_id);
  while (!group.empty() && group.front().age == age && bytes_ > capacity_bytes_) {
    PopFront(group);
  }
  Reorder(region_id, age);
}

}  // namespace flotilla::raftlog
