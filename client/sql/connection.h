// A connection of the SQLite that this program links, with errors as statuses.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_SQL_CONNECTION_H_
#define FLOTILLA_CLIENT_SQL_CONNECTION_H_

#include <sqlite3.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/sql/database_file.h"
#include "common/sqlite/statement.h"
#include "common/sqlite/vfs.h"

namespace flotilla::sql {

// SQLite's extended result code, if the statement itself was at fault. Zero: the cluster was.
int ResultCodeOf(const absl::Status& status);
// A status for which ResultCodeOf returns `code`.
absl::Status StatementError(int code, std::string_view message);

// The shortest text that SQL and JSON read as the same real number, and not as an integer.
std::string RealText(double number);

class Connection {
 public:
  // A database in the cluster. `options.format` and `options.schemas` are set here.
  static absl::StatusOr<std::unique_ptr<Connection>> Open(
      DatabaseFile::Options options, uint64_t max_temp_file_bytes = UINT64_MAX);
  // The file lives as long as the connection.
  static absl::StatusOr<std::unique_ptr<Connection>> OpenOn(std::unique_ptr<VfsFile> file);
  // A local file. `flags` are those of sqlite3_open_v2.
  static absl::StatusOr<std::unique_ptr<Connection>> OpenFile(const std::string& path, int flags);
  ~Connection();

  sqlite3* get() const { return db_; }
  // REQUIRES: it comes from Open.
  DatabaseFile& file() const { return *file_; }
  bool is_in_transaction() const { return sqlite3_get_autocommit(db_) == 0; }

  // From now on ATTACH opens other databases of the keyspace for reading, and a name with a slash
  // is a local file. `cache` must outlive the connection. REQUIRES: it comes from Open.
  void AllowAttaching(PageCache* cache);

  // Compiles the first statement of `sql`, which ends with a NUL, and moves `sql` past it. Null:
  // there is none left. An error may have an offset (OffsetOf).
  absl::StatusOr<Statement> Prepare(const char*& sql);
  // True: there is a row.
  absl::StatusOr<bool> Step(sqlite3_stmt* statement);
  // Runs all statements, and calls `on_row` for each row.
  absl::Status Execute(
      const std::string& sql, absl::FunctionRef<absl::Status(sqlite3_stmt*)> on_row =
                                  [](sqlite3_stmt*) { return absl::OkStatus(); });
  // A running statement is interrupted once `should_stop` returns true. Null: never.
  void StopWhen(std::function<bool()> should_stop);
  // Why the last call of SQLite on this connection failed.
  absl::Status LastError();

 private:
  Connection() = default;

  std::unique_ptr<VfsFile> OpenAttached(const char* name, const DatabaseFile::Options& main);
  absl::Status OpenThrough(Vfs::Opener open, uint64_t max_temp_file_bytes);

  std::unique_ptr<Vfs> vfs_;
  // SQLite owns it.
  DatabaseFile* file_ = nullptr;
  // Null: nothing can be attached.
  PageCache* attached_cache_ = nullptr;
  absl::Status attached_error_;
  sqlite3* db_ = nullptr;
  std::function<bool()> should_stop_;
  sqlite3_stmt* stepping_ = nullptr;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_CONNECTION_H_
