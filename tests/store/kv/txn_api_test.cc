// What other clients must find in the responses of the transactional handlers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "common/base/proto_text.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class TxnApiTest : public ::testing::Test {
 protected:
  using Names = std::vector<std::string>;

  void TearDown() override { txns_.scheduler.Stop(); }

  // In the default keyspace.
  static std::string Key(const std::string& name) { return std::string("x\0\0\0", 4) + name; }
  // Recent enough to be above the store's max-read timestamp.
  txn::Timestamp Now() {
    Pass(std::chrono::milliseconds(1));
    return txns_.pd.Now();
  }
  void Pass(env::Duration time) {
    for (const env::Instant end = region_.clock.Now() + time; region_.clock.Now() < end;) {
      region_.clock.Advance(std::chrono::milliseconds(1));
      region_.published->lease.Extend(Term(6), region_.clock.Now() + std::chrono::seconds(1));
      txns_.scheduler.RunOnce();
    }
  }

  template <typename Request, typename Response, typename Done>
  Response Ask(void (TxnApi::*handler)(const Request&, Response*, Done), Request request) {
    region_.FillContext(request.mutable_context());
    Response response;
    bool is_answered = false;
    (txns_.api.*handler)(
        request, &response,
        region_.Examined(request, &response, [&](const absl::Status&) { is_answered = true; }));
    for (int i = 0; i < 100 && !is_answered; ++i) Pass(std::chrono::milliseconds(1));
    CHECK(is_answered);
    return response;
  }

  static kvrpcpb::PrewriteRequest PrewriteOf(txn::Timestamp start_ts, const Names& names,
                                             kvrpcpb::Op op = kvrpcpb::Put) {
    kvrpcpb::PrewriteRequest request;
    request.set_start_version(start_ts);
    request.set_primary_lock(Key(names.front()));
    request.set_lock_ttl(60'000);
    for (const std::string& name : names) {
      kvrpcpb::Mutation& mutation = *request.add_mutations();
      mutation.set_op(op);
      mutation.set_key(Key(name));
      mutation.set_value("v");
    }
    return request;
  }
  static kvrpcpb::PrewriteRequest OnePhase(kvrpcpb::PrewriteRequest request) {
    request.set_try_one_pc(true);
    return request;
  }
  static kvrpcpb::CommitRequest CommitOf(txn::Timestamp start_ts, txn::Timestamp commit_ts,
                                         const Names& names) {
    kvrpcpb::CommitRequest request;
    request.set_start_version(start_ts);
    request.set_commit_version(commit_ts);
    for (const std::string& name : names) request.add_keys(Key(name));
    return request;
  }
  static kvrpcpb::PessimisticLockRequest LockOf(txn::Timestamp start_ts) {
    kvrpcpb::PessimisticLockRequest request;
    request.add_mutations()->set_key(Key("k"));
    request.mutable_mutations(0)->set_op(kvrpcpb::PessimisticLock);
    request.set_primary_lock(Key("k"));
    request.set_start_version(start_ts);
    request.set_for_update_ts(start_ts);
    return request;
  }
  static kvrpcpb::BatchRollbackRequest RollbackOf(txn::Timestamp start_ts) {
    kvrpcpb::BatchRollbackRequest request;
    request.set_start_version(start_ts);
    request.add_keys(Key("k"));
    return request;
  }
  static kvrpcpb::CheckTxnStatusRequest StatusOf(txn::Timestamp start_ts, txn::Timestamp now) {
    kvrpcpb::CheckTxnStatusRequest request;
    request.set_primary_key(Key("k"));
    request.set_lock_ts(start_ts);
    request.set_current_ts(now);
    request.set_rollback_if_not_exist(true);
    return request;
  }
  template <typename Response>
  static std::string AbortOf(const Response& response) {
    return response.errors().empty() ? "" : response.errors(0).abort();
  }

  kvrpcpb::PrewriteResponse Prewrite(const kvrpcpb::PrewriteRequest& request) {
    return Ask(&TxnApi::KvPrewrite, request);
  }
  void Write(const std::string& name, kvrpcpb::Op op = kvrpcpb::Put) {
    ASSERT_NE(Prewrite(OnePhase(PrewriteOf(Now(), {name}, op))).one_pc_commit_ts(), 0u);
  }
  bool Exists(const std::string& name) {
    kvrpcpb::GetRequest request;
    request.set_key(Key(name));
    request.set_version(Now());
    return Ask(&TxnApi::KvGet, request).value() == "v";
  }
  std::vector<kvrpcpb::LockInfo> Locks() {
    kvrpcpb::ScanLockRequest request;
    request.set_max_version(Now());
    const kvrpcpb::ScanLockResponse response = Ask(&TxnApi::KvScanLock, request);
    return {response.locks().begin(), response.locks().end()};
  }
  void Collect() {
    txns_.safe_points.RaiseGc(Now());
    const auto garbage = txn::FindGarbage(region_.engine, {}, txns_.safe_points.gc(), 0);
    ASSERT_TRUE(garbage.ok()) << garbage.status();
    const auto batch = region_.engine.NewBatch();
    for (const auto& [cf, key, value] : garbage->writes.operations) {
      value.has_value() ? batch->Put(cf, key, *value) : batch->Delete(cf, key);
    }
    ASSERT_TRUE(region_.engine.Write(*batch).ok());
  }

  DirectRegion region_{ApiVersion::kV2};
  DirectTxns txns_{&region_};
};

