// When a group rests and on whom it counts: the keeper with its worker's book of pulses.
#include "common/multiraft/hibernation_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace flotilla::multiraft {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr PeerId kSelf(1);
constexpr PeerId kOther(2);
constexpr PeerId kLearner(3);
const PulseBook::Worker kWorker2{StoreId(2), 20};
const PulseBook::Worker kWorker3{StoreId(3), 30};
raft::ConfState Members(std::vector<PeerId> voters, std::vector<PeerId> learners = {}) {
  raft::ConfState members;
  members.voters = std::move(voters);
  members.learners = std::move(learners);
  return members;
}

void Tick(PulseBook& book, int ticks) {
  for (int i = 0; i < ticks; ++i) book.Tick();
}

TEST(PulseBookTest, PulsesLeaveForEachStoreThatAGroupCountsOnOnceInAnInterval) {
  PulseBook book(7, 3);
  book.Tick();
  EXPECT_THAT(book.Due(), IsEmpty());
  book.CountOn(kWorker3);
  book.CountOn(kWorker2);
  book.CountOn({StoreId(2), 21});
  book.CountOn(kWorker2);
  EXPECT_THAT(book.Due(), IsEmpty());
  Tick(book, 2);
  EXPECT_THAT(book.Due(), ElementsAre(StoreId(2), StoreId(3)));
  book.Tick();
  EXPECT_THAT(book.Due(), IsEmpty());
  book.LetGo(kWorker3);
  book.LetGo(kWorker2);
  Tick(book, 2);
  EXPECT_THAT(book.Due(), ElementsAre(StoreId(2))) << "some still count on it";
}

class HibernationKeeperTest : public ::testing::Test {
 protected:
  PulseBook book_{7, 3};
  HibernationKeeper keeper_{&book_};
};

TEST_F(HibernationKeeperTest, QuietIsCountedAnewAfterEachUse) {
  EXPECT_FALSE(keeper_.OnQuietTick(3));
  EXPECT_FALSE(keeper_.OnQuietTick(3));
  keeper_.OnBusy();
  EXPECT_FALSE(keeper_.OnQuietTick(3));
  EXPECT_FALSE(keeper_.OnQuietTick(3));
  EXPECT_TRUE(keeper_.OnQuietTick(3));
  EXPECT_TRUE(keeper_.OnQuietTick(3));
}

TEST_F(HibernationKeeperTest, AGroupIsQuietForAsLongAsItWasInUse) {
  constexpr uint32_t kMin = 3;
  constexpr uint32_t kMax = 100;
  EXPECT_EQ(keeper_.QuietNeeded(kMin, kMax), kMin) << "it has not been used";
  Tick(book_, 1000);
  keeper_.OnUse(kMax);
  EXPECT_EQ(keeper_.QuietNeeded(kMin, kMax), kMin) << "it was used once";
  Tick(book_, 20);
  keeper_.OnUse(kMax);
  EXPECT_EQ(keeper_.QuietNeeded(kMin, kMax), 20u);
  Tick(book_, 90);
  keeper_.OnUse(kMax);
  EXPECT_EQ(keeper_.QuietNeeded(kMin, kMax), kMax);
  Tick(book_, 101);
  keeper_.OnUse(kMax);
  EXPECT_EQ(keeper_.QuietNeeded(kMin, kMax), kMin) << "what was so long ago is forgotten";
}

TEST_F(HibernationKeeperTest, ALeaderHibernatesWhenAllMembersHaveAgreedLearnersToo) {
  keeper_.Offer(Index(9), 4);
  EXPECT_TRUE(keeper_.Offers(Index(9)));
  EXPECT_FALSE(keeper_.Offers(Index(10)));
  keeper_.OnAgreed(kOther, kWorker2, 5);
  EXPECT_FALSE(keeper_.AllAgree(Members({kSelf, kOther}, {kLearner}), kSelf));
  keeper_.OnAgreed(kLearner, kWorker3, 5);
  EXPECT_TRUE(keeper_.AllAgree(Members({kSelf, kOther}, {kLearner}), kSelf));
}

