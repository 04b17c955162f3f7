// Most replicas of a region are gone for good: what is left becomes the region again, whatever it
// was in the midst of, and who comes back from among the dead does no harm.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "store/quorum_loss/survivors_api.h"
#include "tests/store/run_job.h"
#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

using recovery::v1::Replica;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class QuorumLossTest : public ::testing::Test {
 protected:
  void TearDown() override {
    for (const std::string& violation : cluster().violations().all()) ADD_FAILURE() << violation;
  }

  virtual StoreClusterOptions Options() const {
    StoreClusterOptions options;
    options.seed = 3;
    options.peer.leader_missing_timeout = seconds(2);
    options.peer.merge_timeout = seconds(3);
    return options;
  }
  StoreCluster& cluster() {
    if (cluster_ == nullptr) cluster_ = std::make_unique<StoreCluster>(Options());
    return *cluster_;
  }

  void Lose(int store) {
    cluster().Crash(store);
    GiveUp(store);
  }
  void GiveUp(int store) {
    const auto id = static_cast<uint64_t>(store);
    cluster().pd().stores[id].set_id(id);
    cluster().pd().stores[id].set_physically_destroyed(true);
    lost_.insert(id);
  }
  // Calls a store's API and waits for the answer.
  template <typename Request, typename Response>
  absl::Status Call(int store, void (SurvivorsApi::*method)(const Request&, Response*, rpc::Done),
                    Request request, Response* response) {
    request.set_cluster_id(asked_cluster_);
    SurvivorsApi api({.store_id = StoreId(static_cast<uint64_t>(store)),
                      .cluster_id = cluster().pd().cluster_id(),
                      .engine = &cluster().engine(store),
                      .log_engine = &cluster().log_engine(store),
                      .host = &cluster().store(store).host(),
                      .manager = &cluster().store(store).manager(),
                      .pd = &cluster().pd(),
                      .executor = &executor_});
    cluster().pd().timestamp = kRecoveredAt;
    std::optional<absl::Status> status;
    (api.*method)(request, response, [&](absl::Status result) { status = std::move(result); });
    EXPECT_TRUE(cluster().RunUntil([&] { return status.has_value(); }));
    return status.value_or(absl::UnknownError("no answer"));
  }
  std::vector<Replica> Survey(int store) {
    recovery::v1::SurveyRequest request;
    request.add_ranges();
    recovery::v1::SurveyResponse response;
    EXPECT_TRUE(Call(store, &SurvivorsApi::Survey, request, &response).ok());
    return {response.replicas().begin(), response.replicas().end()};
  }
  // The reason why nothing was done; empty: the next step is made.
  std::string Revive(int store, const Replica& replica) {
    recovery::v1::ReviveRequest request;
    for (const uint64_t id : lost_) request.add_lost_store_ids(id);
    recovery::v1::Revival& revival = *request.add_revivals();
    revival.set_region_id(replica.region().id());
    revival.set_peer_id(replica.peer_id());
    *revival.mutable_known_epoch() = replica.region().region_epoch();
    revival.set_known_term(replica.term());
    revival.mutable_range()->set_start_key(replica.region().start_key());
    revival.mutable_range()->set_end_key(replica.region().end_key());
    recovery::v1::ReviveResponse response;
    const absl::Status status = Call(store, &SurvivorsApi::Revive, request, &response);
    if (!status.ok()) return std::string(status.message());
    return response.refusals().empty() ? "" : response.refusals(0).reason();
  }
  bool HasLost(const Replica& replica) const {
    for (const metapb::Peer& peer : replica.region().peers()) {
      if (lost_.contains(peer.store_id())) return true;
    }
    return false;
  }
  // Asks the store for the next step of each of its regions, until none names a lost store.
  void ReviveAll(int store) {
    const auto revive = [&] {
      bool is_done = true;
      for (const Replica& replica : Survey(store)) {
        if (!HasLost(replica)) continue;
        is_done = false;
        Revive(store, replica);
      }
      cluster().world().RunFor(std::chrono::milliseconds(100));
      return is_done;
    };
    for (int i = 0; i < 100; ++i) {
      if (revive()) return;
    }
    ADD_FAILURE() << "store " << store << " has regions of the dead";
  }
  void LeadOn(int store, const std::string& key = "k") {
    const auto leads = [&] {
      const RegionViewPtr leader = cluster().LeaderOf(key);
      return leader != nullptr && leader->self.store_id() == static_cast<uint64_t>(store);
    };
    for (int i = 0; i < 10 && !leads(); ++i) {
      const RegionViewPtr leader = cluster().WaitForLeader(key);
      cluster()
          .store(static_cast<int>(leader->self.store_id()))
          .host()
          .TransferLeadership(leader->region.id(), PeerId(cluster().ViewOn(store, key)->self.id()),
                              [](absl::Status) {});
      cluster().RunUntil(leads, seconds(3));
    }
    ASSERT_TRUE(leads());
  }
  bool HasRecordOfLoss(int store) {
    return LoadErasures(cluster().engine(store), {}, 0).value() ==
           Erasures{{Erasure::Kind::kUnknown, kRecoveredAt, {}}};
  }

  static constexpr uint64_t kRecoveredAt = 1000;
  std::set<uint64_t> lost_;
  uint64_t asked_cluster_ = 7;

 private:
  std::unique_ptr<StoreCluster> cluster_;
  DirectExecutor executor_;
};

