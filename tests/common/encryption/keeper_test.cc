// A keeper with RocksDB and a log in a real directory, whose stages run in virtual time.
#include "common/encryption/keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "common/base/check.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"
#include "common/raftlog/segment_log_engine.h"

namespace flotilla::encryption {
namespace {

class KeeperTest : public ::testing::Test, private env::Scheduler, private env::Waker {
 protected:
  using Request = v1::ChangeRequest;

  KeeperTest() {
    CHECK_OK(disk_.RemoveAll(dir_));
    CHECK_OK(disk_.CreateDir(dir_));
    CHECK_OK(env::WriteFileAtomically(disk_, dir_ + "/key", std::string(64, 'a')));
  }
  ~KeeperTest() override {
    Close();
    CHECK_OK(disk_.RemoveAll(dir_));
  }

  void Close() {
    stages_.clear();
    keeper_.reset();
    log_.reset();
    engine_.reset();
  }
  void Restart() {
    Close();
    keys_ = KeyStore::Open(options_, &disk_, dir_).value();
    CHECK_OK(keys_->MaybeBegin(clock_.WallMillis()));
    engine::RocksKvOptions data;
    data.compression = data.bottommost_compression = "none";
    data.keys = keys_->keyring();
    engine_ = engine::RocksKvEngine::Open(dir_ + "/data", data).value();
    raftlog::SegmentLogOptions log;
    log.keys = keys_->keyring();
    log_ = raftlog::SegmentLogEngine::Open(&disk_, dir_ + "/log", log).value();
    keeper_.emplace(keys_.get(), Retirer::Parts{engine_.get(), log_.get(), &clock_}, &metrics_);
    keeper_->AddStages(*this);
  }
  void RestartWithKey() {
    options_.key_file = dir_ + "/key";
    Restart();
  }

