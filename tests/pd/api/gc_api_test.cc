#include "pd/api/gc_api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iterator>
#include <limits>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "pd/api/keyspace_api.h"
#include "pd/etcd/etcd_api.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/meta_commands.h"
#include "pd/tso/timestamp.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

class GcApiTest : public LeaderFixture {
 protected:
  GcApi api_{&guard_, &store_, &clock_};
  const Members members_{MemberList({{"a", "h:1", PeerId(1)}}, "a"), &store_.engine()};
  EtcdApi etcd_{&members_, &shared_keys_};
};

TEST_F(GcApiTest, PointsAdvanceAndSurviveAChangeOfLeader) {
  pdpb::AdvanceTxnSafePointRequest txn;
  txn.set_target(100);
  EXPECT_EQ(Call(api_, &GcApi::AdvanceTxnSafePoint, txn).new_txn_safe_point(), 100u);
  pdpb::AdvanceGCSafePointRequest gc;
  gc.set_target(90);
  EXPECT_EQ(Call(api_, &GcApi::AdvanceGCSafePoint, gc).new_gc_safe_point(), 90u);
  gc.set_target(101);
  EXPECT_TRUE(Call(api_, &GcApi::AdvanceGCSafePoint, gc).header().has_error());
  StepDown();
  BecomeLeader(Term(9));
  pdpb::GetGCStateRequest get;
  get.mutable_keyspace_scope()->set_keyspace_id(0xFFFFFFFF);
  const auto state = Call(api_, &GcApi::GetGCState, get);
  EXPECT_EQ(state.gc_state().txn_safe_point(), 100u);
  EXPECT_EQ(state.gc_state().gc_safe_point(), 90u);
  EXPECT_EQ(Call(api_, &GcApi::GetGCSafePoint, pdpb::GetGCSafePointRequest()).safe_point(), 90u);
  get.mutable_keyspace_scope()->set_keyspace_id(12);
  EXPECT_EQ(Call(api_, &GcApi::GetGCState, get).header().error().type(), pdpb::ENTRY_NOT_FOUND);
}

TEST_F(GcApiTest, AKeyspaceWithSafePointsOfItsOwnIsRefused) {
  KeyspaceApi keyspaces(&guard_, &store_);
  for (const auto& [name, value] :
       {std::pair{"gc_management_type", "keyspace_level"}, std::pair{"safe_point_version", "v2"}}) {
    keyspace::v1::CreateKeyspaceRequest create;
    create.set_name("tenant");
    (*create.mutable_config())[std::string(name)] = value;
    EXPECT_THAT(Call(keyspaces, &KeyspaceApi::CreateKeyspace, create).header().error().message(),
                ::testing::HasSubstr(name));
  }
}

TEST_F(GcApiTest, ARequestForOneKeyspaceMovesNoSafePoint) {
  // The API refuses this configuration, but stored keyspaces may have it.
  meta::v1::Command command;
  command.mutable_create_keyspace()->set_name("tenant");
  (*command.mutable_create_keyspace()->mutable_config())["gc_management_type"] = "keyspace_level";
  pdpb::KeyspaceScope tenant;
  tenant.set_keyspace_id(store_.Apply(command).value().keyspace().id());
  pdpb::KeyspaceScope usual;
  usual.set_keyspace_id(0);
  pdpb::KeyspaceScope unknown;
  ASSERT_TRUE(unknown.ParseFromString("\x12\x02\x08\x01"));
  pdpb::AdvanceTxnSafePointRequest txn;
  txn.set_target(50);
  Call(api_, &GcApi::AdvanceTxnSafePoint, txn);
  const auto refusal = [this](auto method, auto request, const pdpb::KeyspaceScope& scope) {
    *request.mutable_keyspace_scope() = scope;
    return Call(api_, method, request).header().error().message();
  };
  txn.set_target(100);
  pdpb::AdvanceGCSafePointRequest gc;
  gc.set_target(50);
  for (const pdpb::KeyspaceScope& scope : {tenant, usual, unknown, pdpb::KeyspaceScope()}) {
    EXPECT_THAT(refusal(&GcApi::AdvanceTxnSafePoint, txn, scope),
                ::testing::HasSubstr("supported"));
    EXPECT_THAT(refusal(&GcApi::AdvanceGCSafePoint, gc, scope), ::testing::HasSubstr("supported"));
  }
  pdpb::SetGCBarrierRequest set;
  set.set_barrier_id("backup");
  set.set_barrier_ts(60);
  set.set_ttl_seconds(10);
  EXPECT_EQ(refusal(&GcApi::SetGCBarrier, set, usual), "");
  EXPECT_THAT(refusal(&GcApi::SetGCBarrier, set, tenant), ::testing::HasSubstr("keyspace tenant"));
  pdpb::DeleteGCBarrierRequest remove;
  remove.set_barrier_id("backup");
  EXPECT_THAT(refusal(&GcApi::DeleteGCBarrier, remove, tenant),
              ::testing::HasSubstr("keyspace_level"));
  pdpb::GetGCStateRequest get;
  *get.mutable_keyspace_scope() = tenant;
  const pdpb::GCState state = Call(api_, &GcApi::GetGCState, get).gc_state();
  EXPECT_FALSE(state.is_keyspace_level_gc());
  EXPECT_EQ(state.txn_safe_point(), 50u);
  EXPECT_EQ(state.gc_safe_point(), 0u);
  EXPECT_EQ(state.gc_barriers_size(), 1);
}

