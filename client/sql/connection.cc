#include "client/sql/connection.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

#include "absl/strings/cord.h"
#include "client/sql/restore.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::sql {
namespace {

constexpr char kResultCodeMark[] = "flotilla/sqlite-code";
constexpr int kInstructionsBetweenChecks = 100;

}  // namespace

int ResultCodeOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kResultCodeMark);
  return payload.has_value() ? std::stoi(std::string(*payload)) : 0;
}

absl::Status StatementError(int code, std::string_view message) {
  absl::Status status = absl::FailedPreconditionError(ToAbsl(message));
  status.SetPayload(kResultCodeMark, absl::Cord(std::to_string(code)));
  return status;
}

std::string RealText(double number) {
  if (std::isinf(number)) return number > 0 ? "9e999" : "-9e999";
  std::string text = fmt::format("{}", number);
  return text.find_first_of(".e") == text.npos ? text + ".0" : text;
}

absl::StatusOr<std::unique_ptr<Connection>> Connection::Open(DatabaseFile::Options options,
                                                             uint64_t max_temp_file_bytes) {
  std::unique_ptr<Connection> connection(new Connection());
  options.format = &sqlite3_mprintf;
  options.schemas = {&sqlite3_db_name, &sqlite3_db_filename, &sqlite3_txn_state,
                     &sqlite3_file_control};
  const auto open = [self = connection.get(), options](const char* name,
                                                       int) -> std::unique_ptr<VfsFile> {
    if (self->file_ != nullptr) return self->OpenAttached(name, options);
    auto file = std::make_unique<DatabaseFile>(options);
    self->file_ = file.get();
    return file;
  };
  RETURN_IF_ERROR(connection->OpenThrough(open, max_temp_file_bytes));
  AddDumpFunctions(connection->db_);
  // Debian's SQLite overwrites freed pages, so a table could be too large to be dropped.
  RETURN_IF_ERROR(connection->Execute("PRAGMA secure_delete=FAST"));
  return connection;
}

void Connection::AllowAttaching(PageCache* cache) {
  attached_cache_ = cache;
  vfs_->PassPathsOn([](const char*) { return false; });
}

std::unique_ptr<VfsFile> Connection::OpenAttached(const char* name,
                                                  const DatabaseFile::Options& main) {
  if (attached_cache_ == nullptr) return nullptr;
  attached_error_ = CheckDatabaseName(name);
  if (!attached_error_.ok()) return nullptr;
  DatabaseFile::Options options = main;
  options.database = std::make_shared<Database>(name, attached_cache_);
  options.may_create = false;
  options.is_read_only = true;
  options.error = &attached_error_;
  return std::make_unique<DatabaseFile>(std::move(options));
}

absl::StatusOr<std::unique_ptr<Connection>> Connection::OpenOn(std::unique_ptr<VfsFile> file) {
  std::unique_ptr<Connection> connection(new Connection());
  const auto open = [once = std::make_shared<std::unique_ptr<VfsFile>>(std::move(file))](
                        const char*, int) { return std::move(*once); };
  RETURN_IF_ERROR(connection->OpenThrough(open, UINT64_MAX));
  return connection;
}

// Each connection has a VFS of its own, which serves its one file.
absl::Status Connection::OpenThrough(Vfs::Opener open, uint64_t max_temp_file_bytes) {
  const std::string name = fmt::format("flotilla-{}", fmt::ptr(this));
  vfs_ =
      std::make_unique<Vfs>(name, sqlite3_vfs_find(nullptr), std::move(open), max_temp_file_bytes);
  sqlite3_vfs_register(vfs_->get(), /*makeDflt=*/0);
  const int code = sqlite3_open_v2(
      "main", &db_,
      SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_URI,
      name.c_str());
  return code == SQLITE_OK ? absl::OkStatus() : StatementError(code, sqlite3_errstr(code));
}

