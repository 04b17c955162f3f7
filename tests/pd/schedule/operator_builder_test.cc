#include "pd/schedule/operator_builder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/env/random.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class OperatorBuilderTest : public ::testing::Test {
 protected:
  absl::StatusOr<std::vector<OpStep>> Plan(const RegionInfo& region, const WantedPeers& wanted) {
    absl::StatusOr<std::vector<OpStep>> steps = absl::UnknownError("");
    built_.Look([&](const ScheduleView& view) { steps = PlanPeers(view, region, wanted); });
    return steps;
  }
  std::vector<std::string> Texts(const RegionInfo& region, const WantedPeers& wanted) {
    const auto steps = Plan(region, wanted);
    EXPECT_TRUE(steps.ok()) << steps.status();
    std::vector<std::string> texts;
    if (!steps.ok()) return texts;
    for (const OpStep& step : *steps) texts.push_back(Describe(step));
    return texts;
  }
  static WantedPeers Voters(std::initializer_list<uint64_t> stores) {
    WantedPeers wanted;
    for (const uint64_t store : stores) wanted[StoreId(store)] = metapb::Voter;
    return wanted;
  }

  ClusterBuilder built_{8};
};

// The regions are idle, so their leaders report nothing wrong.
TEST_F(OperatorBuilderTest, NoMergeOrRemovalReliesOnAStoreWithAFailure) {
  const auto region = MakeRegion(1, "", "m", {1, 2, 3});
  const auto neighbour = MakeRegion(2, "m", "", {1, 2, 3});
  const auto merge = [&] {
    absl::Status status;
    built_.Look([&](const ScheduleView& view) {
      status = PlanMerge(view, *region, *neighbour, "").status();
    });
    return status;
  };
  ASSERT_EQ(merge(), absl::OkStatus());
  built_.HangDisk(2);
  EXPECT_THAT(std::string(merge().message()), HasSubstr("store 2, which fails"));
  EXPECT_FALSE(Plan(*region, Voters({1, 2})).ok());
  EXPECT_TRUE(Plan(*region, Voters({1, 3, 4})).ok());
}

TEST_F(OperatorBuilderTest, VotersChangePlacesAllAtOnce) {
  const auto region = MakeRegion(1, "", "", {1, 2, 3});
  EXPECT_THAT(Texts(*region, Voters({1, 2, 3})), ElementsAre());
  EXPECT_THAT(Texts(*region, Voters({1, 2, 4})),
              ElementsAre("add learner 0 on store 4",
                          "promote learner 0 on store 4, demote voter 103 on store 3",
                          "remove peer 103 on store 3"));
  EXPECT_THAT(Texts(*region, Voters({1, 2})), ElementsAre("remove peer 103 on store 3"));
  EXPECT_THAT(Texts(*region, Voters({1, 2, 3, 4})),
              ElementsAre("add learner 0 on store 4", "promote learner 0 on store 4"));
}

TEST_F(OperatorBuilderTest, TheLeaderHandsOnBeforeItGoes) {
  const auto region = MakeRegion(1, "", "", {1, 2});
  EXPECT_THAT(Texts(*region, Voters({2, 3})),
              ElementsAre("add learner 0 on store 3", "transfer leader from store 1 to store 2",
                          "promote learner 0 on store 3, demote voter 101 on store 1",
                          "remove peer 101 on store 1"));
  // Nobody who stays could lead.
  EXPECT_THAT(Texts(*MakeRegion(1, "", "", {1}), Voters({3})),
              ElementsAre("add learner 0 on store 3", "promote learner 0 on store 3",
                          "transfer leader from store 1 to store 3", "remove peer 101 on store 1"));
}