TEST_F(TxnApiTest, RefusedReadsHaveTheErrorInTheirFirstPairToo) {
  Write("k");
  kvrpcpb::ScanRequest scan;
  scan.set_start_key(Key(""));
  scan.set_limit(10);
  scan.set_version(Now());
  kvrpcpb::BatchGetRequest get;
  get.add_keys(Key("k"));
  get.set_version(Now());
  const auto expect = [](const auto& response, const std::string& name) {
    EXPECT_THAT(response.error().abort(), HasSubstr(name));
    ASSERT_EQ(response.pairs_size(), 1) << name;
    EXPECT_EQ(response.pairs(0).error().abort(), response.error().abort());
  };
  Collect();
  expect(Ask(&TxnApi::KvScan, scan), "SnapshotTooOld");
  expect(Ask(&TxnApi::KvBatchGet, get), "SnapshotTooOld");
  scan.set_start_key("raw key");
  expect(Ask(&TxnApi::KvScan, scan), "InvalidKeyMode");
  get.add_keys(Key(std::string(kMaxKeyBytes, 'k')));
  expect(Ask(&TxnApi::KvBatchGet, get), "KeyTooLarge");
}

TEST_F(TxnApiTest, AScanOfAnotherKeyspaceIsNotEmpty) {
  kvrpcpb::ScanRequest scan;
  scan.set_limit(10);
  scan.set_version(Now());
  scan.mutable_context()->set_keyspace_id(0);
  scan.set_start_key(std::string("x\0\0\1", 4));
  EXPECT_EQ(OneLineText(Ask(&TxnApi::KvScan, scan)), "") << "the end of its own keyspace";
  scan.mutable_start_key()->append("k");
  EXPECT_THAT(Ask(&TxnApi::KvScan, scan).error().abort(), StartsWith("KeyspaceMismatch"));
}

