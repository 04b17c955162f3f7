// The cluster's version over one leading member of PD: when it is raised, and who is refused then.
#include "pd/meta/cluster_version.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "common/config/option_set.h"
#include "pd/leader/leadership.h"
#include "pd/meta/etcd_space.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

constexpr env::Duration kAWhile = 2 * VersionKeeper::kInterval;
constexpr char kFloor[] = "0.5.0";
constexpr char kThis[] = "0.6.0";

// A cluster whose version is held at the floor.
class ClusterVersionTest : public LeaderFixture {
 protected:
  ClusterVersionTest() : LeaderFixture(Held()) {
    Bootstrap();
    EXPECT_EQ(Start(1, kThis).type(), pdpb::OK);
  }

  static ScheduleConfig Held() {
    ScheduleConfig config;
    config.raise_cluster_version = false;
    return config;
  }
  // As by `flotilla config set`.
  void LetItRise() {
    meta::v1::Command command;
    (*command.mutable_set_options()->mutable_values())["schedule.raise-cluster-version"] = "true";
    ASSERT_TRUE(store_.Apply(command).ok());
    leadership_.Current()->directive_source.Refresh();
  }
  std::string Version() { return VersionOf(*store_.reader().Cluster()).ToString(); }

  // What a store is told that starts with this release.
  pdpb::Error Start(uint64_t id, const std::string& release) {
    registry::v1::RegisterRequest request;
    *request.mutable_store() = MakeStore(id);
    request.mutable_store()->set_git_hash(release);
    request.set_nonce(++nonce_);
    request.set_generation(store_.reader().StoreMemory(id)->generation());
    return Call(registry_api_, &StoreRegistryApi::Register, request).header().error();
  }
  pdpb::Error Put(uint64_t id, const std::string& release) {
    pdpb::PutStoreRequest request;
    *request.mutable_store() = MakeStore(id);
    request.mutable_store()->set_git_hash(release);
    return Call(cluster_api_, &ClusterApi::PutStore, request).header().error();
  }
  absl::Status Raise(const std::string& version) {
    meta::v1::Command command;
    command.mutable_raise_cluster_version()->set_version(version);
    return store_.Apply(command).status();
  }

  // As an old release leaves the metadata, with a store that then stays absent.
  void GoBelowTheFloor() {
    StepDown();
    meta::v1::ClusterMeta cluster = *store_.reader().Cluster();
    cluster.clear_cluster_version();
    const auto batch = store_.engine().NewBatch();
    batch->Put(kMeta, kClusterKey, cluster.SerializeAsString());
    metapb::Store absent = MakeStore(4);
    absent.set_git_hash("0.3.0");
    batch->Put(kMeta, StoreKey(4), absent.SerializeAsString());
    CHECK_OK(store_.engine().Write(*batch));
  }

  uint64_t nonce_ = 0;
};

TEST_F(ClusterVersionTest, WaitsForTheLastStoreAlsoIfThatIsDown) {
  EXPECT_EQ(Start(4, kFloor).type(), pdpb::OK);
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kFloor);
  clock_.Advance(std::chrono::hours(24));
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kFloor) << "it may be cut off from PD alone";
  EXPECT_EQ(Start(4, kThis).type(), pdpb::OK);
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
  StepDown();
  BecomeLeader(Term(6));
  EXPECT_EQ(leadership_.Current()->version.load(), Release::Parse(kThis));
}

TEST_F(ClusterVersionTest, StaysAsItIsWhileThatIsWanted) {
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kFloor);
  EXPECT_EQ(Start(4, kFloor).type(), pdpb::OK) << "a downgrade is possible";
}

TEST_F(ClusterVersionTest, WaitsForTheLastMemberOfPd) {
  ASSERT_TRUE(store_.Apply(MakeAddition({"b", "b:1", PeerId(2), kFloor})).ok());
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kFloor);
  meta::v1::Command upgraded;
  *upgraded.mutable_put_member()->mutable_member() = ToProto({"b", "b:1", PeerId(2), kThis});
  ASSERT_TRUE(store_.Apply(upgraded).ok());
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
}

