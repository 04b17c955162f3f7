#include "tests/check/snapshot_history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace flotilla::testing {
namespace {

class SnapshotHistoryTest : public ::testing::Test {
 protected:
  using Id = SnapshotHistory::Id;
  using Kind = SnapshotHistory::Kind;

  Id Start(uint64_t start_ts, bool is_present = false) {
    const Id id = history_.Begin();
    history_.OnTimestamp(id, start_ts, is_present);
    return id;
  }
  // Its outcome is unknown.
  Id Prewrite(uint64_t start_ts, const std::vector<std::string>& keys, const std::string& value) {
    const Id id = Start(start_ts);
    for (const std::string& key : keys) history_.OnWrite(id, key, value);
    history_.BeginCommit(id);
    return id;
  }
  void Put(uint64_t start_ts, uint64_t commit_ts, const std::string& key,
           const std::string& value) {
    const Id id = Prewrite(start_ts, {key}, value);
    history_.OnRecord(key, Kind::kPut, start_ts, commit_ts);
    history_.OnCommitted(id, commit_ts);
  }
  void Commit(Id id, uint64_t start_ts, uint64_t commit_ts, Kind kind) {
    history_.BeginCommit(id);
    history_.OnRecord("a", kind, start_ts, commit_ts);
    history_.OnCommitted(id, commit_ts);
  }
  void ExpectValid() {
    history_.Check();
    EXPECT_THAT(violations_.all(), ::testing::IsEmpty());
  }
  void ExpectViolation(const std::string& text) {
    history_.Check();
    EXPECT_THAT(violations_.all(), ::testing::ElementsAre(::testing::HasSubstr(text)));
  }

