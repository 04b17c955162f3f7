#include "common/http/workers.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>

namespace flotilla::http {
namespace {

TEST(HttpWorkersTest, TheLargestLimitsRefuseNothing) {
  for (const size_t limit : {SIZE_MAX / 2, SIZE_MAX}) {
    Workers workers(1, limit);
    workers.Hold(true);
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(workers.Add([] {}));
    workers.Stop();
  }
}

TEST(HttpWorkersTest, ATeamThatFillsThePoolLeavesAThreadForAnother) {
  Workers workers(8, 4, Workers::Sharing::kByTeam);
  std::promise<void> release;
  std::promise<void> full;
  std::promise<void> served;
  std::atomic<int> begun{0};
  const auto slow = [&, released = release.get_future().share()] {
    if (++begun == 8) full.set_value();
    released.wait();
  };
  int added = 0;
  while (workers.Add(slow, "shop")) ++added;
  EXPECT_EQ(added, 12);
  EXPECT_EQ(full.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
  EXPECT_TRUE(workers.Add([&] { served.set_value(); }, "books"));
  EXPECT_EQ(served.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
  EXPECT_EQ(begun, 8);
  release.set_value();
  workers.Stop();
}

}  // namespace
}  // namespace flotilla::http
