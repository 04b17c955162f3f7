// A disk that fails or is full under the data engine: the process stops, loudly, and what was
// flushed before is there at the next start.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"
#include "tests/common/engine/failing_env.h"
#include "tests/common/engine/held_merges.h"
#include "tests/support/await.h"

namespace flotilla::engine {
namespace {

constexpr int kKeys = 200;

struct Fault {
  std::string name;
  FileOperation operation;
  std::string file;
  FileFault fault;
};

class RocksKvFaultTest : public ::testing::Test {
 protected:
  explicit RocksKvFaultTest(const std::string& name = "soft")
      : root_(::testing::TempDir() + "rocks_kv_fault_test_" + name) {}
  void SetUp() override {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    CHECK_OK(files_.RemoveAll(root_));
    CHECK_OK(files_.CreateDir(root_));
  }
  void TearDown() override { CHECK_OK(files_.RemoveAll(root_)); }

  std::unique_ptr<RocksKvEngine> Open(rocksdb::Env* env, metrics::Registry* metrics = nullptr,
                                      uint64_t keep_free = 0,
                                      uint64_t min_blob = RocksKvOptions().min_blob_bytes) {
    RocksKvOptions options;
    options.min_blob_bytes = min_blob;
    options.memtable_bytes = 1 * kMiB;
    options.env = env;
    options.metrics = metrics;
    options.keep_free_bytes = keep_free;
    return RocksKvEngine::Open(root_ + "/db", options).value();
  }
  static const metrics::Counter& MergedBytes(metrics::Registry& metrics) {
    return metrics.AddCounter("flotilla_engine_table_written_bytes_total",
                              "Bytes written to tables and blob files by flushes and compactions",
                              {{"engine", "data"}, {"by", "compaction"}});
  }
  static const metrics::Counter& MergesWithoutSpace(metrics::Registry& metrics) {
    return metrics.AddCounter("flotilla_engine_compactions_without_space_total",
                              "Compactions retried after ENOSPC", {{"engine", "data"}});
  }
  static std::string KeyOf(int i) { return absl::StrFormat("%04d", i); }
  // In all column families, as an apply worker does it.
  static void WriteAll(KvEngine& engine, const std::string& value) {
    for (int i = 0; i < kKeys; ++i) {
      const auto batch = engine.NewBatch();
      const std::string key = KeyOf(i);
      batch->Put(ColumnFamily::kDefault, key, value + std::string(1000, 'v'));
      batch->Put(ColumnFamily::kMeta, key, value);
      CHECK_OK(engine.Write(*batch)) << "applied entries could not be written; stopping";
    }
  }
  static std::string ValueOf(const KvEngine& engine, int i) {
    const std::string key = KeyOf(i);
    const auto value = engine.Get(ColumnFamily::kMeta, key);
    const auto data = engine.Get(ColumnFamily::kDefault, key);
    EXPECT_TRUE(value.ok() && data.ok()) << value.status() << data.status();
    EXPECT_EQ(**data, **value + std::string(1000, 'v')) << key;
    return **value;
  }

  int64_t BlobFiles() {
    const std::vector<std::string> names = files_.List(root_ + "/db").value();
    return std::count_if(names.begin(), names.end(),
                         [](const std::string& name) { return name.ends_with(".blob"); });
  }

