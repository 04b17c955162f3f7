#include "pd/cluster/clock_vote.h"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace flotilla::pd {
namespace {

using Outcome = ClockVote::Outcome;

constexpr int64_t kHourMs = 3'600'000;

class ClockVoteTest : public ::testing::Test {
 protected:
  // For so long, this member's clock and those of the stores are off by these times.
  void Run(int64_t millis, int64_t own_ms, const std::vector<int64_t>& stores_ms) {
    for (; millis > 0; millis -= 100) {
      true_ms_ += 100;
      clock_.Advance(std::chrono::milliseconds(100));
      clock_.SetWallMillis(true_ms_ + own_ms);
      for (size_t i = 0; i < stores_ms.size(); ++i)
        vote_.Hear({true, i + 1}, true_ms_ + stores_ms[i]);
      dissents_ = vote_.Count([&] { return 1 + stores_ms.size() + silent_servers_; });
    }
  }
  int64_t ErrorMillis() const { return vote_.time().WallMillis() - true_ms_; }

  env::ManualClock clock_;
  int64_t true_ms_ = clock_.WallMillis();
  size_t silent_servers_ = 0;
  ClockVote vote_{&clock_};
  std::vector<ClockVote::Dissent> dissents_;
};

TEST_F(ClockVoteTest, ALoneMemberShowsItsOwnClockButAgreesOnNothing) {
  Run(1000, kHourMs, {});
  EXPECT_EQ(vote_.outcome(), Outcome::kOpen);
  EXPECT_EQ(ErrorMillis(), kHourMs);
  EXPECT_EQ(vote_.AgreedMillis(), 0);
}

TEST_F(ClockVoteTest, AStoreWithAWrongClockIsNamed) {
  Run(100, 0, {0, -kHourMs});
  EXPECT_EQ(vote_.AgreedMillis(), true_ms_);
  ASSERT_EQ(dissents_.size(), 1u);
  EXPECT_EQ(dissents_[0].server, (ClockVote::Server{true, 2}));
  EXPECT_EQ(dissents_[0].ahead_ms, -kHourMs);
  EXPECT_TRUE(vote_.Dissents({true, 2}));
  EXPECT_FALSE(vote_.Dissents({true, 1}));
}

TEST_F(ClockVoteTest, AnOutvotedMemberTakesTheTimeOfTheMajority) {
  Run(1000, kHourMs, {0, 0});
  EXPECT_EQ(vote_.outcome(), Outcome::kOutvoted);
  EXPECT_EQ(vote_.AgreedMillis(), 0);
  Run(2000, kHourMs, {0, 0});
  EXPECT_EQ(vote_.outcome(), Outcome::kAgreed);
  EXPECT_EQ(ErrorMillis(), 0);
}

TEST_F(ClockVoteTest, TheFirstServersToReportDoNotDecideForAll) {
  silent_servers_ = 3;
  Run(1000, kHourMs, {kHourMs});
  EXPECT_EQ(vote_.AgreedMillis(), 0);
  silent_servers_ = 0;
  Run(2500, kHourMs, {kHourMs, 0, 0, 0});
  EXPECT_EQ(vote_.AgreedMillis(), true_ms_);
}

TEST_F(ClockVoteTest, ServersThatAreDownDoNotCount) {
  silent_servers_ = 3;
  Run(2500, 0, {0});
  EXPECT_EQ(vote_.AgreedMillis(), true_ms_);
}

TEST_F(ClockVoteTest, WithoutAMajorityTheAgreedTimeGoesOn) {
  Run(100, 0, {0});
  Run(60'000, kHourMs, {0});
  EXPECT_TRUE(vote_.is_disputed());
  EXPECT_EQ(ErrorMillis(), 0);
  Run(60'000, kHourMs, {});
  EXPECT_EQ(ErrorMillis(), 0);
}

TEST_F(ClockVoteTest, AStepOfAllClocksIsFollowed) {
  Run(100, 0, {0, 0});
  Run(2000, -kHourMs, {-kHourMs, -kHourMs});
  EXPECT_EQ(ErrorMillis(), -kHourMs);
}

TEST_F(ClockVoteTest, ReportsThatHaveWaitedForAPausedMemberDoNotSetTheTimeBack) {
  Run(100, 0, {0, 0});
  clock_.Advance(std::chrono::seconds(30));
  true_ms_ += 30'000;
  Run(500, 0, {-30'000, -30'000});
  EXPECT_EQ(ErrorMillis(), 0);
  Run(100, 0, {0, 0});
  EXPECT_EQ(vote_.outcome(), Outcome::kAgreed);
}

}  // namespace
}  // namespace flotilla::pd
