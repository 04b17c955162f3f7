// Faults of RocksDB: those that cmake/rocksdb/patches correct (docs/internals/storage_engine.md),
// and those for which releases before 9.10 are refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdarg>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/engine/engine_version.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"
#include "tests/common/engine/held_merges.h"
#include "tests/support/await.h"

namespace flotilla::engine {
namespace {

// Notices when a manual flush waits for a write stall to end. Only RocksDB's info log shows that.
class StallWatchingEnv final : public rocksdb::EnvWrapper {
 public:
  StallWatchingEnv() : EnvWrapper(rocksdb::Env::Default()) {}
  bool flush_waits() const { return flush_waits_; }

  rocksdb::Status NewLogger(const std::string& /*path*/,
                            std::shared_ptr<rocksdb::Logger>* result) override {
    *result = std::make_shared<Watcher>(&flush_waits_);
    return rocksdb::Status::OK();
  }

 private:
  class Watcher final : public rocksdb::Logger {
   public:
    explicit Watcher(std::atomic<bool>* seen) : seen_(seen) {}
    size_t GetLogFileSize() const override { return 0; }
    using Logger::Logv;
    void Logv(const char* format, va_list /*arguments*/) override {
      if (std::string_view(format).find("waiting on stall conditions") != std::string_view::npos) {
        *seen_ = true;
      }
    }

   private:
    std::atomic<bool>* const seen_;
  };

  std::atomic<bool> flush_waits_{false};
};

class RocksPatchesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    CHECK_OK(files_.RemoveAll(root_));
    CHECK_OK(files_.CreateDir(root_));
    Open();
  }
  void TearDown() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(root_));
  }

  // Closes the engine first. That flushes nothing, like a crash.
  void Open(rocksdb::Env* env = nullptr) {
    engine_.reset();
    RocksKvOptions options;
    options.env = env;
    options.compression = "none";
    options.bottommost_compression = "none";
    engine_ = RocksKvEngine::Open(root_ + "/db", options).value();
  }

  static std::string KeyOf(int i) { return absl::StrFormat("%04d", i); }
  void PutKeys(int first, int end) {
    const auto batch = engine_->NewBatch();
    for (int i = first; i < end; ++i) {
      batch->Put(ColumnFamily::kDefault, KeyOf(i), std::string(100, 'v'));
    }
    CHECK_OK(engine_->Write(*batch));
  }
  // The engine's own DeleteRange would delete a few keys one by one.
  void DeleteKeys(int first, int end) {
    rocksdb::WriteOptions unlogged;
    unlogged.disableWAL = true;
    const rocksdb::Status status = engine_->db().DeleteRange(
        unlogged, engine_->handle(ColumnFamily::kDefault), KeyOf(first), KeyOf(end));
    CHECK(status.ok()) << status.ToString();
  }
  // Returns the path of the new table.
  std::string FlushTable() {
    CHECK_OK(engine_->Flush());
    std::vector<rocksdb::LiveFileMetaData> tables;
    engine_->db().GetLiveFilesMetaData(&tables);
    const auto newest = std::max_element(
        tables.begin(), tables.end(),
        [](const auto& a, const auto& b) { return a.file_number < b.file_number; });
    return newest->db_path + newest->name;
  }
  // Tables that overlap no others are moved to the last level, and keep their files.
  void Compact(const rocksdb::CompactRangeOptions& options = {}) {
    const rocksdb::Status status = engine_->db().CompactRange(options, nullptr, nullptr);
    CHECK(status.ok()) << status.ToString();
  }

  absl::Status IngestKey(const std::string& key) {
    const std::pair<std::string_view, std::string_view> row{key, "value"};
    const auto bytes = engine_->BuildTable(ColumnFamily::kDefault, {&row, 1});
    if (!bytes.ok()) return bytes.status();
    const Table table{ColumnFamily::kDefault, *bytes};
    return engine_->IngestTables({&table, 1});
  }
  std::vector<std::string> TablePaths() {
    CHECK(engine_->db().WaitForCompact({}).ok());
    std::vector<rocksdb::LiveFileMetaData> tables;
    engine_->db().GetLiveFilesMetaData(&tables);
    std::vector<std::string> paths;
    paths.reserve(tables.size());
    for (const auto& table : tables) paths.push_back(table.db_path + table.name);
    return paths;
  }

  void ExpectScansToReportDamageAt(const std::string& table, int offset) {
    engine_.reset();
    std::fstream file(table, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(offset) << "damage";
    file.close();
    ASSERT_TRUE(file.good()) << table;
    Open();
    const auto forward = engine_->NewIterator(ColumnFamily::kDefault);
    for (forward->SeekToFirst(); forward->Valid();) forward->Next();
    EXPECT_EQ(forward->status().code(), absl::StatusCode::kDataLoss);
    const auto backward = engine_->NewIterator(ColumnFamily::kDefault);
    for (backward->SeekToLast(); backward->Valid();) backward->Prev();
    EXPECT_EQ(backward->status().code(), absl::StatusCode::kDataLoss);
  }

  const std::string root_ = ::testing::TempDir() + "rocks_patches_test";
  env::PosixFileSystem files_;
  std::unique_ptr<RocksKvEngine> engine_;
};

TEST_F(RocksPatchesTest, ATableThatIsIngestedBesideASnapshotIsNotRewritten) {
  auto snapshot = engine_->NewSnapshot();
  ASSERT_TRUE(IngestKey("ingested").ok());
  const std::vector<std::string> before = TablePaths();
  PutKeys(0, 1);
  snapshot.reset();
  EXPECT_EQ(TablePaths(), before);
}

