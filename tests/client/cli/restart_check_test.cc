#include "client/toolkit/restart_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class StoreStopCheckTest : public ::testing::Test {
 protected:
  StoreStopCheckTest() {
    pdpb::Region& region = state_.regions.emplace_back();
    for (uint64_t id = 1; id <= 3; ++id) {
      state_.stores.emplace_back().store.set_id(id);
      metapb::Peer& peer = *region.mutable_region()->add_peers();
      peer.set_id(10 + id);
      peer.set_store_id(id);
    }
    *region.mutable_leader() = region.region().peers(0);
  }
  // Returns the objections to stopping store 2.
  toolkit::Objections Look(bool third_lags) {
    pdpb::Region& region = state_.regions.front();
    region.clear_pending_peers();
    if (third_lags) *region.add_pending_peers() = region.region().peers(2);
    check_.Observe(state_);
    return check_.Check(state_, {2});
  }

  toolkit::ClusterState state_;
  toolkit::StoreStopCheck check_;
};

TEST_F(StoreStopCheckTest, AReplicaCountsOnlyIfItHasRecentlyCaughtUp) {
  const auto objection = ElementsAre(HasSubstr("the replica on store 3 has not caught up"));
  EXPECT_THAT(Look(true), objection);
  EXPECT_THAT(Look(false), IsEmpty());
  for (uint64_t i = 1; i < toolkit::StoreStopCheck::kRecentStates; ++i)
    EXPECT_THAT(Look(true), IsEmpty());
  EXPECT_THAT(Look(true), objection);
  EXPECT_THAT(Look(false), IsEmpty());
}

TEST_F(StoreStopCheckTest, AFailureInTheHealthReportCountsLikeAStoppedStore) {
  auto& finding = *state_.health.add_findings();
  finding.set_store_id(3);
  finding.set_text("it fails");
  EXPECT_THAT(Look(false), IsEmpty()) << "slowness is no failure";
  finding.set_is_failure(true);
  EXPECT_THAT(Look(false), ElementsAre(HasSubstr("it fails")));
  finding.set_other_store_id(1);
  EXPECT_THAT(Look(false), ElementsAre(HasSubstr("it fails")));
  finding.set_other_store_id(2);
  EXPECT_THAT(Look(false), IsEmpty()) << "the link is not needed without store 2";
  state_.health.set_omitted(1);
  EXPECT_THAT(Look(false), ElementsAre(HasSubstr("than PD lists")));
}

TEST_F(StoreStopCheckTest, AStoreDoesNotAnswerThroughTheOneThatHasItsAddress) {
  for (toolkit::StoreState& one : state_.stores) {
    one.store.set_address(one.store.id() == 2 ? "b:1" : "a:1");
    one.silent_ms = one.store.id() == 3 ? 30'000 : 0;
  }
  toolkit::NoteTakenAddresses(state_);
  EXPECT_THAT(Look(false), ElementsAre(HasSubstr("store 3 does not answer")));
  EXPECT_TRUE(state_.stores[0].health.ok());
}

TEST(MemberStopCheckTest, AMemberWithAFailureInTheHealthReportDoesNotCount) {
  membership::v1::GetMembersResponse members;
  for (uint64_t id = 1; id <= 3; ++id) {
    membership::v1::MemberDetail& one = *members.add_members();
    one.mutable_member()->set_id(id);
    one.mutable_member()->set_name("pd-" + std::to_string(id));
    one.set_answers(true);
  }
  liveness::v1::HealthReport health;
  auto& finding = *health.add_findings();
  finding.set_server("PD member pd-3");
  finding.set_text("it fails");
  finding.set_is_failure(true);
  EXPECT_THAT(toolkit::CheckMemberStop(members, health, 2), ElementsAre(HasSubstr("it fails")));
  EXPECT_THAT(toolkit::CheckMemberStop(members, health, 3), IsEmpty());
}

}  // namespace
}  // namespace flotilla::cli
