#include "client/backup/restore_target.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "common/base/units.h"

namespace flotilla::backup {
namespace {

// Regions are cut beforehand to about this size, so that several stores share the writing.
constexpr uint64_t kRegionBytes = 48 * kMiB;
// Rows that expire within this time may be gone from a store when it is asked for its sums.
constexpr std::chrono::milliseconds kExpiryMargin = std::chrono::hours(1);

}  // namespace

std::vector<KeyRange> RangesIn(const Target& target, const v1::Part& part) {
  std::vector<KeyRange> ranges;
  if (part.sums().rows() == 0) return ranges;
  const KeyRange own{part.start(), part.end()};
  auto range = std::ranges::partition_point(
      target.ranges, [&](const KeyRange& one) { return !one.end.empty() && one.end <= own.start; });
  for (; range != target.ranges.end() && own.Overlaps(*range); ++range) {
    ranges.push_back(Intersection(*range, own));
  }
  return ranges;
}

Load LoadOf(const std::vector<Row>& all, const KeyRange& range, size_t arc_bytes, uint64_t now_ms) {
  Load load{.range = range, .soon_ms = now_ms + kExpiryMargin.count()};
  if (!all.empty() && range.Contains(all.front().key) && range.Contains(all.back().key)) {
    load.rows.reserve(all.size());
  }
  for (auto row = std::ranges::lower_bound(all, std::string_view(range.start), {}, &Row::key);
       row != all.end() && range.Contains(row->key); ++row) {
    const uint64_t end = row->expire_at_ms == 0 ? UINT64_MAX : row->expire_at_ms;
    if (end > load.soon_ms) AddRow(load.lasting, *row, arc_bytes);
    if (end > now_ms) load.rows.push_back(*row);
    if (end <= now_ms) ++load.expired;
  }
  return load;
}

uint64_t LeastBytesOf(const Target& target) {
  uint64_t bytes = 0;
  std::set<std::string> counted;
  for (const v1::Part& part : target.source->parts()) {
    if (RangesIn(target, part) != std::vector{KeyRange{part.start(), part.end()}}) continue;
    // The stores compress no better than a backup does.
    uint64_t stored = 0;
    for (const v1::File& file : part.files()) {
      if (counted.insert(file.path()).second) stored += file.bytes();
    }
    bytes += std::min(stored, part.sums().bytes());
  }
  return bytes;
}

std::vector<std::string> CutsFor(const Target& target) {
  const std::string prefix = target.keys->codec().WholeRange().start;
  std::vector<std::string> cuts;
  uint64_t bytes = 0;
  for (const v1::Part& part : target.source->parts()) {
    const std::vector<KeyRange> ranges = RangesIn(target, part);
    if (ranges.empty()) continue;
    if (bytes >= kRegionBytes) cuts.push_back(prefix + ranges.front().start);
    bytes = (bytes >= kRegionBytes ? 0 : bytes) + part.sums().bytes();
  }
  return cuts;
}

}  // namespace flotilla::backup
