// A process that is told to go (SIGTERM) leaves without a client noticing.
#include <gtest/gtest.h>
#include <signal.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "common/env/clock.h"
#include "tests/cluster/process_cluster.h"
#include "tests/cluster/register_writers.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;

// Three stores and three members of PD, and writers that are never content.
class DrainTest : public ::testing::TestWithParam<client::Transport> {
 protected:
  void SetUp() override {
    const CommandResult up = cluster_.Up({"--stores", "3", "--pds", "3"});
    ASSERT_EQ(up.code, 0) << up.output;
    ASSERT_EQ(cluster_.Run({"region", "split", "durable/2", "durable/4", "durable/6"}).code, 0);
    client::ClientOptions options;
    options.transport = GetParam();
    client_ = cluster_.Connect(options);
    ASSERT_NE(client_, nullptr);
    writers_ = std::make_unique<RegisterWriters>(client_.get(), 16);
    writers_->Start();
  }

  std::string NameOfStore(const std::string& id) {
    const toolkit::Json store = cluster_.RunJson({"store", "show", id});
    return cluster_.NameOf(store.at("address").get<std::string>());
  }

  void AwaitWrites() {
    const int64_t before = writers_->acknowledged();
    ASSERT_TRUE(Await(seconds(30), [&] { return writers_->acknowledged() >= before + 200; }));
  }

  void TellToGoAndStartAgain(const std::string& name) {
    const env::Instant told = clock_.Now();
    cluster_.Signal(name, SIGTERM);
    ASSERT_TRUE(Await(seconds(15), [&] { return !cluster_.IsRunning(name); }));
    EXPECT_LT(clock_.Now() - told, seconds(10));
    const CommandResult again = cluster_.Up();
    ASSERT_EQ(again.code, 0) << again.output;
  }

  void ExpectNothingFailed() {
    writers_->Stop();
    writers_->Check();
    EXPECT_EQ(writers_->undetermined() + writers_->refused(), 0) << writers_->last_error();
  }

  env::SystemClock clock_;
  ProcessCluster cluster_{"drain"};
  std::unique_ptr<client::RawClient> client_;
  std::unique_ptr<RegisterWriters> writers_;
};

INSTANTIATE_TEST_SUITE_P(Transports, DrainTest,
                         ::testing::Values(client::Transport::kBatch, client::Transport::kUnary),
                         [](const auto& info) {
                           return info.param == client::Transport::kBatch ? "Batch" : "Unary";
                         });

TEST_P(DrainTest, StoresAndMembersLeaveInTurnWithoutAClientsError) {
  for (const char* name : {"store-1", "store-2", "store-3", "pd-1", "pd-2", "pd-3"}) {
    SCOPED_TRACE(name);
    ASSERT_NO_FATAL_FAILURE(AwaitWrites());
    ASSERT_NO_FATAL_FAILURE(TellToGoAndStartAgain(name));
  }
  ExpectNothingFailed();
  EXPECT_EQ(cluster_.Down().code, 0);
}

// A store that leads nothing else is elected at the very moment at which it is told to go.
TEST_P(DrainTest, ALeadershipThatComesAsAStoreGoesLosesNothing) {
  const toolkit::Json region = cluster_.RunJson({"region", "key", "durable/3"});
  ASSERT_TRUE(region.contains("id"));
  const auto transfer_to = [&](int peer) {
    return std::vector<std::string>{
        "region", "transfer-leader", std::to_string(region.at("id").get<int64_t>()),
        std::to_string(region.at("peers")[peer].at("store").get<int64_t>())};
  };
  std::vector<std::string> transfer_at_once = transfer_to(0);
  const std::string name = NameOfStore(transfer_at_once.back());
  transfer_at_once.emplace_back("--no-wait");
  // Nobody else moves leaderships.
  for (const char* scheduler : {"balance-leader", "hot-region"}) {
    ASSERT_EQ(cluster_.Run({"scheduler", "pause", scheduler}).code, 0);
  }
  // It has led none since it was started again.
  ASSERT_NO_FATAL_FAILURE(TellToGoAndStartAgain(name));
  for (int round = 0; round < 10; ++round) {
    SCOPED_TRACE(round);
    // Refused while PD still makes the transfer that the store has declined.
    ASSERT_TRUE(Await(seconds(30), [&] { return cluster_.Run(transfer_to(1)).code == 0; }));
    ASSERT_NO_FATAL_FAILURE(AwaitWrites());
    const CommandResult transfer = cluster_.Run(transfer_at_once);
    ASSERT_EQ(transfer.code, 0) << transfer.output;
    ASSERT_NO_FATAL_FAILURE(TellToGoAndStartAgain(name));
  }
  ExpectNothingFailed();
}

}  // namespace
}  // namespace flotilla::cluster_test
