// What tools of the reference PD change over HTTP.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "pd/api/audit.h"
#include "pd/http/scheduler_names.h"
#include "tests/pd/http/http_fixture.h"

namespace flotilla::pd {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class ChangesTest : public HttpFixture {
 protected:
  void SetUp() override {
    HttpFixture::SetUp();
    for (const uint64_t store : {1, 2, 3, 4}) AddStore(store);
    ReportAll({MakeRegion(2, "", "m", {1, 2, 3}, 2), MakeRegion(3, "m", "", {1, 2, 3}, 2)});
  }
  StoreInfo Store(uint64_t id) { return *leadership_.Current()->cluster.GetStore(StoreId(id)); }
  ScheduleConfig Config() { return leadership_.Current()->directives.Get()->config; }
};

TEST_F(ChangesTest, LabelsAndWeightsOfAStore) {
  EXPECT_EQ(Post("/store/2/label", R"({"zone":"z1","host":"h"})"),
            R"(200 "The store's label is updated.")");
  EXPECT_EQ(Store(2).Label("zone"), "z1");
  EXPECT_THAT(GetText("/pd/api/v1/labels"), HasSubstr(R"({"key":"zone","value":"z1"})"));
  EXPECT_THAT(GetText("/pd/api/v1/labels/stores?name=zone&value=z1"), HasSubstr(R"("count":1)"));
  EXPECT_THAT(Post("/store/2/label?force=true", R"({"zone":"z2"})"), HasSubstr("200 "));
  EXPECT_EQ(Store(2).Label("zone"), "z2");
  EXPECT_EQ(Store(2).Label("host"), "");
  EXPECT_THAT(Delete("/store/2/label", R"("zone")"), HasSubstr("200 "));
  EXPECT_EQ(Store(2).Label("zone"), "");
  EXPECT_THAT(Post("/store/2/label", R"({"zone":1})"),
              HasSubstr(R"(400 "field \"zone\" should be a string)"));
  EXPECT_THAT(Post("/store/2/weight", R"({"leader":2,"region":0.5})"), HasSubstr("200 "));
  EXPECT_EQ(Store(2).settings.leader_weight, 2);
  EXPECT_EQ(Store(2).settings.region_weight, 0.5);
  EXPECT_THAT(Post("/store/2/weight", R"({"leader":2})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/store/77/weight", R"({"leader":2,"region":1})"), HasSubstr("404 "));
  EXPECT_THAT(Post("/store/2/weight", "leader"), HasSubstr("400 "));
}

TEST_F(ChangesTest, AreInTheAuditLogWithTheirSender) {
  EXPECT_THAT(Post("/store/2/weight", R"({"leader":2,"region":1})"), HasSubstr("200 "));
  AuditApi audit(&guard_, &store_);
  const auto log = Call(audit, &AuditApi::GetEntries, audit::v1::GetEntriesRequest());
  ASSERT_EQ(log.entries_size(), 1);
  EXPECT_THAT(log.entries(0).address(), HasSubstr("127.0.0.1:"));
}

TEST_F(ChangesTest, AStoreIsRemovedAndTakenBack) {
  EXPECT_EQ(Delete("/store/3"), R"(200 "The store is set as Offline.")");
  EXPECT_TRUE(Store(3).IsRemoving());
  EXPECT_THAT(GetText("/pd/api/v1/stores/check?state=offline"), HasSubstr(R"("count":1)"));
  EXPECT_THAT(GetText("/pd/api/v1/stores?state=1&state=2"), HasSubstr(R"("count":1)"));
  EXPECT_THAT(GetText("/pd/api/v1/regions/check/offline-peer"), HasSubstr(R"("count":2)"));
  EXPECT_THAT(Post("/store/3/state?state=Up", ""), HasSubstr("200 "));
  EXPECT_FALSE(Store(3).IsRemoving());
  EXPECT_THAT(Post("/store/3/state?state=Gone", ""), HasSubstr("400 "));
  EXPECT_THAT(Delete("/store/99"), HasSubstr("404 "));
}

TEST_F(ChangesTest, TombstonesAreNotListedOnceTheyAreRemoved) {
  EXPECT_THAT(Delete("/store/4"), HasSubstr("200 "));
  // It has no replicas.
  RunFor(std::chrono::minutes(1));
  ASSERT_TRUE(Store(4).IsTombstone());
  EXPECT_THAT(GetText("/pd/api/v1/stores?state=2"), HasSubstr(R"("count":1)"));
  EXPECT_EQ(Delete("/stores/remove-tombstone"), R"(200 "Remove tombstone successfully.")");
  EXPECT_THAT(GetText("/pd/api/v1/stores?state=2"), HasSubstr(R"("count":0)"));
  EXPECT_THAT(GetText("/pd/api/v1/stores/check?state=tombstone"), HasSubstr(R"("count":0)"));
  EXPECT_THAT(GetText("/pd/api/v1/store/4"), HasSubstr("404 "));
  EXPECT_THAT(GetText("/pd/api/v1/stores"), HasSubstr(R"("count":3)"));
  pdpb::PutStoreRequest request;
  *request.mutable_store() = MakeStore(4);
  EXPECT_EQ(Call(cluster_api_, &ClusterApi::PutStore, request).header().error().type(),
            pdpb::STORE_TOMBSTONE);
  EXPECT_EQ(Delete("/stores/remove-tombstone"), R"(200 "Remove tombstone successfully.")");
}

TEST_F(ChangesTest, LimitsHoldForAllStoresOrForOne) {
  EXPECT_THAT(Post("/stores/limit", R"({"rate":30,"type":"add-peer"})"), HasSubstr("200 "));
  EXPECT_EQ(Config().limits.store_adds, 30u);
  EXPECT_THAT(Post("/store/4/limit", R"({"rate":5.5})"), HasSubstr("200 "));
  const std::string limits = GetText("/pd/api/v1/stores/limit");
  EXPECT_THAT(limits, HasSubstr(R"("1":{"add-peer":30,"remove-peer":240})"));
  EXPECT_THAT(limits, HasSubstr(R"("4":{"add-peer":6,"remove-peer":6})"));
  EXPECT_THAT(Post("/store/4/limit", R"({"rate":7,"type":"add-peer"})"), HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/stores/limit"),
              HasSubstr(R"("4":{"add-peer":7,"remove-peer":6})"));
  EXPECT_THAT(Post("/store/4/limit", R"({"rate":0})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/store/4/limit", R"({"rate":1,"type":"all"})"), HasSubstr("400 "));
}

TEST_F(ChangesTest, OptionsByEitherName) {
  EXPECT_EQ(Post("/config", R"({"leader-schedule-limit":8,"schedule.max-merge-region-size":10,
                               "max-store-down-time":"1h0m0s","location-labels":"zone,host"})"),
            R"(200 "The config is updated.")");
  const ScheduleConfig config = Config();
  EXPECT_EQ(config.limits.leader, 8u);
  EXPECT_EQ(config.merge.max_bytes, 10 * kMiB);
  EXPECT_EQ(config.store_down_after, std::chrono::hours(1));
  EXPECT_EQ(config.replica.location_labels, (std::vector<std::string>{"zone", "host"}));
  EXPECT_THAT(GetText("/pd/api/v1/config/schedule"), HasSubstr(R"("leader-schedule-limit":8)"));
  // 0 turns something off, and any other limit on again.
  EXPECT_THAT(Post("/config/schedule", R"({"merge-schedule-limit":0})"), HasSubstr("200 "));
  EXPECT_FALSE(Config().merge.enabled);
  EXPECT_THAT(GetText("/pd/api/v1/config"), HasSubstr(R"("merge-schedule-limit":0)"));
  EXPECT_THAT(Post("/config/schedule", R"({"merge-schedule-limit":8})"), HasSubstr("200 "));
  EXPECT_TRUE(Config().merge.enabled);
  EXPECT_THAT(Post("/config/replicate", R"({"max-replicas":"5"})"), HasSubstr("200 "));
  EXPECT_EQ(Config().replica.max_replicas, 5u);
}

TEST_F(ChangesTest, OptionsThatCannotBeChangedSaySo) {
  EXPECT_THAT(Post("/config", R"({"enable-joint-consensus":"true"})"), HasSubstr("200 "));
  EXPECT_THAT(Post("/config", R"({"enable-joint-consensus":"false"})"), HasSubstr("always"));
  EXPECT_THAT(Post("/config", R"({"no-such-thing":1})"), HasSubstr("404 "));
  EXPECT_THAT(Post("/config", R"({"max-replicas":0})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/config", R"({"max-replicas":[3]})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/config", "3"), HasSubstr("400 "));
  EXPECT_THAT(Post("/config?ttlSecond=", R"({"max-replicas":4})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/config?ttlSecond=soon", R"({"max-replicas":4})"), HasSubstr("400 "));
  EXPECT_EQ(Config().replica.max_replicas, 3u);
}

// As backups keep regions where they are.
TEST_F(ChangesTest, OptionsWithATimeToLive) {
  const ScheduleConfig before = Config();
  const std::string options =
      R"({"max-merge-region-keys":0,"max-merge-region-size":0,"merge-schedule-limit":0,)"
      R"("leader-schedule-limit":40,"max-snapshot-count":40,)"
      R"("enable-location-replacement":"false"})";
  EXPECT_EQ(Post("/config?ttlSecond=60", options), R"(200 "The config is updated.")");
  EXPECT_EQ(Config().merge.max_keys, 0u);
  EXPECT_EQ(Config().limits.leader, 40u);
  EXPECT_FALSE(Config().merge.enabled);
  EXPECT_THAT(Post("/config", R"({"leader-schedule-limit":8})"),
              AllOf(HasSubstr("400 "), HasSubstr("has a temporary value for another 60 s")));
  EXPECT_THAT(Post("/config", R"({"max-replicas":4})"), HasSubstr("200 "));
  EXPECT_EQ(Post("/config?ttlSecond=0", options), R"(200 "The config is updated.")");
  EXPECT_EQ(Config().merge.max_keys, before.merge.max_keys);
  EXPECT_EQ(Config().limits.leader, before.limits.leader);
  EXPECT_TRUE(Config().merge.enabled);
  EXPECT_EQ(Config().replica.max_replicas, 4u);
  EXPECT_THAT(Post("/config?ttlSecond=60", R"({"no-such-thing":1})"), HasSubstr("404 "));
}

TEST_F(ChangesTest, RegionLabelsKeepRegionsWhereTheyAre) {
  const std::string path = "/config/region-label";
  const std::string rule =
      R"({"id":"a/b","index":0,"labels":[{"key":"schedule","value":"deny","ttl":"5m0s"}],)"
      R"("rule_type":"key-range","data":[{"start_key":"61","end_key":"62"}]})";
  EXPECT_EQ(Post(path + "/rule", rule), R"(200 "Update region label rule successfully.")");
  const auto is_still = [this] {
    return leadership_.Current()->directives.Get()->IsStill("a", "b");
  };
  EXPECT_TRUE(is_still());
  const std::string read = GetText("/pd/api/v1" + path + "/rule/a%2Fb");
  EXPECT_THAT(read, HasSubstr(R"({"key":"schedule","value":"deny","ttl":"5m0s","start_at":")"));
  EXPECT_THAT(GetText("/pd/api/v1" + path + "/rules"), HasSubstr(read.substr(4)));
  EXPECT_EQ(GetText("/pd/api/v1/region/id/2/label/schedule"), R"(200 "deny")");
  EXPECT_THAT(GetText("/pd/api/v1/region/id/3/labels"), Not(HasSubstr("schedule")));
  httplib::Request some;
  some.method = "GET";
  some.path = "/pd/api/v1" + path + "/rules/ids";
  some.body = R"(["absent","a/b"])";
  EXPECT_EQ(Text(client_->send(some)), "200 [" + read.substr(4) + "]");
  // What was read can be written back.
  EXPECT_THAT(Post(path + "/rule", read.substr(4)), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1" + path + "/rule/a%2Fb"), read);
  RunFor(std::chrono::minutes(5));
  EXPECT_FALSE(is_still());
  EXPECT_EQ(GetText("/pd/api/v1" + path + "/rule/a%2Fb"), "404 null");
  EXPECT_THAT(Post(path + "/rule", rule), HasSubstr("200 "));
  const auto patched = client_->Patch("/pd/api/v1" + path + "/rules",
                                      R"({"sets":[],"deletes":["a/b"]})", "application/json");
  EXPECT_EQ(Text(patched), R"(200 "Update region label rules successfully.")");
  EXPECT_FALSE(is_still());
  EXPECT_THAT(Delete(path + "/rule/a%2Fb"), HasSubstr("404 "));
  EXPECT_THAT(Post(path + "/rule", R"({"id":"x","rule_type":"key-range"})"), HasSubstr("400 "));
  EXPECT_THAT(Post(path + "/rule", R"({"id":"keyspaces/1"})"), HasSubstr("400 "));
}

TEST_F(ChangesTest, SchedulersArePausedRemovedAndCreated) {
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), HasSubstr(R"("balance-hot-region-scheduler")"));
  EXPECT_THAT(Post("/schedulers/balance-leader-scheduler", R"({"delay":60})"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/schedulers?status=paused"), R"(200 ["balance-leader-scheduler"])");
  EXPECT_THAT(GetText("/pd/api/v1/schedulers/diagnostic/balance-leader-scheduler"),
              HasSubstr(R"("status":"paused")"));
  EXPECT_THAT(Post("/schedulers/balance-leader", R"({"delay":0})"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/schedulers?status=paused"), "200 []");
  EXPECT_THAT(Delete("/schedulers/balance-region-scheduler"), HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), Not(HasSubstr("balance-region-scheduler")));
  EXPECT_THAT(Post("/schedulers", R"({"name":"balance-region-scheduler"})"), HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), HasSubstr("balance-region-scheduler"));
  EXPECT_THAT(Post("/schedulers", R"({"name":"balance-region-scheduler","store_id":0})"),
              HasSubstr("200 "));
  EXPECT_THAT(Post("/schedulers", R"({"name":"no-scheduler"})"), HasSubstr("404 "));
}

// How rolling restarts empty a store of leaders.
TEST_F(ChangesTest, LeadersAreEvictedFromAStore) {
  EXPECT_THAT(Post("/schedulers", R"({"name":"evict-leader-scheduler","store_id":1})"),
              HasSubstr("200 "));
  EXPECT_EQ(Store(1).settings.leader_weight, 0);
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), HasSubstr("evict-leader-scheduler"));
  EXPECT_THAT(GetText("/pd/api/v1/scheduler-config/evict-leader-scheduler/list"),
              HasSubstr(R"({"store-id-ranges":{"1":[)"));
  EXPECT_THAT(Delete("/schedulers/evict-leader-scheduler-2"), HasSubstr("404 "));
  EXPECT_THAT(Delete("/schedulers/evict-leader-scheduler-1"), HasSubstr("200 "));
  EXPECT_EQ(Store(1).settings.leader_weight, 1);
  EXPECT_THAT(GetText("/pd/api/v1/schedulers"), Not(HasSubstr("evict-leader-scheduler")));
}

TEST_F(ChangesTest, CheckersArePaused) {
  EXPECT_THAT(Post("/checker/merge", R"({"delay":60})"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/checker/merge"), R"(200 {"paused":true})");
  EXPECT_THAT(Post("/checker/merge", R"({"delay":0})"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/checker/merge"), R"(200 {"paused":false})");
  EXPECT_THAT(Post("/checker/merge", R"({"delay":-1})"), HasSubstr("400 "));
  EXPECT_THAT(GetText("/pd/api/v1/checker/none"), HasSubstr("404 "));
}

TEST_F(ChangesTest, OperatorsBeginAndEnd) {
  EXPECT_THAT(Post("/operators", R"({"name":"transfer-leader","region_id":2,"to_store_id":2})"),
              HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/operators?kind=admin"), HasSubstr("region:2"));
  EXPECT_EQ(GetText("/pd/api/v1/operators?kind=waiting"), "200 []");
  EXPECT_THAT(GetText("/pd/api/v1/operators/2"), HasSubstr("200 "));
  EXPECT_THAT(Delete("/operators/2"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/operators"), "200 []");
  EXPECT_THAT(Delete("/operators/2"), HasSubstr("404 "));
  EXPECT_THAT(Post("/operators", R"({"name":"transfer-leader","region_id":2})"),
              HasSubstr("to_store_id"));
  EXPECT_THAT(Post("/operators", R"({"name":"dance","region_id":2})"), HasSubstr("400 "));
  EXPECT_THAT(Post("/operators", R"({"name":"add-peer","region_id":2,"store_id":4})"),
              HasSubstr("200 "));
  EXPECT_THAT(Delete("/operators"), HasSubstr("200 "));
}

TEST_F(ChangesTest, PlacementRules) {
  constexpr char kRule[] = R"({"group_id":"pd","id":"readers","start_key":"6d","end_key":"",
      "role":"learner","count":1,"label_constraints":[{"key":"disk","op":"in","values":["ssd"]}]})";
  EXPECT_THAT(Post("/config/rule", kRule), HasSubstr("can not match any store"));
  ASSERT_THAT(Post("/store/1/label", R"({"disk":"ssd"})"), HasSubstr("200 "));
  EXPECT_EQ(Post("/config/rule", kRule), R"(200 "Update rule successfully.")");
  EXPECT_THAT(GetText("/pd/api/v1/config/rule/pd/readers"),
              HasSubstr(R"("label_constraints":[{"key":"disk","op":"in","values":["ssd"]}])"));
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/region/3"), HasSubstr(R"("id":"readers")"));
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/region/2"), Not(HasSubstr(R"("id":"readers")")));
  EXPECT_THAT(GetText("/pd/api/v1/regions/replicated?startKey=&endKey=6d"),
              HasSubstr("REPLICATED"));
  EXPECT_THAT(GetText("/pd/api/v1/regions/replicated?startKey=6d&endKey="),
              HasSubstr("INPROGRESS"));
  EXPECT_THAT(Post("/config/rules/batch",
                   R"([{"action":"del","group_id":"pd","id":"read","delete_by_id_prefix":true}])"),
              HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/config/rule/pd/readers"), "404 null");
}

TEST_F(ChangesTest, ABundleOverridesOtherGroupsUntilAnEmptyOneRemovesIt) {
  constexpr char kPath[] = "/config/placement-rule?partial=true";
  constexpr char kEmpty[] =
      R"([{"group_id":"TiDB_DDL_7","group_index":0,"group_override":false,"rules":null}])";
  const auto bundle = [](const std::string& role) {
    return R"([{"group_id":"TiDB_DDL_7","group_index":40,"group_override":true,"rules":[
        {"group_id":"TiDB_DDL_7","id":"t","start_key":"6d","count":5,"role":")" +
           role + "\"}]}]";
  };
  const Index before = store_.index();
  EXPECT_THAT(Post(kPath, kEmpty), HasSubstr("200 "));
  EXPECT_EQ(store_.index(), before) << "nothing is proposed";
  EXPECT_THAT(Delete("/config/rule/tiflash/table-7-r"), HasSubstr("200 "));
  EXPECT_THAT(Post(kPath, bundle("learner")), HasSubstr("one that may lead"));
  EXPECT_THAT(Post("/config/placement-rule", bundle("voter")), HasSubstr("add partial=true"));
  EXPECT_THAT(
      Post(kPath,
           R"([{"group_id":"a","rules":[{"group_id":"b","id":"t","count":1,"role":"voter"}]}])"),
      HasSubstr("bundle of another group"));
  EXPECT_THAT(Post(kPath, bundle("voter")), HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/config/placement-rule/TiDB_DDL_7"),
              HasSubstr(R"("group_index":40,"group_override":true,"rules":[{)"));
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/key/6e"),
              testing::AllOf(HasSubstr(R"("count":5)"), Not(HasSubstr("default"))));
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/key/6c"), HasSubstr("default"));
  EXPECT_THAT(Post("/config/rule_group", R"({"id":"TiDB_DDL_7","index":120})"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/config/rule_group/TiDB_DDL_7"),
            R"(200 {"id":"TiDB_DDL_7","index":120})");
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/key/6e"),
              testing::AllOf(HasSubstr(R"("count":5)"), HasSubstr("default")));
  EXPECT_THAT(Post(kPath, kEmpty), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/config/rule_groups"), R"(200 [{"id":"pd"}])");
}

TEST_F(ChangesTest, ARepeatedBundleTakesEffectAfterAnUndeterminedOne) {
  const auto post = [this](const std::string& count) {
    return Post("/config/placement-rule?partial=true",
                R"([{"group_id":"late","rules":[{"group_id":"late","id":"t","start_key":"6d",
                    "role":"voter","count":)" +
                    count + "}]}]");
  };
  ASSERT_THAT(post("1"), HasSubstr("200 "));
  // This is applied although its handler has stopped waiting.
  meta::v1::Command command;
  auto& bundle = *command.mutable_set_rule_bundles()->add_bundles();
  bundle.mutable_group()->set_id("late");
  bundle.set_replaces_rules(true);
  *bundle.add_rules() = store_.reader().PlacementRules().value().at(0);
  bundle.mutable_rules(0)->set_count(2);
  store_.Propose(leadership_.Current()->term, command, [](const auto&) {});
  const Index before = store_.index();
  EXPECT_THAT(post("2"), HasSubstr("200 "));
  EXPECT_EQ(store_.index(), before) << "nothing is proposed";
  EXPECT_THAT(GetText("/pd/api/v1/config/rules/key/6e"), HasSubstr(R"("count":2)"));
}

// A field of the wrong type must never count as missing: the rule would hold for every store.
TEST_F(ChangesTest, AMistypedRuleIsRefusedByTheNameOfTheField) {
  constexpr char kHead[] = R"({"group_id":"pd","id":"x","role":"voter","count":3,)";
  for (const auto& [field, text] :
       {std::pair("label_constraints", R"("disk=ssd")"), std::pair("location_labels", R"("zone")"),
        std::pair("start_key", "12"), std::pair("override", R"("yes")"),
        std::pair("index", R"("1")")}) {
    const std::string body = std::string(kHead) + "\"" + field + "\":" + text + "}";
    EXPECT_THAT(Post("/config/rule", body), testing::AllOf(HasSubstr("400 "), HasSubstr(field)));
  }
  EXPECT_EQ(GetText("/pd/api/v1/config/rule/pd/x"), "404 null");
}

TEST_F(ChangesTest, Keyspaces) {
  EXPECT_THAT(Text(client_->Post("/pd/api/v2/keyspaces", R"({"name":"orders"})", "")),
              HasSubstr(R"("name":"orders","state":"ENABLED")"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces?limit=1"), HasSubstr(R"("next_page_token":"1")"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces?page_token=1"), HasSubstr("orders"));
  EXPECT_THAT(
      Text(client_->Put("/pd/api/v2/keyspaces/orders/state", R"({"state":"DISABLED"})", "")),
      HasSubstr(R"("state":"DISABLED")"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces/id/1"), HasSubstr("DISABLED"));
  EXPECT_THAT(GetText("/pd/api/v2/keyspaces/nobody"), HasSubstr("404 "));
}

TEST_F(ChangesTest, NamesOfSchedulersGoBothWays) {
  for (const Scheduler& one : AllSchedulers()) {
    const std::string name(one.name);
    EXPECT_EQ(OurName(TheirName(name)), name);
    EXPECT_EQ(OurName(name), name);
  }
}

TEST_F(ChangesTest, FieldsThatWouldBeIgnoredAreRefused) {
  constexpr std::pair<const char*, const char*> kRequests[] = {
      {"/stores/limit", R"({"rate":1,"labels":{"zone":"a"}})"},
      {"/store/1/weight", R"({"leader":1,"region":1,"read":2})"},
      {"/regions/scatter", R"({"region_ids":[2]})"},
      {"/regions/split", R"({"keys":["61"]})"},
      {"/operators", R"({"name":"add-peer","region_id":2,"store_id":4,"role":"learner"})"},
      {"/schedulers", R"({"name":"balance-leader-scheduler","store_id":1})"},
      {"/checker/merge", R"({"delay":1,"unit":"h"})"},
      {"/config/rule", R"({"group_id":"pd","id":"x","role":"voter","count":1,"startKey":"61"})"},
      {"/config/rules/batch", R"([{"action":"del","group_id":"pd","id":"x","dry_run":true}])"},
      {"/config/region-label/rule", R"({"id":"x","ttl":"1m"})"},
  };
  for (const auto& [path, body] : kRequests) {
    EXPECT_THAT(Post(path, body), HasSubstr("400 \"unsupported field")) << path;
  }
}

TEST_F(ChangesTest, ScatterAndSplitTakeTheHintsThatToolsSend) {
  EXPECT_THAT(Post("/regions/scatter", R"({"regions_id":[2],"group":"t1","retry_limit":5})"),
              HasSubstr("200 "));
  EXPECT_THAT(Post("/regions/scatter", R"({"regions_id":[2],"retry_limit":"often"})"),
              HasSubstr("400 "));
  EXPECT_THAT(Post("/regions/split", R"({"split_keys":[],"retry_limit":5})"),
              HasSubstr("0 split keys"));
}

TEST_F(ChangesTest, NoChangeGoesFurtherThanItWasAskedTo) {
  EXPECT_THAT(Delete("/store/3?force=false"), HasSubstr("200 "));
  EXPECT_TRUE(Store(3).IsRemoving()) << "and not declared lost";
  const uint32_t adds = Config().limits.store_adds;
  EXPECT_THAT(Post("/store/0/limit", R"({"rate":1})"), HasSubstr("404 "));
  EXPECT_EQ(Config().limits.store_adds, adds);
  EXPECT_THAT(Post("/stores/limit?ttlSecond=60", R"({"rate":1})"), HasSubstr("200 "));
  EXPECT_EQ(Config().limits.store_adds, 1u);
  RunFor(std::chrono::seconds(70));
  EXPECT_EQ(Config().limits.store_adds, adds);
  EXPECT_THAT(Post("/regions/scatter", "{}"), HasSubstr("400 "));
  EXPECT_THAT(Delete("/operators?region_id=2"), HasSubstr("400 "));
  EXPECT_THAT(Delete("/operators", R"({"region_id":2})"), HasSubstr("400 "));
}

TEST_F(ChangesTest, TheLaterActionOfABatchCounts) {
  const std::string rule = R"({"group_id":"g","id":"a1","role":"learner","count":1})";
  const std::string del = R"({"action":"del","group_id":"g","id":"a","delete_by_id_prefix":true})";
  EXPECT_THAT(Post("/config/rule", rule), HasSubstr("200 "));
  EXPECT_THAT(Post("/config/rules/batch", "[" + del + "," + rule + "]"), HasSubstr("200 "));
  EXPECT_THAT(GetText("/pd/api/v1/config/rule/g/a1"), HasSubstr("200 "));
  EXPECT_THAT(Post("/config/rules/batch", "[" + rule + "," + del + "]"), HasSubstr("200 "));
  EXPECT_EQ(GetText("/pd/api/v1/config/rule/g/a1"), "404 null");
}

}  // namespace
}  // namespace flotilla::pd
