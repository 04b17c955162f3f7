#include "tests/cluster/chaos/schedule.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

namespace flotilla::chaos {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

const Targets& SomeTargets() {
  static const Targets* const targets =
      new Targets{{"pd-1", "pd-2", "pd-3"}, {"store-1", "store-2", "store-3", "store-4"}};
  return *targets;
}

Schedule Draw(uint64_t seed) {
  return DrawSchedule(AllFaults(), SomeTargets(), minutes(5), seconds(6), env::Random(seed));
}

TEST(ScheduleTest, TheSameSeedDrawsTheSameStrikes) {
  EXPECT_EQ(ToJson(Draw(1)).dump(), ToJson(Draw(1)).dump());
  EXPECT_NE(ToJson(Draw(1)).dump(), ToJson(Draw(2)).dump());
}

TEST(ScheduleTest, EachKindHasItsTurn) {
  const Schedule schedule = Draw(3);
  std::set<std::string> kinds;
  for (const Strike& strike : schedule) kinds.insert(strike.fault);
  EXPECT_EQ(kinds.size(), AllFaults().size());
  EXPECT_GT(schedule.size(), 40u);
  EXPECT_LT(schedule.back().at_ms, 300'000);
}

// Beyond a tenth between two nodes nothing is promised.
TEST(ScheduleTest, NoTwoClocksDriftApartByATenth) {
  std::set<bool> fast;
  int drifts = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    for (const Strike& strike : Draw(seed)) {
      if (strike.fault != "clock-drift") continue;
      ++drifts;
      fast.insert(strike.value > 0);
      EXPECT_GE(std::abs(strike.value), 10'000);
      EXPECT_LE(std::abs(strike.value), 45'000);
    }
  }
  EXPECT_GE(drifts, 20);
  EXPECT_EQ(fast.size(), 2u);
}

TEST(ScheduleTest, SlowNodesGetALittle) {
  int64_t percent = 0;
  int64_t kbit = 0;
  for (const Strike& strike : Draw(6)) {
    if (strike.fault == "starve") percent = strike.value;
    if (strike.fault == "narrow") kbit = strike.value;
  }
  EXPECT_GE(percent, 2);
  EXPECT_LE(percent, 10);
  EXPECT_GE(kbit, 128);
  EXPECT_LE(kbit, 1'024);
}

TEST(ScheduleTest, WhatWasWrittenIsReadAgain) {
  const Schedule schedule = Draw(4);
  const auto json = toolkit::ParseJson(ToJson(schedule).dump(2));
  ASSERT_TRUE(json.ok());
  const auto read = ScheduleFrom(*json, AllFaults(), SomeTargets());
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(ToJson(*read).dump(), ToJson(schedule).dump());
}

TEST(ScheduleTest, StrikesOfUnknownFaultsAndNodesAreNamed) {
  Schedule schedule = Draw(5);
  schedule.front().fault = "earthquake";
  EXPECT_EQ(ScheduleFrom(ToJson(schedule), AllFaults(), SomeTargets()).status().message(),
            "there is no fault earthquake");
  schedule = {{.at_ms = 1, .for_ms = 2, .fault = "kill", .nodes = {"store-9"}, .value = 0}};
  EXPECT_EQ(ScheduleFrom(ToJson(schedule), AllFaults(), SomeTargets()).status().message(),
            "kill strikes at store-9, which is no node");
}

}  // namespace
}  // namespace flotilla::chaos
