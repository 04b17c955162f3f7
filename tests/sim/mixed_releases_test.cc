// Stores of the previous release beside stores of this one, as during a rolling upgrade. The
// cluster version rises only once all run this release, and then no store can go back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/release.h"
#include "flotilla/steering.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/txn_process.h"

namespace flotilla::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using testing::CrashMoment;
using ::testing::HasSubstr;
using ::testing::Not;

class MixedReleasesTest : public ::testing::Test {
 protected:
  void SetUp() override { CHECK_OK(base::SetLogLevel("error")); }
  void TearDown() override { EXPECT_EQ(cluster_->violations().all(), std::vector<std::string>()); }

  // A cluster of the previous release whose members of PD were upgraded. Its version is held.
  void Begin(uint64_t seed, uint32_t hibernate_after_ticks = 0) {
    Plan plan = Plan::ForScenario(/*pd_members=*/3, /*stores=*/3);
    plan.seed = seed;
    plan.store.core.host.hibernate_after_ticks = hibernate_after_ticks;
    // Within the limits of options, which SetOptions checks.
    plan.pd.replica.schedule = {};
    plan.pd.replica.schedule.raise_cluster_version = false;
    cluster_ = std::make_unique<Cluster>(plan);
    for (auto& store : cluster_->stores()) store->SetRelease(old_.ToString());
    ASSERT_TRUE(cluster_->Start().ok());
  }
  void LetItRise() {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())["schedule.raise-cluster-version"] = "true";
    std::optional<absl::Status> status;
    cluster_->clients()
        .front()
        ->pd()
        .CallMethod<steering::v1::SetOptionsRequest, steering::v1::SetOptionsResponse>(
            "flotilla.steering.v1.Steering/SetOptions", std::move(request),
            [&](const absl::StatusOr<steering::v1::SetOptionsResponse>& answer) {
              status = answer.status();
            });
    cluster_->world().RunUntil([&] { return status.has_value(); }, minutes(1));
    ASSERT_TRUE(status.has_value() && status->ok()) << status.value_or(absl::OkStatus());
  }
  absl::Status Restart(StoreNode& store, Release release) {
    if (store.IsUp()) store.Kill(CrashMoment::kBetweenSteps);
    store.SetRelease(release.ToString());
    return cluster_->StartStore(store);
  }
  void ExpectAPutAndACommit() {
    std::optional<absl::Status> status;
    cluster_->clients().front()->raw().PutAsync(
        "k", "v", {}, [&](absl::Status result) { status = std::move(result); });
    cluster_->world().RunUntil([&] { return status.has_value(); }, minutes(1));
    EXPECT_EQ(status, absl::OkStatus());
    testing::Tallies tallies;
    testing::SnapshotWorkload workload({.clock = &cluster_->world().clock(),
                                        .violations = &cluster_->violations(),
                                        .tallies = &tallies},
                                       &cluster_->transactions());
    testing::SnapshotWorkload::Writer writer{.keys = {"a", "b"}};
    client::ClientOptions options;
    options.pd_addresses = {cluster_->pd().front()->host()};
    bool has_ended = false;
    const TxnProcess application(&cluster_->world(), &cluster_->fabric(), "application", options,
                                 env::Random(1), [&](TxnProcess& process) {
                                   workload.BeginWriter(process, writer, [&] { has_ended = true; });
                                 });
    EXPECT_TRUE(cluster_->world().RunUntil([&] { return has_ended; }, minutes(2)));
    EXPECT_NE(writer.commit_ts, 0u);
  }
  bool IsRaised() {
    PdNode* const leader = cluster_->PdLeader();
    return leader != nullptr &&
           leader->replica().store().reader().Cluster()->cluster_version() == new_.ToString();
  }
  bool RisesSoon() {
    return cluster_->world().RunUntil([&] { return IsRaised(); }, seconds(30));
  }
  bool AllStoresAreAt(Release version) {
    return std::ranges::all_of(cluster_->stores(), [version](const auto& store) {
      return store->IsServing() && store->core().cluster_version().Get() == version;
    });
  }

  const Release old_ = kOldestClusterVersion;
  const Release new_ = Release::Parse(config::ProductVersion()).value_or(old_).Line();
  std::unique_ptr<Cluster> cluster_;
};

