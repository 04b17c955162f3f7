#include "common/backup/history_state.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::backup {
namespace {

using Mode = HistoryState::Mode;

metapb::Region RegionWith(char keyspace, const HistoryState& state) {
  metapb::Region region;
  region.set_start_key(std::string("r\0\0", 3) + keyspace);
  SetHistory(region, state);
  return region;
}

HistoryState OnSince(uint64_t timestamp) {
  return HistoryState().SwitchedTo(Mode::kOn).BegunAt(timestamp);
}

TEST(HistoryStateTest, KeysWithTheBitLoseTheirHistoryOnlyIfItWasOff) {
  EXPECT_EQ(OnSince(5).Since(/*has_bit=*/false), 5u);
  EXPECT_EQ(OnSince(5).Since(/*has_bit=*/true), 0u);
  const HistoryState resumed = OnSince(5).SwitchedTo(Mode::kOff).SwitchedTo(Mode::kById);
  EXPECT_TRUE(resumed.is_pending());
  EXPECT_EQ(resumed.BegunAt(9).Since(/*has_bit=*/true), 9u);
  EXPECT_FALSE(resumed.Records(/*has_bit=*/false));
}

TEST(HistoryStateTest, AMergedRegionHasTheShorterHistory) {
  metapb::Region target = RegionWith(1, OnSince(5));
  EXPECT_FALSE(HistoriesAllowMerge(target, RegionWith(1, {})));
  EXPECT_FALSE(HistoriesAllowMerge(target, RegionWith(1, HistoryState().SwitchedTo(Mode::kOn))));
  const metapb::Region source = RegionWith(1, OnSince(7));
  ASSERT_TRUE(HistoriesAllowMerge(target, source));
  JoinHistories(target, source);
  EXPECT_EQ(HistoryOf(target).Since(/*has_bit=*/false), 7u);
}

TEST(HistoryStateTest, WhatIsLeftOfADeletedKeyspaceDoesNotShortenTheHistoryOfTheDefaultOne) {
  EXPECT_FALSE(HistoriesAllowMerge(RegionWith(0, OnSince(5)), RegionWith(1, OnSince(7))));
}

}  // namespace
}  // namespace flotilla::backup
