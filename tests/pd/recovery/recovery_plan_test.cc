#include "pd/recovery/recovery_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "common/base/history_keyspace.h"
#include "pd/meta/meta_keys.h"
#include "pd/recovery/metadata_copy.h"
#include "pd/recovery/recovered_state.h"

namespace flotilla::pd {
namespace {

using pdrecovery::v1::Copy;
using pdrecovery::v1::PlanResponse;
using pdrecovery::v1::RefreshCopyRequest;
using ::testing::HasSubstr;

constexpr uint64_t kCluster = 77;
constexpr int64_t kNowMs = 1'800'000'000'000;

template <typename Message>
void Put(Copy& copy, const std::string& key, const Message& message) {
  auto* pair = copy.add_pairs();
  pair->set_key(key);
  pair->set_value(message.SerializeAsString());
}

template <typename Message>
Message Get(const meta::v1::Snapshot& state, const std::string& key) {
  Message message;
  for (const auto& pair : state.pairs()) {
    if (pair.key() != key) continue;
    EXPECT_TRUE(message.ParseFromString(pair.value()));
  }
  return message;
}

bool Has(const meta::v1::Snapshot& state, const std::string& key) {
  return std::any_of(state.pairs().begin(), state.pairs().end(),
                     [&](const auto& pair) { return pair.key() == key; });
}

// A state with two members, a keyspace and the stores 1 (in service) and 2 (being removed).
Copy MakeState(uint64_t index, const std::string& keyspace) {
  Copy copy;
  copy.set_cluster_id(kCluster);
  copy.mutable_position()->set_term(3);
  copy.mutable_position()->set_index(index);
  copy.mutable_limits()->set_next_id(5000);
  copy.mutable_limits()->set_timestamp_ms(kNowMs - 1000);
  copy.mutable_limits()->set_next_keyspace_id(5);
  for (const uint64_t id : {1, 2}) {
    membership::v1::Member member;
    member.set_id(id);
    member.set_name("pd-" + std::to_string(id));
    member.set_address("pd-" + std::to_string(id) + ":2379");
    Put(copy, MemberKey(id), member);
    metapb::Store store;
    store.set_id(id);
    store.set_address("store-" + std::to_string(id));
    if (id == 2) store.set_state(metapb::Offline);
    Put(copy, StoreKey(id), store);
  }
  keyspacepb::KeyspaceMeta meta;
  meta.set_id(4);
  meta.set_name(keyspace);
  Put(copy, KeyspaceKey(4), meta);
  copy.set_checksum(ChecksumOf(copy));
  return copy;
}

class RecoveryPlanTest : public ::testing::Test {
 protected:
  RecoveryPlanTest() {
    view_.self.set_id(1);
    view_.self.set_name("pd-1");
    view_.self.set_address("pd-1:2379");
    view_.wall_ms = kNowMs;
    view_.new_id = PeerId(99);
  }
  RefreshCopyRequest& Report(uint64_t store, const Copy& copy) {
    RefreshCopyRequest& report = view_.reports.emplace_back().request;
    report.mutable_store()->set_id(store);
    report.mutable_store()->set_address("store-" + std::to_string(store));
    report.mutable_store()->set_git_hash("0.5.0");
    *report.mutable_copy() = copy;
    report.mutable_copy()->clear_pairs();
    report.set_leader_silent_ms(-1);
    return report;
  }
  void UseDisk(const Copy& disk) {
    view_.disk = disk;
    view_.is_used = true;
  }
  PlanResponse Plan() const { return PlanRecovery(view_).plan; }
  // As the member starts with it.
  meta::v1::Snapshot State() const {
    const Recovery recovery = PlanRecovery(view_);
    EXPECT_EQ(recovery.plan.refusal(), "");
    meta::v1::Snapshot disk;
    if (recovery.order.uses_disk()) *disk.mutable_pairs() = view_.disk.pairs();
    membership::v1::Member self = view_.self;
    self.set_id(recovery.order.member_id());
    return MakeRecoveredState(recovery.order, disk, {PeerId(1), PeerId(2), PeerId(3)}, self);
  }

