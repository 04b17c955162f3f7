#include "common/engine/table_merger.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <atomic>
#include <map>
#include <thread>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/engine/space_reclaimer.h"
#include "common/env/posix_file_system.h"

namespace flotilla::engine {
namespace {

class TableMergerTest : public ::testing::Test {
 protected:
  static constexpr ColumnFamily kFamily = ColumnFamily::kWrite;

  TableMergerTest() {
    CHECK_OK(files_.RemoveAll(dir_));
    Open("none");
  }
  ~TableMergerTest() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(dir_));
  }

  void Open(const std::string& compression) {
    engine_.reset();
    RocksKvOptions options;
    options.compression = options.bottommost_compression = compression;
    options.table_file_bytes = 256 * kKiB;
    options.min_blob_bytes = 0;
    options.max_open_files = 200;
    engine_ = RocksKvEngine::Open(dir_, options).value();
    reclaimer_.emplace(engine_.get(), &clock_, kMiB, [this] { return room_; });
  }
  // Each key gets a table of its own.
  void Ingest(int first, int end, size_t bytes = 10'000) {
    for (int i = first; i < end; ++i) {
      const std::string key = absl::StrFormat("%04d", i);
      rows_[key] = key + std::string(bytes, 'v');
      const std::vector<SortedRows::value_type> rows = {{key, rows_[key]}};
      CHECK(engine_->db().WaitForCompact({}).ok());
      const std::string table = engine_->BuildTable(kFamily, rows).value();
      CHECK_OK(engine_->IngestTables(std::vector<Table>{{kFamily, table}}));
    }
  }
  size_t TablesAfter(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      clock_.Advance(TableMerger::kMinAge);
      while (reclaimer_->RunOnce()) {
      }
    }
    rocksdb::ColumnFamilyMetaData family;
    engine_->db().GetColumnFamilyMetaData(engine_->handle(kFamily), &family);
    return family.file_count;
  }
  void TearDown() override {
    Open("none");
    std::map<std::string, std::string> found;
    const auto it = engine_->NewIterator(kFamily);
    for (it->SeekToFirst(); it->Valid(); it->Next()) found.emplace(it->key(), it->value());
    EXPECT_TRUE(found == rows_);
  }

  const std::string dir_ = ::testing::TempDir() + "table_merger_test";
  env::PosixFileSystem files_;
  env::ManualClock clock_;
  uint64_t room_ = UINT64_MAX;
  std::map<std::string, std::string> rows_;
  std::unique_ptr<RocksKvEngine> engine_;
  std::optional<SpaceReclaimer> reclaimer_;
};

TEST_F(TableMergerTest, SmallTablesGrowToTheTargetSizeAlsoAfterARestart) {
  Ingest(0, 60);
  Open("none");
  EXPECT_EQ(TablesAfter(2), 3U);
  EXPECT_EQ(TablesAfter(5), 3U);
  Ingest(60, 70);
  EXPECT_EQ(TablesAfter(2), 4U);
}

TEST_F(TableMergerTest, TheGapThatALoadIsFillingStaysOpen) {
  Ingest(100, 105);
  for (int i = 0; i < 5; ++i) {
    Ingest(i, i + 1);
    EXPECT_EQ(TablesAfter(1), rows_.size());
  }
  EXPECT_EQ(TablesAfter(1), 1U);
}

TEST_F(TableMergerTest, MergesWaitForTheEndOfALoad) {
  for (int first = 0; first < 40; first += 10) {
    Ingest(first, first + 10);
    EXPECT_EQ(TablesAfter(1), rows_.size());
  }
  EXPECT_EQ(TablesAfter(1), 2U);
}

TEST_F(TableMergerTest, AnEndlessLoadLeavesMostOpenFilesToOtherTables) {
  for (int first = 0; first < 200; first += 10) {
    Ingest(first, first + 10, 100);
    EXPECT_LT(TablesAfter(1), 100U);
  }
}

TEST_F(TableMergerTest, LargeTablesAreNotRewrittenForTinyNeighbours) {
  Ingest(0, 4, 70'000);
  Ingest(4, 5, 50'000);
  Ingest(5, 9, 10);
  EXPECT_EQ(TablesAfter(3), 9U);
  Ingest(9, 12, 10);
  EXPECT_EQ(TablesAfter(3), 5U);
}

TEST_F(TableMergerTest, AMergeIsLimitedByItsUncompressedSize) {
  Open("zstd");
  Ingest(0, 16, 200'000);
  EXPECT_EQ(TablesAfter(5), 2U);
}

TEST_F(TableMergerTest, ItWaitsForDiskSpace) {
  Ingest(0, 10);
  room_ = 100'000;
  EXPECT_EQ(TablesAfter(3), 10U);
  room_ = kMiB;
  EXPECT_EQ(TablesAfter(1), 1U);
}

TEST_F(TableMergerTest, TablesThatArriveDuringMergesKeepTheirRows) {
  std::atomic<bool> is_done = false;
  std::thread load([&] {
    for (size_t i = 0; i < 150; ++i) {
      const auto key = static_cast<int>(i * 7 % 100);
      Ingest(key, key + 1, 10'000 + i);
    }
    is_done = true;
  });
  while (!is_done) TablesAfter(1);
  load.join();
  EXPECT_LT(TablesAfter(5), 30U);
}

}  // namespace
}  // namespace flotilla::engine
