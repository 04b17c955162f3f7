#include "client/toolkit/cluster_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ClusterHealthTest : public ::testing::Test {
 protected:
  ClusterHealthTest() {
    state_.version = "0.5.0";
    for (int i = 1; i <= 3; ++i) {
      toolkit::MemberState member;
      member.member.set_name("pd-" + std::to_string(i));
      member.is_leader = i == 1;
      state_.members.push_back(member);
      toolkit::StoreState store;
      store.store.set_id(i);
      store.store.set_address("s" + std::to_string(i));
      store.store.set_version("1.0.0");
      store.silent_ms = 3000;
      state_.stores.push_back(store);
    }
    AddRegion(10, "", "m");
    AddRegion(11, "m", "");
  }
  pdpb::Region& AddRegion(uint64_t id, std::string start, std::string end) {
    pdpb::Region& region = state_.regions.emplace_back();
    region.mutable_region()->set_id(id);
    region.mutable_region()->set_start_key(start);
    region.mutable_region()->set_end_key(end);
    for (int i = 1; i <= 3; ++i) {
      metapb::Peer* peer = region.mutable_region()->add_peers();
      peer->set_id(id * 10 + i);
      peer->set_store_id(i);
    }
    *region.mutable_leader() = region.region().peers(0);
    state_.figures[id].set_wanted_voters(3);
    return region;
  }
  static absl::Status Dead() { return absl::UnavailableError("not reachable"); }

  toolkit::ClusterState state_;
};

TEST_F(ClusterHealthTest, AllIsWell) { EXPECT_THAT(toolkit::FindProblems(state_), IsEmpty()); }

TEST_F(ClusterHealthTest, Members) {
  state_.members[2].health = Dead();
  EXPECT_THAT(toolkit::FindProblems(state_), ElementsAre(HasSubstr("PD member pd-3")));
  state_.members[1].health = Dead();
  state_.members[0].is_leader = false;
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("pd-2"), HasSubstr("pd-3"), HasSubstr("PD has no leader"),
                          HasSubstr("only 1 of 3 PD members answer")));
}

TEST_F(ClusterHealthTest, AFullDisk) {
  state_.stores[1].stats.set_capacity(1000);
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("the disk of store 2 at s2 is full")));
  state_.stores[1].stats.set_available(1);
  EXPECT_THAT(toolkit::FindProblems(state_), IsEmpty());
}

TEST_F(ClusterHealthTest, Stores) {
  state_.stores[1].silent_ms = 25'000;
  state_.stores[2].store.set_version("1.1.0");
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("store 2 at s2 has not reported to PD for 25 s"),
                          HasSubstr("different versions: 1.0.0 1.1.0")));
}

TEST_F(ClusterHealthTest, AStoreThatWasDeclaredLost) {
  state_.stores[2].store.set_physically_destroyed(true);
  state_.stores[2].store.set_state(metapb::Offline);
  state_.stores[2].health = Dead();
  state_.stores[2].silent_ms = 25'000;
  state_.stores[2].peers = 2;
  EXPECT_THAT(
      toolkit::FindProblems(state_),
      ElementsAre(HasSubstr("store 3 at s3 was declared lost: 2 replicas still to be rebuilt"),
                  HasSubstr("2 stores cannot hold the 3 replicas")));
}

TEST_F(ClusterHealthTest, ReplicasThatDiffer) {
  repair::v1::RegionCheck& check = state_.checks[10];
  check.set_region_id(10);
  check.set_agreement(repair::v1::Comparison::EQUAL);
  EXPECT_THAT(toolkit::FindProblems(state_), IsEmpty());
  check.add_differing()->set_store_id(3);
  check.set_has_majority(true);
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("region 10: the replica on store 3 does not hold what")));
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("flotilla region repair 10 --store 3")));
  check.add_differing()->set_store_id(1);
  check.set_has_majority(false);
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("region 10: the replicas on stores 3, 1 differ, "
                                    "and no majority agrees")));
}

TEST_F(ClusterHealthTest, AMajorityOfReplicasIsGone) {
  state_.stores[1].health = Dead();
  state_.stores[2].health = Dead();
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("store 2"), HasSubstr("store 3"),
                          HasSubstr("2 regions: 10, 11 without a reachable majority")));
}

TEST_F(ClusterHealthTest, Regions) {
  state_.regions[0].clear_leader();
  state_.regions[1].mutable_region()->mutable_peers()->RemoveLast();
  *state_.regions[1].add_pending_peers() = state_.regions[1].region().peers(1);
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("region 10 without a leader"),
                          HasSubstr("region 11 with too few replicas"),
                          HasSubstr("region 11 with a replica that is down")));
}

