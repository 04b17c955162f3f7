#include "client/sql/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/sql/writer.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::sql {
namespace {

// The pages that one transaction writes or deletes.
constexpr uint64_t kBatchPages = 1024;
constexpr uint64_t kExportPieceBytes = 256 * kPageBytes;

// Deletes the pages that belong neither to the head nor to a running import, and returns whether
// there were any. They are deleted key by key, because DeleteRange would break open snapshots.
absl::StatusOr<bool> DeleteUnusedPages(client::TxnClient& client, const Database& database) {
  const Keys& keys = database.keys();
  bool has_deleted = false;
  for (client::Range rest = client::PrefixRange(keys.pages()); !rest.start.empty();) {
    std::string next;
    RETURN_IF_ERROR(client.Run([&](client::Transaction& txn) -> absl::Status {
      ASSIGN_OR_RETURN(const Head head, database.ReadHead(txn));
      ASSIGN_OR_RETURN(const auto import, txn.Get(keys.import()));
      ASSIGN_OR_RETURN(const auto pages, txn.Scan(rest, {.limit = kBatchPages, .key_only = true}));
      next.clear();
      for (const client::KeyValue& page : pages) {
        for (const std::string& used : {keys.PagesOf(head.generation), import.value_or("-")}) {
          if (!page.key.starts_with(used)) continue;
          next = client::PrefixRange(used).end;
          return absl::OkStatus();
        }
        RETURN_IF_ERROR(txn.Delete(page.key));
        has_deleted = true;
        next = page.key + '\0';
      }
      return absl::OkStatus();
    }));
    rest.start = std::move(next);
  }
  return has_deleted;
}

absl::Status CheckReplaceable(const Database& database, const Head& head, IfExists if_exists) {
  if (if_exists == IfExists::kReplace || head.file_bytes == 0) return absl::OkStatus();
  return absl::AlreadyExistsError(fmt::format("database {} is not empty", database.name()));
}

// The import key names the pages of the one import that may go on. Each of its transactions locks
// that key, so none commits after another import has begun to delete those pages.
absl::Status CheckImportGoesOn(client::Transaction& txn, const Database& database,
                               uint64_t generation) {
  ASSIGN_OR_RETURN(const auto import, txn.GetForUpdate(database.keys().import()));
  if (import == database.keys().PagesOf(generation)) return absl::OkStatus();
  return database.Named(absl::AbortedError("another import or a drop has ended this import"));
}

absl::Status WritePages(client::TxnClient& client, const Database& database, uint64_t generation,
                        uint64_t file_bytes, FileReader read) {
  for (uint64_t first = 0; first < PagesOf(file_bytes); first += kBatchPages) {
    const uint64_t bytes = std::min(kBatchPages * kPageBytes, file_bytes - first * kPageBytes);
    std::string batch(PagesOf(bytes) * kPageBytes, '\0');
    RETURN_IF_ERROR(read(first * kPageBytes, {batch.data(), bytes}));
    const auto write = [&](client::Transaction& txn) -> absl::Status {
      RETURN_IF_ERROR(CheckImportGoesOn(txn, database, generation));
      for (uint64_t i = 0; i < PagesOf(bytes); ++i) {
        RETURN_IF_ERROR(txn.Put(database.keys().Page(generation, first + i),
                                std::string_view(batch).substr(i * kPageBytes, kPageBytes)));
      }
      return absl::OkStatus();
    };
    // Writing the same pages twice does no harm, and the database has not changed yet.
    absl::Status status = client.Run(write);
    if (client::IsUndetermined(status)) status = client.Run(write);
    if (client::IsUndetermined(status)) return absl::UnavailableError(status.message());
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::Status SwitchTo(client::TxnClient& client, const std::shared_ptr<Database>& database,
                      uint64_t generation, uint64_t file_bytes, IfExists if_exists) {
  ASSIGN_OR_RETURN(const auto writer, Writer::Begin(client, database, Writer::kLockWait));
  ASSIGN_OR_RETURN(const Head head, database->ReadHead(writer->txn()));
  RETURN_IF_ERROR(CheckReplaceable(*database, head, if_exists));
  RETURN_IF_ERROR(CheckImportGoesOn(writer->txn(), *database, generation));
  RETURN_IF_ERROR(writer->txn().Delete(database->keys().import()));
  Head next = head.AfterCheckpoint(generation, file_bytes);
  next.generation = generation;
  return writer->Replace(head, next);
}

}  // namespace

absl::StatusOr<std::vector<Listed>> ListDatabases(client::TxnClient& client) {
  ASSIGN_OR_RETURN(const client::Snapshot snapshot, client.OpenSnapshot());
  std::vector<Listed> all;
  bool has_default = false;
  // The head is the first key of a database, so one row of each is enough.
  for (client::Range rest = client::PrefixRange(std::string(kDatabasesPrefix));;) {
    ASSIGN_OR_RETURN(const auto rows, snapshot.Scan(rest, {.limit = 1}));
    if (rows.empty()) break;
    const std::string& key = rows.front().key;
    std::string name =
        key.substr(0, key.find('/', kDatabasesPrefix.size())).substr(kDatabasesPrefix.size());
    const Keys keys(name);
    rest.start =
        key.starts_with(keys.prefix()) ? client::PrefixRange(keys.prefix()).end : key + '\0';
    if (key != keys.head() || !CheckDatabaseName(name).ok()) continue;
    has_default = has_default || name == kDefaultDatabase;
    all.push_back({std::move(name), DecodeHead(rows.front().value)});
  }
  if (!has_default) all.push_back({kDefaultDatabase, Head()});
  std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return all;
}

absl::Status CreateDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database) {
  ASSIGN_OR_RETURN(const auto writer, Writer::Begin(client, database, Writer::kLockWait));
  ASSIGN_OR_RETURN(const Head head, database->ReadHead(writer->txn()));
  if (head.exists() || database->name() == kDefaultDatabase) {
    return absl::AlreadyExistsError(fmt::format("database {} exists", database->name()));
  }
  return writer->Replace(head, head.AfterCheckpoint(database->NewId(), 0));
}

absl::Status DropDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database) {
  ASSIGN_OR_RETURN(auto writer, Writer::Begin(client, database, Writer::kLockWait));
  ASSIGN_OR_RETURN(const Head head, database->ReadHead(writer->txn()));
  RETURN_IF_ERROR(writer->Replace(head, Head()));
  writer.reset();
  // A running import locks this key all the time, so an optimistic transaction would never get it.
  RETURN_IF_ERROR(client.Run(
      [&](client::Transaction& txn) -> absl::Status {
        RETURN_IF_ERROR(txn.GetForUpdate(database->keys().import()).status());
        return txn.Delete(database->keys().import());
      },
      {.mode = client::TxnMode::kPessimistic}));
  const absl::StatusOr<bool> had_pages = DeleteUnusedPages(client, *database);
  if (!had_pages.ok()) {
    return database->Named(absl::UnavailableError(
        fmt::format("it is dropped, but not all of its pages are deleted; drop it again: {}",
                    FromAbsl(had_pages.status().message()))));
  }
  if (head.exists() || *had_pages || database->name() == kDefaultDatabase) return absl::OkStatus();
  return absl::NotFoundError(fmt::format("there is no database {}", database->name()));
}

