#include "client/web/cluster/heat_map.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

namespace flotilla::web {
namespace {

constexpr size_t kKeptKeyBytes = 128;

std::string_view KeptPartOf(std::string_view key) { return key.substr(0, kKeptKeyBytes); }

// The indexes of the first region that overlaps `range`, and of the one after the last.
std::pair<size_t, size_t> RegionsIn(const std::vector<pdpb::Region>& regions,
                                    const KeyRange& range) {
  const auto start_of = [](const pdpb::Region& one) {
    return KeptPartOf(one.region().start_key());
  };
  const auto after = std::ranges::upper_bound(regions, std::string_view(range.start), {}, start_of);
  const auto end = range.end.empty() ? regions.end()
                                     : std::ranges::lower_bound(
                                           regions, std::string_view(range.end), {}, start_of);
  const auto first = static_cast<size_t>(std::max<ptrdiff_t>(after - regions.begin() - 1, 0));
  return {first, std::max(first + 1, static_cast<size_t>(end - regions.begin()))};
}

}  // namespace

void HeatMap::Add(int64_t wall_ms, const std::map<uint64_t, KeyRates>& rates) {
  const int64_t at_ms = wall_ms - wall_ms % kColumn.count();
  if (columns_.empty() || columns_.back().at_ms != at_ms) {
    columns_.push_back({at_ms});
    if (columns_.size() > kColumns) columns_.pop_front();
    ++unplaced_columns_;
  }
  unplaced_columns_ = std::clamp<size_t>(unplaced_columns_, 1, columns_.size());
  Column& column = columns_.back();
  ++column.samples;
  for (const auto& [id, rate] : rates) {
    if (column.cells.size() >= kMaxRegionsOfColumn && !column.cells.contains(id)) continue;
    KeyRates& sum = column.cells[id].sum;
    sum = {sum.reads + rate.reads, sum.writes + rate.writes};
  }
}

void HeatMap::OnRegions(const std::vector<pdpb::Region>& regions) {
  if (regions.empty() || unplaced_columns_ == 0) return;
  std::map<uint64_t, std::vector<Cell*>> unplaced;
  for (auto column = columns_.rbegin(); unplaced_columns_ > 0; ++column, --unplaced_columns_) {
    for (auto& [id, cell] : column->cells) {
      if (!cell.range.has_value()) unplaced[id].push_back(&cell);
    }
  }
  for (const pdpb::Region& one : regions) {
    const metapb::Region& region = one.region();
    const auto cells = unplaced.find(region.id());
    if (cells == unplaced.end()) continue;
    for (Cell* const cell : cells->second) {
      cell->range = KeyRange{std::string(KeptPartOf(region.start_key())),
                             std::string(KeptPartOf(region.end_key()))};
    }
  }
}

toolkit::Json HeatMap::ToJson(const std::vector<pdpb::Region>& regions,
                              const toolkit::KeySpaces& spaces) const {
  toolkit::Json json{{"column_ms", kColumn.count()},
                     {"rows", toolkit::Json::array()},
                     {"columns", toolkit::Json::array()}};
  if (regions.empty()) return json;
  const size_t per_row = (regions.size() + kMaxRows - 1) / kMaxRows;
  // The index of each row's first region, and then the number of regions.
  std::vector<size_t> starts = {0};
  while (starts.back() < regions.size()) {
    const size_t first = starts.back();
    const toolkit::KeySpaces::Place place = spaces.StartOf(regions[first].region());
    size_t end = first + 1;
    while (end < std::min(first + per_row, regions.size()) &&
           spaces.StartOf(regions[end].region()).space == place.space) {
      ++end;
    }
    starts.push_back(end);
    json["rows"].push_back({{"region", regions[first].region().id()},
                            {"regions", end - first},
                            {"space", place.space},
                            {"arc", place.arc},
                            {"key", toolkit::ShortenKey(place.label)}});
  }
  for (const Column& column : columns_) {
    std::map<size_t, KeyRates> rows;
    for (const auto& [id, cell] : column.cells) {
      if (!cell.range.has_value()) continue;
      const auto [first, end] = RegionsIn(regions, *cell.range);
      const auto after = std::ranges::upper_bound(starts, first);
      for (auto row = static_cast<size_t>(after - starts.begin() - 1); starts[row] < end; ++row) {
        const size_t shared = std::min(end, starts[row + 1]) - std::max(first, starts[row]);
        const double share =
            static_cast<double>(shared) / static_cast<double>(end - first) / column.samples;
        rows[row].reads += share * cell.sum.reads;
        rows[row].writes += share * cell.sum.writes;
      }
    }
    toolkit::Json cells = toolkit::Json::array();
    for (const auto& [row, rates] : rows)
      cells.push_back({row, std::round(rates.reads * 10) / 10, std::round(rates.writes * 10) / 10});
    json["columns"].push_back({{"at_ms", column.at_ms}, {"cells", std::move(cells)}});
  }
  return json;
}

}  // namespace flotilla::web
