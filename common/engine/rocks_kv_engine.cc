#include "common/engine/rocks_kv_engine.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/key_text.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/engine/read_attempt.h"
#include "common/engine/rocks_disk_reads.h"
#include "common/engine/rocks_encryption.h"
#include "common/engine/rocks_flush_sizes.h"
#include "common/engine/rocks_garbage.h"
#include "common/engine/rocks_merge_room.h"
#include "common/engine/rocks_metrics.h"
#include "common/engine/rocks_options.h"
#include "common/engine/rocks_sizes.h"
#include "common/engine/rocks_sorted_batch.h"
#include "common/engine/rocks_status.h"
#include "common/engine/rocks_verify.h"

namespace flotilla::engine {
namespace {

using Properties = rocksdb::DB::Properties;

constexpr const char* kFamilyNames[kColumnFamilyCount] = {"default", "lock", "write", "meta"};
// This empty column family is part of the format. It keeps out programs that would take format 6
// for damage: RocksDB opens no database without all its families, and names the missing ones.
constexpr char kFormatNotice[] = "(the tables have format 6; start release 0.4.0 or later)";

// Greater than every key.
const std::string& EndOfKeys() {
  static const std::string end(kMaxKeyBytes + 1, '\xff');
  return end;
}

absl::Status FillMetaCache(const KvEngine& engine) {
  const std::unique_ptr<Iterator> records = engine.NewIterator(ColumnFamily::kMeta);
  for (records->SeekToFirst(); records->Valid();) records->Next();
  return records->status();
}

// RocksDB's log has keys in many forms. Its errors also reach our log, through the listener.
class SilentLogger final : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

// They would keep users' data readable, or under an old key. What stays is tried again next time.
void RemoveLeftovers(rocksdb::DB& db) {
  std::vector<std::string> names;
  db.GetEnv()->GetChildren(db.GetName(), &names).PermitUncheckedError();
  for (const std::string& name : names) {
    if (name == kRewrittenManifest || name.starts_with("ingesting-") ||
        (base::RedactsLogs() && name.starts_with("LOG"))) {
      db.GetEnv()->DeleteFile(db.GetName() + "/" + name).PermitUncheckedError();
    }
  }
}

rocksdb::WriteOptions UnloggedWrite() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

}  // namespace

class RocksKvEngine::Listener final : public RocksListener {
 public:
  Listener(std::shared_ptr<RocksGarbage> garbage, const RocksKvOptions& options)
      : RocksListener(options.metrics, options.fail_stop), garbage_(std::move(garbage)) {}

  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    garbage_->Refresh();
    if (flush_listener_) flush_listener_();
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    garbage_->Refresh();
  }
  void SetFlushListener(absl::AnyInvocable<void() const> listener) {
    flush_listener_ = std::move(listener);
  }

 private:
  const std::shared_ptr<RocksGarbage> garbage_;
  absl::AnyInvocable<void() const> flush_listener_;
};

class RocksKvEngine::Batch final : public WriteBatch {
 public:
  explicit Batch(const RocksKvEngine* engine) : engine_(engine) {}

  void Put(ColumnFamily cf, std::string_view key, std::string_view value) override {
    CHECK_LE(key.size(), kMaxKeyBytes);
    CheckAdded(batch_.Put(engine_->handle(cf), ToSlice(key), ToSlice(value)));
    has_put_[static_cast<size_t>(cf)] = true;
  }
  void Delete(ColumnFamily cf, std::string_view key) override {
    CheckAdded(batch_.Delete(engine_->handle(cf), ToSlice(key)));
    garbage_bytes_ += engine_->garbage_->OfKeys(cf, 1);
  }
  void DeleteRange(ColumnFamily cf, const KeyRange& range) override {
    CHECK(!range.IsEmpty()) << "an empty range is deleted";
    const std::string& end = range.end.empty() ? EndOfKeys() : range.end;
    const uint64_t garbage = engine_->garbage_->InRange(cf, range.start, end);
    garbage_bytes_ += garbage;
    // DeleteFewKeys does not see the puts of this batch.
    if (garbage <= kMaxBytesReadToDelete && !has_put_[static_cast<size_t>(cf)] &&
        DeleteFewKeys(cf, {range.start, end})) {
      return;
    }
    CheckAdded(batch_.DeleteRange(engine_->handle(cf), range.start, end));
    ++deleted_ranges_;
  }
  void Clear() override {
    batch_.Clear();
    garbage_bytes_ = 0;
    deleted_ranges_ = 0;
    has_put_.fill(false);
  }
  size_t ByteSize() const override { return batch_.GetDataSize(); }
  bool empty() const override { return batch_.Count() == 0; }

