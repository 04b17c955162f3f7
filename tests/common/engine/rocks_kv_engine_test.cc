// What only the engine on RocksDB does.
#include "common/engine/rocks_kv_engine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "common/base/check.h"
#include "common/base/units.h"
#include "common/engine/rocks_garbage.h"
#include "common/engine/rocks_options.h"
#include "common/engine/space_reclaimer.h"
#include "common/env/clock.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"

namespace flotilla::engine {
namespace {

using ::testing::HasSubstr;

class RocksKvEngineTest : public ::testing::Test {
 protected:
  void SetUp() override {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    CHECK_OK(files_.RemoveAll(root_));
    CHECK_OK(files_.CreateDir(root_));
  }
  void TearDown() override { CHECK_OK(files_.RemoveAll(root_)); }

  const std::string root_ = ::testing::TempDir() + "rocks_kv_engine_test";
  env::PosixFileSystem files_;
};

// 64 incompressible values of 64 KiB, in tables of 1 MiB or in blob files. Their space must be
// freed without further writes.
class RocksGarbageTest : public RocksKvEngineTest {
 protected:
  static constexpr int kKeys = 64;
  static constexpr uint64_t kValueBytes = 64 * kKiB;

  static RocksKvOptions Options() {
    RocksKvOptions options;
    options.garbage_bytes = 1 * kMiB;
    options.table_file_bytes = 1 * kMiB;
    options.min_blob_bytes = 0;
    return options;
  }
  static RocksKvOptions WithBlobs() {
    RocksKvOptions options = Options();
    options.min_blob_bytes = 4 * kKiB;
    return options;
  }
  static std::string Key(int i) { return "key " + std::to_string(100 + i); }

  void Fill(RocksKvEngine& engine) {
    env::Random random(7);
    for (int i = 0; i < kKeys; ++i) {
      std::string value(kValueBytes, '\0');
      for (char& byte : value) byte = static_cast<char>(random.Uniform(256));
      const auto batch = engine.NewBatch();
      batch->Put(ColumnFamily::kDefault, Key(i), value);
      CHECK_OK(engine.Write(*batch));
    }
    CHECK_OK(engine.Flush());
    ASSERT_GE(engine.DiskBytes(), kKeys * kValueBytes);
  }
  static void DeleteRange(RocksKvEngine& engine, int start, int end) {
    const auto batch = engine.NewBatch();
    batch->DeleteRange(ColumnFamily::kDefault, {Key(start), Key(end)});
    CHECK_OK(engine.Write(*batch));
  }
  // With `reclaimer` running, if there is one.
  static bool ShrinksTo(const RocksKvEngine& engine, uint64_t bytes,
                        SpaceReclaimer* reclaimer = nullptr, env::ManualClock* clock = nullptr) {
    const env::SystemClock real;
    const env::Instant until = real.Now() + std::chrono::seconds(60);
    while (engine.DiskBytes() > bytes && real.Now() < until) {
      if (reclaimer == nullptr) {
        std::this_thread::yield();
      } else if (!reclaimer->RunOnce()) {
        clock->Advance(std::chrono::seconds(60));
      }
    }
    return engine.DiskBytes() <= bytes;
  }
  static uint64_t BlobFiles(const RocksKvEngine& engine) {
    uint64_t files = 0;
    CHECK(engine.db().GetIntProperty(engine.handle(ColumnFamily::kDefault),
                                     rocksdb::DB::Properties::kNumBlobFiles, &files));
    return files;
  }
};

TEST_F(RocksGarbageTest, TheSpaceOfADeletedRangeComesBack) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", Options()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  DeleteRange(*engine, 0, kKeys - 4);
  EXPECT_TRUE(ShrinksTo(*engine, 6 * kValueBytes)) << engine->DiskBytes();
  EXPECT_FALSE(engine->Get(ColumnFamily::kDefault, Key(0)).value().has_value());
  EXPECT_TRUE(engine->Get(ColumnFamily::kDefault, Key(kKeys - 1)).value().has_value());
}

TEST_F(RocksGarbageTest, TheSpaceOfDeletedKeysComesBack) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", Options()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  for (int i = 0; i < kKeys; ++i) {
    const auto batch = engine->NewBatch();
    batch->Delete(ColumnFamily::kDefault, Key(i));
    CHECK_OK(engine->Write(*batch));
  }
  // What is less than `garbage_bytes` may stay.
  EXPECT_TRUE(ShrinksTo(*engine, Options().garbage_bytes)) << engine->DiskBytes();
}

