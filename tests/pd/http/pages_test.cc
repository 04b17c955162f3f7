// The pages of PD's HTTP API that the leader answers, without a server, and what it tells as
// metrics.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/http/cluster_metrics.h"
#include "tests/pd/http/http_fixture.h"

namespace flotilla::pd {
namespace {

using testing::HasSubstr;
using testing::Not;

// Regions 2 (up to "m") and 3 on stores 1 to 3.
class LeaderPagesTest : public HttpFixture {
 protected:
  void SetUp() override {
    HttpFixture::SetUp();
    for (const uint64_t store : {1, 2, 3}) AddStore(store);
    ReportOn({1, 2, 3});
  }
  void ReportOn(const std::vector<uint64_t>& stores) {
    const auto left = MakeRegion(2, "", "m", stores, 2);
    left->approximate_bytes = 5 << 20;
    ReportAll({left, MakeRegion(3, "m", "", stores, 2)});
  }
  std::string GetRegions(const std::string& rest) { return GetText("/pd/api/v1/regions" + rest); }
  std::string GetRegionOf(const std::string& key, const std::string& format = "") {
    return GetText("/pd/api/v1/region/key/" + key + "?format=" + format);
  }
  std::string Metrics() {
    metrics::Samples samples;
    DescribeCluster(*leadership_.Current(), samples);
    return samples.ToText();
  }
};

TEST_F(LeaderPagesTest, RegionsHaveTheFormsOfTheProtocolsTools) {
  EXPECT_THAT(GetRegions(""), HasSubstr(R"({"count":2,"regions":[{"id":2,"start_key":"",)"
                                        R"("end_key":"6D","epoch":{"conf_ver":1,"version":2})"));
  EXPECT_THAT(GetRegions(""), HasSubstr(R"("approximate_size":5,)"));
  EXPECT_EQ(GetRegions("/count"), R"(200 {"count":2,"regions":null})");
  EXPECT_THAT(GetText("/pd/api/v1/region/id/3"), HasSubstr(R"({"id":3,)"));
  EXPECT_THAT(GetRegions("/store/3"), HasSubstr(R"("count":2)"));
  EXPECT_EQ(GetText("/pd/api/v1/region/id/99999999999999999999999"), "200 null");
}

TEST_F(LeaderPagesTest, ResourceGroupsAreThoseThatClientsHaveAdded) {
  SharedKeys keys(&leadership_, &store_, &clock_);
  ResourceGroupApi groups(&leadership_, &keys, &clock_);
  pdextra::PutResourceGroupRequest request;
  pdextra::ResourceGroup& group = *request.mutable_group();
  group = DefaultGroup();
  group.set_name("batch");
  group.mutable_r_u_settings()->mutable_r_u()->mutable_settings()->set_fill_rate(500);
  group.mutable_runaway_settings()->mutable_rule()->set_exec_elapsed_time_ms(3000);
  group.mutable_background_settings()->add_job_types("br");
  ASSERT_FALSE(CallAsIs(groups, &ResourceGroupApi::AddResourceGroup, request).body().empty());

  const std::string config = "/resource-manager/api/v1/config/";
  const std::string one = GetText(config + "group/batch");
  EXPECT_THAT(one, HasSubstr(R"("settings":{"fill_rate":500,"burst_limit":-1})"));
  EXPECT_THAT(one, HasSubstr(R"("rule":{"exec_elapsed_time_ms":3000,)"));
  EXPECT_THAT(one, HasSubstr(R"("job_types":["br"])"));
  EXPECT_THAT(GetText(config + "groups"),
              testing::ContainsRegex(R"("name":"batch".*"name":"default")"));
  EXPECT_THAT(GetText(config + "group/other"), HasSubstr("404 "));
}

TEST_F(LeaderPagesTest, ARegionIsFoundByItsKeyHoweverThatIsSpelt) {
  EXPECT_THAT(GetRegionOf("a"), HasSubstr(R"("id":2,)"));
  EXPECT_THAT(GetRegionOf("%6D%00"), HasSubstr(R"("id":3,)"));
  EXPECT_THAT(GetRegionOf("+z"), HasSubstr(R"("id":2,)")) << "a space";
  EXPECT_THAT(GetRegionOf("6e", "hex"), HasSubstr(R"("id":3,)"));
  EXPECT_THAT(GetRegionOf("6", "hex"), HasSubstr("400 \"the key is not hexadecimal\""));
}

TEST_F(LeaderPagesTest, AScanBeginsAtAKeyAndKnowsItsLimit) {
  EXPECT_THAT(GetRegions("/key?key=a&limit=1"), HasSubstr(R"({"count":1,"regions":[{"id":2,)"));
  EXPECT_THAT(GetRegions("/key?key=x&limit=-1"), HasSubstr(R"({"count":1,"regions":[{"id":3,)"));
  EXPECT_THAT(GetRegions("/key?limit=many"), HasSubstr("400 "));
}

TEST_F(LeaderPagesTest, TheLargestRegionComesFirst) {
  EXPECT_THAT(GetRegions("/size?limit=1"), HasSubstr(R"({"count":1,"regions":[{"id":2,)"));
  EXPECT_EQ(GetRegions("/check/hist-size"),
            R"(200 [{"start":0,"end":0,"count":1},{"start":5,"end":5,"count":1}])");
  EXPECT_THAT(GetRegions("/sibling/2"), HasSubstr(R"({"count":1,"regions":[{"id":3,)"));
}

TEST_F(LeaderPagesTest, ProblemsOfRegionsAreFound) {
  EXPECT_THAT(GetRegions("/check/miss-peer"), HasSubstr(R"("count":0)"));
  EXPECT_THAT(GetRegions("/check/empty-region"), HasSubstr(R"({"count":1,"regions":[{"id":3,)"));
  EXPECT_EQ(GetRegions("/check/no-such-check"), "404 404 page not found\n");
  ReportAll({MakeRegion(2, "", "c", {1, 2}, 3)});
  EXPECT_THAT(GetRegions("/check/miss-peer"), HasSubstr(R"({"count":1,"regions":[{"id":2,)"));
  EXPECT_EQ(GetRegions("/range-holes"), R"(200 [["63","6D"]])");
}

TEST_F(LeaderPagesTest, FiguresOfStoresAddUp) {
  const std::string stats = GetText("/pd/api/v1/stats/region");
  EXPECT_THAT(stats, HasSubstr(R"("count":2,"empty_count":1,"storage_size":5)"));
  EXPECT_THAT(stats, HasSubstr(R"("store_leader_count":{"1":2,"2":0,"3":0})"));
  EXPECT_THAT(GetText("/pd/api/v1/store/1"), HasSubstr(R"("leader_size":5,"region_count":2)"));
  EXPECT_THAT(GetText("/pd/api/v1/store/2"), HasSubstr(R"("leader_size":0,"region_count":2)"));
}

TEST_F(LeaderPagesTest, MetricsTellWhatIsWrongAndNothingOfStoresThatAreGone) {
  const std::string well = Metrics();
  EXPECT_THAT(well, HasSubstr("flotilla_pd_regions 2"));
  EXPECT_THAT(well, HasSubstr("flotilla_pd_cluster_version_info{version=\""));
  EXPECT_THAT(well, HasSubstr("flotilla_pd_stores{state=\"up\"} 3"));
  EXPECT_THAT(well, HasSubstr("flotilla_pd_store_leaders{store=\"1\"} 2"));
  EXPECT_THAT(well, HasSubstr("flotilla_pd_unhealthy_regions{problem=\"no_majority\"} 0"));
  EXPECT_THAT(well, HasSubstr("flotilla_pd_unhealthy_regions{problem=\"too_few_replicas\"} 0"));
  // Two of three fall silent, the leaders' store among them.
  clock_.Advance(kStoreDisconnectedAfter);
  Beat(3);
  leadership_.Current()->cluster.OnPing(StoreId(3));
  const std::string ill = Metrics();
  EXPECT_THAT(ill, HasSubstr("flotilla_pd_stores{state=\"disconnected\"} 2"));
  EXPECT_THAT(ill, HasSubstr("flotilla_pd_unhealthy_regions{problem=\"no_majority\"} 2"));
  EXPECT_THAT(ill, HasSubstr("flotilla_pd_unhealthy_regions{problem=\"no_leader\"} 0"));
}

TEST_F(LeaderPagesTest, RegionsHaveTooFewReplicasAlsoWhereStoresAreTooFew) {
  ReportOn({1});
  EXPECT_THAT(Metrics(),
              HasSubstr("flotilla_pd_unhealthy_regions{problem=\"too_few_replicas\"} 2"));
}

TEST_F(LeaderPagesTest, ANewLeaderTellsNothingOfDisksThatItDoesNotKnow) {
  StepDown();
  BecomeLeader(Term(6));
  const std::string fresh = Metrics();
  EXPECT_THAT(fresh, HasSubstr("flotilla_pd_stores{state=\"up\"} 3"));
  EXPECT_THAT(fresh, Not(HasSubstr("flotilla_pd_store_capacity_bytes")));
  Beat(1);
  EXPECT_THAT(Metrics(), HasSubstr("flotilla_pd_store_capacity_bytes{store=\"1\"}"));
  clock_.Advance(kStoreDisconnectedAfter);
  EXPECT_THAT(Metrics(), HasSubstr("flotilla_pd_stores{state=\"disconnected\"} 3"));
}

TEST_F(LeaderPagesTest, ChangesThatEndedAreCountedByNameAndResult) {
  const std::shared_ptr<LeaderState> state = leadership_.Current();
  const RegionPtr region = state->cluster.GetRegion(RegionId(2));
  ASSERT_TRUE(state->operators
                  .Add(MakeOperator("balance-leader", OperatorKind::kLeader, *region,
                                    {TransferLeader{StoreId(1), StoreId(2)}}, "for a test"))
                  .ok());
  EXPECT_THAT(GetText("/pd/api/v1/operators"), HasSubstr("balance-leader {"));
  EXPECT_THAT(Metrics(), HasSubstr("flotilla_pd_operators_running{kind=\"leader\"} 1"));
  state->operators.Cancel(RegionId(2), "enough");
  EXPECT_THAT(Metrics(), HasSubstr("flotilla_pd_operators_ended_total{name=\"balance-leader\","
                                   "result=\"cancel\"} 1"));
  EXPECT_THAT(GetText("/pd/api/v1/operators/records"),
              HasSubstr(R"("purpose":"for a test","reason":"enough")"));
}

TEST_F(LeaderPagesTest, OptionsHaveOurNamesBesideTheReferences) {
  EXPECT_THAT(GetText("/pd/api/v1/config"),
              HasSubstr(R"("replication":{"max-replicas":3,"location-labels":"")"));
  const std::string schedule = GetText("/pd/api/v1/config/schedule");
  EXPECT_THAT(schedule, HasSubstr(R"("max-leader-operators":1024)"));
  EXPECT_THAT(schedule, HasSubstr(R"("leader-schedule-limit":1024)"));
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), Not(HasSubstr("shuffle-leader")));
}

