// Snapshots, reads from other replicas, and the GC barrier.
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

using SnapshotTest = TxnFixture;

TEST_F(SnapshotTest, ReadsAtItsTimestamp) {
  const CommitResult first = Given({"a"}, "1");
  world_.RunFor(5s);
  Given({"a"}, std::string(300, '2'));
  EXPECT_EQ(Text(Get(*Open({.timestamp = first.commit_ts}), "a")), "1");
  EXPECT_EQ(Text(Get(*Open({.timestamp = first.commit_ts - 1}), "a")), "none");
  EXPECT_EQ(Text(Get(*Open({.staleness = 2s}), "a")), "1");
  EXPECT_TRUE(absl::IsInvalidArgument(Open({.timestamp = UINT64_MAX}).status()));
  const KeyHistory history = History("a");
  ASSERT_EQ(history.versions.size(), 2u);
  EXPECT_EQ(history.versions[0].value, std::string(300, '2'));
  EXPECT_EQ(history.versions[1].start_ts, first.start_ts);
}

TEST_F(SnapshotTest, ThePointReadOfTheClientDoesNotAskPd) {
  Given({"a"}, "1");
  EXPECT_EQ(Text(world_.Await<Read>([&](auto done) { client_.GetAsync("a", {}, done); })), "1");
  EXPECT_EQ(world_.Sent<kvrpcpb::GetRequest>().at(0).version(), UINT64_MAX);
  EXPECT_EQ(world_.TakeCalls(), "Get");
}

TEST_F(SnapshotTest, AFollowerReadGoesToAFollower) {
  Given({"a"}, "1");
  const Snapshot snapshot = Open({.read_from = ReadFrom::kFollower}).value();
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(Text(Get(snapshot, "a")), "1");
    EXPECT_NE(world_.calls.back().store_id, 1u);
    EXPECT_TRUE(world_.Sent<kvrpcpb::GetRequest>().back().context().replica_read());
  }
}

TEST_F(SnapshotTest, AStaleReadTurnsToTheLeaderIfTheReplicaIsNotReady) {
  Given({"a"}, "1");
  const Snapshot snapshot = Open({.read_from = ReadFrom::kAnyReplica}).value();
  for (int i = 0; i < 10; ++i) {
    Settle();
    EXPECT_EQ(Text(Get(snapshot, "a")), "1");
    const auto sent = world_.Sent<kvrpcpb::GetRequest>();
    ASSERT_EQ(sent.size(), 2u);
    EXPECT_TRUE(sent[0].context().stale_read() && !sent[1].context().stale_read());
    EXPECT_EQ(sent[1].context().peer().store_id(), 1u);
  }
  world_.safe_ts = snapshot.timestamp();
  Settle();
  EXPECT_EQ(Text(Get(snapshot, "a")), "1");
  EXPECT_EQ(world_.TakeCalls(), "Get");
}

TEST_F(SnapshotTest, OneBarrierFollowsTheOldestOpenTransaction) {
  std::optional<Transaction> first = Begin();
  world_.RunFor(1s);
  std::optional<Transaction> second = Begin();
  EXPECT_EQ(world_.TakeCalls(), "Tso Tso");
  world_.RunFor(3s);
  ASSERT_EQ(world_.barriers.size(), 1u);
  EXPECT_EQ(world_.barriers.begin()->second, first->start_ts());
  world_.TakeCalls();
  world_.RunFor(25s);
  EXPECT_EQ(world_.TakeCalls(), "SetGCBarrier SetGCBarrier");
  ASSERT_TRUE(Commit(*first).ok());
  world_.RunFor(2s);
  EXPECT_EQ(world_.barriers.begin()->second, second->start_ts());
  second.reset();
  world_.RunFor(2s);
  EXPECT_TRUE(world_.barriers.empty());
  EXPECT_FALSE(world_.executor.next_deadline().has_value()) << "an idle client has no timer";
}

TEST_F(SnapshotTest, AnExplicitTimestampIsProtectedAtOnceOrRefused) {
  const Timestamp old = Given({"a"}, "1").commit_ts;
  world_.safe_point = old;
  const Snapshot snapshot = Open({.timestamp = old}).value();
  ASSERT_EQ(world_.barriers.size(), 1u);
  EXPECT_TRUE(IsSnapshotTooOld(Open({.timestamp = old - 1}).status()));
  EXPECT_EQ(world_.barriers.begin()->second, old);
  world_.TakeCalls();
  EXPECT_TRUE(Open({.timestamp = old + 1}).ok());
  EXPECT_EQ(world_.TakeCalls(), "");
  world_.EngineOf(other_).Drain(0s);
  EXPECT_TRUE(world_.barriers.empty());
}

TEST_F(SnapshotTest, ASnapshotThatIsTooOldDoesNotTakeTheBarrierFromOthers) {
  const Snapshot lost = Open().value();
  const Snapshot kept = Open().value();
  world_.safe_point = kept.timestamp();
  world_.RunFor(5s);
  EXPECT_TRUE(IsSnapshotTooOld(Get(lost, "a").status()));
  EXPECT_TRUE(IsSnapshotTooOld(Scan(lost).status()));
  ASSERT_EQ(world_.barriers.size(), 1u);
  EXPECT_EQ(world_.barriers.begin()->second, kept.timestamp());
}

TEST_F(SnapshotTest, AKeyspaceThatIsHeldBehindTheSafePointIsReadable) {
  const Timestamp old = Given({"a"}, "1").commit_ts;
  world_.safe_point = old;
  world_.safe_point_elsewhere = Given({"a"}, "2").commit_ts;
  EXPECT_EQ(Text(Get(Open({.timestamp = old}).value(), "a")), "1");
  EXPECT_TRUE(IsSnapshotTooOld(Open({.timestamp = old - 1}).status()));
}

TEST_F(SnapshotTest, ARefusedBarrierFailsNothing) {
  world_.refuses_barriers = true;
  Transaction txn = Writing({"a"}, "1");
  world_.RunFor(5s);
  EXPECT_LE(world_.calls.size(), 5u);
  EXPECT_EQ(Text(Get(Open({.timestamp = Commit(txn)->commit_ts}).value(), "a")), "1");
  EXPECT_THAT(client_.MetricsText(), Not(HasSubstr("gc_barrier_failures_total 0")));
}

}  // namespace
}  // namespace flotilla::client::testing
