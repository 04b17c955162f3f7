#include "client/sql/writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/sdk/txn/engine.h"
#include "client/sql/file_layout.h"
#include "common/base/status_macros.h"

namespace flotilla::sql {
namespace {

// It holds the largest draft, the pages of the log, and the deletions of millions of pages.
constexpr uint64_t kMaxCommitBytes = kGiB;

absl::Status PutHead(client::Transaction& txn, const Keys& keys, const Head& head) {
  return head.exists() ? txn.Put(keys.head(), EncodeHead(head)) : txn.Delete(keys.head());
}

absl::StatusOr<Record> PatchesOf(Draft& draft) {
  std::vector<uint64_t> numbers;
  for (const auto& [number, page] : draft.kept().pages) numbers.push_back(number);
  RETURN_IF_ERROR(draft.view().Prefetch(numbers));
  Record record;
  for (const auto& [number, page] : draft.kept().pages) {
    ASSIGN_OR_RETURN(const Bytes before, draft.view().Page(number));
    std::string patch = MakePatch(before.view(), page);
    if (!patch.empty()) record.changes.push_back({number, std::move(patch)});
  }
  return record;
}

}  // namespace

bool IsBusy(const absl::Status& status) {
  return client::IsRetryable(status) || client::IsLockWaitTimeout(status);
}

absl::Status BusyError(std::string_view message) {
  absl::Status status = absl::AbortedError(ToAbsl(message));
  status.SetPayload(client::internal::kTxnErrorMark,
                    absl::Cord(client::internal::EncodeTxnError({})));
  return status;
}

absl::StatusOr<std::unique_ptr<Writer>> Writer::Begin(
    client::TxnClient& client, std::shared_ptr<Database> database,
    std::optional<std::chrono::milliseconds> lock_wait) {
  std::unique_ptr<Writer> writer(new Writer(client, std::move(database)));
  const Database& target = *writer->database_;
  client::TxnOptions options{.max_buffer_bytes = kMaxCommitBytes};
  if (lock_wait.has_value()) {
    ASSIGN_OR_RETURN(client::Transaction lock, client.Begin({.mode = client::TxnMode::kPessimistic,
                                                             .lock_wait_timeout = *lock_wait}));
    const absl::Status locked = lock.GetForUpdate(target.keys().lock()).status();
    if (IsBusy(locked)) {
      return BusyError(fmt::format("database {} is locked by another writer", target.name()));
    }
    RETURN_IF_ERROR(locked);
    writer->lock_.emplace(std::move(lock));
  } else {
    options.lock_wait_timeout = {};
  }
  ASSIGN_OR_RETURN(client::Transaction txn, client.Begin(options));
  writer->txn_ = std::make_shared<client::Transaction>(std::move(txn));
  return writer;
}

Writer::~Writer() {
  if (lock_.has_value()) lock_->Rollback({.timeout = std::chrono::seconds(1)}).IgnoreError();
}

absl::StatusOr<Head> Writer::Commit(Draft& draft) {
  const Head head = draft.view().head();
  const Draft::Layer& kept = draft.kept();
  if (kept.pages.empty() && kept.cut_at == kMaxPages && kept.file_bytes == head.file_bytes) {
    return head;
  }
  ASSIGN_OR_RETURN(const bool frees_space, FreesSpace(draft));
  if (frees_space) txn_->handle()->session->SetFreesSpace();
  const uint64_t id = database_->NewId();
  // Patches cannot express that pages were cut off.
  if (!head.exists() || kept.cut_at < PagesOf(head.file_bytes) ||
      kept.pages.size() > Database::kMaxPatchedPages) {
    return Checkpoint(draft, id);
  }
  ASSIGN_OR_RETURN(Record record, PatchesOf(draft));
  if (!database_->HasRoom(draft.view().log(), record)) return Checkpoint(draft, id);
  record.id = id;
  record.parent_id = head.id;
  Head next = head;
  ++next.version;
  next.id = id;
  next.file_bytes = kept.file_bytes;
  RETURN_IF_ERROR(txn_->Put(database_->keys().Record(next.version), EncodeRecord(record)));
  RETURN_IF_ERROR(CommitHead(head, next).status());
  database_->OnAppended(draft.view().log(), next.version, std::move(record));
  return next;
}

absl::StatusOr<Head> Writer::Checkpoint(Draft& draft, uint64_t id) {
  const Head head = draft.view().head();
  const Head next = head.AfterCheckpoint(id, draft.file_bytes());
  const Keys& keys = database_->keys();
  std::vector<uint64_t> numbers = database_->PatchedPages(draft.view().log());
  std::sort(numbers.begin(), numbers.end());
  RETURN_IF_ERROR(draft.view().Prefetch(numbers));
  for (const auto& [number, page] : draft.kept().pages) numbers.push_back(number);
  // Pages that SQLite has skipped are stored too, so that a missing page always means damage.
  for (uint64_t number = std::min(draft.kept().cut_at, head.stored_pages);
       number < std::max(next.stored_pages, PagesOf(head.file_bytes)); ++number) {
    numbers.push_back(number);
  }
  std::sort(numbers.begin(), numbers.end());
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());