TEST_F(LeaderPagesTest, QueriesAndCpuAreThoseThatLeadersReport) {
  pdpb::RegionHeartbeatRequest report;
  const auto right = MakeRegion(3, "m", "", {1, 2, 3}, 2);
  *report.mutable_region() = right->meta;
  *report.mutable_leader() = right->leader;
  report.set_term(right->term);
  report.mutable_query_stats()->set_get(60);
  report.mutable_query_stats()->set_scan(10);
  report.mutable_query_stats()->set_put(30);
  report.set_cpu_usage(12);
  report.mutable_interval()->set_end_timestamp(10);
  ASSERT_TRUE(leadership_.Current()->cluster.PutRegion(RegionFromHeartbeat(report)).ok());
  EXPECT_THAT(GetText("/pd/api/v1/region/id/3"), HasSubstr(R"("cpu_usage":12,)"));
  for (const std::string top : {"/cpu", "/readquery", "/writequery"}) {
    EXPECT_THAT(GetRegions(top + "?limit=1"), HasSubstr(R"("regions":[{"id":3,)")) << top;
  }
  EXPECT_THAT(
      GetText("/pd/api/v1/hotspot/stores"),
      HasSubstr(R"("query-write-rate":{"1":3,"2":0,"3":0},"query-read-rate":{"1":7,"2":0,)"));
  EXPECT_THAT(GetText("/pd/api/v1/hotspot/regions/write?store_id=2"),
              HasSubstr(R"({"as_peer":{"2":{"store_bytes":0,"store_keys":0,"store_query":3,)"));
}

