#include "store/concurrency/read_guard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

class ReadGuardTest : public ::testing::Test {
 protected:
  absl::Status RaiseAfterCheck(txn::Timestamp version) {
    absl::Status result = absl::UnknownError("no answer");
    guard_.RaiseAfterCheck(version, [&result](absl::Status status) { result = std::move(status); });
    return result;
  }
  bool MustWait(const ReadSpan& span, txn::Timestamp version) {
    return guard_.MustWait(span, version, [this] {
      return ReadGuard::Reader{clock_.Now() + std::chrono::seconds(1), nullptr};
    });
  }

  env::ManualClock clock_;
  TimestampPd pd_{&clock_};
  ReadGuard guard_{&pd_, &clock_};
};

TEST_F(ReadGuardTest, OnlyTheFirstReadAsksPdForTheTime) {
  EXPECT_FALSE(guard_.TryRaise(pd_.Now()));
  EXPECT_TRUE(RaiseAfterCheck(pd_.Now()).ok());
  clock_.Advance(std::chrono::seconds(30));
  EXPECT_TRUE(guard_.TryRaise(pd_.Now() + 5));
  EXPECT_TRUE(guard_.TryRaise(txn::kMaxTimestamp));
  EXPECT_EQ(guard_.max_ts(), pd_.Now() + 5);
  EXPECT_EQ(pd_.calls, 1);
}

TEST_F(ReadGuardTest, AVersionFromTheFutureIsRefusedOnlyIfPdSaysSo) {
  const txn::Timestamp future = pd_.Now() + (uint64_t{1000} << 18);
  EXPECT_THAT(RaiseAfterCheck(future).ToString(), ::testing::HasSubstr("invalid max_ts update"));
  EXPECT_EQ(guard_.max_ts(), pd_.Now());
  pd_.is_down = true;
  EXPECT_TRUE(absl::IsUnavailable(RaiseAfterCheck(future)));
}

TEST_F(ReadGuardTest, AReadWaitsOnlyForACommitThatItMightSee) {
  ASSERT_TRUE(RaiseAfterCheck(pd_.Now()).ok());
  const std::vector<std::string> keys = {"b", "d"};
  ReadGuard::MemoryLock lock{keys, 7, 0, {}};
  const txn::Timestamp max_ts = guard_.Lock({}, lock);
  const std::vector<KeyRange> between = {{"c", "d"}};
  const std::vector<KeyRange> over = {{"c", ""}};
  EXPECT_FALSE(MustWait({.keys = keys}, max_ts));
  EXPECT_FALSE(MustWait({.keys = keys}, txn::kMaxTimestamp));
  EXPECT_FALSE(MustWait({.ranges = between}, max_ts + 1));
  EXPECT_TRUE(MustWait({.keys = keys}, max_ts + 1));
  EXPECT_EQ(guard_.OldestStartIn({}, over.front()), 7u);
  clock_.Advance(std::chrono::seconds(1));
  EXPECT_TRUE(MustWait({.ranges = over}, max_ts + 1));
  EXPECT_EQ(guard_.TakeExpired(clock_.Now()).size(), 1u);
  EXPECT_EQ(guard_.Unlock({}, lock).size(), 1u);
  EXPECT_FALSE(guard_.has_readers());
  EXPECT_FALSE(MustWait({.keys = keys}, max_ts + 1));
}

}  // namespace
}  // namespace flotilla::store
