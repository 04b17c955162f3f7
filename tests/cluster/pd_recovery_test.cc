// PD loses the disks of most members, or of all, while the stores are whole: an operator brings it
// back, and clients find everything as it was.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/cli/local/posix_processes.h"
#include "common/env/fail_stop.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/grpc_event_loop.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

class PdRecoveryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "3"}).code, 0);
    ASSERT_EQ(cluster_.Run({"keyspace", "create", "orders"}).code, 0);
    for (const auto& [key, value] : values_) {
      ASSERT_EQ(cluster_.Run({"--keyspace", "orders", "kv", "put", key, value}).code, 0);
    }
    // Stores refresh their copies every 10 s.
    ASSERT_TRUE(Await(seconds(60), [&] {
      for (const char* store : {"store-1", "store-2", "store-3"}) {
        std::ifstream copy(DirOf(store) + "/PD_COPY", std::ios::binary);
        const std::string data{std::istreambuf_iterator<char>(copy), {}};
        if (data.find("orders") == data.npos) return false;
      }
      return true;
    }));
    last_timestamp_ = Timestamp();
    ASSERT_GT(last_timestamp_, 0u);
  }
  std::string DirOf(const std::string& process) const {
    return cluster_.directory() + "/" + process;
  }
  // 0: PD does not answer.
  uint64_t Timestamp() {
    const env::SystemClock clock;
    rpc::GrpcEventLoop loop("test", &clock);
    rpc::ChannelPool pool{{}};
    pdclient::GrpcPdClientOptions options;
    options.endpoints = absl::StrSplit(cluster_.all_pd_addresses(), ',');
    pdclient::GrpcPdClient pd(options, &loop, &pool, env::Random(1));
    loop.Start();
    pdclient::Waiter<pdclient::Timestamp> waiter;
    pd.GetTimestamps(1, waiter.callback());
    const auto timestamp = waiter.Wait();
    loop.Stop();
    return timestamp.ok() ? *timestamp : 0;
  }
  std::vector<std::string> CommandOf(const std::string& member) {
    const int pid = cluster_.PidOf(member);
    for (const cli::RunningProcess& running : processes_.FindByProgram("flotilla-pd")) {
      if (running.pid == pid) return running.arguments;
    }
    return {};
  }
  // With the options that it had.
  void StartEmpty(const std::string& member, const std::vector<std::string>& command) {
    std::filesystem::remove_all(DirOf(member));
    const auto pid = processes_.Spawn(command, cluster_.directory() + "/logs/empty-" + member);
    ASSERT_TRUE(pid.ok()) << pid.status();
  }
  void AwaitThreeVoters() {
    EXPECT_TRUE(Await(seconds(60), [&] {
      const toolkit::Json list = cluster_.RunJson({"pd", "member", "list"});
      if (!list.contains("members") || list.at("members").size() != 3) return false;
      for (const toolkit::Json& member : list.at("members")) {
        if (member.at("role").get<std::string>() == "learner") return false;
      }
      return true;
    })) << cluster_.Run({"pd", "member", "list"}).output;
  }
  // Everything is there, and new things begin beyond the old ones.
  void CheckEverything() {
    for (const auto& [key, value] : values_) {
      EXPECT_EQ(cluster_.Run({"--keyspace", "orders", "kv", "get", key}).output, value + "\n");
    }
    EXPECT_EQ(cluster_.Run({"--keyspace", "orders", "kv", "put", "new", "1"}).code, 0);
    const std::string border = "b" + std::to_string(++splits_);
    const CommandResult split = cluster_.Run({"--keyspace", "orders", "region", "split", border});
    EXPECT_EQ(split.code, 0) << split.output;
    EXPECT_GT(Timestamp(), last_timestamp_);
  }

  ProcessCluster cluster_{"pd_recovery"};
  cli::PosixProcesses processes_;
  const std::map<std::string, std::string> values_ = {{"a", "1"}, {"b", "2"}, {"c", "3"}};
  uint64_t last_timestamp_ = 0;
  int splits_ = 0;
};

TEST_F(PdRecoveryTest, OneMemberGoesOnAndTheOldOnesAreRefused) {
  std::map<std::string, std::vector<std::string>> commands;
  for (const char* member : {"pd-1", "pd-2"}) {
    commands[member] = CommandOf(member);
    ASSERT_FALSE(commands[member].empty());
  }
  const CommandResult unneeded = cluster_.Run({"pd", "recover", "--apply", "--yes"});
  EXPECT_EQ(unneeded.code, 1);
  EXPECT_THAT(unneeded.output, HasSubstr("PD has a leader"));
  for (const auto& [member, command] : commands) {
    cluster_.Kill(member);
    std::filesystem::rename(DirOf(member), DirOf(member) + "-away");
  }

  // As long as pd-3 may lead for want of other news, it refuses.
  CommandResult recovered;
  ASSERT_TRUE(Await(seconds(60), [&] {
    recovered = cluster_.Run({"pd", "recover", "--apply", "--yes"});
    return recovered.code == 0;
  })) << recovered.output;
  EXPECT_THAT(recovered.output, HasSubstr("pd-3 leads PD of cluster"));
  ASSERT_TRUE(Await(seconds(30), [&] { return cluster_.Run({"status"}).code == 0; }))
      << cluster_.Run({"status"}).output;
  CheckEverything();

  // Their disks come back, together.
  std::map<std::string, int> pids;
  for (const auto& [member, command] : commands) {
    std::filesystem::rename(DirOf(member) + "-away", DirOf(member));
    const auto pid = processes_.Spawn(command, cluster_.directory() + "/logs/back-" + member);
    ASSERT_TRUE(pid.ok()) << pid.status();
    pids[member] = *pid;
  }
  for (const auto& [member, pid] : pids) {
    EXPECT_TRUE(Await(seconds(30), [&, id = pid] { return !processes_.IsAlive(id); })) << member;
  }
  const std::vector<std::string> arguments(commands["pd-1"].begin() + 1, commands["pd-1"].end());
  const CommandResult back = RunProgram("flotilla-pd", arguments);
  EXPECT_EQ(back.code, env::kRefusedExitCode);
  EXPECT_THAT(back.output, HasSubstr("without member pd-1"));
  EXPECT_THAT(back.output, HasSubstr("Empty its data directory"));

  // As the message says.
  for (const auto& [member, command] : commands) StartEmpty(member, command);
  AwaitThreeVoters();
  CheckEverything();
}

TEST_F(PdRecoveryTest, FromTheStoresAlone) {
  std::map<std::string, std::vector<std::string>> commands;
  for (const char* member : {"pd-1", "pd-2", "pd-3"}) commands[member] = CommandOf(member);
  for (const auto& [member, command] : commands) cluster_.Kill(member);
  for (const auto& [member, command] : commands) StartEmpty(member, command);
  const CommandResult recovered = cluster_.Run({"pd", "recover", "--apply", "--yes"});
  ASSERT_EQ(recovered.code, 0) << recovered.output;
  EXPECT_THAT(recovered.output, HasSubstr("from the stores' copy"));
  AwaitThreeVoters();
  const CommandResult created = cluster_.Run({"keyspace", "create", "more"});
  EXPECT_EQ(created.code, 0) << created.output;
  CheckEverything();
}

}  // namespace
}  // namespace flotilla::cluster_test
