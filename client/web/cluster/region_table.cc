#include "client/web/cluster/region_table.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "client/partitioning.h"
#include "client/toolkit/byte_text.h"
#include "common/base/json_writer.h"

namespace flotilla::web {
namespace {

using client::KeyCodec;

// Rows identify a region; its own page has the whole boundary.
constexpr size_t kLongestRowKey = 80;
// The mode and the keyspace's id.
constexpr size_t kSpacePrefixBytes = 4;

std::string ShortenKey(std::string key) {
  if (key.size() <= kLongestRowKey) return key;
  size_t end = kLongestRowKey;
  while ((key[end] & 0xc0) == 0x80) --end;
  return key.substr(0, end) + "\u2026";
}

template <typename Predicate>
void WriteStores(const pdpb::Region& region, JsonWriter& json, Predicate is_wanted) {
  json.BeginArray();
  for (const metapb::Peer& peer : region.region().peers()) {
    if (is_wanted(peer)) json.Number(peer.store_id());
  }
  json.EndArray();
}

}  // namespace

KeySpaces::KeySpaces(const std::vector<keyspacepb::KeyspaceMeta>& keyspaces) {
  for (const keyspacepb::KeyspaceMeta& keyspace : keyspaces) {
    const absl::StatusOr<KeyCodec> codec = client::CodecOf(keyspace);
    if (!codec.ok() || keyspace.state() == keyspacepb::TOMBSTONE) continue;
    const int64_t id = int64_t{keyspace.id()} * 2;
    spaces_.emplace(id, Space{keyspace.name(), false, *codec});
    if (codec->is_hashed()) continue;
    spaces_.emplace(id + 1, Space{keyspace.name(), true, KeyCodec::TxnV2(codec->keyspace())});
  }
  for (const auto& [id, space] : spaces_) {
    starts_[space.codec.ToRegionKey(space.codec.WholeRange().start)] = id;
  }
}

KeySpaces KeySpaces::OfApiV1(const std::vector<pdpb::Region>& regions) {
  const KeyCodec encoded = KeyCodec::TxnV1();
  const bool is_transactional =
      regions.size() > 1 && std::all_of(regions.begin(), regions.end(), [&](const auto& region) {
        return encoded.ToRequestBounds({region.region().start_key(), ""}).ok();
      });
  KeySpaces spaces;
  spaces.spaces_.emplace(0,
                         Space{"", is_transactional, is_transactional ? encoded : KeyCodec::V1()});
  return spaces;
}

KeySpaces::Place KeySpaces::PlaceOf(std::string_view boundary) const {
  const KeyCodec decoder = spaces_.empty() ? KeyCodec::TxnV1() : spaces_.begin()->second.codec;
  const absl::StatusOr<KeyRange> bounds = decoder.ToRequestBounds({std::string(boundary), ""});
  if (!bounds.ok()) return {.key = cli::ToText(boundary)};
  const std::string& key = bounds->start;
  int64_t id = 0;
  if (decoder.is_v2() && key.size() >= kSpacePrefixBytes) {
    for (size_t i = 1; i < kSpacePrefixBytes; ++i) id = id << 8 | static_cast<uint8_t>(key[i]);
    id = id * 2 + (key[0] == 'x' ? 1 : 0);
  }
  if (const auto space = spaces_.find(id); space != spaces_.end()) {
    const absl::StatusOr<KeyCodec::Place> place = space->second.codec.PlaceOf(key);
    if (place.ok()) return {id, place->arc, cli::ToText(place->user_key)};
  }
  return {.key = cli::ToText(key)};
}

KeySpaces::Place KeySpaces::StartOf(const metapb::Region& region) const {
  Place place = PlaceOf(region.start_key());
  if (place.space != kNone) return place;
  const auto next = starts_.upper_bound(region.start_key());
  if (next != starts_.end() && (region.end_key().empty() || next->first < region.end_key())) {
    return {next->second, 0, ""};
  }
  return place;
}

cli::Json KeySpaces::ToJson() const {
  cli::Json list = cli::Json::array();
  for (const auto& [id, space] : spaces_) {
    list.push_back({{"id", id},
                    {"keyspace", space.keyspace},
                    {"transactional", space.is_transactional},
                    {"arcs", space.codec.arcs()}});
  }
  return list;
}

RegionRows MakeRegionRows(const cli::ClusterState& state, const KeySpaces& spaces) {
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
    json.String(ShortenKey(place.key));
    json.Number(size.approximate_bytes()).Number(size.approximate_keys());
    json.Number(region.leader().store_id());
    WriteStores(region, json, [](const auto& peer) { return peer.role() != metapb::Learner; });
    WriteStores(region, json, [](const auto& peer) { return peer.role() == metapb::Learner; });
    WriteStores(region, json, [&](const auto& peer) {
      return cli::IsDown(region, peer.id()) || cli::HasPeer(region.pending_peers(), peer.id());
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