// All of them make less garbage than is worth a flush at once.
TEST_F(RocksGarbageTest, TheSpaceOfSmallValuesComesBackOnceNoDeletionsFollow) {
  constexpr int kSmallKeys = 20'000;
  RocksKvOptions options = Options();
  options.garbage_bytes = 4 * kMiB;
  const auto engine = RocksKvEngine::Open(root_ + "/db", options).value();
  const auto key = [](int i) { return Key(1'000'000 + i); };
  const auto batch = engine->NewBatch();
  env::Random random(7);
  for (int i = 0; i < kSmallKeys; ++i) {
    std::string value(128, '\0');
    for (char& byte : value) byte = static_cast<char>(random.Uniform(256));
    batch->Put(ColumnFamily::kDefault, key(i), value);
  }
  CHECK_OK(engine->Write(*batch));
  CHECK_OK(engine->Flush());
  const uint64_t full = engine->DiskBytes();
  ASSERT_LT(full, options.garbage_bytes);

  env::ManualClock clock;
  SpaceReclaimer reclaimer(engine.get(), &clock, options.garbage_bytes);
  batch->Clear();
  for (int i = 0; i < kSmallKeys; i += 2) batch->Delete(ColumnFamily::kDefault, key(i));
  CHECK_OK(engine->Write(*batch));
  EXPECT_TRUE(ShrinksTo(*engine, full * 55 / 100, &reclaimer, &clock)) << engine->DiskBytes();
  DeleteRange(*engine, 1'000'000, 1'000'000 + kSmallKeys);
  EXPECT_TRUE(ShrinksTo(*engine, full / 100, &reclaimer, &clock)) << engine->DiskBytes();
}

TEST_F(RocksGarbageTest, ALittleGarbageCausesNoFlush) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", Options()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  DeleteRange(*engine, 0, 4);
  EXPECT_GT(engine->UnflushedBytes(), 0);
}

TEST_F(RocksGarbageTest, ManyDeletedRangesCauseAFlush) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", Options()).value();
  const auto batch = engine->NewBatch();
  for (int i = 0; i < 100; ++i) batch->Put(ColumnFamily::kDefault, "key 100" + Key(i), "v");
  CHECK_OK(engine->Write(*batch));
  std::atomic<int> flushes{0};
  engine->SetFlushListener([&] { ++flushes; });
  for (uint64_t i = 0; i < RocksGarbage::kMaxUnflushedRanges; ++i) {
    EXPECT_EQ(flushes, 0);
    DeleteRange(*engine, 0, 1);
  }
  const env::SystemClock clock;
  const env::Instant until = clock.Now() + std::chrono::seconds(60);
  while (flushes == 0 && clock.Now() < until) std::this_thread::yield();
  EXPECT_GT(flushes, 0);
}

TEST_F(RocksGarbageTest, BlobFilesOfADeletedRangeGo) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  EXPECT_GT(BlobFiles(*engine), 1);
  DeleteRange(*engine, 0, kKeys);
  EXPECT_TRUE(ShrinksTo(*engine, kValueBytes)) << engine->DiskBytes();
  EXPECT_EQ(BlobFiles(*engine), 0);
}

TEST_F(RocksGarbageTest, LiveValuesLeaveBlobFilesThatAreMostlyGarbage) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  const std::string kept = engine->Get(ColumnFamily::kDefault, Key(0)).value().value();
  for (int i = 0; i < kKeys; ++i) {
    if (i % 4 != 0) DeleteRange(*engine, i, i + 1);
  }
  CHECK_OK(engine->Flush());
  env::ManualClock clock;
  SpaceReclaimer reclaimer(engine.get(), &clock, Options().garbage_bytes);
  // The garbage that is not worth it may stay.
  constexpr uint64_t kLive = kKeys / 4 * kValueBytes;
  EXPECT_TRUE(ShrinksTo(*engine, kLive * 13 / 10 + Options().garbage_bytes, &reclaimer, &clock))
      << engine->DiskBytes();
  EXPECT_EQ(engine->Get(ColumnFamily::kDefault, Key(0)).value(), kept);
  reclaimer.Stop();
  EXPECT_FALSE(reclaimer.RunOnce());
}

