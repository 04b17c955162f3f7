// What an operator can do about replicas and stores that are damaged or gone, on a whole cluster
// under virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/pdclient/quarantine.h"
#include "flotilla/quarantine.pb.h"
#include "tests/sim/check/settled.h"
#include "tests/sim/cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr int kStores = 4;

class RepairTest : public ::testing::Test {
 protected:
  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    ASSERT_TRUE(cluster_.Start().ok());
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(Put("k" + std::to_string(i), "v").ok());
    ASSERT_TRUE(cluster_.world().RunUntil([&] { return HasThreeVoters(); }, minutes(5)));
    ASSERT_TRUE(Settles());
  }

  static Plan MakePlan() {
    Plan plan = Plan::ForScenario(/*pd_members=*/3, /*stores=*/kStores);
    plan.pd.replica.schedule.store_down_after = minutes(30);
    plan.store.core.consistency = {};
    return plan;
  }
  bool HasThreeVoters() {
    const auto led = cluster_.Led();
    return led.size() == 1 && led.front()->region.conf_state().voters.size() == 3;
  }
  bool Settles() {
    return cluster_.world().RunUntil([&] { return WhatIsUnsettled(cluster_).empty(); }, minutes(5));
  }
  pdclient::PdClient& pd() { return cluster_.clients().front()->pd(); }

  template <typename Result, typename Call>
  Result Await(Call call) {
    std::optional<Result> result;
    call([&result](Result got) { result = std::move(got); });
    cluster_.world().RunUntil([&] { return result.has_value(); }, minutes(10));
    CHECK(result.has_value());
    return *std::move(result);
  }
  absl::Status Put(const std::string& key, const std::string& value) {
    return Await<absl::Status>([&](auto done) {
      cluster_.clients().front()->raw().PutAsync(key, value, {}, std::move(done));
    });
  }
  absl::StatusOr<store::Comparison> Check() {
    const store::RegionViewPtr leader = cluster_.Led().front();
    StoreNode* const node = cluster_.StoreOf(StoreId(leader->self.store_id()));
    return Await<absl::StatusOr<store::Comparison>>([&](auto done) {
      node->core().checker().Check(leader->region.id(), env::Instant::max(), std::move(done));
    });
  }
  std::vector<repair::v1::RegionCheck> KnownChecks() {
    const auto checks = Await<absl::StatusOr<std::vector<repair::v1::RegionCheck>>>(
        [&](auto done) { pd().GetChecks(std::move(done)); });
    CHECK_OK(checks.status());
    return *checks;
  }
  absl::StatusOr<uint64_t> DeclareLost(StoreId store) {
    return Await<absl::StatusOr<uint64_t>>(
        [&](auto done) { pd().DeclareLost(store, std::move(done)); });
  }
  absl::StatusOr<repair::v1::RebuildReplicaResponse> Rebuild(RegionId region, StoreId store) {
    return Await<absl::StatusOr<repair::v1::RebuildReplicaResponse>>(
        [&](auto done) { pd().RebuildReplica(region, store, std::move(done)); });
  }
  metapb::Peer Follower() {
    const store::RegionViewPtr leader = cluster_.Led().front();
    for (const metapb::Peer& peer : leader->region.meta().peers()) {
      if (peer.id() != leader->self.id()) return peer;
    }
    return {};
  }
  // One key of the region is gone, on one store.
  void LoseAKey(StoreId store, int keys = 1) {
    engine::MemoryKvEngine& engine = cluster_.StoreOf(store)->disk().engine;
    const auto it = engine.NewIterator(engine::ColumnFamily::kDefault);
    it->SeekToFirst();
    const auto batch = engine.NewBatch();
    for (int i = 0; i < keys; ++i, it->Next()) {
      ASSERT_TRUE(it->Valid());
      batch->Delete(engine::ColumnFamily::kDefault, it->key());
    }
    CHECK_OK(engine.Write(*batch));
  }
  // The first key that LoseAKey takes.
  absl::Status Read() {
    using Value = absl::StatusOr<std::optional<std::string>>;
    const auto value = Await<Value>(
        [&](auto done) { cluster_.clients().front()->raw().GetAsync("k0", {}, std::move(done)); });
    if (value.ok() && *value != "v") ADD_FAILURE() << "a replica that differs has served a read";
    return value.status();
  }
  absl::Status Trust(RegionId region, uint64_t store) {
    using Response = quarantine::v1::TrustReplicaResponse;
    quarantine::v1::TrustReplicaRequest request;
    request.set_region_id(region.value());
    request.set_store_id(store);
    return Await<absl::StatusOr<Response>>([&](auto done) {
             pd().CallMethod<decltype(request), Response>(
                 "flotilla.quarantine.v1.Quarantine/TrustReplica", request, std::move(done));
           })
        .status();
  }
  void ExpectRebuilt(uint64_t peer) {
    ASSERT_TRUE(AwaitPeerGone(peer));
    ASSERT_TRUE(cluster_.world().RunUntil(
        [&] { return HasThreeVoters() && !cluster_.Led().front()->region.has_quarantined(); },
        minutes(5)));
    ASSERT_TRUE(Settles());
    EXPECT_TRUE(Read().ok());
    const auto again = Check();
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(again->agreement, store::Agreement::kEqual) << Describe(*again);
    CheckReplicas(cluster_);
    EXPECT_TRUE(cluster_.violations().empty());
  }
  static bool AdmitsReplicaRead(StoreNode& node, RegionId region) {
    const store::RegionViewPtr view = node.core().index().Find(region);
    if (view == nullptr) return false;
    kvrpcpb::Context context;
    context.set_region_id(region.value());
    *context.mutable_peer() = view->self;
    *context.mutable_region_epoch() = view->region.meta().region_epoch();
    context.set_replica_read(true);
    const store::LocalReader reader(node.id(), &node.core().index(), nullptr, nullptr);
    return reader.Admit(context, store::Access::kRead).ok();
  }
  void KillPd() {
    for (auto& node : cluster_.pd()) node->Kill();
  }
  void StartPd() {
    for (auto& node : cluster_.pd()) cluster_.StartPd(*node);
  }
  bool AwaitPeerGone(uint64_t peer) {
    return cluster_.world().RunUntil(
        [&] {
          if (!HasThreeVoters()) return false;
          const auto led = cluster_.Led();
          return led.front()->region.FindPeer(PeerId(peer)) == nullptr &&
                 WhatIsUnsettled(cluster_).empty();
        },
        minutes(10));
  }

  Cluster cluster_{MakePlan()};
};