  rocksdb::WriteBatch& rocks() { return batch_; }
  // The bytes in tables that this batch's deletions turn into garbage.
  uint64_t garbage_bytes() const { return garbage_bytes_; }
  uint64_t deleted_ranges() const { return deleted_ranges_; }

 private:
  static constexpr size_t kMaxKeysDeletedSingly = 32;
  static constexpr uint64_t kMaxBytesReadToDelete = 64 * kKiB;
  // Keys that were deleted before, one after another.
  static constexpr uint64_t kMaxKeysPassedToDelete = 1000;

  static void CheckAdded(const rocksdb::Status& status) { CHECK(status.ok()) << status.ToString(); }

  // Deletes the keys of a range one by one, unless there are many: each deletion of a range slows
  // down all scans until it is flushed.
  bool DeleteFewKeys(ColumnFamily cf, const KeyRange& range) {
    rocksdb::ReadOptions read;
    const rocksdb::Slice end(range.end);
    read.iterate_upper_bound = &end;
    // Deleting a key twice is harmless, and finding out which keys are deleted is slow.
    read.ignore_range_deletions = true;
    // Memtables may hold many deletions in a row: the apply worker must not wait for that.
    read.max_skippable_internal_keys = kMaxKeysPassedToDelete;
    const std::unique_ptr<rocksdb::Iterator> it(
        engine_->db_->NewIterator(read, engine_->handle(cf)));
    std::vector<std::string> keys;
    for (it->Seek(range.start); it->Valid(); it->Next()) {
      if (keys.size() == kMaxKeysDeletedSingly) return false;
      keys.push_back(it->key().ToString());
    }
    if (!it->status().ok()) return false;
    for (const std::string& key : keys) CheckAdded(batch_.Delete(engine_->handle(cf), key));
    return true;
  }

  const RocksKvEngine* const engine_;
  rocksdb::WriteBatch batch_;
  uint64_t garbage_bytes_ = 0;
  uint64_t deleted_ranges_ = 0;
  std::array<bool, kColumnFamilyCount> has_put_{};  // Since Clear.
};

class RocksKvEngine::RocksSnapshot final : public Snapshot {
 public:
  explicit RocksSnapshot(rocksdb::DB* db) : db_(db), snapshot_(db->GetSnapshot()) {}
  ~RocksSnapshot() override { db_->ReleaseSnapshot(snapshot_); }
  RocksSnapshot(const RocksSnapshot&) = delete;
  RocksSnapshot& operator=(const RocksSnapshot&) = delete;

  static rocksdb::ReadOptions OptionsOf(const ReadOptions& options) {
    rocksdb::ReadOptions read;
    if (options.snapshot != nullptr) {
      read.snapshot = static_cast<const RocksSnapshot*>(options.snapshot)->snapshot_;
    }
    read.fill_cache = options.fill_cache;
    if (ReadAttempt::CurrentReach() == ReadAttempt::Reach::kMemory)
      read.read_tier = rocksdb::kBlockCacheTier;
    return read;
  }

 private:
  rocksdb::DB* const db_;
  const rocksdb::Snapshot* const snapshot_;
};

class RocksKvEngine::RocksIterator final : public Iterator {
 public:
  RocksIterator(const RocksKvEngine* engine, ColumnFamily cf, const ReadOptions& options)
      : engine_(engine), bounds_(options.bounds), lower_(bounds_.start), upper_(bounds_.end) {
    rocksdb::ReadOptions read = RocksSnapshot::OptionsOf(options);
    // Bounds let RocksDB pass over tables, and end a search in a deleted range, early.
    if (!bounds_.start.empty()) read.iterate_lower_bound = &lower_;
    if (!bounds_.end.empty()) read.iterate_upper_bound = &upper_;
    it_.reset(engine->db_->NewIterator(read, engine->handle(cf)));
  }

  void SeekToFirst() override { it_->SeekToFirst(); }
  void SeekToLast() override { it_->SeekToLast(); }
  void Seek(std::string_view key) override { it_->Seek(ToSlice(key)); }
  void SeekForPrev(std::string_view key) override { it_->SeekForPrev(ToSlice(key)); }
  void Next() override { it_->Next(); }
  void Prev() override { it_->Prev(); }
  bool Valid() const override { return it_->Valid(); }
  std::string_view key() const override { return FromSlice(it_->key()); }
  std::string_view value() const override { return FromSlice(it_->value()); }
  absl::Status status() const override {
    const rocksdb::Status status = it_->status();
    if (status.IsIncomplete()) return ReadAttempt::OnMiss();
    return engine_->OutcomeOf("data engine: scan", status);
  }

 private:
  const RocksKvEngine* const engine_;
  const KeyRange bounds_;
  const rocksdb::Slice lower_;
  const rocksdb::Slice upper_;
  std::unique_ptr<rocksdb::Iterator> it_;
};