TEST_F(RocksGarbageTest, LiveValuesStayWhereTheDiskHasNoRoomForThemTwice) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  for (int i = 0; i < kKeys; i += 3) DeleteRange(*engine, i, i + 1);
  // So that the garbage is known.
  ASSERT_TRUE(
      engine->db().CompactRange({}, engine->handle(ColumnFamily::kDefault), nullptr, nullptr).ok());
  uint64_t room = 0;
  env::ManualClock clock;
  SpaceReclaimer reclaimer(engine.get(), &clock, Options().garbage_bytes, [&] { return room; });
  EXPECT_FALSE(reclaimer.RunOnce());
  room = 2 * kMiB;
  clock.Advance(std::chrono::seconds(60));
  EXPECT_TRUE(reclaimer.RunOnce());
}

TEST_F(RocksGarbageTest, EstimatesCountLargeValuesAsTheyWereWritten) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  const auto batch = engine->NewBatch();
  for (int i = 0; i < 10; ++i) {
    batch->Put(ColumnFamily::kDefault, Key(i), std::string(1'000'000, 'v'));
  }
  CHECK_OK(engine->Write(*batch));
  CHECK_OK(engine->Flush());
  env::ManualClock clock;
  SpaceReclaimer(engine.get(), &clock, Options().garbage_bytes).RunOnce();
  EXPECT_LT(engine->DiskBytes(), 100'000);
  EXPECT_GT(engine->ApproximateBytes({}), 9'000'000);
  EXPECT_LT(engine->ApproximateBytes({}), 11'000'000);
}

TEST_F(RocksGarbageTest, WithoutTheOptionBlobFilesAreReadAndDeleted) {
  std::string value;
  {
    const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
    ASSERT_NO_FATAL_FAILURE(Fill(*engine));
    value = engine->Get(ColumnFamily::kDefault, Key(3)).value().value();
  }
  const auto engine = RocksKvEngine::Open(root_ + "/db", Options()).value();
  EXPECT_GT(BlobFiles(*engine), 0);
  EXPECT_EQ(engine->Get(ColumnFamily::kDefault, Key(3)).value(), value);
  DeleteRange(*engine, 0, kKeys);
  EXPECT_TRUE(ShrinksTo(*engine, kValueBytes)) << engine->DiskBytes();
  EXPECT_EQ(BlobFiles(*engine), 0);
}

