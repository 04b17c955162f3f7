// Snapshots and transactions, which a TxnClient (txn_client.h) begins. Both are movable handles,
// and must be destroyed before their client. They may be destroyed while calls are in flight.
//
// Calls that reach the cluster have a blocking form and a callback form, as in RawClient. Arguments
// are copied before a call returns.
#ifndef FLOTILLA_CLIENT_TRANSACTION_H_
#define FLOTILLA_CLIENT_TRANSACTION_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/internal/txn_calls.h"
#include "flotilla/client/internal/wait.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client {

// The data as of one timestamp, protected from garbage collection while the snapshot exists.
// Thread-safe. A read that meets the lock of a commit in progress may wait for its outcome.
class Snapshot {
 public:
  template <typename T>
  using Callback = RawClient::Callback<T>;
  using StatusCallback = RawClient::StatusCallback;
  using Value = RawClient::Value;
  using Pairs = RawClient::Pairs;

  // For TxnClient.
  Snapshot(boundary::TxnEngine* engine, const boundary::TxnAnswer& answer)
      : engine_(engine), handle_(answer.handle), timestamp_(answer.timestamp) {}

  Timestamp timestamp() const { return timestamp_; }
  // For RunQuery (query.h).
  boundary::TxnHandle* handle() const { return handle_.get(); }

  void GetAsync(std::string_view key, CallOptions options, Callback<Value> callback) const {
    Call(Command::kGet, options)
        .With(internal::PairOf(key))
        .Start(std::move(callback), internal::ValueIn);
  }
  // The pairs that exist, ordered by key. The regions are read in parallel.
  void BatchGetAsync(const std::vector<std::string>& keys, CallOptions options,
                     Callback<Pairs> callback) const {
    Call(Command::kGet, options)
        .With(internal::PairsOf(keys))
        .Start(std::move(callback), internal::PairsIn);
  }
  // ScanIterator (scan_iterator.h) reads a range of any size in bounded memory.
  void ScanAsync(const Range& range, ScanOptions options, Callback<Pairs> callback) const {
    internal::TxnCall call = Call(Command::kScan, {options.timeout});
    call.request().limit = options.limit;
    call.request().max_bytes = options.max_bytes;
    call.request().reverse = options.reverse;
    call.request().key_only = options.key_only;
    call.With(internal::PairOf(range.start, range.end))
        .Start(std::move(callback), internal::PairsIn);
  }

  absl::StatusOr<Value> Get(std::string_view key, CallOptions options = {}) const {
    return internal::WaitFor<absl::StatusOr<Value>>(
        handle(), [&](auto done) { GetAsync(key, options, std::move(done)); });
  }
  absl::StatusOr<Pairs> BatchGet(const std::vector<std::string>& keys,
                                 CallOptions options = {}) const {
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        handle(), [&](auto done) { BatchGetAsync(keys, options, std::move(done)); });
  }
  absl::StatusOr<Pairs> Scan(const Range& range, ScanOptions options = {}) const {
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        handle(), [&](auto done) { ScanAsync(range, options, std::move(done)); });
  }

 protected:
  using Command = boundary::TxnCommand;

  internal::TxnCall Call(Command command, CallOptions options = {}) const {
    return {engine_, handle_.get(), command, options};
  }
  boundary::TxnEngine* engine() const { return engine_; }

 private:
  struct Release {
    void operator()(boundary::TxnHandle* handle) const {
      boundary::flotilla_client_v1_txn_release(handle);
    }
  };

  boundary::TxnEngine* engine_;
  std::unique_ptr<boundary::TxnHandle, Release> handle_;
  Timestamp timestamp_;
};

// Reads the snapshot at start_ts together with its own writes, and commits all writes or none. It
// is rolled back if it is destroyed while open.
//
// Thread-safe, and reads may overlap. While a locking call, Commit or Rollback is in flight,
// anything but a read is refused with FailedPrecondition.
//
// A write or a locking call that fails ends the transaction: it is rolled back, and later calls
// return the same error. So a commit never succeeds with a part of the writes.
class Transaction : public Snapshot {
 public:
  using Snapshot::Snapshot;

  Timestamp start_ts() const { return timestamp(); }

  // Writes are buffered until the commit, and never block. ResourceExhausted: the buffer would
  // exceed TxnOptions::max_buffer_bytes.
  absl::Status Put(std::string_view key, std::string_view value) {
    return Call(Command::kPut).With(internal::PairOf(key, value)).Now(internal::StatusIn);
  }
  // A Put of a key that must not exist. AlreadyExists comes from this call if the transaction has
  // written the key or read it under a lock, and from the commit otherwise.
  absl::Status Insert(std::string_view key, std::string_view value) {
    return Call(Command::kInsert).With(internal::PairOf(key, value)).Now(internal::StatusIn);
  }
  absl::Status Delete(std::string_view key) {
    return Call(Command::kDelete).With(internal::PairOf(key)).Now(internal::StatusIn);
  }

