// A FrameSender and a FrameReceiver with the network between them in the hands of the test.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/multiraft/frame_receiver.h"
#include "common/multiraft/frame_sender.h"

namespace flotilla::multiraft {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr StoreId kLeader(1);
constexpr StoreId kFollower(2);

// Notes the regions of its calls.
struct NotingPeers final : FramedPeers {
  bool HasApplied(const net::Row& row) override {
    return !unapplied.contains(row.region_id.value());
  }
  bool TryTellCommit(const net::Row& row) override { return HasApplied(row); }
  void LearnCommit(const net::Row& row) override { committed.push_back(row.region_id.value()); }
  void OnAccepted(const net::Row& row, StoreId) override {
    accepted.push_back(row.region_id.value());
  }
  void Watch(RegionId region_id) override { watched.insert(region_id.value()); }
  void Prefetch(RegionId, bool) override {}

  std::set<uint64_t> unapplied;
  std::vector<uint64_t> committed;
  std::vector<uint64_t> accepted;
  std::set<uint64_t> watched;
};

class FramesTest : public ::testing::Test {
 protected:
  static net::Envelope AppendOf(uint64_t region, size_t bytes = 10) {
    const raft::Entry entry{Term(7), Index(10), raft::EntryType::kNormal,
                            Bytes(std::string(bytes, 'x'))};
    net::Envelope append;
    append.region_id = RegionId(region);
    append.from_store = kLeader;
    append.to_store = kFollower;
    append.message = {PeerId(1), PeerId(2), Term(7),
                      raft::AppendRequest{{Term(7), Index(9)}, Index(9), {entry}}};
    return append;
  }
  void SendRound(const std::vector<uint64_t>& regions) {
    for (const uint64_t region : regions) ASSERT_TRUE(sender_.TryAdd(AppendOf(region)));
    sender_.EndRound();
  }
  void DeliverToFollower(const std::set<uint64_t>& refused = {}) {
    for (const net::Envelope& frame : std::exchange(to_follower_, {})) {
      net::FrameReader reader(frame);
      for (net::Run run; reader.Next(run);) receiver_.OnCommitted(kLeader, run);
      if (reader.head().kind != net::FrameKind::kAppends) continue;
      receiver_.Receive(frame, reader, [&](net::Envelope& append) {
        if (refused.contains(append.region_id.value())) return;
        EXPECT_TRUE(receiver_.TryAcknowledge(net::Row(append).Acceptance(kFollower, kLeader)));
      });
    }
  }
  void DeliverToLeader(FrameSender& sender) {
    for (const net::Envelope& frame : std::exchange(to_leader_, {})) {
      net::FrameReader reader(frame);
      for (net::Run run; reader.Next(run);) sender.OnAcknowledged(kFollower, run);
    }
  }
  void Tick(uint64_t ticks) {
    for (uint64_t i = 0; i < ticks; ++i) {
      sender_.Tick();
      DeliverToFollower();
      receiver_.Tick();
    }
  }

  NotingPeers leaders_;
  NotingPeers followers_;
  std::vector<net::Envelope> to_follower_;
  std::vector<net::Envelope> to_leader_;
  FrameSender sender_{kLeader, 1, env::Random(1), &leaders_, &to_follower_};
  FrameReceiver receiver_{&followers_, &to_leader_};
};

TEST_F(FramesTest, ARoundCostsAFrameAnAcknowledgementAndANoticeAndNoPeerIsWatched) {
  SendRound({5, 6, 7});
  ASSERT_THAT(to_follower_, SizeIs(1));
  DeliverToFollower();
  ASSERT_THAT(to_leader_, SizeIs(1));
  DeliverToLeader(sender_);
  EXPECT_THAT(leaders_.accepted, ElementsAre(5, 6, 7));
  sender_.Tick();
  ASSERT_THAT(to_follower_, SizeIs(1));
  Tick(2 * FrameSender::kMemoryTicks);
  EXPECT_THAT(followers_.committed, ElementsAre(5, 6, 7));
  EXPECT_THAT(leaders_.watched, IsEmpty());
  EXPECT_THAT(followers_.watched, IsEmpty());
}

TEST_F(FramesTest, ARowThatWasRefusedIsNotAcknowledged) {
  SendRound({5, 6, 7});
  DeliverToFollower(/*refused=*/{6});
  EXPECT_FALSE(receiver_.TryAcknowledge(net::Row(AppendOf(7)).Acceptance(kFollower, kLeader)));
  DeliverToLeader(sender_);
  EXPECT_THAT(leaders_.accepted, ElementsAre(5, 7));
  Tick(FrameSender::kPatienceTicks);
  EXPECT_TRUE(leaders_.watched.contains(6));
}

TEST_F(FramesTest, AGroupThatIsStuckDelaysTheCommitsOfOthersOnlyBriefly) {
  leaders_.unapplied = {6};
  SendRound({5, 6});
  SendRound({7});
  DeliverToFollower();
  DeliverToLeader(sender_);
  Tick(FrameReceiver::kPatienceTicks);
  EXPECT_THAT(followers_.committed, ElementsAre(5, 7));
  EXPECT_THAT(leaders_.watched, ElementsAre(6));
  EXPECT_THAT(followers_.watched, ElementsAre(6));
}

TEST_F(FramesTest, FollowersThatMissTheNoticeAreWatched) {
  SendRound({5, 6});
  DeliverToFollower();
  sender_.Tick();
  to_follower_.clear();
  Tick(FrameReceiver::kPatienceTicks);
  EXPECT_THAT(followers_.committed, IsEmpty());
  EXPECT_THAT(followers_.watched, ElementsAre(5, 6));
}

TEST_F(FramesTest, AnAcknowledgementMeansNothingToTheNextProcessOrOnceItsFrameIsForgotten) {
  SendRound({5});
  DeliverToFollower();
  const std::vector<net::Envelope> late = to_leader_;
  FrameSender restarted(kLeader, 1, env::Random(2), &leaders_, &to_follower_);
  ASSERT_TRUE(restarted.TryAdd(AppendOf(6)));
  DeliverToLeader(restarted);
  Tick(FrameSender::kMemoryTicks + 1);
  SendRound({7});
  to_leader_ = late;
  DeliverToLeader(sender_);
  EXPECT_THAT(leaders_.accepted, IsEmpty());
}

TEST_F(FramesTest, ALargeAppendDoesNotOvertakeTheRowsBeforeIt) {
  ASSERT_TRUE(sender_.TryAdd(AppendOf(5)));
  EXPECT_FALSE(sender_.TryAdd(AppendOf(5, net::kMaxRowBytes + 1)));
  EXPECT_THAT(to_follower_, SizeIs(1));
}

TEST_F(FramesTest, UnderLoadCommitsAreToldWithoutATick) {
  for (uint64_t region = 1; region <= FrameSender::kRowsOfNotice; ++region) SendRound({region});
  DeliverToFollower();
  EXPECT_THAT(followers_.committed, SizeIs(FrameSender::kRowsOfNotice));
}

TEST_F(FramesTest, TheFramesForASilentStoreAreBounded) {
  for (uint64_t region = 1; region <= FrameSender::kMaxFrames + 2; ++region) SendRound({region});
  EXPECT_THAT(leaders_.watched, ElementsAre(1, 2));
}

}  // namespace
}  // namespace flotilla::multiraft