  // A table, a blob file, and an entry.
  void Write() {
    const std::string key = "marker" + std::to_string(++writes_);
    const auto batch = engine_->NewBatch();
    batch->Put(engine::ColumnFamily::kDefault, key, key + std::string(100'000, 'v'));
    batch->Put(engine::ColumnFamily::kMeta, key, key);
    CHECK_OK(engine_->Write(*batch));
    CHECK_OK(engine_->Flush());
    raftlog::LogChange change;
    change.region_id = RegionId(1);
    change.entries = {{Term(1), Index(writes_), raft::EntryType::kNormal, Bytes(key)}};
    CHECK_OK(log_->Write({{change}}));
  }
  void ExpectAllWrites() {
    for (uint64_t i = 1; i <= writes_; ++i) {
      const std::string key = "marker" + std::to_string(i);
      EXPECT_EQ(
          engine_->Get(engine::ColumnFamily::kDefault, key).value().value().substr(0, key.size()),
          key);
      EXPECT_EQ(log_->Entries(RegionId(1), Index(i), Index(i + 1), 1).value().at(0).data.view(),
                key);
    }
  }
  std::vector<std::string> FilesWithMarkers() {
    std::vector<std::string> found;
    for (const auto& file : std::filesystem::recursive_directory_iterator(dir_)) {
      const std::string content = env::ReadFile(disk_, file.path(), kGiB).value_or("");
      if (content.find("marker") != content.npos) found.push_back(file.path().filename());
    }
    return found;
  }

  void Step(env::Duration time = Keeper::kTick) {
    clock_.Advance(time);
    for (env::Stage* stage : stages_) stage->RunOnce();
  }
  absl::Status Change(Request::Action action) {
    Request request;
    request.set_action(action);
    absl::Status outcome = absl::UnknownError("no answer");
    keeper_->Change(request, &status_,
                    {[&outcome](absl::Status status) { outcome = std::move(status); }});
    Step();
    return outcome;
  }
  const v1::Status& Status() {
    keeper_->GetStatus({}, &status_, {[](const absl::Status&) {}});
    return status_;
  }
  // RocksDB deletes files on its own threads.
  void Retire() {
    CHECK_OK(Change(Request::RETIRE));
    const env::SystemClock real;
    for (const env::Instant end = real.Now() + std::chrono::minutes(1); Status().is_retiring();
         Step()) {
      ASSERT_LT(real.Now(), end) << status_.DebugString();
    }
  }

  const std::string dir_ = ::testing::TempDir() + "keeper_test_" + std::to_string(getpid());
  env::PosixFileSystem disk_;
  env::ManualClock clock_;
  metrics::Registry metrics_;
  config::Encryption options_;
  std::unique_ptr<KeyStore> keys_;

 private:
  env::Waker* Add(env::Stage* stage) override {
    stages_.push_back(stage);
    return this;
  }
  void Start() override {}
  void Stop() override {}
  void Wake() override {}

  std::unique_ptr<engine::RocksKvEngine> engine_;
  std::unique_ptr<raftlog::SegmentLogEngine> log_;
  std::optional<Keeper> keeper_;
  std::vector<env::Stage*> stages_;
  v1::Status status_;
  uint64_t writes_ = 0;
};

TEST_F(KeeperTest, PlainDataAreEncryptedOnceThatIsAllowedAndDecryptedAgain) {
  using ::testing::Contains;
  using ::testing::EndsWith;
  Restart();
  for (int i = 0; i < 3; ++i) Write();
  for (const char* kind : {".sst", ".blob", ".log"})
    EXPECT_THAT(FilesWithMarkers(), Contains(EndsWith(kind)));
  EXPECT_THAT(FilesWithMarkers(), Contains(::testing::StartsWith("MANIFEST")));
  EXPECT_TRUE(absl::IsFailedPrecondition(Change(Request::ROTATE)));

  RestartWithKey();
  Step();
  EXPECT_GT(Status().plain_bytes(), 300'000U);
  Retire();
  EXPECT_EQ(Status().plain_bytes(), 0U);
  EXPECT_THAT(FilesWithMarkers(), ::testing::IsEmpty());

  options_.use = "none";
  Restart();
  EXPECT_EQ(Status().state(), v1::Status::TURNING_OFF);
  Retire();
  EXPECT_EQ(Status().state(), v1::Status::OFF);
  options_ = {};
  Restart();
  ExpectAllWrites();
}

TEST_F(KeeperTest, KeysChangeByAgeAndStayWhileAFileHasThem) {
  RestartWithKey();
  Write();
  EXPECT_THAT(FilesWithMarkers(), ::testing::IsEmpty());
  Step(std::chrono::days(6));
  EXPECT_EQ(Status().data_keys_size(), 1);
  CHECK_OK(disk_.CreateDir(dir_ + "/snapshot/one"));
  CHECK_OK(env::WriteFileAtomically(keys_->files(), dir_ + "/snapshot/one/default.sst", "x"));
  Step(std::chrono::days(2));
  EXPECT_EQ(Status().data_keys_size(), 2);
  CHECK_OK(Change(Request::RETIRE));
  for (int i = 0; i < 50; ++i) Step();
  EXPECT_EQ(env::ReadFile(keys_->files(), dir_ + "/snapshot/one/default.sst", 1).value(), "x");
  CHECK_OK(disk_.RemoveAll(dir_ + "/snapshot/one"));
  Retire();
  EXPECT_EQ(Status().data_keys_size(), 1);
}

TEST_F(KeeperTest, ARestartAfterAnyStepOfARetirementLosesNothing) {
  RestartWithKey();
  for (int steps = 0; steps < 16; ++steps) {
    Write();
    CHECK_OK(Change(Request::ROTATE));
    CHECK_OK(Change(Request::RETIRE));
    for (int i = 0; i < steps; ++i) Step();
    Restart();
    ExpectAllWrites();
  }
}

TEST_F(KeeperTest, AnEmptyFileHasNoPlainBytesButHoldsARetirementUp) {
  RestartWithKey();
  CHECK_OK(disk_.CreateDir(dir_ + "/snapshot/one"));
  const auto file = disk_.NewWritableFile(dir_ + "/snapshot/one/default.sst").value();
  CHECK_OK(Change(Request::RETIRE));
  EXPECT_EQ(Status().plain_bytes(), 0U);
  EXPECT_TRUE(Status().is_retiring());
  CHECK_OK(file->Append("plain"));
  CHECK_OK(file->Sync());
  Step();
  EXPECT_EQ(Status().plain_bytes(), 5U);
}

TEST_F(KeeperTest, ItWritesKeysAgainWhileItStillCan) {
  RestartWithKey();
  Write();
  CHECK_OK(disk_.Remove(dir_ + "/KEYS"));
  Step();
  Restart();
  ExpectAllWrites();
}

TEST_F(KeeperTest, ItFollowsTheKeyFileAndReportsOneThatIsBroken) {
  RestartWithKey();
  const std::string first = Status().master_key();
  CHECK_OK(disk_.Remove(dir_ + "/key"));
  Step();
  EXPECT_THAT(Status().problems(),
              ::testing::ElementsAre(::testing::HasSubstr("encryption.key-file")));
  CHECK_OK(Change(Request::ROTATE));
  Write();
  CHECK_OK(env::WriteFileAtomically(disk_, dir_ + "/key", std::string(64, 'b')));
  Step();
  EXPECT_THAT(Status().problems(), ::testing::IsEmpty());
  EXPECT_NE(Status().master_key(), first);
  Restart();
  ExpectAllWrites();
}

TEST_F(KeeperTest, AFailingCommandIsReportedUntilItWorksAgain) {
  options_.key_command = "cat " + dir_ + "/key";
  for (const char* use : {"command", "none"}) {
    options_.use = use;
    Restart();
    Write();
    CHECK_OK(disk_.Remove(dir_ + "/key"));
    Step(options_.check_interval);
    EXPECT_THAT(Status().problems(), ::testing::ElementsAre(::testing::HasSubstr("exit code 1")));
    CHECK_OK(env::WriteFileAtomically(disk_, dir_ + "/key", std::string(64, 'a')));
    Step(std::chrono::seconds(10));
    EXPECT_THAT(Status().problems(), ::testing::IsEmpty());
  }
}

TEST_F(KeeperTest, ACheckReportsThatTheKeyIsGoneButTakesNoNewOne) {
  options_.key_command = "cat " + dir_ + "/key";
  Restart();
  const std::string first = Status().master_key();
  const std::string next = std::string(64, 'b') + "\n";
  CHECK_OK(env::WriteFileAtomically(disk_, dir_ + "/key", next + std::string(64, 'a')));
  Step(options_.check_interval);
  EXPECT_THAT(Status().problems(), ::testing::IsEmpty());
  CHECK_OK(env::WriteFileAtomically(disk_, dir_ + "/key", next));
  Step(options_.check_interval);
  EXPECT_THAT(Status().problems(), ::testing::ElementsAre(::testing::HasSubstr(first)));
  CHECK_OK(Change(Request::RELOAD));
  EXPECT_THAT(Status().problems(), ::testing::IsEmpty());
}

TEST_F(KeeperTest, WithoutChecksOnlyAReloadRunsTheCommand) {
  options_.key_command = "cat " + dir_ + "/key";
  options_.check_interval = {};
  Restart();
  CHECK_OK(disk_.Remove(dir_ + "/key"));
  Step(std::chrono::days(2));
  EXPECT_THAT(Status().problems(), ::testing::IsEmpty());
  EXPECT_FALSE(Change(Request::RELOAD).ok());
  EXPECT_EQ(Status().problems_size(), 1);
}

TEST_F(KeeperTest, AStopDoesNotWaitForACommandThatHangs) {
  options_.key_command = "cat " + dir_ + "/key || tail -f /dev/null";
  Restart();
  CHECK_OK(disk_.Remove(dir_ + "/key"));
  keys_->Stop();
  EXPECT_THAT(keys_->CheckSources().ToString(), ::testing::HasSubstr("is stopping"));
}

}  // namespace
}  // namespace flotilla::encryption
