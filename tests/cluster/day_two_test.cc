// What administrators do to a cluster that runs, and what it reports to them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>
#include <signal.h>

#include <chrono>
#include <fstream>
#include <sstream>
#include <string>

#include "tests/cluster/process_cluster.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;
using toolkit::Json;

class DayTwoTest : public ::testing::Test {
 protected:
  ProcessCluster cluster_{"day_two"};
};

TEST_F(DayTwoTest, OneStoreComesUpAndIsReportedAsTooFew) {
  const CommandResult up = cluster_.Up({"--stores", "1", "--pds", "1"});
  ASSERT_EQ(up.code, 0) << up.output;
  EXPECT_THAT(up.output, HasSubstr("note: 1 store cannot hold the 3 replicas"));
  const CommandResult status = cluster_.Run({"status"});
  EXPECT_EQ(status.code, 7);
  EXPECT_THAT(status.output, HasSubstr("! 1 store cannot hold the 3 replicas"));
  ASSERT_EQ(cluster_.Run({"config", "set", "schedule.max-replicas=1"}).code, 0);
  EXPECT_EQ(cluster_.Run({"status"}).code, 0);
  const Json audit = cluster_.RunJson({"audit"});
  ASSERT_FALSE(audit.at("entries").empty());
  const Json& change = audit.at("entries")[0].at("changes")[0];
  EXPECT_EQ(change.at("before").get<std::string>(), "3");
  EXPECT_EQ(change.at("after").get<std::string>(), "1");
  EXPECT_THAT(audit.at("entries")[0].at("address").get<std::string>(), HasSubstr("127.0.0.1:"));
}

TEST_F(DayTwoTest, PdPlansWhatAnotherStoreWouldGetOfARing) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_EQ(
      cluster_.Run({"keyspace", "create", "orders", "--partitioning", "hash", "--arcs", "16"}).code,
      0);
  CommandResult plan;
  // Until all arcs have regions PD refuses.
  EXPECT_TRUE(Await(seconds(60), [&] {
    plan = cluster_.Run({"ring", "orders", "--add", "1"});
    return plan.code == 0;
  })) << plan.output;
  EXPECT_THAT(plan.output, HasSubstr("25.0 % of the replicas would move"));
}

TEST_F(DayTwoTest, OptionsOfStoresChangeWhileTheyRunAndSurviveARestart) {
  ASSERT_EQ(cluster_.Up({"--stores", "1", "--pds", "1"}).code, 0);
  const CommandResult set = cluster_.Run({"config", "set", "store.log.level=debug"});
  ASSERT_EQ(set.code, 0) << set.output;
  const auto in_use = [this]() -> std::string {
    // PD listens on the first port of the cluster, store 1 serves its pages 201 behind.
    const std::string& pd = cluster_.pd_address();
    httplib::Client client("127.0.0.1", std::stoi(pd.substr(pd.rfind(':') + 1)) + 201);
    const httplib::Result page = client.Get("/config");
    return page ? page->body : "";
  };
  const auto is_debug = [&] {
    return in_use().find(R"("log.level":"debug")") != std::string::npos;
  };
  EXPECT_TRUE(Await(seconds(20), is_debug)) << in_use();
  ASSERT_EQ(cluster_.Down().code, 0);
  ASSERT_EQ(cluster_.Up().code, 0);
  EXPECT_TRUE(Await(seconds(20), is_debug)) << in_use();
}

TEST_F(DayTwoTest, SighupAppliesTheConfigurationUnlessPdHasAnotherValue) {
  const std::string file = ::testing::TempDir() + "day_two_store.toml";
  const auto configure = [&file](const std::string& level) {
    std::ofstream(file) << "[log]\nlevel = '" << level << "'\n";
  };
  configure("info");
  ASSERT_EQ(cluster_.Up({"--stores", "1", "--pds", "1", "--store-flag=--config=" + file}).code, 0);
  const auto hang_up_until_log_has = [this](const std::string& text) {
    cluster_.Signal("store-1", SIGHUP);
    return Await(seconds(20), [&] {
      std::ostringstream log;
      log << std::ifstream(cluster_.directory() + "/logs/store-1.log").rdbuf();
      return log.str().find(text) != std::string::npos;
    });
  };
  configure("debug");
  EXPECT_TRUE(hang_up_until_log_has("option log.level changed from info to debug"));
  ASSERT_EQ(cluster_.Run({"config", "set", "store.log.level=info"}).code, 0);
  EXPECT_TRUE(hang_up_until_log_has("option log.level changed from debug to info"));
  configure("error");
  EXPECT_TRUE(hang_up_until_log_has("info was set through PD and stays in effect"));
}

TEST_F(DayTwoTest, ANewLeaderOfPdReportsStoresAsTheyAre) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "3"}).code, 0);
  const std::string old = cluster_.PdLeader();
  const std::string next = old == "pd-1" ? "pd-2" : "pd-1";
  ASSERT_EQ(cluster_.Run({"pd", "member", "transfer-leader", next}).code, 0);
  const Json list = cluster_.RunJson({"store", "list"});
  ASSERT_EQ(list.at("stores").size(), 3u);
  for (const Json& store : list.at("stores")) {
    EXPECT_EQ(store.at("state").get<std::string>(), "up");
    EXPECT_GT(store.at("capacity_bytes").get<int64_t>(), 0);
  }
  cluster_.Kill("store-2");
  const Json after = cluster_.RunJson({"store", "list"});
  int up = 0;
  for (const Json& store : after.at("stores")) {
    if (store.at("state").get<std::string>() == "up") ++up;
  }
  EXPECT_EQ(up, 2) << "a dead store is not up";
}

TEST_F(DayTwoTest, AKeyspaceIsDeletedWithItsKeys) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_EQ(cluster_.Run({"keyspace", "create", "orders"}).code, 0);
  for (const char* key : {"a", "b", "c"}) {
    ASSERT_EQ(cluster_.Run({"kv", "put", key, "v", "--keyspace", "orders"}).code, 0);
  }
  client::ClientOptions options;
  options.keyspace = "orders";
  const auto old_client = cluster_.Connect(options);
  ASSERT_NE(old_client, nullptr);
  ASSERT_EQ(old_client->Get("a").value_or(""), "v");

  const CommandResult deleted = cluster_.Run({"keyspace", "delete", "orders", "--yes"});
  ASSERT_EQ(deleted.code, 0) << deleted.output;
  EXPECT_THAT(deleted.output, HasSubstr("deleted keyspace orders with 3 keys"));
  const absl::Status refused = old_client->Put("d", "v");
  EXPECT_FALSE(refused.ok());
  EXPECT_THAT(std::string(refused.message()), HasSubstr("was deleted"));
  EXPECT_EQ(cluster_.Run({"kv", "get", "a", "--keyspace", "orders"}).code, 3);

  ASSERT_EQ(cluster_.Run({"keyspace", "create", "orders"}).code, 0) << "the name is free";
  EXPECT_EQ(cluster_.Run({"kv", "get", "a", "--keyspace", "orders"}).code, 3) << "and empty";
  EXPECT_EQ(cluster_.Run({"keyspace", "delete", "DEFAULT", "--yes"}).code, 1);
}

}  // namespace
}  // namespace flotilla::cluster_test
