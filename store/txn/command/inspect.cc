// MvccByKey, FindKeyOfTxn and VisitLocks: the stored records as they are, whatever their version.
#include <algorithm>

#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/commands.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;

void DescribeLock(const Lock& lock, kvrpcpb::MvccLock* out) {
  kvrpcpb::LockInfo info;
  FillLockInfo("", lock, &info);
  out->set_type(info.lock_type());
  out->set_start_ts(lock.start_ts);
  out->mutable_primary()->assign(lock.primary);
  out->mutable_short_value()->assign(lock.short_value);
  out->set_ttl(lock.ttl_ms);
  out->set_for_update_ts(lock.for_update_ts);
  out->set_txn_size(lock.txn_size);
  out->set_use_async_commit(lock.is_async);
  *out->mutable_secondaries() = info.secondaries();
}

void DescribeRecord(const CommitRecord& record, kvrpcpb::MvccWrite* out) {
  out->set_type(OpOf(record.kind));
  out->set_start_ts(record.start_ts);
  out->set_commit_ts(record.commit_ts);
  out->mutable_short_value()->assign(record.short_value);
}

absl::Status DescribeTagged(std::string_view key, std::string_view bytes, kvrpcpb::MvccInfo* info) {
  ASSIGN_OR_RETURN(const TaggedKeyParts parts, ParseTaggedKey(key));
  if (parts.tag == Tag::kHistory) {
    ASSIGN_OR_RETURN(const CommitRecord record, ParseRecord(key, bytes));
    DescribeRecord(record, info->add_writes());
  } else if (parts.tag == Tag::kMark) {
    RETURN_IF_ERROR(CheckMark(key, bytes));
    kvrpcpb::MvccWrite& mark = *info->add_writes();
    mark.set_type(kvrpcpb::Rollback);
    mark.set_start_ts(parts.timestamp);
    mark.set_commit_ts(parts.timestamp);
  } else {
    kvrpcpb::MvccValue& value = *info->add_values();
    value.set_start_ts(parts.timestamp);
    value.mutable_value()->assign(bytes);
  }
  return absl::OkStatus();
}

absl::StatusOr<Timestamp> StartTsOfEntry(ColumnFamily cf, std::string_view key,
                                         std::string_view bytes) {
  if (cf == ColumnFamily::kLock) {
    ASSIGN_OR_RETURN(const Lock lock, ParseLock(key, bytes));
    return lock.start_ts;
  }
  if (cf == ColumnFamily::kDefault) {
    ASSIGN_OR_RETURN(const TaggedKeyParts parts, ParseTaggedKey(key));
    if (parts.tag != Tag::kHistory) return parts.timestamp;
  }
  ASSIGN_OR_RETURN(const CommitRecord record, ParseRecord(key, bytes));
  return record.start_ts;
}

}  // namespace

absl::Status MvccByKey(const engine::KvEngine& engine, std::string_view key,
                       const ReadLimits& limits, kvrpcpb::MvccInfo* info) {
  info->Clear();
  const auto snapshot = engine.NewSnapshot();
  Reader reader(engine, snapshot.get());
  KeyState state(key);
  RETURN_IF_ERROR(reader.Load(state));
  if (state.lock) DescribeLock(*state.lock, info->mutable_lock());
  if (state.newest) DescribeRecord(*state.newest, info->add_writes());
  uint64_t total = 0;
  const absl::Status status =
      reader.Visit(ColumnFamily::kDefault, {state.engine_key + '\0', state.engine_key + '\xff'},
                   [&](std::string_view tagged, std::string_view bytes) -> absl::StatusOr<bool> {
                     total += tagged.size() + bytes.size();
                     RETURN_IF_ERROR(CheckResponseBytes(total, limits));
                     RETURN_IF_ERROR(DescribeTagged(tagged, bytes, info));
                     return true;
                   });
  if (!status.ok()) info->Clear();
  std::stable_sort(info->mutable_writes()->pointer_begin(), info->mutable_writes()->pointer_end(),
                   [](const kvrpcpb::MvccWrite* a, const kvrpcpb::MvccWrite* b) {
                     return a->commit_ts() > b->commit_ts();
                   });
  return status;
}

absl::StatusOr<std::optional<std::string>> FindKeyOfTxn(const engine::KvEngine& engine,
                                                        std::span<const KeyRange> ranges,
                                                        Timestamp start_ts) {
  const auto snapshot = engine.NewSnapshot();
  Reader reader(engine, snapshot.get());
  for (KeyRange range : ranges) {
    bool found = false;
    for (const auto cf : {ColumnFamily::kLock, ColumnFamily::kWrite, ColumnFamily::kDefault}) {
      RETURN_IF_ERROR(reader.Visit(
          cf, range, [&](std::string_view key, std::string_view bytes) -> absl::StatusOr<bool> {
            ASSIGN_OR_RETURN(const Timestamp entry_ts, StartTsOfEntry(cf, key, bytes));
            if (entry_ts != start_ts) return true;
            // The other column families matter only below this key.
            range.end = EngineKeyOf(key);
            found = true;
            return false;
          }));
    }
    if (!found) continue;
    std::string key;
    RETURN_IF_ERROR(DecodeEngineKey(range.end, key));
    return key;
  }
  return std::nullopt;
}

absl::Status VisitLocks(const engine::KvEngine& engine, const KeyRange& range,
                        absl::FunctionRef<bool(kvrpcpb::LockInfo&)> visit) {
  kvrpcpb::LockInfo info;
  std::string key;
  return Reader(engine).Visit(
      ColumnFamily::kLock, range,
      [&](std::string_view engine_key, std::string_view bytes) -> absl::StatusOr<bool> {
        ASSIGN_OR_RETURN(const Lock lock, ParseLock(engine_key, bytes));
        RETURN_IF_ERROR(DecodeEngineKey(engine_key, key));
        FillLockInfo(key, lock, &info);
        return visit(info);
      });
}

}  // namespace flotilla::store::txn