absl::Status ImportDatabase(client::TxnClient& client, const std::shared_ptr<Database>& database,
                            uint64_t file_bytes, FileReader read, IfExists if_exists) {
  const Keys& keys = database->keys();
  const uint64_t generation = database->NewId();
  const auto mark = [&](client::Transaction& txn) -> absl::Status {
    ASSIGN_OR_RETURN(const Head head, database->ReadHead(txn));
    RETURN_IF_ERROR(CheckReplaceable(*database, head, if_exists));
    RETURN_IF_ERROR(txn.GetForUpdate(keys.import()).status());
    return txn.Put(keys.import(), keys.PagesOf(generation));
  };
  RETURN_IF_ERROR(client.Run(mark, {.mode = client::TxnMode::kPessimistic}));
  absl::Status status = WritePages(client, *database, generation, file_bytes, read);
  if (status.ok()) status = SwitchTo(client, database, generation, file_bytes, if_exists);

  absl::Status cleaned = client.Run([&](client::Transaction& txn) -> absl::Status {
    ASSIGN_OR_RETURN(const auto import, txn.Get(keys.import()));
    return import == keys.PagesOf(generation) ? txn.Delete(keys.import()) : absl::OkStatus();
  });
  if (cleaned.ok()) cleaned = DeleteUnusedPages(client, *database).status();
  if (!cleaned.ok()) {
    LOG_WARN("database {}: unused pages remain until the next import or drop: {}", database->name(),
             FromAbsl(cleaned.message()));
  }
  return status;
}

absl::Status ExportDatabase(View view, absl::FunctionRef<absl::Status(std::string_view)> write) {
  Draft file(std::move(view));
  std::string piece;
  for (uint64_t offset = 0; offset < file.file_bytes(); offset += piece.size()) {
    piece.resize(std::min(kExportPieceBytes, file.file_bytes() - offset));
    RETURN_IF_ERROR(file.Read(offset, piece));
    RETURN_IF_ERROR(write(piece));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::sql
