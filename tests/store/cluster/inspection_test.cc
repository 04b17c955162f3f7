// What monitors read from stores.
#include <gtest/gtest.h>

#include <chrono>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "common/rpc/method_metrics.h"
#include "store/request/method.h"
#include "store/service/inspection_api.h"
#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

using inspection::v1::GetLoadResponse;
using inspection::v1::GetReplicaResponse;

constexpr auto kSuccess = rpc::MethodMetrics::Outcome::kSuccess;

class InspectionTest : public ::testing::Test {
 protected:
  static StoreClusterOptions Options() {
    StoreClusterOptions options;
    options.host.hibernate_after_ticks = 5;
    return options;
  }
  void SetUp() override {
    ASSERT_TRUE(cluster_.Put("a", "v"));
    leader_ = static_cast<int>(cluster_.WaitForLeader("a")->self.store_id());
  }
  InspectionApi ApiOf(int id) {
    SimStore& store = cluster_.store(id);
    Methods methods(&store.metrics());
    store.api().AddMethods(methods);
    return {&store.index(), &store.host(), &store.metrics(), &clock_, ApiVersion::kV2, methods};
  }
  absl::StatusOr<GetReplicaResponse> Replica(int store, uint64_t region = 1) {
    inspection::v1::GetReplicaRequest request;
    request.set_region_id(region);
    GetReplicaResponse response;
    std::optional<absl::Status> status;
    ApiOf(store).GetReplica(request, &response, [&](absl::Status done) { status = done; });
    EXPECT_TRUE(cluster_.RunUntil([&] { return status.has_value(); }));
    if (!status->ok()) return *status;
    return response;
  }
  static GetLoadResponse Load(InspectionApi& api) {
    inspection::v1::GetLoadRequest request;
    request.set_with_regions(true);
    GetLoadResponse response;
    api.GetLoad(request, &response, [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
    return response;
  }

  env::ManualClock clock_;
  StoreCluster cluster_{Options()};
  int leader_ = 0;
};

TEST_F(InspectionTest, ReportsPositionsAndMessagesOfAReplica) {
  const GetReplicaResponse before = *Replica(leader_);
  ASSERT_TRUE(cluster_.Put("b", "v"));
  const GetReplicaResponse after = *Replica(leader_);
  EXPECT_EQ(after.role(), "leader");
  EXPECT_EQ(after.last_index(), before.last_index() + 1);
  EXPECT_EQ(after.commit_index(), after.last_index());
  EXPECT_EQ(after.progress_size(), 3);
  EXPECT_GE(after.messages_sent().at("append"), before.messages_sent().at("append") + 2);

  const GetReplicaResponse follower = *Replica(leader_ % 3 + 1);
  EXPECT_EQ(follower.role(), "follower");
  EXPECT_EQ(follower.leader(), after.peer_id());
  EXPECT_GT(follower.messages_sent().at("append response"), 0u);
  EXPECT_EQ(follower.messages_sent().count("append"), 0u);
  EXPECT_TRUE(absl::IsNotFound(Replica(leader_, 77).status()));
}

TEST_F(InspectionTest, DoesNotWakeAHibernatedRegion) {
  cluster_.world().RunFor(std::chrono::seconds(10));
  const auto sent = [](const GetReplicaResponse& replica) {
    return std::accumulate(replica.messages_sent().begin(), replica.messages_sent().end(),
                           uint64_t{0}, [](auto sum, auto& type) { return sum + type.second; });
  };
  for (int store = 1; store <= 3; ++store) {
    const GetReplicaResponse before = *Replica(store);
    cluster_.world().RunFor(std::chrono::milliseconds(300));
    const GetReplicaResponse after = *Replica(store);
    EXPECT_TRUE(before.hibernated() && after.hibernated());
    EXPECT_EQ(sent(after), sent(before));
  }
}

TEST_F(InspectionTest, CountsRequestsByKindAndLatency) {
  InspectionApi api = ApiOf(1);
  metrics::Registry* const metrics = &cluster_.store(1).metrics();
  rpc::MethodMetrics(metrics, "store", "tikvpb.Tikv/RawGet").OnEnded(kSuccess, 1e-6);
  rpc::MethodMetrics(metrics, "store", "tikvpb.Tikv/RawScan").OnEnded(kSuccess, 1e-6);
  rpc::MethodMetrics(metrics, "store", "tikvpb.Tikv/RawPut").OnEnded(kSuccess, 1000);
  const GetLoadResponse load = Load(api);
  EXPECT_EQ(load.reads(0), 2u);
  EXPECT_EQ(load.reads(1), 0u);
  EXPECT_EQ(load.writes(0), 0u);
  EXPECT_EQ(load.writes(load.bounds_size()), 1u);
}

TEST_F(InspectionTest, RefusalsAndConflictsAreErrorsAndNotThroughput) {
  InspectionApi api = ApiOf(1);
  metrics::Registry* const metrics = &cluster_.store(1).metrics();
  using enum rpc::MethodMetrics::Outcome;
  for (const auto outcome : {kSuccess, kError, kKeyError, kKeyError}) {
    rpc::MethodMetrics(metrics, "store", "tikvpb.Tikv/RawPut").OnEnded(outcome, 0);
  }
  rpc::MethodMetrics(metrics, "store", "tikvpb.Tikv/RawGet").OnEnded(kKeyError, 0);
  errorpb::Error error;
  error.mutable_not_leader();
  rpc::RegionErrorCounters(metrics, "store").Count(error);
  const GetLoadResponse load = Load(api);
  EXPECT_EQ(load.writes(0), 1u);
  EXPECT_EQ(load.reads(0), 0u);
  EXPECT_EQ(load.errors().writes(), 3u);
  EXPECT_EQ(load.errors().reads(), 1u);
  EXPECT_EQ(load.errors().kinds().at("not_leader"), 1u);
  EXPECT_EQ(load.errors().kinds().at("key_error"), 3u);
}

TEST_F(InspectionTest, ARegionIsLeaderlessWithoutAQuorumAndNotWhileItHibernates) {
  const int follower = leader_ % 3 + 1;
  cluster_.world().RunFor(std::chrono::seconds(10));
  ASSERT_TRUE(Replica(follower)->hibernated());
  InspectionApi api = ApiOf(follower);
  EXPECT_TRUE(Load(api).has_leaderless());
  EXPECT_EQ(Load(api).leaderless().ids_size(), 0);
  for (int store = 1; store <= 3; ++store) {
    if (store != follower) cluster_.Crash(store);
  }
  cluster_.world().RunFor(std::chrono::seconds(5));
  clock_.Advance(std::chrono::seconds(5));
  EXPECT_EQ(Load(api).leaderless().ids_size(), 1);
}

TEST_F(InspectionTest, ReportsTheBusyRegionsSinceARecentPass) {
  InspectionApi api = ApiOf(leader_);
  EXPECT_EQ(Load(api).regions_size(), 0);
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(cluster_.Put("a", "v"));
  clock_.Advance(std::chrono::seconds(2));
  for (int caller = 0; caller < 2; ++caller) {
    const GetLoadResponse load = Load(api);
    ASSERT_EQ(load.regions_size(), 1);
    EXPECT_EQ(load.regions(0).written_keys_per_second(), 5);
  }
  ASSERT_TRUE(cluster_.Put("a", "v"));
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_EQ(Load(api).regions_size(), 0);
}

}  // namespace
}  // namespace flotilla::store
