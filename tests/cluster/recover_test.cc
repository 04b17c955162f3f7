// Two of five stores burn down, and with them the majority of some regions: an operator goes on
// with what is left, through the command line alone.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/env/fail_stop.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr int kKeys = 200;

std::string Key(int i) { return "key" + std::to_string(1000 + i); }

class RecoverTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(cluster_.Up({"--stores", "5", "--pds", "1"}).code, 0);
    ASSERT_EQ(cluster_.Run({"region", "split", Key(50), Key(100), Key(150)}).code, 0);
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(client->Put(Key(i), "v").ok());
    // Three replicas of each, which all hold what was acknowledged.
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
    // A replica that moves is not compared, and is elsewhere when its store is to be killed.
    ASSERT_EQ(cluster_.Run({"scheduler", "pause", "balance-region"}).code, 0);
    ASSERT_TRUE(Await(seconds(60), [&] {
      return cluster_.Run({"region", "check", "--all", "--wait", "5"}).code == 0;
    }));
    const toolkit::Json list = cluster_.RunJson({"store", "list"});
    for (const toolkit::Json& store : list.at("stores")) {
      addresses_[store.at("id").get<int64_t>()] = store.at("address").get<std::string>();
    }
  }

  std::vector<int64_t> StoresOf(const std::string& key) {
    std::vector<int64_t> stores;
    const toolkit::Json region = cluster_.RunJson({"region", "key", key});
    for (const toolkit::Json& peer : region.at("peers")) {
      stores.push_back(peer.at("store").get<int64_t>());
    }
    return stores;
  }
  std::string NameOf(int64_t store) { return cluster_.NameOf(addresses_[store]); }
  void ExpectAll(const std::string& value) {
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    for (int i = 0; i < kKeys; ++i) {
      const auto found = client->Get(Key(i));
      ASSERT_TRUE(found.ok()) << Key(i) << ": " << found.status();
      EXPECT_EQ(*found, value) << Key(i);
    }
  }
  static std::vector<int64_t> IdsIn(const toolkit::Json& report) {
    std::vector<int64_t> ids;
    if (!report.contains("regions")) return ids;
    for (const toolkit::Json& region : report.at("regions")) {
      ids.push_back(region.at("region").get<int64_t>());
    }
    return ids;
  }

  ProcessCluster cluster_{"recover"};
  std::map<int64_t, std::string> addresses_;
};

TEST_F(RecoverTest, WhatTheSurvivorsHaveIsServedAgainAndTheDeadStayOut) {
  const int64_t region = cluster_.RunJson({"region", "key", Key(0)}).at("id").get<int64_t>();
  std::vector<int64_t> lost = StoresOf(Key(0));
  ASSERT_EQ(lost.size(), 3u);
  lost.pop_back();
  const std::string ids = std::to_string(lost[0]) + "," + std::to_string(lost[1]);
  const CommandResult refused = cluster_.Run({"recover", "--lost-stores", ids, "--apply", "--yes"});
  EXPECT_EQ(refused.code, 1) << refused.output;
  EXPECT_THAT(refused.output, HasSubstr("reported to PD"));
  const std::string victim = NameOf(lost[0]);
  for (const int64_t store : lost) cluster_.Kill(NameOf(store));

  // PD believes it when they were silent for long enough.
  toolkit::Json plan;
  ASSERT_TRUE(Await(seconds(60), [&] {
    plan = cluster_.RunJson({"recover", "--lost-stores", ids});
    return plan.contains("may_apply") && plan.at("may_apply").get<bool>();
  }));
  EXPECT_THAT(IdsIn(plan), Contains(region));
  EXPECT_FALSE(plan.at("applied").get<bool>());

  const toolkit::Json report =
      cluster_.RunJson({"recover", "--lost-stores", ids, "--apply", "--yes"});
  EXPECT_THAT(IdsIn(report), Contains(region));
  ExpectAll("v");
  EXPECT_THAT(IdsIn(cluster_.RunJson({"recover", "--lost-stores", ids})), IsEmpty());

  // One of the dead comes back, with its disk.
  const std::vector<std::string> arguments = {"--pd",
                                              cluster_.pd_address(),
                                              "--listen",
                                              addresses_[lost[0]],
                                              "--status-address",
                                              "127.0.0.1:0",
                                              "--data-dir",
                                              cluster_.directory() + "/" + victim};
  const CommandResult back = RunProgram("flotilla-store", arguments);
  EXPECT_EQ(back.code, env::kRefusedExitCode) << back.output;
  EXPECT_THAT(back.output, HasSubstr("was declared lost"));

  // PD makes the replicas anew, and forgets the dead.
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(180))) << cluster_.Run({"status"}).output;
  EXPECT_THAT(StoresOf(Key(0)), Not(Contains(lost[0])));
  EXPECT_EQ(StoresOf(Key(0)).size(), 3u);
  ExpectAll("v");
}

}  // namespace
}  // namespace flotilla::cluster_test
