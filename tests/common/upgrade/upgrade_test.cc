// The migration of a data directory: what is kept, and what a crash or a full disk leaves.
#include "common/upgrade/upgrade.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <sstream>
#include <string>

#include "common/base/status_macros.h"
#include "common/disk/database_mark.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"
#include "tests/common/raftlog/log_engine_under_test.h"
#include "tests/common/upgrade/old_log.h"

namespace flotilla::upgrade {
namespace {

namespace fs = std::filesystem;
using raftlog::Append;
using ::testing::HasSubstr;

// The disk of a process that dies: after so many changes, all others fail.
class MortalDisk final : public env::FileSystem {
 public:
  absl::Status Step() { return steps_left-- > 0 ? absl::OkStatus() : absl::InternalError("dead"); }
  absl::StatusOr<std::unique_ptr<env::UpdatableFile>> Open(const std::string& path) {
    RETURN_IF_ERROR(Step());
    ASSIGN_OR_RETURN(auto file, env::OpenUpdatableFile(path));
    return std::make_unique<File>(this, std::move(file));
  }

  absl::Status CreateDir(const std::string& path) override {
    RETURN_IF_ERROR(Step());
    return files_.CreateDir(path);
  }
  absl::StatusOr<std::unique_ptr<env::WritableFile>> NewWritableFile(
      const std::string& path) override {
    RETURN_IF_ERROR(Step());
    return files_.NewWritableFile(path);
  }
  absl::Status Link(const std::string& from, const std::string& to) override {
    RETURN_IF_ERROR(Step());
    return files_.Link(from, to);
  }
  absl::Status Rename(const std::string& from, const std::string& to) override {
    RETURN_IF_ERROR(Step());
    return files_.Rename(from, to);
  }
  absl::Status Remove(const std::string& path) override {
    RETURN_IF_ERROR(Step());
    return files_.Remove(path);
  }
  absl::Status RemoveAll(const std::string& path) override {
    RETURN_IF_ERROR(Step());
    return files_.RemoveAll(path);
  }
  absl::Status Allocate(const std::string& path, uint64_t bytes) override {
    RETURN_IF_ERROR(Step());
    return files_.Allocate(path, bytes);
  }
  absl::Status SyncDir(const std::string& dir) override {
    RETURN_IF_ERROR(Step());
    return files_.SyncDir(dir);
  }
  absl::StatusOr<std::unique_ptr<env::FileLock>> Lock(const std::string& path) override {
    RETURN_IF_ERROR(Step());
    return files_.Lock(path);
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) const override {
    return files_.List(dir);
  }
  absl::StatusOr<std::unique_ptr<env::ReadableFile>> NewReadableFile(
      const std::string& path) const override {
    return files_.NewReadableFile(path);
  }
  bool Exists(const std::string& path) const override { return files_.Exists(path); }
  absl::StatusOr<uint64_t> FileSize(const std::string& path) const override {
    return files_.FileSize(path);
  }
  absl::StatusOr<env::DiskSpace> Space(const std::string& /*path*/) const override {
    return env::DiskSpace{kGiB, available};
  }

  int steps_left = INT32_MAX;
  uint64_t available = kGiB;

 private:
  class File final : public env::UpdatableFile {
   public:
    File(MortalDisk* disk, std::unique_ptr<env::UpdatableFile> file)
        : disk_(disk), file_(std::move(file)) {}
    absl::Status ReadAt(uint64_t offset, size_t max_bytes, std::string& out) const override {
      return file_->ReadAt(offset, max_bytes, out);
    }
    // The last write is torn.
    absl::Status WriteAt(uint64_t offset, std::string_view data) override {
      const absl::Status status = disk_->Step();
      CHECK_OK(file_->WriteAt(offset, status.ok() ? data : data.substr(0, data.size() / 2)));
      return status;
    }
    absl::Status Sync() override { return disk_->Step(); }

   private:
    MortalDisk* const disk_;
    const std::unique_ptr<env::UpdatableFile> file_;
  };

