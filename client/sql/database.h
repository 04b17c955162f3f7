// What a process knows of one database: the log since the last checkpoint, with which it brings
// stored and cached pages to the version that a reader asks for.
//
// All calls that take a client or a snapshot block.
#ifndef FLOTILLA_CLIENT_SQL_DATABASE_H_
#define FLOTILLA_CLIENT_SQL_DATABASE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "client/sql/format.h"
#include "client/sql/page_cache.h"
#include "common/base/mutex.h"
#include "common/env/random.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::sql {

class View;

// Thread-safe. It must be owned by a shared_ptr.
class Database : public std::enable_shared_from_this<Database> {
 public:
  // The commits since one checkpoint. The database's mutex guards it.
  struct Log;
  // The next checkpoint must write all pages that the log has patches for.
  static constexpr uint64_t kMaxPatchedPages = 4096;

  // `cache` must outlive it. `seed` makes the ids of commits, so no other process may have it.
  // REQUIRES: CheckName accepts `name`.
  Database(std::string name, PageCache* cache, uint64_t seed = env::Random::SystemSeed());

  const std::string& name() const { return name_; }
  const Keys& keys() const { return keys_; }
  // A random number, never zero.
  uint64_t NewId();

  // A database that does not exist looks empty; see View::CheckExists.
  absl::StatusOr<View> Read(client::TxnClient& client, const client::SnapshotOptions& options = {});
  absl::StatusOr<View> Read(std::shared_ptr<const client::Snapshot> snapshot);
  absl::StatusOr<Head> ReadHead(const client::Snapshot& snapshot) const;

  // For View. The page at `version`, if the cache and the log suffice. Otherwise it is empty.
  Bytes FromCache(const Log& log, uint64_t version, uint64_t number);
  // For View. The page at `version`, given what the log's checkpoint has stored.
  Bytes FromStored(const Log& log, uint64_t version, uint64_t number, std::string_view stored);

  // For Writer. The pages that the log has patches for, in any order.
  std::vector<uint64_t> PatchedPages(const Log& log);
  // For Writer. False: the commit must be a checkpoint.
  bool HasRoom(const Log& log, const Record& record);
  // For Writer. These spare the process reading back its own commits.
  void OnAppended(Log& log, uint64_t version, Record record);
  void OnCheckpoint(const Head& head, client::Timestamp committed_at, const Record& record,
                    std::span<const std::pair<uint64_t, Bytes>> pages);

  // Puts the database's name before the message.
  absl::Status Named(const absl::Status& status) const;

 private:
  absl::StatusOr<std::shared_ptr<Log>> LogOf(const Head& head, const client::Snapshot& snapshot);
  std::shared_ptr<Log> BeginLog(const Head& head, client::Timestamp seen_at,
                                const Record* checkpoint) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // False: the log does not lead to `head`.
  absl::StatusOr<bool> CatchUp(Log& log, const Head& head, const client::Snapshot& snapshot);
  Bytes Patch(const Log& log, uint64_t number, PageCache::Image image, uint64_t version)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string name_;
  const Keys keys_;
  PageCache* const cache_;
  Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  // The log of the newest checkpoint that was seen, and the timestamp at which it first was.
  std::shared_ptr<Log> log_ ABSL_GUARDED_BY(mutex_);
  client::Timestamp log_seen_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

// The file at one version. It keeps a snapshot open, so it must not outlive the client. Copies are
// cheap, and each thread needs its own.
class View {
 public:
  // For Database.
  View(std::shared_ptr<Database> database, std::shared_ptr<Database::Log> log, const Head& head,
       std::shared_ptr<const client::Snapshot> snapshot);

  const Head& head() const { return head_; }
  Database::Log& log() const { return *log_; }
  // Views with the same number show versions of one history of one file.
  uint64_t lineage() const;
  // It also changes at each checkpoint, behind which a lineage could hide a restore.
  uint64_t history() const { return lineage() ^ head_.checkpoint_id; }
  // NotFound, unless the database exists or is the default one.
  absl::Status CheckExists() const;

  // The bytes beyond the end of the file are zero. It reads ahead while misses are sequential.
  absl::StatusOr<Bytes> Page(uint64_t number);
  // Gets these pages in one request to each region, for the next calls of Page.
  // REQUIRES: they are in ascending order.
  absl::Status Prefetch(std::span<const uint64_t> numbers);

 private:
  std::shared_ptr<Database> database_;
  std::shared_ptr<Database::Log> log_;
  Head head_;
  std::shared_ptr<const client::Snapshot> snapshot_;
  // The cache may not keep them, if the view is old or the cache is small.
  absl::flat_hash_map<uint64_t, Bytes> fetched_;
  uint64_t read_ahead_ = 0;
  uint64_t next_in_sequence_ = UINT64_MAX;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_DATABASE_H_
