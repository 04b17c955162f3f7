#include "pd/gc/gc_rounds.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "common/env/random.h"

namespace flotilla::pd {
namespace {

class GcRoundsTest : public ::testing::Test {
 protected:
  void Report(uint64_t point, const std::vector<KeyRange>& ranges) {
    gc::v1::Report report;
    report.set_round_point(point);
    for (const KeyRange& range : ranges) {
      gc::v1::Range* const added = report.add_resolved();
      added->set_start_key(range.start);
      added->set_end_key(range.end);
    }
    rounds_.OnReport(StoreId(1), report);
  }
  gc::v1::GetStatusResponse Status() const {
    gc::v1::GetStatusResponse status;
    rounds_.Describe(state_, status);
    return status;
  }
  std::string Gaps() const {
    const gc::v1::GetStatusResponse status = Status();
    std::string text;
    for (const auto& gap : status.unresolved()) {
      text += "[" + gap.start_key() + "," + gap.end_key() + ")";
    }
    return text;
  }

  env::ManualClock clock_;
  GcRounds rounds_{&clock_};
  meta::v1::GcState state_;
};

TEST_F(GcRoundsTest, ARoundEndsWhenReportsCoverAllKeys) {
  rounds_.MaybeOpen(100);
  EXPECT_EQ(Gaps(), "[,)");
  Report(100, {{"", "c"}, {"m", "p"}});
  EXPECT_EQ(Gaps(), "[c,m)[p,)");
  EXPECT_EQ(rounds_.OrdersFor(state_).round_key(), "c");
  Report(100, {{"n", ""}, {"c", "d"}, {"k", "e"}});
  EXPECT_EQ(Gaps(), "[d,m)");
  Report(99, {{"", ""}});
  EXPECT_EQ(rounds_.resolved(), 0u) << "a report of an earlier round";
  Report(100, {{"a", "m"}});
  EXPECT_EQ(rounds_.resolved(), 100u);
  rounds_.MaybeOpen(100);
  EXPECT_EQ(rounds_.OrdersFor(state_).round_point(), 0u);
  rounds_.MaybeOpen(200);
  EXPECT_EQ(Gaps(), "[,)");
}

TEST_F(GcRoundsTest, ARoundKeepsItsPointWhileTheSafePointMoves) {
  rounds_.MaybeOpen(100);
  Report(100, {{"", "m"}});
  rounds_.MaybeOpen(200);
  EXPECT_EQ(rounds_.OrdersFor(state_).round_point(), 100u);
  Report(100, {{"m", ""}});
  EXPECT_EQ(rounds_.resolved(), 100u);
}

TEST_F(GcRoundsTest, StoresCollectUpToTheLowerOfGcSafePointAndResolvedPoint) {
  state_.set_gc_safe_point(150);
  EXPECT_EQ(rounds_.OrdersFor(state_).collect_point(), 0u);
  for (const uint64_t point : {100u, 200u}) {
    rounds_.MaybeOpen(point);
    Report(point, {{"", ""}});
    EXPECT_EQ(rounds_.OrdersFor(state_).collect_point(), std::min<uint64_t>(point, 150));
  }
}

TEST_F(GcRoundsTest, APointIsResolvedAfterItsNoticeWhileLaterRoundsGoOn) {
  for (const uint64_t point : {100u, 200u}) {
    rounds_.MaybeOpen(point, std::chrono::seconds(15));
    Report(point, {{"", ""}});
    clock_.Advance(std::chrono::seconds(7));
  }
  rounds_.MaybeOpen(200);
  EXPECT_EQ(rounds_.resolved(), 0u);
  EXPECT_EQ(Status().round_point(), 0u);
  EXPECT_EQ(Status().notice_ms(), 8000u);
  clock_.Advance(std::chrono::seconds(1));
  rounds_.MaybeOpen(200);
  EXPECT_EQ(rounds_.resolved(), 100u);
}

TEST_F(GcRoundsTest, ASilentStoreIsNotWaitedFor) {
  gc::v1::Report report;
  report.set_collected_point(5);
  rounds_.OnReport(StoreId(1), report);
  clock_.Advance(GcRounds::kForgetStoreAfter);
  report.set_collected_point(9);
  rounds_.OnReport(StoreId(2), report);
  EXPECT_EQ(Status().collected_point(), 5u);
  clock_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(Status().collected_point(), 9u);
}

TEST_F(GcRoundsTest, EndsExactlyWhenRandomRangesCoverAllKeys) {
  constexpr uint64_t kParts = 12;
  const auto border = [](uint64_t i) {
    return i % kParts == 0 ? std::string() : std::string(1, static_cast<char>('a' + i));
  };
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    env::Random random(seed);
    rounds_.MaybeOpen(seed);
    std::vector<bool> covered(kParts);
    while (std::find(covered.begin(), covered.end(), false) != covered.end()) {
      ASSERT_EQ(rounds_.resolved(), seed - 1) << "seed " << seed;
      const uint64_t first = random.Uniform(kParts);
      const uint64_t end = std::min(kParts, first + 1 + random.Uniform(4));
      for (uint64_t i = first; i < end; ++i) covered[i] = true;
      Report(seed, {{border(first), border(end)}});
    }
    ASSERT_EQ(rounds_.resolved(), seed) << "seed " << seed;
  }
}

}  // namespace
}  // namespace flotilla::pd
