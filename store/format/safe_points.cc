#include "store/format/safe_points.h"

#include <algorithm>
#include <iterator>

namespace flotilla::store {

void SafePoints::RaiseGc(uint64_t timestamp) {
  if (timestamp <= gc()) return;
  Raise(gc_, timestamp);
  MutexLock lock(mutex_);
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