TEST_F(LeaderPagesTest, TheResolvedTimestampIsTheLowestOfTheStoresThatLead) {
  const std::string path = "/pd/api/v1/min-resolved-ts";
  EXPECT_THAT(GetText(path), HasSubstr(R"("min_resolved_ts":0,)"));
  const auto sync = [&](uint64_t store, uint64_t safe_ts) {
    registry::v1::SyncRequest request;
    request.set_store_id(store);
    request.set_safe_ts(safe_ts);
    Call(registry_api_, &StoreRegistryApi::Sync, request);
  };
  sync(1, 471352118345138179);
  sync(2, 471352118345138171);
  sync(1, 0);
  EXPECT_THAT(GetText(path), HasSubstr(R"("min_resolved_ts_str":"471352118345138179")"));
  EXPECT_THAT(GetText(path + "?scope=1,2"), HasSubstr(R"("min_resolved_ts":471352118345138171,)"));
  EXPECT_THAT(GetText(path + "?scope=cluster"),
              HasSubstr(R"({"1":471352118345138179,"2":471352118345138171,"3":0})"));
  EXPECT_THAT(GetText(path + "?scope=all"), HasSubstr("400 "));
}

TEST_F(LeaderPagesTest, SizesAreAddedBeforeTheyAreRounded) {
  const auto left = MakeRegion(2, "", "m", {1, 2, 3}, 2);
  const auto right = MakeRegion(3, "m", "", {1, 2, 3}, 2);
  left->approximate_bytes = right->approximate_bytes = 600 << 10;
  ReportAll({left, right});
  EXPECT_THAT(GetText("/pd/api/v1/stats/region"), HasSubstr(R"("storage_size":1,)"));
}