  const std::string root_;
  env::PosixFileSystem files_;
};

// Without anybody to hear of a disk that fails, the process would abort.
TEST_F(RocksKvFaultTest, AFlushThatTheEndOfTheDatabaseBreaksOffIsNoFault) {
  for (int round = 0; round < 100; ++round) {
    const auto engine = Open(nullptr);
    // A memtable is full in the midst of it.
    for (int i = 0; i < 5 + round % 5; ++i) WriteAll(*engine, "v");
  }
}

// The log engine is on the same disk, and stops the process when it finds no space.
TEST_F(RocksKvFaultTest, MergesLeaveTheLastOfTheDisk) {
  FailingEnv disk;
  metrics::Registry metrics;
  const metrics::Counter& merged = MergedBytes(metrics);
  const metrics::Counter& without_space = MergesWithoutSpace(metrics);
  const auto engine = Open(disk.env(), &metrics, /*keep_free=*/1);
  disk.Fail(FileOperation::kCreate, "no file", FileFault::kNoSpace);  // Nothing is free.
  const int tables = MakeColumnFamilyOptions({}).level0_file_num_compaction_trigger;
  for (int i = 1; i <= tables; ++i) {
    WriteAll(*engine, std::to_string(i));
    CHECK_OK(engine->Flush());
  }
  ASSERT_TRUE(Await(std::chrono::minutes(1), [&] { return without_space.Value() > 0; }));
  EXPECT_EQ(merged.Value(), 0);
  disk.Heal();
  EXPECT_TRUE(Await(std::chrono::minutes(1), [&] { return merged.Value() > 0; }));
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), std::to_string(tables));
}

// Nothing was lost: the tables that were to be merged are there. Flushes, reads and writes go on
// all the time, and must not hear of it.
TEST_F(RocksKvFaultTest, AMergeWithoutSpaceIsTriedAgain) {
  FailingEnv disk;
  metrics::Registry metrics;
  const metrics::Counter& merged = MergedBytes(metrics);
  const metrics::Counter& without_space = MergesWithoutSpace(metrics);
  const auto engine = Open(disk.env(), &metrics);
  disk.Fail(FileOperation::kMerge, ".sst", FileFault::kNoSpace);
  // Few flushes: with too many tables that are not merged RocksDB stops writes.
  for (int tried = 0; tried < 3; ++tried) {
    const int tables =
        tried == 0 ? MakeColumnFamilyOptions({}).level0_file_num_compaction_trigger : 4;
    for (int i = 0; i < tables; ++i) {
      const std::string value = absl::StrFormat("%d of %d", i, tried);
      WriteAll(*engine, value);
      CHECK_OK(engine->Flush());
      ASSERT_EQ(engine->GetFlushed(ColumnFamily::kMeta, KeyOf(0)).value(), value);
    }
    ASSERT_TRUE(Await(std::chrono::minutes(1), [&] { return without_space.Value() > tried; }))
        << tried << " were tried";
  }
  WriteAll(*engine, "full");
  CHECK_OK(engine->Flush());
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "full");
  EXPECT_EQ(merged.Value(), 0);

  disk.Heal();
  ASSERT_TRUE(Await(std::chrono::minutes(1), [&] { return merged.Value() > 0; }))
      << "no merge was tried again";
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "full");
  WriteAll(*engine, "healed");
  CHECK_OK(engine->Flush());
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "healed");
}

// Large values move to new blob files when space_reclaimer.h frees old ones, which happens on full
// disks most of all.
TEST_F(RocksKvFaultTest, AMergeWithoutSpaceForABlobFileIsNoFault) {
  FailingEnv disk;
  metrics::Registry metrics;
  const metrics::Counter& without_space = MergesWithoutSpace(metrics);
  const auto engine = Open(disk.env(), &metrics, /*keep_free=*/0, /*min_blob=*/500);
  WriteAll(*engine, "before");
  CHECK_OK(engine->Flush());
  ASSERT_EQ(BlobFiles(), 1);
  rocksdb::CompactRangeOptions collect;
  collect.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  collect.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  collect.blob_garbage_collection_age_cutoff = 1;
  const auto compact = [&] {
    return engine->db().CompactRange(collect, engine->handle(ColumnFamily::kDefault), nullptr,
                                     nullptr);
  };
  for (const FileOperation operation : {FileOperation::kCreate, FileOperation::kMerge}) {
    const double failed = without_space.Value();
    disk.Fail(operation, ".blob", FileFault::kNoSpace);
    const rocksdb::Status status = compact();
    EXPECT_TRUE(status.IsNoSpace()) << status.ToString();
    EXPECT_EQ(without_space.Value(), failed + 1);
    // Nothing is left of the new file, or each attempt would take more of the disk.
    EXPECT_TRUE(Await(std::chrono::minutes(1), [&] { return BlobFiles() == 1; }));
    for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "before");
  }
  WriteAll(*engine, "full");
  CHECK_OK(engine->Flush());

  disk.Heal();
  const rocksdb::Status status = compact();
  EXPECT_TRUE(status.ok()) << status.ToString();
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "full");
}