TEST_F(RepairTest, ACheckInFlightDoesNotUnsettleTheCluster) {
  const AppliedIndexes earlier = AppliedByLeaders(cluster_);
  const store::RegionViewPtr leader = cluster_.Led().front();
  store::StoreCore& store = cluster_.StoreOf(StoreId(leader->self.store_id()))->core();
  store.checker().Check(leader->region.id(), env::Instant::max(), [](auto) {});
  ASSERT_TRUE(
      cluster_.world().RunUntil([&] { return AppliedByLeaders(cluster_) != earlier; }, minutes(1)));

  EXPECT_EQ(WhatIsUnsettled(cluster_, earlier), "");
  EXPECT_THAT(WhatIsUnsettled(cluster_, AppliedByLeaders(cluster_)), HasSubstr("has applied"));
  LoseAKey(StoreId(Follower().store_id()));
  EXPECT_THAT(WhatIsUnsettled(cluster_, earlier), HasSubstr("has applied"));
}

TEST_F(RepairTest, SoundReplicasAreEqual) {
  const auto comparison = Check();
  ASSERT_TRUE(comparison.ok()) << comparison.status();
  EXPECT_EQ(comparison->agreement, store::Agreement::kEqual) << Describe(*comparison);
  cluster_.world().RunFor(seconds(5));
  const auto checks = KnownChecks();
  ASSERT_EQ(checks.size(), 1u);
  EXPECT_EQ(checks[0].agreement(), repair::v1::Comparison::EQUAL);
  EXPECT_TRUE(checks[0].differing().empty());
}

TEST_F(RepairTest, AFollowerThatDiffersIsRebuiltAndItsDataAreKept) {
  const metapb::Peer victim = Follower();
  LoseAKey(StoreId(victim.store_id()));
  const auto comparison = Check();
  ASSERT_TRUE(comparison.ok()) << comparison.status();
  EXPECT_EQ(comparison->agreement, store::Agreement::kDiffers) << Describe(*comparison);
  EXPECT_TRUE(comparison->has_majority);
  ExpectRebuilt(victim.id());
  for (const auto& check : KnownChecks()) EXPECT_TRUE(check.differing().empty());
  for (auto& node : cluster_.stores()) {
    const auto copies = node->disk().files.List("quarantine");
    ASSERT_EQ(copies.ok() ? copies->size() : 0, node->id().value() == victim.store_id() ? 1u : 0u);
    if (!copies.ok()) continue;
    EXPECT_FALSE(node->disk().files.List("quarantine/" + copies->front()).value().empty());
  }
}

