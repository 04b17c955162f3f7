#include "common/multiraft/log_truncation.h"

#include <gtest/gtest.h>

namespace flotilla::multiraft {
namespace {

class LogTruncationTest : public ::testing::Test {
 protected:
  LogTruncationTest() {
    limits_ = {.max_entries = 1000, .max_bytes = 1 << 20, .min_entries = 10};
    view_ = {.truncated = Index(100),
             .entries = 200,
             .bytes = 1000,
             .applied = Index(300),
             .flushed = Index(250),
             .applied_before = Index(200)};
    status_.id = PeerId(1);
    status_.soft_state.role = raft::Role::kLeader;
    SetMatch(1, 300);
    SetMatch(2, 300);
    SetMatch(3, 300);
  }
  void SetMatch(uint64_t peer, uint64_t match, bool active = true) {
    status_.progress[PeerId(peer)] = {.match = Index(match),
                                      .next = Index(match + 1),
                                      .state = raft::ProgressState::kReplicate,
                                      .recently_active = active,
                                      .pending_snapshot = {}};
  }
  uint64_t Point() const { return TruncationPoint(view_, status_, limits_).value(); }

  TruncationLimits limits_;
  TruncationView view_;
  raft::NodeStatus status_;
};

TEST_F(LogTruncationTest, NeverBeyondWhatIsFlushed) { EXPECT_EQ(Point(), 250u); }

TEST_F(LogTruncationTest, KeepsWhatAFollowerHasNotGot) {
  SetMatch(3, 180);
  EXPECT_EQ(Point(), 180u);
  SetMatch(3, 20);
  EXPECT_EQ(Point(), 100u) << "nothing to cut";
}

TEST_F(LogTruncationTest, KeepsAsMuchForAFollowerThatIsDown) {
  SetMatch(3, 120, /*active=*/false);
  view_.entries = limits_.max_entries;
  view_.bytes = limits_.max_bytes;
  EXPECT_EQ(Point(), 120u);
  ++view_.entries;
  EXPECT_EQ(Point(), 250u);
}

TEST_F(LogTruncationTest, CutsBeneathSlowFollowersBeyondTheLimits) {
  SetMatch(3, 20);
  view_.entries = limits_.max_entries + 1;
  EXPECT_EQ(Point(), 250u);
  view_.entries = 200;
  view_.bytes = limits_.max_bytes + 1;
  EXPECT_EQ(Point(), 250u);
}

TEST_F(LogTruncationTest, AFollowerThatTakesASnapshotGoesOnAfterIt) {
  SetMatch(3, 20);
  status_.progress[PeerId(3)].state = raft::ProgressState::kSnapshot;
  status_.progress[PeerId(3)].pending_snapshot = Index(240);
  EXPECT_EQ(Point(), 240u);
}

TEST_F(LogTruncationTest, WhoNeedsLittleDoesNotSufferForWhoNeedsMuch) {
  view_.truncated = Index(1000);
  view_.entries = limits_.max_entries + 1;
  view_.applied = view_.flushed = Index(2001);
  SetMatch(2, 1900);
  SetMatch(3, 1100);
  EXPECT_EQ(Point(), 1900u);
  SetMatch(3, 1501);
  EXPECT_EQ(Point(), 1501u) << "half of what is kept";
  SetMatch(2, 1900, /*active=*/false);
  EXPECT_EQ(Point(), 1501u) << "down or not";
}

TEST_F(LogTruncationTest, ASnapshotKeepsFourTimesAsMuchAfterIt) {
  view_.truncated = Index(1000);
  view_.entries = 4 * limits_.max_entries;
  view_.applied = view_.flushed = Index(5000);
  SetMatch(2, 5000);
  SetMatch(3, 20);
  EXPECT_EQ(Point(), 5000u) << "too far behind, and there is no snapshot";
  view_.snapshots[PeerId(3)] = Index(1200);
  EXPECT_EQ(Point(), 1200u) << "it is being made";
  view_.snapshots = {{PeerId(2), Index(1200)}};
  EXPECT_EQ(Point(), 5000u) << "another one's, who does not need it";
  view_.snapshots.clear();
  status_.progress[PeerId(3)].pending_snapshot = Index(1300);
  EXPECT_EQ(Point(), 1300u) << "it is on its way";
  status_.progress[PeerId(3)].recently_active = false;
  EXPECT_EQ(Point(), 1300u) << "who takes it in may be silent for a moment";
  view_.snapshots[PeerId(3)] = Index(1400);
  EXPECT_EQ(Point(), 1300u) << "an older one was there than it asked for";
  view_.snapshots.clear();
  ++view_.entries;
  EXPECT_EQ(Point(), 5000u);
  view_.entries = 4 * limits_.max_entries;
  status_.progress[PeerId(3)].pending_snapshot = Index(900);
  EXPECT_EQ(Point(), 5000u) << "it is in vain already";
}

TEST_F(LogTruncationTest, AFollowerKeepsWhatWasAppliedLately) {
  status_.soft_state.role = raft::Role::kFollower;
  status_.progress.clear();
  EXPECT_EQ(Point(), 200u);
}

TEST_F(LogTruncationTest, ASmallGainIsNotWorthAWrite) {
  view_.flushed = Index(109);
  EXPECT_EQ(Point(), 100u);
  view_.flushed = Index(110);
  EXPECT_EQ(Point(), 110u);
}

TEST_F(LogTruncationTest, WantsAFlushOnceTheLogIsHalfFull) {
  EXPECT_FALSE(WantsFlush(view_, status_, limits_));
  view_.bytes = limits_.max_bytes / 2 + 1;
  EXPECT_TRUE(WantsFlush(view_, status_, limits_));
  SetMatch(3, 220);
  EXPECT_FALSE(WantsFlush(view_, status_, limits_)) << "a follower needs the log anyway";
  SetMatch(3, 300);
  view_.flushed = view_.applied;
  EXPECT_FALSE(WantsFlush(view_, status_, limits_)) << "a flush would not help";
}

class TightenTest : public LogTruncationTest {
 protected:
  static constexpr uint64_t kMaxTotal = 1000;