  env::PosixFileSystem files_;
};

// All that an engine returns, as text.
std::string ContentsOf(const raftlog::LogEngine& engine) {
  std::ostringstream out;
  const auto groups = engine.LoadAll().value();
  for (const auto& [id, state] : groups) {
    out << "region " << id << " term " << state.hard_state.term << " vote " << state.hard_state.vote
        << " commit " << state.hard_state.commit << " after " << state.truncated.index << "@"
        << state.truncated.term << " " << ::testing::PrintToString(state.records) << "\n";
    for (Index index = state.truncated.index + 1; index <= state.last.index; ++index) {
      const raft::Entry entry = engine.Entries(id, index, index + 1, 0).value().front();
      out << index << "@" << entry.term << " " << Xxh3(entry.data.view()) << " "
          << static_cast<int>(entry.type) << "\n";
    }
  }
  return out.str();
}

class MigrationTest : public ::testing::Test {
 protected:
  void SetUp() override { WriteOldDirectory(kKiB); }
  void TearDown() override { fs::remove_all(root_); }

  // Logs that are long, truncated, empty after a snapshot, and a tombstone.
  void WriteOldDirectory(size_t entry_bytes) {
    fs::remove_all(root_);
    fs::create_directories(dir_);
    options_.segment_bytes = 8 * entry_bytes;
    options_.open = [this](const std::string& path) { return disk_.Open(path); };
    raftlog::LogBatch first{{Append(RegionId(1), 2, 1, 25)}};
    for (raft::Entry& entry : first.changes[0].entries) {
      entry.data = Bytes(std::string(entry_bytes, static_cast<char>(entry.index.value())));
    }
    first.changes[0].hard_state = raft::HardState{Term(2), PeerId(5), Index(24)};
    raftlog::LogBatch second{{Append(RegionId(2), 7, 1, 40), {}, {}}};
    second.changes[0].entries.back().type = raft::EntryType::kConfChange;
    second.changes[0].truncate_to = raft::EntryId{Term(7), Index(30)};
    second.changes[1].region_id = RegionId(3);
    second.changes[1].reset_to = raft::EntryId{Term(4), Index(900)};
    second.changes[2].region_id = RegionId(4);
    second.changes[2].records = {{"tombstone", "peer 9"}};
    const auto model = raftlog::NewMemoryLogEngineUnderTest();
    for (const raftlog::LogBatch& batch : {first, second}) {
      position_ = WriteOldLog(log_, {batch});
      CHECK_OK(model->engine().Write(batch));
    }
    contents_ = ContentsOf(model->engine());
    CHECK_OK(disk::MarkDatabases(disk_, dir_));
  }

  // As a server starts.
  absl::StatusOr<std::unique_ptr<raftlog::SegmentLogEngine>> Start() {
    RETURN_IF_ERROR(disk::CheckDatabases(disk_, dir_, {"log"}, "remedy"));
    RETURN_IF_ERROR(Migrate(disk_, dir_, options_));
    options_.create = !disk::IsMarked(disk_, dir_);
    return raftlog::SegmentLogEngine::Open(&disk_, log_ + "/segments", options_);
  }
  // The names and hashes of all files.
  std::map<std::string, uint64_t> Files() const {
    std::map<std::string, uint64_t> files;
    for (const auto& file : fs::recursive_directory_iterator(dir_)) {
      if (!file.is_regular_file()) continue;
      files[file.path()] = Xxh3(env::ReadFile(disk_, file.path(), kGiB).value());
    }
    return files;
  }
  std::string OpenAsOldProgram() const {
    rocksdb::DB* db = nullptr;
    const rocksdb::Status status = rocksdb::DB::Open({}, log_, &db);
    delete db;
    return status.ToString();
  }