TEST_F(ClusterVersionTest, StoresThatMayNotComeBackDoNotHoldItBack) {
  for (const uint64_t id : {4, 5}) EXPECT_EQ(Start(id, kFloor).type(), pdpb::OK);
  meta::v1::Command lost;
  lost.mutable_declare_lost()->set_store_id(4);
  ASSERT_TRUE(store_.Apply(lost).ok());
  meta::v1::Command removed;
  removed.mutable_remove_store()->set_store_id(5);
  ASSERT_TRUE(store_.Apply(removed).ok());
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kFloor) << "store 5 may still have replicas";
  meta::v1::Command buried;
  buried.mutable_bury_store()->set_store_id(5);
  ASSERT_TRUE(store_.Apply(buried).ok());
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
}

TEST_F(ClusterVersionTest, OlderReleasesAreRefusedFromThenOn) {
  EXPECT_EQ(Start(4, kThis).type(), pdpb::OK);
  ASSERT_TRUE(Raise(kThis).ok());
  const pdpb::Error refused = Start(4, kFloor);
  EXPECT_EQ(refused.type(), pdpb::INCOMPATIBLE_VERSION);
  EXPECT_THAT(refused.message(),
              HasSubstr("store 4 at 127.0.0.1:20004 runs release 0.5.0, but the cluster's version "
                        "is 0.6.0"));
  EXPECT_THAT(refused.message(), HasSubstr("start release 0.6.0 or later there"));
  EXPECT_EQ(store_.reader().Store(4)->value().git_hash(), kThis);
  EXPECT_EQ(Start(4, "0.6.7").type(), pdpb::OK) << "as if it had not tried";
  const absl::Status member = store_.Apply(MakeAddition({"b", "b:1", PeerId(2), kFloor}));
  EXPECT_TRUE(absl::IsOutOfRange(member)) << member;
  EXPECT_THAT(std::string(member.message()), HasSubstr("PD member b at b:1 runs release 0.5.0"));
}

// Programs for the public protocol register stores that are no Flotilla.
TEST_F(ClusterVersionTest, PutStoreTakesWhatIsNoRelease) {
  ASSERT_TRUE(Raise(kThis).ok());
  EXPECT_EQ(Put(4, "0.1.5").type(), pdpb::INCOMPATIBLE_VERSION);
  EXPECT_EQ(Put(4, "").type(), pdpb::OK);
  EXPECT_EQ(Put(5, "2ffd7a9a12b3").type(), pdpb::OK);
}

TEST_F(ClusterVersionTest, AStoreThatRegistersMeanwhileWins) {
  ASSERT_TRUE(Start(4, kFloor).type() == pdpb::OK);
  const absl::Status refused = Raise(kThis);
  EXPECT_TRUE(absl::IsOutOfRange(refused)) << refused;
  EXPECT_EQ(Version(), kFloor);
}

TEST_F(ClusterVersionTest, IsNeverLowered) {
  ASSERT_TRUE(Raise(kThis).ok());
  EXPECT_TRUE(Raise("0.1.0").ok());
  EXPECT_TRUE(absl::IsInvalidArgument(Raise("new")));
  EXPECT_EQ(Version(), kThis);
}

TEST_F(ClusterVersionTest, StoresLearnIt) {
  registry::v1::SyncRequest request;
  request.set_store_id(1);
  EXPECT_EQ(Call(registry_api_, &StoreRegistryApi::Sync, request).cluster_version(), kFloor);
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Call(registry_api_, &StoreRegistryApi::Sync, request).cluster_version(), kThis);
}

TEST_F(ClusterVersionTest, AfterAFullStopItRisesBeforePdServesAndWaitsForNoStore) {
  LetItRise();
  GoBelowTheFloor();
  store_.Hold();
  BecomeLeader(Term(6));
  EXPECT_EQ(leadership_.Current(), nullptr);
  store_.Release();
  RunStage();
  ASSERT_NE(leadership_.Current(), nullptr);
  EXPECT_EQ(Version(), kThis);
  EXPECT_EQ(Start(4, "0.3.0").type(), pdpb::INCOMPATIBLE_VERSION);
  EXPECT_EQ(Start(4, kThis).type(), pdpb::OK);
}

