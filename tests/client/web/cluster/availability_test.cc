// When data counts as unavailable, and how the console and `flotilla status` name it.
#include "client/toolkit/availability.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <nlohmann/json.hpp>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::toolkit {
namespace {

using client::KeyCodec;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

std::string BoundaryAt(const KeyCodec& codec, const std::string& key, uint32_t arc = 0) {
  return codec.ToRegionKey(codec.ToRequestRange({key, ""}, arc).start);
}

// Regions 1 to 3 begin at the start, at "g" and at "p". Store 1 leads them; region 2 is on stores
// 1 to 3, and the others are on stores 1, 4 and 5.
class AvailabilityTest : public ::testing::Test {
 protected:
  AvailabilityTest() {
    for (uint64_t id = 1; id <= 5; ++id) {
      StoreState& store = state_.stores.emplace_back();
      store.store.set_id(id);
      store.detail.set_ping_age_ms(100);
      ReportLeaderless(id, {});
    }
    const KeyCodec raw = KeyCodec::V2(KeyspaceId(0));
    AddRegion(BoundaryAt(raw, "g"), {1, 4, 5});
    AddRegion(BoundaryAt(raw, "p"), {1, 2, 3});
    AddRegion("", {1, 4, 5});
    keyspaces_.emplace_back().set_name("DEFAULT");
  }
  void AddRegion(const std::string& end, const std::vector<uint64_t>& stores) {
    pdpb::Region added;
    metapb::Region& region = *added.mutable_region();
    region.set_id(state_.regions.size() + 1);
    if (!state_.regions.empty()) region.set_start_key(state_.regions.back().region().end_key());
    region.set_end_key(end);
    for (const uint64_t store : stores) region.add_peers()->set_store_id(store);
    added.mutable_leader()->set_store_id(1);
    state_.regions.push_back(added);
  }
  void ReportLeaderless(uint64_t store, const std::vector<uint64_t>& regions) {
    inspection::v1::GetLoadResponse load;
    load.mutable_leaderless()->mutable_ids()->Assign(regions.begin(), regions.end());
    watch_.OnLoad(store, load);
  }
  StoreState& FailChecks(uint64_t id, int64_t ping_age_ms) {
    StoreState& store = state_.stores[id - 1];
    store.health = absl::UnavailableError("not reachable");
    store.detail.set_ping_age_ms(ping_age_ms);
    watch_.OnLoad(id, store.health);
    return store;
  }
  Outage LookAfterMs(int ms) {
    now_ += std::chrono::milliseconds(ms);
    watch_.Observe(state_, now_, now_);
    return FindOutage(state_, KeySpaces(keyspaces_));
  }
  static std::vector<std::string> TextsOf(const Outage& outage) {
    std::vector<std::string> texts;
    texts.reserve(outage.ranges.size());
    for (const KeySpaces::Range& range : outage.ranges) texts.push_back(range.ToText());
    return texts;
  }

