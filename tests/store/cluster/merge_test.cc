// Two neighbours become one region, and whatever may come in between: replicas that are behind or
// away, a split of the target, a snapshot of what came of it.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Rows = std::map<std::string, std::string>;

constexpr int kKeys = 10;
constexpr int kSplitAt = 5;
constexpr RegionId kParent(StoreCluster::kFirstRegion);  // The right half keeps the id.

std::string Key(int i) { return "key" + std::to_string(i); }

StoreClusterOptions Options() {
  StoreClusterOptions options;
  options.seed = 11;
  options.stores = 4;
  options.host.raft_workers = 2;
  options.host.apply_workers = 2;
  options.host.min_truncated_entries = 1;
  options.peer.leader_missing_timeout = seconds(2);
  options.peer.merge_timeout = seconds(3);
  return options;
}

class MergeClusterTest : public ::testing::Test {
 protected:
  void SetUp() override {
    WriteAll("before");
    ASSERT_TRUE(cluster_.Split(Key(kSplitAt)));
    ASSERT_TRUE(cluster_.RunUntil([&] {
      const RegionViewPtr leader = cluster_.LeaderOf(Key(0));
      return leader != nullptr && (child_ = leader->region.id()) != kParent;
    }));
    // Followers are watched before a merge begins.
    ASSERT_TRUE(cluster_.RunUntil([&] { return IsOnAll(child_) && IsOnAll(kParent); }));
    cluster_.world().RunFor(seconds(2));
  }
  void TearDown() override {
    for (const std::string& violation : cluster_.violations().all()) ADD_FAILURE() << violation;
  }

  void WriteAll(const std::string& value) {
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Put(Key(i), value)) << i;
  }
  void ExpectAll(const std::string& value) {
    for (int i = 0; i < kKeys; ++i) EXPECT_EQ(cluster_.Get(Key(i)), value) << i;
  }
  RegionViewPtr On(int store, RegionId region) {
    return cluster_.IsUp(store) ? cluster_.store(store).index().Find(region) : nullptr;
  }
  bool IsOnAll(RegionId region) {
    return On(1, region) != nullptr && On(2, region) != nullptr && On(3, region) != nullptr;
  }
  // Null: nobody leads it.
  RegionViewPtr LeaderOf(RegionId region) {
    for (int store = 1; store <= cluster_.stores(); ++store) {
      const RegionViewPtr view = On(store, region);
      if (view != nullptr && view->peer->leader.load() == view->self.id()) return view;
    }
    return nullptr;
  }
  void Lead(RegionId region, int store) {
    const auto leads = [&] {
      const RegionViewPtr leader = LeaderOf(region);
      return leader != nullptr && leader->self.store_id() == static_cast<uint64_t>(store);
    };
    for (int i = 0; i < 10 && !leads(); ++i) {
      const RegionViewPtr leader = LeaderOf(region);
      if (leader != nullptr) {
        cluster_.store(static_cast<int>(leader->self.store_id()))
            .host()
            .TransferLeadership(region, PeerId(On(store, region)->self.id()), [](absl::Status) {});
      }
      cluster_.RunUntil(leads, seconds(3));
    }
    ASSERT_TRUE(leads());
    // The new leader has to hear of its followers.
    cluster_.world().RunFor(seconds(2));
  }
  // As PD does it: the source's leader is told.
  void Merge(RegionId source, RegionId target) {
    const RegionViewPtr from = LeaderOf(source);
    const RegionViewPtr into = LeaderOf(target);
    ASSERT_TRUE(from != nullptr && into != nullptr);
    pdpb::RegionHeartbeatResponse instruction;
    instruction.set_region_id(source.value());
    *instruction.mutable_region_epoch() = from->region.meta().region_epoch();
    *instruction.mutable_target_peer() = from->self;
    *instruction.mutable_merge()->mutable_target() = into->region.meta();
    cluster_.store(static_cast<int>(from->self.store_id()))
        .instructions()
        .OnInstruction(std::move(instruction));
  }
  bool IsMerging(RegionId region) {
    const RegionViewPtr leader = LeaderOf(region);
    return leader != nullptr && leader->region.merge().any();
  }
  // Everywhere, with nothing left of the source.
  bool IsMerged(RegionId source, RegionId target) {
    for (int store = 1; store <= 3; ++store) {
      const RegionViewPtr joined = On(store, target);
      if (joined == nullptr || joined->region.range() != KeyRange{} || IsLeft(store, source)) {
        return false;
      }
    }
    return true;
  }
  bool IsLeft(int store, RegionId region) {
    return On(store, region) != nullptr ||
           LoadRegionState(cluster_.engine(store), region)->has_value() ||
           *IsTakenIn(cluster_.engine(store), region, /*flushed=*/false);
  }
  bool RunUntilMerged(RegionId source, RegionId target) {
    return cluster_.RunUntil([&] { return IsMerged(source, target); });
  }
  // The source serves again, and the target is free.
  bool HasComeBack(RegionId source, RegionId target, uint64_t version) {
    const RegionViewPtr leader = LeaderOf(source);
    return leader != nullptr && leader->region.version() > version && !IsMerging(source) &&
           !IsMerging(target);
  }
  Rows RowsOn(int store) {
    Rows rows;
    const auto it = cluster_.engine(store).NewIterator(engine::ColumnFamily::kDefault, {});
    for (it->SeekToFirst(); it->Valid(); it->Next()) rows.emplace(it->key(), it->value());
    return rows;
  }
  void ExpectEqualRows() {
    EXPECT_TRUE(
        cluster_.RunUntil([&] { return RowsOn(1) == RowsOn(2) && RowsOn(2) == RowsOn(3); }));
    EXPECT_EQ(RowsOn(1).size(), static_cast<size_t>(kKeys));
  }
  // No message of the region reaches the store.
  void KeepFrom(int store, RegionId region) {
    cluster_.network().SetFilter([store, region](const net::Envelope& envelope) {
      return envelope.region_id != region || envelope.to_store != StoreId(store);
    });
  }
  void RestartAll() {
    for (int store = 1; store <= 3; ++store) {
      cluster_.Crash(store);
      cluster_.Restart(store);
    }
  }

  StoreCluster cluster_{Options()};
  RegionId child_;
};

