// PD's leader and one store that answers at once.
#include "pd/leader/gc_driver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pd/api/gc_api.h"
#include "pd/api/policy_api.h"
#include "pd/etcd/etcd_api.h"
#include "pd/gc/gc_readers.h"
#include "pd/meta/meta_commands.h"
#include "tests/pd/etcd_fixture.h"

namespace flotilla::pd {
namespace {

class GcDriverTest : public LeaderFixture {
 protected:
  GcDriverTest() : LeaderFixture(WithoutNotice()) { Bootstrap(); }
  static ScheduleConfig WithoutNotice() {
    ScheduleConfig schedule;
    schedule.gc.notice = {};
    return schedule;
  }

  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      registry::v1::SyncRequest request;
      request.set_store_id(1);
      request.mutable_gc()->set_has_txn_data(has_data_);
      request.mutable_gc()->set_round_point(orders_.round_point());
      if (resolves_) request.mutable_gc()->add_resolved();
      if (collects_) request.mutable_gc()->set_collected_point(orders_.collect_point());
      for (const gc::v1::Reader& reader : readers_) *request.mutable_gc()->add_readers() = reader;
      orders_ = Call(registry_api_, &StoreRegistryApi::Sync, request).gc();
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
  // The store reports that the snapshot has just been read.
  void KeepReading(uint64_t timestamp) {
    readers_.emplace_back().set_timestamp(timestamp);
    readers_.back().set_caller("10.0.0.7:4000");
  }
  // As client-go's KVStore.GC.
  void Drive(uint64_t target) {
    pdpb::UpdateGCSafePointRequest update;
    update.mutable_header()->set_caller_component("10.0.0.5:4711");
    update.set_safe_point(target);
    Call(api_, &GcApi::UpdateGCSafePoint, update);
  }
  uint64_t SecondsAgo(int64_t seconds) {
    return Timestamp{.physical_ms = clock_.WallMillis() - seconds * 1000}.Packed();
  }
  // The next leader finds that timestamps were handed out until now, and has another clock.
  void RestartWithClockMovedBy(int64_t seconds) {
    meta::v1::Command command;
    command.mutable_save_tso_limit()->set_limit_ms(clock_.WallMillis());
    ASSERT_TRUE(store_.Apply(command).ok());
    StepDown();
    clock_.SetWallMillis(clock_.WallMillis() + seconds * 1000);
    BecomeLeader(Term(next_term_++));
  }
  int64_t AgeSeconds(uint64_t timestamp) {
    return (clock_.WallMillis() - static_cast<int64_t>(timestamp >> kLogicalBits)) / 1000;
  }

