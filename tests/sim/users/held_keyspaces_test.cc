// Garbage collection while a user holds back the keyspace "own", but not "other".
#include <chrono>
#include <string>

#include "tests/sim/users/users_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::HasSubstr;

class HeldKeyspacesTest : public UsersClusterTest {
 protected:
  static constexpr std::chrono::seconds kRetention{10};

  void Adjust(Plan& plan) override {
    UsersClusterTest::Adjust(plan);
    plan.pd.replica.schedule.gc.retention = kRetention;
  }
  void SetUp() override {
    UsersClusterTest::SetUp();
    for (const std::string& key : {left_, other_}) Put(key, "old");
    then_ = Now();
    for (const std::string& key : {left_, other_}) Put(key, "new");
  }

  // At `then_`. Returns the refusal, or an empty text.
  std::string SetBarrier(const std::string& user, int64_t ttl_seconds) {
    pdpb::SetGCBarrierRequest request;
    request.mutable_header()->set_cluster_id(
        cluster_->clients().front()->pd().cluster_id().value());
    request.set_barrier_id("feed-trial");
    request.set_barrier_ts(then_);
    request.set_ttl_seconds(ttl_seconds);
    pdpb::SetGCBarrierResponse response;
    const absl::Status status =
        CallAs(user, cluster_->PdLeader()->server(), "pdpb.PD/SetGCBarrier", request, &response);
    return std::string(status.message()) + response.header().error().message();
  }
  std::string ReadThen(const std::string& key) { return ValueIn(Do(Get(key, then_))); }
  void ExpectCollected(const std::string& key) {
    EXPECT_EQ(Records(key).writes_size(), 1);
    EXPECT_THAT(ReadThen(key), HasSubstr("SnapshotTooOld"));
  }

  const std::string other_ = Key("a", 2);
  Timestamp then_ = 0;
};

TEST_F(HeldKeyspacesTest, ABarrierHoldsOnlyWhereItsUserMayReadUntilItExpires) {
  ASSERT_EQ(SetBarrier("reader", 60), "");
  const Txn held = Begin(right_);
  const Txn passed = Begin(other_);
  ASSERT_TRUE(IsOk(Do(held.Lock(right_))));
  RunFor(4 * kRetention);
  ExpectCollected(other_);
  EXPECT_EQ(ReadThen(left_), "old");
  EXPECT_EQ(Do(Scan(left_, then_)).pairs_size(), 1);
  EXPECT_FALSE(IsOk(Do(passed.Prewrite({other_}))));
  EXPECT_TRUE(Records(right_).has_lock());
  EXPECT_TRUE(IsOk(Do(held.PessimisticPrewrite({right_}))));
  EXPECT_TRUE(IsOk(Do(held.Commit({right_}, Now()))));
  EXPECT_EQ(SetBarrier("owner", 1), "");
  EXPECT_THAT(SetBarrier("flotilla-admin", 1), HasSubstr("below the transaction safe point"));
  RunFor(6 * kRetention);
  ExpectCollected(left_);
}

TEST_F(HeldKeyspacesTest, AReaderHoldsOnlyItsKeyspaceUntilItStops) {
  for (int i = 0; i < 25; ++i) {
    ASSERT_EQ(ReadThen(left_), "old");
    RunFor(kRetention / 5);
  }
  ExpectCollected(other_);
  RunFor(4 * kRetention);
  ExpectCollected(left_);
}

TEST_F(HeldKeyspacesTest, EveryReplicaKnowsBothPointsAfterARestartWithoutOrders) {
  ASSERT_EQ(SetBarrier("reader", 3600), "");
  RunFor(4 * kRetention);
  // The new leader of PD has no collect point, and finishes no round.
  for (const auto& store : cluster_->stores()) store->scheduler().HoldStage("pd-sync", true);
  cluster_->pd().front()->Kill();
  cluster_->StartPd(*cluster_->pd().front());
  ASSERT_TRUE(RunUntil([this] { return cluster_->PdLeader() != nullptr; }));
  for (const auto& store : cluster_->stores()) {
    CHECK_OK(store->disk().engine.Flush());
    Kill(*store);
    Restart(*store);
    store->scheduler().HoldStage("pd-sync", true);
    for (const std::string& key : {left_, other_}) MoveLeader(key, *store);
    ExpectCollected(other_);
    EXPECT_EQ(ReadThen(left_), "old");
  }
}

TEST_F(HeldKeyspacesTest, ALockInAHeldKeyspaceKeepsTheRecordOfItsPrimaryInAnother) {
  ASSERT_EQ(SetBarrier("reader", 3600), "");
  const Txn txn = Begin(other_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({other_}))));
  kvrpcpb::PrewriteRequest secondary = txn.Prewrite({right_});
  Address(Leader(right_), right_, *secondary.mutable_context());
  secondary.mutable_context()->clear_keyspace_id();
  ASSERT_TRUE(IsOk(Do(secondary)));
  const Timestamp commit_ts = Now();
  ASSERT_TRUE(IsOk(Do(txn.Commit({other_}, commit_ts))));
  Put(other_, "newer");
  RunFor(4 * kRetention);
  EXPECT_EQ(Do(txn.CheckStatus(Now())).commit_version(), commit_ts);
}

}  // namespace
}  // namespace flotilla::sim