  RecoveryView view_;
};

TEST_F(RecoveryPlanTest, TheLaterStateCounts) {
  UseDisk(MakeState(100, "disk"));
  Report(1, MakeState(90, "copy"));
  view_.copy = MakeState(90, "copy");
  EXPECT_EQ(Plan().source(), PlanResponse::DISK);
  EXPECT_EQ(Plan().keyspaces(0).name(), "disk");
  view_.copy = MakeState(101, "copy");
  EXPECT_EQ(Plan().source(), PlanResponse::STORE);
  EXPECT_EQ(Plan().keyspaces(0).name(), "copy");
  // A longer log of an earlier term is older.
  view_.copy->mutable_position()->set_term(2);
  view_.copy->mutable_position()->set_index(500);
  EXPECT_EQ(Plan().source(), PlanResponse::DISK);
  view_.copy->mutable_position()->set_recovered_at_ms(1);
  EXPECT_EQ(Plan().source(), PlanResponse::STORE) << "PD was recovered since";
}

TEST_F(RecoveryPlanTest, AKeyspaceWithHistoryKeepsItAndUsesUpOneId) {
  Copy nothing;
  nothing.set_cluster_id(kCluster);
  Report(7, nothing).mutable_findings()->add_keyspaces(41 | kHistoryBit);
  keyspacepb::KeyspaceMeta& named = *view_.request.add_keyspaces();
  named.set_id(41 | kHistoryBit);
  named.set_name("events");
  view_.request.set_timestamp_floor_ms(kNowMs);
  EXPECT_EQ(Plan().limits().next_keyspace_id(), 42 + kKeyspaceIdMargin);
  EXPECT_TRUE(Get<keyspacepb::KeyspaceMeta>(State(), KeyspaceKey(named.id()))
                  .config()
                  .contains(kHistoryEntry))
      << "a backup takes the setting from there";
}

TEST_F(RecoveryPlanTest, IdsAndTimestampsBeginBeyondAllThatWasGivenOut) {
  UseDisk(MakeState(100, "disk"));
  RefreshCopyRequest& report = Report(7, MakeState(90, "copy"));
  report.mutable_copy()->mutable_limits()->set_next_id(9000);
  report.mutable_copy()->mutable_limits()->set_timestamp_ms(kNowMs + 5'000'000);
  report.mutable_findings()->add_keyspaces(41);
  EXPECT_EQ(Plan().limits().next_id(), 9000 + kIdMargin);
  EXPECT_EQ(Plan().limits().timestamp_ms(), kNowMs + 5'000'000 + kTimestampMarginMs)
      << "the clock of PD's leader was ahead";
  EXPECT_EQ(Plan().limits().next_keyspace_id(), 42 + kKeyspaceIdMargin);
  report.mutable_findings()->set_max_id(20'000);
  EXPECT_EQ(Plan().limits().next_id(), 20'001 + kIdMargin);
  const auto cluster = Get<meta::v1::ClusterMeta>(State(), std::string(kClusterKey));
  EXPECT_EQ(cluster.cluster_id(), kCluster);
  EXPECT_EQ(cluster.next_id(), 20'001 + kIdMargin);
  EXPECT_EQ(cluster.tso_limit_ms(), kNowMs + 5'000'000 + kTimestampMarginMs);
  EXPECT_EQ(cluster.recovered_at_ms(), kNowMs);
  EXPECT_TRUE(cluster.bootstrapped());
}

// The stores' logs have entries that older releases do not know.
TEST_F(RecoveryPlanTest, TheClustersVersionIsKept) {
  meta::v1::ClusterMeta cluster;
  cluster.set_cluster_version("0.6.0");
  Copy copy = MakeState(90, "copy");
  Put(copy, std::string(kClusterKey), cluster);
  copy.set_checksum(ChecksumOf(copy));
  Report(1, copy);
  view_.copy = copy;
  const auto from_copy = Get<meta::v1::ClusterMeta>(State(), std::string(kClusterKey));
  EXPECT_EQ(from_copy.cluster_version(), "0.6.0");
  UseDisk(copy);
  view_.copy.reset();
  const auto from_disk = Get<meta::v1::ClusterMeta>(State(), std::string(kClusterKey));
  EXPECT_EQ(from_disk.cluster_version(), "0.6.0");
}

// The leader would take a lower version for a full stop, and raise it above the running stores'.
TEST_F(RecoveryPlanTest, StoresOfTheFloorsReleaseKeepTheVersionThereAndOlderOnesAreRefused) {
  UseDisk(MakeState(100, "disk"));
  RefreshCopyRequest& report = Report(1, MakeState(90, "copy"));
  const auto version = [this] {
    return Get<meta::v1::ClusterMeta>(State(), std::string(kClusterKey)).cluster_version();
  };
  report.mutable_store()->set_git_hash("0.6.0");
  EXPECT_EQ(version(), "") << "it is a full stop";
  report.mutable_store()->set_git_hash("0.5.0");
  EXPECT_EQ(version(), "0.5.0");
  report.mutable_store()->set_git_hash("0.4.0");
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 1 runs release 0.4.0"));
}

TEST_F(RecoveryPlanTest, FormerIdsOfMembersNeverComeBack) {
  UseDisk(MakeState(100, "disk"));
  Report(1, MakeState(90, "copy"));
  ASSERT_EQ(Plan().given_up_size(), 1);
  EXPECT_EQ(Plan().given_up(0).name(), "pd-2");
  const meta::v1::Snapshot state = State();
  for (const uint64_t id : {1, 2, 3}) {
    EXPECT_TRUE(Has(state, RemovedMemberKey(id))) << id;
    EXPECT_FALSE(Has(state, MemberKey(id))) << id;
  }
  EXPECT_EQ(Get<membership::v1::Member>(state, RemovedMemberKey(2)).name(), "pd-2");
  EXPECT_EQ(Get<membership::v1::Member>(state, MemberKey(99)).name(), "pd-1");
}

TEST_F(RecoveryPlanTest, StoresThatACopyHasNotAreRegistered) {
  view_.copy = MakeState(90, "copy");
  Report(1, *view_.copy);
  Report(3, *view_.copy);
  const PlanResponse plan = Plan();
  EXPECT_EQ(plan.source(), PlanResponse::STORE);
  ASSERT_EQ(plan.stores_size(), 3);
  EXPECT_FALSE(plan.stores(1).has_reported());
  const meta::v1::Snapshot state = State();
  EXPECT_EQ(Get<metapb::Store>(state, StoreKey(2)).state(), metapb::Offline);
  EXPECT_EQ(Get<metapb::Store>(state, StoreKey(3)).address(), "store-3") << "PD forgot it";
}

TEST_F(RecoveryPlanTest, IsRefusedWhereAMajorityMayBeThere) {
  UseDisk(MakeState(100, "disk"));
  EXPECT_THAT(Plan().refusal(), HasSubstr("no store has reported"));
  EXPECT_TRUE(Plan().is_temporary());
  Report(1, MakeState(90, "copy")).set_leader_silent_ms(4000);
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 1 reached a leader of PD 4 s ago"));
  EXPECT_TRUE(Plan().is_temporary());
  view_.reports[0].request.set_leader_silent_ms(30'000);
  EXPECT_EQ(Plan().refusal(), "");
  view_.leader = "pd-2";
  EXPECT_THAT(Plan().refusal(), HasSubstr("PD has a leader, member pd-2"));
  EXPECT_TRUE(Plan().is_temporary()) << "it may have gone just now";
  view_.leader = "pd-1";
  EXPECT_FALSE(Plan().is_temporary());
}

// It may have lost this member only, and reach a majority of the others.
TEST_F(RecoveryPlanTest, AnOldReportDoesNotShowThatTheLeaderIsGone) {
  UseDisk(MakeState(100, "disk"));
  Report(1, MakeState(90, "copy")).set_leader_silent_ms(4000);
  view_.reports[0].age = std::chrono::seconds(300);
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 1 last reported 300 s ago"));
  EXPECT_TRUE(Plan().is_temporary());
  // Nor does one from the time right after the store's start.
  view_.reports[0].request.set_leader_silent_ms(-1);
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 1 last reported 300 s ago"));
  // Another store has no leader now. The first one may be lost.
  Report(2, MakeState(90, "copy")).set_leader_silent_ms(31'000);
  EXPECT_EQ(Plan().refusal(), "");
  ASSERT_EQ(Plan().notes_size(), 1);
  EXPECT_THAT(Plan().notes(0), HasSubstr("store 1 last reported 300 s ago. Such a store"));
  view_.reports[1].request.set_leader_silent_ms(29'000);
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 2 reached a leader of PD 29 s ago"));
}

// It is of another cluster for them.
TEST_F(RecoveryPlanTest, StoresThatStopAtAnUnusedMemberHaveReported) {
  view_.copy = MakeState(90, "copy");
  Report(1, *view_.copy);
  view_.reports[0].age = std::chrono::seconds(300);
  EXPECT_EQ(Plan().refusal(), "");
  EXPECT_EQ(Plan().notes_size(), 1);
  view_.reports[0].request.set_leader_silent_ms(4000);
  EXPECT_THAT(Plan().refusal(), HasSubstr("store 1 last reported 300 s ago"));
}

TEST_F(RecoveryPlanTest, TheLatestCopyIsWaitedFor) {
  UseDisk(MakeState(100, "disk"));
  Report(1, MakeState(101, "copy"));
  EXPECT_THAT(Plan().refusal(), HasSubstr("the copy of store 1 has not arrived"));
  view_.copy = MakeState(101, "copy");
  EXPECT_EQ(Plan().refusal(), "");
}

TEST_F(RecoveryPlanTest, StoresOfTwoClustersAreNotMixed) {
  view_.copy = MakeState(90, "copy");
  Report(1, *view_.copy);
  Report(2, *view_.copy).mutable_copy()->set_cluster_id(78);
  EXPECT_THAT(Plan().refusal(), HasSubstr("stores of two clusters have reported, 77 and 78"));
}

TEST_F(RecoveryPlanTest, WithoutACopyPeopleSayWhatItWas) {
  Copy none;
  none.set_cluster_id(kCluster);
  RefreshCopyRequest& report = Report(1, none);
  report.mutable_findings()->set_max_id(30);
  report.mutable_findings()->add_keyspaces(0);
  report.mutable_findings()->add_keyspaces(4);
  EXPECT_THAT(Plan().refusal(), HasSubstr("keyspaces 4 hold data and have no name"));
  keyspacepb::KeyspaceMeta& keyspace = *view_.request.add_keyspaces();
  keyspace.set_id(4);
  keyspace.set_name("orders");
  EXPECT_THAT(Plan().refusal(), HasSubstr("--timestamps-above"));
  view_.request.set_timestamp_floor_ms(kNowMs + 100);
  EXPECT_EQ(Plan().refusal(), "");
  EXPECT_EQ(Plan().limits().timestamp_ms(), kNowMs + 100 + kTimestampMarginMs);
  EXPECT_EQ(Plan().cluster_id(), kCluster);
  const meta::v1::Snapshot state = State();
  EXPECT_EQ(Get<keyspacepb::KeyspaceMeta>(state, KeyspaceKey(4)).name(), "orders");
  EXPECT_TRUE(Has(state, KeyspaceNameKey("orders")));
  EXPECT_EQ(Get<keyspacepb::KeyspaceMeta>(state, KeyspaceKey(0)).name(), "DEFAULT");
  EXPECT_EQ(Get<metapb::Store>(state, StoreKey(1)).address(), "store-1");
}

TEST_F(RecoveryPlanTest, NamesOfKeyspacesAreChecked) {
  Copy none;
  none.set_cluster_id(kCluster);
  Report(1, none);
  view_.request.set_timestamp_floor_ms(kNowMs);
  for (const uint32_t id : {4, 5}) {
    keyspacepb::KeyspaceMeta& keyspace = *view_.request.add_keyspaces();
    keyspace.set_id(id);
    keyspace.set_name("orders");
  }
  EXPECT_THAT(Plan().refusal(), HasSubstr("\"orders\" is given twice"));
  view_.request.mutable_keyspaces(1)->set_name("a b");
  EXPECT_NE(Plan().refusal(), "");
  view_.request.mutable_keyspaces(1)->set_name("b");
  EXPECT_EQ(Plan().refusal(), "");
}

TEST_F(RecoveryPlanTest, ItSaysWhenMoreClientsMayGetTheKeys) {
  using ::testing::Contains;
  Report(1, MakeState(90, "copy"));
  EXPECT_THAT(Plan().notes(), Contains(HasSubstr("will have all keys")));
  view_.copy = MakeState(90, "copy");
  EXPECT_EQ(Plan().notes_size(), 0);
  Put(*view_.copy, std::string(kRightsHeadKey), auth::v1::Head());
  EXPECT_THAT(Plan().notes(), Contains(HasSubstr("may be valid again")));
  view_.copy->add_omitted("rights");
  EXPECT_THAT(Plan().notes(), Contains(HasSubstr("will have all keys")));
}

}  // namespace
}  // namespace flotilla::pd