TEST_F(QuorumLossTest, OneOfThreeGoesOnWithWhatItHas) {
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(cluster().Put("k" + std::to_string(i), "v"));
  LeadOn(1);
  Lose(2);
  Lose(3);
  const net::Epoch before = cluster().ViewOn(1, "k")->region.epoch();
  ReviveAll(1);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(cluster().Get("k" + std::to_string(i)), "v") << i;
  EXPECT_TRUE(cluster().Put("k", "after"));
  const Region& region = cluster().ViewOn(1, "k")->region;
  ASSERT_EQ(region.meta().peers_size(), 1);
  EXPECT_EQ(region.meta().peers(0).store_id(), 1u);
  EXPECT_GT(region.epoch().conf_ver, before.conf_ver);
  EXPECT_GT(region.epoch().version, before.version);
  // It holds after a crash, which leaves the log and what was flushed.
  cluster().Crash(1);
  cluster().Restart(1);
  EXPECT_EQ(cluster().Get("k"), "after");
  EXPECT_EQ(cluster().ViewOn(1, "k")->region.meta().peers_size(), 1);
}

TEST_F(QuorumLossTest, ACrashBetweenAnyTwoStepsIsTakenUp) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  Lose(2);
  Lose(3);
  for (int step = 0; step < 5; ++step) {
    for (const Replica& replica : Survey(1)) {
      if (HasLost(replica)) Revive(1, replica);
    }
    cluster().Crash(1);
    cluster().Restart(1);
    cluster().world().RunFor(std::chrono::milliseconds(50));
  }
  ReviveAll(1);
  EXPECT_EQ(cluster().Get("k"), "v");
}

TEST_F(QuorumLossTest, NothingIsForcedWhereNothingHasTo) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  LeadOn(1);
  Lose(3);
  const net::Epoch before = cluster().ViewOn(1, "k")->region.epoch();
  EXPECT_EQ(Revive(1, Survey(1).at(0)), "") << "two of three are there";
  cluster().Crash(2);
  lost_.insert(2);
  cluster().pd().stores[2].set_id(2);
  EXPECT_THAT(Revive(1, Survey(1).at(0)), HasSubstr("store 2 is not declared lost"));
  cluster().pd().stores[2].set_physically_destroyed(true);
  // A leader that has not noticed yet.
  EXPECT_THAT(Revive(1, Survey(1).at(0)), HasSubstr("still has a leader"));
  EXPECT_EQ(cluster().ViewOn(1, "k")->region.epoch(), before);
  Replica stranger = Survey(1).at(0);
  stranger.set_peer_id(102);
  EXPECT_THAT(Revive(1, stranger), HasSubstr("its peer here is 101"));
  stranger.mutable_region()->set_id(99);
  EXPECT_THAT(Revive(1, stranger), HasSubstr("no replica on this store"));
  asked_cluster_ = 8;
  EXPECT_THAT(Revive(1, stranger), HasSubstr("is for cluster 8, this is cluster 7"));
}

