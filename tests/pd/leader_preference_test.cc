#include "pd/member/leader_preference.h"

#include <gtest/gtest.h>

#include <vector>

namespace flotilla::pd {
namespace {

TEST(LeaderPreferenceTest, TheHighestPriorityLeadsAfterAProbationThatDoubles) {
  LeaderPreference preference;
  std::vector<int> seconds;
  for (int second = 0; second < 120; ++second) {
    std::map<uint64_t, uint32_t> healthy = {{1, 1}, {2, 3}, {3, 2}};
    // A relapse begins the probation again.
    if (second == 9) healthy = {{1, 1}};
    const auto chosen =
        preference.Choose(1, healthy, env::Instant() + std::chrono::seconds(second));
    if (!chosen.has_value()) continue;
    EXPECT_EQ(chosen, 2u);
    seconds.push_back(second);
  }
  EXPECT_EQ(seconds, (std::vector{25, 56, 117}));
}

}  // namespace
}  // namespace flotilla::pd
