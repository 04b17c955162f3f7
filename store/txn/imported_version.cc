#include "store/txn/imported_version.h"

#include <fmt/format.h>

#include <optional>
#include <string>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "store/txn/command/key_writes.h"

namespace flotilla::store::txn {
namespace {

absl::Status ImportConflict(const ImportedPair& pair, std::string_view reason) {
  return errors::kImportConflict.Status("key ", QuotedKey(pair.key), " ", ToAbsl(reason),
                                        "; import it with a later commit_ts than ", pair.timestamp);
}

// REQUIRES: the key has a record.
absl::StatusOr<std::optional<CommitRecord>> RecordAt(Reader& reader, const KeyState& state,
                                                     Timestamp commit_ts) {
  if (state.newest->commit_ts == commit_ts) return state.newest;
  return reader.OlderAt(state.engine_key, commit_ts);
}

absl::Status CheckRepetition(Reader& reader, const KeyState& state, const ImportedPair& pair,
                             Timestamp commit_ts) {
  ASSIGN_OR_RETURN(const auto record, RecordAt(reader, state, commit_ts));
  if (!record) return DamageError("missing commit record", state.engine_key);
  std::string value;
  RETURN_IF_ERROR(reader.ReadValue(state.engine_key, *record, value));
  const Kind kind = pair.is_deletion ? Kind::kDelete : Kind::kPut;
  if (record->kind == kind && value == pair.value) return absl::OkStatus();
  return ImportConflict(pair, "has another value of that timestamp");
}

absl::StatusOr<Timestamp> ChooseCommitTs(Reader& reader, const KeyState& state,
                                         const ImportedPair& pair, Timestamp now) {
  if (!state.newest) return now;
  const CommitRecord& newest = *state.newest;
  if ((IsData(newest.kind) ? newest.commit_ts : newest.data_ts) <= pair.timestamp) {
    // Stores compute the timestamps of async commits, so PD may issue the same one.
    if (newest.commit_ts >= now) return errors::ServerIsBusy("a key was committed just now", 0);
    return now;
  }
  ASSIGN_OR_RETURN(const auto taken, RecordAt(reader, state, pair.timestamp + 1));
  if (taken) return ImportConflict(pair, "was committed at the next timestamp");
  return pair.timestamp + 1;
}

}  // namespace

uint64_t EntryBytesOf(const ImportedPair& pair) {
  // It writes a long value, its own record, and the record that was or stays the newest.
  constexpr uint64_t kFramingBytes = 80;
  const uint64_t engine_key_bytes = (pair.key.size() / 8 + 1) * 9;
  return 3 * (engine_key_bytes + kFramingBytes) + pair.value.size() + kMaxShortValueBytes;
}

absl::Status ImportVersion(Reader& reader, const ImportedPair& pair, Timestamp now,
                           Writes* writes) {
  if (pair.timestamp >= now) {
    return errors::kInvalidImport.Status("commit_ts ", pair.timestamp, " is not before PD's time, ",
                                         now);
  }
  KeyState state(pair.key);
  RETURN_IF_ERROR(reader.Load(state));
  ASSIGN_OR_RETURN(const Timestamp earlier, reader.CommitTsOf(state, pair.timestamp));
  if (earlier != 0) return CheckRepetition(reader, state, pair, earlier);
  // Its commit timestamp decides which version wins, and may be chosen already.
  if (state.lock && IsData(state.lock->kind)) {
    return errors::ServerIsBusy(fmt::format("transaction {} is committing key {}",
                                            state.lock->start_ts, QuotedKey(pair.key)),
                                0);
  }
  ASSIGN_OR_RETURN(const Timestamp commit_ts, ChooseCommitTs(reader, state, pair, now));
  Lock version{.kind = pair.is_deletion ? Kind::kDelete : Kind::kPut, .start_ts = pair.timestamp};
  version.has_long_value = pair.value.size() > kMaxShortValueBytes;
  if (version.has_long_value) {
    writes->operations.push_back({engine::ColumnFamily::kDefault,
                                  TaggedKey(state.engine_key, Tag::kValue, pair.timestamp),
                                  std::string(pair.value)});
  } else {
    version.short_value = pair.value;
  }
  return AddRecord(reader, state, version, commit_ts, writes);
}

void RestoreVersion(std::string_view engine_key, std::string_view value, Timestamp start_ts,
                    Timestamp commit_ts, PutRecord put) {
  CommitRecord record{.start_ts = start_ts, .commit_ts = commit_ts};
  record.has_long_value = value.size() > kMaxShortValueBytes;
  if (record.has_long_value) {
    put(engine::ColumnFamily::kDefault, TaggedKey(engine_key, Tag::kValue, start_ts), value);
  } else {
    record.short_value = value;
  }
  put(engine::ColumnFamily::kWrite, engine_key, EncodeRecord(record));
}

}  // namespace flotilla::store::txn
