// Compares two layouts of commit records on RocksDB, with the data engine's options, and prints a
// table (docs/internals/transaction_internals.md). Usage: txn_layout_bench NEW_DIRECTORY
//
// Times are CPU time of the process. Locks are the same in both layouts: they are looked up, but
// never present.
#include <rocksdb/db.h>
#include <rocksdb/slice_transform.h>

#include <cstdio>
#include <ctime>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/engine/rocks_options.h"
#include "common/env/random.h"
#include "store/txn/records.h"

namespace flotilla::store::txn {
namespace {

constexpr int kKeys = 100'000;
constexpr int kHotKeys = 100;
constexpr int kScanRows = 100;
constexpr size_t kValueBytes = 100;

// Of one length, so that a fixed prefix extractor covers the key without its timestamp.
std::string KeyAt(uint64_t number) {
  return EncodeMemcomparable(absl::StrFormat("user%019d", number));
}

void CheckRocks(const rocksdb::Status& status) { CHECK(status.ok()) << status.ToString(); }

class Layout {
 public:
  Layout(std::string path, bool has_prefixes) : path_(std::move(path)) {
    rocksdb::ColumnFamilyOptions plain = engine::MakeColumnFamilyOptions({});
    plain.disable_auto_compactions = true;
    rocksdb::ColumnFamilyOptions write = plain;
    if (has_prefixes) {
      write.prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(KeyAt(0).size()));
      write.memtable_whole_key_filtering = false;
    }
    rocksdb::DBOptions options = engine::MakeDbOptions({});
    options.error_if_exists = true;
    rocksdb::DB* db = nullptr;
    CheckRocks(rocksdb::DB::Open(
        options, path_, {{"default", plain}, {"lock", plain}, {"write", write}}, &families_, &db));
    db_.reset(db);
  }
  virtual ~Layout() {
    for (auto* family : families_) CheckRocks(db_->DestroyColumnFamilyHandle(family));
    db_.reset();
    CheckRocks(rocksdb::DestroyDB(path_, {}));
  }

  // A one-phase commit. Returns the bytes of its writes.
  size_t Put(const std::string& key, Timestamp commit_ts, std::string_view value) {
    CHECK(!Find(kLock, key) && !Find(kDefault, TaggedKey(key, Tag::kMark, commit_ts - 1)));
    rocksdb::WriteBatch batch;
    const size_t empty = batch.GetDataSize();
    AddVersion(key, {.start_ts = commit_ts - 1, .commit_ts = commit_ts, .short_value = value},
               batch);
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    CheckRocks(db_->Write(options, &batch));
    return batch.GetDataSize() - empty;
  }
  void Get(const std::string& key, Timestamp version) {
    CHECK(!Find(kLock, key) && FindVersion(key, version));
  }
  // Reads the newest versions of kScanRows keys.
  virtual void Scan(const std::string& start) = 0;

  void Flush() { CheckRocks(db_->Flush({}, families_)); }
  // Returns the bytes on disk.
  uint64_t Compact() {
    Flush();
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    for (auto* family : families_) CheckRocks(db_->CompactRange(options, family, nullptr, nullptr));
    uint64_t bytes = 0;
    CHECK(db_->GetAggregatedIntProperty("rocksdb.live-sst-files-size", &bytes));
    return bytes;
  }

 protected:
  enum Family { kDefault, kLock, kWrite };

  virtual void AddVersion(const std::string& key, CommitRecord record,
                          rocksdb::WriteBatch& batch) = 0;
  virtual bool FindVersion(const std::string& key, Timestamp version) = 0;

  bool Find(Family family, const std::string& key) {
    return db_->Get({}, families_[family], key, &found_).ok();
  }
  std::unique_ptr<rocksdb::Iterator> Seek(Family family, const std::string& key, bool one_key) {
    rocksdb::ReadOptions options;
    options.prefix_same_as_start = one_key;
    options.total_order_seek = !one_key;
    std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options, families_[family]));
    it->Seek(key);
    return it;
  }
  bool Take(const rocksdb::Iterator& it) {
    if (it.Valid()) found_.assign(it.value().ToStringView());
    return it.Valid();
  }

  const std::string path_;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
  std::string found_;
};

// The store's layout: the newest record under the bare key, older ones moved aside.
class BareKeyLayout final : public Layout {
 public:
  explicit BareKeyLayout(const std::string& path) : Layout(path, false) {}

  void Scan(const std::string& start) override {
    const auto it = Seek(kWrite, start, false);
    for (int row = 0; row < kScanRows; ++row, it->Next())
      CHECK(Take(*it) && ParseRecord("", found_).ok());
  }

 private:
  void AddVersion(const std::string& key, CommitRecord record,
                  rocksdb::WriteBatch& batch) override {
    if (Find(kWrite, key)) {
      record.older_ts = ParseRecord(key, found_)->commit_ts;
      CheckRocks(
          batch.Put(families_[kDefault], TaggedKey(key, Tag::kHistory, record.older_ts), found_));
    }
    CheckRocks(batch.Put(families_[kWrite], key, EncodeRecord(record)));
  }
  bool FindVersion(const std::string& key, Timestamp version) override {
    if (!Find(kWrite, key)) return false;
    const CommitRecord newest = *ParseRecord(key, found_);
    if (newest.commit_ts <= version) return true;
    if (newest.older_ts <= version)
      return Find(kDefault, TaggedKey(key, Tag::kHistory, newest.older_ts));
    return Take(*Seek(kDefault, TaggedKey(key, Tag::kHistory, version), false));
  }
};

