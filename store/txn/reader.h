// Looks up the records of transactional keys. Not thread-safe; lives for one command.
#ifndef FLOTILLA_STORE_TXN_READER_H_
#define FLOTILLA_STORE_TXN_READER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "store/txn/records.h"

namespace flotilla::store::txn {

// A key with its lock and newest commit record. Not movable: the records point into it.
struct KeyState {
  KeyState() = default;
  explicit KeyState(std::string_view request_key) { Reset(request_key); }
  KeyState(const KeyState&) = delete;
  KeyState& operator=(const KeyState&) = delete;

  // `request_key` must outlive its use here.
  void Reset(std::string_view request_key);

  // Null unless that transaction holds the lock.
  const Lock* LockOf(Timestamp start_ts) const {
    return lock && lock->start_ts == start_ts ? &*lock : nullptr;
  }
  // The newest data record is a Put.
  bool Exists() const { return newest && (newest->kind == Kind::kPut || newest->data_is_put); }

  std::string_view key;
  std::string engine_key;
  std::optional<Lock> lock;
  std::optional<CommitRecord> newest;
  std::string lock_bytes;
  std::string newest_bytes;
};

class Reader {
 public:
  // Without a snapshot, the keys must be latched, or the caller must repeat a read that ends with
  // DataLoss under one: garbage collection may remove what an earlier look-up pointed to.
  explicit Reader(const engine::KvEngine& engine, const engine::Snapshot* snapshot = nullptr)
      : engine_(engine), snapshot_(snapshot) {}

  absl::Status LoadLock(KeyState& state) const;
  absl::Status LoadNewest(KeyState& state) const;
  // Both, the lock first: a commit that is applied in between is seen in one of them.
  absl::Status Load(KeyState& state) const;

  // The Put that a read at `version` sees, if any. It is valid until the next call.
  absl::StatusOr<std::optional<CommitRecord>> PutAt(std::string_view engine_key,
                                                    const std::optional<CommitRecord>& newest,
                                                    Timestamp version);
  // The record of the history with that commit timestamp. It is valid until the next call.
  absl::StatusOr<std::optional<CommitRecord>> OlderAt(std::string_view engine_key,
                                                      Timestamp commit_ts);
  // Replaces `value` by that of a Put, which is a Lock or a CommitRecord.
  template <typename Put>
  absl::Status ReadValue(std::string_view engine_key, const Put& put, std::string& value) const {
    if (put.has_long_value) return ReadLongValue(engine_key, put.start_ts, value);
    value.assign(put.short_value);
    return absl::OkStatus();
  }

  // When the transaction committed on the key; 0: it did not. REQUIRES: state.newest is loaded.
  absl::StatusOr<Timestamp> CommitTsOf(const KeyState& state, Timestamp start_ts);
  absl::StatusOr<bool> IsMarked(const KeyState& state, Timestamp start_ts) const;

  // Calls `visit` with keys and values in order, until it returns false or an error.
  using Visitor = absl::FunctionRef<absl::StatusOr<bool>(std::string_view, std::string_view)>;
  absl::Status Visit(engine::ColumnFamily cf, KeyRange range, Visitor visit);

 private:
  absl::StatusOr<bool> Read(engine::ColumnFamily cf, std::string_view key,
                            std::string& bytes) const;
  absl::Status ReadLongValue(std::string_view engine_key, Timestamp start_ts,
                             std::string& value) const;
  absl::StatusOr<std::optional<CommitRecord>> SearchPut(std::string_view engine_key,
                                                        Timestamp version);

  const engine::KvEngine& engine_;
  const engine::Snapshot* const snapshot_;
  std::string older_bytes_;
};

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_READER_H_
