#include "client/sql/database_file.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/sql/file_layout.h"
#include "common/base/status_macros.h"

namespace flotilla::sql {
namespace {

// SQLite's busy handler does the waiting. This only covers a commit that is about to end.
constexpr std::chrono::milliseconds kShortLockWait{100};
// A writer that gives up loses its place in the queue, so among busy writers it must wait longer.
constexpr std::chrono::milliseconds kQueueWait{2000};

// Places in the header of SQLite's file format. Before each transaction SQLite reads the change
// counter, and keeps its cache if that is the same.
constexpr uint64_t kFormatVersionsOffset = 18;
constexpr uint64_t kChangeCounterOffset = 24;
constexpr uint64_t kSchemaCookieOffset = 40;
constexpr std::string_view kWithoutWal = "\1\1";

absl::Status Replaced() {
  return absl::FailedPreconditionError(
      "it was dropped or replaced by an import or a restore: open it again");
}

absl::Status SecondDatabase() {
  return absl::FailedPreconditionError(
      "a transaction can write to one database only, and BEGIN IMMEDIATE may count as a write to "
      "all: use one transaction for each");
}

}  // namespace

void DatabaseFile::Lend(Draft* draft, bool is_writable) {
  draft_ = draft;
  may_write_lent_ = is_writable;
}

int DatabaseFile::Fail(absl::Status status, int code) {
  (options_.error != nullptr ? *options_.error : error_) = std::move(status);
  return code;
}

int DatabaseFile::Lock(int level) {
  if (level == SQLITE_LOCK_SHARED) return draft_ == nullptr ? BeginReading() : SQLITE_OK;
  // SQLite takes this lock in all databases before it commits the first.
  if (is_writing_) return CheckSoleWriter(/*has_commit_begun=*/false);
  const bool is_lent = options_.client == nullptr;
  if (is_lent ? !may_write_lent_ : options_.past != nullptr) return SQLITE_READONLY;
  const int code = is_lent ? SQLITE_OK : BeginWriting();
  is_writing_ = code == SQLITE_OK;
  return code;
}

void DatabaseFile::Unlock(int level) {
  is_writing_ = false;
  writer_.reset();
  if (draft_ != nullptr) draft_->Undo();
  if (level != SQLITE_LOCK_NONE || !own_draft_.has_value()) return;
  own_draft_.reset();
  draft_ = nullptr;
}

absl::StatusOr<View> DatabaseFile::ReadNewest() {
  ASSIGN_OR_RETURN(View view, options_.past != nullptr ? options_.database->Read(options_.past)
                                                       : options_.database->Read(*options_.client));
  is_replaced_ = is_replaced_ || (head_.exists() && view.head().generation != head_.generation);
  if (is_replaced_) {
    return options_.database->Named(Replaced());
  }
  if (!options_.may_create) RETURN_IF_ERROR(view.CheckExists());
  return view;
}

int DatabaseFile::BeginReading() {
  if (options_.client == nullptr) return SQLITE_IOERR_RDLOCK;
  if (!refusal_.ok()) return Fail(refusal_, SQLITE_CANTOPEN);
  if (std::exchange(locks_early_, false)) {
    auto writer = Writer::Begin(*options_.client, options_.database, kQueueWait);
    if (writer.ok()) writer_ = *std::move(writer);
  }
  absl::StatusOr<View> view = ReadNewest();
  if (!view.ok()) {
    writer_.reset();
    const bool is_gone = is_replaced_ || absl::IsNotFound(view.status());
    return Fail(view.status(), is_gone ? SQLITE_CANTOPEN : SQLITE_IOERR_RDLOCK);
  }
  const Head head = view->head();
  const uint64_t history = view->history();
  draft_ = &own_draft_.emplace(*std::move(view), options_.max_changed_bytes);
  if (head == head_) return SQLITE_OK;
  // After a restore, other contents can have the change counter that SQLite has cached.
  is_cache_wrong_ = is_cache_wrong_ || head_.exists();
  absl::Status status = CheckSchema(history == history_);
  if (!status.ok()) {
    Unlock(SQLITE_LOCK_NONE);
    return Fail(std::move(status), is_replaced_ ? SQLITE_CANTOPEN : SQLITE_IOERR_RDLOCK);
  }
  head_ = head;
  history_ = history;
  return SQLITE_OK;
}

absl::Status DatabaseFile::CheckSchema(bool is_successor) {
  std::string header(kFileHeaderBytes, '\0');
  RETURN_IF_ERROR(draft_->Read(0, header));
  const std::string cookie = header.substr(kSchemaCookieOffset, 4);
  if (cookie == schema_cookie_ && is_successor) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t hash, HashOfSchema(*draft_, header));
  is_replaced_ = head_.exists() && cookie == schema_cookie_ && hash != schema_hash_;
  schema_cookie_ = cookie;
  schema_hash_ = hash;
  return is_replaced_ ? options_.database->Named(Replaced()) : absl::OkStatus();
}

