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
    int reads = 0;
    for (size_t events = 0; events < static_cast<size_t>(regions_); ++reads) {
      now_ += std::chrono::seconds(1);
      for (const auto& wait : progress_.TakeWaits()) progress_.OnWaited(wait.ticket, {});
      Ask(kSlots - asked_.size());
      if (progress_.NextRound() <= now_) progress_.BeginRounds(++present_, now_);
      Ask(kSlots - asked_.size());
      Answer();
      events += progress_.TakeEvents().size();
    }
    return reads;
  }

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
};

TEST(FeedProgressTest, NewRoundsDoNotHoldUpTheFirstOneWhileItFindsItsRegions) {
  const int few = OverloadedStore(100).ReadAll();
  EXPECT_LE(OverloadedStore(1000).ReadAll(), 12 * few);
}

}  // namespace
}  // namespace flotilla::feed