TEST_F(LeaderPagesTest, TheConfigurationIsThatOfThisMember) {
  EXPECT_THAT(Delete("/schedulers/balance-region-scheduler"), HasSubstr("200 "));
  const std::string config = GetText("/pd/api/v1/config");
  EXPECT_THAT(config, HasSubstr(R"("tick-interval":"70ms")"));
  EXPECT_THAT(config, HasSubstr(R"("cacert-path":"/etc/ca.pem")"));
  EXPECT_THAT(config, HasSubstr(R"({"type":"balance-region","args":null,"disable":true,)"));
}

TEST_F(LeaderPagesTest, ParametersHaveTheirEffectOrAreRefused) {
  for (const std::string path :
       {"/regions?limit=1", "/members?name=a", "/regions/size?limit=1&limit=2",
        "/region/key/a?format=base64", "/stores/check?state=well", "/operators?kind=all",
        "/schedulers?status=on", "/stats/region?count=perhaps", "/operators/records?from=today"}) {
    EXPECT_THAT(GetText("/pd/api/v1" + path), testing::StartsWith("400 ")) << path;
  }
  EXPECT_THAT(GetRegions("/key?key=6e&format=hex"), HasSubstr(R"({"count":1,"regions":[{"id":3,)"));
  EXPECT_THAT(GetText("/pd/api/v1/stores/check?state=down&state=up"), HasSubstr(R"("count":3)"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces?limit=0"), HasSubstr("DEFAULT"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces/id/99999999999999999999"), HasSubstr("404 "));
}

}  // namespace
}  // namespace flotilla::pd
