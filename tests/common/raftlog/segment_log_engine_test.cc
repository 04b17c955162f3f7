// What only the log engine on segments does: files that are written over again, what a crash or
// damage leaves of them, and how much they take.
#include "common/raftlog/segment_log_engine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"
#include "common/env/updatable_file.h"
#include "common/raftlog/log_writer.h"
#include "tests/common/raftlog/log_engine_under_test.h"
#include "tests/support/await.h"

namespace flotilla::raftlog {
namespace {

constexpr RegionId kOne{1};
constexpr RegionId kQuiet{2};
constexpr uint64_t kSegment = 16 * kKiB;

// A disk that loses power: a failed sync leaves some blocks of what was written since the last one.
class TornDisk {
 public:
  explicit TornDisk(uint64_t seed) : random_(seed) {}

  void FailNextSync(absl::Status status) { next_ = std::move(status); }
  absl::StatusOr<std::unique_ptr<env::UpdatableFile>> Open(const std::string& path) {
    auto file = env::OpenUpdatableFile(path);
    if (!file.ok()) return file.status();
    return std::make_unique<File>(this, *std::move(file));
  }

  std::function<void()> on_read;

 private:
  static constexpr size_t kBlock = 512;

  class File final : public env::UpdatableFile {
   public:
    File(TornDisk* disk, std::unique_ptr<env::UpdatableFile> file)
        : disk_(disk), file_(std::move(file)) {}
    absl::Status ReadAt(uint64_t offset, size_t max_bytes, std::string& out) const override {
      if (disk_->on_read) disk_->on_read();
      return file_->ReadAt(offset, max_bytes, out);
    }
    // The last write before a sync is the one that matters: the others are zeros.
    absl::Status WriteAt(uint64_t offset, std::string_view data) override {
      offset_ = offset;
      CHECK_OK(file_->ReadAt(offset, data.size(), before_));
      before_.resize(data.size());
      return file_->WriteAt(offset, data);
    }
    absl::Status Sync() override {
      const absl::Status status = std::exchange(disk_->next_, absl::OkStatus());
      for (size_t at = 0; !status.ok() && at < before_.size(); at += kBlock) {
        if (disk_->random_.Chance(0.5)) continue;
        CHECK_OK(file_->WriteAt(offset_ + at, std::string_view(before_).substr(at, kBlock)));
      }
      return status;
    }

   private:
    TornDisk* const disk_;
    const std::unique_ptr<env::UpdatableFile> file_;
    uint64_t offset_ = 0;
    std::string before_;
  };

  env::Random random_;
  absl::Status next_;
};

// Names of a directory that a power cut takes back unless the directory was synced since.
class UnsyncedNames final : public env::FileSystem {
 public:
  explicit UnsyncedNames(env::FileSystem* files) : files_(files) {}

  void FailNextSyncDir() { fails_ = true; }
  void CutPower() {
    for (; !renamed_.empty(); renamed_.pop_back()) {
      CHECK_OK(files_->Rename(renamed_.back().second, renamed_.back().first));
    }
  }

  absl::Status Rename(const std::string& from, const std::string& to) override {
    renamed_.emplace_back(from, to);
    return files_->Rename(from, to);
  }
  absl::Status SyncDir(const std::string& dir) override {
    if (std::exchange(fails_, false)) return absl::InternalError("the process dies here");
    renamed_.clear();
    return files_->SyncDir(dir);
  }
  absl::Status CreateDir(const std::string& path) override { return files_->CreateDir(path); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const override {
    return files_->List(dir);
  }
  absl::StatusOr<std::unique_ptr<env::WritableFile>> NewWritableFile(
      const std::string& path) override {
    return files_->NewWritableFile(path);
  }
  absl::StatusOr<std::unique_ptr<env::ReadableFile>> NewReadableFile(
      const std::string& path) const override {
    return files_->NewReadableFile(path);
  }
  absl::Status Link(const std::string& from, const std::string& to) override {
    return files_->Link(from, to);
  }
  absl::Status Remove(const std::string& path) override { return files_->Remove(path); }
  absl::Status RemoveAll(const std::string& path) override { return files_->RemoveAll(path); }
  bool Exists(const std::string& path) const override { return files_->Exists(path); }
  absl::StatusOr<uint64_t> FileSize(const std::string& path) const override {
    return files_->FileSize(path);
  }
  absl::StatusOr<env::DiskSpace> Space(const std::string& path) const override {
    return files_->Space(path);
  }
  absl::Status Allocate(const std::string& path, uint64_t bytes) override {
    return files_->Allocate(path, bytes);
  }
  absl::StatusOr<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    return files_->Lock(path);
  }

