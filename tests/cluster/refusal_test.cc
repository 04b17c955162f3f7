// What a process refuses at its start: by name, with the way out, changing nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "common/env/fail_stop.h"
#include "tests/cluster/process_cluster.h"
#include "tests/common/rpc/raw_connection.h"

namespace flotilla::cluster_test {
namespace {

using ::testing::AnyOf;
using ::testing::HasSubstr;

TEST(RefusalTest, ASecondStoreOnTheSameDataDirectory) {
  ProcessCluster cluster("refusal_lock");
  ASSERT_EQ(cluster.Up({"--stores", "1", "--pds", "1"}).code, 0);
  const CommandResult second =
      RunProgram("flotilla-store",
                 {"--pd", cluster.pd_address(), "--listen", "127.0.0.1:0", "--status-address",
                  "127.0.0.1:0", "--data-dir", cluster.directory() + "/store-1"});
  EXPECT_NE(second.code, 0);
  EXPECT_THAT(second.output, HasSubstr(cluster.directory() + "/store-1"));
  EXPECT_THAT(second.output, AnyOf(HasSubstr("lock"), HasSubstr("another process")));
  EXPECT_EQ(cluster.Run({"kv", "put", "k", "v"}).code, 0) << "the first one goes on";
  EXPECT_EQ(cluster.Down().code, 0);
}

TEST(RefusalTest, ADataDirectoryOfAnotherCluster) {
  ProcessCluster first("refusal_first");
  ASSERT_EQ(first.Up({"--stores", "1", "--pds", "1"}).code, 0);
  ASSERT_EQ(first.Run({"kv", "put", "k", "v"}).code, 0);
  ASSERT_EQ(first.Down().code, 0);
  ProcessCluster second("refusal_second");
  ASSERT_EQ(second.Up({"--stores", "1", "--pds", "1"}).code, 0);
  const CommandResult foreign = RunProgram(
      "flotilla-store", {"--pd", second.pd_address(), "--listen", "127.0.0.1:0", "--status-address",
                         "127.0.0.1:0", "--data-dir", first.directory() + "/store-1"});
  EXPECT_NE(foreign.code, 0);
  EXPECT_THAT(foreign.output, HasSubstr("cluster"));
  ASSERT_EQ(second.Down().code, 0);
  // It changed nothing: the store is still good for its own cluster.
  ASSERT_EQ(first.Up().code, 0);
  EXPECT_EQ(first.Run({"kv", "get", "k"}).output, "v\n");
  EXPECT_EQ(first.Down().code, 0);
}

// The stores' addresses, as PD knows them.
std::vector<std::string> StoreAddresses(ProcessCluster& cluster) {
  std::vector<std::string> addresses;
  const toolkit::Json list = cluster.RunJson({"store", "list"});
  if (!list.contains("stores")) return addresses;
  for (const toolkit::Json& store : list.at("stores")) {
    addresses.push_back(store.at("address").get<std::string>());
  }
  return addresses;
}

TEST(RefusalTest, AStoreAtTheAddressOfAnotherOne) {
  ProcessCluster cluster("refusal_address");
  ASSERT_EQ(cluster.Up({"--stores", "1", "--pds", "1"}).code, 0);
  const std::vector<std::string> addresses = StoreAddresses(cluster);
  ASSERT_EQ(addresses.size(), 1u);
  const std::vector<std::string> arguments = {"--pd",
                                              cluster.pd_address(),
                                              "--listen",
                                              cluster.spare_address(),
                                              "--advertise",
                                              addresses[0],
                                              "--status-address",
                                              "127.0.0.1:0",
                                              "--data-dir",
                                              cluster.directory() + "/store-2"};
  const CommandResult second = RunProgram("flotilla-store", arguments);
  EXPECT_NE(second.code, 0);
  EXPECT_THAT(second.output, HasSubstr("duplicated store address"));
  EXPECT_THAT(second.output, HasSubstr(addresses[0]));
  // Nor when the first one is down: it may come back.
  cluster.Kill("store-1");
  EXPECT_THAT(RunProgram("flotilla-store", arguments).output,
              HasSubstr("duplicated store address"));
  ASSERT_EQ(cluster.Up().code, 0);
  EXPECT_EQ(cluster.Run({"kv", "put", "k", "v"}).code, 0) << "the first one goes on";
  EXPECT_EQ(StoreAddresses(cluster), addresses);
  EXPECT_EQ(cluster.Down().code, 0);
}

TEST(RefusalTest, ANewStoreWithAnotherKeyFormat) {
  ProcessCluster cluster("refusal_format");
  ASSERT_EQ(cluster.Up({"--stores", "1", "--pds", "1", "--api-version", "1"}).code, 0);
  const std::string directory = cluster.directory() + "/other";
  // With the address of the first store it never runs on, even if its format is not refused.
  const std::vector<std::string> arguments = {"--pd",
                                              cluster.pd_address(),
                                              "--listen",
                                              cluster.spare_address(),
                                              "--advertise",
                                              StoreAddresses(cluster).at(0),
                                              "--status-address",
                                              "127.0.0.1:0",
                                              "--data-dir",
                                              directory};
  const CommandResult other = RunProgram("flotilla-store", arguments);
  EXPECT_NE(other.code, 0);
  EXPECT_THAT(other.output,
              HasSubstr("runs with --api-version 1, the configuration says --api-version 2"));
  EXPECT_FALSE(std::filesystem::exists(directory + "/IDENTITY"));

  // It gets an identity before it can ask, like a store that starts together with the first one.
  cluster.Kill("store-1");
  EXPECT_THAT(RunProgram("flotilla-store", arguments).output, HasSubstr("is not compared"));
  ASSERT_EQ(cluster.Up().code, 0);
  EXPECT_THAT(RunProgram("flotilla-store", arguments).output, HasSubstr("so empty " + directory));
  EXPECT_EQ(cluster.Down().code, 0);
}

TEST(RefusalTest, ACopyOfARunningStore) {
  ProcessCluster cluster("refusal_copy");
  ASSERT_EQ(cluster.Up({"--stores", "1", "--pds", "1"}).code, 0);
  ASSERT_EQ(cluster.Run({"kv", "put", "k", "v"}).code, 0);
  const std::vector<std::string> addresses = StoreAddresses(cluster);
  const std::string original = cluster.directory() + "/store-1";
  const std::string copy = cluster.directory() + "/copy";
  std::filesystem::copy(original, copy, std::filesystem::copy_options::recursive);
  // The copy asks PD 125 times, with pauses of 25 s in all, before it gives up.
  const CommandResult second =
      RunProgram("flotilla-store",
                 {"--pd", cluster.pd_address(), "--listen", cluster.spare_address(),
                  "--status-address", "127.0.0.1:0", "--data-dir", copy},
                 std::chrono::seconds(25 + 30));
  EXPECT_EQ(second.code, env::kRefusedExitCode) << second.output;
  EXPECT_THAT(second.output, HasSubstr("copies of one data directory"));
  EXPECT_THAT(second.output, HasSubstr(addresses[0]));
  EXPECT_EQ(StoreAddresses(cluster), addresses);
  EXPECT_EQ(cluster.Run({"kv", "get", "k"}).output, "v\n");
  EXPECT_EQ(cluster.Down().code, 0);
}

TEST(RefusalTest, AStoreThatMovesIsFoundAtItsNewAddress) {
  ProcessCluster cluster("refusal_moves");
  ASSERT_EQ(cluster.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_TRUE(cluster.AwaitHealthy(std::chrono::seconds(60)));
  const auto client = cluster.Connect();
  ASSERT_NE(client, nullptr);
  ASSERT_TRUE(client->Put("k", "before").ok());
  cluster.Kill("store-2");
  cli::PosixProcesses processes;
  const std::string address = cluster.spare_address();
  const auto moved = processes.Spawn(
      {FLOTILLA_BIN_DIR "/flotilla-store", "--pd", cluster.pd_address(), "--listen", address,
       "--status-address", "127.0.0.1:0", "--data-dir", cluster.directory() + "/store-2"},
      cluster.directory() + "/logs/store-2-moved.log");
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_TRUE(Await(std::chrono::seconds(60), [&] {
    const auto addresses = StoreAddresses(cluster);
    return std::count(addresses.begin(), addresses.end(), address) == 1;
  })) << "PD knows its new address";
  // Nothing can be written now without the other stores finding it there.
  cluster.Kill("store-1");
  EXPECT_TRUE(Await(std::chrono::seconds(30), [&] { return client->Put("k", "after").ok(); }));
  EXPECT_EQ(client->Get("k")->value_or(""), "after");
  processes.Signal(*moved, SIGKILL);
}

TEST(RefusalTest, AStoreThatTakesAnyPortIsFoundAtIt) {
  ProcessCluster cluster("refusal_any_port");
  ASSERT_EQ(cluster.Up({"--stores", "1", "--pds", "1"}).code, 0);
  cli::PosixProcesses processes;
  const auto second = processes.Spawn(
      {FLOTILLA_BIN_DIR "/flotilla-store", "--pd", cluster.pd_address(), "--listen", "127.0.0.1:0",
       "--status-address", "127.0.0.1:0", "--data-dir", cluster.directory() + "/store-2"},
      cluster.directory() + "/logs/store-2.log");
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_TRUE(Await(std::chrono::seconds(30), [&] {
    const toolkit::Json list = cluster.RunJson({"store", "list"});
    if (!list.contains("stores") || list.at("stores").size() != 2) return false;
    return list.at("stores")[0].at("healthy").get<bool>() &&
           list.at("stores")[1].at("healthy").get<bool>();
  })) << "PD has the address at which it serves";
  processes.Signal(*second, SIGKILL);
}

TEST(RefusalTest, MoreConnectionsThanAStoreTakes) {
  ProcessCluster cluster("refusal_connections");
  const CommandResult up =
      cluster.Up({"--stores", "1", "--pds", "1", "--store-flag=--server.max-connections=16"});
  ASSERT_EQ(up.code, 0) << up.output;
  const auto client = cluster.Connect();
  ASSERT_NE(client, nullptr);
  ASSERT_TRUE(client->Put("k", "before").ok());
  const toolkit::Json stores = cluster.RunJson({"store", "list"});
  ASSERT_TRUE(stores.contains("stores"));
  const std::string address = stores.at("stores").front().at("address").get<std::string>();
  const int port = std::stoi(address.substr(address.rfind(':') + 1));
  std::vector<std::unique_ptr<rpc::RawConnection>> taken;
  size_t refused = 0;
  for (int i = 0; i < 40; ++i) {
    auto connection = std::make_unique<rpc::RawConnection>(port);
    if (connection->SayHello()) {
      taken.push_back(std::move(connection));
    } else {
      ++refused;
    }
  }
  // All come from one address, which may take twelve places, and the client has one of them.
  EXPECT_GT(taken.size(), 0u);
  EXPECT_LT(taken.size(), 12u);
  EXPECT_EQ(refused, 40 - taken.size());
  // Who is connected goes on, who is not gets in when there is room.
  const absl::Status put = client->Put("k", "after");
  EXPECT_TRUE(put.ok()) << put;
  taken.clear();
  EXPECT_TRUE(Await(std::chrono::seconds(20), [&] {
    return cluster.Run({"kv", "get", "k"}).output == "after\n";
  }));
  EXPECT_EQ(cluster.Down().code, 0);
}

TEST(RefusalTest, ABadConfigurationNamesTheKey) {
  const std::string path = ::testing::TempDir() + "flotilla_bad_config.toml";
  std::ofstream(path) << "no-such-option = 1\n";
  for (const char* program : {"flotilla-pd", "flotilla-store"}) {
    const CommandResult result = RunProgram(program, {"--config", path, "--check-config"});
    EXPECT_NE(result.code, 0) << program;
    EXPECT_THAT(result.output, HasSubstr("no-such-option")) << program;
  }
  std::filesystem::remove(path);
}

TEST(RefusalTest, ImpossibleTimeoutsAreNamed) {
  const CommandResult result =
      RunProgram("flotilla-store",
                 {"--check-config", "--raft.election-ticks", "10", "--raft.heartbeat-ticks", "10"});
  EXPECT_NE(result.code, 0);
  EXPECT_THAT(result.output, HasSubstr("raft.election-ticks"));
  EXPECT_THAT(result.output, HasSubstr("raft.heartbeat-ticks"));
}

}  // namespace
}  // namespace flotilla::cluster_test
