// Split requests as clients send them, against a splitter that divides regions as the operation
// does.
#include "store/split/region_splitter.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <random>
#include <utility>

namespace flotilla::store {
namespace {

class Divider final : public RegionSplitter {
 public:
  void Split(RegionViewPtr view, std::vector<std::string> keys, SplitCallback done) override {
    ++steps;
    if (steps > max_steps) return std::move(done)(absl::UnavailableError("no PD"));
    metapb::Region rest = view->region.meta();
    std::vector<metapb::Region> pieces;
    for (const std::string& key : keys) {
      if (key <= rest.start_key()) return std::move(done)(absl::InvalidArgumentError("order"));
      pieces.push_back(rest);
      pieces.back().set_id(next_id++);
      pieces.back().set_end_key(key);
      rest.set_start_key(key);
    }
    rest.mutable_region_epoch()->set_version(rest.region_epoch().version() + keys.size());
    pieces.push_back(rest);
    std::move(done)(std::move(pieces));
  }

  int steps = 0;
  int max_steps = 100;
  uint64_t next_id = 100;
};

class SplitStepsTest : public ::testing::Test {
 protected:
  absl::StatusOr<std::vector<metapb::Region>> Split(std::vector<std::string> keys) {
    metapb::Region meta;
    meta.set_id(5);
    meta.set_start_key("b");
    meta.set_end_key("y");
    meta.mutable_region_epoch()->set_version(3);
    absl::StatusOr<std::vector<metapb::Region>> result = absl::InternalError("not called");
    SplitInSteps(&divider_,
                 std::make_shared<const RegionView>(
                     RegionView{Region(meta), metapb::Peer(), std::make_shared<PublishedPeer>()}),
                 std::move(keys), [&result](auto regions) { result = std::move(regions); });
    return result;
  }

  Divider divider_;
};

TEST_F(SplitStepsTest, KeysMayComeInAnyOrderAndTwice) {
  const auto regions = Split({"m", "d", "m", "b", "t", "d"});
  ASSERT_TRUE(regions.ok()) << regions.status();
  ASSERT_EQ(regions->size(), 4u);
  EXPECT_EQ(regions->at(0).end_key(), "d");
  EXPECT_EQ(regions->at(1).end_key(), "m");
  EXPECT_EQ(regions->at(2).end_key(), "t");
  EXPECT_EQ(regions->at(3).id(), 5u);
  EXPECT_EQ(divider_.steps, 1);
}

TEST_F(SplitStepsTest, AsManyKeysAsClientsSendAtOnce) {
  std::vector<std::string> keys;
  for (int i = 0; i < 2048; ++i) keys.push_back(fmt::format("k{:05}", i));
  std::shuffle(keys.begin(), keys.end(), std::minstd_rand(1));
  const auto regions = Split(std::move(keys));
  ASSERT_TRUE(regions.ok()) << regions.status();
  ASSERT_EQ(regions->size(), 2049u);
  for (size_t i = 1; i < regions->size(); ++i) {
    ASSERT_EQ(regions->at(i).start_key(), regions->at(i - 1).end_key());
  }
  EXPECT_EQ(regions->back().region_epoch().version(), 3u + 2048u);
  EXPECT_EQ(divider_.steps, 4);
}

TEST_F(SplitStepsTest, FaultsAreTold) {
  EXPECT_TRUE(absl::IsInvalidArgument(Split({"b"}).status())) << "nothing to split";
  EXPECT_TRUE(
      absl::IsInvalidArgument(Split(std::vector<std::string>(kMaxSplitKeys + 1, "m")).status()));
  divider_.max_steps = divider_.steps + 1;
  std::vector<std::string> keys;
  for (size_t i = 0; i <= kMaxStepKeys; ++i) keys.push_back(fmt::format("k{:05}", i));
  EXPECT_TRUE(absl::IsUnavailable(Split(std::move(keys)).status()));
}

}  // namespace
}  // namespace flotilla::store