  Violations violations_;
  SnapshotHistory history_{&violations_};
};

TEST_F(SnapshotHistoryTest, AReadSeesTheCommitsUpToItsTimestamp) {
  Put(1, 5, "a", "x");
  Put(5, 9, "a", "y");
  history_.OnGet(Start(4), "a", std::nullopt);
  history_.OnGet(Start(8), "a", "x");
  history_.OnGet(Start(9), "a", "y");
  ExpectValid();
  history_.OnGet(Start(10), "a", "x");
  ExpectViolation("a read at 10");
}

TEST_F(SnapshotHistoryTest, ACommitBelowAnEarlierReadIsFound) {
  history_.OnGet(Start(7), "a", std::nullopt);
  Put(1, 6, "a", "x");
  ExpectViolation("a read at 7");
}

TEST_F(SnapshotHistoryTest, AScanHasAllRowsAndTheOwnWrites) {
  Put(1, 2, "a", "x");
  Put(3, 4, "b", "y");
  Put(5, 6, "c", "z");
  const Id id = Start(7);
  history_.OnWrite(id, "b", std::nullopt);
  history_.OnWrite(id, "d", "w");
  history_.OnScan(id, {}, {{"a", "x"}, {"c", "z"}, {"d", "w"}});
  history_.OnScan(id, {.end = "d", .reverse = true, .limit = 1}, {{"c", "z"}});
  ExpectValid();
  history_.OnScan(Start(8), {}, {{"a", "x"}, {"c", "z"}});
  ExpectViolation("a read at 8");
}

TEST_F(SnapshotHistoryTest, WritersOfAKeyMustNotOverlap) {
  Put(1, 5, "a", "x");
  Put(4, 6, "a", "y");
  ExpectViolation("over a concurrent commit at 5");
}

TEST_F(SnapshotHistoryTest, ALockConflictsAndLeavesTheValue) {
  Put(1, 2, "a", "x");
  const Id id = Start(4);
  history_.OnLock(id, "a");
  Commit(id, 4, 5, Kind::kLock);
  history_.OnGet(Start(6), "a", "x");
  ExpectValid();
  Put(3, 7, "a", "y");
  ExpectViolation("over a concurrent commit at 5");
}

TEST_F(SnapshotHistoryTest, ALockingReadMayBeNewerThanTheSnapshot) {
  const Id id = Start(1);
  Put(2, 3, "a", "x");
  history_.OnLockedGet(id, "a", "x");
  history_.OnGet(id, "a", "x");
  Commit(id, 1, 8, Kind::kLock);
  ExpectValid();
}

TEST_F(SnapshotHistoryTest, AWriteUnderAnotherTransactionsLockIsFound) {
  const Id id = Start(1);
  history_.OnLockedGet(id, "a", std::nullopt);
  Put(2, 3, "a", "x");
  Commit(id, 1, 8, Kind::kLock);
  ExpectViolation("required nothing in a");
}

TEST_F(SnapshotHistoryTest, AnInsertMustNotReplaceAValue) {
  Put(1, 2, "a", "x");
  const Id id = Start(3);
  history_.OnWrite(id, "a", "y", /*is_insert=*/true);
  Commit(id, 3, 4, Kind::kPut);
  ExpectViolation("required nothing in a");
}

TEST_F(SnapshotHistoryTest, ALaterTransactionSeesAnAcknowledgedOne) {
  const Id earlier = history_.Begin();
  Put(1, 5, "a", "x");
  history_.OnTimestamp(earlier, 3, /*is_present=*/true);
  Start(5, /*is_present=*/true);
  ExpectValid();
  Start(4, /*is_present=*/true);
  ExpectViolation("does not see it");
}

TEST_F(SnapshotHistoryTest, CommitsAreInTheOrderOfRealTime) {
  Put(1, 9, "a", "x");
  Put(2, 8, "b", "y");
  ExpectViolation("the acknowledged commit at 9");
}

TEST_F(SnapshotHistoryTest, TheNewestValueIsAtLeastTheAcknowledgedOne) {
  Put(1, 2, "a", "x");
  const Id one = history_.Begin();
  const Id other = history_.Begin();
  Put(3, 4, "a", "y");
  history_.OnNewest(one, "a", "x");
  history_.OnNewest(other, "a", "y");
  ExpectValid();
  history_.OnNewest(history_.Begin(), "a", "x");
  ExpectViolation("was read as \"x\"");
}

TEST_F(SnapshotHistoryTest, TheNewestValueIsNeverAnUncommittedOne) {
  Prewrite(1, {"a"}, "x");
  history_.OnNewest(history_.Begin(), "a", "x");
  ExpectViolation("was read as \"x\"");
}

TEST_F(SnapshotHistoryTest, AnUndeterminedTransactionIsAllOrNothing) {
  Prewrite(1, {"a", "b"}, "x");
  Prewrite(2, {"a", "b"}, "y");
  for (const char* key : {"a", "b", "a"}) history_.OnRecord(key, Kind::kPut, 2, 3);
  ExpectValid();
  Prewrite(4, {"a", "b"}, "z");
  history_.OnRecord("a", Kind::kPut, 4, 5);
  ExpectViolation("but not on b");
}

TEST_F(SnapshotHistoryTest, AllKeysHaveOneCommitTimestamp) {
  Prewrite(1, {"a", "b"}, "x");
  history_.OnRecord("a", Kind::kPut, 1, 2);
  history_.OnRecord("b", Kind::kPut, 1, 3);
  ExpectViolation("but b at 3");
}

TEST_F(SnapshotHistoryTest, AFailedTransactionWritesNothing) {
  history_.OnFailed(Prewrite(1, {"a"}, "x"));
  history_.OnRecord("a", Kind::kPut, 1, 2);
  ExpectViolation("failed, but committed");
}

TEST_F(SnapshotHistoryTest, AnAcknowledgedTransactionIsNotLost) {
  history_.OnCommitted(Prewrite(1, {"a"}, "x"), 2);
  ExpectViolation("is lost");
}

TEST_F(SnapshotHistoryTest, NothingIsWrittenWithoutACommit) {
  history_.OnWrite(Start(1), "a", "x");
  history_.OnRecord("a", Kind::kPut, 1, 2);
  ExpectViolation("never asked to commit");
}

TEST_F(SnapshotHistoryTest, ACrashBlocksForTheTtlAndTheMargin) {
  using std::chrono::milliseconds;
  const Id id = Start(uint64_t{1000} << 18);
  history_.CheckBlocking(id, milliseconds(50), milliseconds(300), uint64_t{3350} << 18);
  ExpectValid();
  history_.CheckBlocking(id, milliseconds(50), milliseconds(300), uint64_t{3351} << 18);
  ExpectViolation("blocked a writer for 2301 ms");
}

}  // namespace
}  // namespace flotilla::testing