  TightenTest() {
    for (int i = 0; i < 4; ++i) usage_.AddGroup();
  }
  TruncationLimits At(uint64_t total) {
    usage_.Move(usage_.bytes(), total);
    return Tighten(limits_, usage_, kMaxTotal);
  }

  raftlog::LogUsage usage_;
};

TEST_F(TightenTest, EveryCutIsWorthItBeyondHalfOfTheTotal) {
  EXPECT_EQ(At(500).min_entries, limits_.min_entries);
  EXPECT_EQ(At(501).min_entries, 1u);
  EXPECT_EQ(At(1000).max_bytes, limits_.max_bytes);
  limits_ = At(501);
  view_.flushed = Index(101);
  EXPECT_EQ(Point(), 101u);
}

TEST_F(TightenTest, BeyondTheTotalLogsLargerThanTheMeanAreCutBeneathSlowFollowers) {
  SetMatch(3, 20, /*active=*/false);
  limits_ = At(1200);
  view_.bytes = 299;
  EXPECT_EQ(Point(), 100u);
  view_.bytes = 300;
  EXPECT_EQ(Point(), 250u);
  limits_.max_bytes = 10;
  EXPECT_EQ(At(1200).max_bytes, 10u) << "a limit is never raised";
}

TEST_F(TightenTest, EqualLogsAreAllLargerThanTheMean) {
  limits_ = At(4004);
  view_.bytes = 1001;
  SetMatch(3, 20);
  EXPECT_EQ(Point(), 250u);
}

TEST(TotalLogLimitTest, FollowsTheDiskAndTheNumberOfEntries) {
  HostConfig config;
  config.max_total_log_bytes = 100;
  raftlog::LogUsage usage;
  const auto limit = [&](uint64_t capacity, uint64_t available) {
    return TotalLogLimit(config, usage, {capacity, available});
  };
  EXPECT_EQ(limit(100'000, 100'000), 100u);
  config.max_grown_log_bytes = 1000;
  config.max_grown_log_entries = 50;
  EXPECT_EQ(limit(100'000, 100'000), 1000u);
  EXPECT_EQ(limit(10'000, 10'000), 500u);
  EXPECT_EQ(limit(10'000, 600), 300u);
  EXPECT_EQ(limit(10'000, 0), 100u);
  usage.Move(0, 600);
  usage.MoveEntries(0, 60);
  EXPECT_EQ(limit(100'000, 100'000), 500u);
}

class SnapshotsUnderWayTest : public ::testing::Test {
 protected:
  // Where the snapshot for `peer` begins; 0: there is none.
  uint64_t Begins(uint64_t peer) {
    const auto beginnings = snapshots_.BeginningsAt(now_);
    const auto it = beginnings.find(PeerId(peer));
    return it == beginnings.end() ? 0 : it->second.value();
  }
  void Ask(uint64_t peer, uint64_t min_index, uint64_t applied) {
    snapshots_.OnAsked(PeerId(peer), Index(min_index), Index(applied), now_);
  }

  env::Instant now_{};
  SnapshotsUnderWay snapshots_;
};

TEST_F(SnapshotsUnderWayTest, OneBeginsWithWhatIsAppliedWhenItIsAskedFor) {
  EXPECT_EQ(Begins(3), 0u);
  Ask(3, 10, 20);
  now_ += SnapshotsUnderWay::kForgotten / 2;
  Ask(3, 20, 50);
  EXPECT_EQ(Begins(3), 20u) << "the same one";
  Ask(3, 21, 60);
  EXPECT_EQ(Begins(3), 60u) << "the log begins later by now: a new one";
  EXPECT_EQ(Begins(2), 0u);
  now_ += SnapshotsUnderWay::kForgotten;
  EXPECT_EQ(Begins(3), 0u) << "nobody asks any more";
  Ask(3, 21, 90);
  EXPECT_EQ(Begins(3), 90u);
}

TEST_F(SnapshotsUnderWayTest, OneThatWasSentIsStillToBeInstalled) {
  Ask(3, 10, 20);
  now_ += SnapshotsUnderWay::kForgotten;
  snapshots_.OnSent(PeerId(3), Index(25), now_);
  EXPECT_EQ(Begins(3), 25u);
  now_ += SnapshotsUnderWay::kForgotten;
  EXPECT_EQ(Begins(3), 0u);
}

TEST(AppliedHistoryTest, TellsWhatWasAppliedSomeTimeAgo) {
  AppliedHistory history(Index(7));
  env::Instant now{};
  for (uint64_t index = 100; index < 200; ++index) {
    history.MaybeSample(Index(index), now);
    history.MaybeSample(Index(1000), now + AppliedHistory::kInterval / 2);  // Too early.
    now += AppliedHistory::kInterval;
  }
  EXPECT_EQ(history.Previous(), Index(198));
  EXPECT_EQ(history.Old(), Index(199 - AppliedHistory::kOld));
}

TEST(AppliedHistoryTest, APauseCountsAsTheIntervalsThatItLasted) {
  AppliedHistory history(Index(7));
  history.MaybeSample(Index(9), env::Instant{});
  history.MaybeSample(Index(12),
                      env::Instant{} + AppliedHistory::kRecent * AppliedHistory::kInterval);
  EXPECT_EQ(history.Previous(), Index(9));
  EXPECT_EQ(history.Old(), Index(7));
}

TEST(AppliedHistoryTest, BeginsWithWhatIsAppliedAtTheStart) {
  AppliedHistory history(Index(7));
  history.MaybeSample(Index(9), env::Instant{});
  EXPECT_EQ(history.Previous(), Index(7));
  EXPECT_EQ(history.Old(), Index(7));
}

TEST(ReplayLimitTest, ShrinksWithTheFreeSpaceAndTheLimitOfTheLogs) {
  HostConfig config;
  config.max_replay_bytes = 1000;
  EXPECT_EQ(ReplayLimit(config, {}, UINT64_MAX), 0);
  const engine::FlushState large{.preferred_bytes = 5000};
  EXPECT_EQ(ReplayLimit(config, large, UINT64_MAX), 1000);
  EXPECT_EQ(ReplayLimit(config, large, 3200), 100);
  config.max_total_log_bytes = 300;
  EXPECT_EQ(ReplayLimit(config, large, UINT64_MAX), 200);
}

}  // namespace
}  // namespace flotilla::multiraft
