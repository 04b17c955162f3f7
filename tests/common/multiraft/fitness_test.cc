#include "common/multiraft/fitness.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::multiraft {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// This host is store 1 of six, and each peer has the id of its store.
class FitnessTest : public ::testing::Test {
 protected:
  FitnessTest() {
    handicap_.election_timeout_ms = 1000;
    for (uint64_t id = 2; id <= 6; ++id) Of(id).reaches_pd = true;
  }
  Handicap::Partner& Of(uint64_t id) { return handicap_.partners[StoreId(id)]; }
  liveness::v1::Link& AddBadLink(uint64_t from, uint64_t to) {
    liveness::v1::Link& link = Of(from).bad_links.emplace_back();
    link.set_to(to);
    return link;
  }
  std::vector<uint64_t> SuccessorsAmong(std::initializer_list<uint64_t> voters) const {
    raft::ConfState conf;
    for (const uint64_t id : voters) conf.voters.emplace_back(id);
    const auto store_of = [](PeerId peer) { return StoreId(peer.value()); };
    std::vector<uint64_t> ids;
    if (const auto unfit = FindUnfitness(handicap_, conf, store_of, /*patience_ms=*/2000)) {
      for (const PeerId peer : unfit->successors) ids.push_back(peer.value());
    }
    return ids;
  }

  Handicap handicap_;
};

TEST_F(FitnessTest, OnlyTheLinksAmongTheGroupsVotersCount) {
  // Stores 1, 4, 5 and 6 are in one zone, so most links of the stores 2 and 3 are blocked.
  for (const uint64_t outside : {2, 3}) {
    Of(outside).blocked_ms = 2100;
    for (const uint64_t inside : {1, 4, 5, 6}) AddBadLink(outside, inside).set_blocked_ms(2100);
  }
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(2, 3));
  EXPECT_THAT(SuccessorsAmong({1, 2, 4}), IsEmpty());
  AddBadLink(2, 3).set_blocked_ms(1000);
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(3));
  AddBadLink(3, 2).set_blocked_ms(1000);
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), IsEmpty());
}

TEST_F(FitnessTest, AStalledHostNeedsAQuorumThatIsClearlyBetterOff) {
  handicap_.stall = "its log does not sync";
  handicap_.stall_ms = 1000;
  Of(3).stall_ms = 250;
  Of(4).stall_ms = 300;
  Of(5).has_synced = false;
  handicap_.partners.erase(StoreId(6));
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(2, 3));
  for (const uint64_t unfit : {4, 5, 6}) EXPECT_THAT(SuccessorsAmong({1, 2, unfit}), IsEmpty());
}

TEST_F(FitnessTest, LateLinksOfSuccessorsMatterOnlyToACongestedHost) {
  Of(2).congestion_ms = Of(3).congestion_ms = 400;
  Of(4).blocked_ms = 2100;
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(2, 3));
  EXPECT_THAT(SuccessorsAmong({1, 2, 4}), ElementsAre(2, 4));
  EXPECT_THAT(SuccessorsAmong({1, 2, 5}), IsEmpty());
  AddBadLink(2, 3).set_delay_ms(200);
  AddBadLink(3, 2).set_delay_ms(200);
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), IsEmpty());
  handicap_.stall = "it applies no entries";
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(2, 3));
}

TEST_F(FitnessTest, AHostWithoutPdNeedsSuccessorsWithIt) {
  handicap_.without_pd_ms = 3000;
  Of(4).reaches_pd = false;
  EXPECT_THAT(SuccessorsAmong({1, 2, 3}), ElementsAre(2, 3));
  EXPECT_THAT(SuccessorsAmong({1, 2, 4}), IsEmpty());
}

}  // namespace
}  // namespace flotilla::multiraft