absl::StatusOr<std::unique_ptr<RocksKvEngine>> RocksKvEngine::Open(const std::string& path,
                                                                   const RocksKvOptions& options) {
  RETURN_IF_ERROR(MakeDirectoryOutlive(options.env, path));
  const auto garbage =
      std::make_shared<RocksGarbage>(options.garbage_bytes, options.garbage_bytes / 16);
  auto listener = std::make_shared<Listener>(garbage, options);
  rocksdb::DBOptions db_options = MakeDbOptions(options);
  db_options.listeners.push_back(listener);
  const auto statistics = std::make_shared<RocksStatistics>();
  db_options.statistics = statistics;
  // One object: the column families share the block cache.
  rocksdb::ColumnFamilyOptions family_options = MakeColumnFamilyOptions(options);
  family_options.table_properties_collector_factories.push_back(garbage);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : kFamilyNames) families.emplace_back(name, family_options);
  AdaptToMeta(options, families[static_cast<size_t>(ColumnFamily::kMeta)].options);
  families.emplace_back(kFormatNotice, rocksdb::ColumnFamilyOptions());

  auto engine =
      std::unique_ptr<RocksKvEngine>(new RocksKvEngine(garbage, std::move(listener), options));
  db_options.listeners.push_back(engine->flush_sizes_);
  if (options.env == nullptr) db_options.env = engine->envs_.emplace_back(WatchDiskReads()).get();
  if (options.keys != nullptr) {
    db_options.env = engine->envs_.emplace_back(EncryptFiles(db_options.env, options.keys)).get();
    engine->export_env_ = db_options.env;
  }
  if (base::RedactsLogs()) db_options.info_log = std::make_shared<SilentLogger>();
  RETURN_IF_ERROR(VerifyRecordFiles(db_options.env, path));
  if (const uint64_t keep_free = options.keep_free_bytes; keep_free > 0) {
    db_options.env =
        engine->envs_.emplace_back(LimitMerges(db_options.env, keep_free, options.free_space))
            .get();
  }
  rocksdb::DB* db = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  RETURN_IF_ERROR(FromRocks("open the data engine in " + path,
                            rocksdb::DB::Open(db_options, path, families, &handles, &db)));
  engine->db_.reset(db);
  std::copy_n(handles.begin(), kColumnFamilyCount, engine->handles_.begin());
  delete handles.back();
  RemoveLeftovers(*db);
  garbage->Attach(db, engine->handles_);
  engine->metrics_ = std::make_unique<RocksMetrics>(options.metrics, db, statistics);
  if (options.meta_cache_bytes > 0) RETURN_IF_ERROR(FillMetaCache(*engine));
  return engine;
}

RocksKvEngine::RocksKvEngine(std::shared_ptr<RocksGarbage> garbage,
                             std::shared_ptr<Listener> listener, const RocksKvOptions& options)
    : garbage_(std::move(garbage)),
      listener_(std::move(listener)),
      flush_sizes_(std::make_shared<RocksFlushSizes>(options)),
      fail_stop_(options.fail_stop),
      on_exported_(options.on_exported) {}

RocksKvEngine::~RocksKvEngine() {
  if (db_ == nullptr) return;
  metrics_.reset();
  // It looks at the column families.
  rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/true);
  for (rocksdb::ColumnFamilyHandle* handle : handles_) db_->DestroyColumnFamilyHandle(handle);
  const rocksdb::Status status = db_->Close();
  if (!status.ok()) LOG_ERROR("data engine: close: {}", status.ToString());
}

// RocksDB names the file that is damaged.
absl::Status RocksKvEngine::OutcomeOf(std::string_view what, const rocksdb::Status& status) const {
  absl::Status outcome = FromRocks(what, status);
  if (absl::IsDataLoss(outcome) && fail_stop_ != nullptr) fail_stop_->OnDiskFailure(outcome);
  return outcome;
}

std::unique_ptr<WriteBatch> RocksKvEngine::NewBatch() { return std::make_unique<Batch>(this); }

absl::Status RocksKvEngine::Write(WriteBatch& batch) {
  auto& own = static_cast<Batch&>(batch);
  std::optional<rocksdb::WriteBatch> sorted = SortedBatch(own.rocks(), handles_);
  RETURN_IF_ERROR(FromRocks("data engine: write",
                            db_->Write(UnloggedWrite(), sorted ? &*sorted : &own.rocks())));
  const bool flush = garbage_->Add(own.garbage_bytes(), own.deleted_ranges());
  return flush ? StartFlush() : absl::OkStatus();
}

