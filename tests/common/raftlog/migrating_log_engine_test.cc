// The move of a log from RocksDB to segments: what is kept, and what a crash leaves.
#include "common/raftlog/migrating_log_engine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <string>
#include <thread>

#include "common/base/check.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"
#include "tests/common/raftlog/log_engine_under_test.h"
#include "tests/support/await.h"

namespace flotilla::raftlog {
namespace {

using ::testing::HasSubstr;

// All that an engine returns, as text.
std::string ContentsOf(const LogEngine& engine) {
  std::ostringstream out;
  const auto groups = engine.LoadAll().value();
  for (const auto& [id, state] : groups) {
    out << "region " << id << " term " << state.hard_state.term << " vote " << state.hard_state.vote
        << " commit " << state.hard_state.commit << " after " << state.truncated.index << "@"
        << state.truncated.term << " " << ::testing::PrintToString(state.records) << "\n";
    for (Index index = state.truncated.index + 1; index <= state.last.index; ++index) {
      const raft::Entry entry = engine.Entries(id, index, index + 1, 0).value().front();
      out << index << "@" << entry.term << " " << std::hash<std::string_view>()(entry.data.view())
          << " " << static_cast<int>(entry.type) << "\n";
    }
  }
  return out.str();
}

class MigratingLogEngineTest : public ::testing::Test {
 protected:
  // Logs that are long, truncated, empty after a snapshot, and a tombstone.
  void SetUp() override {
    CHECK_OK(files_.RemoveAll(root_));
    CHECK_OK(files_.CreateDir(root_));
    options_.may_migrate = [this] { return allowed_.load(); };
    options_.rocks.metrics = &metrics_;
    options_.segments.segment_bytes = kMiB;
    Reopen();
    LogBatch batch;
    batch.changes = {Append(RegionId(1), 2, 1, 50), Append(RegionId(2), 7, 1, 40), {}, {}};
    env::Random random(1);
    for (raft::Entry& entry : batch.changes[0].entries) {
      std::string data(200 * kKiB, '\0');
      for (char& c : data) c = static_cast<char>(random.Next());
      entry.data = Bytes(data);
    }
    batch.changes[0].hard_state = raft::HardState{Term(2), PeerId(5), Index(49)};
    batch.changes[1].entries.back().type = raft::EntryType::kConfChange;
    batch.changes[1].truncate_to = raft::EntryId{Term(7), Index(30)};
    batch.changes[2].region_id = RegionId(3);
    batch.changes[2].reset_to = raft::EntryId{Term(4), Index(900)};
    batch.changes[3].region_id = RegionId(4);
    batch.changes[3].records = {{"tombstone", "peer 9"}};
    CHECK_OK(engine_->Write(batch));
    contents_ = ContentsOf(*engine_);
  }
  void TearDown() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(root_));
  }

  absl::StatusOr<std::unique_ptr<MigratingLogEngine>> Open() {
    engine_.reset();
    return MigratingLogEngine::Open(&files_, &clock_, dir_, options_);
  }
  void Reopen() { engine_ = Open().value(); }
  void Step() {
    clock_.Advance(std::chrono::seconds(1));
    engine_->RunOnce();
  }
  void Migrate() {
    allowed_ = true;
    Step();
    CHECK(IsMigrated());
  }
  bool IsMigrated() const { return files_.Exists(dir_ + "/segments"); }
  uint64_t BytesOfRocksDb() const {
    uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(dir_)) {
      if (file.is_regular_file()) bytes += file.file_size();
    }
    return bytes;
  }

  const std::string root_ = ::testing::TempDir() + "migrating_log_engine_test";
  const std::string dir_ = root_ + "/log";
  env::PosixFileSystem files_;
  env::ManualClock clock_;
  metrics::Registry metrics_;
  std::atomic<bool> allowed_{false};
  MigratingLogOptions options_;
  std::unique_ptr<MigratingLogEngine> engine_;
  std::string contents_;
};

TEST_F(MigratingLogEngineTest, UntilItIsAllowedTheOlderReleaseCanReadTheLog) {
  Step();
  engine_.reset();
  EXPECT_FALSE(IsMigrated());
  EXPECT_EQ(ContentsOf(*RocksLogEngine::Open(dir_, {}).value()), contents_);
}

TEST_F(MigratingLogEngineTest, ANewLogStartsInSegmentsIfThatIsAllowed) {
  engine_.reset();
  CHECK_OK(files_.RemoveAll(dir_));
  allowed_ = true;
  Reopen();
  EXPECT_TRUE(IsMigrated());
  EXPECT_FALSE(engine_->next_deadline().has_value());
  EXPECT_EQ(engine_->DurablePosition(), 0u);
  ASSERT_TRUE(engine_->Write({{Append(RegionId(5), 1, 1, 3)}}).ok());
  contents_ = ContentsOf(*engine_);
  allowed_ = false;
  Reopen();
  EXPECT_EQ(ContentsOf(*engine_), contents_);
  engine_.reset();
  EXPECT_THAT(RocksLogEngine::Open(dir_, {}).status().ToString(),
              HasSubstr("release 0.2.0 or later"));
}

TEST_F(MigratingLogEngineTest, ANewLogThatCouldNotBeFinishedIsMadeByTheNextStart) {
  engine_.reset();
  CHECK_OK(files_.RemoveAll(dir_));
  allowed_ = true;
  options_.segments.open = [](const std::string&) {
    return absl::InternalError("the process dies");
  };
  ASSERT_FALSE(Open().ok());
  options_.segments.open = env::OpenUpdatableFile;
  Reopen();
  Migrate();
  EXPECT_EQ(ContentsOf(*engine_), "");
}

