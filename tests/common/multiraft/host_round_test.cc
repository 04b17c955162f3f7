// What keeps an entry cheap: rounds that grow under load, and followers that apply in batches.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "common/multiraft/proposal_gatherer.h"
#include "tests/support/sim_cluster.h"

namespace flotilla::testing {
namespace {

using multiraft::ProposalGatherer;
using std::chrono::milliseconds;

class ProposalGathererTest : public ::testing::Test {
 protected:
  // Adds proposals for so many groups in turns, and returns how many are released now.
  size_t Offer(size_t proposals, uint64_t groups) {
    for (size_t i = 0; i < proposals; ++i) {
      multiraft::ProposeRequest request{RegionId(1 + i % groups), {}};
      request.proposal.callback = [this](const absl::StatusOr<multiraft::Applied>& result) {
        failures_.push_back(result.status());
      };
      gatherer_->Add(std::move(request));
    }
    size_t released = 0;
    gatherer_->MaybeRelease(now_, commit_time_, [&](auto requests) { released = requests.size(); });
    return released;
  }

  env::Instant now_;
  env::Duration commit_time_ = milliseconds(1);
  std::vector<absl::Status> failures_;
  std::optional<ProposalGatherer> gatherer_{std::in_place, 16, milliseconds(5)};
};

TEST_F(ProposalGathererTest, ALightLoadAndASingleGroupNeverWait) {
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(Offer(1, 1), 1u);
    EXPECT_EQ(Offer(15, 10), 15);
    EXPECT_EQ(Offer(100, 1), 100u);
    EXPECT_EQ(gatherer_->deadline(), std::nullopt);
  }
}

TEST_F(ProposalGathererTest, UnderLoadTheyWaitForTwoCommitTimesAndNoLongerThanTheLimit) {
  ASSERT_EQ(Offer(20, 2), 20u);
  EXPECT_EQ(Offer(10, 2), 0u);
  EXPECT_EQ(gatherer_->deadline(), now_ + milliseconds(2));
  now_ += milliseconds(2);
  commit_time_ = milliseconds(80);
  EXPECT_EQ(Offer(10, 2), 20u);
  EXPECT_EQ(Offer(1, 1), 0u);
  EXPECT_EQ(gatherer_->deadline(), now_ + milliseconds(5));
  now_ += milliseconds(5);
  EXPECT_EQ(Offer(0, 1), 1u);
  EXPECT_EQ(Offer(1, 1), 1u) << "the load is gone";
}

TEST_F(ProposalGathererTest, AFullRoundDoesNotWait) {
  ASSERT_EQ(Offer(20, 2), 20u);
  EXPECT_EQ(Offer(ProposalGatherer::kEnough - 1, 2), 0u);
  EXPECT_EQ(Offer(1, 1), ProposalGatherer::kEnough);
}

TEST_F(ProposalGathererTest, ThoseThatWaitAreAnsweredWhenItStops) {
  ASSERT_EQ(Offer(20, 2), 20u);
  ASSERT_EQ(Offer(3, 2), 0u);
  gatherer_.reset();
  ASSERT_EQ(failures_.size(), 3u);
  EXPECT_TRUE(absl::IsUnavailable(failures_[0])) << failures_[0];
}

// Starts a put, and counts it in `applied`.
void StartPut(SimCluster& cluster, int region, const std::string& value, int& applied) {
  multiraft::Proposal proposal;
  proposal.command = EncodeKvCommand({KvCommand::Kind::kPut, "k", value});
  proposal.callback = [&applied](const absl::StatusOr<multiraft::Applied>& result) {
    applied += result.ok() ? 1 : 0;
  };
  cluster.store(cluster.LeaderOf(region)).host().Propose(RegionId(region), std::move(proposal));
}

TEST(HostRoundTest, AGatheredProposalNeedsNoOtherEventToBeProposed) {
  SimClusterOptions options{.seed = 1, .stores = 1, .regions = 2, .voters = 1};
  options.host.tick_interval = std::chrono::seconds(1);
  SimCluster cluster(options);
  // The worker learns how long a commit takes.
  for (const int region : {1, 2}) ASSERT_TRUE(cluster.Put(region, "k", "first"));
  int applied = 0;
  for (int i = 0; i < 20; ++i) StartPut(cluster, 1 + i % 2, "v", applied);
  cluster.process(1).RunStage("raft-0");
  StartPut(cluster, 1, "last", applied);
  EXPECT_TRUE(cluster.world().RunUntil([&] { return applied == 21; }, milliseconds(100)));
  EXPECT_EQ(cluster.store(1).Storage(RegionId(1)).Get("k"), "last");
}

class WithheldCommitTest : public ::testing::Test {
 protected:
  // Writes one after the other, and returns how many different values a follower had meanwhile.
  size_t ValuesOnFollower(int writes, size_t value_bytes) {
    const int follower = cluster_.WaitForLeader(1) % 3 + 1;
    std::vector<std::optional<std::string>> values;
    for (int i = 0; i < writes; ++i) {
      EXPECT_TRUE(cluster_.Put(1, "k", std::to_string(i) + std::string(value_bytes, 'v')));
      values.push_back(cluster_.store(follower).Storage(RegionId(1)).Get("k"));
    }
    return static_cast<size_t>(std::unique(values.begin(), values.end()) - values.begin());
  }