  Record record{.id = id, .parent_id = head.checkpoint_id};
  std::vector<std::pair<uint64_t, Bytes>> to_cache;
  for (const uint64_t number : numbers) {
    record.changes.push_back({number});
    if (number >= next.stored_pages) {
      if (number >= head.stored_pages) continue;
      RETURN_IF_ERROR(txn_->Delete(keys.Page(next.generation, number)));
      continue;
    }
    std::string page(kPageBytes, '\0');
    RETURN_IF_ERROR(draft.Read(number * kPageBytes, page));
    RETURN_IF_ERROR(txn_->Put(keys.Page(next.generation, number), page));
    if (to_cache.size() < 2 * Database::kMaxPatchedPages) {
      to_cache.emplace_back(number, Bytes(page));
    }
  }
  RETURN_IF_ERROR(DeleteLog(head));
  RETURN_IF_ERROR(txn_->Put(keys.Record(next.version), EncodeRecord(record)));
  ASSIGN_OR_RETURN(const client::Timestamp committed_at, CommitHead(head, next));
  database_->OnCheckpoint(next, committed_at, record, to_cache);
  return next;
}

absl::Status Writer::Replace(const Head& head, const Head& next) {
  RETURN_IF_ERROR(DeleteLog(head));
  return CommitHead(head, next).status();
}

absl::Status Writer::DeleteLog(const Head& head) {
  if (!head.exists()) return absl::OkStatus();
  for (uint64_t version = head.checkpoint_version; version <= head.version; ++version) {
    RETURN_IF_ERROR(txn_->Delete(database_->keys().Record(version)));
  }
  return absl::OkStatus();
}

absl::StatusOr<client::Timestamp> Writer::CommitHead(const Head& head, const Head& next) {
  RETURN_IF_ERROR(PutHead(*txn_, database_->keys(), next));
  // This makes the commit fail while another writer holds the lock.
  if (!lock_.has_value()) RETURN_IF_ERROR(txn_->Delete(database_->keys().lock()));
  const absl::StatusOr<client::CommitResult> result = txn_->Commit();
  if (result.ok()) return result->commit_ts;
  if (client::IsUndetermined(result.status())) return Settle(head, next, result.status());
  if (!IsBusy(result.status())) return result.status();
  return BusyError(fmt::format("another writer has changed database {}", database_->name()));
}

absl::StatusOr<client::Timestamp> Writer::Settle(const Head& head, const Head& next,
                                                 const absl::Status& undetermined) {
  const Keys& keys = database_->keys();
  std::optional<bool> is_committed;
  client::Timestamp read_at = 0;
  const absl::Status status = client_.Run([&](client::Transaction& txn) -> absl::Status {
    // The commit may have been one that a full disk accepts.
    txn.handle()->session->SetFreesSpace();
    is_committed.reset();
    read_at = txn.start_ts();
    ASSIGN_OR_RETURN(const Head now, database_->ReadHead(txn));
    if (now == next || now == head) is_committed = now == next;
    // The request may still be on its way. Once the head is written again, it will conflict.
    if (now == head) return PutHead(txn, keys, head);
    if (now == next || now.generation != next.generation) return absl::OkStatus();
    // Others have committed since. A checkpoint may have deleted the record that would tell.
    ASSIGN_OR_RETURN(const auto value, txn.Get(keys.Record(next.version)));
    if (const auto record = DecodeRecord(value.value_or("")); record.ok()) {
      is_committed = record->id == next.id;
    }
    return absl::OkStatus();
  });
  if (!status.ok() || !is_committed.has_value()) return undetermined;
  if (*is_committed) return read_at;
  return BusyError(fmt::format("a commit to database {} was lost on its way and had no effect",
                               database_->name()));
}

}  // namespace flotilla::sql
