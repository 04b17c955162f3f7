// One transaction or snapshot: its state, its write buffer, and the order of its calls. Keys in
// arguments are request keys, results have user keys.
//
// Thread-safe. Calls in flight keep it alive. While it is busy, only the call that made it so
// changes the buffer, and it does so under the mutex.
#ifndef FLOTILLA_CLIENT_SDK_TXN_SESSION_H_
#define FLOTILLA_CLIENT_SDK_TXN_SESSION_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/sdk/txn/keeper.h"
#include "client/sdk/txn/locker.h"
#include "client/sdk/txn/reads.h"
#include "client/sdk/txn/services.h"
#include "client/sdk/txn/write_buffer.h"
#include "common/base/mutex.h"

namespace flotilla::client::txn {

// Which attempt of a Run a transaction is, and until when Run may retry.
struct Attempt {
  uint32_t number = 1;
  env::Instant retry_until{};
};

class Session : public std::enable_shared_from_this<Session> {
 public:
  using Timeout = std::chrono::milliseconds;
  using Pairs = RawClient::Pairs;

  struct Setup {
    TxnIdentity txn{};
    Attempt attempt{};
    ReadFrom read_from = ReadFrom::kLeader;
    // How old txn.start_ts is already.
    env::Duration age{0};
  };

  Session(Services* services, Keeper* keeper, Setup setup);
  // Rolls back what is still open.
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  Services* services() const { return services_; }
  Timestamp start_ts() const { return txn_.start_ts; }
  const TxnOptions& options() const { return txn_.options; }
  const Attempt& attempt() const { return attempt_; }

  // REQUIRES: no call is in flight.
  void SetFreesSpace() { txn_.frees_space = true; }

  // Without a `value` it deletes the key.
  absl::Status Write(std::string key, std::optional<std::string> value, bool is_insert);
  // Without a `value` the key must not exist.
  absl::Status Expect(std::string key, std::optional<std::string> value);
  absl::Status ExpectUnchanged(KeyRange range);
  void ExpectRevisionsToo();
  absl::StatusOr<Savepoint> SetSavepoint();
  absl::Status RollbackTo(Savepoint savepoint);
  // Ends an open transaction with `cause`, and releases its locks in the background. Returns false
  // if it is or may be committed, or is busy. A locking call in flight then ends with `cause`.
  bool Abort(const absl::Status& cause);
  // Called when the handle is destroyed. Cancels a pending lock wait, but not a commit in flight.
  void Abandon() { is_abandoned_.store(true); }

  void Get(std::vector<std::string> keys, Timeout timeout, Callback<Pairs> callback);
  void Scan(KeyRange range, const ScanOptions& options, Callback<Pairs> callback);
  void GetForUpdate(std::vector<std::string> keys, Timeout timeout, Callback<Pairs> callback);
  // Returns nothing, and stays open, if another transaction holds the key's lock.
  void TryGetForUpdate(std::string key, Timeout timeout, Callback<std::optional<Pairs>> callback);
  void Lock(std::vector<std::string> keys, bool reads_values, Timeout timeout,
            StatusCallback callback, bool may_skip = false);
  void Commit(Timeout timeout, Callback<CommitResult> callback);
  void Rollback(Timeout timeout, StatusCallback callback);

 private:
  // A transaction is busy while a locking call or its commit is in flight.
  enum class State { kOpen, kBusy, kEnded };
  using Items = std::vector<WriteBuffer::Item*>;

  bool is_pessimistic() const { return txn_.options.mode == TxnMode::kPessimistic; }
  bool is_open() const;
  ReadView View(Timeout timeout) const;
  absl::Status CheckReadable() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckOpen() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool may_be_committed() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status WriteLocked(std::string key, std::optional<std::string> value, bool is_insert)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ChoosePrimary(const std::string& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void End(absl::StatusOr<CommitResult> outcome) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The keys that may have a pessimistic lock. They do not refer to the buffer.
  Keys LockedKeys() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void UnlockInBackground(Keys keys);
  // Takes pessimistic locks; a failure ends the transaction. REQUIRES: it is busy.
  // With `plan.may_skip` there is one item, and a lock wait timeout only takes the request back.
  void LockItems(Items items, LockPlan plan, StatusCallback callback);
  void TakeBack(WriteBuffer::Item& item);
  absl::Status OnLocked(const Items& items, bool reads_values,
                        absl::StatusOr<std::vector<TakenLock>> taken);
  void CommitLocked(Timeout timeout, Callback<CommitResult> callback);

  Services* const services_;
  Keeper* const keeper_;
  // The primary changes only while it is busy and holds no lock, so no request reads it then.
  TxnIdentity txn_;
  const Attempt attempt_;
  const ReadFrom read_from_;
  const Keeper::Hold hold_;  // Valid until the transaction has ended.
  std::atomic<bool> is_abandoned_{false};
  mutable Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kOpen;
  std::optional<absl::StatusOr<CommitResult>> outcome_ ABSL_GUARDED_BY(mutex_);
  absl::Status aborted_while_busy_ ABSL_GUARDED_BY(mutex_);
  WriteBuffer buffer_ ABSL_GUARDED_BY(mutex_);
  std::vector<KeyRange> unchanged_ ABSL_GUARDED_BY(mutex_);
  bool expects_revisions_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_SESSION_H_
