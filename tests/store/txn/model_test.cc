// The commands against the model, on random histories of requests that need not make sense
// together: repeated, reordered and late, with steps of garbage collection between them.
#include <gtest/gtest.h>

#include <functional>
#include <set>

#include "common/env/random.h"
#include "tests/store/txn/command_runner.h"
#include "tests/store/txn/txn_model.h"

namespace flotilla::store::txn {
namespace {

class RandomHistory {
 public:
  RandomHistory(uint64_t seed, std::set<std::string>* seen) : random_(seed), seen_(seen) {
    // Keys that are prefixes of others, and that end at the border of a memcomparable group.
    names_ = {"a", "c", std::string("a\0", 2), "bbbbbbbb", "bbbbbbbbh", "d\xff", "e"};
    names_.resize(random_.Between(2, names_.size()));
  }

  void Step() {
    if (random_.Chance(0.3)) now_ += AtMillis(1);
    if (starts_.empty() || random_.Chance(0.15)) starts_.push_back(now_ += AtMillis(1));
    runner_.max_ts = model_.max_ts =
        random_.Chance(0.1) ? std::nullopt : std::optional(now_ - random_.Uniform(2));
    const uint64_t choice = random_.Uniform(100);
    if (choice < 20) return SendPrewrite();
    if (choice < 30) return SendLock();
    if (choice < 48) return SendDecision();
    if (choice < 60) return SendCheck();
    if (choice < 82) return SendRead();
    if (choice < 94) return SendAgain();
    if (choice < 95) return AdvanceSafePoint();
    resume_ = runner_.CollectStep(resume_, safe_point_, random_.Between(1, 6)).value_or("");
  }

  void CompareStored() {
    runner_.Collect(safe_point_, random_.Between(1, 20));
    for (const std::string& name : names_) {
      kvrpcpb::MvccInfo stored = runner_.Stored(name);
      EXPECT_EQ(stored.has_lock(), model_.keys[name].lock.has_value());
      stored.clear_lock();
      ExpectSame(stored, model_.Collected(name, safe_point_), stored);
    }
  }

 private:
  bool Often() { return random_.Chance(0.5); }
  bool Seldom() { return random_.Chance(0.15); }
  const std::string& AnyKey() { return names_[random_.Uniform(names_.size())]; }
  Keys SomeKeys() { return Often() ? Keys{AnyKey()} : Keys{AnyKey(), AnyKey(), AnyKey()}; }
  Timestamp AnyStart() {
    return starts_[starts_.size() - 1 -
                   random_.Uniform(std::min<size_t>(starts_.size(), Seldom() ? 20 : 2))];
  }
  // Close to the timestamps of others, where comparisons go wrong.
  Timestamp AnyTimeFrom(Timestamp min) {
    const Timestamp time =
        Often() ? now_ : AtMillis(random_.Between(MillisOf(min), MillisOf(now_)));
    return std::max(min, time + random_.Uniform(3) - 1);
  }
  // Mostly the transaction that holds the key.
  Timestamp StartFor(const std::string& name) {
    const auto& lock = model_.keys[name].lock;
    return lock && lock->lock_version() > safe_point_ && !Seldom() ? lock->lock_version()
                                                                   : AnyStart();
  }
  template <typename Enum>
  Enum AnyOfThree() {
    return static_cast<Enum>(Often() ? 0 : random_.Uniform(3));
  }

  void Simplify(kvrpcpb::KeyError& error) {
    error.set_abort(error.abort().substr(0, error.abort().find(':')));
    error.set_retryable(error.retryable().substr(0, error.retryable().find(':')));
    // A Del at or below the safe point may be gone.
    if (error.assertion_failed().assertion() == kvrpcpb::Exist &&
        error.assertion_failed().existing_commit_ts() <= safe_point_) {
      error.mutable_assertion_failed()->clear_existing_start_ts();
      error.mutable_assertion_failed()->clear_existing_commit_ts();
    }
    if (error.has_conflict())
      seen_->insert(kvrpcpb::WriteConflict::Reason_Name(error.conflict().reason()));
    if (!error.abort().empty()) seen_->insert(error.abort());
    std::vector<const google::protobuf::FieldDescriptor*> fields;
    kvrpcpb::KeyError::GetReflection()->ListFields(error, &fields);
    for (const auto* field : fields) seen_->emplace(field->name());
  }

  template <typename Response>
  Response Simplified(Response response) {
    if constexpr (requires { response.errors(); }) {
      for (kvrpcpb::KeyError& error : *response.mutable_errors()) Simplify(error);
    } else if (response.has_error()) {
      Simplify(*response.mutable_error());
    }
    if constexpr (requires { response.pairs(); }) {
      for (kvrpcpb::KvPair& pair : *response.mutable_pairs()) {
        if (pair.has_error()) Simplify(*pair.mutable_error());
      }
    }
    if constexpr (requires { response.action(); }) seen_->insert(Action_Name(response.action()));
    return response;
  }

