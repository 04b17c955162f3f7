#include "store/region/leader_watch.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace flotilla::store {
namespace {

class LeaderWatchTest : public ::testing::Test {
 protected:
  std::shared_ptr<PublishedPeer> Add(uint64_t id, bool is_led) {
    metapb::Region meta;
    meta.set_id(id);
    meta.set_start_key(std::to_string(id));
    meta.set_end_key(std::to_string(id) + "z");
    meta.add_peers()->set_id(id);
    const auto peer = std::make_shared<PublishedPeer>();
    peer->leader = is_led ? id : 99;
    index_.Put({std::make_shared<const RegionView>(RegionView{Region(meta), meta.peers(0), peer})});
    return peer;
  }
  static std::string Taken(LeaderWatch& watch) {
    std::string text;
    for (const auto& [id, view] : watch.Take())
      text += (view == nullptr ? "-" : "+") + std::to_string(id.value());
    return text;
  }

  RegionIndex index_;
  const std::shared_ptr<PublishedPeer> leader_ = Add(1, true);
  const std::shared_ptr<PublishedPeer> follower_ = Add(2, false);
  LeaderWatch views_{&index_, LeaderWatch::Interest::kViews};
  LeaderWatch writes_{&index_, LeaderWatch::Interest::kViewsAndWrites};
};

TEST_F(LeaderWatchTest, GivesEachLeaderOnceAndThenWhatComesAndGoes) {
  EXPECT_EQ(Taken(views_), "+1");
  EXPECT_EQ(Taken(views_), "");
  Add(3, true);
  index_.Remove(RegionId(1));
  index_.Remove(RegionId(2));
  EXPECT_EQ(Taken(views_), "-1+3");
  views_.LookAgain(RegionId(3));
  EXPECT_EQ(Taken(views_), "+3");
  EXPECT_EQ(Taken(writes_), "+3");
}

TEST_F(LeaderWatchTest, WritesOfLeadersReachTheWatchesThatWantThem) {
  Taken(views_);
  Taken(writes_);
  for (int round = 0; round < 2; ++round) {
    leader_->traffic.CountWritten(1, 1);
    follower_->traffic.CountWritten(1, 1);
    EXPECT_EQ(Taken(views_), "");
    EXPECT_EQ(Taken(writes_), "+1");
  }
  follower_->leader = 2;
  index_.NoteChange(RegionId(2));
  EXPECT_EQ(Taken(writes_), "+2");
  follower_->traffic.CountWritten(1, 1);
  EXPECT_EQ(Taken(writes_), "+2");
}

TEST_F(LeaderWatchTest, AWriteIsNotLostWhileTheEndOfALeadershipIsNotYetNoted) {
  Taken(writes_);
  leader_->BeginApplying(1);
  leader_->leader = 0;
  EXPECT_EQ(Taken(writes_), "-1");
}

TEST_F(LeaderWatchTest, AListThatOverflowsLosesNoChange) {
  Taken(views_);
  index_.Remove(RegionId(1));
  Add(3, true);
  for (uint64_t id = 0; id <= RegionChanges::kMaxListed; ++id) views_.LookAgain(RegionId(10 + id));
  EXPECT_EQ(Taken(views_), "-1+3");
}

}  // namespace
}  // namespace flotilla::store
