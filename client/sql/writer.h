// One commit of a database. All calls block.
//
// Two commits on the same version conflict at the head, so safety needs no lock. The lock key only
// lets writers take turns. It is held by a transaction of its own, because a transaction that has
// waited for it could not overwrite what its predecessor wrote meanwhile.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_SQL_WRITER_H_
#define FLOTILLA_CLIENT_SQL_WRITER_H_

#include <chrono>
#include <memory>
#include <optional>

#include "client/sql/database.h"
#include "client/sql/draft.h"

namespace flotilla::sql {

// Another writer was in the way, and the transaction had no effect.
bool IsBusy(const absl::Status& status);
absl::Status BusyError(std::string_view message);

class Writer {
 public:
  // For commands that people wait for.
  static constexpr std::chrono::milliseconds kLockWait = std::chrono::seconds(10);

  // With `lock_wait` it takes the lock first, after which its commit rarely fails. Without, it
  // saves two replicated writes, but IsBusy at the commit if any other writer is active.
  static absl::StatusOr<std::unique_ptr<Writer>> Begin(
      client::TxnClient& client, std::shared_ptr<Database> database,
      std::optional<std::chrono::milliseconds> lock_wait);
  // Waits until the lock is released, because the process may be about to end.
  ~Writer();

  // The newest version. It cannot be read after the commit.
  absl::StatusOr<View> Read() { return database_->Read(txn_); }
  // For further keys that are to change together with the head.
  client::Transaction& txn() { return *txn_; }

  // Commits what `draft` has kept, and returns the new head. After a lost response it finds out
  // what happened; if that fails too, IsUndetermined. REQUIRES: the draft began at the version of
  // Read, and it is the only commit of this writer.
  absl::StatusOr<Head> Commit(Draft& draft);
  // Commits `txn` with a head whose pages are stored already, or without one if `next` is zero.
  absl::Status Replace(const Head& head, const Head& next);

 private:
  Writer(client::TxnClient& client, std::shared_ptr<Database> database)
      : client_(client), database_(std::move(database)) {}

  absl::StatusOr<Head> Checkpoint(Draft& draft, uint64_t id);
  absl::Status DeleteLog(const Head& head);
  // Returns the commit timestamp, or a later one.
  absl::StatusOr<client::Timestamp> CommitHead(const Head& head, const Head& next);
  absl::StatusOr<client::Timestamp> Settle(const Head& head, const Head& next,
                                           const absl::Status& undetermined);

  client::TxnClient& client_;
  const std::shared_ptr<Database> database_;
  std::optional<client::Transaction> lock_;
  std::shared_ptr<client::Transaction> txn_;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_WRITER_H_