TEST_F(MergeClusterTest, TheLeftNeighbourGoesIntoTheRightOne) {
  Merge(child_, kParent);
  ASSERT_TRUE(RunUntilMerged(child_, kParent));
  ExpectAll("before");
  WriteAll("after");
  ExpectAll("after");
  ExpectEqualRows();
  EXPECT_EQ(cluster_.pd().heartbeats[kParent.value()].region().start_key(), "");
  RestartAll();
  ExpectAll("after");
  EXPECT_TRUE(IsMerged(child_, kParent));
}

TEST_F(MergeClusterTest, TheRightNeighbourGoesIntoTheLeftOneWhereverTheyAreLed) {
  Lead(child_, 1);
  Lead(kParent, 2);
  Merge(kParent, child_);
  ASSERT_TRUE(RunUntilMerged(kParent, child_));
  WriteAll("after");
  ExpectAll("after");
  ExpectEqualRows();
  // What came of it is a region like any other.
  ASSERT_TRUE(cluster_.Split(Key(kSplitAt)));
  ASSERT_TRUE(cluster_.Split(Key(1)));
  ExpectAll("after");
}

// Found by flotilla-sim: the source stayed closed while the link between the two leaders was cut.
TEST_F(MergeClusterTest, TheTargetLearnsOfTheYieldFromAnyReplica) {
  Lead(child_, 1);
  Lead(kParent, 2);
  cluster_.network().SetFilter([](const net::Envelope& envelope) {
    return envelope.region_id != kParent || envelope.from_store != StoreId(1) ||
           envelope.context.empty();
  });
  Merge(child_, kParent);
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
}

