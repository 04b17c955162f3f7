#include "store/config/memory_watch.h"

#include <gtest/gtest.h>

#include <vector>

#include "common/base/units.h"

namespace flotilla::store {
namespace {

TEST(MemoryWatchTest, FreedMemoryIsNotKeptNearTheBudget) {
  env::ManualClock clock;
  uint64_t resident = 100 * kMiB;
  std::vector<bool> orders;
  MemoryWatch watch(
      256 * kMiB, &clock, [&] { return resident; }, [&](bool keeps) { orders.push_back(keeps); });
  watch.RunOnce();
  EXPECT_TRUE(orders.empty());
  EXPECT_LT(watch.next_deadline(), clock.Now() + std::chrono::milliseconds(30));
  resident = 200 * kMiB;
  watch.RunOnce();
  EXPECT_EQ(orders, std::vector<bool>{false});
  resident = 100 * kMiB;
  clock.Advance(MemoryWatch::kCalmFor / 2);
  watch.RunOnce();
  EXPECT_EQ(orders.size(), 1u) << "the load may still be there";
  clock.Advance(MemoryWatch::kCalmFor / 2);
  watch.RunOnce();
  EXPECT_EQ(orders, (std::vector<bool>{false, true}));
}

TEST(MemoryWatchTest, AStoreFarBelowItsBudgetLooksOnceASecond) {
  env::ManualClock clock;
  MemoryWatch watch(
      8 * kGiB, &clock, [] { return kGiB; }, [](bool) {});
  watch.RunOnce();
  EXPECT_EQ(watch.next_deadline(), clock.Now() + std::chrono::seconds(1));
}

}  // namespace
}  // namespace flotilla::store