// Nobody can tell what was acknowledged from what was not: all of it is kept.
TEST_F(QuorumLossTest, WhatWasNotCommittedIsKept) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  LeadOn(1);
  for (const uint64_t other : {2, 3}) cluster().network().Cut(StoreId(1), StoreId(other));
  kvrpcpb::RawPutRequest request;
  *request.mutable_context() = cluster().ContextOf(*cluster().ViewOn(1, "k"));
  request.set_key(cluster().RawKey("k"));
  request.set_value("last");
  kvrpcpb::RawPutResponse answer;
  cluster().store(1).api().RawPut(request, &answer, {[](const absl::Status&) {}});
  cluster().world().RunFor(std::chrono::milliseconds(100));
  Lose(2);
  Lose(3);
  const Replica replica = Survey(1).at(0);
  EXPECT_GT(replica.last_index(), replica.commit_index());
  EXPECT_TRUE(replica.led_last());
  ReviveAll(1);
  EXPECT_EQ(cluster().Get("k"), "last");
}

TEST_F(QuorumLossTest, ASplitInTheLogLeavesTwoRegions) {
  ASSERT_TRUE(cluster().Put("a", "v"));
  ASSERT_TRUE(cluster().Put("k", "v"));
  LeadOn(1);
  const RegionViewPtr view = cluster().ViewOn(1, "k");
  // The entry is in the log of store 1 alone.
  cluster().network().SetFilter([](const net::Envelope& envelope) {
    return !std::holds_alternative<raft::AppendRequest>(envelope.message.body);
  });
  kvrpcpb::SplitRegionRequest request;
  *request.mutable_context() = cluster().ContextOf(*view);
  request.add_split_keys(cluster().RawKey("k"));
  kvrpcpb::SplitRegionResponse answer;
  cluster().store(1).api().SplitRegion(request, &answer, [](const absl::Status&) {});
  cluster().world().RunFor(std::chrono::milliseconds(100));
  Lose(2);
  Lose(3);
  cluster().network().SetFilter(nullptr);
  ReviveAll(1);
  EXPECT_EQ(cluster().Get("a"), "v");
  EXPECT_EQ(cluster().Get("k"), "v");
  EXPECT_NE(cluster().ViewOn(1, "a")->region.id(), cluster().ViewOn(1, "k")->region.id());
}

// Were it applied as everything else in the log, the last replica would delete itself.
TEST_F(QuorumLossTest, ItsOwnRemovalIsNotApplied) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  LeadOn(2);
  bool has_arrived = false;
  cluster().network().SetFilter([&](const net::Envelope& envelope) {
    if (envelope.to_store != StoreId(1)) return true;
    if (has_arrived) return false;
    const auto* append = std::get_if<raft::AppendRequest>(&envelope.message.body);
    if (append == nullptr) return true;
    for (const raft::Entry& entry : append->entries) {
      if (entry.type == raft::EntryType::kConfChange) has_arrived = true;
    }
    return true;
  });
  pdpb::RegionHeartbeatResponse instruction;
  metapb::Peer* peer = instruction.mutable_change_peer()->mutable_peer();
  peer->set_id(101);
  peer->set_store_id(1);
  instruction.mutable_change_peer()->set_change_type(eraftpb::RemoveNode);
  const auto is_removed = [&] {
    return cluster().ViewOn(2, "k")->region.FindPeer(PeerId(101)) == nullptr;
  };
  for (int i = 0; i < 10 && !is_removed(); ++i) {
    cluster().Instruct("k", instruction);
    cluster().RunUntil(is_removed, seconds(3));
  }
  ASSERT_TRUE(is_removed());
  ASSERT_TRUE(has_arrived);
  Lose(2);
  Lose(3);
  cluster().network().SetFilter(nullptr);
  ASSERT_NE(cluster().ViewOn(1, "k"), nullptr);
  ReviveAll(1);
  EXPECT_EQ(cluster().Get("k"), "v");
}

