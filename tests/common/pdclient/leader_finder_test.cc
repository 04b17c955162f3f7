// Which member of PD leads, by what the members answer and when.
#include "common/pdclient/leader_finder.h"

#include <gtest/gtest.h>

#include "common/pdclient/waiter.h"
#include "tests/common/pdclient/fake_pd.h"
#include "tests/support/await.h"

namespace flotilla::pdclient {
namespace {

TEST(StripSchemeTest, AddressesWithAndWithoutScheme) {
  EXPECT_EQ(StripScheme("http://127.0.0.1:2379"), "127.0.0.1:2379");
  EXPECT_EQ(StripScheme("http://pd:2379/"), "pd:2379");
  EXPECT_EQ(StripScheme("pd:2379"), "pd:2379");
}

class LeaderFinderTest : public ::testing::Test {
 protected:
  using Found = absl::StatusOr<std::shared_ptr<rpc::Channel>>;

  // No request times out within a test.
  void StartFinder(std::vector<std::string> endpoints) {
    finder_ = std::make_shared<LeaderFinder>(
        &loopback_.loop(), &loopback_.pool(),
        LeaderFinder::Options{
            std::move(endpoints), {}, std::chrono::hours(1), std::chrono::hours(1)});
  }

  Found Find() {
    const rpc::Box<std::vector<Found>> results;
    finder_->WithLeader([results](const Found& found) { results.Set({found}); });
    if (results.WaitUntil([](const auto& all) { return !all.empty(); })) return results.Get()[0];
    return absl::DeadlineExceededError("the search has not ended");
  }

  static void Release(FakeCluster& cluster) {
    for (const std::shared_ptr<rpc::Done>& held : cluster.held.Get()) {
      rpc::Done& done = *held;
      std::move(done)(absl::OkStatus());
    }
  }

  FakeCluster cluster_;
  FakeMember first_{&cluster_, 0};
  FakeMember second_{&cluster_, 1};
  rpc::TestClient loopback_;
  std::shared_ptr<LeaderFinder> finder_;
};

// Member 0 leads, is asked, and fails before its answer arrives: the answer must not bring it back.
TEST_F(LeaderFinderTest, ALateAnswerDoesNotBringAnOldLeaderBack) {
  StartFinder({first_.address()});
  const Found old_leader = Find();
  ASSERT_TRUE(old_leader.ok()) << old_leader.status();
  EXPECT_EQ((*old_leader)->address(), first_.address());

  cluster_.holds_members = true;
  Waiter<pdpb::GetMembersResponse> late;
  finder_->AskMembers(late.callback());
  ASSERT_TRUE(cluster_.held.WaitUntil([](const auto& held) { return held.size() == 2; }));
  cluster_.holds_members = false;
  cluster_.leader.Set(1);
  finder_->Invalidate(*old_leader);
  Release(cluster_);
  ASSERT_TRUE(late.Wait().ok());
  const Found new_leader = Find();
  ASSERT_TRUE(new_leader.ok()) << new_leader.status();
  EXPECT_EQ((*new_leader)->address(), second_.address());
}

// Its address may drop packets, and then a call would take seconds to fail.
TEST_F(LeaderFinderTest, ALeaderThatHasDisconnectedIsReplacedBeforeACallFails) {
  StartFinder({first_.address()});
  const Found old_leader = Find();
  ASSERT_TRUE(old_leader.ok()) << old_leader.status();
  EXPECT_FALSE((*old_leader)->IsDisconnected());
  cluster_.leader.Set(1);
  first_.Stop();
  ASSERT_TRUE(Await(rpc::kTestDeadline, [&] { return (*old_leader)->IsDisconnected(); }));
  const Found new_leader = Find();
  ASSERT_TRUE(new_leader.ok()) << new_leader.status();
  EXPECT_EQ((*new_leader)->address(), second_.address());
}

TEST_F(LeaderFinderTest, ASearchDuringAnElectionDoesNotWaitForASilentMember) {
  FakeCluster apart;
  apart.holds_members = true;
  const FakeMember silent(&apart, 0);
  cluster_.leader.Set(FakeCluster::kNoLeader);
  StartFinder({first_.address(), silent.address()});
  EXPECT_EQ(Find().status(), absl::UnavailableError("no PD member knows a leader"));

  // It was only slow, and is the only one that knows the leader.
  ASSERT_TRUE(apart.held.WaitUntil([](const auto& held) { return !held.empty(); }));
  apart.leader.Set(FakeCluster::kNoLeader);
  apart.holds_members = false;
  Release(apart);
  EXPECT_TRUE(Await(rpc::kTestDeadline, [&] { return Find().ok(); }));
}

}  // namespace
}  // namespace flotilla::pdclient