int DatabaseFile::BeginWriting() {
  absl::StatusOr<std::unique_ptr<Writer>> writer = std::move(writer_);
  if (*writer == nullptr)
    writer = Writer::Begin(*options_.client, options_.database, kShortLockWait);
  const uint64_t refused_before = std::exchange(refused_at_, writer.ok() ? 0 : head_.id);
  if (!writer.ok()) {
    locks_early_ = IsBusy(writer.status()) && refused_before != 0 && refused_before != head_.id;
    return Fail(writer.status(), IsBusy(writer.status()) ? SQLITE_BUSY : SQLITE_IOERR_LOCK);
  }
  const absl::StatusOr<Head> newest = options_.database->ReadHead((*writer)->txn());
  if (!newest.ok()) return Fail(newest.status(), SQLITE_IOERR_LOCK);
  // While a query is running, SQLite keeps its shared lock across commits, and so we the draft.
  if (*newest == head_ && draft_->view().head() != head_) {
    absl::StatusOr<View> view = ReadNewest();
    if (!view.ok()) return Fail(view.status(), SQLITE_IOERR_LOCK);
    if (view->head() == head_) own_draft_.emplace(*std::move(view), options_.max_changed_bytes);
  }
  if (*newest != head_ || draft_->view().head() != head_) {
    locks_early_ = true;
    return Fail(BusyError("another writer has committed since this transaction began to read: "
                          "run it again, and use BEGIN IMMEDIATE to avoid this"),
                SQLITE_BUSY_SNAPSHOT);
  }
  writer_ = *std::move(writer);
  return SQLITE_OK;
}