  SimCluster cluster_{{.seed = 1, .host = {.store_id = {}, .max_withheld_bytes = 16 << 10}}};
};

TEST_F(WithheldCommitTest, FollowersApplySmallWritesTogetherWithinAHeartbeat) {
  EXPECT_LE(ValuesOnFollower(60, 10), 6u);
  EXPECT_TRUE(cluster_.WaitForEqualApplied(1, milliseconds(400)));
}

TEST_F(WithheldCommitTest, LargeWritesAreAppliedOneByOne) {
  EXPECT_GE(ValuesOnFollower(60, 20 << 10), 30u);
}

TEST_F(WithheldCommitTest, AReadOnAFollowerDoesNotWaitForTheHeartbeat) {
  const int follower = cluster_.WaitForLeader(1) % 3 + 1;
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(cluster_.Put(1, "k", std::to_string(i)));
    ASSERT_TRUE(cluster_.Read(follower, 1, milliseconds(50)).ok());
    EXPECT_EQ(cluster_.store(follower).Storage(RegionId(1)).Get("k"), std::to_string(i));
  }
}

// The heartbeat that confirms the read cannot carry a commit index that the leader has not applied.
TEST_F(WithheldCommitTest, AReadOnAFollowerGetsACommitAsSoonAsTheLeaderHasAppliedIt) {
  const int leader = cluster_.WaitForLeader(1);
  for (int i = 0; i < 10; ++i) {
    cluster_.process(leader).HoldStage("apply-0", true);
    cluster_.process(leader).HoldStage("apply-1", true);
    // A longer stall would make the leader resign.
    const KvCommand put{KvCommand::Kind::kPut, "k", std::to_string(i)};
    ASSERT_FALSE(cluster_.Propose(leader, 1, put, milliseconds(30)).ok());
    const auto is_served = std::make_shared<bool>(false);
    multiraft::ReadRequest read;
    read.callback = [is_served](const absl::Status& status) { *is_served = status.ok(); };
    cluster_.store(leader % 3 + 1).host().Read(RegionId(1), std::move(read));
    cluster_.world().RunFor(milliseconds(30));
    ASSERT_FALSE(*is_served);
    cluster_.process(leader).HoldStage("apply-0", false);
    cluster_.process(leader).HoldStage("apply-1", false);
    ASSERT_TRUE(cluster_.world().RunUntil([&] { return *is_served; }, milliseconds(30))) << i;
  }
}

}  // namespace
}  // namespace flotilla::testing
