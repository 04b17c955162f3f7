// Where hot regions are split: against random loads whose shape is known.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "common/env/random.h"
#include "store/split/load_splitter.h"

namespace flotilla::store {
namespace {

constexpr size_t kSamples = 300;

std::string Key(uint64_t number) {
  char text[16];
  std::snprintf(text, sizeof(text), "k%06u", static_cast<unsigned>(number));
  return text;
}

LoadSplitKey Find(const std::vector<LoadSample>& samples, const KeyRange& range = {"k", "l"},
                  const LoadCosts& costs = {}) {
  return FindLoadSplitKey(samples, range, costs);
}

// Of the load that lies in one part and is no scan over the key.
double ShareBelow(const std::vector<LoadSample>& samples, const std::string& key) {
  const auto below = std::count_if(samples.begin(), samples.end(),
                                   [&](const LoadSample& sample) { return sample.key < key; });
  return static_cast<double>(below) / static_cast<double>(samples.size());
}

class LoadSplitKeyTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  env::Random random_{GetParam()};
};

TEST_P(LoadSplitKeyTest, HalvesALoadWhereverItLies) {
  const uint64_t first = random_.Uniform(500'000);
  const uint64_t keys = random_.Between(20, 100'000);
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    samples.push_back({.key = Key(first + random_.Uniform(keys)), .last_key = {}, .bytes = 100});
  }
  const LoadSplitKey found = Find(samples);
  EXPECT_TRUE(found.hot_key.empty());
  ASSERT_FALSE(found.split_key.empty());
  EXPECT_NEAR(ShareBelow(samples, found.split_key), 0.5, 0.15);
}

TEST_P(LoadSplitKeyTest, NoSplitHelpsAgainstOneHotKey) {
  const std::string hot = Key(random_.Uniform(1'000'000));
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    const bool is_hot = random_.Chance(0.9);
    samples.push_back({is_hot ? hot : Key(random_.Uniform(1'000'000)), "", 100});
  }
  const LoadSplitKey found = Find(samples);
  EXPECT_EQ(found.hot_key, hot);
  EXPECT_NEAR(found.hot_share, 0.9, 0.1);
  EXPECT_EQ(found.split_key, "") << "the other requests are too few to be worth a region";
}

TEST_P(LoadSplitKeyTest, AKeyIsSplitOffWhereThatTakesLoadAway) {
  const std::string hot = Key(500'000);
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    samples.push_back({random_.Chance(0.6) ? hot : Key(random_.Uniform(500'000)), "", 100});
  }
  EXPECT_EQ(Find(samples).split_key, hot);
  // What is left of the region then has this key alone.
  std::erase_if(samples, [&](const LoadSample& sample) { return sample.key < hot; });
  const LoadSplitKey found = Find(samples, {hot, "l"});
  EXPECT_EQ(found.split_key, "");
  EXPECT_EQ(found.hot_key, hot);
}

TEST_P(LoadSplitKeyTest, ALoadThatMovesThroughTheRangeCausesNoSplit) {
  std::vector<LoadSample> samples;
  const uint64_t step = random_.Between(1, 100);
  for (size_t i = 0; i < kSamples; ++i) {
    samples.push_back({Key(1000 + i * step + random_.Uniform(10 * step)), "", 100});
  }
  const LoadSplitKey found = Find(samples);
  EXPECT_EQ(found.split_key, "");
  EXPECT_EQ(found.hot_key, "");
}

TEST_P(LoadSplitKeyTest, ScansAreNotCutWhereItCanBeAvoided) {
  // Scans of whole groups of ten keys.
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    const uint64_t group = 10 * random_.Uniform(8);
    samples.push_back({Key(group), Key(group + 9), 1000});
  }
  const std::string key = Find(samples).split_key;
  ASSERT_FALSE(key.empty());
  const auto crossed = std::count_if(samples.begin(), samples.end(), [&](const LoadSample& scan) {
    return scan.key < key && scan.last_key >= key;
  });
  EXPECT_EQ(crossed, 0) << key;
}

TEST_P(LoadSplitKeyTest, ScansOfTheWholeRangeCauseNoSplit) {
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    samples.push_back({Key(random_.Uniform(100)), Key(900'000 + random_.Uniform(100)), 1000});
  }
  EXPECT_EQ(Find(samples).split_key, "");
}

TEST_P(LoadSplitKeyTest, RequestsCountByWhatMakesTheRegionHot) {
  // Small values below, a few large ones above.
  std::vector<LoadSample> samples;
  for (size_t i = 0; i < kSamples; ++i) {
    const bool is_large = random_.Chance(0.2);
    samples.push_back(
        {Key((is_large ? 500'000 : 0) + random_.Uniform(100'000)), "", is_large ? 1u << 20 : 100u});
  }
  EXPECT_LT(Find(samples).split_key, Key(100'000));
  const LoadCosts by_bytes{.per_request = 0, .per_byte = 1, .per_scan = 0};
  EXPECT_GT(Find(samples, {"k", "l"}, by_bytes).split_key, Key(500'000));
}

INSTANTIATE_TEST_SUITE_P(Seeds, LoadSplitKeyTest, ::testing::Range<uint64_t>(1, 51));

TEST(LoadSplitKeyLimitsTest, TheKeyLiesInsideTheRegion) {
  std::vector<LoadSample> samples;
  for (uint64_t i = 0; i < kSamples; ++i) samples.push_back({Key(i % 10), "", 1});
  EXPECT_EQ(Find(samples).split_key, Key(5));
  EXPECT_EQ(Find(samples, {Key(5), "l"}).split_key, Key(6)) << "its start is none";
  EXPECT_EQ(Find(samples, {"k", Key(5)}).split_key, Key(4));
  EXPECT_EQ(Find(samples, {Key(9), "l"}).split_key, "");
}

TEST(LoadSplitKeyLimitsTest, AFewRequestsShowNothing) {
  std::vector<LoadSample> samples;
  for (uint64_t i = 0; i < 10; ++i) samples.push_back({Key(i), "", 1});
  EXPECT_EQ(Find(samples).split_key, "");
  EXPECT_EQ(Find({}).split_key, "");
}

}  // namespace
}  // namespace flotilla::store
