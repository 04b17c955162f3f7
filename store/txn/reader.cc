#include "store/txn/reader.h"

#include <utility>

#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/engine/cursor.h"

namespace flotilla::store::txn {

using engine::ColumnFamily;

void KeyState::Reset(std::string_view request_key) {
  key = request_key;
  engine_key.clear();
  PutMemcomparable(engine_key, key);
  lock.reset();
  newest.reset();
}

absl::StatusOr<bool> Reader::Read(ColumnFamily cf, std::string_view key, std::string& bytes) const {
  bytes.clear();
  return engine_.GetTo(cf, key, bytes, {.snapshot = snapshot_, .bounds = {}});
}

absl::Status Reader::LoadLock(KeyState& state) const {
  state.lock.reset();
  ASSIGN_OR_RETURN(const bool found, Read(ColumnFamily::kLock, state.engine_key, state.lock_bytes));
  if (!found) return absl::OkStatus();
  ASSIGN_OR_RETURN(state.lock, ParseLock(state.engine_key, state.lock_bytes));
  return absl::OkStatus();
}

absl::Status Reader::LoadNewest(KeyState& state) const {
  state.newest.reset();
  ASSIGN_OR_RETURN(const bool found,
                   Read(ColumnFamily::kWrite, state.engine_key, state.newest_bytes));
  if (!found) return absl::OkStatus();
  ASSIGN_OR_RETURN(state.newest, ParseRecord(state.engine_key, state.newest_bytes));
  return absl::OkStatus();
}

absl::Status Reader::Load(KeyState& state) const {
  RETURN_IF_ERROR(LoadLock(state));
  return LoadNewest(state);
}

absl::StatusOr<std::optional<CommitRecord>> Reader::OlderAt(std::string_view engine_key,
                                                            Timestamp commit_ts) {
  const std::string key = TaggedKey(engine_key, Tag::kHistory, commit_ts);
  ASSIGN_OR_RETURN(const bool found, Read(ColumnFamily::kDefault, key, older_bytes_));
  if (!found) return std::nullopt;
  ASSIGN_OR_RETURN(const CommitRecord record, ParseRecord(key, older_bytes_));
  return record;
}

absl::StatusOr<std::optional<CommitRecord>> Reader::PutAt(std::string_view engine_key,
                                                          const std::optional<CommitRecord>& newest,
                                                          Timestamp version) {
  if (!newest) return std::nullopt;
  if (newest->kind == Kind::kLock && newest->data_ts <= version) {
    if (!newest->data_is_put) return std::nullopt;
    ASSIGN_OR_RETURN(const auto put, OlderAt(engine_key, newest->data_ts));
    if (!put || put->kind != Kind::kPut) return DamageError("missing commit record", engine_key);
    return put;
  }
  if (newest->commit_ts <= version) return newest->kind == Kind::kPut ? newest : std::nullopt;
  if (newest->older_ts == 0) return std::nullopt;
  // Most reads of the history have missed just one commit, and need no iterator.
  if (newest->older_ts <= version) {
    ASSIGN_OR_RETURN(const auto older, OlderAt(engine_key, newest->older_ts));
    if (older && IsData(older->kind)) return older->kind == Kind::kPut ? older : std::nullopt;
  }
  return SearchPut(engine_key, version);
}

absl::StatusOr<std::optional<CommitRecord>> Reader::SearchPut(std::string_view engine_key,
                                                              Timestamp version) {
  std::optional<CommitRecord> put;
  RETURN_IF_ERROR(Visit(ColumnFamily::kDefault, TaggedRange(engine_key, Tag::kHistory, version),
                        [&](std::string_view key, std::string_view bytes) -> absl::StatusOr<bool> {
                          older_bytes_.assign(bytes);
                          ASSIGN_OR_RETURN(const auto record, ParseRecord(key, older_bytes_));
                          if (record.kind == Kind::kPut) put = record;
                          return !IsData(record.kind);
                        }));
  return put;
}

absl::Status Reader::ReadLongValue(std::string_view engine_key, Timestamp start_ts,
                                   std::string& value) const {
  const std::string key = TaggedKey(engine_key, Tag::kValue, start_ts);
  ASSIGN_OR_RETURN(const bool found, Read(ColumnFamily::kDefault, key, value));
  return found ? absl::OkStatus() : DamageError("missing value", key);
}

absl::StatusOr<Timestamp> Reader::CommitTsOf(const KeyState& state, Timestamp start_ts) {
  if (!state.newest) return Timestamp{0};
  if (state.newest->start_ts == start_ts) return state.newest->commit_ts;
  if (state.newest->older_ts <= start_ts) return Timestamp{0};
  // A transaction commits above its start.
  KeyRange later = TaggedRange(state.engine_key, Tag::kHistory);
  later.end = TaggedKey(state.engine_key, Tag::kHistory, start_ts);
  Timestamp commit_ts = 0;
  RETURN_IF_ERROR(Visit(ColumnFamily::kDefault, std::move(later),
                        [&](std::string_view key, std::string_view bytes) -> absl::StatusOr<bool> {
                          ASSIGN_OR_RETURN(const auto record, ParseRecord(key, bytes));
                          if (record.start_ts == start_ts) commit_ts = record.commit_ts;
                          return commit_ts == 0;
                        }));
  return commit_ts;
}

absl::StatusOr<bool> Reader::IsMarked(const KeyState& state, Timestamp start_ts) const {
  const std::string key = TaggedKey(state.engine_key, Tag::kMark, start_ts);
  std::string bytes;
  ASSIGN_OR_RETURN(const bool found, Read(ColumnFamily::kDefault, key, bytes));
  if (found) RETURN_IF_ERROR(CheckMark(key, bytes));
  return found;
}

absl::Status Reader::Visit(ColumnFamily cf, KeyRange range, Visitor visit) {
  engine::Cursor cursor(engine_, cf, {.snapshot = snapshot_, .bounds = std::move(range)});
  engine::Budget unlimited;
  while (true) {
    ASSIGN_OR_RETURN(const engine::Cursor::Record* const record, cursor.Next(unlimited));
    if (record == nullptr) return absl::OkStatus();
    ASSIGN_OR_RETURN(const bool goes_on, visit(record->key, record->value));
    if (!goes_on) return absl::OkStatus();
  }
}

}  // namespace flotilla::store::txn
