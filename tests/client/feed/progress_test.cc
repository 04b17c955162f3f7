#include "client/feed/progress.h"

#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <deque>
#include <string>

namespace flotilla::feed {
namespace {

// A store that is so slow that a second passes with each response, and that all waits time out. The
// region with the number N begins at the key N, and has one event.
class OverloadedStore {
 public:
  static constexpr Timestamp kAfter = 1;
  static constexpr Timestamp kCommit = 5;

  explicit OverloadedStore(int regions)
      : regions_(regions), progress_({.after = kAfter}, {{KeyOf(0), KeyOf(regions)}}) {}

  // Returns the number of reads after which the feed has delivered all events.
  int ReadAll() {
    constexpr size_t kSlots = 16;
    constexpr int kMostReadsPerRegion = 100;
    int reads = 0;
    for (size_t events = 0; events < static_cast<size_t>(regions_); ++reads) {
      if (reads == kMostReadsPerRegion * regions_) {
        ADD_FAILURE() << "the feed has delivered only " << events << " of " << regions_;
        break;
      }
      now_ += std::chrono::seconds(1);
      for (const auto& wait : progress_.TakeWaits()) {
        progress_.OnWaited(wait.ticket, {});
        ++waits_;
      }
      Ask(kSlots - asked_.size());
      if (progress_.NextRound() <= now_) progress_.BeginRounds(++present_, now_);
      Ask(kSlots - asked_.size());
      Answer();
      events += progress_.TakeEvents().size();
    }
    return reads;
  }
  int waits() const { return waits_; }

 private:
  static std::string KeyOf(int region) { return fmt::format("{:05}", region); }

  void Ask(size_t most) {
    for (auto& read : progress_.TakeReads(most, now_)) asked_.push_back(std::move(read));
  }

  void Answer() {
    const v1::ReadRequest& request = asked_.front().request;
    const int region = std::stoi(request.range().start_key());
    Piece piece{{KeyOf(region), KeyOf(region + 1)}, {}};
    piece.response.set_resolved(request.version());
    piece.response.mutable_bookmark()->set_region_id(region + 1);
    if (request.after() < kCommit) piece.response.add_events()->set_timestamp(kCommit);
    progress_.OnPiece(asked_.front().ticket, std::move(piece), now_);
    asked_.pop_front();
  }

  const int regions_;
  Progress progress_;
  std::deque<Progress::Order<v1::ReadRequest>> asked_;
  env::Instant now_;
  Timestamp present_ = 10;
  int waits_ = 0;
};

TEST(FeedProgressTest, NoWaitsTimeOutWhileRegionsAreStillBeingFound) {
  constexpr int kRegions = 100;
  OverloadedStore store(kRegions);
  store.ReadAll();
  EXPECT_LE(store.waits(), kRegions);
}

TEST(FeedProgressTest, TheRegionThatASplitAddsIsReadFromWhereItsKeysWere) {
  constexpr Timestamp kAfter = 5;
  constexpr Timestamp kPresent = 10;
  Progress progress({.after = kAfter}, {{"a", "z"}});
  progress.BeginRounds(kPresent, {});
  Piece left{{"a", "m"}, {}};
  left.response.set_resolved(kPresent);
  progress.OnPiece(progress.TakeReads(1, {}).at(0).ticket, std::move(left), {});

  EXPECT_EQ(progress.resolved(), kAfter);
  const v1::ReadRequest right = progress.TakeReads(1, {}).at(0).request;
  EXPECT_EQ(right.range().start_key(), "m");
  EXPECT_EQ(right.after(), kAfter);
  EXPECT_EQ(right.version(), kPresent);
}

class PositionsTest : public ::testing::Test {
 protected:
  static constexpr ClusterId kCluster{7};
  static constexpr Timestamp At(uint64_t millisecond, uint64_t logical) {
    return (millisecond << 18) + logical;
  }

  void Open(const Options& options) {
    progress_.emplace(options, std::vector<KeyRange>{{"a", "z"}});
    progress_->ResolvePositionsOf(kCluster);
  }
  void Round(Timestamp present, const std::vector<Timestamp>& commits = {}) {
    ASSERT_EQ(progress_->NextRound(), env::Instant()) << "it would wait for the next write";
    progress_->BeginRounds(present, {});
    const auto read = progress_->TakeReads(1, {}).at(0);
    Piece piece{{"a", "z"}, {}};
    piece.response.set_resolved(read.request.version());
    piece.response.mutable_bookmark()->set_region_id(1);
    for (const Timestamp commit : commits) piece.response.add_events()->set_timestamp(commit);
    progress_->OnPiece(read.ticket, std::move(piece), {});
  }

  std::optional<Progress> progress_;
};

TEST_F(PositionsTest, NoneLiesBeforeTheContents) {
  Open({.with_contents = true});
  Round(At(10, 5));
  EXPECT_EQ(progress_->resolved(), 0u);
  Round(At(11, 1));
  EXPECT_EQ(progress_->resolved(), PositionFrom(kCluster, At(10, 5)));
  EXPECT_EQ(progress_->NextRound(), env::Instant::max());
}

TEST_F(PositionsTest, NoneLiesBeforeTheTimestampOfTheReader) {
  Open({.after = At(10, 2)});
  Round(At(10, 5));
  EXPECT_EQ(progress_->resolved(), At(10, 2));
}

TEST_F(PositionsTest, EventsAboveOneFollowItAndTheNextOneCoversThem) {
  Open({.after = At(1, 1)});
  Round(At(5, 1));
  Round(At(10, 5), {At(9, 1), At(10, 2)});
  EXPECT_EQ(progress_->resolved(), PositionFrom(kCluster, At(9, 1)));
  EXPECT_EQ(progress_->TakeEvents(progress_->resolved()).size(), 1u);
  EXPECT_EQ(progress_->TakeEvents().at(0).timestamp(), At(10, 2));
  Round(At(10, 6));
  Round(At(11, 1));
  EXPECT_EQ(progress_->resolved(), PositionFrom(kCluster, At(10, 2)));
  EXPECT_EQ(progress_->NextRound(), env::Instant::max());
}

TEST(FeedProgressTest, NewRoundsDoNotHoldUpTheFirstOneWhileItFindsItsRegions) {
  const int few = OverloadedStore(100).ReadAll();
  EXPECT_LE(OverloadedStore(1000).ReadAll(), 12 * few);
}

}  // namespace
}  // namespace flotilla::feed
