// Once a store has confirmed UnsafeDestroyRange, the rows never return on any replica.
#include "tests/sim/tidb/tidb_cluster.h"

namespace flotilla::sim {
namespace {

class DestroyRangeClusterTest : public TidbClusterTest {
 protected:
  using Answer = kvrpcpb::UnsafeDestroyRangeResponse;
  // The odd ones are destroyed, and the even ones are their neighbours.
  static constexpr int64_t kRows = 7;

  std::string KeyAt(int64_t number) const { return plans::RowKey(round_ * 100 + number); }
  void Write(int64_t number) {
    // Long values are in another column family.
    Put(KeyAt(number), expected_[KeyAt(number)] = std::string(random_.Chance(0.5) ? 300 : 1, 'v'));
  }
  void BeginRound() {
    ++round_;
    expected_.clear();
    for (int64_t number = 0; number < kRows; ++number) Write(number);
  }
  Pending<Answer> BeginToDestroy(const StoreNode& store, int64_t number) {
    kvrpcpb::UnsafeDestroyRangeRequest request;
    request.set_start_key(KeyAt(number));
    request.set_end_key(KeyAt(number + 1));
    expected_[KeyAt(number)] = kAbsent;
    return Start<Answer>(store, "tikvpb.Tikv/UnsafeDestroyRange", request);
  }
  void ExpectSuccess(const Pending<Answer>& call) {
    const auto answer = Finish(call);
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(answer->error(), "");
  }
  void ExpectAfterPowerLoss() {
    Strike(Mishap::kPowerLoss, KeyAt(0));
    // The stores apply this one after all others.
    Write(kRows + 1);
    for (const auto& store : cluster_->stores())
      EXPECT_TRUE(Reaches(*store, expected_)) << "round " << round_;
  }

  int64_t round_ = 0;
  Pairs expected_;
};

TEST_F(DestroyRangeClusterTest, OneCallSurvivesAnyMishapOnAllReplicas) {
  for (int round = 0; round < 2 * kMishaps; ++round) {
    BeginRound();
    const auto call = BeginToDestroy(node(random_.Uniform(3)), 3);
    RunFor(std::chrono::microseconds(random_.Uniform(3000)));
    Strike(static_cast<Mishap>(round % kMishaps), KeyAt(3) + "0");
    // The store that was asked may have died.
    if (!Finish(call).ok()) ExpectSuccess(BeginToDestroy(node(0), 3));
    ExpectAfterPowerLoss();
  }
}

TEST_F(DestroyRangeClusterTest, AFollowerThatLagsDoesNotBringTheRowsBack) {
  CutOff(node(1));
  BeginRound();
  for (const auto& store : {&node(0), &node(2)}) ExpectSuccess(BeginToDestroy(*store, 1));
  cluster_->HealLinks();
  ExpectAfterPowerLoss();
}

TEST_F(DestroyRangeClusterTest, ItFailsWithoutAQuorum) {
  BeginRound();
  Kill(node(1));
  Kill(node(2));
  kvrpcpb::UnsafeDestroyRangeRequest request;
  request.set_start_key(KeyAt(1));
  request.set_end_key(KeyAt(2));
  const auto answer =
      Finish(Start<Answer>(node(0), "tikvpb.Tikv/UnsafeDestroyRange", Within(2000, request)));
  EXPECT_NE(answer.value().error(), "");
}

TEST_F(DestroyRangeClusterTest, AnEmptyRangeCostsNoLogEntry) {
  BeginRound();
  ExpectSuccess(BeginToDestroy(node(0), 1));
  const store::RegionViewPtr view = ViewOn(node(0), KeyAt(1));
  const uint64_t before = view->peer->applying;
  for (const auto& store : cluster_->stores()) ExpectSuccess(BeginToDestroy(*store, 1));
  EXPECT_EQ(view->peer->applying, before);
}

TEST_F(DestroyRangeClusterTest, OnlyABackupPassesADroppedTable) {
  BeginRound();
  const Timestamp before = Now();
  ExpectSuccess(BeginToDestroy(node(1), 1));
  EXPECT_THAT(ValueIn(Do(Get(KeyAt(1), before))), ::testing::HasSubstr("Replaced"));
  const Route route = Locate(KeyAt(0));
  backup::v1::ExportRequest request;
  *request.mutable_context() = route.context;
  request.add_ranges()->set_start_key(KeyAt(0));
  request.mutable_ranges(0)->set_end_key(KeyAt(kRows));
  request.set_version(before);
  request.set_max_bytes(1 << 20);
  const auto piece = Finish(Start<backup::v1::ExportResponse>(
                                *route.leader, "flotilla.backup.v1.Backups/Export", request))
                         .value();
  EXPECT_EQ(piece.sums().rows(), kRows - 1u) << piece.error();
  EXPECT_TRUE(piece.lacks_dropped_table());

  // An ordinary deletion drops no table, whatever its keys look like.
  ASSERT_TRUE(IsOk(Do(DeleteRange(KeyAt(2), KeyAt(3)))));
  const auto later = Finish(Start<backup::v1::ExportResponse>(
      *route.leader, "flotilla.backup.v1.Backups/Export", request));
  EXPECT_THAT(later.value().error(), ::testing::HasSubstr("Replaced"));
}

}  // namespace
}  // namespace flotilla::sim
