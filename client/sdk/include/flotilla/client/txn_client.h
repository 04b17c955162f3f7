// Transactions on a Flotilla cluster: any keys of a keyspace, atomic, with snapshot isolation.
//
//   auto client = flotilla::client::ConnectTxn(options);
//   if (!client.ok()) ...
//   absl::Status status = (*client)->Run([](Transaction& txn) -> absl::Status {
//     auto value = txn.Get("from");
//     if (!value.ok()) return value.status();
//     return txn.Put("to", value->value_or(""));
//   });
//
// Transactional keys are separate from the raw keys of RawClient. transaction.h has the calls of a
// transaction, txn_types.h the options, txn_error.h the errors; docs/using/transactions.md is the
// manual.
//
// Callbacks run on the client's threads, or before the call returns. They must not block, and so
// must not use the blocking forms or destroy the client.
#ifndef FLOTILLA_CLIENT_TXN_CLIENT_H_
#define FLOTILLA_CLIENT_TXN_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/internal/txn_calls.h"
#include "flotilla/client/internal/txn_run.h"
#include "flotilla/client/options.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/transaction.h"
#include "flotilla/client/txn_error.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client {

// Thread-safe.
class TxnClient {
 public:
  template <typename T>
  using Callback = RawClient::Callback<T>;
  using StatusCallback = RawClient::StatusCallback;
  using Value = RawClient::Value;
  // void(Transaction& txn, StatusCallback done): calls `done` once, when its calls have ended.
  using AsyncBody = internal::TxnRun::Body;

  // For ConnectTxn. Closes `connection`, if there is one.
  explicit TxnClient(boundary::TxnEngine* engine, boundary::Client* connection = nullptr)
      : engine_(engine), connection_(connection) {}
  // Waits up to ClientOptions::request_timeout for the locks of finished transactions to be
  // released. Then ends calls in flight with Cancelled, or Undetermined.
  ~TxnClient() {
    if (connection_ != nullptr) boundary::flotilla_client_v1_close(connection_);
  }
  TxnClient(const TxnClient&) = delete;
  TxnClient& operator=(const TxnClient&) = delete;

  // Runs `body` in a transaction, and commits if it returns OK; any other status rolls back and is
  // returned. If the body or the commit fails with an IsRetryable status, the body runs again in a
  // new transaction, so it should have no other effects. An undetermined commit is never retried.
  absl::Status Run(absl::FunctionRef<absl::Status(Transaction&)> body,
                   const TxnOptions& options = {}, CommitResult* result = nullptr) {
    absl::StatusOr<Transaction> txn = Begin(options);
    while (txn.ok()) {
      const absl::Status status = body(*txn);
      const absl::StatusOr<CommitResult> commit = status.ok() ? txn->Commit() : status;
      if (commit.ok()) {
        if (result != nullptr) *result = *commit;
        return absl::OkStatus();
      }
      if (!IsRetryable(commit.status())) {
        txn->Rollback().IgnoreError();
        return commit.status();
      }
      txn = internal::WaitFor<absl::StatusOr<Transaction>>(
          engine_, [&](auto done) { txn->RetryAsync(std::move(done)); });
      if (absl::IsAborted(txn.status())) return commit.status();
    }
    return txn.status();
  }
  void RunAsync(AsyncBody body, const TxnOptions& options, Callback<CommitResult> callback) {
    auto run = std::make_shared<internal::TxnRun>(std::move(body), std::move(callback));
    BeginAsync(options, [run](absl::StatusOr<Transaction> txn) { run->Attempt(std::move(txn)); });
  }

  void BeginAsync(const TxnOptions& options, Callback<Transaction> callback) {
    Open(Command::kBegin, internal::SettingsOf(options), std::move(callback));
  }
  // IsSnapshotTooOld: garbage collection has passed options.timestamp.
  void OpenSnapshotAsync(const SnapshotOptions& options, Callback<Snapshot> callback) {
    boundary::TxnSettings settings;
    settings.timestamp = options.timestamp;
    settings.staleness = options.staleness.count();
    settings.read_from = static_cast<int32_t>(options.read_from);
    Open(Command::kSnapshot, settings, std::move(callback));
  }
  // The newest committed value of one key. Unless the key is locked, that takes one request: no
  // timestamp is fetched from PD.
  void GetAsync(std::string_view key, CallOptions options, Callback<Value> callback) {
    Call(Command::kGetLatest, options)
        .With(internal::PairOf(key))
        .Start(std::move(callback), internal::ValueIn);
  }
  // A snapshot at this timestamp includes every commit that was acknowledged before the call.
  void CurrentTimestampAsync(CallOptions options, Callback<Timestamp> callback) {
    Call(Command::kTimestamp, options).Start(std::move(callback), [](const Answer& answer) {
      return answer.timestamp;
    });
  }