// Writes may have to wait for merges. Whoever only starts a flush neither waits nor fails.
TEST_F(RocksKvFaultTest, AFlushMayBeStartedWhileWritesAreStopped) {
  metrics::Registry metrics;
  const auto engine = Open(nullptr, &metrics);
  HeldMerges merges;
  const int tables = rocksdb::ColumnFamilyOptions().level0_stop_writes_trigger;
  for (int i = 0; i < tables; ++i) {
    const auto batch = engine->NewBatch();
    // Tables of one key would be moved, not merged.
    for (int key : {0, 1}) batch->Put(ColumnFamily::kMeta, KeyOf(key), std::to_string(i));
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
  }
  EXPECT_THAT(metrics.ToText(),
              testing::HasSubstr("flotilla_engine_writes_stopped{engine=\"data\"} 1"));
  const absl::Status started = engine->StartFlush();
  EXPECT_TRUE(started.ok()) << started;

  merges.Release();
  WriteAll(*engine, "healed");
  CHECK_OK(engine->Flush());
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(ValueOf(*engine, i), "healed");
}

class RocksKvFaultDeathTest : public RocksKvFaultTest, public ::testing::WithParamInterface<Fault> {
 protected:
  RocksKvFaultDeathTest() : RocksKvFaultTest(GetParam().name) {}
};

TEST_P(RocksKvFaultDeathTest, StopsTheProcessAndLosesNothingFlushed) {
  EXPECT_DEATH(
      {
        FailingEnv disk;
        const auto engine = Open(disk.env());
        WriteAll(*engine, "flushed");
        CHECK_OK(engine->Flush());
        disk.Fail(GetParam().operation, GetParam().file, GetParam().fault);
        WriteAll(*engine, "later");
        (void)engine->Flush();
      },
      "stopping");
  const auto engine = Open(nullptr);
  for (int i = 0; i < kKeys; ++i)
    ASSERT_THAT(ValueOf(*engine, i), testing::AnyOf("flushed", "later"));
  WriteAll(*engine, "again");
  CHECK_OK(engine->Flush());
  EXPECT_EQ(ValueOf(*engine, 0), "again");
}

INSTANTIATE_TEST_SUITE_P(
    Faults, RocksKvFaultDeathTest,
    ::testing::Values(
        Fault{"CreateATable", FileOperation::kCreate, ".sst", FileFault::kIoError},
        Fault{"WriteOfATable", FileOperation::kAppend, ".sst", FileFault::kIoError},
        Fault{"SyncOfATable", FileOperation::kSync, ".sst", FileFault::kIoError},
        Fault{"FullAtATable", FileOperation::kAppend, ".sst", FileFault::kNoSpace},
        Fault{"WriteOfTheManifest", FileOperation::kAppend, "MANIFEST", FileFault::kIoError},
        Fault{"SyncOfTheManifest", FileOperation::kSync, "MANIFEST", FileFault::kIoError},
        Fault{"FullAtTheManifest", FileOperation::kAppend, "MANIFEST", FileFault::kNoSpace},
        Fault{"SyncOfTheDirectory", FileOperation::kSyncDirectory, "/db", FileFault::kIoError}),
    [](const auto& fault) { return fault.param.name; });

}  // namespace
}  // namespace flotilla::engine
