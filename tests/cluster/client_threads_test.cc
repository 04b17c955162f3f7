// One client with many callers, against real servers. ThreadSanitizer runs it too.
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "flotilla/client/txn_client.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

// Chains of calls, each of which begins in the callback of the one before, until the client closes.
class CallChains {
 public:
  static constexpr int kChains = 256;

  void Read(client::RawClient* client) {
    client->GetAsync("key", {}, [this, client](const auto& value) {
      if (OnAnswer(value.status())) Read(client);
    });
  }
  void AskForTimestamps(client::TxnClient* client) {
    client->CurrentTimestampAsync({}, [this, client](const auto& timestamp) {
      if (OnAnswer(timestamp.status())) AskForTimestamps(client);
    });
  }

  // False: that many calls have not been answered on that many threads in time.
  bool Reach(int answers, size_t threads) {
    return Await(std::chrono::seconds(60),
                 [&] { return answers_ >= answers && CountThreads() >= threads; });
  }
  size_t CountThreads() {
    MutexLock lock(mutex_);
    return threads_.size();
  }
  int ended() const { return ended_; }

 private:
  bool OnAnswer(const absl::Status& status) {
    if (!status.ok()) {
      EXPECT_TRUE(absl::IsCancelled(status)) << status;
      ++ended_;
      return false;
    }
    ++answers_;
    MutexLock lock(mutex_);
    threads_.insert(std::this_thread::get_id());
    return true;
  }

  std::atomic<int> answers_{0};
  std::atomic<int> ended_{0};
  Mutex mutex_;
  std::set<std::thread::id> threads_ ABSL_GUARDED_BY(mutex_);
};

class ClientThreadsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const CommandResult up = cluster_.Up({"--stores", "1", "--pds", "1"});
    ASSERT_EQ(up.code, 0) << up.output;
    options_.pd_addresses = {cluster_.pd_address()};
  }

  // Closes `client` while it reads, and returns the number of threads on which it has called back.
  static size_t ReadAndClose(std::unique_ptr<client::RawClient> client, size_t awaited_threads) {
    CallChains chains;
    EXPECT_TRUE(client->Get("key").ok());
    for (int i = 0; i < CallChains::kChains; ++i) chains.Read(client.get());
    EXPECT_TRUE(chains.Reach(1000, awaited_threads));
    client.reset();
    EXPECT_EQ(chains.ended(), CallChains::kChains);
    return chains.CountThreads();
  }

  ProcessCluster cluster_{"client_threads"};
  client::ClientOptions options_;
};

TEST_F(ClientThreadsTest, CallbacksRunOnOneThreadUnlessTheApplicationAsksForMore) {
  EXPECT_EQ(ReadAndClose(client::Connect(options_).value(), 1), 1u);

  options_.threads = 12;
  for (const auto transport : {client::Transport::kBatch, client::Transport::kUnary}) {
    options_.transport = transport;
    EXPECT_EQ(ReadAndClose(client::Connect(options_).value(), 12), 12u);
  }
}

TEST_F(ClientThreadsTest, TimestampsArriveOnSeveralThreadsUntilTheClientCloses) {
  options_.threads = 4;
  CallChains chains;
  std::unique_ptr<client::TxnClient> client = client::ConnectTxn(options_).value();
  for (int i = 0; i < CallChains::kChains; ++i) chains.AskForTimestamps(client.get());
  EXPECT_TRUE(chains.Reach(1000, 4));
  client.reset();
  EXPECT_EQ(chains.ended(), CallChains::kChains);
}

TEST_F(ClientThreadsTest, TransactionsOfManyCallersStayAtomic) {
  constexpr int kCallers = 64, kPairs = 32, kRounds = 10;
  ASSERT_EQ(cluster_.Run({"--transactional", "region", "split", "m"}).code, 0);
  options_.threads = 12;
  const std::unique_ptr<client::TxnClient> client = client::ConnectTxn(options_).value();
  const auto work = [&client](int caller) {
    const std::string pair = std::to_string(caller % kPairs);
    const auto append = [&pair](client::Transaction& txn) -> absl::Status {
      for (const std::string& key : {"a" + pair, "z" + pair}) {
        ASSIGN_OR_RETURN(const auto value, txn.Get(key));
        RETURN_IF_ERROR(txn.Put(key, value.value_or("") + "+"));
      }
      return absl::OkStatus();
    };
    for (int i = 0; i < kRounds; ++i) EXPECT_EQ(client->Run(append), absl::OkStatus());
  };
  std::vector<std::future<void>> callers;
  callers.reserve(kCallers);
  for (int i = 0; i < kCallers; ++i) callers.push_back(std::async(std::launch::async, work, i));
  for (std::future<void>& caller : callers) caller.get();
  const auto rows = client->OpenSnapshot().value().Scan({}).value();
  EXPECT_EQ(rows.size(), 2u * kPairs);
  for (const client::KeyValue& row : rows) {
    EXPECT_EQ(row.value, std::string(kRounds * kCallers / kPairs, '+')) << row.key;
  }
}

}  // namespace
}  // namespace flotilla::cluster_test
