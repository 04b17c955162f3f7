// The cluster's version over one leading member of PD: when it is raised, and who is refused then.
#include "pd/meta/cluster_version.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/config/option_releases.h"
#include "common/config/option_set.h"
#include "pd/api/policy_api.h"
#include "pd/leader/leadership.h"
#include "pd/meta/member_commands.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

constexpr env::Duration kAWhile = 2 * VersionKeeper::kInterval;
constexpr char kThis[] = "0.5.0";

// As release 0.1.0 leaves a cluster.
class ClusterVersionTest : public LeaderFixture {
 protected:
  ClusterVersionTest() : LeaderFixture(Held()) { Bootstrap(); }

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

  PolicyApi policies_{&guard_, &store_, &clock_};
  uint64_t nonce_ = 0;
};

TEST_F(ClusterVersionTest, WaitsForTheLastStoreAlsoIfThatIsDown) {
  EXPECT_EQ(Start(4, "").type(), pdpb::OK);
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0");
  clock_.Advance(std::chrono::hours(24));
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0") << "it may be cut off from PD alone";
  EXPECT_EQ(Start(4, kThis).type(), pdpb::OK);
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
  StepDown();
  BecomeLeader(Term(6));
  EXPECT_EQ(leadership_.Current()->version.load(), Release::Parse(kThis));
}

TEST_F(ClusterVersionTest, StaysAsItIsWhileThatIsWanted) {
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0");
  EXPECT_EQ(Start(4, "").type(), pdpb::OK) << "a downgrade is possible";
}

TEST_F(ClusterVersionTest, AHeldVersionRefusesOptionsThatItsReleaseLacks) {
  ASSERT_TRUE(Raise("0.2.0").ok());
  const auto refusal = [this](const std::string& name, const std::string& value) {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())[name] = value;
    return Call(policies_, &PolicyApi::SetOptions, request).header().error().message();
  };
  EXPECT_EQ(refusal("gc.retention", "1h"), "");
  EXPECT_EQ(refusal("store.split.hot-cpu", "0"), "");
  EXPECT_THAT(refusal("store.split.busy-cpu", "0"), HasSubstr("0.3.0 is required for the option"));
  EXPECT_THAT(refusal("gc.notice", "1m"), HasSubstr("0.3.0 is required for the option gc.notice"));
}

// An option that is added here needs an entry in FirstReleaseWith.
TEST_F(ClusterVersionTest, EveryOptionHasItsRelease) {
  std::map<Release, int> counts;
  const auto response = Call(policies_, &PolicyApi::GetOptions, steering::v1::GetOptionsRequest());
  for (const auto& option : response.options())
    ++counts[config::FirstReleaseWith(option.name()).value_or(kRelease0_1)];
  EXPECT_EQ(counts, (std::map<Release, int>{{kRelease0_1, 20},
                                            {kRelease0_2, 11},
                                            {kRelease0_3, 5},
                                            {kRelease0_4, 15},
                                            {kRelease0_5, 2}}));
}

TEST_F(ClusterVersionTest, WaitsForTheLastMemberOfPd) {
  store_.SetCommandLevel(0);
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0");
  store_.SetCommandLevel(kCommandLevel);
  ASSERT_TRUE(store_.Apply(MakeAddition({"b", "b:1", PeerId(2)})).ok());
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0") << "what is written down of it counts as well";
  meta::v1::Command upgraded;
  *upgraded.mutable_put_member()->mutable_member() =
      ToProto({"b", "b:1", PeerId(2), kThis, kCommandLevel});
  ASSERT_TRUE(store_.Apply(upgraded).ok());
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
}

TEST_F(ClusterVersionTest, StoresThatMayNotComeBackDoNotHoldItBack) {
  for (const uint64_t id : {4, 5}) EXPECT_EQ(Start(id, "").type(), pdpb::OK);
  meta::v1::Command lost;
  lost.mutable_declare_lost()->set_store_id(4);
  ASSERT_TRUE(store_.Apply(lost).ok());
  meta::v1::Command removed;
  removed.mutable_remove_store()->set_store_id(5);
  ASSERT_TRUE(store_.Apply(removed).ok());
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Version(), "0.1.0") << "store 5 may still have replicas";
  meta::v1::Command buried;
  buried.mutable_bury_store()->set_store_id(5);
  ASSERT_TRUE(store_.Apply(buried).ok());
  RunFor(kAWhile);
  EXPECT_EQ(Version(), kThis);
}

TEST_F(ClusterVersionTest, OlderReleasesAreRefusedFromThenOn) {
  EXPECT_EQ(Start(4, kThis).type(), pdpb::OK);
  ASSERT_TRUE(Raise(kThis).ok());
  const pdpb::Error refused = Start(4, "");
  EXPECT_EQ(refused.type(), pdpb::INCOMPATIBLE_VERSION);
  EXPECT_THAT(refused.message(),
              HasSubstr("store 4 at 127.0.0.1:20004 runs release 0.1.0, but the cluster's version "
                        "is 0.5.0"));
  EXPECT_THAT(refused.message(), HasSubstr("start release 0.5.0 or later there"));
  EXPECT_EQ(store_.reader().Store(4)->value().git_hash(), kThis);
  EXPECT_EQ(Start(4, "0.5.7").type(), pdpb::OK) << "as if it had not tried";
  const absl::Status member = store_.Apply(MakeAddition({"b", "b:1", PeerId(2)}));
  EXPECT_TRUE(absl::IsOutOfRange(member)) << member;
  EXPECT_THAT(std::string(member.message()), HasSubstr("PD member b at b:1 runs release 0.1.0"));
}

// Programs for the public protocol register stores that are no Flotilla.
TEST_F(ClusterVersionTest, PutStoreTakesWhatIsNoRelease) {
  ASSERT_TRUE(Raise(kThis).ok());
  EXPECT_EQ(Put(4, "0.1.5").type(), pdpb::INCOMPATIBLE_VERSION);
  EXPECT_EQ(Put(4, "").type(), pdpb::OK);
  EXPECT_EQ(Put(5, "2ffd7a9a12b3").type(), pdpb::OK);
}

TEST_F(ClusterVersionTest, AStoreThatRegistersMeanwhileWins) {
  ASSERT_TRUE(Put(4, "").type() == pdpb::OK);
  const absl::Status refused = Raise(kThis);
  EXPECT_TRUE(absl::IsOutOfRange(refused)) << refused;
  EXPECT_EQ(Version(), "0.1.0");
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
  EXPECT_EQ(Call(registry_api_, &StoreRegistryApi::Sync, request).cluster_version(), "0.1.0");
  LetItRise();
  RunFor(kAWhile);
  EXPECT_EQ(Call(registry_api_, &StoreRegistryApi::Sync, request).cluster_version(), kThis);
}

using NewClusterTest = LeaderFixture;

TEST_F(NewClusterTest, BeginsWithItsOwnRelease) {
  RunFor(std::chrono::milliseconds(500));
  EXPECT_EQ(VersionOf(*store_.reader().Cluster()),
            Release::Parse(config::ProductVersion())->Line());
}

}  // namespace
}  // namespace flotilla::pd
