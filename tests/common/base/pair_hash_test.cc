#include <gtest/gtest.h>

#include <string>

#include "common/base/checksum.h"

namespace flotilla {
namespace {

TEST(PairHashTest, ASumSeesSwappedValues) {
  EXPECT_NE(PairHash("a", "1") + PairHash("b", "2"), PairHash("a", "2") + PairHash("b", "1"));
  EXPECT_NE(PairHash("a", "bc"), PairHash("ab", "c"));
}

TEST(PairHashTest, NumberedPairsDoNotCancelOut) {
  uint64_t sum = 0;
  for (int i = 0; i < 400'000; ++i) {
    sum += PairHash("key" + std::to_string(100'000 + i), std::to_string(i));
  }
  EXPECT_NE(sum, 0u);
}

// Clusters of several versions compare their sums.
TEST(PairHashTest, NeverChanges) { EXPECT_EQ(PairHash("key", "value"), 0xb19fcf792e11118e); }

}  // namespace
}  // namespace flotilla