TEST_F(GcApiTest, BarriersBlockUntilTheyExpire) {
  pdpb::SetGCBarrierRequest set;
  set.set_barrier_id("backup");
  set.set_barrier_ts(50);
  set.set_ttl_seconds(10);
  EXPECT_EQ(Call(api_, &GcApi::SetGCBarrier, set).new_barrier_info().ttl_seconds(), 10);
  pdpb::AdvanceTxnSafePointRequest txn;
  txn.set_target(100);
  const auto blocked = Call(api_, &GcApi::AdvanceTxnSafePoint, txn);
  EXPECT_EQ(blocked.new_txn_safe_point(), 50u);
  EXPECT_NE(blocked.blocker_description().find("backup"), std::string::npos);
  EXPECT_EQ(Call(api_, &GcApi::GetGCState, pdpb::GetGCStateRequest()).gc_state().gc_barriers_size(),
            1);
  clock_.Advance(std::chrono::seconds(11));
  EXPECT_EQ(Call(api_, &GcApi::AdvanceTxnSafePoint, txn).new_txn_safe_point(), 100u);
  EXPECT_EQ(Call(api_, &GcApi::GetGCState, pdpb::GetGCStateRequest()).gc_state().gc_barriers_size(),
            0);
  EXPECT_TRUE(Call(api_, &GcApi::SetGCBarrier, set).header().has_error());
}

TEST_F(GcApiTest, DeletedBarrierIsAnsweredOnce) {
  pdpb::SetGCBarrierRequest set;
  set.set_barrier_id("backup");
  set.set_barrier_ts(50);
  set.set_ttl_seconds(std::numeric_limits<int64_t>::max());
  Call(api_, &GcApi::SetGCBarrier, set);
  pdpb::DeleteGCBarrierRequest remove;
  remove.set_barrier_id("backup");
  const auto removed = Call(api_, &GcApi::DeleteGCBarrier, remove);
  EXPECT_EQ(removed.deleted_barrier_info().barrier_ts(), 50u);
  EXPECT_EQ(removed.deleted_barrier_info().ttl_seconds(), std::numeric_limits<int64_t>::max());
  EXPECT_FALSE(Call(api_, &GcApi::DeleteGCBarrier, remove).has_deleted_barrier_info());
}

TEST_F(GcApiTest, OlderCallersMoveBothPoints) {
  pdpb::UpdateGCSafePointRequest update;
  update.set_safe_point(70);
  EXPECT_EQ(Call(api_, &GcApi::UpdateGCSafePoint, update).new_safe_point(), 70u);
  update.set_safe_point(60);
  EXPECT_EQ(Call(api_, &GcApi::UpdateGCSafePoint, update).new_safe_point(), 70u);
  EXPECT_EQ(Call(api_, &GcApi::GetGCState, pdpb::GetGCStateRequest()).gc_state().txn_safe_point(),
            70u);
}

