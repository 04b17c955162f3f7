#include "client/sdk/txn/prewriter.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "common/base/bytes.h"

namespace flotilla::client::txn {
namespace {

// A store falls back to two phases rather than choose a commit_ts further ahead.
constexpr std::chrono::milliseconds kCommitWindow{2'000};

class Prewriter final : public TxnFanout<&methods::kKvPrewrite> {
 public:
  Prewriter(Services* services, const CommitPlan& plan, const PrewriteOptions& options,
            absl::AnyInvocable<void(Prewritten) &&> callback)
      : TxnFanout(services, plan.keys()),
        plan_(plan),
        txn_(*plan.txn),
        options_(options),
        max_commit_ts_(std::max(options.min_commit_ts, txn_.start_ts + TimestampAt(Age())) +
                       TimestampAt(kCommitWindow)),
        callback_(std::move(callback)) {
    result_.mode = options.tries_async ? CommitMode::kAsync : CommitMode::kTwoPhase;
    result_.commit_ts = options.min_commit_ts;
  }

 private:
  std::chrono::milliseconds Age() {
    return std::chrono::duration_cast<std::chrono::milliseconds>(services().Now() - txn_.began);
  }

  size_t BytesAt(size_t i) const override {
    const std::optional<std::string>& value = plan_.items[i]->second.write.value;
    return key(i).size() + (value ? value->size() : 0);
  }

  void Fill(Part& part) override {
    kvrpcpb::PrewriteRequest& request = part.request();
    request.clear_mutations();
    request.clear_pessimistic_actions();
    request.clear_for_update_ts_constraints();
    request.clear_secondaries();
    for (size_t i = part.begin(); i < part.end(); ++i) AddMutation(*plan_.items[i], request);
    if (txn_.frees_space)
      request.mutable_context()->set_disk_full_opt(kvrpcpb::AllowedOnAlmostFull);
    request.set_primary_lock(txn_.primary);
    request.set_start_version(txn_.start_ts);
    request.set_lock_ttl(services().LockTtlMs(txn_, services().Now()));
    request.set_txn_size(key_count());
    request.set_for_update_ts(options_.for_update_ts);
    request.set_min_commit_ts(options_.min_commit_ts);
    request.set_use_async_commit(options_.tries_async);
    request.set_try_one_pc(options_.tries_one_phase && part.size() == key_count());
    if (request.try_one_pc() || options_.tries_async) request.set_max_commit_ts(max_commit_ts_);
    if (request.try_one_pc()) {
      MutexLock lock(mutex_);
      has_tried_one_phase_ = true;
    }
    if (options_.tries_async && key(part.begin()) <= txn_.primary &&
        txn_.primary <= key(part.end() - 1)) {
      for (size_t i = 0; i < key_count(); ++i) {
        if (key(i) != txn_.primary) request.add_secondaries(key(i).data(), key(i).size());
      }
    }
  }

  void AddMutation(const WriteBuffer::Item& item, kvrpcpb::PrewriteRequest& request) const {
    const WriteBuffer::Write& write = item.second.write;
    const bool is_pessimistic = options_.for_update_ts != 0;
    // In pessimistic mode, taking the lock has checked that already.
    const bool checks_absence = write.must_not_exist && !is_pessimistic;
    kvrpcpb::Mutation& mutation = *request.add_mutations();
    mutation.set_key(item.first);
    if (!write.is_set) {
      mutation.set_op(kvrpcpb::Lock);
    } else if (write.value) {
      mutation.set_op(checks_absence ? kvrpcpb::Insert : kvrpcpb::Put);
      mutation.set_value(*write.value);
    } else {
      mutation.set_op(kvrpcpb::Del);
      if (checks_absence) {
        mutation.set_assertion(kvrpcpb::NotExist);
        request.set_assertion_level(kvrpcpb::Strict);
      }
    }
    if (!is_pessimistic) return;
    request.add_pessimistic_actions(kvrpcpb::PrewriteRequest::DO_PESSIMISTIC_CHECK);
    // If the lock was lost, a delayed copy of its request may have locked a newer version than the
    // transaction has read. The store tells the two locks apart by their for_update_ts.
    auto& constraint = *request.add_for_update_ts_constraints();
    constraint.set_index(static_cast<uint32_t>(request.mutations_size() - 1));
    constraint.set_expected_for_update_ts(item.second.for_update_ts);
  }

  void OnResponse(Part& part) override {
    const kvrpcpb::PrewriteResponse& response = part.response();
    Locks locks;
    for (const kvrpcpb::KeyError& error : response.errors()) {
      if (!error.has_locked()) return OnRefused(part, error);
      locks.push_back(error.locked());
    }
    if (!locks.empty()) return OnLocks(part, std::move(locks));
    const bool is_plain = !options_.tries_async && !part.request().try_one_pc();
    {
      MutexLock lock(mutex_);
      result_.may_have_written = true;
      if (response.one_pc_commit_ts() != 0) {
        result_.mode = CommitMode::kOnePhase;
        result_.commit_ts = response.one_pc_commit_ts();
      } else if (has_tried_one_phase_ && is_plain && response.min_commit_ts() != 0) {
        // Two phases answer with a timestamp only if the transaction is committed. A one-phase
        // attempt, whose answer was lost before a split divided the keys, has done that.
        result_.mode = CommitMode::kOnePhase;
        result_.commit_ts = response.min_commit_ts();
      } else {
        // A store that falls back answers 0, and one such part makes the whole commit two-phase.
        if (response.min_commit_ts() == 0) result_.mode = CommitMode::kTwoPhase;
        result_.commit_ts = std::max(result_.commit_ts, response.min_commit_ts());
      }
    }
    part.Done(absl::OkStatus());
  }

  void OnRefused(Part& part, const kvrpcpb::KeyError& error) {
    absl::Status status = ToStatus(services().codec(), txn_.start_ts, error, key(part.begin()));
    // These errors rest on committed records, so they also refuse a copy that is still in flight.
    if (error.has_conflict() || error.has_already_exist() || error.has_assertion_failed()) {
      MutexLock lock(mutex_);
      certain_failure_.Update(status);
    }
    part.Done(std::move(status));
  }

  // No deadlock detector sees the waits of a prewrite, so it waits only where no cycle can arise:
  // for an older transaction that is committing. While its own outcome is unknown it waits for any.
  void OnLocks(Part& part, Locks locks) {
    for (const kvrpcpb::LockInfo& lock : locks) {
      if (lock.lock_version() > txn_.start_ts && lock.lock_ttl() != 0 && !part.maybe_applied()) {
        return GiveWay(part, lock);
      }
    }
    ResolveLocks(&services(), std::move(locks), {}, part.budget(),
                 [this, &part](absl::StatusOr<Resolution> resolution) {
                   if (!resolution.ok()) return part.Done(resolution.status());
                   if (!resolution->live) return part.Resend();
                   const bool may_wait = part.maybe_applied() ||
                                         resolution->live->lock_type() != kvrpcpb::PessimisticLock;
                   if (may_wait && part.ResendAfterLock(txn_.options.lock_wait_timeout)) return;
                   GiveWay(part, *resolution->live);
                 });
  }

  void GiveWay(Part& part, const kvrpcpb::LockInfo& lock) {
    part.Done(BlockedBy(services().codec(), TxnError::Kind::kConflict, txn_.start_ts, lock));
  }

  void OnFailure(Part& part, const absl::Status& status) override {
    MutexLock lock(mutex_);
    if (part.maybe_applied()) {
      result_.may_have_written = true;
    } else {
      certain_failure_.Update(status);
    }
  }

  // A transaction commits only if all parts are prewritten, so one part that never will be makes
  // the failure certain. Otherwise the unanswered requests may complete a one-phase or async
  // commit.
  void Finish(absl::Status status) override {
    if (!certain_failure_.ok()) {
      status = certain_failure_;
    } else if (!status.ok() && (options_.tries_async || has_tried_one_phase_)) {
      status = UndeterminedCommit(txn_.start_ts, status);
    }
    result_.status = std::move(status);
    std::move(callback_)(std::move(result_));
  }

  const CommitPlan& plan_;
  const TxnIdentity& txn_;
  const PrewriteOptions options_;
  const Timestamp max_commit_ts_;
  absl::AnyInvocable<void(Prewritten) &&> callback_;
  Prewritten result_;
  bool has_tried_one_phase_ = false;
  // The failure of a part that never will be prewritten.
  absl::Status certain_failure_;
};

}  // namespace

void Prewrite(Services* services, const CommitPlan& plan, const PrewriteOptions& options,
              RetryBudget budget, absl::AnyInvocable<void(Prewritten) &&> callback) {
  (new Prewriter(services, plan, options, std::move(callback)))->Start(budget);
}

absl::Status UndeterminedCommit(Timestamp start_ts, const absl::Status& cause) {
  return internal::Undetermined(fmt::format("transaction {} may or may not be committed: {}",
                                            start_ts, FromAbsl(cause.message())));
}

}  // namespace flotilla::client::txn
