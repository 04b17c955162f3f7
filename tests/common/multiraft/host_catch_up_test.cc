// Clusters of hosts in the simulator: followers that catch up from the log, and slow reads of it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>

#include "common/multiraft/host.h"
#include "tests/support/sim_cluster.h"

namespace flotilla::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::IsEmpty;

class HostCatchUpTest : public ::testing::Test {
 protected:
  static constexpr int kLeader = 1;
  static constexpr int kOther = 2;
  static constexpr int kAway = 3;

  // Store kLeader leads all regions, and store kAway is down.
  void Start(const SimClusterOptions& options) {
    cluster_ = std::make_unique<SimCluster>(options);
    Write(1);
    for (int region = 1; region <= cluster_->regions(); ++region) Transfer(region, kLeader);
    AwaitCaughtUp();
    cluster_->FlushData(kAway);
    cluster_->Crash(kAway);
  }
  void TearDown() override { EXPECT_THAT(cluster_->history().violations(), IsEmpty()); }

  void Put(int region) {
    const std::string value = fmt::format("{:0100}", ++writes_);
    ASSERT_TRUE(cluster_->Put(region, fmt::format("r{}", region), value));
  }
  // To each region.
  void Write(int count) {
    for (int i = 0; i < count * cluster_->regions(); ++i) Put(1 + i % cluster_->regions());
  }
  void Transfer(int region, int to) {
    const RegionId id(region);
    cluster_->store(cluster_->WaitForLeader(region))
        .host()
        .TransferLeadership(id, PeerOf(id, StoreId(to)), [](absl::Status) {});
    ASSERT_TRUE(cluster_->world().RunUntil([&] { return cluster_->store(to).IsReadyLeader(id); },
                                           seconds(5)));
  }
  void AwaitCaughtUp() {
    for (int region = 1; region <= cluster_->regions(); ++region) {
      ASSERT_TRUE(cluster_->WaitForEqualApplied(region)) << cluster_->Describe(region);
    }
  }
  void HoldReads(int store, bool hold) {
    cluster_->process(store).HoldStage("log-read-0", hold);
    cluster_->process(store).HoldStage("log-read-1", hold);
  }
  double Metric(int store, const std::string& name) {
    const std::string text = cluster_->store(store).metrics().ToText();
    return std::stod(text.substr(text.find("\n" + name + " ") + name.size() + 2));
  }
  double Snapshots() {
    // A snapshot is counted a moment after its data are visible.
    cluster_->world().RunFor(milliseconds(10));
    return Metric(kAway, "flotilla_apply_snapshots_total");
  }
  raft::NodeStatus Node(int store, int region = 1) {
    return cluster_->Inspect(store, region)->node;
  }

  // The follower of region 1 has returned, and the leader's read for it hangs.
  void HangReadForFollower(multiraft::HostConfig host = {}) {
    host.entry_cache_bytes = 2000;
    Start({.seed = 1, .regions = 2, .host = host});
    for (int i = 0; i < 50; ++i) Put(1);
    HoldReads(kLeader, true);
    cluster_->Restart(kAway);
    cluster_->world().RunFor(seconds(1));
    ASSERT_EQ(Metric(kLeader, "flotilla_raftlog_waiting_reads"), 1);
  }

  std::unique_ptr<SimCluster> cluster_;
  int writes_ = 0;
};

TEST_F(HostCatchUpTest, AReadThatHangsCausesNoElectionAndDelaysNoRequest) {
  HangReadForFollower();
  const raft::NodeStatus before = Node(kAway);
  for (int i = 0; i < 30; ++i) {
    const env::Instant start = cluster_->world().now();
    Write(1);
    EXPECT_TRUE(cluster_->Read(kLeader, 1).ok());
    EXPECT_LT(cluster_->world().now() - start, milliseconds(50));
    cluster_->world().RunFor(seconds(1));
  }
  EXPECT_EQ(Node(kLeader).hard_state.term, before.hard_state.term);
  EXPECT_EQ(Node(kAway).last_index, before.last_index) << "the raft worker has read the log";
  EXPECT_EQ(Node(kAway, 2).last_index, Node(kLeader, 2).last_index);
  HoldReads(kLeader, false);
  AwaitCaughtUp();
  EXPECT_EQ(Snapshots(), 0);
}

TEST_F(HostCatchUpTest, AReadEndsAfterItsLeaderHasSteppedDown) {
  HangReadForFollower();
  Transfer(1, kOther);
  AwaitCaughtUp();
  HoldReads(kLeader, false);
  Write(3);
  AwaitCaughtUp();
  EXPECT_EQ(Metric(kLeader, "flotilla_raftlog_waiting_reads"), 0);
}

TEST_F(HostCatchUpTest, AFollowerGetsASnapshotIfTheLogIsTruncatedDuringTheRead) {
  HangReadForFollower();
  cluster_->FlushData(kLeader);
  cluster_->store(kLeader).host().TruncateLog(RegionId(1), Node(kLeader).applied);
  cluster_->world().RunFor(milliseconds(50));
  HoldReads(kLeader, false);
  AwaitCaughtUp();
  EXPECT_EQ(Snapshots(), 1);
}

