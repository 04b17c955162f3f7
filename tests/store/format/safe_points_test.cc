#include "store/format/safe_points.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/env/random.h"

namespace flotilla::store {
namespace {

TEST(SafePointsTest, ErasedRangesAgreeWithAListOfThem) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    env::Random random(seed);
    const auto draw_key = [&] {
      return std::string(random.Uniform(3), static_cast<char>('a' + random.Uniform(6)));
    };
    SafePoints points;
    std::vector<std::pair<KeyRange, uint64_t>> erasures;
    for (uint64_t step = 1; step <= 100; ++step) {
      const KeyRange range{draw_key(), draw_key()};
      if (range.IsEmpty()) continue;
      uint64_t in_range = points.gc(), at_start = points.gc();
      for (const auto& [erased, timestamp] : erasures) {
        if (erased.Overlaps(range)) in_range = std::max(in_range, timestamp);
        if (erased.Contains(range.start)) at_start = std::max(at_start, timestamp);
      }
      ASSERT_EQ(std::max(points.gc(), points.ErasedAt({}, {&range, 1})), in_range)
          << "seed " << seed;
      ASSERT_EQ(std::max(points.gc(), points.ErasedAt({&range.start, 1})), at_start)
          << "seed " << seed;
      erasures.emplace_back(range, step + random.Uniform(20));
      points.RaiseErased(range, erasures.back().second);
      ASSERT_TRUE(points.HasErasedAfter(erasures.back().second - 1));
      if (random.Chance(0.2)) points.RaiseGc(step);
    }
  }
}

}  // namespace
}  // namespace flotilla::store
