#include "common/engine/compaction_reserve.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>

#include "common/base/check.h"
#include "tests/memory/memory_file_system.h"

namespace flotilla::engine {
namespace {

class CompactionReserveTest : public ::testing::Test {
 protected:
  static constexpr char kPath[] = "data/RESERVE.compactions";

  CompactionReserveTest() {
    CHECK_OK(files_.CreateDir("data"));
    files_.SetCapacity(100'000);
    Open(400);
  }

  void Open(uint64_t reserve) {
    subject_.reset();
    subject_.emplace(&files_, "data", reserve, &clock_, &registry_.emplace(),
                     [this] { return needed_; });
  }
  uint64_t Held() { return files_.FileSize(kPath).value_or(0); }
  uint64_t HeldFor(uint64_t needed) {
    needed_ = needed;
    clock_.Advance(std::chrono::seconds(1));
    subject_->RunOnce();
    return Held();
  }

  env::ManualClock clock_;
  env::MemoryFileSystem files_;
  std::optional<metrics::Registry> registry_;
  uint64_t needed_ = 0;
  std::optional<CompactionReserve> subject_;
};

TEST_F(CompactionReserveTest, ItGrowsAtOnceAndShrinksWhenHalfIsNeedless) {
  EXPECT_EQ(HeldFor(99), 0);
  EXPECT_EQ(HeldFor(2050), 2000);
  EXPECT_EQ(HeldFor(1000), 2000);
  EXPECT_EQ(HeldFor(999), 900);
  EXPECT_EQ(HeldFor(0), 0);
  EXPECT_FALSE(files_.Exists(kPath));
}

TEST_F(CompactionReserveTest, ACompactionGetsAllOfItAfterAnotherProcessHasFilledTheDisk) {
  ASSERT_EQ(HeldFor(2000), 2000);
  files_.SetCapacity(2000);
  EXPECT_EQ(HeldFor(2000), 800);
  for (uint64_t written = 0; written < 2000;) {
    CHECK_OK(files_.Allocate("data/table" + std::to_string(written += 400), 400)) << written;
    HeldFor(2000);
  }
  EXPECT_EQ(Held(), 0);
}

TEST_F(CompactionReserveTest, AWriterNeedNotWaitForIt) {
  ASSERT_EQ(HeldFor(2000), 2000);
  subject_->Release();
  EXPECT_EQ(Held(), 0);
  EXPECT_EQ(HeldFor(2000), 2000);
}

TEST_F(CompactionReserveTest, AGaugeShowsWhatItHolds) {
  ASSERT_EQ(HeldFor(2000), 2000);
  EXPECT_THAT(registry_->ToText(), ::testing::HasSubstr("compaction_reserve_bytes 2000\n"));
  subject_->Release();
  EXPECT_THAT(registry_->ToText(), ::testing::HasSubstr("compaction_reserve_bytes 0\n"));
}

TEST_F(CompactionReserveTest, NoFileOutlastsAStopOrTheStartAfterAKill) {
  ASSERT_EQ(HeldFor(2000), 2000);
  subject_.reset();
  EXPECT_EQ(Held(), 0);
  CHECK_OK(files_.Allocate(kPath, 2000));
  Open(/*reserve=*/0);
  EXPECT_EQ(Held(), 0);
  EXPECT_EQ(HeldFor(2000), 0);
}

}  // namespace
}  // namespace flotilla::engine