  // For operators. The first `limit` locks in the range, by key; zero: all.
  void ScanLocksAsync(const Range& range, uint64_t limit, CallOptions options,
                      Callback<std::vector<LockRecord>> callback) {
    internal::TxnCall call = Call(Command::kScanLocks, options);
    call.request().limit = limit;
    call.With(internal::PairOf(range.start, range.end))
        .Start(std::move(callback), internal::LocksIn);
  }
  // Commits or removes a lock, as its transaction's primary key decides. Always keeps atomicity.
  void ResolveLockAsync(const LockRecord& lock, ResolveWhen when, CallOptions options,
                        Callback<LockResolution> callback) {
    const boundary::TxnRecord record = internal::RecordOf(lock);
    internal::TxnCall call = Call(Command::kResolveLock, options);
    call.request().lock = &record;
    call.request().force = when == ResolveWhen::kAlways;
    call.Start(std::move(callback), [](const Answer& answer) {
      return LockResolution{answer.is_resolved, answer.commit_ts};
    });
  }
  // The key's lock, and the versions that garbage collection has left.
  void GetHistoryAsync(std::string_view key, CallOptions options, Callback<KeyHistory> callback) {
    Call(Command::kHistory, options)
        .With(internal::PairOf(key))
        .Start(std::move(callback), internal::HistoryIn);
  }
  // Removes all versions and locks in the range. Not a transaction: not atomic, and open snapshots
  // lose the data too. Only for ranges that are no longer in use.
  void DeleteRangeAsync(const Range& range, CallOptions options, StatusCallback callback) {
    Call(Command::kDeleteRange, options)
        .With(internal::PairOf(range.start, range.end))
        .Start(std::move(callback));
  }

  // The blocking forms.
  absl::StatusOr<Transaction> Begin(const TxnOptions& options = {}) {
    return internal::WaitFor<absl::StatusOr<Transaction>>(
        engine_, [&](auto done) { BeginAsync(options, std::move(done)); });
  }
  absl::StatusOr<Snapshot> OpenSnapshot(const SnapshotOptions& options = {}) {
    return internal::WaitFor<absl::StatusOr<Snapshot>>(
        engine_, [&](auto done) { OpenSnapshotAsync(options, std::move(done)); });
  }
  absl::StatusOr<Value> Get(std::string_view key, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Value>>(
        engine_, [&](auto done) { GetAsync(key, options, std::move(done)); });
  }
  absl::StatusOr<Timestamp> CurrentTimestamp(CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Timestamp>>(
        engine_, [&](auto done) { CurrentTimestampAsync(options, std::move(done)); });
  }
  absl::StatusOr<std::vector<LockRecord>> ScanLocks(const Range& range, uint64_t limit = 0,
                                                    CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<std::vector<LockRecord>>>(
        engine_, [&](auto done) { ScanLocksAsync(range, limit, options, std::move(done)); });
  }
  absl::StatusOr<LockResolution> ResolveLock(const LockRecord& lock,
                                             ResolveWhen when = ResolveWhen::kExpired,
                                             CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<LockResolution>>(
        engine_, [&](auto done) { ResolveLockAsync(lock, when, options, std::move(done)); });
  }
  absl::StatusOr<KeyHistory> GetHistory(std::string_view key, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<KeyHistory>>(
        engine_, [&](auto done) { GetHistoryAsync(key, options, std::move(done)); });
  }
  absl::Status DeleteRange(const Range& range, CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        engine_, [&](auto done) { DeleteRangeAsync(range, options, std::move(done)); });
  }

  // For Watch (watch.h).
  boundary::TxnEngine* engine() const { return engine_; }

  // The client's metrics in Prometheus' text format.
  std::string MetricsText() const {
    return Call(Command::kMetrics, {}).Now([](const Answer& answer) {
      return internal::Copy(answer.message);
    });
  }

 private:
  using Command = boundary::TxnCommand;
  using Answer = boundary::TxnAnswer;

  internal::TxnCall Call(Command command, CallOptions options) const {
    return {engine_, nullptr, command, options};
  }
  template <typename T>
  void Open(Command command, const boundary::TxnSettings& settings, Callback<T> callback) {
    Call(command, {})
        .With(settings)
        .Start(std::move(callback),
               [engine = engine_](const Answer& answer) { return T(engine, answer); });
  }

  boundary::TxnEngine* const engine_;
  boundary::Client* const connection_;
};

// As Connect. FailedPrecondition: the keyspace is partitioned by hash.
inline absl::StatusOr<std::unique_ptr<TxnClient>> ConnectTxn(const ClientOptions& options) {
  const absl::StatusOr<boundary::Client*> connection = internal::OpenConnection(options);
  if (!connection.ok()) return connection.status();
  absl::Status failure;
  const boundary::TxnDone fail = [](void* context, const boundary::TxnAnswer* answer) {
    *static_cast<absl::Status*>(context) = internal::StatusIn(*answer);
  };
  boundary::TxnEngine* const engine =
      boundary::flotilla_client_v1_txn_open(*connection, fail, &failure);
  if (engine != nullptr) return std::make_unique<TxnClient>(engine, *connection);
  boundary::flotilla_client_v1_close(*connection);
  return failure;
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_TXN_CLIENT_H_
