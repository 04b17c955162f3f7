// The file of a database, as SQLite sees it. A shared lock opens a snapshot, a reserved lock takes
// the writers' lock, writes are buffered, and the second phase of SQLite's commit is ours.
//
// SQLite's other signals do not do: synchronous=OFF skips xSync, a rollback sends SQLITE_FCNTL_SYNC
// too, VACUUM truncates after it, and the result of xUnlock cannot fail a commit.
#ifndef FLOTILLA_CLIENT_SQL_DATABASE_FILE_H_
#define FLOTILLA_CLIENT_SQL_DATABASE_FILE_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "client/sql/draft.h"
#include "client/sql/sole_writer.h"
#include "client/sql/writer.h"
#include "common/sqlite/vfs.h"

namespace flotilla::sql {

class DatabaseFile final : public VfsFile {
 public:
  // The result codes of a commit that had no effect, and of one that is undetermined. An I/O error
  // makes SQLite drop the uncommitted pages from its cache, which SQLITE_BUSY would not.
  static constexpr int kNotCommitted = SQLITE_IOERR_WRITE;
  static constexpr int kUndetermined = SQLITE_IOERR_FSYNC;

  struct Options {
    // The host program's sqlite3_mprintf.
    char* (*format)(const char*, ...) = nullptr;
    SchemaCalls schemas = {};
    // Null: the file works only on a draft that it is lent. It must outlive the file.
    client::TxnClient* client = nullptr;
    // It may keep `client` alive.
    std::shared_ptr<client::TxnClient> owned_client = nullptr;
    std::shared_ptr<Database> database = nullptr;
    // If it is set, all transactions read this snapshot and none writes.
    std::shared_ptr<const client::Snapshot> past = nullptr;
    // Otherwise a database that does not exist is an error, and not created by the first commit.
    bool may_create = false;
    uint64_t max_changed_bytes = Draft::kMaxChangedBytes;
    bool is_read_only = false;
    // It is told which connection has opened the file. After an error the file cannot be read.
    std::function<absl::Status(sqlite3*)> check_connection = nullptr;
    // If it is set, it gets each failure in place of TakeError.
    absl::Status* error = nullptr;
  };

  explicit DatabaseFile(Options options) : options_(std::move(options)) {}

  // From now on SQLite's commits go into `draft`, and the caller commits that. If this fails,
  // SQLite has cached what never happened, so the connection must be closed. REQUIRES: SQLite holds
  // no lock, and all drafts have one history.
  void Lend(Draft* draft, bool is_writable);

  // Why the last call failed that did, or OK. SQLite only passes a result code on.
  absl::Status TakeError() { return std::exchange(error_, absl::OkStatus()); }
  // The database was dropped or replaced. The file is of no use any more, because SQLite might not
  // notice the new schema.
  bool is_replaced() const { return is_replaced_; }

  int Read(uint64_t offset, std::span<char> out) override;
  int Write(uint64_t offset, std::string_view bytes) override;
  int Truncate(uint64_t size) override;
  int GetSize(sqlite3_int64& size) override;
  int Lock(int level) override;
  bool IsReadOnly() const override { return options_.is_read_only; }
  void Unlock(int level) override;
  int Control(int operation, void* argument) override;

 private:
  int BeginReading();
  int BeginWriting();
  absl::StatusOr<View> ReadNewest();
  // SQLite keeps what it has parsed as long as the schema cookie is the same. But after a restore,
  // another schema can get the same cookie. `is_successor`: no restore lies in between.
  absl::Status CheckSchema(bool is_successor);
  int CheckSoleWriter(bool has_commit_begun);
  int Commit();
  int OnPragma(char** words);
  int Fail(absl::Status status, int code);

  const Options options_;
  // Where SQLite keeps the connection that uses the file.
  sqlite3** db_ = nullptr;
  // It is the lent draft or `own_draft_`, or null between transactions.
  Draft* draft_ = nullptr;
  std::optional<Draft> own_draft_;
  // What SQLite has read or committed in this transaction, or in the last one.
  Head head_;
  uint64_t history_ = 0;
  std::string schema_cookie_;
  uint64_t schema_hash_ = 0;
  std::unique_ptr<Writer> writer_;
  bool may_write_lent_ = false;
  bool is_writing_ = false;
  // Other writers have passed this one, so the next snapshot is taken under the lock.
  bool locks_early_ = false;
  // The commit that was the newest when the lock was last refused; zero after it was granted.
  uint64_t refused_at_ = 0;
  // SQLite's cache differs from the file.
  bool is_cache_wrong_ = false;
  bool is_replaced_ = false;
  absl::Status refusal_;
  absl::Status error_;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_DATABASE_FILE_H_