TEST_F(RepairTest, ALeaderThatDiffersStopsServingAlsoWithoutPdAndAfterARestart) {
  const store::RegionViewPtr leader = cluster_.Led().front();
  StoreNode& node = *cluster_.StoreOf(StoreId(leader->self.store_id()));
  EXPECT_TRUE(AdmitsReplicaRead(node, leader->region.id()));
  LoseAKey(node.id());
  KillPd();
  ASSERT_TRUE(Check().ok());
  cluster_.world().RunFor(seconds(2));
  ASSERT_EQ(cluster_.Led().size(), 1u);
  EXPECT_NE(cluster_.Led().front()->self.id(), leader->self.id());
  EXPECT_TRUE(Read().ok());
  EXPECT_TRUE(Put("k1", "w").ok());
  EXPECT_FALSE(AdmitsReplicaRead(node, leader->region.id()));
  node.Kill(testing::CrashMoment::kBetweenSteps);
  StartPd();
  ASSERT_TRUE(cluster_.StartStore(node).ok());
  cluster_.world().RunFor(seconds(1));
  EXPECT_FALSE(AdmitsReplicaRead(node, leader->region.id()));
  ExpectRebuilt(leader->self.id());
}

TEST_F(RepairTest, TheChildrenOfASplitBetweenTheComparisonsAreRebuiltToo) {
  const store::RegionViewPtr leader = cluster_.Led().front();
  const StoreId victim(Follower().store_id());
  LoseAKey(victim);
  cluster_.StoreOf(StoreId(leader->self.store_id()))
      ->core()
      .checker()
      .Check(leader->region.id(), env::Instant::max(), [](auto) {});
  cluster_.world().RunFor(seconds(1));
  const auto keys =
      cluster_.StoreOf(victim)->disk().engine.NewIterator(engine::ColumnFamily::kDefault);
  keys->SeekToLast();
  pd().SplitRegions({std::string(keys->key())}, [](const auto&) {});
  ASSERT_TRUE(cluster_.world().RunUntil([&] { return cluster_.Led().size() == 2; }, seconds(3)));
  cluster_.world().RunFor(minutes(2));
  ASSERT_TRUE(Settles());
  CheckReplicas(cluster_);
  EXPECT_TRUE(cluster_.violations().empty());
}

TEST_F(RepairTest, AFindingThatOnlyPdHasIsEnforced) {
  const metapb::Peer victim = Follower();
  LoseAKey(StoreId(victim.store_id()));
  repair::v1::Comparison comparison;
  *comparison.mutable_region() = cluster_.Led().front()->region.meta();
  comparison.set_agreement(comparison.DIFFERS);
  comparison.set_has_majority(true);
  *comparison.add_replicas()->mutable_peer() = victim;
  comparison.mutable_replicas(0)->set_verdict(comparison.DISAGREES);
  ASSERT_TRUE(
      Await<absl::Status>([&](auto done) { pd().ReportCheck(comparison, std::move(done)); }).ok());
  ExpectRebuilt(victim.id());
}

TEST_F(RepairTest, WithoutAMajorityNothingIsServedUntilAnOperatorChooses) {
  const metapb::Region region = cluster_.Led().front()->region.meta();
  const RegionId id(region.id());
  const metapb::Peer right = Follower();
  EXPECT_THAT(std::string(Trust(id, right.store_id()).message()), HasSubstr("is quarantined"));
  int lost = 0;
  uint64_t wrong = 0;
  for (const metapb::Peer& peer : region.peers()) {
    if (peer.id() == right.id()) continue;
    LoseAKey(StoreId(peer.store_id()), ++lost);
    wrong = peer.id();
  }
  ASSERT_FALSE(Check().value().has_majority);
  cluster_.world().RunFor(minutes(2));
  EXPECT_THAT(std::string(Read().message()), HasSubstr("no majority agrees"));
  EXPECT_FALSE(Put("k1", "w").ok());
  EXPECT_THAT(std::string(Rebuild(id, StoreId(right.store_id())).status().message()),
              HasSubstr("--trust"));

  ASSERT_TRUE(Trust(id, right.store_id()).ok());
  ExpectRebuilt(wrong);
  EXPECT_NE(cluster_.Led().front()->region.FindPeer(PeerId(right.id())), nullptr);
}