  GcApi api_{&guard_, &store_, &clock_};
  PolicyApi policies_{&guard_, &store_, &clock_};
  uint64_t next_term_ = 9;
  bool has_data_ = true;
  bool resolves_ = true;
  bool collects_ = true;
  std::vector<gc::v1::Reader> readers_;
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
  EXPECT_EQ(Status().cause(), "locks");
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
  barrier.mutable_header()->set_caller_id("admin");
  barrier.mutable_header()->set_caller_component("10.0.0.5:4711");
  Call(api_, &GcApi::SetGCBarrier, barrier);
  Pass(55);
  EXPECT_EQ(Status().txn_safe_point(), barrier.barrier_ts());
  EXPECT_EQ(orders_.collect_point(), barrier.barrier_ts());
  EXPECT_THAT(RunGc(0).blocker(), ::testing::HasSubstr("backup"));
  EXPECT_EQ(Status().cause(), "barrier");
  EXPECT_EQ(Status().barrier_callers().at("backup"), "admin at 10.0.0.5:4711");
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

constexpr int64_t kYearSeconds = int64_t{365} * 86'400;

TEST_F(GcDriverTest, GoesOnWhileTimestampsAreAheadOfTheClock) {
  Set("gc.retention", "10s");
  RestartWithClockMovedBy(-kYearSeconds);
  Pass(20);
  const uint64_t written = Status().now();
  Pass(9);
  EXPECT_LT(Status().txn_safe_point(), written);
  Pass(12);
  EXPECT_GT(orders_.collect_point(), written);
  EXPECT_LT(Status().lag_ms(), 10'000u);
  EXPECT_NEAR(static_cast<double>(Status().clock_lead_ms()), kYearSeconds * 1e3, 30'000);
}

TEST_F(GcDriverTest, AClockThatJumpsAheadDoesNotShortenTheRetention) {
  Set("gc.retention", "100s");
  const uint64_t written = SecondsAgo(5);
  RestartWithClockMovedBy(kYearSeconds);
  Pass(90);
  EXPECT_LT(Status().txn_safe_point(), written);
  const uint64_t later = SecondsAgo(0);
  clock_.SetWallMillis(clock_.WallMillis() + kYearSeconds * 1000);
  Pass(95);
  EXPECT_GT(Status().txn_safe_point(), written);
  EXPECT_LT(Status().txn_safe_point(), later);
  EXPECT_LT(Status().clock_lead_ms(), -kYearSeconds * 900);
}

TEST_F(GcDriverTest, ASecondLeaderAfterAJumpKeepsTheRetention) {
  Set("gc.retention", "100s");
  Pass(110);
  const uint64_t written = Status().now();
  RestartWithClockMovedBy(kYearSeconds);
  Pass(2);
  RestartWithClockMovedBy(0);
  Pass(55);
  EXPECT_LT(Status().txn_safe_point(), written);
  Pass(110);
  EXPECT_GT(Status().txn_safe_point(), written);
}

TEST_F(GcDriverTest, YieldsWhileTimestampsAreAheadByTheRetentionOfTheApplication) {
  RestartWithClockMovedBy(-3 * 3600);
  Pass(2);
  Drive(Status().now() - (uint64_t{3 * 3600 + 120} * 1000 << kLogicalBits));
  EXPECT_NE(Status().application().yields_for_ms(), 0u);
}

TEST(GcReadersTest, IdleReadersFromBeforeRestartsDoNotDisplaceALiveOne) {
  env::ManualClock clock;
  GcReaders readers(&clock);
  for (const uint64_t first : {1, 101}) {
    gc::v1::Report report;
    for (uint64_t i = 0; i < 64; ++i) {
      gc::v1::Reader& reader = *report.add_readers();
      reader.set_timestamp(first + i);
      reader.set_idle_ms(3'600'000);
    }
    readers.OnReport(StoreId(1), report, 0);
  }
  gc::v1::Report live;
  live.add_readers()->set_timestamp(200);
  readers.OnReport(StoreId(1), live, 0);
  const auto oldest = readers.Oldest(std::chrono::minutes(10));
  ASSERT_EQ(oldest.size(), 1u);
  EXPECT_EQ(oldest.begin()->second.timestamp(), 200u);
}

TEST_F(GcDriverTest, AStoreThatDoesNotCollectShowsAsLag) {
  Pass(65);
  collects_ = false;
  Pass(300);
  EXPECT_EQ(Status().cause(), "store");
  EXPECT_GT(Status().lag_ms(), 200'000u);
  collects_ = true;
  Pass(3);
  EXPECT_EQ(Status().cause(), "");
}

TEST_F(GcDriverTest, AReaderHoldsTheSafePointUpToTheLimit) {
  Set("gc.retention", "10s");
  Set("gc.reader-limit", "60s");
  const uint64_t snapshot = Status().now();
  KeepReading(snapshot);
  Pass(65);
  EXPECT_EQ(Status().txn_safe_point(), snapshot);
  EXPECT_EQ(Status().cause(), "reader");
  EXPECT_EQ(Status().reader().caller(), "10.0.0.7:4000");
  EXPECT_THAT(RunGc(10'000).blocker(), ::testing::HasSubstr("on store 1, from 10.0.0.7:4000"));
  Pass(15);
  EXPECT_GT(Status().txn_safe_point(), snapshot);
  EXPECT_FALSE(Status().has_reader());
}

TEST_F(GcDriverTest, AReaderOutlastsARestartOfItsStoreButNotARetentionWithoutReads) {
  const uint64_t snapshot = Status().now();
  KeepReading(snapshot);
  Pass(30);
  readers_.clear();
  Pass(8);
  EXPECT_EQ(RunGc(10'000).txn_safe_point(), snapshot);
  Pass(2);
  EXPECT_EQ(AgeSeconds(RunGc(10'000).txn_safe_point()), 10);
}

TEST_F(GcDriverTest, ANewLeaderWaitsForTheReadersOfAllStores) {
  Set("gc.retention", "10s");
  const uint64_t snapshot = Status().now();
  KeepReading(snapshot);
  Pass(30);
  AddStore(7);
  readers_.clear();
  RestartWithClockMovedBy(0);
  Pass(18);
  EXPECT_THAT(RunGc(0).blocker(), ::testing::HasSubstr("have not reported"));
  EXPECT_EQ(Status().txn_safe_point(), snapshot);
  Pass(5);
  EXPECT_GT(Status().txn_safe_point(), snapshot) << "store 7 is down";
  EXPECT_THAT(Status().silent_stores(), ::testing::Contains(7u));
}

TEST_F(GcDriverTest, YieldsToAnApplicationWithALongerRetentionUntilItVanishes) {
  Set("gc.retention", "10s");
  Set("gc.application-timeout", "100s");
  Pass(20);
  Drive(SecondsAgo(3 * 3600));
  const uint64_t point = Status().txn_safe_point();
  Pass(30);
  RestartWithClockMovedBy(0);
  Pass(60);
  EXPECT_THAT(RunGc(0).blocker(), ::testing::HasSubstr("application at 10.0.0.5:4711"));
  const gc::v1::GetStatusResponse status = Status();
  EXPECT_EQ(status.txn_safe_point(), point);
  EXPECT_EQ(status.cause(), "application");
  EXPECT_EQ(status.application().retention_ms(), 3u * 3'600'000);
  EXPECT_NEAR(static_cast<double>(status.application().yields_for_ms()), 10'000, 4000);
  Pass(20);
  EXPECT_LT(AgeSeconds(Status().gc_safe_point()), 20);
}

TEST_F(GcDriverTest, AnApplicationThatIsSilentForOverAnHourShowsAsLag) {
  Pass(1);
  Drive(SecondsAgo(24 * 3600));
  Pass(5);
  EXPECT_EQ(Status().lag_ms(), 0u);
  clock_.Advance(std::chrono::hours(3));
  Pass(1);
  EXPECT_NEAR(static_cast<double>(Status().lag_ms()), 2 * 3.6e6, 10'000);
  EXPECT_EQ(Status().cause(), "application");
}

TEST_F(GcDriverTest, EveryFormOfDrivingCountsUnlessItsRetentionIsShorter) {
  Pass(65);
  const auto yields = [this] { return Status().application().yields_for_ms() != 0; };
  const auto expect_yield_then_end_it = [&] {
    EXPECT_TRUE(yields());
    Drive(SecondsAgo(60));
    EXPECT_FALSE(yields());
  };
  Drive(0);
  EXPECT_FALSE(Status().has_application());
  pdpb::AdvanceTxnSafePointRequest advance;
  advance.set_target(SecondsAgo(3600));
  EXPECT_TRUE(Call(api_, &GcApi::AdvanceTxnSafePoint, advance).header().has_error());
  expect_yield_then_end_it();
  // TiDB's default equals ours.
  pdpb::UpdateServiceGCSafePointRequest worker;
  worker.set_service_id("gc_worker");
  worker.set_safe_point(SecondsAgo(599));
  Call(api_, &GcApi::UpdateServiceGCSafePoint, worker);
  expect_yield_then_end_it();
  const Members members(MemberList({{"a", "h:1", PeerId(1)}}, "a"), &store_.engine());
  EtcdApi etcd(&members, &shared_keys_);
  etcdserverpb::PutRequest put;
  put.set_key(std::string(kEtcdSafePointKey));
  put.set_value(std::to_string(SecondsAgo(3600)));
  CallAsIs(etcd, &EtcdApi::Put, put);
  expect_yield_then_end_it();
}

class GcWithTidbTest : public GcDriverTest {
 protected:
  void StartTidb() {
    const int64_t lease =
        CallAsIs(etcd_, &EtcdApi::LeaseGrant, FromText<etcdserverpb::LeaseGrantRequest>("TTL:90"))
            .id();
    PutKey("/tidb/server/info/a", "{}", lease);
  }
  void PutKey(std::string_view key, const std::string& value, int64_t lease = 0) {
    CallAsIs(etcd_, &EtcdApi::Put,
             FromText<etcdserverpb::PutRequest>(
                 absl::StrCat("key:'", ToAbsl(key), "' value:'", value, "' lease:", lease)));
    EXPECT_TRUE(status_.ok()) << status_;
  }
  // Returns the round's safe point, with which PD must agree.
  uint64_t RunTidbRound(uint64_t target) {
    pdpb::UpdateServiceGCSafePointRequest worker;
    worker.set_service_id("gc_worker");
    worker.set_safe_point(target);
    target =
        std::min(target, Call(api_, &GcApi::UpdateServiceGCSafePoint, worker).min_safe_point());
    PutKey(kEtcdSafePointKey, std::to_string(target));
    Pass(100);
    pdpb::UpdateGCSafePointRequest update;
    update.set_safe_point(target);
    EXPECT_EQ(Call(api_, &GcApi::UpdateGCSafePoint, update).new_safe_point(), target);
    return target;
  }
  gc::v1::ResumeResponse Resume() { return Call(api_, &GcApi::Resume, gc::v1::ResumeRequest()); }

  const Members members_{MemberList({{"a", "h:1", PeerId(1)}}, "a"), &store_.engine()};
  EtcdApi etcd_{&members_, &shared_keys_};
};

TEST_F(GcWithTidbTest, AutomaticGcIsSuspendedFromTheRegistrationUntilItIsResumed) {
  Set("gc.retention", "10s");
  EXPECT_FALSE(Resume().resumed());
  StartTidb();
  EXPECT_EQ(Status().tidb_servers(), 1u);
  EXPECT_THAT(Resume().header().error().message(), ::testing::HasSubstr("registered servers: 1"));
  Pass(100);
  RestartWithClockMovedBy(0);
  Pass(70);
  EXPECT_THAT(RunGc(0).blocker(), ::testing::HasSubstr("TiDB"));
  EXPECT_EQ(Status().txn_safe_point(), 0u);
  EXPECT_NE(Status().tidb_since_ms(), 0);
  EXPECT_EQ(Status().tidb_servers(), 0u) << "its lease has expired";
  const uint64_t point = RunTidbRound(SecondsAgo(600));
  EXPECT_EQ(Status().gc_safe_point(), point);
  EXPECT_TRUE(Resume().resumed());
  Pass(30);
  EXPECT_LE(AgeSeconds(Status().gc_safe_point()), 19);
}

TEST_F(GcWithTidbTest, ARoundBehindAutomaticGcSucceedsAndMovesNothingBack) {
  Pass(70);
  const uint64_t automatic = Status().gc_safe_point();
  StartTidb();
  EXPECT_LT(RunTidbRound(SecondsAgo(86'400)), automatic);
  EXPECT_EQ(Status().txn_safe_point(), automatic);
  EXPECT_EQ(shared_keys_.Find(kEtcdSafePointKey, "").at(0).value(), std::to_string(automatic));
  EXPECT_EQ(
      Call(api_, &GcApi::UpdateGCSafePoint, pdpb::UpdateGCSafePointRequest()).new_safe_point(),
      automatic);
}

TEST_F(GcWithTidbTest, ABarrierHoldsTheRound) {
  StartTidb();
  pdpb::SetGCBarrierRequest barrier;
  barrier.set_barrier_id("backup");
  barrier.set_barrier_ts(SecondsAgo(900));
  barrier.set_ttl_seconds(3600);
  Call(api_, &GcApi::SetGCBarrier, barrier);
  EXPECT_EQ(RunTidbRound(SecondsAgo(600)), barrier.barrier_ts());
  Pass(2);
  EXPECT_EQ(orders_.collect_point(), barrier.barrier_ts());
}

}  // namespace
}  // namespace flotilla::pd
