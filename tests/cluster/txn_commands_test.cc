// `flotilla txn`, `lock` and `bench --workload bank` against real servers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <future>
#include <string>

#include "flotilla/client/txn_client.h"
#include "tests/cluster/process_cluster.h"

namespace flotilla::cluster_test {
namespace {

TEST(TxnCommandsTest, AScriptWaitsForALockUntilItIsResolvedByForce) {
  ProcessCluster cluster("txn-commands");
  const CommandResult up = cluster.Up({"--stores", "3", "--pds", "1"});
  ASSERT_EQ(up.code, 0) << up.output;
  client::ClientOptions options;
  options.pd_addresses = {cluster.pd_address()};
  const auto client = client::ConnectTxn(options).value();
  client::Transaction holder = client->Begin({.mode = client::TxnMode::kPessimistic}).value();
  ASSERT_TRUE(holder.GetForUpdate("k").ok());

  const std::string script = cluster.directory() + "/script.txn";
  std::ofstream(script) << "begin pessimistic\r\nget k for update\r\nput k v\r\ncommit\r\n";
  EXPECT_EQ(cluster.Run({"txn", script, "--lock-wait", "0"}).code, 9);
  auto waiting = std::async(std::launch::async, [&script, pd = cluster.pd_address()] {
    return RunProgram("flotilla", {"--pd", pd, "txn", script, "--lock-wait", "25s"});
  });
  toolkit::Json list;
  ASSERT_TRUE(Await(std::chrono::seconds(20), [&] {
    list = cluster.RunJson({"lock", "list"});
    return !list["waiters"].empty();
  })) << list;
  EXPECT_EQ(list["waiters"][0]["key"], "k");
  EXPECT_EQ(list["waiters"][0]["holder"], holder.start_ts());
  EXPECT_EQ(cluster.Run({"lock", "resolve", "k"}).code, 9);
  EXPECT_EQ(cluster.Run({"lock", "resolve", "k", "--force", "--yes"}).code, 0);
  EXPECT_THAT(waiting.get().output, ::testing::HasSubstr("committed at"));
  EXPECT_EQ(client->Get("k").value(), "v");

  // Its GC barrier names this process, and PD adds the address.
  const auto snapshot = client->OpenSnapshot({.timestamp = holder.start_ts()});
  ASSERT_TRUE(snapshot.ok());
  EXPECT_THAT(cluster.Run({"gc", "barrier", "list"}).output,
              ::testing::ContainsRegex("-pid" + std::to_string(getpid()) + "@.* 127.0.0.1:"));

  toolkit::Json bank = cluster.RunJson(
      {"bench", "--workload", "bank", "--keys", "50", "--count", "200", "--concurrency", "8"});
  EXPECT_EQ(bank["commits"], 200) << bank;
  EXPECT_EQ(bank["sum_after"], 50'000);
}

}  // namespace
}  // namespace flotilla::cluster_test
