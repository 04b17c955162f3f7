// PD's metrics, which the alerts read, and the diagnosis of `flotilla status` and the console name
// the same regions as unhealthy.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/toolkit/cluster_health.h"
#include "pd/api/region_api.h"
#include "pd/api/store_steering_api.h"
#include "pd/http/cluster_metrics.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

// One region, with replicas on the stores 1 to 3 of four.
class RegionHealthTest : public LeaderFixture {
 protected:
  using Names = std::set<std::string>;

  void SetUp() override {
    Bootstrap();
    for (const uint64_t store : {1, 2, 3, 4}) AddStore(store);
    Put(*MakeRegion(2, "", "", {1, 2, 3}, 2));
    Pass(1);
  }
  void Put(const RegionInfo& region) { ASSERT_TRUE(Report(region, sink_).ok()); }

  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      clock_.Advance(std::chrono::seconds(1));
      for (const uint64_t store : {1, 2, 3, 4}) {
        if (stopped_.contains(store) || cut_from_pd_.contains(store)) continue;
        liveness::v1::PingRequest ping;
        ping.set_store_id(store);
        ping.mutable_reached_stores()->Assign(cut_from_pd_.begin(), cut_from_pd_.end());
        Call(cluster_api_, &ClusterApi::Ping, ping);
        Beat(store);
      }
    }
  }

  Names ByMetrics() {
    metrics::Samples samples;
    DescribeCluster(*leadership_.Current(), samples);
    const std::string text = samples.ToText();
    Names names;
    for (const char* name :
         {"no_leader", "no_majority", "too_few_replicas", "replica_catching_up"}) {
      if (text.find(absl::StrCat("{problem=\"", name, "\"} 1")) != text.npos) names.insert(name);
    }
    return names;
  }

  toolkit::ClusterState StateOfClient() {
    toolkit::ClusterState state;
    const auto stores = Call(store_api_, &StoreSteeringApi::GetStores, {});
    for (const steering::v1::StoreDetail& detail : stores.stores()) {
      toolkit::StoreState& one = state.stores.emplace_back();
      one.store = detail.store();
      one.detail = detail;
      if (stopped_.contains(one.store.id())) one.health = absl::UnavailableError("not reachable");
    }
    const auto regions = Call(region_api_, &RegionApi::ScanRegions, {});
    state.regions.assign(regions.regions().begin(), regions.regions().end());
    const auto sizes = Call(region_api_, &RegionApi::GetRegionSizes, {});
    for (const steering::v1::RegionSize& size : sizes.regions())
      state.figures[size.region_id()] = size;
    return state;
  }

  Names ByStatus() {
    using Kind = toolkit::Problem::Kind;
    const std::map<Kind, std::string> labels = {{Kind::kLeaderless, "no_leader"},
                                                {Kind::kLeaderDown, "no_leader"},
                                                {Kind::kNoMajority, "no_majority"},
                                                {Kind::kTooFewReplicas, "too_few_replicas"},
                                                {Kind::kReplicaBehind, "replica_catching_up"}};
    Names names;
    for (const toolkit::Problem& problem : toolkit::Diagnose(StateOfClient())) {
      if (labels.contains(problem.kind)) names.insert(labels.at(problem.kind));
    }
    return names;
  }

  void ExpectOfBoth(const Names& names) {
    EXPECT_EQ(ByMetrics(), names);
    EXPECT_EQ(ByStatus(), names);
  }

  std::set<uint64_t> stopped_;
  std::set<uint64_t> cut_from_pd_;
  const std::shared_ptr<RecordingSink> sink_ = std::make_shared<RecordingSink>();
  StoreSteeringApi store_api_{&guard_, &store_};
  RegionApi region_api_{&guard_};
};

TEST_F(RegionHealthTest, AStoreIsDownAfterTwoSecondsWithoutAPing) {
  stopped_ = {1};
  Pass(1);
  ExpectOfBoth({});
  Pass(1);
  ExpectOfBoth({"no_leader"});
}

TEST_F(RegionHealthTest, ARegionWithoutAMajorityIsNamedOnce) {
  stopped_ = {1, 2};
  Pass(30);
  ExpectOfBoth({"no_majority"});
}

TEST_F(RegionHealthTest, StoresThatOnlyPdMissesStillServe) {
  cut_from_pd_ = {1, 2};
  Pass(30);
  ExpectOfBoth({});
}

TEST_F(RegionHealthTest, ReplicasThatAreMissingOrLag) {
  const auto region = MakeRegion(2, "", "", {1, 2}, 2);
  Put(*region);
  ExpectOfBoth({"too_few_replicas"});
  region->pending_peers.push_back(region->meta.peers(1));
  Put(*region);
  ExpectOfBoth({"too_few_replicas", "replica_catching_up"});
}

TEST_F(RegionHealthTest, ANewLeaderOfPdDoesNotCountReplicasBeforeTheRegionReports) {
  Put(*MakeRegion(2, "", "", {1, 2}, 3));
  StepDown();
  BecomeLeader(Term(6));
  Pass(1);
  ExpectOfBoth({"no_leader"});
}

}  // namespace
}  // namespace flotilla::pd
