// Transaction::Expect: values that are checked at the commit timestamp, without locks.
#include <optional>

#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

class ExpectTest : public TxnFixture {
 protected:
  using Pending = std::shared_ptr<std::optional<Committed>>;

  ExpectTest() { Given({"flag"}, "on"); }

  // Puts "1" into `key` if the flag is on.
  Transaction Guarded(const std::string& key, const TxnOptions& options = {}) {
    Transaction txn = Writing({key}, "1", options);
    EXPECT_TRUE(txn.Expect("flag", "on").ok());
    return txn;
  }
  static Pending StartCommit(Transaction& txn) {
    auto result = std::make_shared<std::optional<Committed>>();
    txn.CommitAsync({}, [result](Committed committed) { *result = std::move(committed); });
    return result;
  }
  Committed Outcome(const Pending& result) {
    world_.RunUntil([&] { return result->has_value(); });
    return **result;
  }
  // Requests of that command are lost, and so repeated, until Release. Returns after the first.
  void HoldAt(const std::string& command) {
    held_ = 0;
    world_.fault = [this, command](const std::string& name) {
      held_ += name == command;
      return TxnFault{name == command ? Loss::kRequest : Loss::kNone};
    };
    world_.RunUntil([this] { return held_ > 0; });
  }
  void Release() {
    world_.fault = [](const std::string&) { return TxnFault(); };
  }

  int held_ = 0;
};

TEST_F(ExpectTest, TransactionsThatExpectOneKeyDoNotConflict) {
  std::vector<Transaction> txns;
  for (const char* key : {"a", "n", "u"}) txns.push_back(Guarded(key));
  Transaction writer = Writing({"flag"}, "off", {}, &other_);
  std::vector<Pending> results;
  results.reserve(txns.size());
  for (Transaction& txn : txns) results.push_back(StartCommit(txn));
  for (const Pending& result : results) EXPECT_EQ(Outcome(result).status(), absl::OkStatus());
  EXPECT_EQ(History("flag").versions.size(), 1u);
  EXPECT_TRUE(Commit(writer).ok()) << "a writer that began before them does not conflict either";
}

TEST_F(ExpectTest, AWriteUpToTheCommitTimestampIsSeen) {
  for (const TxnOptions& options : {TxnOptions(), kPessimistic}) {
    Given({"flag"}, "on");
    Transaction txn = Guarded("n", options);
    // Between the prewrite and the commit timestamp.
    Transaction writer = Writing({"flag"}, "off", {}, &other_);
    world_.Inject("Prewrite", {.after = [&] { ASSERT_TRUE(Commit(writer).ok()); }});
    const absl::Status status = Commit(txn).status();
    EXPECT_TRUE(IsConflict(status)) << status;
    Settle();
    EXPECT_EQ(world_.LockCount(), 0u);
    EXPECT_EQ(All(), "flag=off");
  }
}

TEST_F(ExpectTest, AbsentAndEmptyDiffer) {
  Given({"empty"}, "");
  const auto commits = [&](const char* key, std::optional<std::string_view> value) {
    Transaction txn = Begin();
    return txn.Expect(key, value).ok() && Commit(txn).ok();
  };
  EXPECT_TRUE(commits("empty", ""));
  EXPECT_FALSE(commits("empty", std::nullopt));
  EXPECT_TRUE(commits("missing", std::nullopt));
  EXPECT_FALSE(commits("missing", ""));
}

TEST_F(ExpectTest, OwnWritesDoNotCountAndContradictionsEndTheTransaction) {
  Transaction own = Guarded("flag");
  EXPECT_TRUE(Commit(own).ok());
  Transaction txn = Guarded("a");
  EXPECT_TRUE(absl::IsInvalidArgument(txn.Expect("flag", "1")));
  EXPECT_TRUE(absl::IsInvalidArgument(Commit(txn).status()));
}

