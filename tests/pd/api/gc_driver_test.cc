// PD's leader and one store that answers at once.
#include "pd/meta/gc_driver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "pd/api/etcd_api.h"
#include "pd/api/gc_api.h"
#include "pd/api/keyspace_api.h"
#include "pd/api/policy_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

class GcDriverTest : public LeaderFixture {
 protected:
  explicit GcDriverTest(ScheduleConfig schedule = {}) : LeaderFixture(std::move(schedule)) {
    Bootstrap();
  }

  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      registry::v1::SyncRequest request;
      request.set_store_id(1);
      request.mutable_gc()->set_has_txn_data(has_data_);
      request.mutable_gc()->set_round_point(orders_.round_point());
      if (resolves_) request.mutable_gc()->add_resolved();
      orders_ = Call(keyspaces_, &KeyspaceApi::Sync, request).gc();
      RunFor(std::chrono::seconds(1));
    }
  }
  gc::v1::GetStatusResponse Status() {
    return Call(api_, &GcApi::GetStatus, gc::v1::GetStatusRequest());
  }
  gc::v1::RunResponse RunGc(uint64_t retention_ms) {
    gc::v1::RunRequest request;
    request.set_retention_ms(retention_ms);
    return Call(api_, &GcApi::Run, request);
  }
  pdpb::ResponseHeader Set(const std::string& name, const std::string& value) {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())[name] = value;
    return Call(policies_, &PolicyApi::SetOptions, request).header();
  }
  int64_t AgeSeconds(uint64_t timestamp) {
    return (clock_.WallMillis() - static_cast<int64_t>(timestamp >> kLogicalBits)) / 1000;
  }

  GcApi api_{&guard_, &store_, &clock_};
  KeyspaceApi keyspaces_{&guard_, &store_};
  PolicyApi policies_{&guard_, &store_, &clock_};
  bool has_data_ = true;
  bool resolves_ = true;
  gc::v1::Orders orders_;
};

TEST_F(GcDriverTest, SafePointsStayWithoutTransactionalData) {
  has_data_ = false;
  Pass(130);
  EXPECT_EQ(Status().txn_safe_point(), 0u);
  EXPECT_EQ(Status().lag_ms(), 0u);
  has_data_ = true;
  Pass(5);
  EXPECT_NEAR(AgeSeconds(Status().txn_safe_point()), 604, 2);
  EXPECT_EQ(Status().gc_safe_point(), Status().txn_safe_point());
  EXPECT_EQ(orders_.collect_point(), Status().txn_safe_point());
}

TEST_F(GcDriverTest, TheRetentionIsLiveAndHasAMinimum) {
  EXPECT_EQ(Set("gc.retention", "9s").error().type(), pdpb::INVALID_VALUE);
  EXPECT_FALSE(Set("gc.retention", "10s").has_error());
  Pass(30);
  EXPECT_GE(AgeSeconds(Status().txn_safe_point()), 10);
  EXPECT_LE(AgeSeconds(Status().gc_safe_point()), 19);
}

