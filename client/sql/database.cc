#include "client/sql/database.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::sql {
namespace {

// A process that opens the database reads the whole log.
constexpr uint64_t kMaxLogBytes = 4 * kMiB;
constexpr uint64_t kMaxRecordBytes = kMiB;

constexpr uint64_t kMaxReadAhead = 256;
// The leaves of a table have inner pages and pages of other tables between them.
constexpr uint64_t kMaxGapInSequence = 16;

uint64_t PatchBytesOf(const Record& record) {
  uint64_t bytes = 0;
  for (const Record::Change& change : record.changes) bytes += change.patch.size();
  return bytes;
}

}  // namespace

struct Database::Log {
  struct VersionPatch {
    uint64_t version;
    std::string patch;
  };

  uint64_t last_version() const { return checkpoint_version + ids.size() - 1; }
  bool has_ended() const { return next_checkpoint_version != UINT64_MAX; }

  // The patches of a page with versions above `after`, up to `last`.
  std::span<const VersionPatch> Between(uint64_t page, uint64_t after, uint64_t last) const {
    const auto found = patches.find(page);
    if (found == patches.end()) return {};
    const auto above = [&all = found->second](uint64_t version) {
      return std::partition_point(all.begin(), all.end(), [version](const VersionPatch& one) {
        return one.version <= version;
      });
    };
    return {above(after), above(last)};
  }

  // Another thread may have been first. False: the record belongs to another history.
  bool Append(uint64_t version, Record record) {
    if (version <= last_version()) return ids[version - checkpoint_version] == record.id;
    if (version != last_version() + 1 || record.parent_id != ids.back()) return false;
    ids.push_back(record.id);
    bytes += PatchBytesOf(record);
    for (Record::Change& change : record.changes) {
      patches[change.page].push_back({version, std::move(change.patch)});
    }
    return true;
  }

  uint64_t lineage = 0;
  uint64_t checkpoint_version = 0;
  // The ids of the checkpoint and of each commit since.
  std::vector<uint64_t> ids;
  absl::flat_hash_map<uint64_t, std::vector<VersionPatch>> patches;
  uint64_t bytes = 0;
  // It is set once the next log has taken over the cached pages.
  uint64_t next_checkpoint_version = UINT64_MAX;
};

Database::Database(std::string name, PageCache* cache, uint64_t seed)
    : name_(std::move(name)), keys_(name_), cache_(cache), random_(seed) {
  CHECK_OK(CheckDatabaseName(name_));
}

uint64_t Database::NewId() {
  MutexLock lock(mutex_);
  return random_.Next() | 1;
}

absl::Status Database::Named(const absl::Status& status) const {
  return {status.code(), fmt::format("database {}: {}", name_, FromAbsl(status.message()))};
}

absl::StatusOr<View> Database::Read(client::TxnClient& client,
                                    const client::SnapshotOptions& options) {
  ASSIGN_OR_RETURN(client::Snapshot snapshot, client.OpenSnapshot(options));
  return Read(std::make_shared<const client::Snapshot>(std::move(snapshot)));
}

absl::StatusOr<Head> Database::ReadHead(const client::Snapshot& snapshot) const {
  ASSIGN_OR_RETURN(const std::optional<std::string> value, snapshot.Get(keys_.head()));
  absl::StatusOr<Head> head = value.has_value() ? DecodeHead(*value) : Head();
  if (!head.ok()) return Named(head.status());
  return head;
}

absl::StatusOr<View> Database::Read(std::shared_ptr<const client::Snapshot> snapshot) {
  ASSIGN_OR_RETURN(const Head head, ReadHead(*snapshot));
  // The keys may have been restored to an earlier state. The second attempt starts from nothing.
  for (int attempt = 0; attempt < 2; ++attempt) {
    ASSIGN_OR_RETURN(std::shared_ptr<Log> log, LogOf(head, *snapshot));
    ASSIGN_OR_RETURN(const bool leads_to_head, CatchUp(*log, head, *snapshot));
    if (leads_to_head) return View(shared_from_this(), std::move(log), head, std::move(snapshot));
    MutexLock lock(mutex_);
    if (log_ == log) log_ = nullptr;
  }
  return Named(absl::DataLossError("its log does not lead to its head"));
}