TEST_F(ClusterHealthTest, FewerStoresThanReplicasAreAProblemOfTheCluster) {
  state_.stores.resize(1);
  for (pdpb::Region& region : state_.regions) {
    region.mutable_region()->mutable_peers()->DeleteSubrange(1, 2);
  }
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre("1 store cannot hold the 3 replicas that the placement rules ask for: if "
                          "its disk is lost, so are the data. Add 2 stores, or lower "
                          "schedule.max-replicas"));
  EXPECT_EQ(toolkit::FindProblems(state_)[0], toolkit::FindStoreShortage(state_));
  for (auto& [id, figures] : state_.figures) figures.set_wanted_voters(1);
  EXPECT_THAT(toolkit::FindProblems(state_), IsEmpty());
}

TEST_F(ClusterHealthTest, RegionsHaveAsManyReplicasAsTheirRulesAskFor) {
  for (uint64_t id = 4; id <= 5; ++id) {
    state_.stores.push_back(state_.stores[0]);
    state_.stores.back().store.set_id(id);
  }
  state_.figures[11].set_wanted_voters(5);
  EXPECT_THAT(toolkit::FindProblems(state_),
              ElementsAre(HasSubstr("region 11 with too few replicas")));
}

TEST_F(ClusterHealthTest, ADeadStoreIsNotUp) {
  toolkit::StoreState& store = state_.stores[0];
  EXPECT_EQ(toolkit::StateText(store), "up");
  store.health = Dead();
  EXPECT_EQ(toolkit::StateText(store), "unreachable") << "before PD notices";
  store.silent_ms = 21'000;
  EXPECT_EQ(toolkit::StateText(store), "disconnected");
  store.detail.set_state("down");
  EXPECT_EQ(toolkit::StateText(store), "down");
  store.store.set_state(metapb::Offline);
  EXPECT_EQ(toolkit::StateText(store), "leaving");
}

TEST_F(ClusterHealthTest, ReleasesThatDifferAreNoted) {
  EXPECT_THAT(toolkit::FindNotes(state_), IsEmpty());
  for (toolkit::StoreState& store : state_.stores) store.store.set_git_hash("0.5.0");
  state_.stores[0].store.set_git_hash("0.6.0");
  EXPECT_THAT(
      toolkit::FindNotes(state_),
      ElementsAre("servers older than 0.6.0: store 2 at s2 (0.5.0), store 3 at s3 (0.5.0); the "
                  "cluster's version stays 0.5.0 until they are upgraded"));
  EXPECT_THAT(toolkit::FindProblems(state_), IsEmpty());
}

TEST_F(ClusterHealthTest, AnUpgradeEndsWithTheClustersVersion) {
  for (toolkit::StoreState& store : state_.stores) store.store.set_git_hash("0.6.1");
  for (toolkit::MemberState& member : state_.members) member.release = "0.6.1";
  EXPECT_THAT(toolkit::FindNotes(state_), IsEmpty()) << "PD is about to raise it";
  state_.members[0].health = absl::UnavailableError("down");
  EXPECT_THAT(toolkit::FindNotes(state_),
              ElementsAre("the cluster's version stays 0.5.0 until PD member "
                          "pd-1 runs or is removed"));
  state_.members[0].health = absl::OkStatus();
  state_.is_version_held = true;
  EXPECT_THAT(toolkit::FindNotes(state_),
              ElementsAre(HasSubstr("the cluster's version is held at 0.5.0: a downgrade is "
                                    "possible, and what needs the log entries and formats of 0.6.0 "
                                    "is off")));
  state_.members[0].release = "0.5.0";
  EXPECT_THAT(
      toolkit::FindNotes(state_),
      ElementsAre("servers older than 0.6.1: PD member pd-1 (0.5.0); the cluster's version stays "
                  "0.5.0 until they are upgraded and schedule.raise-cluster-version is "
                  "true"));
  state_.is_version_held = false;
  state_.version = "0.6.0";
  state_.members[0].release = "0.6.0";
  EXPECT_THAT(toolkit::FindNotes(state_),
              ElementsAre("servers older than 0.6.1: PD member pd-1 (0.6.0)"));
}

TEST_F(ClusterHealthTest, Gaps) {
  state_.regions[1].mutable_region()->set_start_key("n");
  EXPECT_THAT(toolkit::FindProblems(state_), ElementsAre(HasSubstr("before region 11")));
  state_.regions.pop_back();
  EXPECT_THAT(toolkit::FindProblems(state_), ElementsAre(HasSubstr("the end of the key space")));
  state_.regions.clear();
  EXPECT_THAT(toolkit::FindProblems(state_), ElementsAre(HasSubstr("not bootstrapped")));
}

TEST_F(ClusterHealthTest, ManyRegionsAreOneSentence) {
  state_.regions.clear();
  for (int i = 0; i < 20; ++i) {
    AddRegion(100 + i, i == 0 ? "" : std::string(1, 'a' + i),
              i == 19 ? "" : std::string(1, 'b' + i))
        .clear_leader();
  }
  EXPECT_THAT(
      toolkit::FindProblems(state_),
      ElementsAre("20 regions: 100, 101, 102, 103, 104 and others without a leader known to PD"));
}

}  // namespace
}  // namespace flotilla::cli