TEST_F(ClusterVersionTest, AFullStopEndsAHoldBecauseThereIsNoWayBack) {
  GoBelowTheFloor();
  BecomeLeader(Term(6));
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
  EXPECT_EQ(Start(4, "").type(), pdpb::INCOMPATIBLE_VERSION);
}

TEST_F(ClusterVersionTest, AStoreThatRanThroughAFullStopIsRefusedUntilItIsUpgraded) {
  GoBelowTheFloor();
  BecomeLeader(Term(6));
  RunFor(kAWhile);
  pdpb::StoreHeartbeatRequest beat;
  beat.mutable_stats()->set_store_id(4);
  EXPECT_THAT(Call(cluster_api_, &ClusterApi::StoreHeartbeat, beat).header().error().message(),
              HasSubstr("start release 0.6.0 or later"));
  ASSERT_EQ(Start(4, kThis).type(), pdpb::OK);
  EXPECT_FALSE(Call(cluster_api_, &ClusterApi::StoreHeartbeat, beat).header().has_error());
}

TEST_F(ClusterVersionTest, OldCommandsHaveTheEffectThatTheyHadAtTheirVersion) {
  GoBelowTheFloor();
  const auto apply = [this](const std::string& text) {
    meta::v1::Command command;
    CHECK(google::protobuf::TextFormat::ParseFromString(text, &command));
    return store_.Apply(command).status();
  };
  const auto rise_to = [&](const std::string& version) {
    CHECK_OK(apply("raise_cluster_version { after_full_stop: true version: '" + version + "' }"));
  };
  const std::string key = "/tidb/server/minstartts/a";
  const std::string deletion = "delete_gc_barrier { barrier_id: '" + key + "' }";
  const auto has_key = [&] { return !store_.reader().EtcdRange(key, key + "0")->empty(); };
  ASSERT_EQ(apply("put_etcd { key: '" + key + "' value: '7' }"), absl::OkStatus());
  EXPECT_THAT(AllBarriers(store_.reader()), ::testing::IsEmpty());
  ASSERT_EQ(apply(deletion), absl::OkStatus());
  EXPECT_TRUE(has_key());
  rise_to("0.2.0");
  EXPECT_THAT(AllBarriers(store_.reader()), ::testing::SizeIs(1));
  ASSERT_EQ(apply(deletion), absl::OkStatus());
  EXPECT_FALSE(has_key());

  const std::string grant = "etcd { grant { ID: 5 TTL: 10 } }";
  EXPECT_TRUE(absl::IsFailedPrecondition(apply(grant)));
  const auto put = [&](size_t i) { return apply(absl::StrCat("put_etcd { key: 'k", i, "' }")); };
  for (size_t i = 0; i < kMaxEtcdKeys; ++i) ASSERT_EQ(put(i), absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(put(kMaxEtcdKeys)));
  rise_to("0.3.0");
  EXPECT_EQ(apply(grant), absl::OkStatus());
  EXPECT_EQ(put(kMaxEtcdKeys), absl::OkStatus());

  ASSERT_EQ(apply("declare_lost { store_id: 1 }"), absl::OkStatus());
  EXPECT_THAT(apply("bury_store { store_id: 1 }").ToString(), HasSubstr("has a peer on store 1"));
  rise_to("0.5.0");
  EXPECT_EQ(apply("bury_store { store_id: 1 }"), absl::OkStatus());
}

// A leader of release 0.5.0 would refuse most changes otherwise.
TEST(MemberMessageTest, HasTheCommandLevel) {
  EXPECT_EQ(ToProto(Member{"a", "a:1", PeerId(1)}).command_level(), 1U);
}

using NewClusterTest = LeaderFixture;

TEST_F(NewClusterTest, BeginsWithItsOwnRelease) {
  EXPECT_EQ(store_.index(), Index(2)) << "one command founds it";
  EXPECT_EQ(VersionOf(*store_.reader().Cluster()),
            Release::Parse(config::ProductVersion())->Line());
}

}  // namespace
}  // namespace flotilla::pd