TEST_F(TxnApiTest, RefusalsThatClientsWouldMissOrRetryAreFinalRegionErrors) {
  kvrpcpb::PessimisticRollbackRequest unlock;
  unlock.add_keys("raw key");
  kvrpcpb::GetRequest future;
  future.set_key(Key("k"));
  future.set_version(Now() + (uint64_t{60'000} << 18));
  EXPECT_TRUE(
      Ask(&TxnApi::KVPessimisticRollback, unlock).region_error().has_raft_entry_too_large());
  EXPECT_TRUE(Ask(&TxnApi::KvGet, future).region_error().has_raft_entry_too_large());
}

TEST_F(TxnApiTest, RepeatedPrewritesKeepTheirAnswerBelowTheSafePoint) {
  const auto one_phase = OnePhase(PrewriteOf(Now(), {"a"}));
  auto async = PrewriteOf(Now(), {"b"});
  async.set_use_async_commit(true);
  const txn::Timestamp committed = Prewrite(one_phase).one_pc_commit_ts();
  const txn::Timestamp locked = Prewrite(async).min_commit_ts();
  ASSERT_TRUE(committed != 0 && locked != 0);
  Collect();
  EXPECT_EQ(Prewrite(one_phase).one_pc_commit_ts(), committed);
  EXPECT_EQ(Prewrite(async).min_commit_ts(), locked);
}

TEST_F(TxnApiTest, APrewriteWhoseRecordWasCollectedIsUndetermined) {
  for (const bool is_async : {false, true}) {
    for (const kvrpcpb::Op next : {kvrpcpb::Put, kvrpcpb::Del}) {
      auto request = OnePhase(PrewriteOf(Now(), {"k"}));
      ASSERT_NE(Prewrite(request).one_pc_commit_ts(), 0u);
      Write("k", next);
      Collect();
      request.set_try_one_pc(!is_async);
      request.set_use_async_commit(is_async);
      const kvrpcpb::PrewriteResponse response = Prewrite(request);
      EXPECT_TRUE(response.region_error().has_undetermined_result()) << response.DebugString();
      EXPECT_THAT(response.region_error().message(), StartsWith("OutcomeUnknown"));
      EXPECT_EQ(response.errors_size(), 0);
      EXPECT_EQ(Exists("k"), next == kvrpcpb::Put);
      EXPECT_EQ(Locks().size(), 0u);
    }
  }
}

TEST_F(TxnApiTest, APrewriteThatCannotHaveCommittedIsTooOld) {
  Write("older");
  const txn::Timestamp start_ts = Now();
  Collect();
  auto commits_above = OnePhase(PrewriteOf(start_ts, {"k"}));
  commits_above.set_min_commit_ts(Now());
  for (const auto& request : {commits_above, PrewriteOf(start_ts, {"k"}),
                              PrewriteOf(start_ts, {"k"}, kvrpcpb::CheckNotExists),
                              OnePhase(PrewriteOf(start_ts, {"k", "older"}))}) {
    EXPECT_THAT(AbortOf(Prewrite(request)), StartsWith("SnapshotTooOld")) << request.DebugString();
  }
  // The record of a Lock leaves no trace.
  const auto lock = OnePhase(PrewriteOf(start_ts, {"older"}, kvrpcpb::Lock));
  EXPECT_TRUE(Prewrite(lock).region_error().has_undetermined_result());
}

TEST_F(TxnApiTest, NothingReportsACollectedCommitAsFailed) {
  const txn::Timestamp start_ts = Now();
  ASSERT_EQ(Prewrite(PrewriteOf(start_ts, {"k", "kept"})).errors_size(), 0);
  const auto commit = CommitOf(start_ts, Now(), {"k", "kept"});
  ASSERT_FALSE(Ask(&TxnApi::KvCommit, commit).has_error());
  Write("k");
  Collect();
  EXPECT_EQ(Ask(&TxnApi::KvCommit, commit).commit_version(), commit.commit_version());
  const auto primary = Ask(&TxnApi::KvCommit, CommitOf(start_ts, commit.commit_version(), {"k"}));
  EXPECT_TRUE(primary.region_error().has_undetermined_result());
  EXPECT_FALSE(primary.has_error());
  kvrpcpb::CleanupRequest cleanup;
  cleanup.set_key(Key("k"));
  cleanup.set_start_version(start_ts);
  const int proposals = region_.replicator.proposals;
  for (const auto& error : {Ask(&TxnApi::KvBatchRollback, RollbackOf(start_ts)).error(),
                            Ask(&TxnApi::KvCleanup, cleanup).error(),
                            Ask(&TxnApi::KvCheckTxnStatus, StatusOf(start_ts, Now())).error()}) {
    EXPECT_THAT(error.abort(), StartsWith("OutcomeUnknown"));
  }
  EXPECT_EQ(region_.replicator.proposals, proposals) << "no mark says that it was rolled back";
}

TEST_F(TxnApiTest, TransactionsBelowTheSafePointAreStillRolledBack) {
  const txn::Timestamp locked = Now();
  const txn::Timestamp unseen = Now();
  ASSERT_EQ(Prewrite(PrewriteOf(locked, {"k"})).errors_size(), 0);
  Collect();
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(OneLineText(Ask(&TxnApi::KvBatchRollback, RollbackOf(locked))), "");
  }
  EXPECT_EQ(Locks().size(), 0u);
  EXPECT_TRUE(
      Ask(&TxnApi::KvCommit, CommitOf(locked, Now(), {"k"})).error().has_txn_lock_not_found());
  EXPECT_EQ(Ask(&TxnApi::KvCheckTxnStatus, StatusOf(unseen, txn::kMaxTimestamp)).action(),
            kvrpcpb::LockNotExistRollback);
}

TEST_F(TxnApiTest, AWokenWaiterGetsAConflictUnlessItForcesTheLock) {
  for (const bool forces : {false, true}) {
    const txn::Timestamp holder = Now();
    ASSERT_EQ(Ask(&TxnApi::KvPessimisticLock, LockOf(holder)).errors_size(), 0);
    kvrpcpb::PessimisticLockRequest request = LockOf(Now());
    region_.FillContext(request.mutable_context());
    request.set_return_values(true);
    if (forces) request.set_wake_up_mode(kvrpcpb::WakeUpModeForceLock);
    kvrpcpb::PessimisticLockResponse response;
    int answers = 0;
    txns_.api.KvPessimisticLock(request, &response, {[&](const absl::Status&) { ++answers; }});
    Pass(std::chrono::milliseconds(50));
    EXPECT_EQ(answers, 0);
    Ask(&TxnApi::KvBatchRollback, RollbackOf(holder));
    Pass(std::chrono::milliseconds(2));
    CHECK_EQ(answers, 1);
    ASSERT_EQ(response.errors_size(), forces ? 0 : 1);
    EXPECT_EQ(Locks().size(), forces ? 1u : 0u);
    if (forces) continue;
    const kvrpcpb::WriteConflict& conflict = response.errors(0).conflict();
    EXPECT_EQ(conflict.reason(), kvrpcpb::WriteConflict::PessimisticRetry);
    EXPECT_EQ(conflict.key(), Key("k"));
    EXPECT_EQ(conflict.conflict_ts(), holder);
    EXPECT_EQ(conflict.conflict_commit_ts(), 0u);
    EXPECT_EQ(response.values_size(), 0);
  }
}

TEST_F(TxnApiTest, UnsupportedFieldsOfRequestsThatLockAreRefused) {
  std::vector prewrites(6, PrewriteOf(Now(), {"k"}));
  prewrites[0].add_txn_file_chunks(1);
  prewrites[0].clear_mutations();
  prewrites[1].set_skip_constraint_check(true);
  prewrites[2].mutable_mutations(0)->set_op(kvrpcpb::SharedLock);
  prewrites[3].mutable_mutations(0)->set_assertion(static_cast<kvrpcpb::Assertion>(9));
  prewrites[4].set_assertion_level(static_cast<kvrpcpb::AssertionLevel>(9));
  prewrites[5].mutable_context()->set_isolation_level(static_cast<kvrpcpb::IsolationLevel>(9));
  for (const auto& request : prewrites) {
    EXPECT_THAT(AbortOf(Prewrite(request)), StartsWith("Unsupported")) << request.DebugString();
  }
  std::vector locks(3, LockOf(Now()));
  locks[0].set_force(true);
  locks[1].mutable_mutations(0)->set_op(kvrpcpb::SharedPessimisticLock);
  locks[2].set_wake_up_mode(static_cast<kvrpcpb::PessimisticLockWakeUpMode>(9));
  for (const auto& request : locks) {
    EXPECT_THAT(AbortOf(Ask(&TxnApi::KvPessimisticLock, request)), StartsWith("Unsupported"))
        << request.DebugString();
  }
  EXPECT_EQ(region_.replicator.proposals, 0);
}

TEST_F(TxnApiTest, UnsupportedFieldsOfRequestsThatDecideAreRefused) {
  const txn::Timestamp start_ts = Now();
  ASSERT_EQ(Prewrite(PrewriteOf(start_ts, {"k"})).errors_size(), 0);
  const auto in_file = [this](auto handler, auto request) {
    request.set_is_txn_file(true);
    EXPECT_THAT(Ask(handler, request).error().abort(), StartsWith("Unsupported"))
        << request.GetTypeName();
  };
  in_file(&TxnApi::KvCommit, CommitOf(start_ts, Now(), {}));
  in_file(&TxnApi::KvBatchRollback, RollbackOf(start_ts));
  in_file(&TxnApi::KvCheckTxnStatus, StatusOf(start_ts, Now()));
  in_file(&TxnApi::KvTxnHeartBeat, kvrpcpb::TxnHeartBeatRequest());
  kvrpcpb::ResolveLockRequest resolve;
  resolve.add_txn_infos()->set_txn(start_ts);
  in_file(&TxnApi::KvResolveLock, resolve);
  resolve.mutable_txn_infos(0)->set_is_txn_file(true);
  EXPECT_THAT(Ask(&TxnApi::KvResolveLock, resolve).error().abort(), StartsWith("Unsupported"));
  // The two forms contradict each other.
  resolve.mutable_txn_infos(0)->set_is_txn_file(false);
  resolve.set_start_version(start_ts);
  resolve.set_commit_version(Now());
  EXPECT_THAT(Ask(&TxnApi::KvResolveLock, resolve).error().abort(), HasSubstr("not both"));
  EXPECT_EQ(Locks().size(), 1u);
  resolve.clear_txn_infos();
  EXPECT_FALSE(Ask(&TxnApi::KvResolveLock, resolve).has_error());
  EXPECT_TRUE(Exists("k"));
}

TEST_F(TxnApiTest, AHeartbeatRaisesMinCommitTsExceptInAnAsyncCommit) {
  for (const bool is_async : {false, true}) {
    auto prewrite = PrewriteOf(Now(), {"k"});
    prewrite.set_use_async_commit(is_async);
    const txn::Timestamp fixed = Prewrite(prewrite).min_commit_ts();
    kvrpcpb::TxnHeartBeatRequest beat;
    beat.set_primary_lock(Key("k"));
    beat.set_start_version(prewrite.start_version());
    const txn::Timestamp raised = Now();
    for (const txn::Timestamp asked : {raised, raised - 1}) {
      beat.set_min_commit_ts(asked);
      EXPECT_EQ(Ask(&TxnApi::KvTxnHeartBeat, beat).lock_ttl(), prewrite.lock_ttl());
      EXPECT_EQ(Locks().at(0).min_commit_ts(), is_async ? fixed : raised);
    }
    Ask(&TxnApi::KvBatchRollback, RollbackOf(prewrite.start_version()));
  }
}

TEST_F(TxnApiTest, DeleteRangeNeedsBothBoundsInItsKeyspace) {
  Write("k");
  const std::string next_keyspace("x\0\0\1", 4);
  const auto error_of = [this](const std::string& start, const std::string& end,
                               std::optional<uint32_t> keyspace = std::nullopt) {
    kvrpcpb::DeleteRangeRequest request;
    request.set_start_key(start);
    request.set_end_key(end);
    if (keyspace.has_value()) request.mutable_context()->set_keyspace_id(*keyspace);
    return Ask(&TxnApi::KvDeleteRange, request).error();
  };
  for (const std::string& error :
       {error_of("", ""), error_of("", "", 0), error_of("", Key("z")), error_of(Key("a"), ""),
        error_of(Key("z"), Key("a")), error_of(Key("a"), next_keyspace + "a"),
        error_of(Key("a"), Key("z"), 7), error_of("r", Key("z"), 0)}) {
    EXPECT_THAT(error, StartsWith("InvalidRange"));
  }
  EXPECT_EQ(error_of(Key("k"), Key("k")), "");
  EXPECT_TRUE(Exists("k"));
  EXPECT_EQ(error_of(Key(""), next_keyspace), "");
  EXPECT_FALSE(Exists("k"));
}

TEST_F(TxnApiTest, ACommitRecordWithoutItsValueFailsTheRequestAndNotTheStore) {
  kvrpcpb::PrewriteRequest prewrite = OnePhase(PrewriteOf(Now(), {"k"}));
  prewrite.mutable_mutations(0)->set_value(std::string(1000, 'v'));
  ASSERT_NE(Prewrite(prewrite).one_pc_commit_ts(), 0u);
  Write("other");
  const auto batch = region_.engine.NewBatch();
  batch->DeleteRange(engine::ColumnFamily::kDefault,
                     region_.codec->EncodeRange(Key("k"), Key("l")));
  ASSERT_TRUE(region_.engine.Write(*batch).ok());

  kvrpcpb::GetRequest get;
  get.set_key(Key("k"));
  get.set_version(Now());
  EXPECT_THAT(Ask(&TxnApi::KvGet, get).error().abort(), HasSubstr("transactional data is damaged"));
  kvrpcpb::PessimisticLockRequest lock = LockOf(Now());
  lock.set_return_values(true);
  EXPECT_THAT(AbortOf(Ask(&TxnApi::KvPessimisticLock, lock)),
              HasSubstr("transactional data is damaged"));
  EXPECT_TRUE(Exists("other"));
}

}  // namespace
}  // namespace flotilla::store