// Release 0.1.0 had the same options, and neither marks nor blob files.
TEST_F(RocksGarbageTest, DeletionsOfRelease010AreMerged) {
  {
    const RocksKvOptions options = Options();
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    for (const char* name : {"default", "lock", "write", "meta"}) {
      families.emplace_back(name, MakeColumnFamilyOptions(options));
    }
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(
        rocksdb::DB::Open(MakeDbOptions(options), root_ + "/db", families, &handles, &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    rocksdb::WriteOptions unlogged;
    unlogged.disableWAL = true;
    env::Random random(7);
    for (int i = 0; i < kKeys; ++i) {
      std::string value(kValueBytes, '\0');
      for (char& byte : value) byte = static_cast<char>(random.Uniform(256));
      ASSERT_TRUE(db->Put(unlogged, handles[0], Key(i), value).ok());
    }
    ASSERT_TRUE(db->Flush({}, handles).ok());
    ASSERT_TRUE(db->DeleteRange(unlogged, handles[0], Key(0), Key(kKeys)).ok());
    ASSERT_TRUE(db->Flush({}, handles).ok());
    for (rocksdb::ColumnFamilyHandle* handle : handles) db->DestroyColumnFamilyHandle(handle);
  }
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  EXPECT_GE(engine->DiskBytes(), kKeys * kValueBytes);
  env::ManualClock clock;
  SpaceReclaimer reclaimer(engine.get(), &clock, Options().garbage_bytes);
  EXPECT_TRUE(ShrinksTo(*engine, kValueBytes, &reclaimer, &clock)) << engine->DiskBytes();
}

TEST_F(RocksGarbageTest, LargeValuesThatWereTakenInGoToBlobFilesWithTheNextMerge) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", WithBlobs()).value();
  ASSERT_NO_FATAL_FAILURE(Fill(*engine));
  const std::string value = engine->Get(ColumnFamily::kDefault, Key(1)).value().value();
  const TableFile table = engine
                              ->ExportRange(*engine->NewSnapshot(), ColumnFamily::kDefault,
                                            {Key(0), Key(8)}, root_ + "/table")
                              .value();
  EXPECT_GE(table.size_bytes, 8 * kValueBytes);
  DeleteRange(*engine, 0, kKeys);
  CHECK_OK(engine->IngestFiles({table}));
  EXPECT_TRUE(ShrinksTo(*engine, 10 * kValueBytes)) << engine->DiskBytes();
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE(engine->db()
                  .CompactRange(all, engine->handle(ColumnFamily::kDefault), nullptr, nullptr)
                  .ok());
  EXPECT_GT(BlobFiles(*engine), 0);
  EXPECT_EQ(engine->Get(ColumnFamily::kDefault, Key(1)).value(), value);
}

TEST_F(RocksKvEngineTest, ManyDeletedKeysAreNotPassedOneByOneToDeleteTheirRange) {
  const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
  const auto batch = engine->NewBatch();
  const auto delete_keys = [&](int first, int end) {
    batch->Clear();
    for (int i = first; i < end; ++i) {
      batch->Delete(ColumnFamily::kDefault, "key " + std::to_string(i));
    }
    CHECK_OK(engine->Write(*batch));
    batch->Clear();
    batch->DeleteRange(ColumnFamily::kDefault, {"key", "kez"});
  };
  delete_keys(0, 100);
  EXPECT_TRUE(batch->empty()) << "there is no key";
  delete_keys(100, 5000);
  EXPECT_FALSE(batch->empty()) << "whether there is one was not found out";
}

TEST_F(RocksKvEngineTest, ASecondOpenIsRefused) {
  const auto first = RocksKvEngine::Open(root_ + "/db", {});
  ASSERT_TRUE(first.ok()) << first.status();
  const auto second = RocksKvEngine::Open(root_ + "/db", {});
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(second.status().ToString(), HasSubstr(root_));
}

TEST_F(RocksKvEngineTest, OpeningADamagedDatabaseIsAnError) {
  {
    const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
    const auto batch = engine->NewBatch();
    batch->Put(ColumnFamily::kDefault, "k", "v");
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
  }
  const std::vector<std::string> names = files_.List(root_ + "/db").value();
  for (const std::string& name : names) {
    if (name.starts_with("MANIFEST")) {
      CHECK_OK(env::WriteFileAtomically(files_, root_ + "/db/" + name, "nonsense"));
    }
  }
  EXPECT_FALSE(RocksKvEngine::Open(root_ + "/db", {}).ok());
}

TEST_F(RocksKvEngineTest, ADamagedBlockIsDataLossWhenItIsRead) {
  {
    const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
    const auto batch = engine->NewBatch();
    for (int i = 0; i < 1000; ++i) {
      batch->Put(ColumnFamily::kDefault, "k" + std::to_string(i), std::string(100, 'v'));
    }
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
  }
  const std::vector<std::string> names = files_.List(root_ + "/db").value();
  for (const std::string& name : names) {
    if (!name.ends_with(".sst")) continue;
    std::string data = env::ReadFile(files_, root_ + "/db/" + name, UINT64_MAX).value();
    data[10] ^= 1;
    CHECK_OK(env::WriteFileAtomically(files_, root_ + "/db/" + name, data));
  }
  const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
  EXPECT_EQ(engine->Get(ColumnFamily::kDefault, "k0").status().code(), absl::StatusCode::kDataLoss);
  const auto it = engine->NewIterator(ColumnFamily::kDefault);
  it->SeekToFirst();
  EXPECT_FALSE(it->Valid());
  EXPECT_EQ(it->status().code(), absl::StatusCode::kDataLoss);
}

using RocksKvEngineDeathTest = RocksKvEngineTest;

TEST_F(RocksKvEngineDeathTest, AFlushThatFailsStopsTheProcess) {
  EXPECT_DEATH(
      {
        const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
        const auto batch = engine->NewBatch();
        batch->Put(ColumnFamily::kDefault, "k", "v");
        CHECK_OK(engine->Write(*batch));
        // A removal would race with RocksDB's own, which deletes obsolete files in the background.
        CHECK_OK(files_.Rename(root_ + "/db", root_ + "/gone"));
        (void)engine->Flush();
      },
      "the disk cannot be trusted; stopping");
}

TEST_F(RocksKvEngineDeathTest, AKeyThatIsTooLongIsAProgrammersError) {
  EXPECT_DEATH(
      {
        const auto engine = RocksKvEngine::Open(root_ + "/db", {}).value();
        engine->NewBatch()->Put(ColumnFamily::kDefault, std::string(kMaxKeyBytes + 1, 'k'), "v");
      },
      "kMaxKeyBytes");
}

}  // namespace
}  // namespace flotilla::engine
