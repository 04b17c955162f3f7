// Wall clocks that are wrong, and timestamps that jump.
#include <memory>
#include <optional>
#include <utility>

#include "client/feed/feed.h"
#include "common/base/history_keyspace.h"
#include "tests/sim/node/txn_process.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int64_t kWrongByMs = 3'600'000;

class ClockTest : public TxnClusterTest {
 protected:
  PdNode& pd() { return *cluster_->pd().front(); }
  int64_t TimestampMillis() { return client::UnixTimeOf(Now()).count(); }
  void RestartPd() {
    pd().Kill();
    pd().Start(env::Random(2));
  }
  void SetAllClocks(int64_t skew_ms) {
    for (const auto& store : cluster_->stores()) store->SetWallSkew(skew_ms);
    pd().SetWallSkew(skew_ms);
  }
  // Timestamps jump by as much.
  void StepAllClocks() {
    SetAllClocks(kWrongByMs);
    RestartPd();
  }
};

TEST_F(ClockTest, AMemberThatStartsWithAWrongClockDoesNotMisdateTimestamps) {
  for (const int64_t skew_ms : {kWrongByMs, -kWrongByMs}) {
    pd().Kill();
    RunFor(seconds(60));
    pd().SetWallSkew(skew_ms);
    pd().Start(env::Random(2));
    const int64_t first_ms = TimestampMillis();
    EXPECT_NEAR(first_ms, node(0).scheduler().WallMillis(), 1000) << skew_ms;
  }
}

TEST_F(ClockTest, AMemberThatStartsWithAWrongClockDropsNoBarrier) {
  const auto set_barrier = [this, timestamp = Now()](const std::string& id) {
    pdpb::SetGCBarrierRequest request;
    request.set_barrier_id(id);
    request.set_barrier_ts(timestamp);
    request.set_ttl_seconds(600);
    bool is_set = false;
    cluster_->clients()
        .front()
        ->pd()
        .CallMethod<pdpb::SetGCBarrierRequest, pdpb::SetGCBarrierResponse>(
            "pdpb.PD/SetGCBarrier", request, [&](const auto& response) { is_set = response.ok(); });
    return RunUntil([&] { return is_set; });
  };
  ASSERT_TRUE(set_barrier("stopped"));
  pd().SetWallSkew(kWrongByMs);
  RestartPd();
  ASSERT_TRUE(set_barrier("running"));
  EXPECT_TRUE(pd().replica().store().reader().Barrier("stopped").value().has_value());
}

TEST_F(ClockTest, StoresWithWrongClocksKeepKeysAlsoWithoutPd) {
  ClientNode client(&cluster_->world(), &cluster_->fabric(), "raw",
                    {LibraryOptions(), 0, KeyspaceId(1)}, env::Random(1));
  ASSERT_EQ(client.Connect(), absl::OkStatus());
  const auto exists = [&] {
    std::optional<bool> found;
    client.raw().GetAsync("k", {}, [&](const auto& value) { found = value.value().has_value(); });
    RunUntil([&] { return found.has_value(); });
    return found.value();
  };
  client.raw().PutAsync("k", "v", {.ttl = seconds(60)}, [](const auto& put) { CHECK_OK(put); });
  RunFor(seconds(2));
  pd().Kill();
  for (const auto& store : cluster_->stores()) store->SetWallSkew(kWrongByMs);
  RunFor(seconds(50));
  EXPECT_TRUE(exists());
  RunFor(seconds(10));
  EXPECT_FALSE(exists());
}

TEST_F(ClockTest, AStoreThatRestartsWithPdWaitsForTheTime) {
  ClientNode client(&cluster_->world(), &cluster_->fabric(), "raw",
                    {LibraryOptions(), 0, KeyspaceId(1)}, env::Random(1));
  ASSERT_EQ(client.Connect(), absl::OkStatus());
  client.raw().PutAsync("k", "v", {.ttl = seconds(600)}, [](const auto& put) { CHECK_OK(put); });
  RunFor(seconds(2));
  // Its partners are cut off from PD, so that it stays alone with a PD that contradicts it.
  for (const auto& wrong : cluster_->stores()) {
    pd().Kill();
    Kill(*wrong);
    for (const auto& store : cluster_->stores()) {
      store->SetWallSkew(store == wrong ? kWrongByMs : 0);
      if (store != wrong) store->scheduler().HoldStage("heartbeat", true);
    }
    pd().Start(env::Random(2));
    ASSERT_TRUE(RunUntil([&] { return cluster_->PdLeader() != nullptr; }));
    Restart(*wrong);
    for (int i = 0; i < 30; ++i) {
      for (const store::RegionViewPtr& view : cluster_->Led()) {
        cluster_->StoreOf(StoreId(view->self.store_id()))
            ->core()
            .host()
            .TransferLeadership(view->region.id(),
                                PeerId(view->region.FindPeerOn(wrong->id())->id()), nullptr);
      }
      std::optional<bool> found;
      client.raw().GetAsync("k", {}, [&](const auto& value) { found = value.value().has_value(); });
      ASSERT_TRUE(RunUntil([&] { return found.has_value(); }));
      ASSERT_TRUE(*found) << wrong->host();
      RunFor(milliseconds(200));
    }
  }
}