  static void ExpectSame(const google::protobuf::Message& actual,
                         const google::protobuf::Message& expected,
                         const google::protobuf::Message& request) {
    if (actual.SerializeAsString() == expected.SerializeAsString()) return;
    ADD_FAILURE() << request.GetTypeName() << " " << request.ShortDebugString()
                  << "\nactual: " << actual.ShortDebugString()
                  << "\nmodel:  " << expected.ShortDebugString();
  }

  template <typename Request>
  void Compare(const Request& request) {
    ExpectSame(Simplified(runner_.Run(request)), Simplified(model_.Run(request)), request);
  }

  // Now or only later, and possibly again. Stores refuse requests from below the safe point.
  template <typename Request>
  void Send(Timestamp start_ts, const Request& request) {
    if (!Seldom()) Compare(request);
    sent_.push_back([this, start_ts, request] {
      if (start_ts > safe_point_) Compare(request);
    });
  }

  void SendAgain() {
    if (sent_.empty()) return;
    sent_[sent_.size() - 1 - random_.Uniform(std::min<size_t>(sent_.size(), Often() ? 4 : 60))]();
  }

  void SendPrewrite() {
    constexpr kvrpcpb::Op kOps[] = {kvrpcpb::Put,    kvrpcpb::Put,           kvrpcpb::Put,
                                    kvrpcpb::Del,    kvrpcpb::Lock,          kvrpcpb::Lock,
                                    kvrpcpb::Insert, kvrpcpb::CheckNotExists};
    const Keys keys = SomeKeys();
    const Timestamp start_ts = Often() ? StartFor(keys[0]) : AnyStart();
    std::vector<kvrpcpb::Mutation> mutations;
    for (const std::string& key : std::set(keys.begin(), keys.end())) {
      std::string value = std::to_string(random_.Next());
      value.resize(Seldom() ? 0 : Often() ? 4 : random_.Between(255, 256));
      mutations.push_back(MutationOf(kOps[random_.Uniform(std::size(kOps))], key, value));
      mutations.back().set_assertion(AnyOfThree<kvrpcpb::Assertion>());
    }
    kvrpcpb::PrewriteRequest request = PrewriteOf(start_ts, mutations);
    if (Seldom()) request.set_primary_lock(AnyKey());
    request.set_lock_ttl(random_.Uniform(8));
    request.set_txn_size(random_.Uniform(4));
    request.set_assertion_level(AnyOfThree<kvrpcpb::AssertionLevel>());
    request.set_try_one_pc(random_.Chance(0.3));
    if (Often()) request = AsAsync(request, SomeKeys());
    if (Often()) request.set_min_commit_ts(AnyTimeFrom(start_ts));
    if (Seldom()) request.set_max_commit_ts(AnyTimeFrom(start_ts));
    if (Often()) {
      request.set_for_update_ts(AnyTimeFrom(start_ts));
      for (size_t i = 0; i < mutations.size(); ++i) {
        request.add_pessimistic_actions(
            static_cast<kvrpcpb::PrewriteRequest::PessimisticAction>(random_.Uniform(3)));
      }
      if (Often())
        request.add_for_update_ts_constraints()->set_expected_for_update_ts(AnyTimeFrom(start_ts));
    }
    Send(start_ts, request);
  }

  void SendLock() {
    const std::string& key = AnyKey();
    const Timestamp start_ts = Often() ? StartFor(key) : AnyStart();
    const Timestamp for_update_ts = AnyTimeFrom(start_ts);
    if (Seldom()) return Send(start_ts, UnlockOf(start_ts, for_update_ts, {key, AnyKey()}));
    kvrpcpb::PessimisticLockRequest request =
        LockOf(start_ts, for_update_ts, key, Often() ? key : AnyKey());
    if (Often()) {
      request = AsForced(request);
    } else if (Often()) {
      *request.add_mutations() = MutationOf(kvrpcpb::PessimisticLock, AnyKey());
    }
    request.set_lock_ttl(random_.Uniform(8));
    request.set_return_values(Often());
    request.set_check_existence(Often());
    request.set_lock_only_if_exists(request.return_values() && Often());
    if (Often()) request.set_min_commit_ts(for_update_ts + 1);
    if (Seldom()) request.mutable_mutations(0)->set_assertion(kvrpcpb::NotExist);
    Send(start_ts, request);
  }

  void SendDecision() {
    const Keys keys = SomeKeys();
    const Timestamp start_ts = StartFor(keys[0]);
    const Timestamp commit_ts = Often() ? now_ += AtMillis(1) : AnyTimeFrom(start_ts);
    if (Often()) return Send(start_ts, CommitOf(start_ts, commit_ts, keys));
    if (Seldom()) return Send(start_ts, RollbackOf(start_ts, keys));
    const Timestamp status = Seldom() ? 0 : commit_ts;
    if (Often()) return Send(start_ts, ResolveOf(start_ts, status, keys));
    Send(start_ts, ResolveAll(start_ts, status));
  }

  kvrpcpb::ResolveLockRequest ResolveAll(Timestamp start_ts, Timestamp status) {
    kvrpcpb::ResolveLockRequest request = ResolveOf(0, 0, names_);
    kvrpcpb::TxnInfo& info = *request.add_txn_infos();
    info.set_txn(start_ts);
    info.set_status(status);
    return request;
  }

