// When stores forget their removed peers.
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

class TombstoneTest : public TxnClusterTest {
 protected:
  static constexpr std::chrono::seconds kInterval{2};

  void Adjust(Plan& plan) override { plan.store.core.tombstone_interval = kInterval; }
  size_t TombstonesOn(size_t store) { return node(store).core().manager().tombstone_count(); }
  size_t LogsOn(size_t store) { return node(store).disk().log.engine().LoadAll().value().size(); }
  void SplitAndMerge() {
    Split(Key("x"));
    BeginMerge(Key("x"), right_);
    ASSERT_TRUE(RunUntil([&] { return TombstonesOn(0) && TombstonesOn(1) && TombstonesOn(2); }));
  }
};

TEST_F(TombstoneTest, MergesLeaveNothingBehind) {
  const size_t logs = LogsOn(0);
  for (int i = 0; i < 3; ++i) {
    SplitAndMerge();
    ASSERT_TRUE(RunUntil([&] { return TombstonesOn(0) + TombstonesOn(1) + TombstonesOn(2) == 0; }));
  }
  RunFor(kInterval);
  Kill(node(0));
  Restart(node(0));
  EXPECT_EQ(TombstonesOn(0), 0u);
  EXPECT_EQ(LogsOn(0), logs);
  Put(right_, "v");
}

TEST_F(TombstoneTest, TheyStayWhileAStoreCannotBeAsked) {
  SplitAndMerge();
  cluster_->Cut(node(0).host(), node(2).host());
  RunFor(15 * kInterval);
  EXPECT_EQ(TombstonesOn(0), 1u);
  cluster_->HealLinks();
  EXPECT_TRUE(RunUntil([&] { return TombstonesOn(0) == 0; }));
}

TEST_F(TombstoneTest, TheyStayWhileAReplicaHasNotAppliedTheRemoval) {
  const store::RegionViewPtr view = ViewOn(node(0), left_);
  google::protobuf::RepeatedPtrField<tombstone::v1::Tombstone> tombstones;
  const auto add = [&](uint64_t peer, uint64_t region, uint64_t later_version,
                       uint64_t later_conf) {
    tombstone::v1::Tombstone& one = *tombstones.Add();
    one.set_peer_id(peer);
    *one.mutable_region() = view->region.meta();
    one.mutable_region()->set_id(region);
    metapb::RegionEpoch& epoch = *one.mutable_region()->mutable_region_epoch();
    epoch.set_version(epoch.version() + later_version);
    epoch.set_conf_ver(epoch.conf_ver() + later_conf);
  };
  const uint64_t own = view->region.id().value();
  const uint64_t member = view->region.meta().peers(1).id();
  add(member, own, 0, 0);
  // The replica may yet learn of these two, from a change of members and from a split.
  add(9001, own, 0, 1);
  add(9002, 9000, 1, 0);
  // It is past these two.
  add(9003, own, 0, 0);
  add(9004, 9000, 0, 1);
  EXPECT_THAT(store::FindNeededPeers(tombstones, node(0).core().index()),
              ::testing::ElementsAre(member, 9001, 9002));
}

}  // namespace
}  // namespace flotilla::sim
