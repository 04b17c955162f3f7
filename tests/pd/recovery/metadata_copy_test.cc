#include "pd/recovery/metadata_copy.h"

#include <gtest/gtest.h>

#include <string_view>

#include "pd/meta/member_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/recovery/recovered_state.h"
#include "tests/pd/etcd_fixture.h"

namespace flotilla::pd {
namespace {

using pdrecovery::v1::Copy;

class CopySourceTest : public LeaderFixture {
 protected:
  Copy Ask(uint64_t checksum) {
    const auto copy = source_.ChangesSince(checksum, store_.reader(), *leadership_.Current());
    EXPECT_TRUE(copy.ok()) << copy.status();
    return copy.value_or(Copy());
  }
  void Apply(const meta::v1::Command& command) { ASSERT_TRUE(store_.Apply(command).ok()); }
  static bool Has(const Copy& copy, std::string_view key) {
    for (const auto& pair : copy.pairs()) {
      if (pair.key() == key) return true;
    }
    return false;
  }

  CopySource source_{&clock_};
};

TEST_F(CopySourceTest, TheMetadataAreReadOnlyAfterAChange) {
  Bootstrap();
  const Copy first = Ask(0);
  EXPECT_TRUE(Has(first, StoreKey(1)));
  // What is written past the commands is found only by reading all metadata.
  const auto batch = store_.engine().NewBatch();
  batch->Put(engine::ColumnFamily::kMeta, OptionKey("planted"), "");
  ASSERT_TRUE(store_.engine().Write(*batch).ok());
  meta::v1::Command routine;
  routine.mutable_reserve_ids()->set_count(5000);
  Apply(routine);
  clock_.Advance(CopySource::kInterval);
  const Copy second = Ask(first.checksum());
  EXPECT_EQ(second.checksum(), first.checksum());
  EXPECT_EQ(second.pairs_size(), 0);
  EXPECT_EQ(second.position().index(), store_.index().value()) << "as of now";
  EXPECT_GE(second.limits().next_id(), first.limits().next_id() + 5000);

  meta::v1::Command change;
  (*change.mutable_set_options()->mutable_values())["real"] = "1";
  Apply(change);
  EXPECT_EQ(Ask(first.checksum()).pairs_size(), 0) << "at most once in the interval";
  clock_.Advance(CopySource::kInterval);
  const Copy third = Ask(first.checksum());
  EXPECT_TRUE(Has(third, OptionKey("real")));
  EXPECT_TRUE(Has(third, OptionKey("planted")));
}

TEST_F(CopySourceTest, SchedulesOfBackupsSurviveTheLossOfAllDisks) {
  Bootstrap();
  const uint64_t checksum = Ask(0).checksum();
  meta::v1::Command command;
  command.mutable_change_backup_jobs()->mutable_set_schedule()->set_name("daily");
  Apply(command);
  clock_.Advance(CopySource::kInterval);
  pdrecovery::v1::Order order;
  *order.mutable_copy() = Ask(checksum);
  const meta::v1::Snapshot state = MakeRecoveredState(order, {}, {}, {});
  backup::v1::Jobs jobs;
  for (const auto& pair : state.pairs()) {
    if (pair.key() != kBackupJobsKey) continue;
    ASSERT_TRUE(jobs.ParseFromString(pair.value()));
  }
  ASSERT_EQ(jobs.schedules_size(), 1);
  EXPECT_EQ(jobs.schedules(0).schedule().name(), "daily");
}

TEST_F(CopySourceTest, EachKindOfChangeIsNoticed) {
  Bootstrap();
  uint64_t checksum = Ask(0).checksum();
  const auto expect_news = [&](std::string_view what) {
    clock_.Advance(CopySource::kInterval);
    const Copy copy = Ask(checksum);
    EXPECT_GT(copy.pairs_size(), 0) << what;
    checksum = copy.checksum();
  };
  AddStore(7);
  expect_news("a store");
  ASSERT_TRUE(store_.Apply(MakeAddition({"b", "b:1", PeerId(2), "9.9.9"})).ok());
  expect_news("a member of PD");
  meta::v1::Command keyspace;
  keyspace.mutable_create_keyspace()->set_name("a");
  Apply(keyspace);
  expect_news("a keyspace");
  // A routine command that an operator caused leaves an entry in the audit log.
  meta::v1::Command audited;
  audited.mutable_reserve_ids()->set_count(1);
  audited.mutable_audit()->set_action("x");
  Apply(audited);
  expect_news("an entry of the audit log");
  // Another leader may have changed anything.
  StepDown();
  BecomeLeader(Term(6));
  EXPECT_EQ(Ask(checksum).pairs_size(), 0);
}

TEST_F(CopySourceTest, LeasesAndTheSuspensionOfGcSurviveARecoveryButTheHistoryDoesNot) {
  Apply(FromText<meta::v1::Command>("etcd {grant {TTL:60 ID:7}}"));
  Apply(FromText<meta::v1::Command>(
      "etcd {txn {success {request_put {key:'/tidb/server/info/a' lease:7}}}}"));
  pdrecovery::v1::Order order;
  *order.mutable_copy() = Ask(0);
  *order.mutable_limits() = order.copy().limits();
  order.set_recovered_at_ms(1000);
  EXPECT_FALSE(Has(order.copy(), EtcdChangeKey(1)));
  raft::Snapshot snapshot;
  snapshot.data = Bytes(MakeRecoveredState(order, {}, {}, {}).SerializeAsString());
  ASSERT_TRUE(MetaStateMachine(&store_.engine(), {}).InstallSnapshot(snapshot).status.ok());

  EXPECT_NE(MustRead(store_.reader().Gc()).tidb_since_ms(), 0);
  EXPECT_EQ(EtcdTotalsOf(store_.reader()).leases(), 1);
  EXPECT_EQ(EtcdTotalsOf(store_.reader()).compact_revision(),
            SeenRevision(order.limits().etcd_revision()));
  EXPECT_EQ(CountTidbServers(store_.reader()), 1u);
  Apply(FromText<meta::v1::Command>("etcd {revoke:7}"));
  EXPECT_EQ(CountTidbServers(store_.reader()), 0u);
  EXPECT_EQ(MustRead(store_.reader().EtcdChanges(0)).size(), 1u);
}

}  // namespace
}  // namespace flotilla::pd
