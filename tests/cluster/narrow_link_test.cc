// A store behind a link of 256 kbit/s, which large writes and snapshots fill. As a follower it
// causes no election. As the leader it hands over. Writes go on in both cases. What was
// acknowledged is there in the end, on all replicas, and all is well when the link is wide again.
//
// Each node is in a network of its own (tests/cluster/chaos), so that it needs root, /dev/fuse, ip,
// nft and tc.
#include <gtest/gtest.h>
#include <httplib.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/sdk/cluster_connection.h"
#include "common/base/mutex.h"
#include "common/env/random.h"
#include "tests/cluster/chaos/chaos_cluster.h"
#include "tests/cluster/chaos/replica_reader.h"
#include "tests/cluster/shell.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using chaos::ChaosCluster;
using chaos::ChaosNode;
using std::chrono::seconds;

constexpr int kKbit = 256;
constexpr size_t kValueBytes = 64 * 1024;
constexpr int kWriters = 4;
// Between the writes of one writer: in all 32 times what the link carries, and little enough for
// disks in memory.
constexpr std::chrono::milliseconds kPace{250};
// Many election timeouts (1 to 2 s).
constexpr seconds kNarrow{20};
// More than the log keeps for a follower that is away (chaos_cluster.cc).
constexpr uint64_t kMissedBytes = 6 << 20;
constexpr seconds kHealing{120};

// Does not compress.
std::string ValueOf(uint64_t i) {
  env::Random random(i);
  std::string value(kValueBytes, '\0');
  for (char& c : value) c = static_cast<char>(random.Next());
  return value;
}

std::string KeyOf(uint64_t i) { return "narrow-" + std::to_string(i); }

// Writes a key after the other, each once, from several threads, and remembers those that were
// acknowledged.
class BulkWriters {
 public:
  // Keys from `first` on.
  BulkWriters(client::RawClientImpl* client, uint64_t first) : client_(client), next_(first) {
    for (int i = 0; i < kWriters; ++i) threads_.emplace_back([this] { Write(); });
  }
  ~BulkWriters() { Stop(); }

  void Stop() {
    stopping_ = true;
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
  }
  std::vector<uint64_t> acknowledged() {
    MutexLock lock(mutex_);
    return acknowledged_;
  }
  uint64_t next() const { return next_; }

 private:
  void Write() {
    while (!stopping_) {
      const uint64_t i = next_++;
      const absl::Status status = client_->Put(KeyOf(i), ValueOf(i));
      if (status.ok()) OnAcknowledged(i);
      Await(kPace, [this] { return stopping_.load(); });
    }
  }

  void OnAcknowledged(uint64_t i) {
    MutexLock lock(mutex_);
    acknowledged_.push_back(i);
  }

  client::RawClientImpl* const client_;
  std::atomic<bool> stopping_{false};
  std::atomic<uint64_t> next_;
  Mutex mutex_;
  std::vector<uint64_t> acknowledged_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_;
};

class NarrowLinkTest : public ::testing::Test {
 protected:
  void SetUp() override {
    // Before there is a second thread: one test in this process.
    ASSERT_TRUE(chaos::LeaveSharedNamespaces()) << "it needs root (CAP_SYS_ADMIN)";
    ChaosCluster::Plan plan;
    plan.pds = 1;
    plan.stores = 3;
    plan.directory = directory_;
    plan.programs = FLOTILLA_BIN_DIR;
    std::filesystem::create_directories(directory_);
    cluster_ = std::make_unique<ChaosCluster>(plan, &violations_);
    const absl::Status started = cluster_->Start();
    ASSERT_TRUE(started.ok()) << started;
    client::ClientOptions options;
    options.pd_addresses = cluster_->pd_endpoints();
    // Writes take long on a link that is full.
    options.request_timeout = options.timeout = seconds(60);
    connection_ = std::make_unique<client::ClusterConnection>(options);
    ASSERT_TRUE(connection_->OpenKeyspace().ok());
    ASSERT_TRUE(connection_->raw().Put("first", "value").ok());
    ASSERT_TRUE(Await(seconds(30), [this] { return !Leader().empty(); }));
  }
  void TearDown() override {
    connection_ = nullptr;
    if (cluster_ != nullptr) cluster_->Stop();
    cluster_ = nullptr;
    EXPECT_EQ(violations_.all(), std::vector<std::string>{}) << "see " << directory_;
    if (!HasFailure()) std::filesystem::remove_all(directory_);
  }

