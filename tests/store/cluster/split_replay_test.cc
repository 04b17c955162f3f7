// After a crash, a split's child has its log but no state, until its parent has replayed the split.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "store/region/message_context.h"
#include "tests/common/tls/log_lines.h"
#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

// The right piece keeps the parent's id.
constexpr char kChildKey[] = "a";
constexpr char kParentKey[] = "z";
constexpr uint64_t kLater = 1000;
constexpr char kWarning[] = "has its log but not its data";

StoreClusterOptions OneEntryAtATime() {
  StoreClusterOptions options;
  options.seed = 14;
  options.host.max_unapplied_bytes = 1;
  return options;
}

class SplitReplayTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(cluster_.Put(kChildKey, "before"));
    ASSERT_TRUE(cluster_.Split("m"));
    ASSERT_TRUE(cluster_.Put(kChildKey, "after"));
    ASSERT_TRUE(cluster_.RunUntil([&] { return HasLastWrite(); }));
    parent_ = cluster_.ViewOn(3, kParentKey);
    child_ = cluster_.ViewOn(3, kChildKey);
    cluster_.Crash(3);
  }
  void TearDown() override {
    for (const std::string& violation : cluster_.violations().all()) ADD_FAILURE() << violation;
  }

  bool HasLastWrite() {
    const auto value = cluster_.engine(3).Get(engine::ColumnFamily::kDefault,
                                              cluster_.codec().Encode(cluster_.RawKey(kChildKey)));
    return value->value_or("").find("after") != std::string::npos;
  }
  // Store 3 receives it from a peer with a later configuration.
  void Deliver(const RegionView& view, uint64_t to, const MessageContext& context) {
    const PeerIdentity from{view.region.id(), PeerId(kLater + 1), StoreId(1)};
    const net::Epoch epoch{.conf_ver = kLater, .version = kLater};
    cluster_.store(3).manager().OnEnvelope(MakeWord(from, PeerId(to), StoreId(3), epoch, context));
  }
  void ExpectThatTheChildOutlivesItsParent(uint64_t to, const MessageContext& removal) {
    cluster_.Restart(3);
    Deliver(*parent_, to, removal);
    cluster_.world().RunFor(std::chrono::seconds(5));
    // The sender repeats it.
    Deliver(*parent_, to, removal);
    EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.ViewOn(3, kParentKey) == nullptr; }));
    EXPECT_NE(cluster_.ViewOn(3, kChildKey), nullptr);
    EXPECT_TRUE(HasLastWrite());
    EXPECT_EQ(log_.Count(kWarning), 0);
  }

  LogLines log_;
  StoreCluster cluster_{OneEntryAtATime()};
  RegionViewPtr parent_;
  RegionViewPtr child_;
};

TEST_F(SplitReplayTest, AParentThatIsReplacedReplaysItsSplitFirst) {
  ExpectThatTheChildOutlivesItsParent(kLater, RangeHint{parent_->region.range()});
}

TEST_F(SplitReplayTest, AParentThatIsRemovedReplaysItsSplitFirst) {
  metapb::Region later = parent_->region.meta();
  later.mutable_region_epoch()->set_conf_ver(kLater);
  later.mutable_peers()->RemoveLast();
  const uint64_t self = parent_->self.id();
  ExpectThatTheChildOutlivesItsParent(self, RemovedNotice{later, PeerId(self)});
}

// A data directory may have the log of a child whose parent was removed before its replay.
TEST_F(SplitReplayTest, AMessageCreatesNoPeerOverALogWithoutAState) {
  raftlog::LogChange removal;
  removal.region_id = parent_->region.id();
  removal.clear = true;
  removal.records.emplace_back(
      kTombstoneRecord, EncodeRegionState({RegionState::Kind::kTombstone,
                                           PeerId(parent_->self.id()), parent_->region.meta()}));
  raftlog::LogBatch batch;
  batch.changes.push_back(std::move(removal));
  ASSERT_TRUE(cluster_.log_engine(3).Write(batch).ok());
  cluster_.Restart(3);
  ASSERT_EQ(cluster_.store(3).index().size(), 0u);

  for (int i = 0; i < 3; ++i) Deliver(*child_, kLater, RangeHint{child_->region.range()});
  cluster_.world().RunFor(std::chrono::seconds(5));
  EXPECT_EQ(cluster_.store(3).index().size(), 0u);
  EXPECT_EQ(cluster_.Get(kChildKey), "after");
  EXPECT_EQ(log_.Count(kWarning), 1);
}

}  // namespace
}  // namespace flotilla::store
