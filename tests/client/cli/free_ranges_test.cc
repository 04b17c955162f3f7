#include <gtest/gtest.h>

#include "client/cli/recover/recovery_plan.h"

namespace flotilla::cli {
namespace {

using Pieces = std::vector<KeyRange>;

TEST(FreeRangesTest, AllIsFreeAtFirst) {
  const FreeRanges free;
  EXPECT_EQ(free.Within({}), (Pieces{{"", ""}}));
  EXPECT_EQ(free.Within({"b", "d"}), (Pieces{{"b", "d"}}));
}

TEST(FreeRangesTest, WhatIsTakenIsCutOut) {
  FreeRanges free;
  free.Take({"c", "e"});
  EXPECT_EQ(free.Within({}), (Pieces{{"", "c"}, {"e", ""}}));
  EXPECT_EQ(free.Within({"d", "g"}), (Pieces{{"e", "g"}}));
  EXPECT_EQ(free.Within({"c", "e"}), Pieces());
  free.Take({"g", "i"});
  EXPECT_EQ(free.Within({"d", "h"}), (Pieces{{"e", "g"}}));
  // Over several pieces, and what is taken already.
  free.Take({"b", "h"});
  EXPECT_EQ(free.Within({}), (Pieces{{"", "b"}, {"i", ""}}));
  free.Take({"m", ""});
  EXPECT_EQ(free.Within({}), (Pieces{{"", "b"}, {"i", "m"}}));
  free.Take({});
  EXPECT_EQ(free.Within({}), Pieces());
}

TEST(FreeRangesTest, AnEmptyRangeTakesNothing) {
  FreeRanges free;
  free.Take({"c", "c"});
  EXPECT_EQ(free.Within({}), (Pieces{{"", ""}}));
}

}  // namespace
}  // namespace flotilla::cli