TEST_F(MergeClusterTest, ItIsAMatterOfMillisecondsAndNobodyIsRefusedForGood) {
  const env::Instant start = cluster_.world().now();
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.Put(Key(0), "during"));
  EXPECT_LT(cluster_.world().now() - start, seconds(1));
  EXPECT_EQ(cluster_.Get(Key(0)), "during");
}

TEST_F(MergeClusterTest, AReplicaThatIsAwayKeepsItFromBeginning) {
  const uint64_t version = LeaderOf(child_)->region.version();
  Lead(child_, 1);
  Lead(kParent, 1);
  cluster_.Crash(3);
  cluster_.world().RunFor(seconds(8));
  Merge(child_, kParent);
  cluster_.world().RunFor(seconds(2));
  EXPECT_EQ(LeaderOf(child_)->region.version(), version);
  cluster_.Restart(3);
  cluster_.world().RunFor(seconds(2));
  Merge(child_, kParent);
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
}

// Found by flotilla-sim: a region that had just left a hung leader was stopped again by a merge.
TEST_F(MergeClusterTest, AStoreThatHasStalledKeepsItFromBeginningBeforePdKnows) {
  const auto hold_apply = [this](bool hold) {
    for (const char* stage : {"apply-0", "apply-1"}) cluster_.process(3).HoldStage(stage, hold);
  };
  const uint64_t version = LeaderOf(child_)->region.version();
  Lead(child_, 1);
  Lead(kParent, 1);
  hold_apply(true);
  WriteAll("during");
  cluster_.world().RunFor(milliseconds(2500));
  Merge(child_, kParent);
  cluster_.world().RunFor(seconds(1));
  EXPECT_EQ(LeaderOf(child_)->region.version(), version);
  hold_apply(false);
  cluster_.world().RunFor(seconds(2));
  Merge(child_, kParent);
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
}

// Found by flotilla-sim: a new leader waited the whole timeout for the store of its predecessor.
TEST_F(MergeClusterTest, AStoreThatStallsMeanwhileEndsItBeforeTheTimeout) {
  Lead(child_, 1);
  Lead(kParent, 1);
  const uint64_t version = LeaderOf(child_)->region.version();
  for (const char* stage : {"apply-0", "apply-1"}) cluster_.process(3).HoldStage(stage, true);
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return IsMerging(child_); }));
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasComeBack(child_, kParent, version + 1); },
                                milliseconds(2800)));
}

TEST_F(MergeClusterTest, AReplicaThatDiesMeanwhileEndsItAndTheSourceServesAgain) {
  Lead(child_, 1);
  Lead(kParent, 2);
  const uint64_t version = LeaderOf(child_)->region.version();
  KeepFrom(3, child_);
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return IsMerging(child_) && IsMerging(kParent); }));
  cluster_.Crash(3);
  cluster_.network().SetFilter(nullptr);
  ASSERT_TRUE(
      cluster_.RunUntil([&] { return HasComeBack(child_, kParent, version + 1); }, seconds(10)));
  ExpectAll("before");
  WriteAll("after");
  cluster_.Restart(3);
  ExpectEqualRows();
  ASSERT_TRUE(cluster_.Split(Key(7))) << "the target may change again";
}

TEST_F(MergeClusterTest, ATargetThatIsSplitMeanwhileIsNotMergedInto) {
  Lead(child_, 1);
  Lead(kParent, 1);
  const uint64_t version = LeaderOf(child_)->region.version();
  // The split is in the target's log first.
  cluster_.process(1).HoldStage("apply-1", true);
  kvrpcpb::SplitRegionRequest request;
  *request.mutable_context() = cluster_.ContextOf(*LeaderOf(kParent));
  request.add_split_keys(cluster_.RawKey(Key(7)));
  kvrpcpb::SplitRegionResponse response;
  cluster_.store(1).api().SplitRegion(request, &response, [](absl::Status) {});
  cluster_.world().RunFor(milliseconds(100));
  Merge(child_, kParent);
  cluster_.world().RunFor(milliseconds(100));
  cluster_.process(1).HoldStage("apply-1", false);
  ASSERT_TRUE(
      cluster_.RunUntil([&] { return HasComeBack(child_, kParent, version + 1); }, seconds(2)))
      << "without waiting for the end of its time";
  ASSERT_EQ(response.regions_size(), 2);
  ExpectAll("before");
  WriteAll("after");
  ExpectEqualRows();
}