absl::StatusOr<bool> RocksKvEngine::GetTo(ColumnFamily cf, std::string_view key, std::string& value,
                                          const ReadOptions& options) const {
  const rocksdb::ReadOptions read = RocksSnapshot::OptionsOf(options);
  // Pinned: the value is copied once, from the block or memtable to its place.
  rocksdb::PinnableSlice pinned;
  const rocksdb::Status status = db_->Get(read, handle(cf), ToSlice(key), &pinned);
  if (status.IsNotFound()) return false;
  if (status.IsIncomplete()) return ReadAttempt::OnMiss();
  if (status.IsIOError() && ReadAttempt::HasFailed()) return ReadAttempt::OnMiss();
  if (!status.ok()) {
    return OutcomeOf("data engine: read of key " + KeyInHex(key), status);
  }
  RETURN_IF_ERROR(ReadAttempt::Spend(pinned.size()));
  value.append(pinned.data(), pinned.size());
  return true;
}

absl::StatusOr<std::optional<std::string>> RocksKvEngine::Get(ColumnFamily cf, std::string_view key,
                                                              const ReadOptions& options) const {
  std::string value;
  ASSIGN_OR_RETURN(const bool found, GetTo(cf, key, value, options));
  if (!found) return std::nullopt;
  return value;
}

absl::StatusOr<std::optional<std::string>> RocksKvEngine::GetFlushed(ColumnFamily cf,
                                                                     std::string_view key) const {
  rocksdb::ReadOptions read;
  // Skips the memtables: without a write-ahead log only tables are persisted.
  read.read_tier = rocksdb::kPersistedTier;
  std::string value;
  const rocksdb::Status status = db_->Get(read, handle(cf), ToSlice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return OutcomeOf("data engine: read of the flushed state", status);
  return value;
}

std::shared_ptr<const Snapshot> RocksKvEngine::NewSnapshot() const {
  return std::make_shared<RocksSnapshot>(db_.get());
}

std::unique_ptr<Iterator> RocksKvEngine::NewIterator(ColumnFamily cf,
                                                     const ReadOptions& options) const {
  return std::make_unique<RocksIterator>(this, cf, options);
}

absl::Status RocksKvEngine::Flush() { return StartOrWaitForFlush(true); }

absl::Status RocksKvEngine::StartFlush() { return StartOrWaitForFlush(false); }

absl::Status RocksKvEngine::StartOrWaitForFlush(bool wait) {
  garbage_->OnFlush();
  rocksdb::FlushOptions options;
  options.wait = wait;
  // Even when writes have to wait for it: the caller needs the flush, not a free path.
  options.allow_write_stall = true;
  const rocksdb::Status status = db_->Flush(options, {handles_.begin(), handles_.end()});
  // Write stall: writes are stopped until the running flushes or compactions catch up.
  if (!wait && status.IsTryAgain()) return absl::OkStatus();
  return FromRocks("data engine: flush", status);
}

uint64_t RocksKvEngine::UnflushedBytes() const {
  uint64_t bytes = 0;
  for (rocksdb::ColumnFamilyHandle* handle : handles_) {
    // An empty memtable has a size too.
    uint64_t active = 0;
    uint64_t flushing = 0;
    CHECK(db_->GetIntProperty(handle, Properties::kNumEntriesActiveMemTable, &active));
    CHECK(db_->GetIntProperty(handle, Properties::kNumEntriesImmMemTables, &flushing));
    if (active + flushing == 0) continue;
    uint64_t size = 0;
    CHECK(db_->GetIntProperty(handle, Properties::kCurSizeAllMemTables, &size));
    bytes += size;
  }
  return bytes;
}

FlushState RocksKvEngine::flush_state() const { return flush_sizes_->state(); }

absl::Status RocksKvEngine::FitSizes() { return flush_sizes_->Fit(*this); }

uint64_t RocksKvEngine::UnflushedGarbage() const { return garbage_->UnflushedBytes(); }

void RocksKvEngine::SetFlushListener(absl::AnyInvocable<void() const> listener) {
  listener_->SetFlushListener(std::move(listener));
}

uint64_t RocksKvEngine::ApproximateBytes(const KeyRange& range) const {
  const std::string& end = range.end.empty() ? EndOfKeys() : range.end;
  const rocksdb::Range bounds(range.start, end);
  uint64_t bytes = 0;
  for (const ColumnFamily cf : kDataColumnFamilies) {
    bytes += RawBytesIn(*db_, handle(cf), bounds, blob_expansion_);
  }
  return bytes;
}

uint64_t RocksKvEngine::DiskBytes() const {
  uint64_t bytes = 0;
  for (rocksdb::ColumnFamilyHandle* handle : handles_) {
    for (const std::string* files :
         {&Properties::kTotalSstFilesSize, &Properties::kTotalBlobFileSize}) {
      uint64_t size = 0;
      CHECK(db_->GetIntProperty(handle, *files, &size));
      bytes += size;
    }
  }
  return bytes;
}

}  // namespace flotilla::engine