TEST_F(HostCatchUpTest, ARestartedStoreVotesAndAppendsWhileItsReplayWaitsForTheDisk) {
  Start({.seed = 2});
  Write(20);
  cluster_->Crash(kOther);
  cluster_->Restart(kOther);
  HoldReads(kOther, true);
  Write(5);
  const raft::NodeStatus status = Node(kOther);
  EXPECT_EQ(status.last_index, Node(kLeader).last_index);
  EXPECT_LT(status.applied + 20, status.last_index) << "the raft worker has read the log";
  // An election needs no payloads, although the log is searched for changes of members.
  cluster_->Crash(kLeader);
  cluster_->Restart(kAway);
  cluster_->world().RunFor(seconds(6));
  EXPECT_EQ(Node(kOther).soft_state.role, raft::Role::kLeader);
  HoldReads(kOther, false);
  Write(1);
  AwaitCaughtUp();
}

TEST_F(HostCatchUpTest, ManyGroupsDoNotOverflowTheQueuesOfAReturningStore) {
  multiraft::HostConfig host;
  host.max_catch_up_bytes = 2000;
  host.max_log_queue_bytes = 10'000;
  Start({.seed = 3, .regions = 10, .host = host});
  Write(60);
  cluster_->Restart(kAway);
  cluster_->process(kAway).HoldStage("log-writer", true);
  cluster_->world().RunFor(seconds(2));
  EXPECT_LT(Metric(kAway, "flotilla_raftlog_queue_bytes"), 2 * host.max_log_queue_bytes);
  cluster_->process(kAway).HoldStage("log-writer", false);
  AwaitCaughtUp();
  EXPECT_EQ(Metric(kAway, "flotilla_raft_peer_messages_dropped_total"), 0);
}

TEST_F(HostCatchUpTest, AReturningStoreTakesEntriesNoFasterThanItAppliesThem) {
  multiraft::HostConfig host;
  host.apply_workers = 2;
  host.max_catch_up_bytes = 2000;
  host.max_apply_queue_bytes = 40'000;
  Start({.seed = 4, .regions = 40, .host = host});
  Write(30);
  cluster_->Restart(kAway);
  SimScheduler& process = cluster_->process(kAway);
  double longest = 0;
  for (int i = 0; i < 10; ++i) {
    for (const char* stage : {"apply-0", "apply-1"}) process.HoldStage(stage, true);
    cluster_->world().RunFor(milliseconds(400));
    longest = std::max(longest, Metric(kAway, "flotilla_apply_queue_bytes"));
    for (const char* stage : {"apply-0", "apply-1"}) process.HoldStage(stage, false);
    cluster_->world().RunFor(milliseconds(1));
  }
  EXPECT_GT(longest, host.max_apply_queue_bytes / 4) << "or the limit was not tried";
  EXPECT_LT(longest, host.max_apply_queue_bytes) << "proposals are refused";
  AwaitCaughtUp();
  EXPECT_EQ(Metric(kAway, "flotilla_raft_peer_messages_dropped_total"), 0);
}

class GrownLogTest : public HostCatchUpTest {
 protected:
  static constexpr uint64_t kBase = 10'000;

  // The logs of both stores that are up have grown far beyond kBase.
  void SetUp() override {
    multiraft::HostConfig host;
    host.max_total_log_bytes = kBase;
    host.max_grown_log_bytes = 100 * kBase;
    host.min_truncated_entries = 1;
    host.max_absence = seconds(60);
    Start({.seed = 5, .regions = 3, .host = host, .flush_at_bytes = 500});
    Write(100);
    cluster_->world().RunFor(seconds(20));
    for (const int store : {kLeader, kOther}) ASSERT_GT(LogBytes(store), 5 * kBase) << store;
  }
  double LogBytes(int store) { return Metric(store, "flotilla_raft_log_bytes"); }
};

TEST_F(GrownLogTest, AStoreCatchesUpFromTheLogOfALeaderThatWasAFollower) {
  Transfer(1, kOther);
  cluster_->world().RunFor(seconds(10));
  Transfer(1, kLeader);
  Transfer(2, kOther);
  cluster_->Restart(kAway);
  AwaitCaughtUp();
  EXPECT_EQ(Snapshots(), 0);
  cluster_->world().RunFor(seconds(10));
  for (const int store : {kLeader, kOther, kAway}) EXPECT_LT(LogBytes(store), kBase) << store;
}

TEST_F(GrownLogTest, ARestartedFollowerKeepsItsLogUntilItHearsFromALeader) {
  cluster_->FlushData(kOther);
  cluster_->Crash(kOther);
  cluster_->network().Isolate(StoreId(kOther));
  cluster_->Restart(kOther);
  cluster_->world().RunFor(seconds(5));
  EXPECT_GT(LogBytes(kOther), 5 * kBase);
  cluster_->network().Heal();
}

TEST_F(GrownLogTest, AStoreThatStaysAwayKeepsNoLargeLogs) {
  cluster_->world().RunFor(seconds(60));
  for (const int store : {kLeader, kOther}) EXPECT_LE(LogBytes(store), kBase) << store;
  cluster_->Restart(kAway);
  AwaitCaughtUp();
  EXPECT_EQ(Snapshots(), 3);
}

}  // namespace
}  // namespace flotilla::testing
