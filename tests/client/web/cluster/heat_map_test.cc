#include "client/web/cluster/heat_map.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "common/base/coding.h"

namespace flotilla::web {
namespace {

constexpr int64_t kHeatColumnMs = HeatMap::kColumn.count();

// Their ids count from 1.
std::vector<pdpb::Region> RegionsCutAt(const std::vector<std::string>& boundaries) {
  std::vector<pdpb::Region> regions(boundaries.size() + 1);
  for (size_t i = 0; i < regions.size(); ++i) {
    metapb::Region& region = *regions[i].mutable_region();
    region.set_id(i + 1);
    if (i > 0) region.set_start_key(boundaries[i - 1]);
    if (i < boundaries.size()) region.set_end_key(boundaries[i]);
  }
  return regions;
}

std::string CellsOf(const HeatMap& heat, const std::vector<pdpb::Region>& regions, size_t column) {
  return toolkit::DumpJson(heat.ToJson(regions, {}).at("columns").at(column).at("cells"));
}

TEST(HeatMapTest, AColumnHasTheMeanOfItsSamplesAndKeepsItsKeysThroughSplitsAndMerges) {
  HeatMap heat;
  const auto before = RegionsCutAt({"m"});
  heat.Add(0, {{1, {100, 0}}, {2, {0, 8}}});
  heat.Add(1000, {{1, {300, 0}}});
  heat.Add(kHeatColumnMs, {{2, {0, 6}}});
  heat.OnRegions(before);
  EXPECT_EQ(CellsOf(heat, before, 0), "[[0,200,0],[1,0,4]]");
  EXPECT_EQ(CellsOf(heat, before, 1), "[[1,0,6]]");
  EXPECT_EQ(CellsOf(heat, RegionsCutAt({"c", "m"}), 0), "[[0,100,0],[1,100,0],[2,0,4]]");
  EXPECT_EQ(CellsOf(heat, RegionsCutAt({}), 0), "[[0,200,4]]");
}

TEST(HeatMapTest, RowsAndColumnsAreBounded) {
  std::vector<std::string> boundaries;
  for (int i = 10'001; i < 20'000; ++i) boundaries.push_back(std::to_string(i));
  const auto regions = RegionsCutAt(boundaries);
  HeatMap heat;
  for (int64_t i = 0; i < 300; ++i)
    heat.Add(i * kHeatColumnMs, {{1, {1, 0}}, {100, {2, 0}}, {10'000, {0, 5}}});
  heat.OnRegions(regions);
  const toolkit::Json json = heat.ToJson(regions, {});
  EXPECT_EQ(json.at("rows").size(), HeatMap::kMaxRows);
  EXPECT_EQ(json.at("columns").size(), HeatMap::kColumns);
  EXPECT_EQ(CellsOf(heat, regions, 0), "[[0,3,0],[99,0,5]]");
}

TEST(HeatMapTest, NoRowSpansTwoKeySets) {
  keyspacepb::KeyspaceMeta keyspace;
  keyspace.set_name("DEFAULT");
  std::vector<std::string> boundaries;
  for (const char kind : {'r', 'x'}) {
    for (int i = 100; i < 200; ++i) {
      boundaries.push_back(EncodeMemcomparable(std::string{kind, 0, 0, 0} + std::to_string(i)));
    }
  }
  const auto regions = RegionsCutAt(boundaries);
  HeatMap heat;
  heat.Add(0, {{102, {0, 5}}});
  heat.OnRegions(regions);
  const toolkit::Json json = heat.ToJson(regions, toolkit::KeySpaces({keyspace}));
  const toolkit::Json& row = json.at("rows").at(json["columns"][0]["cells"][0][0].get<size_t>());
  EXPECT_EQ(row.at("region"), 102);
  EXPECT_EQ(row.at("space"), 1);
}

}  // namespace
}  // namespace flotilla::web
