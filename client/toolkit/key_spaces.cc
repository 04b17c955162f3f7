#include "client/toolkit/key_spaces.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "client/sdk/partitioning.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/tidb_keys.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

using client::KeyCodec;

constexpr size_t kLongestListedKey = 80;
// The mode and the keyspace's id.
constexpr size_t kSpacePrefixBytes = 4;

}  // namespace

std::string ShortenKey(std::string key) {
  if (key.size() <= kLongestListedKey) return key;
  size_t end = kLongestListedKey;
  while ((key[end] & 0xc0) == 0x80) --end;
  return key.substr(0, end) + "\u2026";
}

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
  spaces.starts_[""] = 0;
  return spaces;
}

KeySpaces::Place KeySpaces::PlaceOf(std::string_view boundary) const {
  const KeyCodec decoder = spaces_.empty() ? KeyCodec::TxnV1() : spaces_.begin()->second.codec;
  const absl::StatusOr<KeyRange> bounds = decoder.ToRequestBounds({std::string(boundary), ""});
  if (!bounds.ok()) return {.key = ToText(boundary), .label = ToText(boundary)};
  const std::string& key = bounds->start;
  int64_t id = 0;
  if (decoder.is_v2() && key.size() >= kSpacePrefixBytes) {
    for (size_t i = 1; i < kSpacePrefixBytes; ++i) id = id << 8 | static_cast<uint8_t>(key[i]);
    id = id * 2 + (key[0] == 'x' ? 1 : 0);
  }
  if (const auto space = spaces_.find(id); space != spaces_.end()) {
    const absl::StatusOr<KeyCodec::Place> place = space->second.codec.PlaceOf(key);
    if (place.ok()) return {id, place->arc, ToText(place->user_key), KeyText(place->user_key)};
  }
  return {.key = ToText(key), .label = KeyText(key)};
}

KeySpaces::Place KeySpaces::StartOf(const metapb::Region& region) const {
  Place place = PlaceOf(region.start_key());
  if (place.space != kNone) return place;
  const auto next = starts_.upper_bound(region.start_key());
  if (next != starts_.end() && (region.end_key().empty() || next->first < region.end_key())) {
    return {next->second, 0, "", ""};
  }
  return place;
}

Json KeySpaces::ToJson() const {
  Json list = Json::array();
  for (const auto& [id, space] : spaces_) {
    list.push_back({{"id", id},
                    {"keyspace", space.keyspace},
                    {"transactional", space.is_transactional},
                    {"arcs", space.codec.arcs()}});
  }
  return list;
}

std::vector<KeySpaces::Range> KeySpaces::RangesIn(const KeyRange& region_keys, size_t limit) const {
  std::vector<Range> ranges;
  auto next = starts_.upper_bound(region_keys.start);
  if (next != starts_.begin()) --next;
  for (; next != starts_.end() && ranges.size() < limit; ++next) {
    if (!region_keys.end.empty() && next->first >= region_keys.end) break;
    const Space& space = spaces_.at(next->second);
    const KeyRange whole = space.codec.ToRegionRange(space.codec.WholeRange());
    const KeyRange part = Intersection(whole, region_keys);
    if (part.IsEmpty()) continue;
    const auto text_of = [&](const std::string& boundary) {
      const Place place = PlaceOf(boundary);
      std::string key = fmt::format("\"{}\"", ShortenKey(place.key));
      if (!space.codec.is_hashed()) return key;
      return fmt::format("arc {}{}", place.arc, place.key.empty() ? "" : " " + key);
    };
    ranges.push_back({space.keyspace, space.is_transactional,
                      part.start == whole.start ? "" : text_of(part.start),
                      part.end == whole.end ? "" : text_of(part.end)});
  }
  return ranges;
}

std::optional<KeySpaces::Range> KeySpaces::PlainKeysIn(const KeyRange& region_keys) const {
  if (spaces_.empty() || !spaces_.begin()->second.codec.is_v2()) return std::nullopt;
  KeyRange keys = KeyCodec::TxnV1().ToRequestBounds(region_keys).value_or(region_keys);
  // Bounds among the keys of keyspaces would mean nothing to users of API V1.
  for (const KeyRange& reserved : {KeyRange{"r", "s"}, KeyRange{"x", "y"}}) {
    if (reserved.Contains(keys.start)) keys.start = reserved.end;
    if (reserved.Contains(keys.end)) keys.end = reserved.start;
  }
  if (keys.IsEmpty()) return std::nullopt;
  const auto text_of = [](const std::string& key) {
    return key.empty() ? "" : fmt::format("\"{}\"", ShortenKey(toolkit::ToText(key)));
  };
  const auto label_of = [](const std::string& key) -> std::optional<std::string> {
    const std::optional<std::string> label = TidbKeyText(key);
    if (!label.has_value()) return std::nullopt;
    return ShortenKey(*label);
  };
  return Range{"",
               true,
               text_of(keys.start),
               text_of(keys.end),
               true,
               label_of(keys.start),
               label_of(keys.end)};
}

std::string KeySpaces::Range::ToText() const {
  std::string text = from.empty() && to.empty() ? "all " : "";
  if (is_beside_keyspaces) {
    text += "plain transactional keys (API V1)";
  } else if (keyspace.empty()) {
    text += "keys";
  } else {
    text +=
        fmt::format("{} keys of keyspace {}", is_transactional ? "transactional" : "raw", keyspace);
  }
  if (!from.empty()) text += " from " + from_label.value_or(from);
  if (!to.empty()) text += " up to " + to_label.value_or(to);
  return text;
}

absl::StatusOr<KeySpaces> LoadKeySpaces(client::Admin& admin, bool has_keyspaces,
                                        const std::vector<pdpb::Region>& regions) {
  if (!has_keyspaces) return KeySpaces::OfApiV1(regions);
  ASSIGN_OR_RETURN(const auto keyspaces, admin.Keyspaces());
  return KeySpaces(keyspaces);
}

}  // namespace flotilla::toolkit
