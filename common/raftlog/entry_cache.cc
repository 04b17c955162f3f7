#include "common/raftlog/entry_cache.h"

#include <algorithm>
#include <functional>
#include <queue>
#include <utility>

namespace flotilla::raftlog {

namespace {

// A full cache frees one part in this many at once, because that takes a pass over all groups.
constexpr uint64_t kEvictedShare = 16;

// Returns the approximate memory that an entry takes.
uint64_t CostOf(const raft::Entry& entry) {
  return sizeof(raft::Entry) + sizeof(uint64_t) + entry.data.size();
}

}  // namespace

EntryCache::Group::Group(EntryCache* cache) : cache_(cache), place_(cache->groups_.size()) {
  cache_->groups_.push_back(this);
}

EntryCache::Group::~Group() {
  Drop();
  cache_->groups_.back()->place_ = place_;
  cache_->groups_[place_] = cache_->groups_.back();
  cache_->groups_.pop_back();
}

void EntryCache::Group::Append(const raft::EntryList& entries) {
  if (entries.empty()) return;
  const Index first = entries.front().index;
  if (!entries_.empty() && entries_.back().entry.index + 1 != first)
    KeepFirst(Has(first) ? first - entries_.front().entry.index : 0);
  const uint64_t age = ++cache_->appends_;
  for (const raft::Entry& entry : entries) {
    entries_.push_back({entry, age});
    cache_->bytes_ += CostOf(entry);
  }
  if (cache_->bytes_ > cache_->capacity_bytes_) cache_->EvictOldest();
}

void EntryCache::Group::TruncateTo(Index index) {
  size_t count = 0;
  for (; count < entries_.size() && entries_[count].entry.index <= index; ++count)
    cache_->bytes_ -= CostOf(entries_[count].entry);
  if (count > 0) entries_.pop_front(count);
}

void EntryCache::Group::KeepFirst(size_t count) {
  for (size_t i = count; i < entries_.size(); ++i) cache_->bytes_ -= CostOf(entries_[i].entry);
  entries_.Truncate(count);
}

bool EntryCache::Group::Has(Index index) const {
  return !entries_.empty() && entries_.front().entry.index <= index &&
         index <= entries_.back().entry.index;
}

raft::EntryList EntryCache::Group::Entries(Index low, Index high, uint64_t max_bytes) const {
  raft::EntryList found;
  if (!Has(low)) return found;
  uint64_t bytes = 0;
  const Index end = std::min(high, entries_.back().entry.index + 1);
  found.reserve(std::min<uint64_t>(end - low, 1024));
  for (Index index = low; index < end; ++index) {
    const raft::Entry& entry = entries_[index - entries_.front().entry.index].entry;
    bytes += entry.data.size();
    if (!found.empty() && bytes > max_bytes) break;
    found.push_back(entry);
  }
  return found;
}

std::optional<Term> EntryCache::Group::TermAt(Index index) const {
  if (!Has(index)) return std::nullopt;
  return entries_[index - entries_.front().entry.index].entry.term;
}

void EntryCache::EvictOldest() {
  // No two groups have entries of the same age.
  using Aged = std::pair<uint64_t, Group*>;
  std::priority_queue<Aged, std::vector<Aged>, std::greater<>> oldest;
  for (Group* group : groups_) {
    if (group->FirstIndex().has_value()) oldest.emplace(group->age(), group);
  }
  while (bytes_ > capacity_bytes_ - capacity_bytes_ / kEvictedShare) {
    Group* const group = oldest.top().second;
    oldest.pop();
    group->TruncateTo(group->FirstIndex().value_or(Index()));
    if (group->FirstIndex().has_value()) oldest.emplace(group->age(), group);
  }
}

}  // namespace flotilla::raftlog