  void SendCheck() {
    const std::string& key = AnyKey();
    const Timestamp start_ts = StartFor(key);
    const Timestamp current_ts = Seldom() ? kMaxTimestamp : Seldom() ? 0 : AnyTimeFrom(start_ts);
    if (Seldom()) return Send(start_ts, SecondariesOf(start_ts, {key, AnyKey()}));
    if (Seldom()) {
      kvrpcpb::CleanupRequest request;
      request.set_key(key);
      request.set_start_version(start_ts);
      request.set_current_ts(current_ts);
      return Send(start_ts, request);
    }
    if (Seldom()) {
      kvrpcpb::TxnHeartBeatRequest request;
      request.set_primary_lock(key);
      request.set_start_version(start_ts);
      request.set_advise_lock_ttl(random_.Uniform(12));
      return Send(start_ts, request);
    }
    kvrpcpb::CheckTxnStatusRequest request = StatusOf(start_ts, key, current_ts);
    request.set_caller_start_ts(Seldom() ? kMaxTimestamp : Seldom() ? 0 : AnyTimeFrom(start_ts));
    request.set_rollback_if_not_exist(Often());
    request.set_force_sync_commit(Seldom());
    request.set_resolving_pessimistic_lock(Often());
    request.set_verify_is_primary(Often());
    Send(start_ts, request);
  }

  void SendRead() {
    kvrpcpb::GetRequest get = GetOf(AnyKey(), Seldom() ? kMaxTimestamp : AnyTimeFrom(safe_point_));
    kvrpcpb::Context& context = *get.mutable_context();
    context.set_isolation_level(AnyOfThree<kvrpcpb::IsolationLevel>());
    if (Seldom()) context.add_resolved_locks(StartFor(get.key()));
    if (Often()) context.add_committed_locks(StartFor(get.key()));
    get.set_need_commit_ts(Often());
    Compare(get);
    kvrpcpb::BatchGetRequest batch;
    *batch.mutable_context() = context;
    batch.set_version(get.version());
    batch.set_need_commit_ts(Often());
    for (const std::string& key : SomeKeys()) batch.add_keys(key);
    Compare(batch);
    kvrpcpb::ScanRequest scan = ScanOf(get.version(), random_.Uniform(8));
    *scan.mutable_context() = context;
    if (Often()) scan.set_start_key(AnyKey());
    if (Seldom()) scan.set_end_key(AnyKey());
    scan.set_reverse(Often());
    scan.set_key_only(Seldom());
    if (Seldom()) scan.set_sample_step(random_.Uniform(4));
    Compare(scan);
  }

  // Locks from below the new safe point are resolved only after a collection, which must leave
  // their values alone.
  void AdvanceSafePoint() {
    safe_point_ = AnyTimeFrom(safe_point_);
    std::erase_if(starts_, [&](Timestamp start_ts) { return start_ts <= safe_point_; });
    now_ += AtMillis(1);
    if (Often()) CompareStored();
    for (const kvrpcpb::LockInfo& lock : runner_.Locks()) {
      if (lock.lock_version() <= safe_point_) Compare(ResolveAll(lock.lock_version(), now_));
    }
  }

  env::Random random_;
  std::set<std::string>* const seen_;
  CommandRunner runner_;
  TxnModel model_;
  Keys names_;
  Timestamp now_ = AtMillis(10);
  Timestamp safe_point_ = AtMillis(1);
  std::vector<Timestamp> starts_;
  std::vector<std::function<void()>> sent_;
  std::string resume_;
};

TEST(TxnModelTest, CommandsAnswerAsTheModelDoes) {
  // --gtest_shuffle and --gtest_repeat lead to other histories.
  const uint64_t first =
      GTEST_FLAG_GET(shuffle) ? testing::UnitTest::GetInstance()->random_seed() * 100 : 0;
  std::set<std::string> seen;
  for (uint64_t seed = first; seed < first + 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomHistory history(seed, &seen);
    for (int step = 0; step < 800 && !HasFailure(); ++step) history.Step();
    history.CompareStored();
  }
  if (HasFailure()) return;
  for (const char* outcome : {"locked",
                              "already_exist",
                              "commit_ts_expired",
                              "txn_not_found",
                              "assertion_failed",
                              "primary_mismatch",
                              "txn_lock_not_found",
                              "Optimistic",
                              "PessimisticRetry",
                              "SelfRolledBack",
                              "RcCheckTs",
                              "LazyUniquenessCheck",
                              "Committed",
                              "InvalidTxnTso",
                              "LockTypeNotMatch",
                              "PessimisticLockNotFound",
                              "PessimisticLockRolledBack",
                              "TTLExpireRollback",
                              "LockNotExistRollback",
                              "MinCommitTSPushed",
                              "TTLExpirePessimisticRollback",
                              "LockNotExistDoNothing"}) {
    EXPECT_TRUE(seen.contains(outcome)) << "no history led to " << outcome;
  }
}

}  // namespace
}  // namespace flotilla::store::txn