  // The store that leads the only region, as PD knows it.
  std::string Leader() {
    const auto region = connection_->regions().RegionOf("first");
    if (!region.ok()) return "";
    const auto store = connection_->admin().StoreById(StoreId(region->leader().store_id()));
    if (!store.ok()) return "";
    for (const std::string& name : cluster_->names()) {
      if (cluster_->node(name).endpoint() == store->address()) return name;
    }
    return "";
  }
  // How many candidates there have been, as the stores say; not asked is `but`, for the answer is
  // large, nor who is down: of these counts what they said last.
  double Elections(const std::string& but = "") {
    double all = 0;
    for (const char* name : {"store-1", "store-2", "store-3"}) {
      double& count = elections_[name];
      if (name != but) count = std::max(count, MetricOf(name, "flotilla_raft_elections_total"));
      all += count;
    }
    return all;
  }
  // 0 when nobody answers.
  double MetricOf(const std::string& store, const std::string& metric) {
    httplib::Client client(cluster_->node(store).address(), 20180);
    const auto metrics = client.Get("/metrics");
    const std::string line = "\n" + metric + " ";
    const size_t at = metrics ? metrics->body.find(line) : std::string::npos;
    return at == std::string::npos ? 0 : std::atof(metrics->body.c_str() + at + line.size());
  }
  // Something had to wait for the link of the store that is narrow, the only one.
  static bool WasFull() {
    return RunShell("tc -s qdisc show | grep -A2 'qdisc tbf' | grep -q 'overlimits [1-9]'").code ==
           0;
  }
  // With `store` behind a narrow link and writers at work there is an election only if it leads.
  void Narrow(const std::string& store) {
    SCOPED_TRACE(store + " is narrow");
    const std::string leader = Leader();
    const double elections = Elections();
    ASSERT_GT(elections, 0) << "not even the first leader was counted";
    const size_t before = acknowledged_.size();
    BulkWriters writers(&connection_->raw(), next_key_);
    const absl::Status narrow = cluster_->node(store).wire().SetRate(kKbit);
    ASSERT_TRUE(narrow.ok()) << narrow;
    const bool leads = store == leader;
    EXPECT_EQ(Await(kNarrow,
                    [&] {
                      cluster_->Tend();
                      return leads ? Leader() != store : Elections(store) > elections;
                    }),
              leads)
        << Elections(store) - elections << " elections; led by " << Leader();
    EXPECT_TRUE(WasFull());
    EXPECT_EQ(Leader() != leader, leads);
    ASSERT_TRUE(cluster_->node(store).wire().SetRate(0).ok());
    writers.Stop();
    next_key_ = writers.next();
    for (const uint64_t i : writers.acknowledged()) acknowledged_.push_back(i);
    std::cout << store << " was narrow: " << acknowledged_.size() - before
              << " writes acknowledged, " << Elections() - elections << " elections\n";
    EXPECT_GT(acknowledged_.size(), before);
    ASSERT_TRUE(cluster_->AwaitHealthy(kHealing)) << cluster_->StatusText();
    EXPECT_EQ(Elections() > elections, leads);
  }
  // A store misses so much that it needs a snapshot.
  void Miss(const std::string& store) {
    cluster_->HoldDown(cluster_->node(store));
    cluster_->node(store).Kill();
    for (uint64_t bytes = 0; bytes < kMissedBytes; bytes += kValueBytes) {
      const uint64_t i = next_key_++;
      const absl::Status status = connection_->raw().Put(KeyOf(i), ValueOf(i));
      ASSERT_TRUE(status.ok()) << status;
      acknowledged_.push_back(i);
    }
    cluster_->LetUp(cluster_->node(store));
  }
  void ExpectAllIsThere() {
    for (const uint64_t i : acknowledged_) {
      const auto value = connection_->raw().Get(KeyOf(i));
      ASSERT_TRUE(value.ok()) << KeyOf(i) << ": " << value.status();
      ASSERT_TRUE(value->has_value() && **value == ValueOf(i)) << KeyOf(i);
    }
    chaos::CompareReplicas(connection_.get(), &violations_);
  }
  std::string Follower() {
    for (const char* name : {"store-1", "store-2"}) {
      if (name != Leader()) return name;
    }
    return "";
  }

  const std::string directory_ = ::testing::TempDir() + "flotilla_narrow_" +
                                 std::to_string(getpid()) + "_" +
                                 ::testing::UnitTest::GetInstance()->current_test_info()->name();
  testing::Violations violations_;
  std::unique_ptr<ChaosCluster> cluster_;
  std::unique_ptr<client::ClusterConnection> connection_;
  std::map<std::string, double> elections_;
  uint64_t next_key_ = 0;
  std::vector<uint64_t> acknowledged_;
};

TEST_F(NarrowLinkTest, OnlyANarrowLeaderIsReplacedAndNothingIsLost) {
  Narrow(Follower());
  if (HasFatalFailure()) return;
  const std::string missing = Follower();
  Miss(missing);
  if (HasFatalFailure()) return;
  Narrow(missing);
  if (HasFatalFailure()) return;
  EXPECT_GE(MetricOf(missing, "flotilla_snapshot_receives_total{outcome=\"ok\"}"), 1);
  Miss(Follower());
  if (HasFatalFailure()) return;
  Narrow(Leader());
  ExpectAllIsThere();
}

}  // namespace
}  // namespace flotilla::cluster_test
