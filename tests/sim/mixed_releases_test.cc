// Stores of two releases in one cluster, as during an upgrade: one of release 0.1.0 stops at log
// entries that came later, so it must never get one, however often people change their minds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "common/base/check.h"
#include "common/base/history_keyspace.h"
#include "common/base/log.h"
#include "flotilla/steering.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/txn_process.h"

namespace flotilla::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using testing::CrashMoment;
using ::testing::HasSubstr;

constexpr char kOld[] = "";  // As 0.1.0 reports itself.
constexpr char kNew[] = "0.5.0";

class MixedReleasesTest : public ::testing::Test {
 protected:
  void SetUp() override { CHECK_OK(base::SetLogLevel("error")); }

  // A cluster of release 0.1.0 whose members of PD were upgraded.
  void Begin(uint64_t seed) {
    Plan plan = Plan::Draw(seed, Profile::kQuiet);
    plan.pd_members = 3;
    plan.stores = 3;
    plan.clients = 1;
    plan.client = {};
    // Within the limits of options, which SetOptions checks.
    plan.pd.replica.schedule = {};
    plan.pd.replica.schedule.raise_cluster_version = false;
    cluster_ = std::make_unique<Cluster>(plan);
    for (auto& store : cluster_->stores()) store->SetRelease(kOld);
    ASSERT_TRUE(cluster_->Start().ok());
    LetItRise();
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
  // Keys whose removal, once they have expired, takes an entry of release 0.2.0.
  void PutExpiring() {
    for (int i = 0; i < 20; ++i) {
      std::optional<absl::Status> status;
      cluster_->clients().front()->raw().PutAsync(
          "k" + std::to_string(i), "v", {.ttl = seconds(1)},
          [&](absl::Status result) { status = std::move(result); });
      ASSERT_TRUE(cluster_->world().RunUntil([&] { return status.has_value(); }, minutes(1)));
      EXPECT_TRUE(status->ok()) << *status;
    }
  }
  absl::Status Restart(StoreNode& store, const std::string& release) {
    if (store.IsUp()) store.Kill(CrashMoment::kBetweenSteps);
    store.SetRelease(release);
    return cluster_->StartStore(store);
  }
  void ExpectAllServing() {
    for (auto& store : cluster_->stores()) {
      ASSERT_TRUE(store->IsUp());
      EXPECT_TRUE(store->death().ok()) << store->host() << ": " << store->death();
    }
  }
  bool IsRaised() {
    PdNode* const leader = cluster_->PdLeader();
    return leader != nullptr &&
           leader->replica().store().reader().Cluster()->cluster_version() == kNew;
  }
  bool HoldsKeys() {
    engine::ReadOptions options;
    for (auto& store : cluster_->stores()) {
      const auto it = store->disk().engine.NewIterator(engine::ColumnFamily::kDefault, options);
      it->SeekToFirst();
      if (it->Valid()) return true;
    }
    return false;
  }

  std::unique_ptr<Cluster> cluster_;
};

TEST_F(MixedReleasesTest, AClientThatInventsAKeyspaceWithHistoryCausesNoNewEntry) {
  Begin(1);
  ClientNodeOptions options{.library = {}, .keyspace = KeyspaceId(kHistoryBit)};
  for (auto& member : cluster_->pd()) options.library.pd_addresses.push_back(member->host());
  ClientNode client(&cluster_->world(), &cluster_->fabric(), "inventor", options, env::Random(1));
  ASSERT_TRUE(client.Connect().ok());
  std::optional<absl::Status> status;
  client.raw().DeleteRangeAsync({"a", "b"}, {}, [&](absl::Status end) { status = std::move(end); });
  cluster_->world().RunUntil([&] { return status.has_value(); }, minutes(2));
  EXPECT_FALSE(status.value_or(absl::OkStatus()).ok());
  ExpectAllServing();
}

TEST_F(MixedReleasesTest, NewEntriesComeOnceTheLastStoreIsUpgraded) {
  Begin(1);
  auto& stores = cluster_->stores();
  for (size_t i = 0; i < stores.size(); ++i) {
    PutExpiring();
    cluster_->world().RunFor(minutes(3));
    ExpectAllServing();
    EXPECT_FALSE(IsRaised());
    EXPECT_TRUE(HoldsKeys()) << "they are removed though store " << i + 1 << " is of 0.1.0";
    ASSERT_TRUE(Restart(*stores[i], kNew).ok());
  }
  EXPECT_TRUE(cluster_->world().RunUntil([&] { return IsRaised(); }, seconds(10)));
  EXPECT_TRUE(cluster_->world().RunUntil([&] { return !HoldsKeys(); }, minutes(5)));
  const absl::Status refused = Restart(*stores[0], kOld);
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()),
              HasSubstr("runs release 0.1.0, but the cluster's version is 0.5.0"));
  EXPECT_TRUE(Restart(*stores[0], kNew).ok()) << "nothing is lost by the attempt";
  EXPECT_EQ(cluster_->violations().all(), std::vector<std::string>());
}

TEST_F(MixedReleasesTest, TransactionsCommitOnceTheLastStoreIsUpgraded) {
  Begin(1);
  testing::Tallies tallies;
  testing::SnapshotWorkload workload({.clock = &cluster_->world().clock(),
                                      .violations = &cluster_->violations(),
                                      .tallies = &tallies},
                                     &cluster_->transactions());
  const auto commits = [&] {
    testing::SnapshotWorkload::Writer writer{.keys = {"a", "b"}};
    client::ClientOptions options;
    options.pd_addresses = {cluster_->pd().front()->host()};
    bool has_ended = false;
    const TxnProcess application(&cluster_->world(), &cluster_->fabric(), "application", options,
                                 env::Random(1), [&](TxnProcess& process) {
                                   workload.BeginWriter(process, writer, [&] { has_ended = true; });
                                 });
    EXPECT_TRUE(cluster_->world().RunUntil([&] { return has_ended; }, minutes(2)));
    return writer.commit_ts != 0;
  };
  for (auto& store : cluster_->stores()) {
    EXPECT_FALSE(commits()) << store->host() << " is of 0.1.0";
    ExpectAllServing();
    ASSERT_TRUE(Restart(*store, kNew).ok());
  }
  // Until a store has the new version from PD, it refuses transactions at once.
  for (auto& store : cluster_->stores()) {
    ASSERT_TRUE(cluster_->world().RunUntil(
        [&] { return store->core().cluster_version().Has(features::kTransactions); }, seconds(30)));
  }
  EXPECT_TRUE(commits());
  EXPECT_EQ(cluster_->violations().all(), std::vector<std::string>());
}

TEST_F(MixedReleasesTest, AnOldStoreNeverGetsANewEntry) {
  for (uint64_t seed = 1; seed <= 4 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Begin(seed);
    env::Random random(seed);
    for (int action = 0; action < 12; ++action) {
      StoreNode& store = *cluster_->stores()[random.Uniform(3)];
      const bool was_raised = IsRaised();
      const bool is_old = random.Chance(0.3);
      const absl::Status started = Restart(store, is_old ? kOld : kNew);
      if (was_raised) {
        EXPECT_EQ(started.ok(), !is_old) << started;
      }
      if (!started.ok()) {
        ASSERT_TRUE(Restart(store, kNew).ok());
      }
      PutExpiring();
      cluster_->world().RunFor(seconds(random.Uniform(100)));
      ExpectAllServing();
    }
    EXPECT_EQ(cluster_->violations().all(), std::vector<std::string>());
  }
}

}  // namespace
}  // namespace flotilla::sim