TEST_F(HibernationKeeperTest, AnAnswerFromBeforeTheOfferDoesNotCount) {
  keeper_.Offer(Index(9), 4);
  keeper_.OnAgreed(kOther, kWorker2, 4);
  EXPECT_FALSE(keeper_.AllAgree(Members({kSelf, kOther}), kSelf));
}

TEST_F(HibernationKeeperTest, AUseTakesOfferAndAgreementsBack) {
  keeper_.Offer(Index(9), 4);
  keeper_.OnAgreed(kOther, kWorker2, 5);
  keeper_.OnBusy();
  EXPECT_FALSE(keeper_.Offers(Index(9)));
  EXPECT_FALSE(keeper_.AllAgree(Members({kSelf, kOther}), kSelf));
  keeper_.OnAgreed(kOther, kWorker2, 6);
  EXPECT_FALSE(keeper_.AllAgree(Members({kSelf, kOther}), kSelf)) << "nothing is offered";
}

// Heartbeats that were under way when the last member agreed still offer it.
TEST_F(HibernationKeeperTest, AnOfferStandsUntilHibernationEnds) {
  keeper_.Offer(Index(9), 4);
  keeper_.OnAgreed(kOther, kWorker2, 5);
  keeper_.BeginAsLeader(100);
  EXPECT_TRUE(keeper_.Offers(Index(9)));
  keeper_.End();
  EXPECT_FALSE(keeper_.Offers(Index(9)));
}

TEST_F(HibernationKeeperTest, SilenceIsTheLongestSinceHibernationBegan) {
  // Another group counts on the worker already, which has not been heard of for long.
  book_.CountOn(kWorker2);
  Tick(book_, 50);
  keeper_.Offer(Index(9), 4);
  keeper_.OnAgreed(kOther, kWorker2, 5);
  keeper_.OnAgreed(kLearner, kWorker3, 5);
  keeper_.BeginAsLeader(100);
  EXPECT_EQ(keeper_.Silence(), 0u);
  Tick(book_, 4);
  EXPECT_EQ(keeper_.Silence(), 4u);
  book_.OnPulse(kWorker2);
  EXPECT_EQ(keeper_.Silence(), 4u);
  book_.OnPulse(kWorker3);
  EXPECT_EQ(keeper_.Silence(), 0u);
}

TEST_F(HibernationKeeperTest, ARestartedStoreIsAnotherOne) {
  keeper_.BeginAsFollower(kOther, kWorker2, 100);
  Tick(book_, 10);
  book_.OnPulse({kWorker2.store, kWorker2.id + 1});
  EXPECT_EQ(keeper_.Silence(), 10u);
}

// Else a follower would count ticks twice, and vote while a lease holds.
TEST_F(HibernationKeeperTest, SilenceBeginsAnewWithEachHibernation) {
  keeper_.BeginAsFollower(kOther, kWorker2, 100);
  Tick(book_, 9);
  keeper_.End();
  keeper_.BeginAsFollower(kOther, kWorker2, 100);
  EXPECT_EQ(keeper_.Silence(), 0u);
}

TEST_F(HibernationKeeperTest, HibernationEndsAfterItsTime) {
  keeper_.BeginAsFollower(kOther, kWorker2, 5);
  Tick(book_, 4);
  EXPECT_FALSE(keeper_.IsOver());
  book_.Tick();
  EXPECT_TRUE(keeper_.IsOver());
}

TEST_F(HibernationKeeperTest, WhoGoesLetsGo) {
  {
    HibernationKeeper gone(&book_);
    gone.BeginAsFollower(kOther, kWorker2, 100);
    Tick(book_, 3);
    EXPECT_THAT(book_.Due(), ElementsAre(kWorker2.store));
  }
  EXPECT_THAT(book_.Due(), IsEmpty());
}

}  // namespace
}  // namespace flotilla::multiraft