absl::StatusOr<std::shared_ptr<Database::Log>> Database::LogOf(const Head& head,
                                                               const client::Snapshot& snapshot) {
  {
    MutexLock lock(mutex_);
    if (log_ == nullptr || log_->ids.front() == head.checkpoint_id) {
      return BeginLog(head, snapshot.timestamp(), nullptr);
    }
  }
  // An import leaves no record. Then no cached page is used any more.
  ASSIGN_OR_RETURN(const auto value, snapshot.Get(keys_.Record(head.checkpoint_version)));
  const absl::StatusOr<Record> record = DecodeRecord(value.value_or(""));
  MutexLock lock(mutex_);
  return BeginLog(head, snapshot.timestamp(), record.ok() ? &*record : nullptr);
}

std::shared_ptr<Database::Log> Database::BeginLog(const Head& head, client::Timestamp seen_at,
                                                  const Record* checkpoint) {
  if (log_ != nullptr && log_->ids.front() == head.checkpoint_id) return log_;
  auto log = std::make_shared<Log>();
  log->checkpoint_version = head.checkpoint_version;
  log->ids = {head.checkpoint_id};
  log->lineage = cache_->NewLineage();
  // A reader of the past gets a log of its own.
  if (log_ != nullptr && seen_at < log_seen_at_) return log;
  if (log_ != nullptr && checkpoint != nullptr && checkpoint->parent_id == log_->ids.front() &&
      log_->last_version() < head.checkpoint_version) {
    // The pages that stay in the cache are the same in all versions of the old log.
    log->lineage = log_->lineage;
    log_->next_checkpoint_version = head.checkpoint_version;
    for (const Record::Change& change : checkpoint->changes) {
      cache_->Erase({log->lineage, change.page});
    }
    // If the keys were restored, the checkpoint may not know all of these.
    for (const auto& [page, patches] : log_->patches) cache_->Erase({log->lineage, page});
  }
  log_seen_at_ = seen_at;
  return log_ = log;
}

absl::StatusOr<bool> Database::CatchUp(Log& log, const Head& head,
                                       const client::Snapshot& snapshot) {
  if (log.checkpoint_version != head.checkpoint_version) return false;
  uint64_t version = 0;
  {
    MutexLock lock(mutex_);
    version = log.last_version();
  }
  std::vector<std::string> keys;
  while (version + keys.size() < head.version) {
    keys.push_back(keys_.Record(version + keys.size() + 1));
  }
  client::Snapshot::Pairs values;
  if (!keys.empty()) {
    ASSIGN_OR_RETURN(values, snapshot.BatchGet(keys));
  }
  if (values.size() != keys.size()) return false;
  MutexLock lock(mutex_);
  for (auto pair = values.rbegin(); pair != values.rend(); ++pair) {
    absl::StatusOr<Record> record = DecodeRecord(pair->value);
    if (!record.ok()) return Named(record.status());
    if (!log.Append(++version, *std::move(record))) return false;
  }
  return log.ids[head.version - log.checkpoint_version] == head.id;
}

Bytes Database::FromCache(const Log& log, uint64_t version, uint64_t number) {
  MutexLock lock(mutex_);
  std::optional<PageCache::Image> image = cache_->Find({log.lineage, number});
  if (!image.has_value() || image->version >= log.next_checkpoint_version) return {};
  if (image->version < version) return Patch(log, number, *std::move(image), version);
  return log.Between(number, version, image->version).empty() ? image->bytes : Bytes();
}

Bytes Database::FromStored(const Log& log, uint64_t version, uint64_t number,
                           std::string_view stored) {
  MutexLock lock(mutex_);
  PageCache::Image image{log.checkpoint_version, Bytes(stored)};
  if (!log.has_ended()) cache_->Put({log.lineage, number}, image);
  return Patch(log, number, std::move(image), version);
}

Bytes Database::Patch(const Log& log, uint64_t number, PageCache::Image image, uint64_t version) {
  const auto patches = log.Between(number, image.version, version);
  if (patches.empty()) return std::move(image.bytes);
  std::string page(image.bytes.view());
  for (const Log::VersionPatch& one : patches) ApplyPatch(one.patch, page);
  image = {patches.back().version, Bytes(page)};
  if (!log.has_ended()) cache_->Put({log.lineage, number}, image);
  return std::move(image.bytes);
}