TEST_F(OperatorBuilderTest, ALearnerThatIsBehindCatchesUpBeforeItVotes) {
  const auto region = MakeRegion(1, "", "", {1, 2, 3});
  region->meta.mutable_peers(2)->set_role(metapb::Learner);
  EXPECT_THAT(Texts(*region, Voters({1, 2, 3})), ElementsAre("promote learner 103 on store 3"));
  region->pending_peers = {region->meta.peers(2)};
  EXPECT_THAT(Texts(*region, Voters({1, 2, 3})),
              ElementsAre("add learner 103 on store 3", "promote learner 103 on store 3"));
}

TEST_F(OperatorBuilderTest, NoMajorityNoPlan) {
  const auto region = MakeRegion(1, "", "", {1, 2, 3});
  *region->down_peers.emplace_back().mutable_peer() = region->meta.peers(1);
  EXPECT_TRUE(Plan(*region, Voters({1, 3, 4})).ok());
  EXPECT_THAT(std::string(Plan(*region, Voters({1, 2})).status().message()),
              HasSubstr("2 voters, of which 1 can be reached"));
  region->down_peers.clear();
  region->pending_peers = {region->meta.peers(1)};
  EXPECT_FALSE(Plan(*region, Voters({1, 2})).ok()) << "the other one is far behind";
  EXPECT_TRUE(Plan(*region, Voters({1, 3})).ok());
  EXPECT_FALSE(Plan(*region, {}).ok());
  region->leader.Clear();
  EXPECT_THAT(std::string(Plan(*region, Voters({1})).status().message()), HasSubstr("no leader"));
}

// From any peers to any others: the steps can be done one after the other, a voter always leads,
// and there are never fewer voters than before or after.
TEST_F(OperatorBuilderTest, EveryWayIsSafeAndEndsWhereItShould) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    env::Random random(seed);
    const auto draw = [&random] {
      WantedPeers peers;
      const uint64_t count = random.Between(1, 5);
      while (peers.size() < count) {
        const bool learns = !peers.empty() && random.Chance(0.3);
        peers[StoreId(random.Between(1, 8))] = learns ? metapb::Learner : metapb::Voter;
      }
      peers.begin()->second = metapb::Voter;
      return peers;
    };
    const auto voters_of = [](const WantedPeers& peers) {
      return std::count_if(peers.begin(), peers.end(),
                           [](const auto& peer) { return peer.second == metapb::Voter; });
    };
    const WantedPeers from = draw();
    const WantedPeers to = draw();
    std::vector<uint64_t> stores;
    for (const auto& [store, role] : from) stores.push_back(store.value());
    auto region = MakeRegion(1, "", "", stores);
    for (metapb::Peer& peer : *region->meta.mutable_peers()) {
      peer.set_role(from.at(StoreId(peer.store_id())));
    }
    const auto steps = Plan(*region, to);
    ASSERT_TRUE(steps.ok()) << steps.status();
    Operator op = MakeOperator("test", OperatorKind::kRegion, *region, *steps);
    uint64_t next_id = 1000;
    ASSERT_TRUE(GiveIds(op, [&next_id] { return PeerId(next_id++); }));
    RegionPtr now = region;
    for (const OpStep& step : op.steps) {
      ASSERT_FALSE(IsFinished(step, *now)) << "seed " << seed << ": " << Describe(step);
      ASSERT_TRUE(CheckInProgress(step, *now).ok()) << "seed " << seed << ": " << Describe(step);
      pdpb::RegionHeartbeatResponse instruction;
      ASSERT_TRUE(FillInstruction(step, *now, &instruction));
      now = Obey(*now, instruction);
      ASSERT_TRUE(IsFinished(step, *now)) << "seed " << seed << ": " << Describe(step);
      EXPECT_GE(voters_of(PeersOf(*now)), std::min(voters_of(from), voters_of(to)));
      EXPECT_EQ(now->FindPeer(PeerId(now->leader.id()))->role(), metapb::Voter);
    }
    EXPECT_EQ(PeersOf(*now), to) << "seed " << seed;
  }
}

}  // namespace
}  // namespace flotilla::pd