// Every record under the key and its commit timestamp, with prefix filters.
class VersionedKeyLayout final : public Layout {
 public:
  explicit VersionedKeyLayout(const std::string& path) : Layout(path, true) {}

  void Scan(const std::string& start) override {
    const auto it = Seek(kWrite, start, false);
    std::string key;
    for (int row = 0; row < kScanRows; ++row) {
      CHECK(Take(*it));
      key.assign(it->key().data(), start.size());
      for (int steps = 0; it->Valid() && it->key().starts_with(key); ++steps) {
        steps < kStepsBeforeSeek ? it->Next() : it->Seek(Versioned(key, 0));
      }
    }
  }

 private:
  static constexpr int kStepsBeforeSeek = 8;

  static std::string Versioned(std::string key, Timestamp commit_ts) {
    PutBigEndian64(key, ~commit_ts);
    return key;
  }
  void AddVersion(const std::string& key, CommitRecord record,
                  rocksdb::WriteBatch& batch) override {
    FindVersion(key, kMaxTimestamp);  // The check for conflicts.
    std::string bytes = "P";
    PutVarint64(bytes, record.commit_ts - record.start_ts);
    CheckRocks(batch.Put(families_[kWrite], Versioned(key, record.commit_ts),
                         bytes.append(record.short_value)));
  }
  bool FindVersion(const std::string& key, Timestamp version) override {
    return Take(*Seek(kWrite, Versioned(key, version), true));
  }
};

class Workload {
 public:
  using Rows = std::vector<std::pair<std::string, double>>;

  explicit Workload(Layout* layout) : layout_(layout) {
    for (int i = 0; i < kKeys; ++i) keys_.push_back(KeyAt(i));
  }

  Rows Run() {
    Write("insert", kKeys, 1);
    rows_.emplace_back("disk, 1 version (bytes a key)",
                       static_cast<double>(layout_->Compact()) / kKeys);
    Read("get, 1 version", kKeys, now_);
    Scan("scan of 100 keys, 1 version", kKeys);
    const Timestamp first = now_;
    Write("overwrite", kKeys, 3);
    const Timestamp previous = now_;
    layout_->Flush();
    Write("", kKeys, 1);
    Read("get, newest of 5, in the memtable", kKeys, now_);
    rows_.emplace_back("disk, 5 versions (bytes a key)",
                       static_cast<double>(layout_->Compact()) / kKeys);
    Read("get, newest of 5", kKeys, now_);
    Read("get, second newest of 5", kKeys, previous);
    Read("get, oldest of 5", kKeys, first);
    Scan("scan of 100 keys, 5 versions", kKeys);
    Write("", kHotKeys, 995);
    Scan("scan of 100 keys, 1,000 versions, in the memtable", kHotKeys);
    layout_->Compact();
    Read("get, newest of 1,000", kHotKeys, now_);
    Read("get, oldest of 1,000", kHotKeys, first);
    Scan("scan of 100 keys, 1,000 versions", kHotKeys);
    return rows_;
  }

 private:
  template <typename Operation>
  void Time(const std::string& name, int count, const Operation& operation) {
    const std::clock_t start = std::clock();
    for (int i = 0; i < count; ++i) operation(i);
    const double micros = static_cast<double>(std::clock() - start) * 1e6 / CLOCKS_PER_SEC;
    if (!name.empty()) rows_.emplace_back(name + " (µs)", micros / count);
  }

  // Each key once a round, in scattered order. Half of a value is random.
  void Write(const std::string& name, int keys, int rounds) {
    double bytes = 0;
    std::string value(kValueBytes, 'v');
    Time(name, keys * rounds, [&](int i) {
      for (size_t at = 0; at < kValueBytes / 2; ++at) value[at] = static_cast<char>(random_.Next());
      now_ += 1 << 16;
      bytes += static_cast<double>(layout_->Put(keys_[int64_t{i} * 7919 % keys], now_, value));
    });
    if (!name.empty()) rows_.emplace_back(name + ", log (bytes)", bytes / keys / rounds);
  }

  // The first pass fills the block cache.
  void Read(const std::string& name, int keys, Timestamp version) {
    for (const std::string& pass : {std::string(), name}) {
      Time(pass, 50'000, [&](int) { layout_->Get(keys_[random_.Uniform(keys)], version); });
    }
  }
  void Scan(const std::string& name, int keys) {
    for (const std::string& pass : {std::string(), name}) {
      Time(pass, 500, [&](int) { layout_->Scan(keys_[random_.Uniform(keys - kScanRows + 1)]); });
    }
  }

  Layout* const layout_;
  env::Random random_{1};
  std::vector<std::string> keys_;
  Timestamp now_ = Timestamp{1'800'000'000'000} << 18;
  Rows rows_;
};

template <typename SomeLayout>
Workload::Rows Measure(const std::string& path) {
  SomeLayout layout(path);
  return Workload(&layout).Run();
}

}  // namespace
}  // namespace flotilla::store::txn

int main(int argc, char** argv) {
  namespace txn = flotilla::store::txn;
  if (argc != 2) {
    std::fputs("usage: txn_layout_bench NEW_DIRECTORY\n", stderr);
    return 2;
  }
  const auto bare = txn::Measure<txn::BareKeyLayout>(argv[1]);
  const auto versioned = txn::Measure<txn::VersionedKeyLayout>(argv[1]);
  absl::PrintF("| | newest under E | all under E ~C |\n|---|--:|--:|\n");
  for (size_t i = 0; i < bare.size(); ++i) {
    absl::PrintF("| %s | %.1f | %.1f |\n", bare[i].first, bare[i].second, versioned[i].second);
  }
  return 0;
}
