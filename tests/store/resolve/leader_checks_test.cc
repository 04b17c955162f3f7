#include "store/resolve/leader_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using txnpb::CheckLeadersRequest;
using txnpb::CheckLeadersResponse;

// A follower in term 5, which has applied index 7.
class LeaderChecksTest : public ::testing::Test {
 protected:
  static RegionViewPtr MakeView() {
    metapb::Region meta;
    meta.set_id(1);
    meta.add_peers()->set_id(2);
    const auto peer = std::make_shared<PublishedPeer>();
    peer->term = 5;
    peer->log.applied = 7;
    return std::make_shared<const RegionView>(RegionView{Region(meta), meta.peers(0), peer});
  }
  // It carries the previous round's timestamp. The region joins with the first one.
  static CheckLeadersRequest Round(txn::Timestamp previous, txn::Timestamp round) {
    CheckLeadersRequest request;
    request.mutable_quiet()->set_from_store_id(9);
    request.mutable_quiet()->set_previous_round(previous);
    request.mutable_quiet()->set_round(round);
    request.mutable_quiet()->set_safe_ts(previous);
    if (previous != 0) return request;
    CheckLeadersRequest::Leader& leader = *request.add_leaders();
    leader.set_region_id(1);
    leader.set_term(5);
    leader.set_applied_index(7);
    leader.set_is_quiet(true);
    return request;
  }

  void SetUp() override {
    index_.Put({view_});
    ASSERT_TRUE(Ask(Round(0, 100)).has_roster());
  }
  CheckLeadersResponse Ask(const CheckLeadersRequest& request) {
    CheckLeadersResponse response;
    checks_.Answer(request, response);
    return response;
  }
  void BeginNewTerm() {
    ++view_->peer->term;
    index_.NoteChange(RegionId(1));
  }

  const RegionViewPtr view_ = MakeView();
  RegionIndex index_;
  ReplicaMarks marks_;
  LeaderChecks checks_{&index_, &marks_};
};

TEST_F(LeaderChecksTest, ARegionThatLeavesKeepsItsTimestampAndGetsNoLaterOne) {
  EXPECT_THAT(Ask(Round(100, 200)).disturbed(), IsEmpty());
  EXPECT_EQ(marks_.SafeTs(*view_), 100u);
  CheckLeadersRequest leave = Round(200, 300);
  leave.mutable_quiet()->add_left(1);
  EXPECT_TRUE(Ask(leave).has_roster());
  EXPECT_EQ(marks_.SafeTs(*view_), 100u);
}

// The request that was lost may have said that the region has left.
TEST_F(LeaderChecksTest, ARosterThatHasMissedARequestGetsNoTimestamp) {
  EXPECT_FALSE(Ask(Round(200, 300)).has_roster());
  EXPECT_EQ(marks_.SafeTs(*view_), 0u);
}

TEST_F(LeaderChecksTest, TheLowestTimestampFollowsSharingLeavingAndNewReplicas) {
  const KeyCodec codec(ApiVersion::kV2);
  const auto lowest = [&] { return marks_.Lowest(index_, codec); };
  EXPECT_EQ(lowest(), 0u);
  Ask(Round(100, 200));
  EXPECT_EQ(lowest(), 100u);
  Ask(Round(200, 300));
  EXPECT_EQ(lowest(), 200u);
  CheckLeadersRequest leave = Round(300, 400);
  leave.mutable_quiet()->add_left(1);
  Ask(leave);
  EXPECT_EQ(lowest(), 200u);
  marks_.Reach(*view_, {.safe_ts = 350, .index = 7});
  EXPECT_EQ(lowest(), 350u);
  marks_.Share(*view_, 7, std::make_shared<SharedSafeTs>(500));
  EXPECT_EQ(lowest(), 500u);
  metapb::Region split = view_->region.meta();
  split.mutable_region_epoch()->set_version(2);
  index_.Put(
      {std::make_shared<const RegionView>(RegionView{Region(split), view_->self, view_->peer})});
  EXPECT_EQ(lowest(), 0u);
  index_.Remove(RegionId(1));
  EXPECT_EQ(lowest(), txn::kMaxTimestamp);
}

TEST_F(LeaderChecksTest, ARepeatedRequestDoesNotSwallowADisturbance) {
  BeginNewTerm();
  EXPECT_FALSE(Ask(Round(0, 100)).has_roster());
  EXPECT_THAT(Ask(Round(100, 200)).disturbed(), ElementsAre(1));
}

TEST_F(LeaderChecksTest, ForgetsAReplicaThatIsRemovedAndARosterThatIsNotContinued) {
  Ask(Round(100, 200));
  index_.Remove(RegionId(1));
  for (int round = 0; round < 100; ++round) checks_.Tidy();
  EXPECT_EQ(marks_.SafeTs(*view_), 0u);
  EXPECT_FALSE(Ask(Round(200, 300)).has_roster());
}

}  // namespace
}  // namespace flotilla::store
