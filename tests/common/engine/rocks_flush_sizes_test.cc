#include "common/engine/rocks_flush_sizes.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <atomic>
#include <memory>
#include <string>

#include "common/base/check.h"
#include "common/engine/compaction_reserve.h"
#include "common/env/posix_file_system.h"
#include "tests/common/engine/failing_env.h"

namespace flotilla::engine {
namespace {

class RocksFlushSizesTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kSmallest = 256 * kKiB;
  static constexpr uint64_t kLargest = kMiB;
  static constexpr uint64_t kFirstLevel = 512 * kKiB;

  void SetUp() override {
    CHECK_OK(files_.RemoveAll(path_));
    RocksKvOptions options;
    options.compression = options.bottommost_compression = "none";
    options.memtable_bytes = kSmallest;
    options.max_memtable_bytes = kLargest;
    options.first_level_bytes = kFirstLevel;
    options.env = disk_.env();
    options.keep_free_bytes = 1;
    options.free_space = [this] { ++requests_for_space_; };
    engine_ = RocksKvEngine::Open(path_, options).value();
  }
  void TearDown() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(path_));
  }

  void Flush(const std::string& prefix, uint64_t bytes, uint64_t value_bytes = kKiB) {
    const auto batch = engine_->NewBatch();
    for (uint64_t i = 0; i < bytes / value_bytes; ++i) {
      batch->Put(ColumnFamily::kDefault, prefix + std::to_string(i), std::string(value_bytes, 'v'));
    }
    CHECK_OK(engine_->Write(*batch));
    CHECK_OK(engine_->Flush());
    // Listeners may run after Flush has returned.
    CHECK(engine_->db().WaitForCompact({}).ok());
    CHECK_OK(engine_->FitSizes());
  }
  uint64_t MemtableBytes() const { return engine_->db().GetOptions().write_buffer_size; }
  uint64_t LevelBytes() const { return engine_->db().GetOptions().max_bytes_for_level_base; }

  env::PosixFileSystem files_;
  const std::string path_ = ::testing::TempDir() + "rocks_flush_sizes_test";
  FailingEnv disk_;
  std::atomic<int> requests_for_space_{0};
  std::unique_ptr<RocksKvEngine> engine_;
};

TEST_F(RocksFlushSizesTest, MemtablesGrowAndShrinkWithTheData) {
  Flush("a", 3 * kMiB);
  EXPECT_EQ(MemtableBytes(), 2 * kSmallest);
  Flush("b", 9 * kMiB);
  EXPECT_EQ(MemtableBytes(), kLargest);
  EXPECT_EQ(engine_->flush_state().preferred_bytes, kLargest);
  EXPECT_EQ(engine_->flush_state().completed, 2);

  const auto batch = engine_->NewBatch();
  batch->DeleteRange(ColumnFamily::kDefault, {"a", "c"});
  CHECK_OK(engine_->Write(*batch));
  ASSERT_TRUE(engine_->db().CompactRange({}, nullptr, nullptr).ok());
  Flush("c", kKiB);
  EXPECT_EQ(MemtableBytes(), kSmallest);
  EXPECT_EQ(LevelBytes(), kFirstLevel);
  EXPECT_EQ(engine_->flush_state().preferred_bytes, 0);
}

TEST_F(RocksFlushSizesTest, OverwritesAndBlobsDoNotCount) {
  ASSERT_TRUE(engine_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
  for (int i = 0; i < 5; ++i) Flush("a", kMiB);
  Flush("b", 8 * kMiB, 64 * kKiB);
  EXPECT_EQ(MemtableBytes(), kSmallest);
  EXPECT_EQ(engine_->flush_state().preferred_bytes, 0);
}

TEST_F(RocksFlushSizesTest, TheFirstLevelFollowsTheFlushesAndNotTheMemtable) {
  Flush("a", 12 * kMiB);
  for (unsigned i = 0; i < kLevel0Tables; ++i) Flush("b", 800 * kKiB);
  EXPECT_EQ(LevelBytes(), 8 * kMiB);
  for (unsigned i = 0; i < kLevel0Tables; ++i) Flush("b", 100 * kKiB);
  EXPECT_EQ(LevelBytes(), kMiB);
  EXPECT_EQ(MemtableBytes(), kLargest);
}

TEST_F(RocksFlushSizesTest, OnAFullDiskAFlushAsksForSpaceAndTheFirstLevelShrinks) {
  Flush("a", 12 * kMiB);
  ASSERT_GT(LevelBytes(), kFirstLevel);
  EXPECT_EQ(requests_for_space_, 0);
  disk_.Fail(FileOperation::kCreate, "no file", FileFault::kNoSpace);  // Nothing is free.
  CHECK_OK(engine_->FitSizes());
  EXPECT_EQ(LevelBytes(), kFirstLevel);

  ASSERT_TRUE(engine_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
  Flush("b", kKiB);
  EXPECT_GT(requests_for_space_, 0);
}

TEST_F(RocksFlushSizesTest, TheRoomForLevel0CoversItAndTheLevelBelow) {
  EXPECT_EQ(RoomForLevel0(*engine_), 0);
  ASSERT_TRUE(engine_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
  const auto mib = [this] { return RoomForLevel0(*engine_) / kMiB; };
  Flush("a", 10 * kMiB);
  EXPECT_EQ(mib(), 10 + 10);
  const std::string huge = std::to_string(kGiB);
  ASSERT_TRUE(engine_->db().SetOptions({{"max_bytes_for_level_base", huge}}).ok());
  ASSERT_TRUE(engine_->db().CompactRange({}, nullptr, nullptr).ok());
  EXPECT_EQ(mib(), 0 + 10);
  Flush("a", 2 * kMiB);
  EXPECT_EQ(mib(), 2 + 10);
}

}  // namespace
}  // namespace flotilla::engine
