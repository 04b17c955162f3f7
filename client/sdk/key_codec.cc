#include "client/sdk/key_codec.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/key_group.h"
#include "common/base/key_text.h"
#include "common/base/status_macros.h"

namespace flotilla::client {
namespace {

constexpr char kRawMode = 'r';
constexpr char kTxnMode = 'x';
constexpr uint32_t kKeyspaceIdLimit = 1u << 24;
constexpr uint32_t kArcLimit = 1u << 16;
constexpr size_t kArcBytes = 2;

absl::StatusOr<std::string> DecodeBoundary(std::string_view boundary) {
  if (boundary.empty()) return std::string();
  std::string_view rest = boundary;
  std::string key;
  if (!GetMemcomparable(rest, key) || !rest.empty()) {
    return absl::DataLossError(fmt::format("region boundary of {} bytes is not memcomparable: {}",
                                           boundary.size(), KeyInHex(boundary)));
  }
  return key;
}

}  // namespace

KeyCodec KeyCodec::V2(KeyspaceId keyspace, uint32_t arcs, std::string group_separator) {
  CHECK_LT(keyspace.value(), kKeyspaceIdLimit) << "keyspace ids have three bytes";
  CHECK(arcs > 0 && arcs <= kArcLimit) << "arcs have two bytes";
  KeyCodec codec;
  codec.keyspace_ = keyspace;
  codec.arcs_ = arcs;
  codec.encodes_region_keys_ = true;
  codec.group_separator_ = std::move(group_separator);
  const uint32_t mode_and_id = (static_cast<uint32_t>(kRawMode) << 24) | keyspace.value();
  PutBigEndian32(codec.prefix_, mode_and_id);
  // The last keyspace is followed by mode 's': the sum carries into the mode byte.
  PutBigEndian32(codec.prefix_end_, mode_and_id + 1);
  return codec;
}

KeyCodec KeyCodec::TxnV1() {
  KeyCodec codec;
  codec.encodes_region_keys_ = true;
  return codec;
}

KeyCodec KeyCodec::TxnV2(KeyspaceId keyspace) {
  KeyCodec codec = V2(keyspace);
  codec.prefix_[0] = kTxnMode;
  codec.prefix_end_[0] = codec.prefix_end_[0] == kRawMode ? kTxnMode : kTxnMode + 1;
  return codec;
}

uint32_t KeyCodec::ArcOf(std::string_view user_key) const {
  // The upper half of the hash times the number of arcs, which has 128 bits: as the number of arcs
  // is small, its parts fit into 64.
  const uint64_t hash = Xxh3(GroupOf(user_key, group_separator_));
  const uint64_t low = (hash & 0xFFFFFFFF) * arcs_;
  return static_cast<uint32_t>(((hash >> 32) * arcs_ + (low >> 32)) >> 32);
}

std::string KeyCodec::ToRequestKeyOn(uint32_t arc, std::string_view user_key) const {
  const char bytes[kArcBytes] = {static_cast<char>(arc >> 8), static_cast<char>(arc)};
  return absl::StrCat(prefix_, absl::string_view(bytes, kArcBytes), ToAbsl(user_key));
}

std::string KeyCodec::ToRequestKey(std::string_view user_key) const {
  if (is_hashed()) return ToRequestKeyOn(ArcOf(user_key), user_key);
  return absl::StrCat(prefix_, ToAbsl(user_key));
}

absl::StatusOr<std::string_view> KeyCodec::ToUserKey(std::string_view request_key) const {
  const size_t before = prefix_.size() + (is_hashed() ? kArcBytes : 0);
  if (!request_key.starts_with(prefix_) || request_key.size() < before) {
    return absl::DataLossError(
        fmt::format("a store answered with a key of another keyspace: {}", KeyInHex(request_key)));
  }
  return request_key.substr(before);
}

KeyRange KeyCodec::ToRequestRange(const KeyRange& user_range, uint32_t arc) const {
  CHECK_LT(arc, arcs_);
  if (!is_hashed()) {
    return {ToRequestKey(user_range.start),
            user_range.end.empty() ? prefix_end_ : ToRequestKey(user_range.end)};
  }
  KeyRange range{ToRequestKeyOn(arc, user_range.start), prefix_end_};
  if (!user_range.end.empty()) {
    range.end = ToRequestKeyOn(arc, user_range.end);
  } else if (arc + 1 < arcs_) {
    range.end = ToRequestKeyOn(arc + 1, "");
  }
  return range;
}

std::vector<KeyRange> KeyCodec::ToRequestRanges(const KeyRange& user_range) const {
  if (user_range.start.empty() && user_range.end.empty()) return {WholeRange()};
  std::vector<KeyRange> ranges;
  ranges.reserve(arcs_);
  for (uint32_t arc = 0; arc < arcs_; ++arc) ranges.push_back(ToRequestRange(user_range, arc));
  return ranges;
}

absl::StatusOr<KeyCodec::Place> KeyCodec::PlaceOf(std::string_view boundary) const {
  if (!boundary.starts_with(prefix_)) {
    return absl::DataLossError(fmt::format("not a key of this keyspace: {}", KeyInHex(boundary)));
  }
  Place place{0, boundary.substr(prefix_.size())};
  if (!is_hashed()) return place;
  // The keyspace itself begins with no arc.
  for (size_t i = 0; i < kArcBytes; ++i) {
    place.arc <<= 8;
    if (place.user_key.empty()) continue;
    place.arc |= static_cast<uint8_t>(place.user_key.front());
    place.user_key.remove_prefix(1);
  }
  return place;
}

std::string KeyCodec::ToRegionKey(std::string_view request_key) const {
  return encodes_region_keys_ && !request_key.empty() ? EncodeMemcomparable(request_key)
                                                      : std::string(request_key);
}

absl::StatusOr<KeyRange> KeyCodec::ToRequestBounds(const KeyRange& region_range) const {
  if (!encodes_region_keys_) return region_range;
  KeyRange bounds;
  ASSIGN_OR_RETURN(bounds.start, DecodeBoundary(region_range.start));
  ASSIGN_OR_RETURN(bounds.end, DecodeBoundary(region_range.end));
  return bounds;
}

}  // namespace flotilla::client
