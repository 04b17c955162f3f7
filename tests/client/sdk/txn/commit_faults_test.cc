// Commits under lost messages, splits and crashes, and how other clients resolve what they leave.
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

class CommitFaultTest : public TxnFixture {
 protected:
  // So that client_ knows the routes, and its requests leave in a known order: highest keys first.
  CommitFaultTest() {
    EXPECT_TRUE(BatchGet(Begin(), {"a", "n", "u"}).ok());
    Settle();
  }

  // Starts a commit and runs until it has that many locks.
  void CommitUntilLocked(Transaction& txn, size_t locks) {
    txn.CommitAsync({},
                    [result = result_](Committed committed) { *result = std::move(committed); });
    world_.RunUntil([&] { return world_.LockCount() == locks; });
  }
  Committed Result() {
    world_.RunUntil([&] { return result_->has_value(); });
    return **result_;
  }
  absl::StatusOr<LockResolution> Resolve(const LockRecord& lock, ResolveWhen when) {
    return world_.Await<absl::StatusOr<LockResolution>>(
        [&](auto done) { other_.ResolveLockAsync(lock, when, {}, done); });
  }
  std::vector<LockRecord> Locks(uint64_t limit = 0) {
    return world_
        .Await<absl::StatusOr<std::vector<LockRecord>>>(
            [&](auto done) { other_.ScanLocksAsync({}, limit, {}, done); })
        .value();
  }

  const std::shared_ptr<std::optional<Committed>> result_ =
      std::make_shared<std::optional<Committed>>();
};

std::vector<TxnFault> UnknownOutcomes(Loss loss) {
  errorpb::Error stale;
  stale.mutable_stale_command();
  errorpb::Error undetermined;
  undetermined.mutable_undetermined_result();
  return {{loss}, {loss, stale}, {loss, undetermined}};
}

TEST_F(CommitFaultTest, Scenario34ARepeatedRequestRevealsTheOutcome) {
  size_t versions = 0;
  for (const Loss loss : {Loss::kRequest, Loss::kAnswer}) {
    for (const TxnFault& fault : UnknownOutcomes(loss)) {
      for (const auto mode : {CommitMode::kOnePhase, CommitMode::kAsync, CommitMode::kTwoPhase}) {
        world_.Inject(mode == CommitMode::kTwoPhase ? "Commit" : "Prewrite", fault);
        const Committed result = Write({"a", "b"}, "1", {.commit_mode = mode});
        ASSERT_TRUE(result.ok()) << result.status();
        EXPECT_EQ(result->mode, mode);
        Settle();
        const KeyHistory history = History("b");
        ASSERT_EQ(history.versions.size(), ++versions);
        EXPECT_EQ(history.versions[0].commit_ts, result->commit_ts);
      }
    }
  }
}

TEST_F(CommitFaultTest, AnUnknownOutcomeIsUndeterminedAndNeitherRolledBackNorRetried) {
  for (const TxnFault& fault : UnknownOutcomes(Loss::kAnswer)) {
    for (const auto mode : {CommitMode::kOnePhase, CommitMode::kAsync, CommitMode::kTwoPhase}) {
      const std::string command = mode == CommitMode::kTwoPhase ? "Commit" : "Prewrite";
      world_.fault = [&](const std::string& name) { return name == command ? fault : TxnFault(); };
      int runs = 0;
      std::string value;
      const auto body = [&](Transaction& txn, auto done) {
        ++runs;
        std::move(done)(txn.Put("a", value = std::to_string(txn.start_ts())));
      };
      const Committed result = world_.Await<Committed>(
          [&](auto done) { client_.RunAsync(body, {.commit_mode = mode}, done); });
      EXPECT_TRUE(IsUndetermined(result.status())) << result.status();
      EXPECT_EQ(runs, 1);
      EXPECT_THAT(world_.TakeCalls(), Not(HasSubstr("Rollback")));
      world_.fault = [](const std::string&) { return TxnFault(); };
      EXPECT_EQ(All(), "a=" + value);
      Settle();
    }
  }
}

