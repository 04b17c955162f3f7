#include "store/format/safe_points.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/base/coding.h"

namespace flotilla::store {
namespace {

// The engine key at which a keyspace begins. `keyspace` may be one more than the last id.
std::string StartOfKeyspace(char mode, uint32_t keyspace) {
  return EncodeMemcomparable(
      std::string{static_cast<char>(mode + static_cast<char>(keyspace >> 24)),
                  static_cast<char>(keyspace >> 16), static_cast<char>(keyspace >> 8),
                  static_cast<char>(keyspace)});
}

}  // namespace

void PutGcPoint(std::string& out, const GcPoint& point) {
  if (!point.held().empty()) {
    PutVarint64(out, 0);
    PutVarint64(out, point.held().size());
  }
  PutVarint64(out, point.highest());
  for (const auto& [keyspace, timestamp] : point.held()) {
    PutVarint64(out, keyspace);
    PutVarint64(out, timestamp);
  }
}

bool GetGcPoint(std::string_view& in, GcPoint& point) {
  uint64_t highest = 0;
  uint64_t holds = 0;
  if (!GetVarint64(in, highest)) return false;
  if (highest == 0 && (!GetVarint64(in, holds) || !GetVarint64(in, highest))) return false;
  point = highest;
  for (uint64_t i = 0; i < holds; ++i) {
    uint64_t keyspace = 0;
    uint64_t timestamp = 0;
    if (!GetVarint64(in, keyspace) || !GetVarint64(in, timestamp) || keyspace >> 24 != 0)
      return false;
    point.Hold(static_cast<uint32_t>(keyspace), timestamp);
  }
  return highest != 0 && point.held().size() == holds;
}

std::vector<KeyRange> SplitAtHolds(const GcPoint& point, KeyRange range) {
  std::vector<KeyRange> parts;
  for (const char mode : {'r', 'x'}) {
    for (const auto& [keyspace, timestamp] : point.held()) {
      for (const uint32_t next : {keyspace, keyspace + 1}) {
        const std::string bound = StartOfKeyspace(mode, next);
        if (bound == range.start || !range.Contains(bound)) continue;
        parts.push_back({std::exchange(range.start, bound), bound});
      }
    }
  }
  parts.push_back(std::move(range));
  return parts;
}

uint64_t HighestIn(const GcPoint& point, const KeyRange& range) {
  const std::optional<uint32_t> first = GcKeyspaceOf(range.start);
  if (!first.has_value() || range.end.empty()) return point.highest();
  uint64_t highest = 0;
  // It ends at the first keyspace that is not held back, at the latest.
  for (uint32_t keyspace = *first;; ++keyspace) {
    highest = std::max(highest, point.Of(keyspace));
    if (highest == point.highest() || range.end <= StartOfKeyspace(range.start[0], keyspace + 1)) {
      return highest;
    }
  }
}

GcPoint SafePoints::txn() const {
  MutexLock lock(mutex_);
  return txn_;
}

GcPoint SafePoints::gc_point() const {
  MutexLock lock(mutex_);
  return gc_;
}

uint64_t SafePoints::GcOf(uint64_t since, std::span<const std::string> keys,
                          std::span<const KeyRange> ranges) const {
  if (const uint64_t highest = gc(); highest < since) [[likely]]
    return highest;
  MutexLock lock(mutex_);
  uint64_t point = gc_.Lowest();
  for (const std::string& key : keys) point = std::max(point, gc_.Of(GcKeyspaceOf(key)));
  for (const KeyRange& range : ranges) {
    if (!range.IsEmpty()) point = std::max(point, HighestIn(gc_, range));
  }
  return point;
}

void SafePoints::RaiseTxn(const GcPoint& point) {
  MutexLock lock(mutex_);
  txn_.Raise(point);
  highest_txn_ = txn_.highest();
}

void SafePoints::RaiseGc(const GcPoint& point) {
  MutexLock lock(mutex_);
  const uint64_t before = gc_.Lowest();
  gc_.Raise(point);
  highest_gc_ = gc_.highest();
  const uint64_t timestamp = gc_.Lowest();
  if (timestamp == before) return;
  for (auto span = erased_.begin(); span != erased_.end();) {
    if (span->second <= timestamp) span->second = 0;
    const bool repeats = span != erased_.begin() && std::prev(span)->second == span->second;
    span = repeats ? erased_.erase(span) : std::next(span);
  }
}

void SafePoints::RaiseErased(const KeyRange& range, uint64_t timestamp) {
  MutexLock lock(mutex_);
  for (const std::string* border : {&range.start, &range.end}) {
    erased_.emplace(*border, std::prev(erased_.upper_bound(*border))->second);
  }
  for (auto span = erased_.find(range.start); span != erased_.end() && range.Contains(span->first);
       ++span) {
    span->second = std::max(span->second, timestamp);
  }
  Raise(last_erased_, timestamp);
}

uint64_t SafePoints::ErasedAt(std::span<const std::string> keys,
                              std::span<const KeyRange> ranges) const {
  uint64_t last = 0;
  MutexLock lock(mutex_);
  for (const std::string& key : keys) {
    last = std::max(last, std::prev(erased_.upper_bound(key))->second);
  }
  for (const KeyRange& range : ranges) {
    if (range.IsEmpty()) continue;
    for (auto span = std::prev(erased_.upper_bound(range.start));
         span != erased_.end() && (range.end.empty() || span->first < range.end); ++span) {
      last = std::max(last, span->second);
    }
  }
  return last;
}

}  // namespace flotilla::store
