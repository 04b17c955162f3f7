// The numbered scenarios that need neither threads nor a cluster. A test does by hand what a client
// would do next.
#include <gtest/gtest.h>

#include "common/base/proto_text.h"
#include "tests/store/txn/command_runner.h"

namespace flotilla::store::txn {
namespace {

using Action = kvrpcpb::PrewriteRequest;
using kvrpcpb::WriteConflict;

// When the locks of these tests have expired.
constexpr Timestamp kExpired = AtMillis(kTestTtlMs + 1);

template <typename Response>
kvrpcpb::KeyError OnlyErrorOf(const Response& response) {
  EXPECT_EQ(response.errors_size(), 1) << response.ShortDebugString();
  return response.errors().empty() ? kvrpcpb::KeyError() : response.errors(0);
}

WriteConflict::Reason ConflictOf(const kvrpcpb::PrewriteResponse& response) {
  const kvrpcpb::KeyError error = OnlyErrorOf(response);
  EXPECT_TRUE(error.retryable().starts_with("write conflict"));
  return error.conflict().reason();
}

bool IsLockLost(const kvrpcpb::PrewriteResponse& response) {
  return OnlyErrorOf(response).abort().starts_with("PessimisticLockNotFound");
}

kvrpcpb::Mutation PutMutation(const std::string& key, const std::string& value) {
  return MutationOf(kvrpcpb::Put, key, value);
}

TEST(TxnScenario, S01_RepeatedPrewriteAndCommitLeaveOneRecord) {
  CommandRunner db;
  for (int i = 0; i < 2; ++i) db.Must(PutOf(10, "k", "v"));
  for (int i = 0; i < 2; ++i) db.Must(CommitOf(10, 20, {"k", "k"}));
  EXPECT_EQ(db.Stored("k").writes_size(), 1);
  EXPECT_EQ(db.Read("k", 20), "v");
  EXPECT_EQ(db.Read("k", 19), "(none)");
}

TEST(TxnScenario, S02_PrewriteAfterRollbackConflicts) {
  CommandRunner db;
  db.Must(PutOf(10, "k", "v"));
  db.Must(RollbackOf(10, {"k"}));
  EXPECT_EQ(ConflictOf(db.Run(PutOf(10, "k", "v"))), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S03_RollbackOfAnUnlockedKeyStopsALatePrewrite) {
  CommandRunner db;
  db.Must(RollbackOf(10, {"k"}));
  EXPECT_EQ(ConflictOf(db.Run(PutOf(10, "k", "v"))), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S04_RollbackAfterCommitAborts) {
  CommandRunner db;
  db.Write(10, 20, PutMutation("k", "v"));
  EXPECT_NE(db.Run(RollbackOf(10, {"k"})).error().abort(), "");
  EXPECT_EQ(db.Read("k"), "v");
}

TEST(TxnScenario, S05_CommitAfterRollbackFindsNoLock) {
  CommandRunner db;
  db.Must(PutOf(10, "k", "v"));
  db.Must(RollbackOf(10, {"k"}));
  const kvrpcpb::KeyError error = db.Run(CommitOf(10, 20, {"k"})).error();
  EXPECT_EQ(error.txn_lock_not_found().key(), "k");
  EXPECT_TRUE(error.retryable().starts_with("TxnLockNotFound"));
}

TEST(TxnScenario, S06_OneLockedKeyLeavesTheOtherUnlocked) {
  CommandRunner db;
  db.Must(PutOf(10, "b", "v"));
  const auto response = db.Run(PrewriteOf(11, {PutMutation("a", "1"), PutMutation("b", "2")}));
  EXPECT_EQ(OnlyErrorOf(response).locked().lock_version(), 10);
  EXPECT_FALSE(db.Stored("a").has_lock());
}

TEST(TxnScenario, S07_CommitAtAnotherStartIsNoConflict) {
  CommandRunner db;
  db.Write(10, 20, PutMutation("k", "first"));
  EXPECT_EQ(db.Read("k", 20), "first");
  db.Write(20, 30, PutMutation("k", "second"));
  EXPECT_EQ(db.Read("k"), "second");
}

TEST(TxnScenario, S08_MarkAndCommitAtOneTimestampBothSurvive) {
  CommandRunner db;
  db.max_ts = 19;
  EXPECT_EQ(db.Run(AsAsync(PutOf(10, "k", "v"))).min_commit_ts(), 20);
  db.Must(RollbackOf(20, {"k"}));
  db.Must(CommitOf(10, 20, {"k"}));
  EXPECT_EQ(db.Read("k", 20), "v");
  EXPECT_EQ(ConflictOf(db.Run(PutOf(20, "k", "late"))), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S09_InsertLooksAtTheNewestData) {
  CommandRunner db;
  for (const char* key : {"p", "d", "l"}) db.Write(10, 11, PutMutation(key, "v"));
  db.Write(12, 13, MutationOf(kvrpcpb::Del, "d"));
  db.Write(12, 13, MutationOf(kvrpcpb::Lock, "l"));
  const auto insert = [](const char* key) {
    return PrewriteOf(20, {MutationOf(kvrpcpb::Insert, key)});
  };
  EXPECT_EQ(OnlyErrorOf(db.Run(insert("p"))).already_exist().key(), "p");
  db.Must(insert("d"));
  EXPECT_EQ(OnlyErrorOf(db.Run(insert("l"))).already_exist().key(), "l");
}

TEST(TxnScenario, S10_InsertOverAnUnresolvedDeleteIsLocked) {
  CommandRunner db;
  db.Write(10, 11, PutMutation("k", "v"));
  db.Must(PrewriteOf(12, {PutMutation("p", "v"), MutationOf(kvrpcpb::Del, "k")}));
  db.Must(CommitOf(12, 13, {"p"}));
  EXPECT_TRUE(OnlyErrorOf(db.Run(PrewriteOf(20, {MutationOf(kvrpcpb::Insert, "k")}))).has_locked());
}

TEST(TxnScenario, S11_LockRecordConflictsWithAnOlderWriter) {
  CommandRunner db;
  db.Write(11, 20, MutationOf(kvrpcpb::Lock, "k"));
  EXPECT_EQ(ConflictOf(db.Run(PutOf(10, "k", "v"))), WriteConflict::Optimistic);
}

TEST(TxnScenario, S12_ValuesOfAllSizesAreReadBackOrLeaveNothing) {
  for (const size_t size : {0, 255, 256, 8 << 20}) {
    CommandRunner db;
    const std::string value(size, 'v');
    db.Must(PutOf(5, "k", value));
    db.Must(RollbackOf(5, {"k"}));
    EXPECT_EQ(db.CountEngineKeys(), 1) << "only the mark";
    db.Write(10, 20, PutMutation("k", value));
    EXPECT_TRUE(db.Read("k") == value) << size;
    EXPECT_EQ(db.Stored("k").values_size(), size > 255 ? 1 : 0);
  }
}

TEST(TxnScenario, S13_ReaderCommitsTheSecondaryOfADeadClient) {
  CommandRunner db;
  db.Must(PrewriteOf(10, {PutMutation("p", "1"), PutMutation("s", "2")}));
  db.Must(CommitOf(10, 20, {"p"}));
  const kvrpcpb::LockInfo lock = db.Run(GetOf("s", 30)).error().locked();
  EXPECT_EQ(db.Run(StatusOf(lock.lock_version(), lock.primary_lock(), 30)).commit_version(), 20);
  db.Must(ResolveOf(10, 20, {"s"}));
  EXPECT_EQ(db.Read("s", 30), "2");
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S14_ExpiredPrimaryIsRolledBack) {
  CommandRunner db;
  db.Must(PutOf(10, "p", "v"));
  EXPECT_EQ(db.Run(StatusOf(10, "p", kExpired - 1)).lock_ttl(), kTestTtlMs);
  EXPECT_EQ(db.Run(StatusOf(10, "p", kExpired)).action(), kvrpcpb::TTLExpireRollback);
  EXPECT_TRUE(db.Run(CommitOf(10, 20, {"p"})).error().has_txn_lock_not_found());
}

TEST(TxnScenario, S15_ReaderPushesTheCommitAboveItself) {
  CommandRunner db;
  kvrpcpb::PrewriteRequest prewrite = PutOf(10, "p", "v");
  prewrite.set_min_commit_ts(11);
  db.Must(prewrite);
  kvrpcpb::CheckTxnStatusRequest check = StatusOf(10, "p", 30);
  check.set_caller_start_ts(30);
  EXPECT_EQ(db.Run(check).action(), kvrpcpb::MinCommitTSPushed);
  EXPECT_EQ(db.Read("p", 30), "(none)");
  EXPECT_EQ(db.Run(CommitOf(10, 30, {"p"})).error().commit_ts_expired().min_commit_ts(), 31);
  db.Must(CommitOf(10, 31, {"p"}));
}

TEST(TxnScenario, S17_PrimaryThatIsCheckedBeforeItsPrewrite) {
  CommandRunner db;
  db.Must(PutOf(10, "s", "v", "p"));
  kvrpcpb::CheckTxnStatusRequest check = StatusOf(10, "p", 30);
  EXPECT_TRUE(db.Run(check).error().has_txn_not_found());
  check.set_rollback_if_not_exist(true);
  EXPECT_EQ(db.Run(check).action(), kvrpcpb::LockNotExistRollback);
  EXPECT_EQ(ConflictOf(db.Run(PutOf(10, "p", "v"))), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S18_HeartbeatKeepsTheLockAlive) {
  CommandRunner db;
  db.Must(PutOf(10, "p", "v"));
  kvrpcpb::TxnHeartBeatRequest beat;
  beat.set_primary_lock("p");
  beat.set_start_version(10);
  beat.set_advise_lock_ttl(500);
  EXPECT_EQ(db.Run(beat).lock_ttl(), 500);
  EXPECT_EQ(db.Run(StatusOf(10, "p", kExpired)).lock_ttl(), 500);
}

TEST(TxnScenario, S19_TenThousandLocksAreResolvedAndNoOthers) {
  CommandRunner db;
  std::vector<kvrpcpb::Mutation> mutations(10'000);
  for (size_t i = 0; i < mutations.size(); ++i) mutations[i] = PutMutation(std::to_string(i), "v");
  db.Must(PrewriteOf(10, mutations));
  db.Must(PutOf(11, "5 other", "v"));
  kvrpcpb::ResolveLockRequest resolve;
  for (const kvrpcpb::LockInfo& lock : db.Locks()) resolve.add_keys(lock.key());
  resolve.add_txn_infos()->set_txn(10);
  resolve.mutable_txn_infos(0)->set_status(20);
  db.Must(resolve);
  const std::vector<kvrpcpb::LockInfo> left = db.Locks();
  ASSERT_EQ(left.size(), 1);
  EXPECT_EQ(left[0].key(), "5 other");
  EXPECT_EQ(db.Run(ScanOf(20, 10'240)).pairs_size(), 10'001);
}

TEST(TxnScenario, S20_LaterMarkDoesNotReplaceAnEarlierOne) {
  CommandRunner db;
  db.Must(RollbackOf(10, {"k"}));
  db.Must(RollbackOf(20, {"k"}));
  EXPECT_EQ(ConflictOf(db.Run(PutOf(10, "k", "v"))), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S21_CheckAtTheMaximumRollsBackALiveLock) {
  CommandRunner db;
  kvrpcpb::PrewriteRequest prewrite = PutOf(AtMillis(5), "p", "v");
  prewrite.set_lock_ttl(UINT64_MAX);
  db.Must(prewrite);
  EXPECT_EQ(db.Run(StatusOf(AtMillis(5), "p", kMaxTimestamp - 1)).lock_ttl(), UINT64_MAX);
  EXPECT_EQ(db.Run(StatusOf(AtMillis(5), "p", kMaxTimestamp)).action(), kvrpcpb::TTLExpireRollback);
}

TEST(TxnScenario, S22_AsyncCommitLiesAboveEarlierReads) {
  CommandRunner db;
  db.max_ts = 50;
  EXPECT_EQ(db.Run(AsAsync(PutOf(10, "k", "v"))).min_commit_ts(), 51);
  EXPECT_EQ(db.Read("k", 50), "(none)");
  EXPECT_EQ(db.Read("k", 51), "(locked)");
}

TEST(TxnScenario, S24_PrewrittenAsyncCommitOutlivesItsClient) {
  CommandRunner db;
  db.Must(AsAsync(PutOf(10, "p", "1"), {"s"}));
  db.max_ts = 40;
  db.Must(AsAsync(PutOf(10, "s", "2", "p")));
  const kvrpcpb::LockInfo primary = db.Run(StatusOf(10, "p", kExpired)).lock_info();
  ASSERT_EQ(primary.secondaries_size(), 1);
  const auto secondaries = db.Run(SecondariesOf(10, {primary.secondaries(0)}));
  ASSERT_EQ(secondaries.locks_size(), 1);
  EXPECT_EQ(std::max(primary.min_commit_ts(), secondaries.locks(0).min_commit_ts()), 41);
  db.Must(ResolveOf(10, 41, {"p", "s"}));
  EXPECT_EQ(db.Read("p", 41) + db.Read("s", 41), "12");
}

TEST(TxnScenario, S25_MissingSecondaryRollsBackAnAsyncCommit) {
  CommandRunner db;
  db.Must(AsAsync(PrewriteOf(10, {PutMutation("p", "1"), PutMutation("s", "2")}), {"s", "t"}));
  EXPECT_EQ(OneLineText(db.Run(SecondariesOf(10, {"s", "t"}))), "");
  EXPECT_EQ(ConflictOf(db.Run(AsAsync(PutOf(10, "t", "3", "p")))), WriteConflict::SelfRolledBack);
  db.Must(ResolveOf(10, 0, {"p", "s", "t"}));
  EXPECT_EQ(db.Run(ScanOf(99, 9)).pairs_size(), 0);
}

kvrpcpb::PrewriteRequest IndexKeyPrewrite() {
  return AsAsync(AsPessimistic(PutOf(10, "index", "v", "row"), 15, Action::SKIP_PESSIMISTIC_CHECK));
}

TEST(TxnScenario, S27_RetryAfterAResolverCommittedReturnsItsTimestamp) {
  CommandRunner db;
  db.Must(IndexKeyPrewrite());
  db.Must(ResolveOf(10, 16, {"index"}));
  db.Write(20, 21, PutMutation("index", "later"));
  db.max_ts = 30;
  EXPECT_EQ(db.Run(IndexKeyPrewrite()).min_commit_ts(), 16);
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S28_SuchARetryDoesNotFallBack) {
  CommandRunner db;
  kvrpcpb::PrewriteRequest prewrite = IndexKeyPrewrite();
  prewrite.set_max_commit_ts(20);
  db.Must(prewrite);
  db.max_ts = 30;
  EXPECT_EQ(db.Run(prewrite).min_commit_ts(), 16);
  db.Must(ResolveOf(10, 16, {"index"}));
  EXPECT_EQ(db.Run(prewrite).min_commit_ts(), 16);
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S29_FirstPrewriteOfAMarkedIndexKeyIsRefused) {
  CommandRunner db;
  db.Must(AsAsync(AsPessimistic(PutOf(10, "row", "v"), 15), {"index"}));
  EXPECT_EQ(db.Run(SecondariesOf(10, {"index"})).locks_size(), 0);
  EXPECT_EQ(ConflictOf(db.Run(IndexKeyPrewrite())), WriteConflict::SelfRolledBack);
}

TEST(TxnScenario, S30_RetryOfAFallbackFallsBackAgain) {
  CommandRunner db;
  kvrpcpb::PrewriteRequest prewrite = AsAsync(PutOf(10, "k", "v"));
  prewrite.set_try_one_pc(true);
  db.max_ts = std::nullopt;
  EXPECT_EQ(OneLineText(db.Run(prewrite)), "");
  db.max_ts = 12;
  EXPECT_EQ(OneLineText(db.Run(prewrite)), "");
  EXPECT_EQ(db.Locks().size(), 1);
}

TEST(TxnScenario, S31_PartlyAsyncCommitIsResolvedInTwoPhases) {
  for (const bool primary_falls_back : {true, false}) {
    CommandRunner db;
    db.max_ts = primary_falls_back ? std::nullopt : std::optional<Timestamp>(12);
    db.Must(AsAsync(PutOf(10, "p", "1"), {"s"}));
    db.max_ts = primary_falls_back ? std::optional<Timestamp>(12) : std::nullopt;
    db.Must(AsAsync(PutOf(10, "s", "2", "p")));
    kvrpcpb::CheckTxnStatusRequest check = StatusOf(10, "p", kExpired);
    if (!primary_falls_back) {
      EXPECT_TRUE(db.Run(check).lock_info().use_async_commit());
      EXPECT_FALSE(db.Run(SecondariesOf(10, {"s"})).locks().at(0).use_async_commit());
      check.set_force_sync_commit(true);
    }
    EXPECT_EQ(db.Run(check).action(), kvrpcpb::TTLExpireRollback);
    db.Must(ResolveOf(10, 0, {"s"}));
    EXPECT_EQ(db.Run(ScanOf(99, 9)).pairs_size(), 0);
  }
}

TEST(TxnScenario, S35_DelayedPrewriteAfterTheCommitWritesNothing) {
  CommandRunner db;
  // The first key would fail the request by itself.
  const auto prewrite =
      PrewriteOf(10, {MutationOf(kvrpcpb::CheckNotExists, "a"), PutMutation("k", "v")});
  db.Must(prewrite);
  db.Must(CommitOf(10, 20, {"k"}));
  db.Write(21, 22, PutMutation("a", "v"));
  db.Must(prewrite);
  EXPECT_TRUE(db.last_writes.operations.empty());
}

TEST(TxnScenario, S37_LockBelowACommitConflicts) {
  CommandRunner db;
  db.Write(11, 20, PutMutation("k", "v"));
  EXPECT_EQ(OnlyErrorOf(db.Run(LockOf(10, 19, "k"))).conflict().reason(),
            WriteConflict::PessimisticRetry);
  db.Must(LockOf(10, 20, "k"));
}

TEST(TxnScenario, S38_ForUpdateTsNeverFalls) {
  CommandRunner db;
  db.Must(LockOf(10, 30, "k"));
  db.Must(LockOf(10, 20, "k"));
  EXPECT_EQ(db.Stored("k").lock().for_update_ts(), 30);
}

TEST(TxnScenario, S39_CommitOfAPessimisticLockLeavesNoRecord) {
  CommandRunner db;
  db.Run(UnlockOf(10, 10, {"k"}));
  db.Must(LockOf(10, 10, "k", "p"));
  db.Must(ResolveOf(10, 20, {"k"}));
  EXPECT_EQ(db.CountEngineKeys(), 0);
}

TEST(TxnScenario, S40_StaleForcedLockDoesNotOverwriteACommit) {
  CommandRunner db;
  const auto lock = AsForced(LockOf(10, 10, "k", "p"));
  db.Must(lock);
  db.Run(UnlockOf(10, 10, {"k"}));
  db.Write(11, 20, PutMutation("k", "other"));
  db.Must(lock);
  db.Must(ResolveOf(10, 20, {"k"}));
  EXPECT_EQ(db.Read("k", 20), "other");
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S41_StaleForcedLockOnThePrimaryDoesNotUndoTheCommit) {
  CommandRunner db;
  const auto lock = AsForced(LockOf(10, 10, "k1"));
  db.Must(lock);
  db.Must(AsPessimistic(PrewriteOf(10, {PutMutation("k1", "1"), PutMutation("k2", "2")}), 10));
  db.Must(CommitOf(10, 20, {"k1"}));
  db.Must(lock);
  EXPECT_NE(db.Run(RollbackOf(10, {"k1"})).error().abort(), "");
  EXPECT_EQ(db.Run(StatusOf(10, "k1", kExpired)).commit_version(), 20);
  db.Must(ResolveOf(10, 20, {"k2"}));
  EXPECT_EQ(db.Read("k2", 20), "2");
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S42_LockThatWasTakenAgainIsNotTheExpectedOne) {
  CommandRunner db;
  db.Write(11, 20, PutMutation("k", "other"));
  EXPECT_EQ(db.Run(AsForced(LockOf(10, 10, "k"))).results().at(0).locked_with_conflict_ts(), 20);
  kvrpcpb::PrewriteRequest prewrite = AsPessimistic(PutOf(10, "k", "v"), 10);
  prewrite.add_for_update_ts_constraints()->set_expected_for_update_ts(10);
  EXPECT_TRUE(IsLockLost(db.Run(prewrite)));
}

TEST(TxnScenario, S43_FormerPrimaryDoesNotDecideTheTransaction) {
  CommandRunner db;
  db.Must(LockOf(10, 10, "k3", "k1"));
  db.Must(AsPessimistic(PrewriteOf(10, {PutMutation("k2", "2"), PutMutation("k1", "1")}), 12));
  kvrpcpb::CheckTxnStatusRequest check = StatusOf(10, "k1", kExpired);
  check.set_resolving_pessimistic_lock(true);
  EXPECT_EQ(db.Run(check).error().primary_mismatch().lock_info().primary_lock(), "k2");
  db.Run(UnlockOf(10, kMaxTimestamp, {"k3"}));
  db.Must(CommitOf(10, 20, {"k2", "k1"}));
  EXPECT_TRUE(db.Locks().empty());
}

TEST(TxnScenario, S44_LostLockMattersOnlyIfTheKeyChanged) {
  CommandRunner db;
  db.Write(5, 6, PutMutation("unchanged", "v"));
  db.Write(11, 12, PutMutation("changed", "v"));
  db.Must(AsPessimistic(PutOf(10, "unchanged", "v"), 15));
  EXPECT_TRUE(IsLockLost(db.Run(AsPessimistic(PutOf(10, "changed", "v"), 15))));
}

TEST(TxnScenario, S45_LockOnAnIndexKeyIsReportedWithoutTtl) {
  CommandRunner db;
  db.Must(PutOf(8, "index", "v"));
  const kvrpcpb::LockInfo lock = OnlyErrorOf(db.Run(IndexKeyPrewrite())).locked();
  EXPECT_EQ(lock.lock_version(), 8);
  EXPECT_EQ(lock.lock_ttl(), 0);
}

TEST(TxnScenario, S46_PessimisticRollbackLeavesAPrewrittenLock) {
  CommandRunner db;
  db.Must(LockOf(10, 10, "k"));
  db.Must(AsPessimistic(PutOf(10, "k", "v"), 10));
  db.Run(UnlockOf(10, kMaxTimestamp, {"k"}));
  db.Must(CommitOf(10, 20, {"k"}));
}

TEST(TxnScenario, S51_ResolvedLocksAreSkippedAndCommittedOnesRead) {
  CommandRunner db;
  const std::string long_value(300, 'n');
  db.Write(5, 6, PutMutation("k", "old"));
  db.Must(PutOf(10, "k", long_value, "p"));
  kvrpcpb::GetRequest get = GetOf("k", 30);
  get.mutable_context()->add_resolved_locks(10);
  EXPECT_EQ(db.Run(get).value(), "old");
  get.clear_context();
  get.mutable_context()->add_committed_locks(10);
  EXPECT_EQ(db.Run(get).value(), long_value);
  get.set_need_commit_ts(true);
  EXPECT_TRUE(db.Run(get).error().has_locked());
}

TEST(TxnScenario, S52_ScanReportsALockedKeyInItsPlace) {
  CommandRunner db;
  for (const char* key : {"d", "f"}) db.Write(5, 6, PutMutation(key, "v"));
  db.Must(PutOf(10, "e", "v"));
  for (const bool reverse : {false, true}) {
    kvrpcpb::ScanRequest scan = ScanOf(30, 3);
    scan.set_reverse(reverse);
    const kvrpcpb::ScanResponse response = db.Run(scan);
    ASSERT_EQ(response.pairs_size(), 3);
    EXPECT_EQ(response.pairs(1).key(), "e");
    EXPECT_EQ(response.pairs(1).error().locked().key(), "e");
    EXPECT_EQ(response.pairs(2).key(), reverse ? "d" : "f");
  }
}

TEST(TxnScenario, S57_ReadAtTheSafePointIsUnchanged) {
  CommandRunner db;
  for (const Timestamp start : {10, 20, 30})
    db.Write(start, start + 1, PutMutation("k", std::to_string(start)));
  db.Collect(25);
  EXPECT_EQ(db.Read("k", 25), "20");
  EXPECT_EQ(db.Read("k", 31), "30");
  EXPECT_EQ(db.CountEngineKeys(), 2);
}

TEST(TxnScenario, S58_DeletedValueNeverComesBack) {
  for (const bool has_newer : {false, true}) {
    CommandRunner db;
    for (const Timestamp start : {10, 20, 30}) db.Write(start, start + 1, PutMutation("k", "v"));
    db.Write(40, 41, MutationOf(kvrpcpb::Del, "k"));
    if (has_newer) db.Write(60, 61, PutMutation("k", "new"));
    for (std::optional<std::string> from = ""; from;) {
      from = db.CollectStep(*from, 50, 1);
      EXPECT_EQ(db.Read("k", 50), "(none)");
    }
    EXPECT_EQ(db.CountEngineKeys(), has_newer ? 1 : 0);
  }
}

}  // namespace
}  // namespace flotilla::store::txn