  // The commit is a conflict unless the key has this value at the commit timestamp, apart from the
  // transaction's own writes. No value: the key must not exist. Like Lock, it excludes write skew.
  // It takes no lock, so transactions that expect the same key do not conflict with each other,
  // but the commit then has two phases.
  absl::Status Expect(std::string_view key, std::optional<std::string_view> value) {
    return Call(value ? Command::kExpect : Command::kExpectAbsent)
        .With(internal::PairOf(key, value.value_or("")))
        .Now(internal::StatusIn);
  }

  absl::StatusOr<Savepoint> SetSavepoint() {
    return Call(Command::kSetSavepoint)
        .Now([](const boundary::TxnAnswer& answer) -> absl::StatusOr<Savepoint> {
          if (answer.code != 0) return internal::StatusIn(answer);
          return Savepoint{answer.savepoint};
        });
  }
  // Undoes the writes since `savepoint`, which stays valid; later savepoints do not. Locks and
  // expectations remain.
  absl::Status RollbackTo(Savepoint savepoint) {
    internal::TxnCall call = Call(Command::kRollbackTo);
    call.request().savepoint = savepoint.id;
    return call.Now(internal::StatusIn);
  }

  // A locking read: the transaction commits only if the value is still the newest then.
  // Pessimistic: waits for the lock and returns the newest value, which may be newer than the
  // snapshot; later reads of the key return it too. Optimistic: Get and Lock.
  void GetForUpdateAsync(std::string_view key, CallOptions options, Callback<Value> callback) {
    Call(Command::kGetForUpdate, options)
        .With(internal::PairOf(key))
        .Start(std::move(callback), internal::ValueIn);
  }
  // For pessimistic transactions that can take another key instead, as the workers of a queue. If
  // a running transaction holds the lock, it does not wait, and this transaction stays open.
  void TryGetForUpdateAsync(std::string_view key, CallOptions options,
                            Callback<TryResult> callback) {
    Call(Command::kTryGetForUpdate, options)
        .With(internal::PairOf(key))
        .Start(std::move(callback), [](const boundary::TxnAnswer& answer) {
          return TryResult{answer.is_resolved, internal::ValueIn(answer)};
        });
  }
  // Locks in key order, so that two such calls do not deadlock.
  void BatchGetForUpdateAsync(const std::vector<std::string>& keys, CallOptions options,
                              Callback<Pairs> callback) {
    Call(Command::kGetForUpdate, options)
        .With(internal::PairsOf(keys))
        .Start(std::move(callback), internal::PairsIn);
  }
  // Protects keys, present or absent, that were read from the snapshot: it is a conflict if another
  // transaction has written one since start_ts. Pessimistic: checked and locked now. Optimistic:
  // by the commit.
  void LockAsync(const std::vector<std::string>& keys, CallOptions options,
                 StatusCallback callback) {
    Call(Command::kLock, options).With(internal::PairsOf(keys)).Start(std::move(callback));
  }

  // After a failure nothing was written, unless IsUndetermined: then everything or nothing was, or
  // will be. A second call returns the result of the first.
  void CommitAsync(CallOptions options, Callback<CommitResult> callback) {
    Call(Command::kCommit, options).Start(std::move(callback), internal::CommitIn);
  }
  // Discards the writes and releases the locks. FailedPrecondition after a commit that succeeded or
  // is undetermined. After any other failure the remaining locks expire.
  void RollbackAsync(CallOptions options, StatusCallback callback) {
    Call(Command::kRollback, options).Start(std::move(callback));
  }
  // For Run: rolls back, waits, and begins the next attempt. Aborted: there may be none.
  void RetryAsync(Callback<Transaction> callback) {
    Call(Command::kRetry)
        .Start(std::move(callback), [engine = engine()](const boundary::TxnAnswer& answer) {
          return Transaction(engine, answer);
        });
  }

  absl::StatusOr<Value> GetForUpdate(std::string_view key, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Value>>(
        handle(), [&](auto done) { GetForUpdateAsync(key, options, std::move(done)); });
  }
  absl::StatusOr<TryResult> TryGetForUpdate(std::string_view key, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<TryResult>>(
        handle(), [&](auto done) { TryGetForUpdateAsync(key, options, std::move(done)); });
  }
  absl::StatusOr<Pairs> BatchGetForUpdate(const std::vector<std::string>& keys,
                                          CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        handle(), [&](auto done) { BatchGetForUpdateAsync(keys, options, std::move(done)); });
  }
  absl::Status Lock(const std::vector<std::string>& keys, CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        handle(), [&](auto done) { LockAsync(keys, options, std::move(done)); });
  }
  absl::StatusOr<CommitResult> Commit(CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<CommitResult>>(
        handle(), [&](auto done) { CommitAsync(options, std::move(done)); });
  }
  absl::Status Rollback(CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        handle(), [&](auto done) { RollbackAsync(options, std::move(done)); });
  }
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_TRANSACTION_H_
