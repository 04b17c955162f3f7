// Real processes with the threads of a large server, and data that are mostly not in memory.
// ThreadSanitizer runs it too.
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <fstream>
#include <future>
#include <set>
#include <string>
#include <vector>

#include "tests/cluster/process_cluster.h"
#include "tests/cluster/register_writers.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;

std::set<std::string> ThreadsOf(int pid) {
  std::set<std::string> names;
  for (const auto& task :
       std::filesystem::directory_iterator("/proc/" + std::to_string(pid) + "/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    names.insert(name);
  }
  return names;
}

class ManyCoresTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const CommandResult up = cluster_.Up(
        {"--stores", "3", "--pds", "1", "--pd-flag=--cpu.budget=16", "--store-flag=--cpu.budget=16",
         "--store-flag=--memory.budget=4GiB", "--store-flag=--storage.block-cache=1MiB",
         "--store-flag=--storage.memtable=1MiB", "--store-flag=--region-split-size=1MiB",
         "--store-flag=--raft.tick=300ms"});
    ASSERT_EQ(up.code, 0) << up.output;
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  }

  // Runs the commands side by side, each in a process with connections of its own.
  void RunTogether(const std::vector<std::vector<std::string>>& commands) {
    std::vector<std::future<CommandResult>> runs;
    runs.reserve(commands.size());
    for (const auto& command : commands) {
      runs.push_back(std::async(std::launch::async, [&] { return cluster_.Run(command); }));
    }
    for (auto& run : runs) {
      const CommandResult result = run.get();
      EXPECT_EQ(result.code, 0) << result.output;
    }
  }

  ProcessCluster cluster_{"many_cores"};
};

TEST_F(ManyCoresTest, AllKindsOfRequestsRunSideBySide) {
  for (const char* thread : {"rpc-11", "raft-3", "apply-3", "keys-255", "plans-0", "pieces-3"}) {
    EXPECT_TRUE(ThreadsOf(cluster_.PidOf("store-1")).contains(thread)) << thread;
  }
  EXPECT_TRUE(ThreadsOf(cluster_.PidOf("pd-1")).contains("pd-rpc-11"));
  const auto bench = [](std::vector<std::string> words) {
    words.insert(words.begin(), {"bench", "--keys", "5000", "--value-size", "1KiB"});
    return words;
  };
  RunTogether({bench({"--workload", "load"})});
  const auto load = [&](std::vector<std::string> words) {
    words.insert(words.end(),
                 {"--warm-up", "0s", "--duration", "4s", "--concurrency", "12", "--threads", "4"});
    return bench(std::move(words));
  };
  const std::vector<std::string> query = {"query", "--count"};
  RunTogether({load({"--workload", "read", "--no-load", "--keep"}),
               load({"--workload", "write", "--no-load", "--keep"}),
               load({"--workload", "scan", "--no-load", "--keep"}),
               load({"--workload", "bank", "--key-prefix", "a/"}),
               load({"--workload", "bank", "--key-prefix", "b/", "--pessimistic"}),
               query,
               query,
               {"backup", "create", cluster_.directory() + "/backup"}});
  RunTogether({{"region", "check", "--all"}});
}

TEST_F(ManyCoresTest, AStoreEndsTheStreamsOfAllItsLoopsWhenItStops) {
  client::ClientOptions unary;
  unary.transport = client::Transport::kUnary;
  std::vector<std::unique_ptr<client::RawClient>> readers;
  for (int i = 0; i < 8; ++i) {
    readers.push_back(cluster_.Connect(i % 2 == 0 ? unary : client::ClientOptions()));
    ASSERT_TRUE(readers.back()->Get("key").ok());
  }
  const auto client = cluster_.Connect();
  RegisterWriters writers(client.get(), 16);
  writers.Start();
  ASSERT_TRUE(Await(seconds(30), [&] { return writers.acknowledged() >= 200; }));
  const std::string leader = cluster_.StoreLeading("key");
  cluster_.Signal(leader, SIGTERM);
  ASSERT_TRUE(Await(seconds(30), [&] { return !cluster_.IsRunning(leader); }));
  for (const auto& reader : readers) EXPECT_TRUE(reader->Get("key").ok());
  writers.Stop();
  writers.Check();
}

}  // namespace
}  // namespace flotilla::cluster_test
