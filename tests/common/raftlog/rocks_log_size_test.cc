// A log on RocksDB that is written for long: what its directory takes, and what of it was written
// to tables.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"
#include "common/raftlog/rocks_log_engine.h"
#include "tests/common/engine/held_merges.h"
#include "tests/common/raftlog/log_engine_under_test.h"
#include "tests/support/await.h"

namespace flotilla::raftlog {
namespace {

constexpr RegionId kOne{1};

class RocksLogSizeTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMemtable = 1 * kMiB;
  static constexpr uint64_t kMaxUnmerged = 10 * kMemtable;
  static constexpr size_t kEntry = 64 * kKiB;
  static constexpr std::chrono::minutes kPatience{1};

  RocksLogSizeTest() {
    CHECK_OK(files_.RemoveAll(root_));
    CHECK_OK(files_.CreateDir(root_));
    RocksLogOptions options;
    options.memtable_bytes = kMemtable;
    options.max_unmerged_bytes = kMaxUnmerged;
    options.metrics = &metrics_;
    engine_ = RocksLogEngine::Open(root_ + "/db", options).value();
  }
  ~RocksLogSizeTest() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(root_));
  }

  // The bounds of docs/internals/log_format.md for a log that keeps `kept` bytes. Flushes may lag
  // as far as it allows: each write-ahead file has a tenth in advance and passes its size by an
  // entry. While tables are merged they exist twice.
  static uint64_t BoundAsARule(uint64_t kept) {
    return 4 * (kMemtable * 11 / 10 + kEntry) + kept * 3 / 2 + kept;
  }
  // Where merges lag, and flushes: a table holds up to three memtables.
  static uint64_t Bound(uint64_t kept) { return BoundAsARule(kept) + 3 * kMaxUnmerged; }

  // Writes `bytes` of entries; after each the log keeps `kept` bytes, as if followers needed them,
  // and `on_write` is called with the last index. Returns the most that the directory took.
  uint64_t WriteLong(uint64_t bytes, uint64_t kept, const std::function<void(Index)>& on_write) {
    uint64_t max = 0;
    for (uint64_t index = 1; index <= bytes / kEntry; ++index) {
      LogChange change;
      change.region_id = kOne;
      change.entries = {MakeEntry(1, index, RandomData())};
      if (index > kept / kEntry) {
        change.truncate_to = raft::EntryId{Term(1), Index(index - kept / kEntry)};
      }
      Write(std::move(change));
      on_write(Index(index));
      max = std::max(max, DirectoryBytes());
    }
    return max;
  }
  void Write(LogChange change) {
    LogBatch batch;
    batch.changes.push_back(std::move(change));
    CHECK_OK(engine_->Write(batch));
  }
  std::string RandomData() {
    std::string data(kEntry, ' ');
    for (char& c : data) c = static_cast<char>(random_.Uniform(256));
    return data;
  }
  // Write-ahead files and tables; RocksDB's own notes have a bound of their own.
  uint64_t DirectoryBytes() {
    uint64_t bytes = 0;
    const std::vector<std::string> names = files_.List(root_ + "/db").value();
    for (const std::string& name : names) {
      if (!name.ends_with(".log") && !name.ends_with(".sst")) continue;
      // It may be gone by now.
      bytes += files_.FileSize(root_ + "/db/" + name).value_or(0);
    }
    return bytes;
  }
  size_t Tables() {
    const std::vector<std::string> names = files_.List(root_ + "/db").value();
    return std::count_if(names.begin(), names.end(),
                         [](const std::string& name) { return name.ends_with(".sst"); });
  }
  double TableBytes(const std::string& by) {
    return metrics_
        .AddCounter("flotilla_engine_table_written_bytes_total",
                    "Bytes written to tables and blob files by flushes and compactions",
                    {{"engine", "log"}, {"by", by}})
        .Value();
  }
  const std::string root_ = ::testing::TempDir() + "rocks_log_size_test";
  env::PosixFileSystem files_;
  env::Random random_{1};
  metrics::Registry metrics_;
  std::unique_ptr<RocksLogEngine> engine_;
};

TEST_F(RocksLogSizeTest, WhatIsTruncatedBeforeItsFlushIsOverIsNotWritten) {
  // Truncation is late: it comes only when the engine asks for it. Writing does not run ahead of
  // that, however busy the machine is: a memtable that is full is followed by half of another.
  constexpr uint64_t kAhead = kMemtable * 3 / 2 / kEntry;
  Mutex mutex;
  CondVar asked;
  absl::AnyInvocable<void() &&> truncate;
  engine_->SetFlushPreparation([&](absl::AnyInvocable<void() &&> done) {
    MutexLock lock(mutex);
    truncate = std::move(done);
    asked.NotifyOne();
  });
  Index truncated;
  const auto on_write = [&](Index last) {
    MutexLock lock(mutex);
    if (last - truncated > kAhead && !truncate) asked.WaitFor(mutex, std::chrono::seconds(30));
    if (!truncate) return;
    LogChange change;
    change.region_id = kOne;
    change.truncate_to = raft::EntryId{Term(1), last};
    Write(std::move(change));
    truncated = last;
    std::move(truncate)();
    truncate = nullptr;
  };
  const uint64_t written = 25 * kMemtable;
  const uint64_t max = WriteLong(written, written, on_write);
  EXPECT_LT(TableBytes("flush") + TableBytes("compaction"), static_cast<double>(written) / 20);
  EXPECT_LT(max, 4 * kMemtable);
  engine_->SetFlushPreparation(nullptr);
}

TEST_F(RocksLogSizeTest, TheDirectoryTakesWhatTheLogsHoldAndSomeMemtables) {
  const uint64_t kept = 8 * kMemtable;
  const uint64_t written = 100 * kMemtable;
  const uint64_t max = WriteLong(written, kept, [](Index) {});
  EXPECT_LT(max, Bound(kept));
  EXPECT_TRUE(Await(kPatience, [&] { return DirectoryBytes() < BoundAsARule(kept); }));
  EXPECT_GT(max, kept);
  EXPECT_EQ(
      engine_->Entries(kOne, Index(written / kEntry - 10), Index(written / kEntry + 1), UINT64_MAX)
          ->size(),
      11);
}

// Tables must not fill the disk while nobody merges them.
TEST_F(RocksLogSizeTest, WritesWaitForMergesThatLagBehind) {
  engine::HeldMerges merges;
  std::thread writer([&] { WriteLong(60 * kMemtable, 2 * kMemtable, [](Index) {}); });
  const std::string stopped = "flotilla_engine_writes_stopped{engine=\"log\"} 1";
  // Writes also wait for flushes, for a moment.
  constexpr size_t kMax = 2 + kMaxUnmerged / kMemtable;
  EXPECT_TRUE(Await(kPatience, [&] {
    return Tables() >= kMax && metrics_.ToText().find(stopped) != std::string::npos;
  }));
  // And what the memtables become that are full.
  EXPECT_LE(Tables(), kMax + 3);
  merges.Release();
  writer.join();
  EXPECT_TRUE(Await(kPatience, [&] { return DirectoryBytes() < BoundAsARule(2 * kMemtable); }));
}

// The threads for merges are the process's. Those of the data engine may take minutes.
TEST_F(RocksLogSizeTest, AMergeOfOtherDataDoesNotHoldUpThoseOfTheLogs) {
  const engine::HeldMerges other(1);
  WriteLong(10 * kMemtable, 2 * kMemtable, [](Index) {});
  EXPECT_TRUE(Await(kPatience, [&] { return TableBytes("compaction") > 0; }));
}

}  // namespace
}  // namespace flotilla::raftlog
