// How the keys of requests become keys of the engine and of region boundaries, by API version.
//
//  - V2 (the default): a request's raw key is 'r', three bytes of keyspace id, and the user's key;
//    transactional keys begin with 'x' instead. Engine keys and region boundaries are the
//    memcomparable form of the whole.
//    Transactions of V1 clients are accepted too, on keys that begin with neither letter.
//  - V1: plain raw keys, taken as they are everywhere.
//  - V1, transactional: plain transactional keys, memcomparable in the engine; no raw keys.
//
// Engine keys and region boundaries have the same form, so that a region's range is the range of
// its data in every column family: checks, scans, snapshots and deletions need no translation.
//
// Thread-safe: constant.
#ifndef FLOTILLA_STORE_FORMAT_KEY_CODEC_H_
#define FLOTILLA_STORE_FORMAT_KEY_CODEC_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/history_keyspace.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "flotilla/keyspace.pb.h"

namespace kvrpcpb {
class Context;
}

namespace flotilla::store {

// Deleted keyspaces, as reported by PD: requests for their keys are refused. Ids are never used
// again, so the set only grows.
//
// Thread-safe. Costs nothing as long as the cluster has deleted none.
class DeletedKeyspaces {
 public:
  bool Contains(uint32_t keyspace) const {
    return has_any_.load(std::memory_order_relaxed) && Find(keyspace);
  }
  // Does nothing when it knows a later version.
  void Set(keyspace::v1::DeletedKeyspaces deleted);
  keyspace::v1::DeletedKeyspaces Get() const;

 private:
  bool Find(uint32_t keyspace) const;

  std::atomic<bool> has_any_{false};
  mutable Mutex mutex_;
  keyspace::v1::DeletedKeyspaces deleted_ ABSL_GUARDED_BY(mutex_);
};

enum class ApiVersion : uint8_t { kV1 = 1, kV2 = 2, kV1Transactional = 3 };

// Longest key of a request, its API V2 prefix included.
inline constexpr size_t kMaxKeyBytes = 8 * 1024;

class KeyCodec {
 public:
  explicit KeyCodec(ApiVersion version);

  ApiVersion version() const { return version_; }

  // Appends the engine's form of `key`.
  void Encode(std::string_view key, std::string& out) const;
  std::string Encode(std::string_view key) const;
  size_t EncodedSize(std::string_view key) const;
  // Replaces `key` by the request form of an engine key. DataLoss when it is malformed.
  absl::Status Decode(std::string_view engine_key, std::string& key) const;
  // The engine range of a request's [start, end); an empty end has no bound. Bounds may be longer
  // than keys: such as a key of the greatest length and a zero byte, where the next page of a scan
  // begins.
  KeyRange EncodeRange(std::string_view start, std::string_view end) const;

  // InvalidArgument when the context's API version is not the cluster's.
  absl::Status CheckContext(const kvrpcpb::Context& context) const;
  // InvalidArgument, with the limit, when `key` cannot be a key: empty, too long, without the raw
  // prefix, or of another keyspace than the context names.
  absl::Status CheckRawKey(const kvrpcpb::Context& context, std::string_view key) const;
  // InvalidArgument for an inverted range, not for an empty one. In V2 the range must lie in one
  // keyspace.
  absl::Status CheckRawRange(const kvrpcpb::Context& context, std::string_view start,
                             std::string_view end) const;
  // The engine range of these keyspaces, both included. REQUIRES: API V2.
  KeyRange RangeOfKeyspaces(uint32_t first, uint32_t last) const;
  // The engine range of the transactional keys of these keyspaces. REQUIRES: API V2.
  KeyRange TxnRangeOfKeyspaces(uint32_t first, uint32_t last) const;

  // The same checks for transactional requests.
  absl::Status CheckTxnContext(const kvrpcpb::Context& context) const;
  absl::Status CheckTxnKey(const kvrpcpb::Context& context, std::string_view key) const;
  // The engine ranges of the caller's keys in [start, end), in order. Bounds are clipped to its
  // keyspace; a V1 caller in a V2 cluster gets the gaps between the keyspaces.
  absl::StatusOr<std::vector<KeyRange>> TxnRanges(const kvrpcpb::Context& context,
                                                  std::string_view start,
                                                  std::string_view end) const;
  // The engine range of the transactional keys of all keyspaces, from `start` on.
  KeyRange TxnKeyspacesFrom(std::string_view start) const;
  // The part of an engine range that holds raw keys; it may be empty.
  KeyRange RawPartOf(const KeyRange& engine_range) const;
  // The engine ranges outside the raw keys.
  std::vector<KeyRange> TxnSpace() const;
  // None: the key is of API V1.
  std::optional<uint32_t> KeyspaceOfTxnKey(std::string_view key) const;
  // The same for raw keys too. A region's boundary begins as its key does.
  std::optional<uint32_t> KeyspaceOfKey(std::string_view key) const;
  // The part of an engine range that holds raw keys with the history bit; it may be empty.
  KeyRange HistoryPartOf(const KeyRange& engine_range) const;
  bool MayHaveHistoryBit(const KeyRange& engine_range) const;
  bool HasHistoryBit(std::string_view key) const {
    return version_ == ApiVersion::kV2 && IsRawKeyWithHistoryBit(key);
  }
  // False: all its keys are raw.
  bool MayHoldTxnKeys(const KeyRange& engine_range) const;

  // Whose requests are refused. Copies of the codec share it.
  DeletedKeyspaces& deleted_keyspaces() const { return *deleted_; }

  // The engine key that a record belongs to: its own key without the suffix that transactional
  // records may have. All records of a key are neighbours, and must stay in one region.
  std::string_view KeyOfRecord(std::string_view record_key) const;
  // InvalidArgument when `key` cannot bound a region.
  absl::Status CheckBoundary(std::string_view engine_key) const;

 private:
  std::string EncodeBound(std::string_view bound) const;

  const ApiVersion version_;
  const std::shared_ptr<DeletedKeyspaces> deleted_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_KEY_CODEC_H_
