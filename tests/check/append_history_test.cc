#include "tests/check/append_history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace flotilla::testing {
namespace {

class AppendHistoryTest : public ::testing::Test {
 protected:
  using Step = AppendTxn::Step;
  using Names = std::vector<std::string>;

  static constexpr auto kCommitted = AppendTxn::Outcome::kCommitted;
  static constexpr auto kFailed = AppendTxn::Outcome::kFailed;
  static constexpr auto kUnknown = AppendTxn::Outcome::kUnknown;

  static constexpr uint32_t kX = 1, kY = 2;
  static Step A(uint32_t key, uint32_t element) { return Step::Append(key, element); }
  static Step R(uint32_t key, const AppendTxn::List& list) { return Step::Read(key, list); }

  // Overlaps all that were added since the last Later.
  AppendTxn& Add(std::vector<Step> steps, AppendTxn::Outcome outcome = kCommitted) {
    history_.push_back({std::move(steps), outcome, now_, now_ + 1});
    return history_.back();
  }
  void Later() { now_ += 2; }
  // After a last read of both lists.
  Names Anomalies(const AppendTxn::List& x, const AppendTxn::List& y = {}) {
    Later();
    Add({R(kX, x), R(kY, y)});
    Violations violations;
    CheckAppendHistory(history_, &violations);
    Names names;
    for (const std::string& text : violations.all())
      names.push_back(text.substr(0, text.find(':')));
    return names;
  }

 private:
  std::vector<AppendTxn> history_;
  uint64_t now_ = 0;
};

TEST_F(AppendHistoryTest, ASerialHistoryIsValid) {
  Add({R(kX, {}), A(kX, 1), R(kX, {1}), A(kX, 2), A(kY, 3)});
  Add({R(kX, {}), A(kX, 4), R(kX, {4})}, kFailed);
  Later();
  Add({R(kX, {1, 2}), A(kX, 5)});
  EXPECT_EQ(Anomalies({1, 2, 5}, {3}), Names{});
}

TEST_F(AppendHistoryTest, WriteSkewIsAllowed) {
  Add({R(kX, {}), R(kY, {}), A(kX, 1)});
  Add({R(kX, {}), R(kY, {}), A(kY, 2)});
  EXPECT_EQ(Anomalies({1}, {2}), Names{});
}

TEST_F(AppendHistoryTest, TheReadOnlyAnomalyIsAllowed) {
  Add({R(kX, {}), R(kY, {}), A(kX, 1)});
  Add({A(kY, 2)});
  Add({R(kX, {}), R(kY, {2})});
  EXPECT_EQ(Anomalies({1}, {2}), Names{});
}

TEST_F(AppendHistoryTest, WritesInOppositeOrdersAreG0) {
  Add({A(kX, 1), A(kY, 2)});
  Add({A(kX, 3), A(kY, 4)});
  EXPECT_EQ(Anomalies({1, 3}, {4, 2}), Names{"G0"});
}

TEST_F(AppendHistoryTest, AFailedWriteThatAppearsIsG1a) {
  Add({A(kX, 1)}, kFailed);
  EXPECT_EQ(Anomalies({1}), Names{"G1a"});
}

TEST_F(AppendHistoryTest, AnIntermediateReadIsG1b) {
  Add({A(kX, 1), A(kX, 2)});
  Add({R(kX, {1})}, kFailed);
  EXPECT_EQ(Anomalies({1, 2}), Names{"G1b"});
}

TEST_F(AppendHistoryTest, ReadingFromEachOtherIsG1c) {
  Add({A(kX, 1), R(kY, {2})});
  Add({A(kY, 2), R(kX, {1})});
  EXPECT_EQ(Anomalies({1}, {2}), Names{"G1c"});
}

TEST_F(AppendHistoryTest, ExtendingOneVersionTwiceIsALostUpdate) {
  Add({R(kX, {}), A(kX, 1)});
  Add({R(kX, {}), A(kX, 2)});
  EXPECT_THAT(Anomalies({2}), ::testing::Contains("lost update"));
}

TEST_F(AppendHistoryTest, ReadSkewIsGSingle) {
  Add({A(kX, 1), A(kY, 2)});
  Add({R(kX, {}), R(kY, {2})});
  EXPECT_EQ(Anomalies({1}, {2}), Names{"G-single"});
}

TEST_F(AppendHistoryTest, ALongForkIsGNonadjacent) {
  Add({A(kX, 1)});
  Add({A(kY, 2)});
  Add({R(kX, {1}), R(kY, {})});
  Add({R(kX, {}), R(kY, {2})});
  EXPECT_EQ(Anomalies({1}, {2}), Names{"G-nonadjacent"});
}

TEST_F(AppendHistoryTest, MissingAnAcknowledgedCommitViolatesRealTime) {
  Add({A(kX, 1)});
  Later();
  Add({A(kY, 2)});
  Later();
  Add({R(kX, {})});
  EXPECT_EQ(Anomalies({1}, {2}), Names{"G-single-realtime"});
}

TEST_F(AppendHistoryTest, AStaleSnapshotMayMissACommit) {
  Add({A(kX, 1)});
  Later();
  Add({R(kX, {})}).is_stale = true;
  EXPECT_EQ(Anomalies({1}), Names{});
}

TEST_F(AppendHistoryTest, AStaleSnapshotMustBeConsistent) {
  Add({A(kX, 1), A(kY, 2)});
  Later();
  Add({R(kX, {1}), R(kY, {})}).is_stale = true;
  EXPECT_EQ(Anomalies({1}, {2}), Names{"G-single"});
}

TEST_F(AppendHistoryTest, AnAcknowledgedWriteMustAppear) {
  Add({A(kX, 1)});
  EXPECT_EQ(Anomalies({}), Names{"lost write"});
}

TEST_F(AppendHistoryTest, AnUnknownCommitMayHappenLateOrNever) {
  Add({A(kX, 1)}, kUnknown);
  Add({A(kY, 2)}, kUnknown);
  Later();
  Add({R(kX, {})});
  EXPECT_EQ(Anomalies({1}), Names{});
}

TEST_F(AppendHistoryTest, AnUnknownCommitIsAtomic) {
  Add({A(kX, 1), A(kY, 2)}, kUnknown);
  EXPECT_EQ(Anomalies({1}), Names{"lost write"});
}

TEST_F(AppendHistoryTest, ImpossibleListsAreNamed) {
  Add({A(kX, 1), R(kX, {})});
  Add({A(kX, 2)});
  Add({R(kX, {2})});
  EXPECT_EQ(Anomalies({1, 2, 2}, {7}),
            (Names{"internal", "duplicate", "garbage", "incompatible order"}));
}

// A search that recurses, or an edge for each pair in real time, would not survive this.
TEST_F(AppendHistoryTest, FindsACycleThroughALongHistory) {
  Add({A(kX, 1)});
  for (uint32_t key = 10; key < 30'000; ++key) {
    Later();
    Add({A(key, key), R(key, {key})});
    Add({R(key, {key})});
  }
  Add({R(kX, {})});
  EXPECT_EQ(Anomalies({1}), Names{"G-single-realtime"});
}

}  // namespace
}  // namespace flotilla::testing
