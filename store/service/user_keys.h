// The keys of each request that users may send to a store, and the right that they need. A request
// without a rule here is refused (user_guard.h).
//
// Both bounds of a range are checked as they are written. Handlers may read less, but never more.
#ifndef FLOTILLA_STORE_SERVICE_USER_KEYS_H_
#define FLOTILLA_STORE_SERVICE_USER_KEYS_H_

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "common/auth/caller.h"
#include "flotilla/backup.pb.h"
#include "flotilla/data_set.pb.h"
#include "flotilla/feed.pb.h"
#include "flotilla/group.pb.h"
#include "flotilla/query.pb.h"
#include "flotilla/txn.pb.h"
#include "store/format/key_codec.h"
#include "tikv/coprocessor.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

// Checks the keys of one request, up to the first refusal.
class KeyCheck {
 public:
  // REQUIRES: `user` has rights.
  KeyCheck(const auth::Caller* user, const KeyCodec* codec) : user_(user), codec_(codec) {}

  const absl::Status& status() const { return status_; }

  // --- Raw keys ---------------------------------------------------------------------------------
  void Add(const kvrpcpb::RawGetRequest& request) { Key(auth::kRead, request.key()); }
  void Add(const kvrpcpb::RawGetKeyTTLRequest& request) { Key(auth::kRead, request.key()); }
  void Add(const kvrpcpb::RawBatchGetRequest& request) { Keys(auth::kRead, request.keys()); }
  void Add(const kvrpcpb::RawScanRequest& request) { Scan(request, request.reverse()); }
  void Add(const kvrpcpb::RawBatchScanRequest& request) {
    for (const kvrpcpb::KeyRange& range : request.ranges()) Scan(range, request.reverse());
  }
  void Add(const kvrpcpb::RawChecksumRequest& request) { Ranges(request.ranges()); }
  void Add(const kvrpcpb::RawPutRequest& request) { Key(auth::kWrite, request.key()); }
  void Add(const kvrpcpb::RawCASRequest& request) { Key(auth::kWrite, request.key()); }
  void Add(const kvrpcpb::RawDeleteRequest& request) { Key(auth::kWrite, request.key()); }
  void Add(const kvrpcpb::RawBatchPutRequest& request) { KeysOf(auth::kWrite, request.pairs()); }
  void Add(const kvrpcpb::RawBatchDeleteRequest& request) { Keys(auth::kWrite, request.keys()); }
  void Add(const kvrpcpb::RawDeleteRangeRequest& request) { Range(auth::kWrite, request); }
  void Add(const group::v1::GetRequest& request) { Keys(auth::kRead, request.keys()); }
  void Add(const group::v1::WriteRequest& request) {
    KeysOf(auth::kRead, request.conditions());
    KeysOf(auth::kWrite, request.mutations());
  }

  // --- Transactions -----------------------------------------------------------------------------
  void Add(const kvrpcpb::GetRequest& request) { Key(auth::kRead, request.key()); }
  void Add(const kvrpcpb::MvccGetByKeyRequest& request) { Key(auth::kRead, request.key()); }
  void Add(const kvrpcpb::BatchGetRequest& request) { Keys(auth::kRead, request.keys()); }
  void Add(const kvrpcpb::ScanRequest& request) { Scan(request, request.reverse()); }
  void Add(const kvrpcpb::ScanLockRequest& request) { Range(auth::kRead, request); }
  void Add(const txnpb::ListWaitersRequest& request) { Range(auth::kRead, request.range()); }
  void Add(const kvrpcpb::PrewriteRequest& request) {
    KeysOf(auth::kWrite, request.mutations());
    Key(auth::kWrite, request.primary_lock());
    Keys(auth::kWrite, request.secondaries());
  }
  void Add(const kvrpcpb::PessimisticLockRequest& request) {
    KeysOf(auth::kWrite, request.mutations());
    Key(auth::kWrite, request.primary_lock());
  }
  void Add(const kvrpcpb::CommitRequest& request) { Keys(auth::kWrite, request.keys()); }
  void Add(const kvrpcpb::BatchRollbackRequest& request) { Keys(auth::kWrite, request.keys()); }
  void Add(const kvrpcpb::CleanupRequest& request) { Key(auth::kWrite, request.key()); }
  void Add(const kvrpcpb::TxnHeartBeatRequest& request) {
    Key(auth::kWrite, request.primary_lock());
  }
  void Add(const kvrpcpb::CheckSecondaryLocksRequest& request) {
    Keys(auth::kWrite, request.keys());
  }
  void Add(const kvrpcpb::DeleteRangeRequest& request) { Range(auth::kWrite, request); }
  // Readers send these three too. Without the right to write they decide nothing: see LockProxy.
  void Add(const kvrpcpb::ResolveLockRequest& request) { Keys(auth::kRead, request.keys()); }
  void Add(const kvrpcpb::PessimisticRollbackRequest& request) {
    Keys(auth::kRead, request.keys());
  }
  void Add(const kvrpcpb::CheckTxnStatusRequest& request) {
    // The lock on a key of the user may have its primary under another prefix.
    if (!SharesKeyspace(request.primary_key())) Key(auth::kRead, request.primary_key());
  }