TEST_F(RocksPatchesTest, NoTableIsBuiltThatCouldStallWrites) {
  const HeldMerges held;
  int ingested = 0;
  // Each overlaps the one before it.
  while (IngestKey("key").ok()) ASSERT_LT(++ingested, 20);
  EXPECT_GT(ingested, 8);
  EXPECT_TRUE(absl::IsUnavailable(IngestKey("key")));
}

TEST_F(RocksPatchesTest, ASecondNameThatACrashLeftOfATableIsNotOverwritten) {
  ASSERT_TRUE(IngestKey("first").ok());
  std::filesystem::create_hard_link(TablePaths().at(0), root_ + "/db/ingesting-default");
  ASSERT_TRUE(IngestKey("second").ok());
  Open();
  EXPECT_EQ(engine_->Get(ColumnFamily::kDefault, "first").value(), "value");
}

// About the middle of a table of 1,000 keys.
constexpr int kMiddleOfTable = 55'000;

TEST_F(RocksPatchesTest, AScanReportsDamageWhereItEntersATable) {
  std::vector<std::string> tables;
  for (int first : {0, 10, 20}) {
    PutKeys(first, first + 10);
    tables.push_back(FlushTable());
    Compact();
  }
  ExpectScansToReportDamageAt(tables[1], 100);
}

TEST_F(RocksPatchesTest, AScanReportsDamageUnderADeletedRange) {
  PutKeys(0, 1000);
  // It keeps the deleted keys in the table.
  auto snapshot = engine_->NewSnapshot();
  DeleteKeys(100, 900);
  const std::string table = FlushTable();
  snapshot.reset();
  ExpectScansToReportDamageAt(table, kMiddleOfTable);
}

TEST_F(RocksPatchesTest, AScanKeepsAnErrorWhileItSeeksPastADeletedRange) {
  // From either side, a scan reaches this deleted key right after it fails to read the middle
  // block.
  PutKeys(500, 501);
  FlushTable();
  Compact();
  DeleteKeys(0, 1000);
  FlushTable();
  PutKeys(0, 1000);
  ExpectScansToReportDamageAt(FlushTable(), kMiddleOfTable);
}

TEST_F(RocksPatchesTest, TheFlushOfAManualCompactionSplitsNoBatch) {
  StallWatchingEnv watched;
  Open(&watched);
  const auto apply = [&](const std::string& index, bool commits) {
    const auto batch = engine_->NewBatch();
    batch->Put(ColumnFamily::kMeta, "applied", index);
    if (commits) batch->Put(ColumnFamily::kWrite, "invoice", "paid");
    CHECK_OK(engine_->Write(*batch));
  };
  HeldMerges merges;
  // One more table would slow writes down, so the compaction's flush waits.
  for (int i = 1; i < rocksdb::ColumnFamilyOptions().level0_slowdown_writes_trigger; ++i) {
    apply("flushed", false);
    CHECK_OK(engine_->Flush());
  }
  apply("before the commit", false);
  std::thread compaction([&] {
    const rocksdb::Status status =
        engine_->db().CompactRange({}, engine_->handle(ColumnFamily::kMeta), nullptr, nullptr);
    EXPECT_TRUE(status.ok()) << status.ToString();
  });
  EXPECT_TRUE(Await(std::chrono::minutes(1), [&] { return watched.flush_waits(); }));
  apply("with the commit", true);
  merges.Release();
  compaction.join();

  Open();
  EXPECT_EQ(engine_->Get(ColumnFamily::kMeta, "applied").value(), "with the commit");
  EXPECT_EQ(engine_->Get(ColumnFamily::kWrite, "invoice").value(), "paid");
}

TEST_F(RocksPatchesTest, ACompactionKeepsWhatWasIngestedBeforeTheFirstWrite) {
  PutKeys(0, 2);
  const TableFile file =
      engine_->ExportRange(*engine_->NewSnapshot(), ColumnFamily::kDefault, {}, root_ + "/export")
          .value();
  // The writes were not flushed, so the database is empty again.
  Open();
  CHECK_OK(engine_->IngestFiles({file}));
  const auto snapshot = engine_->NewSnapshot();
  ASSERT_EQ(engine_->db().GetLatestSequenceNumber(), 0);
  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  Compact(rewrite);
  EXPECT_EQ(engine_->Get(ColumnFamily::kDefault, KeyOf(1)).value(), std::string(100, 'v'));
}

TEST_F(RocksPatchesTest, AManifestAboveItsLimitIsReplacedOnlyIfThatShrinksIt) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.disable_auto_compactions = true;
  options.max_manifest_file_size = 4000;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, root_ + "/small", &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  const auto manifest = [&] {
    return env::ReadFile(files_, root_ + "/small/CURRENT", 100).value();
  };
  const auto add_table = [&] {
    for (const char letter : {'a', 'z'}) CHECK(db->Put({}, std::string(1000, letter), "v").ok());
    CHECK(db->Flush({}).ok());
  };
  const std::string first = manifest();
  for (int i = 0; i < 10; ++i) add_table();
  EXPECT_EQ(manifest(), first);
  ASSERT_TRUE(db->CompactRange({}, nullptr, nullptr).ok());
  add_table();
  EXPECT_NE(manifest(), first);
}

TEST(EngineVersionTest, NamesTheReleaseAndWhereTheLibraryIsFrom) {
  EXPECT_THAT(EngineVersion(),
              testing::MatchesRegex(absl::StrFormat(
                  R"(RocksDB %d\.%d\.%d \((built in, [0-9]+ patches|system library)\))",
                  ROCKSDB_MAJOR, ROCKSDB_MINOR, ROCKSDB_PATCH)));
}

}  // namespace
}  // namespace flotilla::engine
