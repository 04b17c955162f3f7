#include "pd/gc/timestamp_history.h"

#include <gtest/gtest.h>

#include "pd/tso/timestamp.h"

namespace flotilla::pd {
namespace {

class TimestampHistoryTest : public ::testing::Test {
 protected:
  static constexpr int64_t kStartMs = 1'700'000'000'000;

  void Pass(int seconds, int64_t ms_per_second) {
    for (int i = 0; i < 2 * seconds; ++i) {
      clock_.Advance(std::chrono::milliseconds(500));
      now_ms_ += ms_per_second / 2;
      history_.Note(now_ms_);
    }
  }
  int64_t MillisAgo(int seconds) const {
    return static_cast<int64_t>(history_.Ago(std::chrono::seconds(seconds), now_ms_) >>
                                kLogicalBits);
  }
  int64_t AgeOf(int64_t physical_ms) const {
    return history_.AgeMillis(Timestamp{.physical_ms = physical_ms}.Packed(), now_ms_);
  }

  env::ManualClock clock_;
  TimestampHistory history_{&clock_};
  int64_t now_ms_ = kStartMs;
};

TEST_F(TimestampHistoryTest, AgesAreRealTimeAtEverySpeed) {
  history_.Begin(kStartMs, kStartMs);
  Pass(1000, 1000);
  Pass(100, 2000);
  Pass(100, 500);
  EXPECT_EQ(MillisAgo(0), now_ms_);
  EXPECT_EQ(MillisAgo(50), now_ms_ - 25'000);
  EXPECT_EQ(MillisAgo(150), kStartMs + 1'100'000);
  EXPECT_EQ(MillisAgo(700), kStartMs + 500'000);
  EXPECT_EQ(MillisAgo(1300), kStartMs - 100'000);
  EXPECT_EQ(AgeOf(kStartMs + 1'100'000), 150'000);
  EXPECT_EQ(AgeOf(kStartMs - 100'000), 1'300'000);
  EXPECT_EQ(AgeOf(now_ms_ + 1), 0);
}

TEST_F(TimestampHistoryTest, TheJumpBetweenTwoTermsTakesNoTime) {
  now_ms_ += 86'400'000;
  history_.Begin(kStartMs, now_ms_);
  Pass(60, 1000);
  EXPECT_EQ(MillisAgo(59), now_ms_ - 59'000);
  EXPECT_EQ(MillisAgo(61), kStartMs - 1000);
  EXPECT_EQ(AgeOf(kStartMs + 3'600'000), 60'000);
}

TEST_F(TimestampHistoryTest, RecentAgesStayExactAfterManyChangesOfSpeed) {
  history_.Begin(kStartMs, kStartMs);
  for (int i = 0; i < 400; ++i) Pass(2, i % 2 == 0 ? 500 : 2000);
  EXPECT_EQ(MillisAgo(42), now_ms_ - 54'000);
  EXPECT_NEAR(static_cast<double>(MillisAgo(600) - kStartMs), 250'000, 2000);
}

}  // namespace
}  // namespace flotilla::pd