TEST_F(GcDriverTest, UnresolvedLocksHoldTheGcSafePointAndShowAsLag) {
  Pass(65);
  const uint64_t first = Status().gc_safe_point();
  resolves_ = false;
  Pass(200);
  EXPECT_GT(Status().txn_safe_point(), first);
  EXPECT_EQ(Status().gc_safe_point(), first);
  EXPECT_EQ(Status().unresolved_count(), 1u);
  EXPECT_GT(Status().lag_ms(), 200'000u);
  resolves_ = true;
  Pass(8);
  EXPECT_LT(Status().lag_ms(), 60'000u);
}

TEST_F(GcDriverTest, S59_ABarrierStopsTheSafePointUntilItExpires) {
  Set("gc.retention", "10s");
  pdpb::SetGCBarrierRequest barrier;
  barrier.set_barrier_id("backup");
  barrier.set_barrier_ts(Status().now());
  barrier.set_ttl_seconds(60);
  Call(api_, &GcApi::SetGCBarrier, barrier);
  Pass(55);
  EXPECT_EQ(Status().txn_safe_point(), barrier.barrier_ts());
  EXPECT_EQ(orders_.collect_point(), barrier.barrier_ts());
  EXPECT_THAT(RunGc(0).blocker(), ::testing::HasSubstr("backup"));
  Pass(15);
  EXPECT_GT(orders_.collect_point(), barrier.barrier_ts());
}

TEST_F(GcDriverTest, TheMinStartTsOfAServerIsABarrier) {
  Set("gc.retention", "10s");
  const Members members(MemberList({{"a", "h:1", PeerId(1)}}, "a"), &store_.engine());
  EtcdApi etcd(&members, &shared_keys_);
  const uint64_t start_ts = Status().now();
  etcdserverpb::PutRequest put;
  put.set_key("/tidb/server/minstartts/a");
  put.set_value(std::to_string(start_ts));
  CallAsIs(etcd, &EtcdApi::Put, put);
  Pass(30);
  EXPECT_EQ(Status().txn_safe_point(), start_ts);
  ASSERT_EQ(Status().barriers_size(), 1);
  pdpb::DeleteGCBarrierRequest remove;
  remove.set_barrier_id(put.key());
  EXPECT_EQ(Call(api_, &GcApi::DeleteGCBarrier, remove).deleted_barrier_info().barrier_ts(),
            start_ts);
  Pass(6);
  EXPECT_GT(Status().txn_safe_point(), start_ts);
}

TEST_F(GcDriverTest, WithoutAutomaticGcOnlyARunOrADriverMovesThePoints) {
  Set("gc.automatic", "false");
  Pass(70);
  EXPECT_EQ(Status().txn_safe_point(), 0u);
  EXPECT_EQ(RunGc(9'999).header().error().type(), pdpb::INVALID_VALUE);
  const uint64_t point = RunGc(30'000).txn_safe_point();
  EXPECT_EQ(AgeSeconds(point), 30);
  EXPECT_EQ(RunGc(0).txn_safe_point(), point) << "a longer retention is no error";
  Pass(5);
  EXPECT_EQ(orders_.collect_point(), point);
  pdpb::AdvanceTxnSafePointRequest advance;
  advance.set_target(point + 100);
  Call(api_, &GcApi::AdvanceTxnSafePoint, advance);
  Pass(5);
  EXPECT_EQ(orders_.txn_safe_point(), point + 100);
  EXPECT_EQ(Status().gc_safe_point(), point) << "it is the driver's to advance";
}

TEST_F(GcDriverTest, ANewLeaderResolvesAgainAndLetsBarriersBeRenewed) {
  Pass(65);
  const uint64_t point = Status().gc_safe_point();
  StepDown();
  clock_.Advance(std::chrono::hours(1));
  BecomeLeader(Term(9));
  Pass(1);
  EXPECT_EQ(orders_.collect_point(), 0u);
  Pass(30);
  EXPECT_EQ(orders_.collect_point(), point);
  EXPECT_EQ(Status().txn_safe_point(), point);
  Pass(35);
  EXPECT_GT(orders_.collect_point(), point);
}

TEST_F(GcDriverTest, ALowerTargetOfTheOlderCallIsAnsweredWithTheSafePoint) {
  Pass(65);
  pdpb::UpdateGCSafePointRequest update;
  update.set_safe_point(70);
  EXPECT_EQ(Call(api_, &GcApi::UpdateGCSafePoint, update).new_safe_point(),
            orders_.collect_point());
}

class GcBeforeTheUpgradeTest : public GcDriverTest {
 protected:
  GcBeforeTheUpgradeTest() : GcDriverTest(Held()) {}
  static ScheduleConfig Held() {
    ScheduleConfig schedule;
    schedule.raise_cluster_version = false;
    return schedule;
  }
};

TEST_F(GcBeforeTheUpgradeTest, NothingMoves) {
  Pass(70);
  EXPECT_THAT(RunGc(0).header().error().message(), ::testing::HasSubstr("0.2.0"));
  EXPECT_EQ(Status().txn_safe_point(), 0u);
}

}  // namespace
}  // namespace flotilla::pd