// It may get replicas, and lead them, before the vote is decided.
TEST_F(ClockTest, ANewStoreDoesNotTrustItsOwnClock) {
  pd().Kill();
  StoreNode& wrong = node(0);
  Kill(wrong);
  wrong.Wipe();
  wrong.SetWallSkew(kWrongByMs);
  for (const size_t other : {1, 2}) node(other).scheduler().HoldStage("heartbeat", true);
  pd().Start(env::Random(2));
  ASSERT_TRUE(RunUntil([&] { return cluster_->PdLeader() != nullptr; }));
  Restart(wrong);
  RunFor(seconds(1));
  EXPECT_FALSE(wrong.agreed_time().is_set());
  for (const size_t other : {1, 2}) node(other).scheduler().HoldStage("heartbeat", false);
  ASSERT_TRUE(RunUntil([&] { return wrong.agreed_time().is_set(); }));
  EXPECT_NEAR(wrong.agreed_time().WallMillis(), node(1).scheduler().WallMillis(), 2000);
}

TEST_F(ClockTest, WithoutAMajorityAStoreTakesNoTimeThatHasPassed) {
  Now();
  pd().Kill();
  StoreNode& wrong = node(0);
  Kill(wrong);
  wrong.SetWallSkew(-kWrongByMs);
  for (const size_t other : {1, 2}) node(other).scheduler().HoldStage("heartbeat", true);
  pd().Start(env::Random(2));
  ASSERT_TRUE(RunUntil([&] { return cluster_->PdLeader() != nullptr; }));
  Restart(wrong);
  ASSERT_TRUE(RunUntil([&] { return wrong.agreed_time().is_set(); }));
  EXPECT_NEAR(wrong.agreed_time().WallMillis(), node(1).scheduler().WallMillis(), 2000);
  for (const size_t other : {1, 2}) node(other).scheduler().HoldStage("heartbeat", false);
}

TEST_F(ClockTest, TimestampsAreNotAheadAfterAPauseAsLongAsAnElection) {
  Now();
  pd().Kill();
  RunFor(milliseconds(1500));
  pd().Start(env::Random(2));
  const int64_t first_ms = TimestampMillis();
  EXPECT_NEAR(first_ms, node(0).scheduler().WallMillis(), 100);
}

// After a large step the new leader waits for a vote on the time. A small one goes unnoticed.
TEST_F(ClockTest, TimestampsGrowAlsoAfterAllClocksAreSetBack) {
  for (const int64_t back_ms : {int64_t{1500}, kWrongByMs}) {
    const Timestamp before = Now();
    SetAllClocks(-back_ms);
    RestartPd();
    EXPECT_GT(Now(), before) << back_ms;
  }
}

TEST_F(ClockTest, TimestampsThatAreAheadExpireNoOldValue) {
  StepAllClocks();
  RunFor(seconds(10));
  SetAllClocks(0);
  RunFor(seconds(10));
  ASSERT_GT(TimestampMillis() - node(0).scheduler().WallMillis(), kWrongByMs / 2);
  ClientNode client(&cluster_->world(), &cluster_->fabric(), "raw",
                    {LibraryOptions(), 0, KeyspaceId(kHistoryBit + 1)}, env::Random(1));
  ASSERT_EQ(client.Connect(), absl::OkStatus());
  client.raw().PutAsync("k", "old", {.ttl = seconds(60)}, [](const auto& put) { CHECK_OK(put); });
  RunFor(seconds(1));
  const feed::Options options{.after = Now(), .with_contents = true};
  client.raw().PutAsync("k", "new", {}, [](const auto& put) { CHECK_OK(put); });
  RunFor(seconds(1));
  const auto feed = feed::Feed::Open(client::RangeSource::Of(client.raw().core()), options).value();
  RunFor(seconds(1));
  const feed::Batch batch = feed->Take().value().value();
  feed->Cancel();
  ASSERT_FALSE(batch.events.empty());
  EXPECT_EQ(batch.events.front().value(), "old");
}

TEST_F(ClockTest, AHealthyClientKeepsItsLockWhenTimestampsJump) {
  bool is_connected = false;
  TxnProcess holder(&cluster_->world(), &cluster_->fabric(), "holder", LibraryOptions(),
                    env::Random(1), [&](TxnProcess&) { is_connected = true; });
  holder.UseKeyspace(KeyspaceId(1));
  ASSERT_TRUE(RunUntil([&] { return is_connected; }));
  std::optional<client::Transaction> txn;
  bool is_locked = false;
  holder.txn().BeginAsync({.mode = client::TxnMode::kPessimistic}, [&](auto begun) {
    txn.emplace(std::move(begun).value());
    txn->GetForUpdateAsync("a", {}, [&](const auto& value) { is_locked = value.ok(); });
  });
  ASSERT_TRUE(RunUntil([&] { return is_locked; }));
  RunFor(seconds(2));
  const auto is_alive = [&, start_ts = Records(left_).lock().start_ts()] {
    kvrpcpb::CheckTxnStatusRequest request;
    request.set_primary_key(left_);
    request.set_lock_ts(start_ts);
    request.set_current_ts(Now());
    return Do(request).lock_ttl() != 0;
  };
  const int64_t before_ms = TimestampMillis();
  StepAllClocks();
  for (int look = 0; look < 100; ++look, RunFor(milliseconds(100))) ASSERT_TRUE(is_alive()) << look;
  ASSERT_GT(TimestampMillis() - before_ms, kWrongByMs - 10'000);
  holder.Crash();
  RunFor(seconds(4));
  EXPECT_FALSE(is_alive());
}

}  // namespace
}  // namespace flotilla::sim
