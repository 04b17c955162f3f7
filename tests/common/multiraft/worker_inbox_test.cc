#include "common/multiraft/worker_inbox.h"

#include <gtest/gtest.h>

#include <vector>

namespace flotilla::multiraft {
namespace {

constexpr uint64_t kBytes = 1000;

PeerMessage Request() { return ProposeRequest{RegionId(1), {}}; }
PeerMessage FromNetwork() { return Received{}; }

TEST(WorkerInboxTest, RequestsFeelTheBoundFirstMessagesLaterCompletionsNever) {
  WorkerInbox inbox(2, kBytes);
  EXPECT_TRUE(inbox.TryPushRequest(Request()));
  EXPECT_TRUE(inbox.TryPushRequest(Request()));
  EXPECT_FALSE(inbox.TryPushRequest(Request()));
  EXPECT_TRUE(inbox.TryPushReceived(FromNetwork(), 1));
  EXPECT_TRUE(inbox.TryPushReceived(FromNetwork(), 1));
  EXPECT_FALSE(inbox.TryPushReceived(FromNetwork(), 1));
  inbox.Push(Persisted{});
  std::vector<PeerMessage> taken;
  inbox.TakeAll(taken);
  EXPECT_EQ(taken.size(), 5u);
  EXPECT_TRUE(inbox.TryPushRequest(Request()));
}

TEST(WorkerInboxTest, TheBytesOfMessagesAreBounded) {
  WorkerInbox inbox(100, kBytes);
  EXPECT_TRUE(inbox.TryPushReceived(FromNetwork(), 5000));  // Of any size, alone.
  EXPECT_FALSE(inbox.TryPushReceived(FromNetwork(), 1));
  EXPECT_TRUE(inbox.TryPushRequest(Request()));
  std::vector<PeerMessage> taken;
  inbox.TakeAll(taken);
  EXPECT_TRUE(inbox.TryPushReceived(FromNetwork(), 1));
}

TEST(WorkerInboxTest, ARefusedMessageIsUntouched) {
  WorkerInbox inbox(0, kBytes);
  bool called = false;
  Proposal proposal;
  proposal.callback = [&](const absl::StatusOr<Applied>&) { called = true; };
  PeerMessage message = ProposeRequest{RegionId(1), std::move(proposal)};
  ASSERT_FALSE(inbox.TryPushRequest(std::move(message)));
  std::move(std::get<ProposeRequest>(message).proposal.callback)(absl::CancelledError());
  EXPECT_TRUE(called);
}

TEST(WorkerInboxTest, OneTickWaitsAtMost) {
  WorkerInbox inbox(10, kBytes);
  inbox.PushTick();
  inbox.PushTick();
  std::vector<PeerMessage> taken;
  inbox.TakeAll(taken);
  EXPECT_EQ(taken.size(), 1u);
  taken.clear();
  inbox.PushTick();
  inbox.TakeAll(taken);
  EXPECT_EQ(taken.size(), 1u);
}

TEST(WorkerInboxTest, OnlyALittleOrdinaryTrafficIsLight) {
  WorkerInbox inbox(1000, kBytes);
  const auto is_light_with = [&inbox](PeerMessage message) {
    inbox.Push(std::move(message));
    const bool is_light = inbox.is_light();
    std::vector<PeerMessage> taken;
    inbox.TakeAll(taken);
    return is_light;
  };
  EXPECT_TRUE(is_light_with(Persisted{std::vector<PersistedAppend>(8)}));
  EXPECT_FALSE(is_light_with(Persisted{std::vector<PersistedAppend>(1000)}));
  EXPECT_FALSE(is_light_with(AppliedGroups{std::vector<GroupApplied>(1000)}));
  EXPECT_FALSE(is_light_with(TickAll{}));
  EXPECT_FALSE(is_light_with(StartGroup{}));
  ASSERT_TRUE(inbox.TryPushRequest(Request()) && inbox.TryPushReceived(FromNetwork(), 0));
  EXPECT_TRUE(inbox.is_light());
  while (inbox.TryPushRequest(Request())) {
  }
  EXPECT_FALSE(inbox.is_light());
}

// The first wake-up may have gone to a lent thread that has stalled since.
TEST(WorkerInboxTest, ATickWakesTheWorkerAgain) {
  struct Wakes final : env::Waker {
    void Wake() override { ++count; }
    int count = 0;
  } wakes;
  WorkerInbox inbox(10, kBytes);
  inbox.SetWaker(&wakes);
  ASSERT_TRUE(inbox.TryPushRequest(Request()) && inbox.TryPushRequest(Request()));
  EXPECT_EQ(wakes.count, 1);
  inbox.PushTick();
  EXPECT_EQ(wakes.count, 2);
}

TEST(WorkerInboxTest, AClosedOneAnswersWhoWaitsAndWhoComesLater) {
  WorkerInbox inbox(10, kBytes);
  std::vector<absl::Status> answers;
  const auto request = [&answers]() -> PeerMessage {
    Proposal proposal;
    proposal.callback = [&](const absl::StatusOr<Applied>& a) { answers.push_back(a.status()); };
    return ProposeRequest{RegionId(1), std::move(proposal)};
  };
  EXPECT_TRUE(inbox.TryPushRequest(request()));
  inbox.Push(TransferRequest{RegionId(1), PeerId(1), [&](auto s) { answers.push_back(s); }});
  EXPECT_TRUE(answers.empty());
  inbox.Close();
  EXPECT_EQ(answers.size(), 2u);
  EXPECT_TRUE(inbox.TryPushRequest(request()));
  inbox.Push(InspectRequest{RegionId(1), [&](auto s) { answers.push_back(s.status()); }});
  EXPECT_TRUE(inbox.TryPushReceived(FromNetwork(), 1));
  EXPECT_EQ(answers.size(), 4u);
  for (const absl::Status& answer : answers) EXPECT_TRUE(absl::IsUnavailable(answer)) << answer;
  EXPECT_EQ(inbox.size(), 0u);
}

}  // namespace
}  // namespace flotilla::multiraft
