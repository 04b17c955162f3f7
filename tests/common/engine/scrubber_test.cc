#include "common/engine/scrubber.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"

namespace flotilla::engine {
namespace {

class ScrubberTest : public ::testing::Test, public env::FailStop {
 protected:
  static constexpr env::Duration kScrubInterval = std::chrono::hours(24);

  // Three tables and a blob file. The first table and the blob file are read in several pieces.
  ScrubberTest() {
    CHECK_OK(files_.RemoveAll(dir_));
    engine_ = RocksKvEngine::Open(dir_, {}).value();
    Flush(ColumnFamily::kLock, 600, 1000);
    Flush(ColumnFamily::kMeta, 1, 10);
    Flush(ColumnFamily::kDefault, 2, 300'000);
    Start();
  }
  ~ScrubberTest() override {
    scrubber_.reset();
    engine_.reset();
    CHECK_OK(files_.RemoveAll(dir_));
  }

  void OnDiskFailure(const absl::Status& why) override { failure_ = why; }

  void Flush(ColumnFamily cf, int keys, size_t value_bytes) {
    const auto batch = engine_->NewBatch();
    for (int i = 0; i < keys; ++i) {
      std::string value;
      while (value.size() < value_bytes) {
        PutBigEndian64(value, Xxh3(std::to_string(i), value.size()));
      }
      batch->Put(cf, std::to_string(i), value);
    }
    CHECK_OK(engine_->Write(*batch));
    CHECK_OK(engine_->Flush());
  }
  void Start(env::Duration interval = kScrubInterval) {
    scrubber_.reset();
    read_ = 0;
    scrubber_.emplace(Scrubber::Parts{.engine = engine_.get(),
                                      .files = &files_,
                                      .clock = &clock_,
                                      .metrics = &metrics_,
                                      .fail_stop = this,
                                      .interval = interval,
                                      .on_read = [this](uint64_t bytes) {
                                        read_ += bytes;
                                        if (stops_at_read_) scrubber_->Stop();
                                      }});
  }
  void RunAfter(env::Duration time) {
    clock_.Advance(time);
    while (scrubber_->RunOnce()) {
    }
  }
  double Metric(const std::string& name) {
    const std::string text = metrics_.ToText();
    const std::string line = "\nflotilla_scrub_" + name + " ";
    return std::stod(text.substr(text.find(line) + line.size()));
  }
  // The first file whose name contains `part`.
  std::string PathOf(const std::string& part) {
    const std::vector<std::string> names = files_.List(dir_).value();
    return dir_ + "/" + *std::ranges::find_if(names, [&](const std::string& name) {
             return name.find(part) != std::string::npos;
           });
  }
  // In place, as a disk does it.
  static void Overwrite(const std::string& path, long offset) {
    std::FILE* const file = std::fopen(path.c_str(), "r+");
    CHECK(file != nullptr && std::fseek(file, offset, SEEK_SET) == 0);
    CHECK(std::fputs("damage", file) >= 0 && std::fclose(file) == 0);
  }
  void ExpectDamageIn(const std::string& path) {
    RunAfter(Scrubber::kPause);
    EXPECT_EQ(failure_.code(), absl::StatusCode::kDataLoss);
    EXPECT_THAT(failure_.ToString(), ::testing::HasSubstr(path));
    EXPECT_EQ(Metric("passes_total"), 0);
  }

  const std::string dir_ = ::testing::TempDir() + "scrubber_test";
  env::PosixFileSystem files_;
  env::ManualClock clock_;
  metrics::Registry metrics_;
  std::unique_ptr<RocksKvEngine> engine_;
  std::optional<Scrubber> scrubber_;
  absl::Status failure_;
  uint64_t read_ = 0;
  bool stops_at_read_ = false;
};

TEST_F(ScrubberTest, ReadsAllFilesOnceInEachInterval) {
  RunAfter(Scrubber::kPause / 2);
  EXPECT_EQ(read_, 0U) << "the start of the process comes first";
  RunAfter(Scrubber::kPause);
  EXPECT_TRUE(failure_.ok()) << failure_;
  EXPECT_GE(read_, 1'200'000U);
  EXPECT_LE(read_, 1'900'000U) << "only the end of a table is read twice";
  EXPECT_EQ(Metric("read_bytes_total"), static_cast<double>(read_));
  EXPECT_EQ(Metric("pending_bytes"), 0);
  RunAfter(kScrubInterval / 2);
  EXPECT_EQ(Metric("passes_total"), 1);
  EXPECT_EQ(Metric("age_seconds"), env::Seconds(kScrubInterval / 2));
  RunAfter(kScrubInterval / 2);
  EXPECT_EQ(Metric("passes_total"), 2);
  EXPECT_EQ(Metric("age_seconds"), 0);
}

TEST_F(ScrubberTest, FindsDamageThatTheBlockCacheHides) {
  ASSERT_TRUE(engine_->Get(ColumnFamily::kLock, "0").ok());
  Overwrite(PathOf(".sst"), 100);
  ASSERT_TRUE(engine_->Get(ColumnFamily::kLock, "0").ok());
  ExpectDamageIn(PathOf(".sst"));
}

TEST_F(ScrubberTest, FindsDamageInABlobFile) {
  Overwrite(PathOf(".blob"), 590'000);
  ExpectDamageIn(PathOf(".blob"));
}

TEST_F(ScrubberTest, FindsDamageInTheManifest) {
  Overwrite(PathOf("MANIFEST"), 10);
  ExpectDamageIn(PathOf("MANIFEST"));
}

TEST_F(ScrubberTest, FindsAMissingFile) {
  const std::string path = PathOf(".sst");
  CHECK_OK(files_.Remove(path));
  ExpectDamageIn(path);
}

TEST_F(ScrubberTest, SkipsFilesThatACompactionHasReplaced) {
  clock_.Advance(Scrubber::kPause);
  ASSERT_TRUE(scrubber_->RunOnce());
  Flush(ColumnFamily::kMeta, 2, 10);
  ASSERT_TRUE(
      engine_->db().CompactRange({}, engine_->handle(ColumnFamily::kMeta), nullptr, nullptr).ok());
  RunAfter({});
  EXPECT_TRUE(failure_.ok()) << failure_;
  EXPECT_EQ(Metric("passes_total"), 1);
}

TEST_F(ScrubberTest, RetriesAFileThatItCannotOpen) {
  const std::string path = PathOf(".sst");
  CHECK_OK(files_.Rename(path, dir_ + "/aside"));
  std::filesystem::create_symlink(path, path);
  RunAfter(Scrubber::kPause);
  EXPECT_EQ(Metric("failures_total"), 1);
  EXPECT_EQ(Metric("passes_total"), 0);
  CHECK_OK(files_.Rename(dir_ + "/aside", path));
  RunAfter(Scrubber::kPause);
  EXPECT_TRUE(failure_.ok()) << failure_;
  EXPECT_EQ(Metric("passes_total"), 1);
}

TEST_F(ScrubberTest, ContinuesAfterARestart) {
  clock_.Advance(Scrubber::kPause);
  ASSERT_TRUE(scrubber_->RunOnce());
  clock_.Advance(Scrubber::kPause);
  ASSERT_TRUE(scrubber_->RunOnce());
  const double pending = Metric("pending_bytes");
  Start();
  EXPECT_EQ(Metric("age_seconds"), env::Seconds(2 * Scrubber::kPause));
  RunAfter(Scrubber::kPause);
  EXPECT_EQ(Metric("passes_total"), 1);
  EXPECT_EQ(static_cast<double>(read_), pending);
  Start();
  RunAfter(kScrubInterval / 2);
  EXPECT_EQ(read_, 0U) << "a restart does not begin a pass";
}

TEST_F(ScrubberTest, BeginsAgainIfItsPositionIsDamagedOrInTheFuture) {
  RunAfter(Scrubber::kPause);
  Overwrite(dir_ + "/SCRUB", 20);
  Start();
  RunAfter(Scrubber::kPause);
  EXPECT_EQ(Metric("passes_total"), 2);
  clock_.SetWallMillis(clock_.WallMillis() - env::Millis(365 * kScrubInterval));
  RunAfter(Scrubber::kPause);
  EXPECT_EQ(Metric("passes_total"), 3);
}

TEST_F(ScrubberTest, StopsWithinAFile) {
  stops_at_read_ = true;
  RunAfter(Scrubber::kPause);
  EXPECT_LE(read_, 256 * kKiB);
  EXPECT_TRUE(failure_.ok()) << failure_;
  EXPECT_FALSE(scrubber_->next_deadline().has_value());
}

TEST_F(ScrubberTest, AnIntervalOfZeroDisablesIt) {
  Start(env::Duration::zero());
  RunAfter(365 * kScrubInterval);
  EXPECT_EQ(read_, 0U);
  EXPECT_EQ(Metric("interval_seconds"), 0);
}

}  // namespace
}  // namespace flotilla::engine
