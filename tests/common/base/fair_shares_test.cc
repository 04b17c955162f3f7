#include "common/base/fair_shares.h"

#include <gtest/gtest.h>

#include <vector>

namespace flotilla {
namespace {

std::vector<std::unique_ptr<FairShares::Slot>> TakeAll(FairShares& shares, const char* holder) {
  std::vector<std::unique_ptr<FairShares::Slot>> slots;
  while (auto slot = shares.Take(holder)) slots.push_back(std::move(slot));
  return slots;
}

TEST(FairSharesTest, ACallerAloneGetsTheLimit) {
  for (const size_t limit : {1, 2, 3, 4, 5, 1000, 4096, 20'000}) {
    FairShares shares(limit);
    EXPECT_EQ(TakeAll(shares, "a").size(), limit);
    EXPECT_EQ(TakeAll(shares, "b").size(), limit) << "the first has given its slots back";
  }
}

TEST(FairSharesTest, GreedyCallersLeaveRoomForOthers) {
  FairShares shares(300);
  const auto first = TakeAll(shares, "a");
  const auto second = TakeAll(shares, "b");
  EXPECT_EQ(second.size(), 75U);
  EXPECT_EQ(TakeAll(shares, "c").size(), 19U);
}

}  // namespace
}  // namespace flotilla