  // --- Ranges of either kind --------------------------------------------------------------------
  void Add(const coprocessor::Request& request) {
    for (const coprocessor::KeyRange& one : request.ranges())
      Range(auth::kRead, one.start(), one.end());
  }
  void Add(const dataset::v1::ChecksumRequest& request) { Range(auth::kRead, request.range()); }
  void Add(const dataset::v1::TxnChecksumRequest& request) { Range(auth::kRead, request.range()); }
  void Add(const query::v1::MapRequest& request) { Ranges(request.ranges()); }
  void Add(const backup::v1::ExportRequest& request) { Ranges(request.ranges()); }
  // A feed ignores those keys of a bookmark that lie outside its range.
  void Add(const feed::v1::ReadRequest& request) { Range(auth::kRead, request.range()); }
  void Add(const feed::v1::WaitRequest& request) { Range(auth::kRead, request.range()); }
  void Add(const kvrpcpb::UnsafeDestroyRangeRequest& request) { Range(auth::kOwner, request); }
  void Add(const kvrpcpb::SplitRegionRequest& request) {
    Keys(auth::kOwner, request.split_keys());
    if (!request.split_key().empty()) Key(auth::kOwner, request.split_key());
  }

  // --- The answers to these tell nothing of keys ------------------------------------------------
  static void Add(const kvrpcpb::GetHealthFeedbackRequest&) {}
  static void Add(const kvrpcpb::StoreSafeTSRequest&) {}
  static void Add(const dataset::v1::GetLimitsRequest&) {}

 private:
  void Key(auth::Right right, const std::string& key) {
    if (status_.ok()) status_ = user_->CheckKey(right, key);
  }
  void Keys(auth::Right right, const auto& keys) {
    for (const std::string& key : keys) Key(right, key);
  }
  void KeysOf(auth::Right right, const auto& items) {
    for (const auto& item : items) Key(right, item.key());
  }
  void Range(auth::Right right, const std::string& start, const std::string& end) {
    if (status_.ok()) status_ = user_->CheckRange(right, start, end);
  }
  void Range(auth::Right right, const auto& range) {
    Range(right, range.start_key(), range.end_key());
  }
  void Ranges(const auto& ranges) {
    for (const kvrpcpb::KeyRange& range : ranges) Range(auth::kRead, range);
  }
  // In reverse, the start is the upper bound.
  void Scan(const auto& range, bool reverse) {
    reverse ? Range(auth::kRead, range.end_key(), range.start_key()) : Range(auth::kRead, range);
  }
  // Whether the user may read any transactional key of the keyspace of `key`.
  bool SharesKeyspace(const std::string& key) const {
    return std::ranges::any_of(user_->rights->keys(auth::kRead).ranges(), [&](const KeyRange& own) {
      const bool is_raw = codec_->version() == ApiVersion::kV2 && own.start.starts_with('r');
      return !is_raw && codec_->KeyspaceOfTxnKey(own.start) == codec_->KeyspaceOfTxnKey(key);
    });
  }

  const auth::Caller* const user_;
  const KeyCodec* const codec_;
  absl::Status status_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_USER_KEYS_H_