TEST_F(CommitFaultTest, ALostPrewriteOfTwoPhasesIsACertainFailure) {
  world_.fault = [](const std::string& name) {
    return TxnFault{name == "Prewrite" ? Loss::kDelayed : Loss::kNone};
  };
  const absl::Status status = Write({"a"}, "1", kTwoPhase).status();
  EXPECT_FALSE(status.ok() || IsUndetermined(status)) << status;
  Settle();
  world_.DeliverDelayed();
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(CommitFaultTest, ALockDoesNotProveThatADelayedOnePhaseCommitFails) {
  Transaction txn = Writing({"a"}, "late", {.lock_wait_timeout = 1s});
  Transaction holder = Begin(kPessimistic, &other_);
  ASSERT_TRUE(Lock(holder, {"a"}).ok());
  world_.Inject("Prewrite", {Loss::kDelayed});
  EXPECT_TRUE(IsUndetermined(Commit(txn).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(Rollback(txn)));
  ASSERT_TRUE(Rollback(holder).ok());
  world_.DeliverDelayed();
  EXPECT_EQ(All(), "a=late");
}

TEST_F(CommitFaultTest, AConflictProvesIt) {
  Transaction txn = Writing({"a"}, "late");
  Given({"a"}, "first");
  world_.Inject("Prewrite", {Loss::kDelayed});
  EXPECT_TRUE(IsConflict(Commit(txn).status()));
}

TEST_F(CommitFaultTest, KeysThatASplitRegroupsAreNotCommittedInOnePhase) {
  world_.Inject("Prewrite", {.before = [&] { world_.cluster.Split("b"); }});
  EXPECT_EQ(Write({"a", "c"}, "1")->mode, CommitMode::kAsync);
  const auto sent = world_.Sent<kvrpcpb::PrewriteRequest>();
  ASSERT_EQ(sent.size(), 3u);
  EXPECT_TRUE(sent[0].try_one_pc() && !sent[1].try_one_pc() && !sent[2].try_one_pc());
  EXPECT_EQ(All(), "a=1 c=1");
}

TEST_F(CommitFaultTest, AOnePhaseCommitIsRecognizedAfterALostAnswerAndASplit) {
  world_.Inject("Prewrite", {.loss = Loss::kAnswer, .after = [&] { world_.cluster.Split("b"); }});
  const Committed result = Write({"a", "c"}, "1", {.commit_mode = CommitMode::kOnePhase});
  EXPECT_EQ(result->mode, CommitMode::kOnePhase);
  EXPECT_EQ(History("c").versions.at(0).commit_ts, result->commit_ts);
}

TEST_F(CommitFaultTest, ItFallsBackToTwoPhasesWithTheStore) {
  world_.knows_max_ts = false;
  EXPECT_EQ(Write({"a"}, "1")->mode, CommitMode::kTwoPhase);
  world_.Inject("Prewrite", {.after = [&] { world_.knows_max_ts = true; }});
  EXPECT_EQ(Write({"b", "n"}, "2")->mode, CommitMode::kTwoPhase);
  EXPECT_EQ(All(), "a=1 b=2 n=2");
}

TEST_F(CommitFaultTest, Scenario36OnlyAnInvalidTimestampIsFinal) {
  errorpb::Error error;
  error.mutable_max_timestamp_not_synced();
  world_.Inject("Prewrite", {Loss::kRequest, error}, 3);
  EXPECT_TRUE(Write({"a"}, "1").ok());
  error.Clear();
  error.set_message("invalid max_ts update: too far ahead");
  world_.Inject("Get", {Loss::kRequest, error});
  EXPECT_TRUE(absl::IsInvalidArgument(Get(Begin(), "a").status()));
}

TEST_F(CommitFaultTest, AKeyInAMessageIsNotTakenForALostLock) {
  const auto refused = [this](const char* message) {
    kvrpcpb::KeyError error;
    error.set_abort(message);
    world_.Inject("Prewrite", {.key_error = error});
    return Write({"a"}, "1").status();
  };
  EXPECT_FALSE(IsLockLost(refused("LockTypeNotMatch: transaction 1 on key \"RolledBack\"")));
  EXPECT_TRUE(IsLockLost(refused("PessimisticLockNotFound: transaction 1 on key \"a\"")));
  EXPECT_TRUE(IsLockLost(refused("Txn(Mvcc(PessimisticLockNotFound { start_ts: 1 }))")));
}

TEST_F(CommitFaultTest, AReaderReadsAgainIfGarbageCollectionHasPassedTheLockItMet) {
  world_.Inject("Commit", Crashing(Loss::kNone));
  ASSERT_TRUE(Write({"a", "n"}, "1", kTwoPhase).ok());
  kvrpcpb::KeyError error;
  error.set_abort("OutcomeUnknown: transaction 1 may or may not have committed");
  world_.Inject("CheckTxnStatus", {.key_error = error});
  EXPECT_EQ(Text(Get(Open().value(), "n")), "1");
}

TEST_F(CommitFaultTest, ACollectedCommitIsUndeterminedOnlyAfterALostAnswer) {
  errorpb::Error error;
  error.set_message("OutcomeUnknown: transaction 1 may or may not have committed");
  error.mutable_undetermined_result();
  error.mutable_raft_entry_too_large();
  world_.Inject("Prewrite", {Loss::kRequest, error});
  EXPECT_TRUE(IsSnapshotTooOld(Write({"a"}, "1").status()));
  world_.Inject("Prewrite", {Loss::kAnswer});
  world_.Inject("Prewrite", {Loss::kRequest, error});
  EXPECT_TRUE(IsUndetermined(Write({"a"}, "2").status()));
}

TEST_F(CommitFaultTest, Scenario13AReaderCommitsTheSecondariesOfACrashedClient) {
  world_.Inject("Commit", Crashing(Loss::kNone));
  ASSERT_TRUE(Write({"a", "n", "u"}, "1", kTwoPhase).ok());
  const env::Instant start = world_.clock.Now();
  const Snapshot snapshot = Open().value();
  EXPECT_EQ(Text(Scan(snapshot, {"a", "t"})), "a=1 n=1");
  EXPECT_EQ(Text(Get(snapshot, "u")), "1");
  EXPECT_LT(world_.clock.Now() - start, 100ms);
  EXPECT_EQ(world_.Sent<kvrpcpb::CheckTxnStatusRequest>().size(), 1u) << "the outcome is cached";
  Settle();
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(CommitFaultTest, AReaderBelowTheCommitDoesNotReadThroughItsLock) {
  Transaction txn = Writing({"a", "n"}, "1", kTwoPhase);
  const Snapshot before = Open().value();
  world_.Inject("Commit", Crashing(Loss::kNone));
  ASSERT_TRUE(Commit(txn).ok());
  world_.Inject("ResolveLock", {Loss::kRequest});
  EXPECT_EQ(Text(Get(before, "n")), "none");
}

TEST_F(CommitFaultTest, Scenario14AWriterWaitsForTheTtlOfACrashedClient) {
  Transaction txn = Writing({"a", "n"}, "crashed", kTwoPhase);
  CommitUntilLocked(txn, 2);
  world_.Crash(client_);
  const env::Instant start = world_.clock.Now();
  ASSERT_TRUE(Write({"n"}, "next", {}, &other_).ok());
  EXPECT_GT(world_.clock.Now() - start, 2900ms);
  EXPECT_LT(world_.clock.Now() - start, 3200ms);
  EXPECT_EQ(All(), "n=next");
}

TEST_F(CommitFaultTest, Scenario15AReaderPassesALiveLockAndRaisesItsCommit) {
  Transaction txn = Writing({"a", "n"}, "1", kTwoPhase);
  world_.Inject("Commit", {Loss::kRequest}, 3);
  CommitUntilLocked(txn, 2);
  world_.RunFor(10ms);
  const Snapshot reader = Open().value();
  EXPECT_EQ(Text(BatchGet(reader, {"a", "n"})), "");
  EXPECT_FALSE(result_->has_value());
  EXPECT_GT(Result()->commit_ts, reader.timestamp());
  EXPECT_EQ(Text(Scan(reader)), "");
  EXPECT_EQ(All(), "a=1 n=1");
}

TEST_F(CommitFaultTest, Scenario24ACompleteAsyncCommitIsRecoveredAtItsTimestamp) {
  Transaction txn = Writing({"a", "n", "u"}, "1");
  world_.Inject("Prewrite", {});
  world_.Inject("Prewrite", {.before = [&] { world_.max_ts = world_.NextTimestamp() + 5; },
                             .after = [&] { world_.max_ts = 0; }});
  CommitUntilLocked(txn, 3);
  world_.Crash(client_);
  EXPECT_TRUE(
      IsLockWaitTimeout(Get(*Open({.timestamp = Result()->commit_ts}), "n", {1s}).status()));
  EXPECT_EQ(All(), "a=1 n=1 u=1");
  Settle();
  for (const char* key : {"a", "n", "u"}) {
    EXPECT_EQ(History(key).versions.at(0).commit_ts, Result()->commit_ts);
  }
}

TEST_F(CommitFaultTest, Scenario25AnIncompleteAsyncCommitIsRolledBack) {
  world_.Inject("Prewrite", Crashing(Loss::kDelayed));
  Transaction txn = Writing({"a", "n"}, "1");
  CommitUntilLocked(txn, 1);
  ASSERT_EQ(Locks().at(0).key, "a");
  EXPECT_EQ(All(), "");
  Settle();
  world_.DeliverDelayed();
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_TRUE(IsUndetermined(Result().status()));
}

TEST_F(CommitFaultTest, Scenario17AMissingPrimaryIsMarkedOnlyAfterTheTtl) {
  world_.Inject("Prewrite", {});
  world_.Inject("Prewrite", Crashing(Loss::kDelayed));
  Transaction txn = Writing({"a", "n"}, "1");
  CommitUntilLocked(txn, 1);
  const LockRecord lock = Locks().at(0);
  ASSERT_EQ(lock.key, "n");
  EXPECT_FALSE(Resolve(lock, ResolveWhen::kExpired)->is_resolved);
  world_.RunFor(4s);
  EXPECT_TRUE(Resolve(lock, ResolveWhen::kExpired)->is_resolved);
  world_.DeliverDelayed();
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(CommitFaultTest, Scenario31AnAsyncPrimaryWithAPlainSecondaryIsResolvedAsTwoPhases) {
  world_.knows_max_ts = false;
  world_.Inject("Prewrite", {.after = [&] { world_.knows_max_ts = true; }});
  Transaction txn = Writing({"a", "n"}, "1");
  CommitUntilLocked(txn, 2);
  world_.Crash(client_);
  ASSERT_TRUE(Locks().at(0).is_async_commit && !Locks().at(1).is_async_commit);
  EXPECT_EQ(All(), "");
  EXPECT_TRUE(world_.Sent<kvrpcpb::CheckTxnStatusRequest>().back().force_sync_commit());
}

TEST_F(CommitFaultTest, AnOperatorEndsARunningTransactionOnlyByForce) {
  Transaction txn = Writing({"a", "b", "n"}, "1", kTwoPhase);
  world_.Inject("Commit", {Loss::kRequest}, 4);
  CommitUntilLocked(txn, 3);
  EXPECT_EQ(Locks(2).size(), 2u);
  const LockRecord lock = Locks().at(2);
  EXPECT_EQ(lock.primary, "a");
  EXPECT_EQ(History("n").lock->start_ts, txn.start_ts());
  EXPECT_FALSE(Resolve(lock, ResolveWhen::kExpired)->is_resolved);
  EXPECT_TRUE(Resolve(lock, ResolveWhen::kAlways)->is_resolved);
  EXPECT_TRUE(IsLockLost(Result().status())) << Result().status();
  Settle();
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_EQ(All(), "");
}

// Clients such as client-go choose a new primary key after a failed statement, and may leave
// pessimistic locks behind that name the former one.
TEST_F(CommitFaultTest, AMarkOnAFormerPrimaryDoesNotRollBackACommittedTransaction) {
  world_.Inject("Commit", Crashing(Loss::kNone));
  const Committed result = Write({"a", "n"}, "1", kTwoPhase);
  ASSERT_TRUE(result.ok());
  LockRecord left_behind = Locks().at(0);
  left_behind.kind = WriteKind::kPessimisticLock;
  left_behind.primary = "former";
  left_behind.key = "x";
  ASSERT_TRUE(Resolve(left_behind, ResolveWhen::kAlways)->is_resolved);
  ASSERT_EQ(History("former").versions.at(0).kind, WriteKind::kRollback);
  left_behind.key = "y";
  ASSERT_TRUE(Resolve(left_behind, ResolveWhen::kExpired)->is_resolved);
  EXPECT_EQ(All(), "a=1 n=1");
}

TEST_F(CommitFaultTest, ALockWithTtlZeroIsRolledBackAtOnce) {
  Transaction txn = Writing({"a"}, "holder", kTwoPhase);
  world_.Inject("Commit", {Loss::kRequest}, 4);
  CommitUntilLocked(txn, 1);
  kvrpcpb::KeyError error;
  error.mutable_locked()->set_key(world_.cluster.codec().ToRequestKey("a"));
  error.mutable_locked()->set_primary_lock(error.locked().key());
  error.mutable_locked()->set_lock_version(txn.start_ts());
  world_.Inject("Prewrite", {.key_error = error});
  EXPECT_TRUE(Write({"a"}, "next", {}, &other_).ok());
  EXPECT_TRUE(IsLockLost(Result().status()));
}

TEST_F(CommitFaultTest, SecondariesAreBackgroundWorkThatClosingCanWaitFor) {
  ASSERT_TRUE(Write({"a", "n"}, "1").ok());
  txn::Services& services = world_.EngineOf(client_).services();
  EXPECT_EQ(services.background(), 1u);
  world_.RunUntil([&] { return services.background() == 0; });
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(CommitFaultTest, ClosingAtAnyStepEndsACommitWithATrueResult) {
  for (const auto mode : {CommitMode::kOnePhase, CommitMode::kAsync, CommitMode::kTwoPhase}) {
    int cancelled = 0;
    for (auto delay = 0ms;; ++delay) {
      SCOPED_TRACE(delay.count());
      TxnClient& closing = world_.AddClient();
      const Names keys = {"a", mode == CommitMode::kOnePhase ? "b" : "n"};
      Given(keys, "old");
      Transaction txn = Writing(keys, "new", {.commit_mode = mode}, &closing);
      Core& core = world_.EngineOf(closing).core();
      const Committed result = world_.Await<Committed>([&](auto done) {
        txn.CommitAsync({}, done);
        world_.RunFor(delay);
        core.StartClosing();
      });
      world_.RunUntil([&] { return core.in_flight() == 0; });
      world_.RunFor(4s);
      const std::string value = result.ok() ? "new" : "old";
      for (const std::string& key : keys) EXPECT_EQ(Text(Get(Open().value(), key)), value);
      if (result.ok()) break;
      EXPECT_TRUE(absl::IsCancelled(result.status())) << result.status();
      ++cancelled;
    }
    EXPECT_GT(cancelled, 0);
  }
}

TEST(DecidedCacheTest, ForgetsTheOldest) {
  txn::DecidedCache cache;
  for (Timestamp i = 1; i <= txn::DecidedCache::kCapacity + 1; ++i) cache.Add(i, i + 1);
  EXPECT_EQ(cache.Find(1), std::nullopt);
  EXPECT_EQ(cache.Find(2), 3u);
}

}  // namespace
}  // namespace flotilla::client::testing
