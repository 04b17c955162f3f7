// The three encodings of a key.
//
//   user key     what the caller passes: any bytes, not empty.
//   request key  what kvrpcpb requests carry. API V1: the user key. API V2: 'r', the keyspace id in
//                three big-endian bytes, the user key; in a keyspace partitioned by hash the key's
//                arc in two big-endian bytes before the user key (docs/internals/ring.md).
//                Transactional keys have 'x' instead of 'r'.
//   region key   what PD and region metadata carry. API V1 raw: the request key. Otherwise
//                its memcomparable encoding.
//
// The region cache works on request keys, so that a lookup encodes nothing. Immutable, thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_KEY_CODEC_H_
#define FLOTILLA_CLIENT_SDK_KEY_CODEC_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"

namespace flotilla::client {

class KeyCodec {
 public:
  // Plain raw keys.
  static KeyCodec V1() { return KeyCodec(); }
  // `arcs`: into which the ring of hashes is cut; 1: the keys are partitioned by range.
  // `group_separator`: see common/base/key_group.h; empty: the keyspace has no groups.
  // REQUIRES: `keyspace` fits in three bytes, 0 < arcs <= 65536.
  static KeyCodec V2(KeyspaceId keyspace, uint32_t arcs = 1, std::string group_separator = "");
  // Transactional keys, which are always partitioned by range.
  static KeyCodec TxnV1();
  static KeyCodec TxnV2(KeyspaceId keyspace);

  bool is_v2() const { return !prefix_.empty(); }
  bool encodes_region_keys() const { return encodes_region_keys_; }
  KeyspaceId keyspace() const { return keyspace_; }
  bool is_hashed() const { return arcs_ > 1; }
  uint32_t arcs() const { return arcs_; }
  const std::string& group_separator() const { return group_separator_; }
  // On which arc the hash of the key's group lies.
  uint32_t ArcOf(std::string_view user_key) const;

  std::string ToRequestKey(std::string_view user_key) const;
  // DataLoss when `request_key` is not one of this keyspace: no answer of a store may hold such.
  absl::StatusOr<std::string_view> ToUserKey(std::string_view request_key) const;

  // Between which all request keys of the keyspace lie.
  KeyRange WholeRange() const { return {prefix_, prefix_end_}; }
  // The request keys of `user_range` on one arc, which is 0 where keys are partitioned by range.
  KeyRange ToRequestRange(const KeyRange& user_range, uint32_t arc = 0) const;
  // The request keys of `user_range` on all arcs, in key order, in as few ranges as possible.
  std::vector<KeyRange> ToRequestRanges(const KeyRange& user_range) const;

  // Where a region begins within the keyspace. `user_key` is empty at the start of an arc.
  struct Place {
    uint32_t arc = 0;
    std::string_view user_key;
  };
  // DataLoss when the boundary, a request key, is none of this keyspace.
  absl::StatusOr<Place> PlaceOf(std::string_view boundary) const;

  std::string ToRegionKey(std::string_view request_key) const;
  KeyRange ToRegionRange(const KeyRange& request_range) const {
    return {ToRegionKey(request_range.start), ToRegionKey(request_range.end)};
  }
  // DataLoss when a boundary is not a valid encoding.
  absl::StatusOr<KeyRange> ToRequestBounds(const KeyRange& region_range) const;

 private:
  KeyCodec() = default;

  std::string ToRequestKeyOn(uint32_t arc, std::string_view user_key) const;

  KeyspaceId keyspace_;
  uint32_t arcs_ = 1;
  bool encodes_region_keys_ = false;
  std::string group_separator_;
  std::string prefix_;      // Empty: API V1.
  std::string prefix_end_;  // The first request key after the keyspace.
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_KEY_CODEC_H_