  ClusterState state_;
  std::vector<keyspacepb::KeyspaceMeta> keyspaces_;
  OutageWatch watch_;
  env::Instant now_{};
};

TEST_F(AvailabilityTest, ARegionIsUnavailableOncePdHasLostMostOfItsStoresToo) {
  for (const uint64_t store : {2, 3}) FailChecks(store, 400);
  EXPECT_EQ(LookAfterMs(0).regions(), 0u);
  EXPECT_FALSE(watch_.is_settled());
  for (const uint64_t store : {2, 3}) FailChecks(store, 2000);
  const Outage outage = LookAfterMs(1600);
  EXPECT_TRUE(watch_.is_settled());
  EXPECT_THAT(outage.no_quorum, ElementsAre(2));
  EXPECT_THAT(outage.stores, ElementsAre(2, 3));
  EXPECT_THAT(TextsOf(outage), ElementsAre(R"(raw keys of keyspace DEFAULT from "g" up to "p")"));
}

TEST_F(AvailabilityTest, ARegionIsNamedInEveryKeyspaceThatItReaches) {
  keyspacepb::KeyspaceMeta& hashed = keyspaces_.emplace_back();
  hashed.set_id(5);
  hashed.set_name("events");
  (*hashed.mutable_config())["partitioning"] = "hash";
  state_.regions.back().mutable_region()->set_end_key(
      BoundaryAt(KeyCodec::V2(KeyspaceId(5), 64), "", 9));
  AddRegion(BoundaryAt(KeyCodec::TxnV2(KeyspaceId(0)), ""), {1, 2, 3});
  AddRegion("", {1, 4, 5});
  for (const uint64_t store : {4, 5}) FailChecks(store, 5000);
  EXPECT_THAT(TextsOf(LookAfterMs(0)),
              ElementsAre(R"(raw keys of keyspace DEFAULT up to "g")",
                          R"(raw keys of keyspace DEFAULT from "p")",
                          "raw keys of keyspace events up to arc 9",
                          "all transactional keys of keyspace DEFAULT",
                          R"x(plain transactional keys (API V1) up to "r")x",
                          R"x(plain transactional keys (API V1) from "y")x"));
}

TEST_F(AvailabilityTest, PlainKeysBesideTheKeyspacesAreNamed) {
  state_.regions.clear();
  AddRegion(KeyCodec::TxnV1().ToRegionKey("a"), {1});
  AddRegion(KeyCodec::TxnV1().ToRegionKey("m"), {2});
  AddRegion("", {1});
  FailChecks(2, 5000);
  EXPECT_THAT(TextsOf(LookAfterMs(0)),
              ElementsAre(R"(plain transactional keys (API V1) from "a" up to "m")"));
}

TEST_F(AvailabilityTest, TheListOfRangesSaysThatItIsCut) {
  state_.regions.clear();
  for (int i = 100; i < 300; ++i) {
    AddRegion(BoundaryAt(KeyCodec::V2(KeyspaceId(0)), std::to_string(i)), {i % 2 == 0 ? 1U : 2U});
  }
  FailChecks(2, 5000);
  const Outage outage = LookAfterMs(0);
  EXPECT_EQ(outage.regions(), 100u);
  EXPECT_EQ(outage.ranges.size(), Outage::kMaxRanges);
  EXPECT_TRUE(outage.has_more_ranges);
}

TEST_F(AvailabilityTest, StoresThatOnlyPdReachesAreNoOutage) {
  for (uint64_t store = 1; store <= 5; ++store) FailChecks(store, 300);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(LookAfterMs(1000).regions(), 0u);
  EXPECT_TRUE(watch_.is_settled());
  EXPECT_THAT(FindProblems(state_), ::testing::Contains(HasSubstr("still reports to PD")).Times(5));
}

TEST_F(AvailabilityTest, AnElectionIsAnOutageOnlyIfItLasts) {
  for (int election = 0; election < 3; ++election) {
    for (const uint64_t store : {2, 3}) ReportLeaderless(store, {2});
    EXPECT_EQ(LookAfterMs(1000).regions(), 0u);
    EXPECT_EQ(LookAfterMs(2000).regions(), 0u);
    ReportLeaderless(2, {});
    EXPECT_EQ(LookAfterMs(1000).regions(), 0u);
  }
  EXPECT_EQ(LookAfterMs(60'000).regions(), 0u) << "one follower is cut off";
  ReportLeaderless(2, {2});
  LookAfterMs(0);
  EXPECT_THAT(LookAfterMs(3000).no_leader, ElementsAre(2));
}

TEST_F(AvailabilityTest, PdKnowsTheLeaderOnlyIfNoReplicaReports) {
  state_.regions[1].clear_leader();
  LookAfterMs(0);
  EXPECT_THAT(LookAfterMs(5000).no_leader, IsEmpty());
  for (const uint64_t store : {1, 2, 3}) watch_.OnLoad(store, absl::DeadlineExceededError(""));
  LookAfterMs(0);
  EXPECT_THAT(LookAfterMs(5000).no_leader, ElementsAre(2));
}

TEST_F(AvailabilityTest, AJointConfigurationNeedsBothMajorities) {
  metapb::Region region = state_.regions[1].region();
  region.mutable_peers(2)->set_role(metapb::DemotingVoter);
  metapb::Peer& incoming = *region.add_peers();
  incoming.set_store_id(4);
  incoming.set_role(metapb::IncomingVoter);
  EXPECT_TRUE(HasQuorum(region, {1, 2}));
  EXPECT_FALSE(HasQuorum(region, {1, 3}));
  EXPECT_FALSE(HasQuorum(region, {1, 4}));
}

TEST(StatusInAnOutageTest, NamesTheKeysAndTheRemedy) {
  cli::testing::CliHarness cli;
  cli.probe().dead.insert(cli.cluster().stores()[1].address());
  cli.steering().silent_ms = {{2, 15'000}, {3, 15'000}};
  EXPECT_THAT(cli.Run({"status"}).out, Not(HasSubstr("Unavailable")));
  cli.probe().dead.insert(cli.cluster().stores()[2].address());
  const std::string out = cli.Run({"status"}).out;
  EXPECT_THAT(out, HasSubstr("Unavailable: no reads or writes in 1 of 1 region\n"));
  EXPECT_THAT(out, HasSubstr("  all raw keys of keyspace DEFAULT\n"));
  EXPECT_THAT(out, HasSubstr("Restart stores 2, 3."));
  const Json status = cli.RunJson({"status"}, cli::ExitCode::kUnhealthy);
  EXPECT_EQ(status.at("available"), false);
  EXPECT_EQ(status.at("unavailable").at("no_quorum").size(), 1u);
}

}  // namespace
}  // namespace flotilla::toolkit