  const std::string root_ = ::testing::TempDir() + "migration_test";
  const std::string dir_ = root_ + "/dir";
  const std::string log_ = dir_ + "/log";
  MortalDisk disk_;
  raftlog::SegmentLogOptions options_;
  uint64_t position_ = 0;
  std::string contents_;
};

TEST_F(MigrationTest, EverythingIsKeptAndThePositionGrows) {
  // The copy takes several batches.
  WriteOldDirectory(200 * kKiB);
  const auto log = Start().value();
  EXPECT_EQ(ContentsOf(*log), contents_);
  EXPECT_GT(log->DurablePosition(), position_);
  EXPECT_THAT(disk_.List(log_).value(), ::testing::Not(::testing::Contains(HasSubstr(".sst"))));
}

TEST_F(MigrationTest, ASecondStartChangesNothing) {
  ASSERT_TRUE(Start().ok());
  const auto before = Files();
  EXPECT_EQ(Migrate(disk_, dir_, options_), absl::OkStatus());
  EXPECT_EQ(Files(), before);
}

TEST_F(MigrationTest, ACrashAtAnyStepLosesNothing) {
  const std::string original = root_ + "/original";
  fs::copy(dir_, original, fs::copy_options::recursive);
  int steps = 0;
  for (bool has_died = true; has_died; ++steps) {
    fs::remove_all(dir_);
    fs::copy(original, dir_, fs::copy_options::recursive);
    // The next start dies too, and so finds what any step has left.
    for (const int left : {steps, steps / 2}) {
      disk_.steps_left = left;
      const bool is_done = Migrate(disk_, dir_, options_).ok();
      if (left == steps) has_died = !is_done;
    }
    disk_.steps_left = INT32_MAX;
    const auto log = Start();
    ASSERT_TRUE(log.ok()) << "step " << steps << ": " << log.status();
    ASSERT_EQ(ContentsOf(**log), contents_) << "step " << steps;
    ASSERT_GT((*log)->DurablePosition(), position_) << "step " << steps;
    ASSERT_THAT(OpenAsOldProgram(), HasSubstr("has moved to the folder")) << "step " << steps;
  }
  EXPECT_GT(steps, 20);
}

TEST_F(MigrationTest, AFullDiskChangesNothingAndTheErrorNamesWhatItLacks) {
  WriteOldDirectory(200 * kKiB);
  const auto before = Files();
  disk_.available = 3 * kMiB;
  EXPECT_THAT(Start().status().ToString(),
              HasSubstr("needs 11 MiB of disk space, but 3 MiB are free: free 8 MiB more"));
  EXPECT_EQ(Files(), before);
  disk_.available = 11 * kMiB;
  const auto open = std::exchange(options_.open, [](const std::string&) {
    return absl::ResourceExhaustedError("another process took the space");
  });
  EXPECT_THAT(Start().status().ToString(), HasSubstr("needs 11 MiB"));
  EXPECT_EQ(Files(), before);
  options_.open = open;
  const auto log = Start().value();
  EXPECT_EQ(ContentsOf(*log), contents_);
  EXPECT_LE(log->ApproximateBytes(), 11 * kMiB);
}

TEST_F(MigrationTest, AGapInTheEntriesIsRefused) {
  WriteOldLog(log_, {{{Append(RegionId(2), 7, 42, 42)}}});
  const auto before = Files();
  EXPECT_THAT(Start().status().ToString(), HasSubstr("region 2: entry 42 follows entry 40"));
  EXPECT_EQ(Files(), before);
}

TEST_F(MigrationTest, ARecordThatACrashCutOffIsDropped) {
  WriteOldLog(log_, {{{Append(RegionId(5), 1, 1, 3)}}});
  for (const auto& file : fs::directory_iterator(log_)) {
    if (file.path().extension() == ".log") fs::resize_file(file, file.file_size() - 1);
  }
  EXPECT_EQ(ContentsOf(*Start().value()), contents_);
}

TEST_F(MigrationTest, AGroupWithOnlyARecordVanishesWithIt) {
  const auto log = Start().value();
  raftlog::LogChange change;
  change.region_id = RegionId(4);
  change.records = {{"tombstone", ""}};
  ASSERT_TRUE(log->Write({{change}}).ok());
  EXPECT_EQ(log->Load(RegionId(4)).status().code(), absl::StatusCode::kNotFound);
}

TEST_F(MigrationTest, LostSegmentsAreNotTakenForAnEmptyLog) {
  ASSERT_TRUE(Start().ok());
  fs::remove_all(log_ + "/segments");
  EXPECT_EQ(Start().status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(Start().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(MigrationTest, ANewDirectoryHasTheDatabaseThatThePreviousReleaseLooksFor) {
  fs::remove_all(dir_);
  const auto log = Start().value();
  EXPECT_EQ(log->DurablePosition(), 0U);
  EXPECT_TRUE(disk_.Exists(log_ + "/CURRENT"));
}

TEST_F(MigrationTest, ADatabaseHasOldTablesUntilTheEngineHasOpenedIt) {
  const std::string data = dir_ + "/data";
  EXPECT_FALSE(HasOldTables(data));
  rocksdb::Options options;
  options.create_if_missing = options.create_missing_column_families = true;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(
                  options, data,
                  {{"default", options}, {"lock", options}, {"write", options}, {"meta", options}},
                  &handles, &db)
                  .ok());
  for (const rocksdb::ColumnFamilyHandle* handle : handles) delete handle;
  delete db;
  EXPECT_TRUE(HasOldTables(data));
  ASSERT_TRUE(engine::RocksKvEngine::Open(data, {}).ok());
  EXPECT_FALSE(HasOldTables(data));
}

}  // namespace
}  // namespace flotilla::upgrade