// The writer of the flag is not delayed, so its commit is acknowledged first. A client that has
// replaced a leader's token must still see all writes of the old leader.
TEST_F(ExpectTest, AReadAfterALaterWriteOfTheKeyWaitsForTheCommit) {
  Transaction txn = Guarded("n");
  const Pending result = StartCommit(txn);
  HoldAt("Commit");
  const CommitResult later = Write({"flag"}, "off", {}, &other_).value();
  const Snapshot snapshot = Open().value();
  Names reads;
  other_.GetAsync("n", {}, [&](const Read& value) { reads.push_back(Text(value)); });
  snapshot.GetAsync("n", {}, [&](const Read& value) { reads.push_back(Text(value)); });
  world_.RunFor(100ms);
  Release();
  EXPECT_LT(Outcome(result).value().commit_ts, later.commit_ts);
  world_.RunUntil([&] { return reads.size() == 2; });
  EXPECT_EQ(reads, (Names{"1", "1"}));
}

TEST_F(ExpectTest, ARunningWriterOfTheKeyCommitsAbove) {
  Transaction writer = Writing({"flag"}, "off", kTwoPhase, &other_);
  Transaction txn = Guarded("n");
  // The writer has its commit timestamp, and the request that carries it is late.
  Committed guarded;
  world_.Inject("Commit", {.before = [&] { guarded = Commit(txn); }});
  const Committed written = Commit(writer);
  EXPECT_LT(guarded.value().commit_ts, written.value().commit_ts);
}

TEST_F(ExpectTest, ACommittedWriterWhoseLocksRemainIsSeen) {
  Transaction txn = Guarded("n");
  world_.fault = [](const std::string& name) {
    return TxnFault{name == "Commit" ? Loss::kRequest : Loss::kNone};
  };
  ASSERT_EQ(Write({"flag", "u"}, "off", {}, &other_).value().mode, CommitMode::kAsync);
  world_.Crash(other_);
  Release();
  EXPECT_TRUE(IsConflict(Commit(txn).status()));
}

TEST_F(ExpectTest, OfTwoThatExpectWhatTheOtherWritesOneCommitsAtAnyOffset) {
  for (int offset = -12; offset <= 12; ++offset) {
    for (const bool other_locks : {false, true}) {
      const std::string suffix = std::to_string(offset) + (other_locks ? "l" : "e");
      Transaction first = Writing({"a" + suffix}, "1");
      Transaction second = Writing({"n" + suffix}, "1", {}, &other_);
      ASSERT_TRUE(first.Expect("n" + suffix, std::nullopt).ok());
      ASSERT_TRUE(other_locks ? Lock(second, {"a" + suffix}).ok()
                              : second.Expect("a" + suffix, std::nullopt).ok());
      const Pending early = StartCommit(offset < 0 ? first : second);
      world_.RunFor(std::chrono::milliseconds(std::abs(offset)));
      const Pending late = StartCommit(offset < 0 ? second : first);
      const int commits = Outcome(early).ok() + Outcome(late).ok();
      // Both may give way to a lock that the other is about to release.
      EXPECT_TRUE(commits == 1 || (commits == 0 && other_locks)) << suffix << ": " << commits;
      Settle();
    }
  }
}

TEST_F(ExpectTest, ACommitIsNeverMovedToATimestampThatWasNotChecked) {
  Transaction txn = Guarded("n");
  kvrpcpb::KeyError expired;
  expired.mutable_commit_ts_expired();
  world_.Inject("Commit", {.key_error = expired});
  EXPECT_TRUE(IsConflict(Commit(txn).status()));
  Settle();
  EXPECT_EQ(All(), "flag=on");
}

TEST_F(ExpectTest, AClientThatCrashesBeforeTheCheckIsRolledBack) {
  Transaction txn = Guarded("n");
  world_.Inject("BatchGet", Crashing(Loss::kRequest));
  const absl::Status status = Commit(txn).status();
  EXPECT_FALSE(status.ok() || IsUndetermined(status)) << status;
  EXPECT_EQ(All(), "flag=on");
}

}  // namespace
}  // namespace flotilla::client::testing
