#include "client/web/cluster/region_table.h"

#include "absl/strings/str_cat.h"
#include "common/base/json_writer.h"

namespace flotilla::web {
namespace {

template <typename Predicate>
void WriteStores(const pdpb::Region& region, JsonWriter& json, Predicate is_wanted) {
  json.BeginArray();
  for (const metapb::Peer& peer : region.region().peers()) {
    if (is_wanted(peer)) json.Number(peer.store_id());
  }
  json.EndArray();
}

}  // namespace

RegionRows MakeRegionRows(const toolkit::ClusterState& state, const KeySpaces& spaces) {
  RegionRows rows;
  rows.reserve(state.regions.size());
  uint64_t previous = 0;
  for (const pdpb::Region& region : state.regions) {
    const uint64_t id = region.region().id();
    // A region that splits while PD is scanned may be on two pages.
    if (rows.contains(id)) continue;
    const KeySpaces::Place place = spaces.StartOf(region.region());
    const auto figures = state.figures.find(id);
    const steering::v1::RegionSize& size = figures == state.figures.end()
                                               ? steering::v1::RegionSize::default_instance()
                                               : figures->second;
    JsonWriter json;
    json.BeginArray().Number(id).Number(previous).Signed(place.space).Number(place.arc);
    json.String(toolkit::ShortenKey(place.label));
    json.Number(size.approximate_bytes()).Number(size.approximate_keys());
    json.Number(region.leader().store_id());
    WriteStores(region, json, [](const auto& peer) { return peer.role() != metapb::Learner; });
    WriteStores(region, json, [](const auto& peer) { return peer.role() == metapb::Learner; });
    WriteStores(region, json, [&](const auto& peer) {
      return toolkit::IsDown(region, peer.id()) ||
             toolkit::HasPeer(region.pending_peers(), peer.id());
    });
    rows.emplace(id, json.EndArray().text());
    previous = id;
  }
  return rows;
}

std::string DiffRegionRows(const RegionRows& before, const RegionRows& after) {
  std::string changed;
  std::string removed;
  for (const auto& [id, row] : after) {
    const auto old = before.find(id);
    if (old == before.end() || old->second != row) {
      absl::StrAppend(&changed, changed.empty() ? "" : ",", row);
    }
  }
  for (const auto& [id, row] : before) {
    if (!after.contains(id)) absl::StrAppend(&removed, removed.empty() ? "" : ",", id);
  }
  if (changed.empty() && removed.empty()) return "";
  return absl::StrCat(R"({"changed":[)", changed, R"(],"removed":[)", removed, "]}");
}

}  // namespace flotilla::web