TEST_F(GcApiTest, ServiceSafePointsAreBarriers) {
  pdpb::UpdateServiceGCSafePointRequest cdc;
  cdc.set_service_id("cdc");
  cdc.set_ttl(100);
  cdc.set_safe_point(40);
  EXPECT_EQ(Call(api_, &GcApi::UpdateServiceGCSafePoint, cdc).min_safe_point(), 0u);
  pdpb::UpdateServiceGCSafePointRequest worker;
  worker.set_service_id("gc_worker");
  worker.set_ttl(std::numeric_limits<int64_t>::max());
  worker.set_safe_point(90);
  auto answer = Call(api_, &GcApi::UpdateServiceGCSafePoint, worker);
  EXPECT_EQ(answer.min_safe_point(), 40u);
  EXPECT_EQ(answer.service_id(), "cdc");
  EXPECT_EQ(answer.ttl(), 100);
  cdc.set_ttl(0);
  Call(api_, &GcApi::UpdateServiceGCSafePoint, cdc);
  answer = Call(api_, &GcApi::UpdateServiceGCSafePoint, worker);
  EXPECT_EQ(answer.min_safe_point(), 90u);
  EXPECT_EQ(answer.service_id(), "gc_worker");
}

TEST_F(GcApiTest, EtcdKeyTellsTheSafePoint) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::string(kEtcdSafePointKey));
  auto answer = CallAsIs(etcd_, &EtcdApi::Range, range);
  ASSERT_TRUE(status_.ok());
  EXPECT_EQ(answer.kvs_size(), 0);
  pdpb::AdvanceTxnSafePointRequest txn;
  txn.set_target(100);
  Call(api_, &GcApi::AdvanceTxnSafePoint, txn);
  answer = CallAsIs(etcd_, &EtcdApi::Range, range);
  ASSERT_EQ(answer.kvs_size(), 1);
  EXPECT_EQ(answer.kvs(0).value(), "100");
  EXPECT_EQ(answer.count(), 1);
  StepDown();
  EXPECT_EQ(CallAsIs(etcd_, &EtcdApi::Range, range).kvs(0).value(), "100");
}

// A safe point never goes back: one in the far future would end garbage collection for good.
class AbsurdSafePointTest : public GcApiTest {
 protected:
  uint64_t At(int64_t seconds_ahead) {
    const auto wall_ms = static_cast<uint64_t>(clock_.WallMillis() + seconds_ahead * 1000);
    return wall_ms << kLogicalBits;
  }
  uint64_t TxnSafePoint() {
    return Call(api_, &GcApi::GetGCState, pdpb::GetGCStateRequest()).gc_state().txn_safe_point();
  }
  void ExpectRefused(const pdpb::ResponseHeader& header) {
    EXPECT_EQ(header.error().type(), pdpb::INVALID_VALUE);
    EXPECT_NE(header.error().message().find("in the future"), std::string::npos)
        << header.error().message();
    EXPECT_EQ(TxnSafePoint(), 0u);
  }
};