TEST_F(MergeClusterTest, AFollowerOfTheTargetTakesTheSourceInLater) {
  Lead(child_, 1);
  Lead(kParent, 1);
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return IsMerging(kParent); }));
  KeepFrom(3, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return LeaderOf(kParent)->region.range() == KeyRange{}; }));
  WriteAll("after");
  cluster_.world().RunFor(seconds(10));
  EXPECT_NE(On(3, child_), nullptr) << "what others say of the source must not make it go";
  EXPECT_EQ(RowsOn(3).size(), static_cast<size_t>(kKeys));
  cluster_.Crash(3);
  cluster_.Restart(3);
  cluster_.world().RunFor(seconds(5));
  EXPECT_NE(On(3, child_), nullptr);
  cluster_.network().SetFilter(nullptr);
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
  ExpectEqualRows();
}

// The log that holds the merge is gone: the region comes as a whole.
TEST_F(MergeClusterTest, ASnapshotOfTheJoinedRegionTakesTheSourceIn) {
  Lead(child_, 1);
  Lead(kParent, 1);
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return IsMerging(kParent); }));
  KeepFrom(3, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return LeaderOf(kParent)->region.range() == KeyRange{}; }));
  WriteAll("after");
  for (int store = 1; store <= 2; ++store) {
    cluster_.FlushData(store);
    cluster_.store(store).host().TruncateLog(kParent, Index(UINT64_MAX));
  }
  cluster_.world().RunFor(seconds(1));
  cluster_.network().SetFilter(nullptr);
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
  ExpectEqualRows();
  RestartAll();
  EXPECT_TRUE(RunUntilMerged(child_, kParent));
  ExpectAll("after");
}

// The target leaves a store that has never heard of the merge. What is left there of the source has
// nobody to take it in.
TEST_F(MergeClusterTest, ASourceWithoutATargetGoesWithItsKeys) {
  Lead(child_, 1);
  Lead(kParent, 1);
  Merge(child_, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return IsMerging(kParent); }));
  KeepFrom(3, kParent);
  ASSERT_TRUE(cluster_.RunUntil([&] { return LeaderOf(kParent)->region.range() == KeyRange{}; }));
  pdpb::RegionHeartbeatResponse remove;
  remove.mutable_change_peer()->set_change_type(eraftpb::RemoveNode);
  *remove.mutable_change_peer()->mutable_peer() = On(3, kParent)->self;
  cluster_.Instruct(Key(0), remove);
  ASSERT_TRUE(
      cluster_.RunUntil([&] { return LeaderOf(kParent)->region.meta().peers_size() == 2; }));
  EXPECT_NE(On(3, child_), nullptr);
  cluster_.network().SetFilter(nullptr);
  EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.store(3).index().size() == 0; }));
  EXPECT_TRUE(cluster_.RunUntil([&] { return RowsOn(3).empty(); }));
  EXPECT_FALSE(IsLeft(3, child_));
  ExpectAll("before");
}

TEST_F(MergeClusterTest, TwoThatWantEachOtherBothComeBack) {
  const uint64_t left = LeaderOf(child_)->region.version();
  const uint64_t right = LeaderOf(kParent)->region.version();
  Merge(child_, kParent);
  Merge(kParent, child_);
  ASSERT_TRUE(cluster_.RunUntil(
      [&] {
        return LeaderOf(kParent)->region.range() == KeyRange{} ||
               (HasComeBack(child_, kParent, left) && HasComeBack(kParent, child_, right));
      },
      seconds(10)));
  ExpectAll("before");
  WriteAll("after");
  ExpectEqualRows();
}

}  // namespace
}  // namespace flotilla::store
