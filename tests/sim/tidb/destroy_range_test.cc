// UnsafeDestroyRange bypasses the log, whose replay must not bring the keys back.
// tests/store/import/destroy_range_test.cc counts the flushes.
#include "tests/sim/tidb/tidb_cluster.h"

namespace flotilla::sim {
namespace {

class DestroyRangeClusterTest : public TidbClusterTest {
 protected:
  using Answer = kvrpcpb::UnsafeDestroyRangeResponse;
  // The odd ones are destroyed, and the even ones are their neighbours.
  static constexpr int64_t kRows = 7;

  std::string KeyAt(int64_t number) const { return plans::RowKey(round_ * 100 + number); }
  void Write(int64_t number) {
    // Long values are in another column family.
    Put(KeyAt(number), expected_[KeyAt(number)] = std::string(random_.Chance(0.5) ? 300 : 1, 'v'));
  }
  void BeginRound() {
    ++round_;
    expected_.clear();
    for (int64_t number = 0; number < kRows; ++number) Write(number);
  }
  Pending<Answer> BeginToDestroy(const StoreNode& store, int64_t number) {
    kvrpcpb::UnsafeDestroyRangeRequest request;
    request.set_start_key(KeyAt(number));
    request.set_end_key(KeyAt(number + 1));
    expected_[KeyAt(number)] = kAbsent;
    return Start<Answer>(store, "tikvpb.Tikv/UnsafeDestroyRange", request);
  }
  void ExpectSuccess(const Pending<Answer>& call) {
    const auto answer = Finish(call);
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(answer->error(), "");
  }
  // Returns whether the store had to replay writes.
  bool ExpectAfterPowerLoss(StoreNode& store) {
    for (const auto& each : cluster_->stores()) Kill(*each);
    const auto is_lost = [&](const auto& pair) {
      return pair.second != kAbsent && ValueOn(store, pair.first) == kAbsent;
    };
    const bool replays = std::ranges::any_of(expected_, is_lost);
    for (const auto& each : cluster_->stores()) Restart(*each);
    // The store applies this one after all others.
    Write(kRows + 1);
    EXPECT_TRUE(Reaches(store, expected_)) << "round " << round_;
    return replays;
  }

  int64_t round_ = 0;
  Pairs expected_;
};

TEST_F(DestroyRangeClusterTest, CallsThatShareAFlushAreDurable) {
  const std::vector<int64_t> numbers = {1, 3, 1, 5, 3};
  int shared = 0;
  for (size_t round = 0; round < 15; ++round) {
    StoreNode& store = node(round % 3);
    BeginRound();
    ASSERT_TRUE(Reaches(store, expected_));
    const auto flushes = std::make_shared<size_t>();
    store.disk().engine.SetFlushListener([flushes] { ++*flushes; });
    std::vector<Pending<Answer>> calls;
    for (const int64_t number : numbers) calls.push_back(BeginToDestroy(store, number));
    // The deletions are written, and their flushes meet in the queue.
    RunUntil([&] { return ValueOn(store, KeyAt(1)) == kAbsent; });
    store.scheduler().HoldStage("read", true);
    RunFor(std::chrono::microseconds(random_.Uniform(2000)));
    store.scheduler().HoldStage("read", false);
    // The power fails while later calls are under way, whose ranges may come back.
    const size_t answered = 1 + round % numbers.size();
    for (const int64_t number : numbers) expected_.erase(KeyAt(number));
    for (size_t i = 0; i < answered; ++i) {
      ExpectSuccess(calls[i]);
      expected_[KeyAt(numbers[i])] = kAbsent;
    }
    // The first two calls have different ranges, so neither skips its flush.
    shared += answered >= 2 && *flushes == 1 ? 1 : 0;
    ExpectAfterPowerLoss(store);
  }
  EXPECT_GT(shared, 0);
}

TEST_F(DestroyRangeClusterTest, ACallThatSkipsItsFlushIsDurable) {
  int replays = 0;
  for (size_t round = 0; round < 6; ++round) {
    StoreNode& store = node(round % 3);
    BeginRound();
    ExpectSuccess(BeginToDestroy(store, 1));
    // This range is empty only by a deletion that is not flushed.
    ASSERT_TRUE(IsOk(Do(DeleteRange(KeyAt(3), KeyAt(4)))));
    Write(kRows);
    const std::string unflushed = EncodeMemcomparable(KeyAt(kRows));
    for (const int64_t number : {1, 3}) ExpectSuccess(BeginToDestroy(store, number));
    ASSERT_NE(ValueOn(store, KeyAt(kRows)), kAbsent);
    EXPECT_FALSE(
        store.disk().engine.GetFlushed(engine::ColumnFamily::kWrite, unflushed)->has_value());
    replays += ExpectAfterPowerLoss(store) ? 1 : 0;
  }
  EXPECT_GT(replays, 0);
}

TEST_F(DestroyRangeClusterTest, AFollowerThatLagsDoesNotTakeTheRangeForEmpty) {
  StoreNode& follower = node(1);
  HoldApply(follower, true);
  BeginRound();
  const auto call = BeginToDestroy(follower, 1);
  RunFor(std::chrono::milliseconds(100));
  ASSERT_EQ(ValueOn(follower, KeyAt(1)), kAbsent);
  HoldApply(follower, false);
  ExpectSuccess(call);
  ExpectAfterPowerLoss(follower);
}

TEST_F(DestroyRangeClusterTest, AStoreThatHasJustStartedDoesNotTakeTheRangeForEmpty) {
  int lost = 0;
  for (size_t round = 0; round < 6; ++round) {
    StoreNode& store = node(round % 3);
    BeginRound();
    Kill(store);
    lost += ValueOn(store, KeyAt(5)) == kAbsent ? 1 : 0;
    Restart(store);
    ExpectSuccess(BeginToDestroy(store, 5));
    ExpectAfterPowerLoss(store);
  }
  EXPECT_GT(lost, 0);
}

}  // namespace
}  // namespace flotilla::sim
