// The format and the options of new tables.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/engine/options_updater.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/engine/rocks_verify.h"
#include "common/env/posix_file_system.h"

namespace flotilla::engine {
namespace {

class RocksTableFormatTest : public ::testing::Test {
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

  void Open() {
    engine_.reset();
    RocksKvOptions options;
    options.compression = "none";
    engine_ = RocksKvEngine::Open(root_ + "/db", options).value();
  }

  // Returns the new table. Each value is larger than a block, so both blocks have the same size.
  DataFile FlushTable(ColumnFamily cf = ColumnFamily::kDefault) {
    const auto batch = engine_->NewBatch();
    batch->Put(cf, "a", std::string(20'000, 'a'));
    batch->Put(cf, "b", std::string(20'000, 'b'));
    CHECK_OK(engine_->Write(*batch));
    CHECK_OK(engine_->Flush());
    std::vector<DataFile> tables;
    ListDataFiles(engine_->db(), engine_->handle(cf), tables);
    return std::ranges::max(tables, {}, &DataFile::number);
  }
  std::string PathOf(const DataFile& table) const { return root_ + "/db/" + table.Name(); }
  std::string Export() {
    const auto snapshot = engine_->NewSnapshot();
    return engine_->ExportRange(*snapshot, ColumnFamily::kDefault, {}, root_ + "/export")->path;
  }

  // A table ends with its format (4 bytes) and a magic number (8).
  int FormatOf(const std::string& path) const {
    const std::string table = env::ReadFile(files_, path, kMiB).value();
    return table[table.size() - 12];
  }

  // As a disk does that returns the second block for the address of the first.
  void MisplaceBlock(const DataFile& table) {
    engine_.reset();
    const std::string bytes = env::ReadFile(files_, PathOf(table), kMiB).value();
    const size_t block_bytes = bytes.find("bbbb") - bytes.find("aaaa");
    std::fstream(PathOf(table), std::ios::in | std::ios::out | std::ios::binary)
        << bytes.substr(block_bytes, block_bytes);
    Open();
  }
  absl::Status Scrub(const DataFile& table) {
    return VerifyDataFile(engine_->db(), table, [](uint64_t) { return true; });
  }

  const std::string root_ = ::testing::TempDir() + "rocks_table_format_test";
  env::PosixFileSystem files_;
  std::unique_ptr<RocksKvEngine> engine_;
};

TEST_F(RocksTableFormatTest, Format6IsWrittenAndExported) {
  for (int cf = 0; cf < kColumnFamilyCount; ++cf) {
    const DataFile table = FlushTable(static_cast<ColumnFamily>(cf));
    EXPECT_EQ(FormatOf(PathOf(table)), 6);
    EXPECT_EQ(Scrub(table), absl::OkStatus());
  }
  EXPECT_EQ(FormatOf(Export()), 6);
}

TEST_F(RocksTableFormatTest, Format5IsRead) {
  ASSERT_TRUE(engine_->db().SetOptions({{"block_based_table_factory", "{format_version=5}"}}).ok());
  const DataFile table = FlushTable();
  ASSERT_EQ(FormatOf(PathOf(table)), 5);
  Open();
  EXPECT_EQ(engine_->Get(ColumnFamily::kDefault, "a").value(), std::string(20'000, 'a'));
  EXPECT_EQ(Scrub(table), absl::OkStatus());
}

TEST_F(RocksTableFormatTest, TablesGetPartitionsOnceTheDataAreLarge) {
  RocksKvOptions options;
  options.has_partitions = false;
  engine_.reset();
  engine_ = RocksKvEngine::Open(root_ + "/db", options).value();
  const auto count_partitioned = [this] {
    rocksdb::TablePropertiesCollection tables;
    CHECK(engine_->db().GetPropertiesOfAllTables(&tables).ok());
    return std::ranges::count_if(tables,
                                 [](const auto& one) { return one.second->index_partitions > 0; });
  };
  FlushTable();
  env::ManualClock clock;
  OptionsUpdater updater(engine_.get(), &clock, engine_->DiskBytes());
  for (const int expected : {0, 1}) {
    clock.Advance(std::chrono::seconds(1));
    updater.RunOnce();
    EXPECT_EQ(Scrub(FlushTable()), absl::OkStatus());
    EXPECT_EQ(count_partitioned(), expected);
  }
}

TEST_F(RocksTableFormatTest, AnOlderReleaseIsRefusedWithTheRemedy) {
  engine_.reset();
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : {"default", "lock", "write", "meta"}) {
    families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  }
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  EXPECT_THAT(rocksdb::DB::Open({}, root_ + "/db", families, &handles, &db).ToString(),
              testing::HasSubstr("start release 0.4.0 or later"));
}

TEST_F(RocksTableFormatTest, Format6DetectsABlockFromTheWrongAddress) {
  const DataFile table = FlushTable();
  MisplaceBlock(table);
  EXPECT_EQ(engine_->Get(ColumnFamily::kDefault, "a").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(Scrub(table).code(), absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace flotilla::engine