TEST_F(MigratingLogEngineTest, EverythingIsKeptAndThePositionGrows) {
  const uint64_t position = engine_->DurablePosition();
  Migrate();
  EXPECT_FALSE(engine_->next_deadline().has_value());
  EXPECT_EQ(ContentsOf(*engine_), contents_);
  EXPECT_LT(BytesOfRocksDb(), kMiB);
  allowed_ = false;
  Reopen();
  EXPECT_EQ(ContentsOf(*engine_), contents_);
  EXPECT_GT(engine_->DurablePosition(), position);
}

TEST_F(MigratingLogEngineTest, AGroupWithOnlyARecordVanishesWithIt) {
  Migrate();
  LogChange change;
  change.region_id = RegionId(4);
  change.records = {{"tombstone", ""}};
  ASSERT_TRUE(engine_->Write({{change}}).ok());
  EXPECT_EQ(engine_->Load(RegionId(4)).status().code(), absl::StatusCode::kNotFound);
}

TEST_F(MigratingLogEngineTest, AfterwardsTheOlderReleaseIsToldWhatItNeeds) {
  Migrate();
  engine_.reset();
  EXPECT_THAT(RocksLogEngine::Open(dir_, {}).status().ToString(),
              HasSubstr("release 0.2.0 or later"));
}

TEST_F(MigratingLogEngineTest, LostSegmentsAreNotTakenForAnEmptyLog) {
  Migrate();
  engine_.reset();
  CHECK_OK(files_.RemoveAll(dir_ + "/segments"));
  EXPECT_FALSE(Open().ok());
  CHECK_OK(files_.CreateDir(dir_ + "/segments"));
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(MigratingLogEngineTest, ALargeLogWaitsUntilItIsSmaller) {
  options_.max_copied_bytes = kMiB;
  allowed_ = true;
  Reopen();
  Step();
  EXPECT_FALSE(IsMigrated());
  EXPECT_TRUE(engine_->next_deadline().has_value());
}

TEST_F(MigratingLogEngineTest, WithoutSpaceForTheCopyTheLogStaysInRocksDb) {
  int files_left = 2;
  options_.segments.open = [&](const std::string& path) -> decltype(env::OpenUpdatableFile(path)) {
    if (files_left-- == 0) return absl::ResourceExhaustedError("no space");
    return env::OpenUpdatableFile(path);
  };
  allowed_ = true;
  Reopen();
  Step();
  EXPECT_FALSE(IsMigrated() || files_.Exists(dir_ + "/segments.tmp"));
  ASSERT_TRUE(engine_->Write({{Append(RegionId(5), 1, 1, 3)}}).ok());
  contents_ = ContentsOf(*engine_);
  Reopen();
  Migrate();
  EXPECT_EQ(ContentsOf(*engine_), contents_);
}

TEST_F(MigratingLogEngineTest, ACrashBeforeOrAfterTheRenameLosesNothing) {
  engine_.reset();
  std::filesystem::copy(dir_, root_ + "/rocks");
  for (const char* name : {"/segments.tmp", "/segments"}) {
    Reopen();
    Migrate();
    engine_.reset();
    // RocksDB as it was, beside the copy.
    CHECK_OK(files_.Rename(dir_ + "/segments", root_ + "/copy"));
    CHECK_OK(files_.RemoveAll(dir_));
    std::filesystem::copy(root_ + "/rocks", dir_);
    CHECK_OK(files_.Rename(root_ + "/copy", dir_ + name));
    Reopen();
    EXPECT_EQ(ContentsOf(*engine_), contents_) << name;
    EXPECT_FALSE(files_.Exists(dir_ + "/segments.tmp"));
  }
  EXPECT_LT(BytesOfRocksDb(), kMiB);
}

TEST_F(MigratingLogEngineTest, WritesReadsAndFlushesGoOnMeanwhile) {
  std::atomic<int> flushes{0};
  engine_->SetFlushPreparation([&flushes](absl::AnyInvocable<void() &&> done) {
    ++flushes;
    std::move(done)();
  });
  std::atomic<uint64_t> last{0};
  std::atomic<bool> stop{false};
  std::thread writer([&] {
    for (uint64_t index = 1; !stop; last = index++) {
      LogChange change = Append(RegionId(5), 1, index, index);
      change.entries[0].data = Bytes(std::string(4 * kKiB, 'w'));
      CHECK_OK(engine_->Write({{change}}));
      CHECK_OK(engine_->Entries(RegionId(5), Index(index), Index(index + 1), 0).status());
    }
  });
  EXPECT_TRUE(Await(std::chrono::minutes(1), [&] { return last > 10; }));
  Migrate();
  EXPECT_TRUE(Await(std::chrono::minutes(1), [&] {
    Step();
    return flushes > 0 && !engine_->next_deadline().has_value();
  }));
  stop = true;
  writer.join();
  Reopen();
  EXPECT_EQ(engine_->Load(RegionId(5))->last.index, Index(last));
}

TEST_F(MigratingLogEngineTest, TheMetricsOfRocksDbStay) {
  Migrate();
  const std::string text = metrics_.ToText();
  EXPECT_THAT(text, HasSubstr("flotilla_engine_stall_seconds_total{engine=\"log\"} 0"));
  EXPECT_THAT(text, HasSubstr("flotilla_engine_table_bytes{engine=\"log\"} " +
                              std::to_string(engine_->ApproximateBytes())));
}

}  // namespace
}  // namespace flotilla::raftlog
