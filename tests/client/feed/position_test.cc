#include "client/feed/position.h"

#include <gtest/gtest.h>

namespace flotilla::feed {
namespace {

constexpr ClusterId kSource{7'000'000'000'000'000'001};
constexpr ClusterId kStandby{7'000'000'000'000'000'002};
constexpr uint64_t kStep = 1 << 18;
constexpr uint64_t kNoon = 1'800'000'000'000 * kStep;

TEST(PositionTest, SavedPositionsStayValid) {
  EXPECT_EQ(PositionFrom(kSource, kNoon), 471859200000213740u);
}

TEST(PositionTest, EachMillisecondHasOne) {
  const uint64_t position = PositionFrom(kSource, kNoon + 1);
  EXPECT_EQ(PositionFrom(kSource, position), position);
  EXPECT_EQ(PositionUpTo(kSource, position), position);
  EXPECT_EQ(PositionUpTo(kSource, kNoon + kStep + 1), position);
  EXPECT_EQ(PositionUpTo(kSource, position - 1), PositionFrom(kSource, kNoon - kStep));
  EXPECT_EQ(PositionFrom(kSource, position + 1), PositionFrom(kSource, kNoon + kStep));
  EXPECT_EQ(PositionUpTo(kSource, 1), 0u);
}

TEST(PositionTest, ItIdentifiesItsCluster) {
  int shared = 0;
  for (uint64_t i = 0; i < 100'000; ++i) {
    const uint64_t position = PositionFrom(kSource, kNoon + i * kStep);
    ASSERT_EQ(OriginOf(kSource, position), Origin::kThisCluster);
    shared += OriginOf(kStandby, position) != Origin::kOtherCluster;
  }
  EXPECT_LE(shared, 10);
}

TEST(PositionTest, TimestampsAndTimesHaveNoCluster) {
  for (const uint64_t logical : {0, 1, 180'222, 262'142})
    EXPECT_EQ(OriginOf(kSource, kNoon + logical), Origin::kUnknown);
  EXPECT_EQ(OriginOf(kSource, PositionFrom(kSource, kNoon) - 1), Origin::kUnknown);
  EXPECT_EQ(OriginOf(kSource, PositionFrom(kSource, kNoon) + 1), Origin::kUnknown);
  EXPECT_EQ(OriginOf(kSource, kNoon - 1), Origin::kTime);
}

}  // namespace
}  // namespace flotilla::feed