std::vector<uint64_t> Database::PatchedPages(const Log& log) {
  MutexLock lock(mutex_);
  std::vector<uint64_t> pages;
  for (const auto& [page, patches] : log.patches) pages.push_back(page);
  return pages;
}

bool Database::HasRoom(const Log& log, const Record& record) {
  const uint64_t bytes = PatchBytesOf(record);
  MutexLock lock(mutex_);
  return log.ids.size() <= kMaxLogRecords && bytes <= kMaxRecordBytes &&
         log.bytes + bytes <= kMaxLogBytes &&
         log.patches.size() + record.changes.size() <= kMaxPatchedPages;
}

void Database::OnAppended(Log& log, uint64_t version, Record record) {
  MutexLock lock(mutex_);
  log.Append(version, std::move(record));
}

void Database::OnCheckpoint(const Head& head, client::Timestamp committed_at, const Record& record,
                            std::span<const std::pair<uint64_t, Bytes>> pages) {
  MutexLock lock(mutex_);
  const uint64_t lineage = BeginLog(head, committed_at, &record)->lineage;
  for (const auto& [number, bytes] : pages) cache_->Put({lineage, number}, {head.version, bytes});
}

View::View(std::shared_ptr<Database> database, std::shared_ptr<Database::Log> log, const Head& head,
           std::shared_ptr<const client::Snapshot> snapshot)
    : database_(std::move(database)),
      log_(std::move(log)),
      head_(head),
      snapshot_(std::move(snapshot)) {}

uint64_t View::lineage() const { return log_->lineage; }

absl::Status View::CheckExists() const {
  if (head_.exists() || database_->name() == kDefaultDatabase) return absl::OkStatus();
  return absl::NotFoundError(fmt::format(
      "there is no database {0}: create it with `flotilla db create {0}`", database_->name()));
}

absl::StatusOr<Bytes> View::Page(uint64_t number) {
  if (const auto found = fetched_.find(number); found != fetched_.end()) return found->second;
  if (Bytes page = database_->FromCache(*log_, head_.version, number); !page.empty()) return page;
  if (number >= head_.stored_pages) {
    return database_->FromStored(*log_, head_.version, number, std::string(kPageBytes, '\0'));
  }
  const bool is_in_sequence =
      number >= next_in_sequence_ && number - next_in_sequence_ <= kMaxGapInSequence;
  read_ahead_ = is_in_sequence ? std::min(4 * read_ahead_, kMaxReadAhead) : 1;
  std::vector<uint64_t> numbers(std::min(read_ahead_, head_.stored_pages - number));
  std::iota(numbers.begin(), numbers.end(), number);
  next_in_sequence_ = number + numbers.size();
  RETURN_IF_ERROR(Prefetch(numbers));
  return fetched_.at(number);
}

absl::Status View::Prefetch(std::span<const uint64_t> numbers) {
  CHECK(std::is_sorted(numbers.begin(), numbers.end()));
  fetched_.clear();
  std::vector<uint64_t> missing;
  std::vector<std::string> keys;
  for (const uint64_t number : numbers) {
    if (number >= head_.stored_pages) continue;
    if (Bytes page = database_->FromCache(*log_, head_.version, number); !page.empty()) {
      fetched_[number] = std::move(page);
      continue;
    }
    missing.push_back(number);
    keys.push_back(database_->keys().Page(head_.generation, number));
  }
  ASSIGN_OR_RETURN(client::Snapshot::Pairs pairs, snapshot_->BatchGet(keys));
  for (size_t i = 0; i < missing.size(); ++i) {
    if (i == pairs.size() || pairs[i].key != keys[i] || pairs[i].value.size() != kPageBytes) {
      return database_->Named(
          absl::DataLossError(fmt::format("the page in the key {} is lost", keys[i])));
    }
    fetched_[missing[i]] =
        database_->FromStored(*log_, head_.version, missing[i], std::move(pairs[i].value));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::sql