// As a process that was away rather than dead, and whose disk is whole.
TEST_F(QuorumLossTest, TheDeadWhoComeBackHearThatTheyAreNoMembers) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  // Store 1 need not be among the majority that has acknowledged it.
  cluster().world().RunFor(seconds(1));
  cluster().Crash(1);
  ASSERT_TRUE(cluster().Put("k", "unknown to store 1"));
  Lose(2);
  Lose(3);
  cluster().Restart(1);
  ReviveAll(1);
  EXPECT_EQ(cluster().Get("k"), "v");
  ASSERT_TRUE(cluster().Put("k", "after"));
  cluster().Restart(2);
  cluster().Restart(3);
  // They are a majority of what they were, and lead each other until they hear of it.
  EXPECT_TRUE(cluster().RunUntil([&] {
    const RegionViewPtr own = cluster().ViewOn(1, "k");
    return own != nullptr && own->peer->leader.load() == own->self.id();
  }));
  cluster().world().RunFor(seconds(30));
  const RegionViewPtr view = cluster().ViewOn(1, "k");
  EXPECT_EQ(view->peer->leader.load(), view->self.id());
  EXPECT_EQ(view->region.meta().peers_size(), 1);
  cluster().Crash(2);
  cluster().Crash(3);
  EXPECT_EQ(cluster().Get("k"), "after");
}

// The region of "a" merges into that of "k", and it all goes down at some step of that.
class MergingTest : public QuorumLossTest,
                    public ::testing::WithParamInterface<std::optional<MergeState::Phase>> {
 protected:
  // The step is made on store 1; nothing: the last one.
  bool HasCome() {
    const Region& source = cluster().ViewOn(1, "a")->region;
    const Region& target = cluster().ViewOn(1, "k")->region;
    if (source.id() == target.id()) return true;
    return GetParam() == MergeState::Phase::kAccepted ? target.merge().phase == GetParam()
                                                      : source.merge().phase == GetParam();
  }
};

INSTANTIATE_TEST_SUITE_P(Steps, MergingTest,
                         ::testing::Values(MergeState::Phase::kPrepared,
                                           MergeState::Phase::kAccepted,
                                           MergeState::Phase::kYielded, std::nullopt));

TEST_P(MergingTest, AllKeysAreServedWhetherItIsUndoneOrDone) {
  ASSERT_TRUE(cluster().Put("a", "v"));
  ASSERT_TRUE(cluster().Put("k", "v"));
  ASSERT_TRUE(cluster().Split("k"));
  for (const char* key : {"a", "k"}) LeadOn(1, key);
  // The followers have to be heard of before a merge begins.
  cluster().world().RunFor(seconds(3));
  pdpb::RegionHeartbeatResponse instruction;
  *instruction.mutable_merge()->mutable_target() = cluster().ViewOn(1, "k")->region.meta();
  cluster().Instruct("a", instruction);
  ASSERT_TRUE(cluster().RunUntil([this] { return HasCome(); }));
  Lose(2);
  Lose(3);
  ReviveAll(1);
  for (const char* key : {"a", "k"}) {
    EXPECT_EQ(cluster().Get(key), "v") << key;
    EXPECT_TRUE(cluster().Put(key, "after")) << key;
  }
  EXPECT_TRUE(cluster().RunUntil([this] {
    return !cluster().ViewOn(1, "a")->region.merge().any() &&
           !cluster().ViewOn(1, "k")->region.merge().any();
  }));
}

class NewReplicaTest : public QuorumLossTest {
 protected:
  StoreClusterOptions Options() const override {
    StoreClusterOptions options = QuorumLossTest::Options();
    options.stores = 4;
    return options;
  }
};

