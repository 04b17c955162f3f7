// Reads that may use only memory, on RocksDB.
#include "common/engine/read_attempt.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>

#include "common/base/check.h"
#include "common/base/file_descriptor.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"

namespace flotilla::engine {
namespace {

using Reach = ReadAttempt::Reach;

class ReadAttemptTest : public ::testing::Test {
 protected:
  ReadAttemptTest() {
    std::filesystem::remove_all(root_);
    options_.meta_cache_bytes = 4 * kMiB;
    Reopen();
  }
  ~ReadAttemptTest() override {
    engine_.reset();
    std::filesystem::remove_all(root_);
  }

  void Reopen() {
    engine_.reset();
    engine_ = RocksKvEngine::Open(root_, options_).value();
  }
  void Put(const std::string& key, const std::string& value,
           ColumnFamily cf = ColumnFamily::kDefault) {
    const auto batch = engine_->NewBatch();
    batch->Put(cf, key, value);
    CHECK_OK(engine_->Write(*batch));
  }
  // The value, "absent" or "failed".
  std::string Try(const std::string& key, Reach reach = Reach::kMemory,
                  ColumnFamily cf = ColumnFamily::kDefault) {
    const ReadAttempt attempt(reach, kMiB);
    const auto value = engine_->Get(cf, key);
    EXPECT_EQ(value.ok(), !attempt.has_failed());
    return value.ok() ? value->value_or("absent") : "failed";
  }

  const std::string root_ = ::testing::TempDir() + "read_attempt_test";
  RocksKvOptions options_;
  std::unique_ptr<RocksKvEngine> engine_;
};

TEST_F(ReadAttemptTest, AKeyInATableIsInMemoryOnceItWasRead) {
  Put("k", "v");
  EXPECT_EQ(Try("k"), "v");
  CHECK_OK(engine_->Flush());
  EXPECT_EQ(Try("k"), "failed");
  EXPECT_EQ(Try("z"), "absent");
  EXPECT_EQ(Try("k", Reach::kDisk), "v");
  EXPECT_EQ(Try("k"), "v");
}

TEST_F(ReadAttemptTest, ATableThatIsNotOpenGivesNoEmptyValue) {
  options_.max_open_files = 20;
  Reopen();
  CHECK(engine_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
  for (int i = 0; i < 30; ++i) {
    Put("k" + std::to_string(i), "v");
    CHECK_OK(engine_->Flush());
  }
  for (int i = 0; i < 30; ++i) EXPECT_EQ(Try("k" + std::to_string(i)), "failed") << i;

  for (const auto& entry : std::filesystem::directory_iterator(root_)) {
    const int file = open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
    posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    close(file);
  }
  ::testing::internal::CaptureStderr();
  const ReadAttempt attempt(Reach::kMemory);
  engine_->ApproximateBytes({});
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "") << "a miss is no fault of the disk";
}

TEST_F(ReadAttemptTest, ABlobIsNeverInMemoryAndALargeValueIsNotCopied) {
  const std::string blob(options_.min_blob_bytes, 'b');
  Put("blob", blob);
  CHECK_OK(engine_->Flush());
  EXPECT_EQ(Try("blob", Reach::kDisk), blob);
  EXPECT_EQ(Try("blob"), "failed");
  Put("large", std::string(kMiB + 1, 'l'));
  EXPECT_EQ(Try("large"), "failed");
}

TEST_F(ReadAttemptTest, AScanDoesNotPassATableThatItCannotRead) {
  Put("b", "flushed");
  CHECK_OK(engine_->Flush());
  Put("a", "new");
  Put("c", "new");
  const ReadAttempt attempt(Reach::kMemory);
  const auto it = engine_->NewIterator(ColumnFamily::kDefault);
  for (it->SeekToFirst(); it->Valid(); it->Next()) EXPECT_EQ(it->key(), "a");
  EXPECT_FALSE(it->status().ok());
  EXPECT_TRUE(attempt.has_failed());
}

// Raft workers read them.
TEST_F(ReadAttemptTest, MetadataAreAlwaysInMemory) {
  const auto expect_in_memory = [this](const char* when) {
    EXPECT_EQ(Try("a", Reach::kMemory, ColumnFamily::kMeta), "1") << when;
  };
  Put("a", "1", ColumnFamily::kMeta);
  Put("z", "1", ColumnFamily::kMeta);
  CHECK_OK(engine_->Flush());
  expect_in_memory("after a flush");
  Put("m", "1", ColumnFamily::kMeta);
  CHECK_OK(engine_->Flush());
  CHECK(
      engine_->db().CompactRange({}, engine_->handle(ColumnFamily::kMeta), nullptr, nullptr).ok());
  expect_in_memory("after a compaction");
  Reopen();
  expect_in_memory("after a restart");
}

// Whether the page cache has the data is the kernel's choice, so either outcome is right.
TEST_F(ReadAttemptTest, AMissOfThePageCacheNeitherWaitsNorGivesAnOlderValue) {
  struct NoWaits final : DiskWait::Listener {
    void OnWaitBegun(bool /*is_large*/) override { ADD_FAILURE(); }
    void OnWaitEnded() override {}
  } no_waits;
  options_.max_open_files = 20;
  Reopen();
  CHECK(engine_->db().SetOptions({{"disable_auto_compactions", "true"}}).ok());
  const auto key = [](int i) { return "k" + std::to_string(i); };
  constexpr int kTables = 30;
  for (int i = 0; i < kTables; ++i) {
    Put(key(i), "new");
    Put(key(i + 1), "old");
    CHECK_OK(engine_->Flush());
  }
  for (const auto& entry : std::filesystem::directory_iterator(root_)) {
    const FileDescriptor file(open(entry.path().c_str(), O_RDONLY | O_CLOEXEC));
    posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  }
  int misses = 0;
  for (int i = 0; i < kTables; ++i) {
    {
      const DiskWait::Watch watch(&no_waits);
      const ReadAttempt attempt(Reach::kPageCache);
      const auto value = engine_->Get(ColumnFamily::kDefault, key(i));
      EXPECT_TRUE(attempt.has_missed() || (value.ok() && *value == "new")) << i;
      misses += attempt.has_missed() ? 1 : 0;
    }
    EXPECT_EQ(Try(key(i), Reach::kDisk), "new") << i;
  }
  EXPECT_GT(misses, 0) << "a table that is not open is always a miss";
}

TEST_F(ReadAttemptTest, AReadOfTheDiskIsReportedAsAWait) {
  struct Waits final : DiskWait::Listener {
    void OnWaitBegun(bool is_large) override { ++(is_large ? large : small); }
    void OnWaitEnded() override { ++ended; }
    int small = 0, large = 0, ended = 0;
  } waits;
  // The end of the file is known only after a read that may wait, whatever the page cache holds.
  Put("k", "v");
  CHECK_OK(engine_->Flush());
  for (const auto& file : std::filesystem::directory_iterator(root_)) {
    if (file.path().extension() == ".sst") std::filesystem::resize_file(file, 1);
  }
  const DiskWait::Watch watch(&waits);
  EXPECT_TRUE(absl::IsDataLoss(engine_->Get(ColumnFamily::kDefault, "k").status()));
  EXPECT_GE(waits.small, 1);
  EXPECT_EQ(waits.ended, waits.small);
  EXPECT_EQ(waits.large, 0);
}

}  // namespace
}  // namespace flotilla::engine
