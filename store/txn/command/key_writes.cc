#include "store/txn/command/key_writes.h"

#include <algorithm>

#include "common/base/status_macros.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;

// A kLock record points to the newest Put or Del below it, so that reads skip chains of kLock
// records. This updates that pointer if `older` is, or points to, newer data.
void NoteOlderData(const CommitRecord& older, CommitRecord& newest) {
  const Timestamp data_ts = IsData(older.kind) ? older.commit_ts : older.data_ts;
  if (newest.kind != Kind::kLock || data_ts < newest.data_ts) return;
  newest.data_ts = data_ts;
  newest.data_is_put = older.kind == Kind::kPut || older.data_is_put;
}

// A pessimistic transaction that commits at or below its for_update_ts breaks the protocol. Its
// primary may be committed already, and refusing would leave a lock that can never be resolved. So
// the record is sorted into the history; at an equal timestamp a Put or Del replaces the other one.
absl::Status AddRecordOutOfOrder(Reader& reader, const KeyState& state, CommitRecord record,
                                 Writes* writes) {
  CommitRecord newest = *state.newest;
  std::optional<CommitRecord> replaced = newest;
  if (record.commit_ts != newest.commit_ts) {
    ASSIGN_OR_RETURN(replaced, reader.OlderAt(state.engine_key, record.commit_ts));
  }
  if (replaced && !IsData(record.kind)) return absl::OkStatus();
  if (replaced && replaced->has_long_value) {
    writes->operations.push_back({ColumnFamily::kDefault,
                                  TaggedKey(state.engine_key, Tag::kValue, replaced->start_ts),
                                  std::nullopt});
  }
  if (record.commit_ts == newest.commit_ts) {
    record.older_ts = newest.older_ts;
    newest = record;
  } else {
    writes->operations.push_back({ColumnFamily::kDefault,
                                  TaggedKey(state.engine_key, Tag::kHistory, record.commit_ts),
                                  EncodeRecord(record)});
    newest.older_ts = std::max(newest.older_ts, record.commit_ts);
    NoteOlderData(record, newest);
  }
  writes->operations.push_back({ColumnFamily::kWrite, state.engine_key, EncodeRecord(newest)});
  return absl::OkStatus();
}

}  // namespace

void PutLock(const KeyState& state, const Lock& lock, Writes* writes) {
  writes->operations.push_back({ColumnFamily::kLock, state.engine_key, EncodeLock(lock)});
}

void RemoveLock(const KeyState& state, Writes* writes) {
  writes->operations.push_back({ColumnFamily::kLock, state.engine_key, std::nullopt});
  writes->unlocked.push_back(state.engine_key);
}

void RollBackKey(const KeyState& state, Timestamp start_ts, Writes* writes) {
  if (const Lock* lock = state.LockOf(start_ts)) {
    RemoveLock(state, writes);
    if (lock->has_long_value) {
      writes->operations.push_back({ColumnFamily::kDefault,
                                    TaggedKey(state.engine_key, Tag::kValue, start_ts),
                                    std::nullopt});
    }
  }
  writes->operations.push_back({ColumnFamily::kDefault,
                                TaggedKey(state.engine_key, Tag::kMark, start_ts),
                                std::string(kMark)});
}

absl::Status AddRecord(Reader& reader, const KeyState& state, const Lock& lock, Timestamp commit_ts,
                       Writes* writes) {
  CommitRecord record{.kind = lock.kind,
                      .start_ts = lock.start_ts,
                      .commit_ts = commit_ts,
                      .has_long_value = lock.has_long_value,
                      .short_value = lock.short_value};
  if (state.newest) {
    if (commit_ts <= state.newest->commit_ts) {
      return AddRecordOutOfOrder(reader, state, record, writes);
    }
    record.older_ts = state.newest->commit_ts;
    NoteOlderData(*state.newest, record);
    writes->operations.push_back({ColumnFamily::kDefault,
                                  TaggedKey(state.engine_key, Tag::kHistory, record.older_ts),
                                  state.newest_bytes});
  }
  writes->operations.push_back({ColumnFamily::kWrite, state.engine_key, EncodeRecord(record)});
  return absl::OkStatus();
}

std::vector<std::string_view> DistinctKeys(
    const google::protobuf::RepeatedPtrField<std::string>& keys) {
  std::vector<std::string_view> distinct(keys.begin(), keys.end());
  std::sort(distinct.begin(), distinct.end());
  distinct.erase(std::unique(distinct.begin(), distinct.end()), distinct.end());
  return distinct;
}

}  // namespace flotilla::store::txn