TEST_F(NewReplicaTest, OneThatCameBySnapshotGoesOn) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  pdpb::RegionHeartbeatResponse instruction;
  metapb::Peer* peer = instruction.mutable_change_peer()->mutable_peer();
  peer->set_id(104);
  peer->set_store_id(4);
  instruction.mutable_change_peer()->set_change_type(eraftpb::AddNode);
  cluster().Instruct("k", instruction);
  ASSERT_TRUE(cluster().RunUntil([&] {
    const RegionViewPtr view = cluster().ViewOn(4, "k");
    return view != nullptr && view->region.meta().peers_size() == 4;
  }));
  for (const int store : {1, 2, 3}) Lose(store);
  ReviveAll(4);
  EXPECT_EQ(cluster().Get("k"), "v");
  EXPECT_TRUE(cluster().Put("k", "after"));
}

class FiveReplicasTest : public QuorumLossTest {
 protected:
  StoreClusterOptions Options() const override {
    StoreClusterOptions options = QuorumLossTest::Options();
    options.stores = 5;
    options.voters = 5;
    return options;
  }
};

TEST_F(FiveReplicasTest, TheTwoThatAreLeftGoOnTogether) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  LeadOn(5);
  cluster().network().Isolate(StoreId(1));
  ASSERT_TRUE(cluster().Put("k", "later"));
  cluster().world().RunFor(seconds(1));
  for (const int store : {3, 4, 5}) Lose(store);
  cluster().network().Heal();
  const Replica behind = Survey(1).at(0);
  const Replica ahead = Survey(2).at(0);
  EXPECT_LT(behind.last_index(), ahead.last_index());
  ReviveAll(2);
  EXPECT_EQ(cluster().Get("k"), "later");
  ASSERT_TRUE(cluster().Put("k", "after"));
  // It followed, and is a voter: without it nothing would be committed.
  EXPECT_TRUE(cluster().RunUntil([&] {
    return cluster().ViewOn(1, "k")->region.epoch() == cluster().ViewOn(2, "k")->region.epoch();
  }));
  EXPECT_EQ(cluster().ViewOn(1, "k")->region.meta().peers_size(), 2);
  EXPECT_TRUE(cluster().RunUntil([&] { return HasRecordOfLoss(1) && HasRecordOfLoss(2); }));
  LeadOn(1);
  EXPECT_EQ(cluster().Get("k"), "after");
}

class EmptyRegionTest : public QuorumLossTest {
 protected:
  StoreClusterOptions Options() const override {
    StoreClusterOptions options = QuorumLossTest::Options();
    options.stores = 2;
    options.voters = 1;
    return options;
  }
  absl::Status Create(int store, uint64_t id) {
    recovery::v1::CreateEmptyRequest request;
    metapb::Region& region = *request.mutable_region();
    region.set_id(id);
    region.mutable_region_epoch()->set_version(9);
    region.mutable_region_epoch()->set_conf_ver(1);
    metapb::Peer& peer = *region.add_peers();
    peer.set_id(id + 1);
    peer.set_store_id(2);
    recovery::v1::CreateEmptyResponse response;
    return Call(store, &SurvivorsApi::CreateEmpty, request, &response);
  }
};

TEST_F(EmptyRegionTest, ItServesAndIsThereAfterACrash) {
  ASSERT_TRUE(cluster().Put("k", "v"));
  Lose(1);
  EXPECT_THAT(Survey(2), IsEmpty());
  ASSERT_TRUE(Create(2, 500).ok());
  ASSERT_TRUE(Create(2, 500).ok()) << "the answer may have been lost";
  EXPECT_THAT(std::string(Create(2, 600).message()), HasSubstr("has a replica in the range"));
  EXPECT_EQ(cluster().Get("k"), std::nullopt);
  ASSERT_TRUE(cluster().Put("k", "new"));
  cluster().Crash(2);
  cluster().Restart(2);
  EXPECT_EQ(cluster().Get("k"), "new");
  EXPECT_TRUE(HasRecordOfLoss(2));
}

TEST_F(EmptyRegionTest, OnlyWhatIsOneIsMade) {
  EXPECT_TRUE(absl::IsInvalidArgument(Create(1, 500))) << "its peer would be elsewhere";
}

}  // namespace
}  // namespace flotilla::store
