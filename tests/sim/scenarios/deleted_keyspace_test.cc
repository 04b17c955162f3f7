// A replica never reports the keys of a deleted keyspace as absent, however late its store gets the
// list of deletions from PD.
#include "store/region/region_storage.h"
#include "tests/sim/fault/fault.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::HasSubstr;

class DeletedKeyspaceTest : public TxnClusterTest {
 protected:
  void SetUp() override {
    TxnClusterTest::SetUp();
    Put(left_, "old");
    ASSERT_TRUE(RunUntil([&] { return HasRows(node(0)); }));
  }
  static bool HasRows(StoreNode& store) {
    return store::HoldsData(&store.disk().engine, store.codec().TxnRangeOfKeyspaces(1, 1));
  }
  // Only the leader's store gets the list.
  void DeleteKeyspace() {
    keyspace::v1::DeletedKeyspaces deleted;
    deleted.set_version(1);
    deleted.add_ranges()->set_first(1);
    deleted.mutable_ranges(0)->set_last(1);
    node(1).codec().deleted_keyspaces().Set(deleted);
    ASSERT_TRUE(RunUntil([&] { return !HasRows(node(1)); }));
  }
  std::string ReadAsNewLeader() {
    RunFor(std::chrono::minutes(1));
    MoveLeader(left_, node(0));
    return Read(left_);
  }
};

TEST_F(DeletedKeyspaceTest, AReadThatWaitsAtALaggingFollowerFails) {
  HoldApply(node(0), true);
  DeleteKeyspace();
  RunFor(std::chrono::minutes(1));
  const auto read = Send(node(0), FollowerGet(left_, Now()));
  RunFor(std::chrono::milliseconds(100));
  HoldApply(node(0), false);
  EXPECT_FALSE(IsOk(Await(read)));
  RunFor(std::chrono::seconds(1));
  EXPECT_THAT(ValueIn(Ask(node(0), FollowerGet(left_, Now()))), HasSubstr("KeyspaceDeleted"));
}

TEST_F(DeletedKeyspaceTest, AnOlderSnapshotFailsAtAFollowerAlthoughTheLeadersClockIsBehind) {
  node(1).SetWallSkew(-3'600'000);
  const Timestamp before = Now();
  ASSERT_EQ(ValueIn(Ask(node(0), FollowerGet(left_, before))), "old");
  DeleteKeyspace();
  ASSERT_TRUE(RunUntil([&] { return !HasRows(node(0)); }));
  EXPECT_THAT(ValueIn(Ask(node(0), FollowerGet(left_, before))), HasSubstr("KeyspaceDeleted"));
}

TEST_F(DeletedKeyspaceTest, AStoreRemembersTheDeletionAfterARestart) {
  DeleteKeyspace();
  ASSERT_TRUE(RunUntil([&] { return !HasRows(node(0)); }));
  ASSERT_TRUE(node(0).disk().engine.Flush().ok());
  Restart(node(0));
  EXPECT_THAT(ReadAsNewLeader(), HasSubstr("KeyspaceDeleted"));
}

TEST_F(DeletedKeyspaceTest, ASnapshotCarriesTheDeletion) {
  pdpb::RegionHeartbeatResponse removal;
  removal.mutable_change_peer()->set_change_type(eraftpb::RemoveNode);
  *removal.mutable_change_peer()->mutable_peer() = ViewOn(node(0), left_)->self;
  Instruct(*cluster_, *ViewOn(node(1), left_), removal);
  ASSERT_TRUE(RunUntil([&] { return !HasRows(node(0)); }));
  Kill(node(0));
  DeleteKeyspace();
  // PD adds the replica again.
  Restart(node(0));
  RunFor(std::chrono::minutes(2));
  ASSERT_NE(ViewOn(node(0), left_), nullptr);
  EXPECT_THAT(ReadAsNewLeader(), HasSubstr("KeyspaceDeleted"));
}

}  // namespace
}  // namespace flotilla::sim