 private:
  env::FileSystem* const files_;
  bool fails_ = false;
  std::vector<std::pair<std::string, std::string>> renamed_;  // (from, to) since the last sync.
};

class SegmentLogEngineTest : public ::testing::Test {
 protected:
  SegmentLogEngineTest() { CHECK_OK(files_.RemoveAll(dir_)); }
  ~SegmentLogEngineTest() override { CHECK_OK(files_.RemoveAll(dir_)); }

  absl::StatusOr<std::unique_ptr<SegmentLogEngine>> Open() { return Open(&files_); }
  absl::StatusOr<std::unique_ptr<SegmentLogEngine>> Open(env::FileSystem* files) {
    SegmentLogOptions options;
    options.segment_bytes = kSegment;
    options.max_reclaimed_bytes = max_reclaimed_bytes_;
    options.open = [this](const std::string& path) { return disk_.Open(path); };
    return SegmentLogEngine::Open(files, dir_, options);
  }

  const std::string dir_ = ::testing::TempDir() + "segment_log_engine_test_" +
                           ::testing::UnitTest::GetInstance()->current_test_info()->name();
  env::PosixFileSystem files_;
  TornDisk disk_{1};
  uint64_t max_reclaimed_bytes_ = SegmentLogOptions().max_reclaimed_bytes;
};

// An append to a log of which the last `kept` entries are needed.
LogBatch AppendOne(uint64_t index, uint64_t kept, size_t bytes) {
  LogBatch batch;
  LogChange& change = batch.changes.emplace_back();
  change.region_id = kOne;
  change.entries = {MakeEntry(1, index, std::string(bytes, static_cast<char>('a' + index % 26)))};
  change.hard_state = raft::HardState{Term(1), PeerId(1), Index(index - 1)};
  if (index > kept) change.truncate_to = raft::EntryId{Term(1), Index(index - kept)};
  return batch;
}

// Entries of the log, all of which must be as AppendOne made them.
void ExpectLog(const SegmentLogEngine& engine, uint64_t last, uint64_t kept) {
  const auto state = engine.Load(kOne);
  ASSERT_TRUE(state.ok()) << state.status();
  EXPECT_EQ(state->last.index, Index(last));
  EXPECT_EQ(state->hard_state.commit, Index(last - 1));
  const uint64_t first = last > kept ? last - kept + 1 : 1;
  EXPECT_EQ(state->truncated.index, Index(first - 1));
  const auto entries = engine.Entries(kOne, Index(first), Index(last + 1), UINT64_MAX);
  ASSERT_TRUE(entries.ok()) << entries.status();
  ASSERT_EQ(entries->size(), last - first + 1);
  for (const raft::Entry& entry : *entries) {
    EXPECT_EQ(entry.data.view().front(), static_cast<char>('a' + entry.index.value() % 26));
  }
}

// All that is ever written of a region.
LogChange Quiet() {
  LogChange change;
  change.region_id = kQuiet;
  for (uint64_t index = 1; index <= 5; ++index) {
    change.entries.push_back(MakeEntry(3, index, std::string(300, 'q')));
  }
  change.hard_state = raft::HardState{Term(3), PeerId(4), Index(5)};
  change.records = {{"name", "value"}};
  return change;
}

void ExpectQuiet(const SegmentLogEngine& engine) {
  const LogChange quiet = Quiet();
  const auto state = engine.Load(kQuiet);
  ASSERT_TRUE(state.ok()) << state.status();
  EXPECT_EQ(state->hard_state, *quiet.hard_state);
  EXPECT_EQ(state->records.at("name"), "value");
  const auto entries = engine.Entries(kQuiet, Index(1), Index(6), UINT64_MAX);
  ASSERT_TRUE(entries.ok()) << entries.status();
  EXPECT_EQ(*entries, quiet.entries);
}

// Power is cut while a write is on its way, in files that were written over many times.
TEST_F(SegmentLogEngineTest, ATornWriteIsThereAsAWholeOrNotAtAll) {
  env::Random random(1);
  uint64_t last = 0;
  int arrived = 0;
  constexpr int kCrashes = 400;
  constexpr uint64_t kKept = 10;
  ASSERT_TRUE(Open().value()->Write({{Quiet()}}).ok());
  for (int crash = 0; crash < kCrashes; ++crash) {
    auto engine = Open();
    ASSERT_TRUE(engine.ok()) << "crash " << crash << ": " << engine.status();
    ASSERT_NO_FATAL_FAILURE(ExpectQuiet(**engine)) << "crash " << crash;
    if (last > 0) {
      const uint64_t found = (*engine)->Load(kOne)->last.index.value();
      ASSERT_TRUE(found == last || found == last + 1) << found << " after " << last;
      arrived += found > last ? 1 : 0;
      last = found;
      ExpectLog(**engine, last, kKept);
    }
    for (uint64_t writes = random.Between(1, 60); writes > 0; --writes) {
      ++last;
      ASSERT_TRUE((*engine)->Write(AppendOne(last, kKept, random.Between(1, 1500))).ok());
    }
    disk_.FailNextSync(absl::ResourceExhaustedError("no space"));
    ASSERT_FALSE((*engine)->Write(AppendOne(last + 1, kKept, random.Between(1, 3000))).ok());
  }
  EXPECT_GT(arrived, 0);
  EXPECT_LT(arrived, kCrashes / 2);
}

TEST_F(SegmentLogEngineTest, AProbeSyncsAndChangesNothingEvenIfPowerIsCut) {
  env::Random random(1);
  constexpr uint64_t kKept = 10;
  for (uint64_t last = 1; last <= 200; ++last) {
    const auto engine = Open().value();
    ASSERT_EQ(engine->Probe(), absl::OkStatus());
    ASSERT_TRUE(engine->Write(AppendOne(last, kKept, random.Between(1, 3000))).ok());
    const uint64_t position = engine->DurablePosition();
    ASSERT_EQ(engine->Probe(), absl::OkStatus());
    EXPECT_EQ(engine->DurablePosition(), position);
    ExpectLog(*engine, last, kKept);
    disk_.FailNextSync(absl::InternalError("power is cut"));
    ASSERT_FALSE(engine->Probe().ok());
  }
}

TEST_F(SegmentLogEngineTest, AQuietRegionKeepsNoSegments) {
  auto engine = Open().value();
  ASSERT_TRUE(engine->Write({{Quiet()}}).ok());
  constexpr uint64_t kKept = 5;
  uint64_t max = 0;
  for (uint64_t index = 1; index <= 2000; ++index) {
    ASSERT_TRUE(engine->Write(AppendOne(index, kKept, 1000)).ok());
    max = std::max(max, engine->ApproximateBytes());
  }
  EXPECT_LE(max, 6 * kSegment);
  for (int restart = 0; restart < 2; ++restart) {
    ExpectQuiet(*engine);
    ExpectLog(*engine, 2000, kKept);
    engine.reset();
    engine = Open().value();
  }
}

// Most of the log is needed for long: it is not copied over and over.
TEST_F(SegmentLogEngineTest, ALongLogTakesLittleMoreThanItHolds) {
  auto engine = Open().value();
  constexpr uint64_t kKept = 200;
  for (uint64_t index = 1; index <= 3000; ++index) {
    ASSERT_TRUE(engine->Write(AppendOne(index, kKept, 1000)).ok());
    ASSERT_LE(engine->ApproximateBytes(), 3 * kKept * 1000 + 6 * kSegment);
  }
  ExpectLog(*engine, 3000, kKept);
}

// PD keeps a whole snapshot in a record. Each copy of it is a frame of its own.
TEST_F(SegmentLogEngineTest, ARecordLargerThanASegmentIsNotCopiedWithEachWrite) {
  auto engine = Open().value();
  LogChange large = Quiet();
  large.records.emplace_back("snapshot", std::string(2 * kSegment, 's'));
  ASSERT_TRUE(engine->Write({{large}}).ok());
  const uint64_t before = engine->DurablePosition();
  for (uint64_t index = 1; index <= 200; ++index) {
    ASSERT_TRUE(engine->Write(AppendOne(index, 1, 1000)).ok());
    ASSERT_LE(engine->ApproximateBytes(), 16 * kSegment);
  }
  EXPECT_LE(engine->DurablePosition() - before, 220u);
  ExpectQuiet(*engine);
}

// Little is needed of each of many segments once a long log is truncated: what is moved must not
// all go to one segment, which has 4 GiB at most.
TEST_F(SegmentLogEngineTest, SegmentsStaySmallAfterALongLogIsTruncated) {
  auto engine = Open().value();
  constexpr uint64_t kLong = 1000;
  LogChange rare;
  rare.region_id = kQuiet;
  for (uint64_t index = 1; index <= kLong; ++index) {
    ASSERT_TRUE(engine->Write(AppendOne(index, kLong, 1000)).ok());
    if (index % 10 != 0) continue;
    rare.entries = {MakeEntry(1, index / 10, std::string(900, 'r'))};
    ASSERT_TRUE(engine->Write({{rare}}).ok());
  }
  const uint64_t before = engine->ApproximateBytes();
  for (uint64_t index = kLong + 1; index <= kLong + 100; ++index) {
    ASSERT_TRUE(engine->Write(AppendOne(index, 5, 1000)).ok());
    const std::vector<std::string> names = files_.List(dir_).value();
    for (const std::string& name : names) {
      ASSERT_LE(files_.FileSize(dir_ + "/" + name).value(), 2 * kSegment) << name;
    }
  }
  EXPECT_LT(engine->ApproximateBytes(), before / 2);
  ExpectLog(*engine, kLong + 100, 5);
  EXPECT_EQ(engine->Entries(kQuiet, Index(1), Index(kLong / 10 + 1), UINT64_MAX).value().size(),
            kLong / 10);
}

TEST_F(SegmentLogEngineTest, ATruncationFreesTheSpaceWithoutFurtherWrites) {
  auto engine = Open().value();
  for (uint64_t index = 1; index <= 1000; ++index)
    CHECK_OK(engine->Write(AppendOne(index, 1000, 1000)));
  ASSERT_GT(engine->ApproximateBytes(), 50 * kSegment);
  CHECK_OK(engine->Write(AppendOne(1001, 1, 10)));
  EXPECT_LE(engine->ApproximateBytes(), 6 * kSegment);
}

// The process dies after it renamed a file, the next one writes to it, and power is cut.
TEST_F(SegmentLogEngineTest, TheFilesOfAnExpectedTruncationAreReused) {
  auto engine = Open().value();
  engine->ExpectTruncationsOf(16 * kSegment);
  uint64_t last = 0;
  while (engine->ApproximateBytes() < 16 * kSegment) {
    CHECK_OK(engine->Write(AppendOne(++last, UINT64_MAX, 1000)));
  }
  CHECK_OK(engine->Write(AppendOne(++last, 1, 1000)));
  EXPECT_GE(engine->ApproximateBytes(), 16 * kSegment);
  // After a restart nothing is expected, so each spare file is removed after one more use.
  engine.reset();
  engine = Open().value();
  ExpectLog(*engine, last, 1);
  for (const uint64_t end = 2 * last; last < end;)
    CHECK_OK(engine->Write(AppendOne(++last, 1, 1000)));
  EXPECT_LE(engine->ApproximateBytes(), 7 * kSegment);
}

TEST_F(SegmentLogEngineTest, TheWriterReclaimsALongLogAFewSegmentsAtATime) {
  max_reclaimed_bytes_ = 2 * kSegment;
  auto engine = Open().value();
  ASSERT_TRUE(engine->Write({{Quiet()}}).ok());
  for (uint64_t i = 1; i <= 200; ++i) ASSERT_TRUE(engine->Write(AppendOne(i, 1000, 3000)).ok());
  const uint64_t position = engine->DurablePosition();
  ASSERT_TRUE(engine->Write(AppendOne(201, 1, 10)).ok());
  EXPECT_EQ(engine->DurablePosition(), position + 3) << "a sync for the write and for two segments";
  const env::ManualClock clock;
  metrics::Registry metrics;
  LogWriter writer(engine.get(), &clock, nullptr, &metrics);
  for (int runs = 0; writer.RunOnce(); ++runs) ASSERT_LT(runs, 100);
  EXPECT_LE(engine->ApproximateBytes(), 8 * kSegment) << "four in use at most, and four spare";
  ExpectLog(*engine, 201, 1);
  ExpectQuiet(*engine);
}

// With a lock held during the read, the writes inside it would never end.
TEST_F(SegmentLogEngineTest, AReadThatHangsStopsNoWriteAndKeepsItsSegment) {
  auto engine = Open().value();
  for (uint64_t i = 1; i <= 5; ++i) ASSERT_TRUE(engine->Write(AppendOne(i, 5, 1000)).ok());
  int reads = 0;
  disk_.on_read = [&] {
    if (++reads > 1) return;
    for (uint64_t i = 6; i <= 200; ++i) ASSERT_TRUE(engine->Write(AppendOne(i, 1, 1000)).ok());
    EXPECT_EQ(engine->TermAt(kOne, Index(200)).value(), Term(1));
    reads = 1;  // Writes may read what they copy.
  };
  const auto entries = engine->Entries(kOne, Index(1), Index(6), UINT64_MAX);
  ASSERT_TRUE(entries.ok()) << entries.status();
  EXPECT_EQ(entries->back(), AppendOne(5, 5, 1000).changes[0].entries[0]);
  EXPECT_EQ(reads, 1) << "the entries lie close together";
}

TEST_F(SegmentLogEngineTest, WritesToAFileWhoseNameWasNotSyncedAreNotLost) {
  UnsyncedNames names(&files_);
  constexpr uint64_t kKept = 5;
  uint64_t last = 0;
  auto engine = Open(&names).value();
  while (last < 200) ASSERT_TRUE(engine->Write(AppendOne(++last, kKept, 1000)).ok());
  names.FailNextSyncDir();
  while (engine->Write(AppendOne(last + 1, kKept, 1000)).ok()) ASSERT_LT(++last, 300);
  engine.reset();
  engine = Open(&names).value();
  ASSERT_TRUE(engine->Write(AppendOne(++last, kKept, 1000)).ok());
  engine.reset();
  names.CutPower();
  ExpectLog(*Open().value(), last, kKept);
}

TEST_F(SegmentLogEngineTest, AnEmptyLogOutlivesACompactionThatFails) {
  for (int attempt = 0; attempt < 10; ++attempt) {
    const auto engine = Open();
    ASSERT_TRUE(engine.ok()) << engine.status();
    disk_.FailNextSync(absl::ResourceExhaustedError("no space"));
    (void)(*engine)->Compact();
  }
}

TEST_F(SegmentLogEngineTest, AFullSegmentHasTheDataFlushedUntilNobodyAsksForIt) {
  auto engine = Open().value();
  std::atomic<int> flushes{0};
  engine->SetFlushPreparation([&flushes] { ++flushes; });
  uint64_t last = 0;
  EXPECT_TRUE(Await(std::chrono::minutes(1), [&] {
    ++last;
    CHECK_OK(engine->Write(AppendOne(last, 5, 1000)));
    return flushes >= 3;
  }));
  EXPECT_GE(last, 2 * kSegment / 1100);
  engine->SetFlushPreparation(nullptr);
  const int before = flushes;
  for (int i = 0; i < 100; ++i) CHECK_OK(engine->Write(AppendOne(++last, 5, 1000)));
  EXPECT_EQ(flushes, before);
}

TEST_F(SegmentLogEngineTest, AnAppendWithAGapStopsTheProcessBeforeItIsWritten) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  CHECK_OK(Open().value()->Write(AppendOne(1, 5, 10)));
  EXPECT_DEATH((void)Open().value()->Write(AppendOne(3, 5, 10)), "do not follow");
  ExpectLog(*Open().value(), 1, 5);
}

class SegmentLogDamageTest : public SegmentLogEngineTest {
 protected:
  SegmentLogDamageTest() {
    auto engine = Open().value();
    for (uint64_t index = 1; index <= 40; ++index) {
      CHECK_OK(engine->Write(AppendOne(index, 1000, 1000)));
    }
  }
  // Every frame takes the same.
  static uint64_t OffsetOf(uint64_t frame) {
    std::string one;
    EncodeFrame({1, 1, false}, AppendOne(1, 1000, 1000), 0, one);
    return frame * one.size();
  }
  void Corrupt(const std::string& name, uint64_t offset) {
    const auto file = env::OpenUpdatableFile(dir_ + "/" + name).value();
    std::string byte;
    CHECK_OK(file->ReadAt(offset, 1, byte));
    byte[0] ^= 1;
    CHECK_OK(file->WriteAt(offset, byte));
  }
  void ExpectRefused(const std::string& name) {
    const auto engine = Open();
    EXPECT_EQ(engine.status().code(), absl::StatusCode::kDataLoss);
    EXPECT_THAT(engine.status().ToString(), ::testing::HasSubstr(name));
  }
};

TEST_F(SegmentLogDamageTest, ADamagedFrameIsNotTakenForTheEnd) {
  Corrupt("0000000003.log", OffsetOf(1));
  ExpectRefused("0000000003.log");
}

TEST_F(SegmentLogDamageTest, ADamagedFirstFrameIsNotTakenForAnEmptySegment) {
  Corrupt("0000000003.log", 0);
  ExpectRefused("0000000003.log");
}

TEST_F(SegmentLogDamageTest, ADamagedEndOfAFullSegmentIsNotTakenForTorn) {
  Corrupt("0000000001.log", OffsetOf(14));
  ExpectRefused("0000000002.log");
}

TEST_F(SegmentLogDamageTest, AMissingSegmentIsRefused) {
  CHECK_OK(files_.Remove(dir_ + "/0000000001.log"));
  ExpectRefused("0000000001.log");
}

TEST_F(SegmentLogDamageTest, AnotherProcessIsRefused) {
  const auto engine = Open();
  ASSERT_TRUE(engine.ok()) << engine.status();
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace flotilla::raftlog