absl::StatusOr<std::unique_ptr<Connection>> Connection::OpenFile(const std::string& path,
                                                                 int flags) {
  std::unique_ptr<Connection> connection(new Connection());
  // SQLite gives names such as ":memory:" and "file:x" a meaning.
  const std::string plain = path.starts_with('/') ? path : "./" + path;
  if (sqlite3_open_v2(plain.c_str(), &connection->db_, flags, nullptr) != SQLITE_OK) {
    return connection->LastError();
  }
  return connection;
}

Connection::~Connection() {
  const int code = sqlite3_close(db_);
  CHECK(code == SQLITE_OK) << "a statement has outlived its connection";
  if (vfs_ != nullptr) sqlite3_vfs_unregister(vfs_->get());
}

void Connection::StopWhen(std::function<bool()> should_stop) {
  should_stop_ = std::move(should_stop);
  const auto check = [](void* context) {
    const auto& self = *static_cast<Connection*>(context);
    // SQLite asks once more after a statement has committed, and would report that as interrupted.
    if (self.stepping_ != nullptr && sqlite3_stmt_busy(self.stepping_) == 0) return 0;
    return self.should_stop_() ? 1 : 0;
  };
  sqlite3_progress_handler(db_, should_stop_ ? kInstructionsBetweenChecks : 0, check, this);
}

absl::Status Connection::LastError() {
  const int code = sqlite3_extended_errcode(db_);
  absl::Status cause = file_ == nullptr ? absl::OkStatus() : file_->TakeError();
  const absl::Status attached = std::exchange(attached_error_, absl::OkStatus());
  if (absl::IsNotFound(attached) || absl::IsInvalidArgument(attached)) {
    return errors::Reworded(attached, fmt::format("{}; the name of a file needs a slash, as in "
                                                  "'./copy.db'",
                                                  FromAbsl(attached.message())));
  }
  cause.Update(attached);
  if (cause.ok()) return StatementError(code, sqlite3_errmsg(db_));
  return code == SQLITE_FULL ? StatementError(code, FromAbsl(cause.message())) : cause;
}

absl::StatusOr<Statement> Connection::Prepare(const char*& sql) {
  if (file_ != nullptr) file_->TakeError().IgnoreError();
  sqlite3_stmt* statement = nullptr;
  const char* const begin = sql;
  while (statement == nullptr && *sql != '\0') {
    const char* rest = nullptr;
    if (sqlite3_prepare_v2(db_, sql, -1, &statement, &rest) != SQLITE_OK) {
      const int offset = sqlite3_error_offset(db_);
      return WithOffset(LastError(), offset < 0 ? offset : sql - begin + offset);
    }
    sql = rest;
  }
  return Statement(statement);
}

absl::StatusOr<bool> Connection::Step(sqlite3_stmt* statement) {
  stepping_ = statement;
  const int code = sqlite3_step(statement);
  stepping_ = nullptr;
  if (code == SQLITE_ROW || code == SQLITE_DONE) return code == SQLITE_ROW;
  // The busy handler may have overcome a conflict before the statement failed for its own reasons.
  if (file_ != nullptr && code != SQLITE_BUSY && code != SQLITE_IOERR && code != SQLITE_FULL &&
      code != SQLITE_CANTOPEN && code != SQLITE_CORRUPT) {
    absl::Status cause = file_->TakeError();
    if (!cause.ok() && !IsBusy(cause)) return cause;
  }
  return LastError();
}

absl::Status Connection::Execute(const std::string& sql,
                                 absl::FunctionRef<absl::Status(sqlite3_stmt*)> on_row) {
  for (const char* rest = sql.c_str();;) {
    ASSIGN_OR_RETURN(const Statement statement, Prepare(rest));
    if (statement == nullptr) return absl::OkStatus();
    for (;;) {
      ASSIGN_OR_RETURN(const bool has_row, Step(statement.get()));
      if (!has_row) break;
      RETURN_IF_ERROR(on_row(statement.get()));
    }
  }
}

}  // namespace flotilla::sql