int DatabaseFile::Read(uint64_t offset, std::span<char> out) {
  // SQLite looks at the header without a lock when it opens the file, and again under a lock.
  if (draft_ == nullptr) {
    std::fill(out.begin(), out.end(), '\0');
    return SQLITE_IOERR_SHORT_READ;
  }
  // A writer asks for its lock right after the first page, so this transaction is a reader.
  if (!is_writing_ && offset > kChangeCounterOffset) writer_.reset();
  if (absl::Status status = draft_->Read(offset, out); !status.ok()) {
    const int code = absl::IsDataLoss(status) ? SQLITE_CORRUPT : SQLITE_IOERR_READ;
    return Fail(std::move(status), code);
  }
  if (offset == kChangeCounterOffset && std::exchange(is_cache_wrong_, false)) {
    for (char& byte : out) byte = static_cast<char>(~byte);
  }
  return offset + out.size() <= draft_->file_bytes() ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

int DatabaseFile::Write(uint64_t offset, std::string_view bytes) {
  if (!is_writing_) return SQLITE_IOERR_WRITE;
  // Every commit writes the first page, but it may have taken its last lock long before.
  if (offset == 0 && CheckSoleWriter(/*has_commit_begun=*/true) != SQLITE_OK) return kNotCommitted;
  absl::Status status = draft_->Write(offset, bytes);
  // SQLite's backup API copies the header of a file in WAL mode, which could not be opened here.
  if (status.ok() && offset == 0 && !bytes.substr(kFormatVersionsOffset).starts_with(kWithoutWal)) {
    status = draft_->Write(kFormatVersionsOffset, kWithoutWal);
    is_cache_wrong_ = true;
  }
  if (status.ok()) return SQLITE_OK;
  const int code = absl::IsResourceExhausted(status) ? SQLITE_FULL : SQLITE_IOERR_WRITE;
  return Fail(std::move(status), code);
}

int DatabaseFile::Truncate(uint64_t size) {
  if (!is_writing_) return SQLITE_IOERR_TRUNCATE;
  absl::Status status = draft_->Truncate(size);
  return status.ok() ? SQLITE_OK : Fail(std::move(status), SQLITE_IOERR_TRUNCATE);
}

int DatabaseFile::GetSize(sqlite3_int64& size) {
  size = draft_ == nullptr ? 0 : static_cast<sqlite3_int64>(draft_->file_bytes());
  return SQLITE_OK;
}

int DatabaseFile::Control(int operation, void* argument) {
  if (operation == SQLITE_FCNTL_COMMIT_PHASETWO) return Commit();
  if (operation == SQLITE_FCNTL_PRAGMA) return OnPragma(static_cast<char**>(argument));
  if (operation == kIdentifyFile) *static_cast<const void**>(argument) = this;
  if (operation == SQLITE_FCNTL_PDB) {
    db_ = static_cast<sqlite3**>(argument);
    if (options_.check_connection) refusal_ = options_.check_connection(*db_);
  }
  // The argument names a super-journal. With one, SQLite ignores a failure of the second phase.
  if (operation == SQLITE_FCNTL_SYNC && argument != nullptr) {
    return Fail(SecondDatabase(), kNotCommitted);
  }
  return SQLITE_NOTFOUND;
}

int DatabaseFile::CheckSoleWriter(bool has_commit_begun) {
  if (db_ == nullptr || options_.schemas.db_name == nullptr ||
      !HasChangedAnother(options_.schemas, *db_, this, has_commit_begun)) {
    return SQLITE_OK;
  }
  return Fail(SecondDatabase(), kNotCommitted);
}

int DatabaseFile::Commit() {
  if (!is_writing_) return SQLITE_OK;
  draft_->Keep();
  if (writer_ == nullptr) return SQLITE_OK;
  const std::pair schema(schema_cookie_, schema_hash_);
  const absl::Status checked = CheckSchema(/*is_successor=*/true);
  absl::StatusOr<Head> head = checked.ok() ? writer_->Commit(*draft_) : checked;
  is_writing_ = false;
  writer_.reset();
  if (head.ok()) {
    head_ = *head;
    return SQLITE_OK;
  }
  std::tie(schema_cookie_, schema_hash_) = schema;
  own_draft_.emplace(View(draft_->view()), options_.max_changed_bytes);
  return Fail(head.status(), client::IsUndetermined(head.status()) ? kUndetermined : kNotCommitted);
}

// SQLite passes the name and the value in words 1 and 2, and takes a result or an error from word
// 0.
int DatabaseFile::OnPragma(char** words) {
  const std::string name = absl::AsciiStrToLower(words[1]);
  const std::string value = absl::AsciiStrToLower(words[2] == nullptr ? "" : words[2]);
  if (name == "flotilla_error") {
    words[0] = options_.format("%s", std::string(error_.message()).c_str());
    return SQLITE_OK;
  }
  const char* refusal = nullptr;
  // SQLite takes any prefix of a journal mode.
  if (name == "journal_mode" && !value.empty() && std::string_view("off").starts_with(value)) {
    refusal = "journal_mode=OFF is not supported, because ROLLBACK TO would keep changes";
  } else if (name == "locking_mode" && value == "exclusive") {
    refusal = "locking_mode=EXCLUSIVE is not supported, because the database is shared";
  }
  if (refusal == nullptr) return SQLITE_NOTFOUND;
  words[0] = options_.format("%s", refusal);
  return SQLITE_ERROR;
}

}  // namespace flotilla::sql