TEST_F(MixedReleasesTest, TheVersionRisesOnceTheLastStoreIsUpgraded) {
  Begin(1);
  LetItRise();
  auto& stores = cluster_->stores();
  for (auto& store : stores) {
    ExpectAPutAndACommit();
    EXPECT_FALSE(RisesSoon()) << store->host() << " is not upgraded";
    EXPECT_TRUE(AllStoresAreAt(old_));
    ASSERT_TRUE(Restart(*store, new_).ok());
  }
  EXPECT_TRUE(RisesSoon());
  EXPECT_TRUE(cluster_->world().RunUntil([&] { return AllStoresAreAt(new_); }, seconds(30)));
  const absl::Status refused = Restart(*stores[0], old_);
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()),
              HasSubstr("runs release " + old_.ToString() + ", but the cluster's version is " +
                        new_.ToString()));
  EXPECT_TRUE(Restart(*stores[0], new_).ok()) << "nothing is lost by the attempt";
  ExpectAPutAndACommit();
}

TEST_F(MixedReleasesTest, StoresRequestNoSupportUntilTheVersionRises) {
  Begin(1, /*hibernate_after_ticks=*/3);
  auto& stores = cluster_->stores();
  const auto all_show = [&](const char* sample) {
    return std::ranges::all_of(stores, [sample](const auto& store) {
      return store->metrics().ToText().find(sample) != std::string::npos;
    });
  };
  for (auto& store : stores) ASSERT_TRUE(Restart(*store, new_).ok());
  cluster_->world().RunFor(seconds(30));
  EXPECT_TRUE(all_show("flotilla_raft_pulses_sent_total 0\n"));
  EXPECT_TRUE(all_show("flotilla_raft_groups_resting 0\n"));
  LetItRise();
  cluster_->world().RunFor(seconds(30));
  for (auto& store : stores)
    EXPECT_THAT(store->metrics().ToText(), Not(HasSubstr("flotilla_raft_groups_resting 0\n")));
}

TEST_F(MixedReleasesTest, AStoreThatIsDownAndNotUpgradedHoldsTheVersion) {
  Begin(1);
  LetItRise();
  auto& stores = cluster_->stores();
  ASSERT_TRUE(Restart(*stores[0], new_).ok());
  ASSERT_TRUE(Restart(*stores[1], new_).ok());
  stores[2]->Kill(CrashMoment::kBetweenSteps);
  EXPECT_FALSE(RisesSoon());
  EXPECT_TRUE(Restart(*stores[2], old_).ok());
}

TEST_F(MixedReleasesTest, AStoreCanGoBackWhileTheVersionIsHeld) {
  Begin(1);
  for (auto& store : cluster_->stores()) ASSERT_TRUE(Restart(*store, new_).ok());
  EXPECT_FALSE(RisesSoon());
  ASSERT_TRUE(Restart(*cluster_->stores()[0], old_).ok());
  LetItRise();
  EXPECT_FALSE(RisesSoon());
  ExpectAPutAndACommit();
}

TEST_F(MixedReleasesTest, AnOldStoreNeverRunsAtTheNewVersion) {
  for (uint64_t seed = 1; seed <= 4 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Begin(seed);
    LetItRise();
    env::Random random(seed);
    std::set<size_t> old_stores = {0, 1, 2};
    for (int action = 0; action < 12; ++action) {
      const size_t number = random.Uniform(3);
      StoreNode& store = *cluster_->stores()[number];
      if (random.Chance(0.3) && Restart(store, old_).ok()) {
        old_stores.insert(number);
      } else {
        ASSERT_TRUE(Restart(store, new_).ok());
        old_stores.erase(number);
      }
      // Half of the restarts race with the rise.
      if (random.Chance(0.5)) cluster_->world().RunFor(seconds(random.Uniform(30)));
      EXPECT_TRUE(old_stores.empty() || !IsRaised());
    }
    EXPECT_EQ(cluster_->violations().all(), std::vector<std::string>());
  }
}

}  // namespace
}  // namespace flotilla::sim