TEST_F(RepairTest, AReplicaThatReturnsDecidesBetweenTwoThatDiffer) {
  const store::RegionViewPtr leader = cluster_.Led().front();
  StoreNode& absent = *cluster_.StoreOf(StoreId(Follower().store_id()));
  absent.Kill(testing::CrashMoment::kBetweenSteps);
  LoseAKey(StoreId(leader->self.store_id()));
  std::optional<bool> has_majority;
  cluster_.StoreOf(StoreId(leader->self.store_id()))
      ->core()
      .checker()
      .Check(leader->region.id(), env::Instant::max(),
             [&](const auto& outcome) { has_majority = outcome.value().has_majority; });
  ASSERT_TRUE(cluster_.world().RunUntil([&] { return has_majority.has_value(); }, minutes(29)));
  EXPECT_EQ(has_majority, false);
  cluster_.world().RunFor(seconds(1));
  EXPECT_FALSE(Read().ok());

  ASSERT_TRUE(cluster_.StartStore(absent).ok());
  ExpectRebuilt(leader->self.id());
}

TEST_F(RepairTest, WithoutAnotherStoreItIsMadeAnewWhereItWas) {
  for (auto& node : cluster_.stores()) {
    if (cluster_.Led().front()->region.FindPeerOn(node->id()) == nullptr) {
      node->Kill(testing::CrashMoment::kBetweenSteps);
    }
  }
  cluster_.world().RunFor(seconds(25));
  const metapb::Peer victim = Follower();
  LoseAKey(StoreId(victim.store_id()));
  const RegionId region = cluster_.Led().front()->region.id();
  const auto begun = Rebuild(region, StoreId(victim.store_id()));
  ASSERT_TRUE(begun.ok()) << begun.status();
  EXPECT_THAT(begun->steps(0), HasSubstr("remove peer"));
  ASSERT_TRUE(cluster_.world().RunUntil(
      [&] {
        if (!HasThreeVoters()) return false;
        const store::Region& now = cluster_.Led().front()->region;
        return now.FindPeer(PeerId(victim.id())) == nullptr &&
               now.FindPeerOn(StoreId(victim.store_id())) != nullptr;
      },
      minutes(10)));
  cluster_.world().RunFor(seconds(10));
  const auto again = Check();
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->agreement, store::Agreement::kEqual) << Describe(*again);
}

TEST_F(RepairTest, ALostStoreIsReplacedAtOnceAndDoesNotComeBack) {
  const StoreId lost(Follower().store_id());
  EXPECT_THAT(std::string(DeclareLost(lost).status().message()), HasSubstr("reported to PD"));
  StoreNode& node = *cluster_.StoreOf(lost);
  node.Kill(testing::CrashMoment::kBetweenSteps);
  cluster_.world().RunFor(seconds(25));
  const auto replicas = DeclareLost(lost);
  ASSERT_TRUE(replicas.ok()) << replicas.status();
  EXPECT_EQ(*replicas, 1u);
  // Half an hour would have to pass otherwise.
  ASSERT_TRUE(cluster_.world().RunUntil(
      [&] {
        return HasThreeVoters() && cluster_.Led().front()->region.FindPeerOn(lost) == nullptr;
      },
      minutes(2)));
  ASSERT_TRUE(cluster_.world().RunUntil(
      [&] {
        PdNode* const leader = cluster_.PdLeader();
        if (leader == nullptr) return false;
        const auto store = leader->Leading()->cluster.GetStore(lost);
        return store.has_value() && store->meta.state() == metapb::Tombstone;
      },
      minutes(1)));
  const absl::Status back = cluster_.StartStore(node);
  EXPECT_THAT(std::string(back.message()), HasSubstr("was declared lost"));
  const auto comparison = Check();
  ASSERT_TRUE(comparison.ok()) << comparison.status();
  EXPECT_EQ(comparison->agreement, store::Agreement::kEqual) << Describe(*comparison);
}

TEST_F(RepairTest, TheLastMajorityIsNotGivenUp) {
  const StoreId lost(Follower().store_id());
  cluster_.StoreOf(lost)->Kill(testing::CrashMoment::kBetweenSteps);
  std::optional<StoreId> second;
  for (const metapb::Peer& peer : cluster_.Led().front()->region.meta().peers()) {
    const StoreId store(peer.store_id());
    if (store != lost) second = store;
  }
  cluster_.StoreOf(*second)->Kill(testing::CrashMoment::kBetweenSteps);
  cluster_.world().RunFor(seconds(30));
  EXPECT_THAT(std::string(DeclareLost(lost).status().message()),
              HasSubstr("no majority of sound voters"));
}

}  // namespace
}  // namespace flotilla::sim