TEST_F(AbsurdSafePointTest, IsRefusedInEveryForm) {
  for (const uint64_t absurd : {At(70), uint64_t{1} << 62, ~uint64_t{0}}) {
    pdpb::AdvanceTxnSafePointRequest txn;
    txn.set_target(absurd);
    ExpectRefused(Call(api_, &GcApi::AdvanceTxnSafePoint, txn).header());
    pdpb::UpdateGCSafePointRequest older;
    older.set_safe_point(absurd);
    ExpectRefused(Call(api_, &GcApi::UpdateGCSafePoint, older).header());
    pdpb::SetGCBarrierRequest barrier;
    barrier.set_barrier_id("backup");
    barrier.set_barrier_ts(absurd);
    barrier.set_ttl_seconds(10);
    ExpectRefused(Call(api_, &GcApi::SetGCBarrier, barrier).header());
    for (const char* service : {"gc_worker", "cdc"}) {
      pdpb::UpdateServiceGCSafePointRequest update;
      update.set_service_id(service);
      update.set_ttl(100);
      update.set_safe_point(absurd);
      ExpectRefused(Call(api_, &GcApi::UpdateServiceGCSafePoint, update).header());
    }
    etcdserverpb::PutRequest put;
    put.set_key(std::string(kEtcdSafePointKey));
    put.set_value(absl::StrCat(absurd));
    CallAsIs(etcd_, &EtcdApi::Put, put);
    EXPECT_EQ(status_.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_EQ(TxnSafePoint(), 0u);
  }
}

TEST_F(AbsurdSafePointTest, ClocksMayDifferByAMinuteAndTimestampsMayRunAhead) {
  pdpb::AdvanceTxnSafePointRequest txn;
  txn.set_target(At(50));
  EXPECT_EQ(Call(api_, &GcApi::AdvanceTxnSafePoint, txn).new_txn_safe_point(), At(50));
  meta::v1::Command command;
  command.mutable_save_tso_limit()->set_limit_ms(clock_.WallMillis() + 3'600'000);
  ASSERT_TRUE(store_.Apply(command).ok());
  txn.set_target(At(3600));
  EXPECT_EQ(Call(api_, &GcApi::AdvanceTxnSafePoint, txn).new_txn_safe_point(), At(3600));
}

class KeyQuotaTest : public GcApiTest {
 protected:
  absl::Status Put(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    CallAsIs(etcd_, &EtcdApi::Put, put);
    return status_;
  }
};

TEST_F(KeyQuotaTest, AFullGroupLocksOutNobodyElse) {
  size_t stored = 0;
  while (stored <= 5000 && Put(absl::StrCat("junk/", stored), "").ok()) ++stored;
  EXPECT_EQ(stored, std::end(kKeyQuotas)[-1].keys);
  EXPECT_EQ(status_.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(Put("junk/0", "again").ok());
  for (const KeyQuota& quota : kKeyQuotas) {
    if (quota.prefix.empty()) continue;
    for (size_t i = 0; i < quota.keys; ++i) {
      ASSERT_TRUE(Put(absl::StrCat(ToAbsl(quota.prefix), "/", i), "value").ok()) << status_;
    }
    EXPECT_FALSE(Put(absl::StrCat(ToAbsl(quota.prefix), "/more"), "value").ok());
  }
}

TEST_F(KeyQuotaTest, AGroupIsLimitedInBytesToo) {
  const std::string large(kMaxEtcdValueBytes, 'v');
  size_t stored = 0;
  while (stored < 100 && Put(absl::StrCat("junk/", stored), large).ok()) ++stored;
  EXPECT_EQ(stored, kMaxKeyGroupBytes / kMaxEtcdValueBytes - 1) << "the keys count as well";
  EXPECT_EQ(status_.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(Put("junk/0", "shorter").ok());
  EXPECT_TRUE(Put("/tidb/server/info", large).ok());
}

TEST_F(GcApiTest, EtcdRangesAndPuts) {
  for (const char* key : {"/x/a", "/x/b", "/y"}) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value("v");
    CallAsIs(etcd_, &EtcdApi::Put, put);
    ASSERT_TRUE(status_.ok()) << status_;
  }
  etcdserverpb::RangeRequest range;
  range.set_key("/x/");
  range.set_range_end("/x0");
  range.set_limit(1);
  auto answer = CallAsIs(etcd_, &EtcdApi::Range, range);
  EXPECT_EQ(answer.kvs_size(), 1);
  EXPECT_EQ(answer.count(), 2);
  EXPECT_TRUE(answer.more());
  range.set_range_end(std::string(1, '\0'));
  range.set_limit(0);
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  answer = CallAsIs(etcd_, &EtcdApi::Range, range);
  ASSERT_EQ(answer.kvs_size(), 3);
  EXPECT_EQ(answer.kvs(0).key(), "/y");
  range.set_revision(1);
  EXPECT_EQ(CallAsIs(etcd_, &EtcdApi::Range, range).count(), 0);
  EXPECT_TRUE(status_.ok()) << status_;
  StepDown();
  etcdserverpb::PutRequest put;
  put.set_key("/z");
  CallAsIs(etcd_, &EtcdApi::Put, put);
  EXPECT_EQ(status_.code(), absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace flotilla::pd
