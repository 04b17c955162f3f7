#include "store/txn/gaps.h"

#include <algorithm>

namespace flotilla::store::txn {
namespace {

// The first gap that ends after `key`.
template <typename AnyGaps>
auto FirstEndingAfter(AnyGaps& gaps, std::string_view key) {
  return std::partition_point(gaps.begin(), gaps.end(),
                              [key](const Gap& gap) { return key.compare(gap.range.end) >= 0; });
}

bool HasKey(const Gaps& gaps, std::string_view key) {
  const auto gap = FirstEndingAfter(gaps, key);
  return gap != gaps.end() && gap->range.Contains(key);
}

// Returns the place of `range` among what is left.
Gaps::iterator CutOut(Gaps& gaps, const KeyRange& range) {
  auto gap = FirstEndingAfter(gaps, range.start);
  if (gap != gaps.end() && gap->range.start < range.start) {
    if (range.end < gap->range.end) gap->weight /= 2;
    Gap left = *gap;
    left.range.end = gap->range.start = range.start;
    gap = gaps.insert(gap, std::move(left)) + 1;
  }
  gap = gaps.erase(gap, FirstEndingAfter(gaps, range.end));
  if (gap != gaps.end() && gap->range.start < range.end) gap->range.start = range.end;
  return gap;
}

void CutOutKey(Gaps& gaps, std::string_view key) {
  if (HasKey(gaps, key)) CutOut(gaps, {std::string(key), std::string(key) + '\0'});
}

// Shortens long chains of neighbours by joining their oldest pairs.
void JoinNeighbours(Gaps& gaps) {
  const auto joined_since = [&](size_t i) { return std::max(gaps[i - 1].since, gaps[i].since); };
  for (size_t first = 0, last = 1; last < gaps.size(); ++last) {
    if (gaps[last - 1].range.end != gaps[last].range.start) first = last;
    if (last - first < GapIndex::kMaxNeighbours) continue;
    size_t oldest = last;
    for (size_t i = first + 1; i < last; ++i) {
      if (joined_since(i) < joined_since(oldest)) oldest = i;
    }
    gaps[oldest - 1] = {{gaps[oldest - 1].range.start, gaps[oldest].range.end},
                        joined_since(oldest),
                        gaps[oldest - 1].weight + gaps[oldest].weight};
    gaps.erase(gaps.begin() + static_cast<ptrdiff_t>(oldest));
    --last;
  }
}

size_t BytesOfGap(const Gap& gap) {
  return sizeof(Gap) + gap.range.start.size() + gap.range.end.size();
}

}  // namespace

Segment FirstSegment(std::span<const Gap> gaps, uint64_t version, KeyRange range, bool reverse) {
  Segment segment{.range = std::move(range)};
  KeyRange& rest = segment.range;
  for (size_t i = 0; i < gaps.size() && !rest.IsEmpty() && !segment.precedes_gap; ++i) {
    const Gap& gap = gaps[reverse ? gaps.size() - 1 - i : i];
    if (gap.since > version || !gap.range.Overlaps(rest)) continue;
    const bool is_in_front =
        reverse ? !rest.end.empty() && rest.end <= gap.range.end : gap.range.start <= rest.start;
    (is_in_front ? segment.follows_gap : segment.precedes_gap) = true;
    if (is_in_front == reverse) {
      rest.end = gap.range.start;
    } else {
      rest.start = gap.range.end;
    }
  }
  return segment;
}

GapIndex::View GapIndex::TakeView(const engine::KvEngine& engine, uint64_t generation) {
  // The snapshot is taken under the lock. With an earlier one, a gap could be newer than the data;
  // with a later one, the data could have a write that the gaps lack.
  MutexLock lock(mutex_);
  if (generation > generation_) {
    generation_ = generation;
    gaps_ = nullptr;
  }
  return {engine.NewSnapshot(), gaps_};
}

void GapIndex::OnWrite(std::string_view key, uint64_t index) {
  MutexLock lock(mutex_);
  if (gaps_ != nullptr && HasKey(*gaps_, key)) {
    Gaps gaps = *gaps_;
    CutOutKey(gaps, key);
    Replace(std::move(gaps));
  }
  write_bytes_ += sizeof(decltype(writes_)::value_type) + key.size();
  if (keeps_writes_ && write_bytes_ <= kMaxBytes) {
    writes_.emplace_back(index, key);
    return;
  }
  ForgetWrites(index);
}

void GapIndex::OnUnknownWrites(uint64_t index) {
  MutexLock lock(mutex_);
  gaps_ = nullptr;
  ForgetWrites(index);
}

void GapIndex::ForgetWrites(uint64_t until) {
  decltype(writes_)().swap(writes_);
  unknown_until_ = until;
  write_bytes_ = 0;
  keeps_writes_ = false;
}

void GapIndex::Add(Gaps found, uint64_t generation, uint64_t applied) {
  MutexLock lock(mutex_);
  keeps_writes_ = true;
  if (generation != generation_ || applied < unknown_until_) return;
  Gaps gaps = gaps_ != nullptr ? *gaps_ : Gaps();
  for (Gap& gap : found) {
    const auto place = CutOut(gaps, gap.range);
    gaps.insert(place, std::move(gap));
  }
  for (const auto& [index, key] : writes_) {
    if (index > applied) CutOutKey(gaps, key);
  }
  JoinNeighbours(gaps);
  Replace(std::move(gaps));
}

void GapIndex::Replace(Gaps gaps) {
  size_t bytes = 0;
  for (const Gap& gap : gaps) bytes += BytesOfGap(gap);
  while (bytes > kMaxBytes) {
    const auto lightest = std::ranges::min_element(gaps, {}, &Gap::weight);
    bytes -= BytesOfGap(*lightest);
    gaps.erase(lightest);
  }
  gaps_ = std::make_shared<const Gaps>(std::move(gaps));
}

}  // namespace flotilla::store::txn
