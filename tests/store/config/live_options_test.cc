#include "store/config/live_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <vector>

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;

std::string ValueInUse(const LiveOptions& options, const std::string& name) {
  return nlohmann::json::parse(options.ToJson("{}")).at("in-use").at(name);
}

TEST(LiveOptionsTest, JsonHasTheValuesInUseBesideAPathThatIsNotUtf8) {
  std::string path = "/caf\xe9";
  config::LiveStoreOptions own;
  config::OptionSet at_start("flotilla-store", "");
  at_start.Add(&path, {"data-dir", "A path."});
  config::AddLiveStoreOptions(at_start, own);
  LiveOptions options(own);
  options.Apply({{"snapshot.bytes-per-second", "8MiB"}});
  nlohmann::json json = nlohmann::json::parse(options.ToJson(at_start.ToJson()));
  EXPECT_EQ(json["data-dir"], "/caf\ufffd");
  EXPECT_EQ(json["snapshot"]["bytes-per-second"], "8MiB");
}

TEST(LiveOptionsTest, WhatIsSetThroughPdHoldsUntilItIsReset) {
  config::LiveStoreOptions own;
  own.snapshot_bytes_per_second = 50 << 20;
  std::vector<uint64_t> changes;
  LiveOptions options(own);
  options.Watch(&config::LiveStoreOptions::snapshot_bytes_per_second,
                [&](uint64_t rate) { changes.push_back(rate); });
  options.Watch(&config::LiveStoreOptions::consistency_interval, [](auto) { ADD_FAILURE(); });
  options.Apply({});
  EXPECT_TRUE(changes.empty()) << "as it was configured";
  options.Apply({{"snapshot.bytes-per-second", "8MiB"}, {"of-a-later-version", "1"}});
  options.Apply({{"snapshot.bytes-per-second", "8MiB"}, {"of-a-later-version", "1"}});
  ASSERT_EQ(changes.size(), 1u);
  EXPECT_EQ(changes[0], 8u << 20);
  EXPECT_EQ(ValueInUse(options, "snapshot.bytes-per-second"), "8MiB");
  options.Apply({});
  ASSERT_EQ(changes.size(), 2u);
  EXPECT_EQ(changes[1], 50u << 20);
}

TEST(LiveOptionsTest, OnlyTheLaterCopiesOfABoundSettingFollowIt) {
  LiveOptions options({.split_keys = 10});
  Tunable<uint64_t> setting = 1;
  std::vector<Tunable<uint64_t>> copies = {setting};
  options.Bind(&config::LiveStoreOptions::split_keys, setting);
  copies.push_back(setting);
  EXPECT_EQ(*copies[1], 10u);
  options.Apply({{"region-split-keys", "20"}});
  EXPECT_EQ(*copies[0], 1u);
  EXPECT_EQ(*copies[1], 20u);
}

TEST(LiveOptionsTest, AStoreTakesAllOptionsOfARequestOrNone) {
  LiveOptions options(config::LiveStoreOptions{});
  constexpr char kName[] = "snapshot.bytes-per-second";
  EXPECT_TRUE(options.SetOwn({{kName, "8MiB"}}).ok());
  EXPECT_TRUE(
      absl::IsInvalidArgument(options.SetOwn({{kName, "9MiB"}, {"split.qps-threshold", "1"}})));
  EXPECT_FALSE(options.SetOwn({{kName, "fast"}}).ok());
  EXPECT_EQ(ValueInUse(options, kName), "8MiB");
  options.Apply({{kName, "7MiB"}});
  EXPECT_TRUE(absl::IsFailedPrecondition(options.SetOwn({{kName, "9MiB"}})));
}

TEST(LiveOptionsTest, WhatIsSetThroughPdWinsOverAReloadedConfiguration) {
  config::LiveStoreOptions own;
  std::vector<std::string> levels;
  LiveOptions options(own);
  options.Watch(&config::LiveStoreOptions::log_level,
                [&](const std::string& level) { levels.push_back(level); });
  options.Apply({{"log.level", "error"}});
  own.log_level = "debug";
  own.consistency_interval = std::chrono::hours(1);
  std::vector<std::string> changed = {"log.level", "raft.workers", "consistency-check.interval"};
  options.Reload(own, changed);
  EXPECT_THAT(changed, ElementsAre("raft.workers")) << "the others need no restart";
  EXPECT_THAT(levels, ElementsAre("error"));
  EXPECT_EQ(ValueInUse(options, "consistency-check.interval"), "1h");
  options.Apply({});
  EXPECT_THAT(levels, ElementsAre("error", "debug")) << "as it is configured now";
  own.log_level = "warning";
  options.Reload(own, changed);
  EXPECT_EQ(levels.back(), "warning");
}

}  // namespace
}  // namespace flotilla::store
