#include "client/sdk/txn/locker.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "client/sdk/txn/write_buffer.h"
#include "common/errors/errors.h"

namespace flotilla::client::txn {
namespace {

// The longest wait in a store, after which the client checks whether the holder is alive.
constexpr env::Duration kStoreWait = std::chrono::seconds(1);
// A holder that got the lock less than this long ago is assumed to be alive.
constexpr uint64_t kFreshHolderMs = 300;

class Locker final : public TxnFanout<&methods::kKvPessimisticLock> {
 public:
  Locker(Services* services, LockPlan plan, Callback<std::vector<TakenLock>> callback)
      : TxnFanout(services, std::move(plan.keys), {.is_sequential = true}),
        txn_(*plan.txn),
        demands_(std::move(plan.demands)),
        reads_values_(plan.reads_values),
        is_first_(plan.is_first),
        may_skip_(plan.may_skip),
        is_abandoned_(plan.is_abandoned),
        patience_(plan.patience()),
        callback_(std::move(callback)),
        taken_(key_count()) {}

 private:
  void Fill(Part& part) override {
    kvrpcpb::PessimisticLockRequest& request = part.request();
    request.clear_mutations();
    for (size_t i = part.begin(); i < part.end(); ++i) {
      kvrpcpb::Mutation& mutation = *request.add_mutations();
      mutation.set_op(kvrpcpb::PessimisticLock);
      mutation.set_key(key(i).data(), key(i).size());
      if (demands_[i].must_not_exist) mutation.set_assertion(kvrpcpb::NotExist);
    }
    sent_at_ = services().Now();
    ++unanswered_;
    request.set_primary_lock(txn_.primary);
    request.set_start_version(txn_.start_ts);
    request.set_for_update_ts(txn_.start_ts);
    request.set_min_commit_ts(txn_.start_ts + 1);
    request.set_lock_ttl(services().LockTtlMs(txn_, sent_at_));
    request.set_is_first_lock(is_first_ && part.begin() == 0 && part.size() == 1);
    request.set_return_values(reads_values_);
    const bool is_single = part.size() == 1;
    request.set_wake_up_mode(is_single ? kvrpcpb::WakeUpModeForceLock : kvrpcpb::WakeUpModeNormal);
    // The answer must come before the request's own deadline.
    const env::Duration wait = std::min<env::Duration>(
        {kStoreWait, part.PatienceLeft(patience_), (part.budget().deadline() - sent_at_) / 2,
         services().core().options().request_timeout / 2});
    const int64_t wait_ms = std::chrono::duration_cast<std::chrono::milliseconds>(wait).count();
    const bool may_wait = is_single && wait_ms > 0;
    // Each further key of a crashed transaction would cost a whole wait. So while one is suspected,
    // the first request for a key does not wait, and only finds out which transaction holds it.
    is_probing_ = may_wait && locked_key_ != part.begin() && services().suspect() != 0;
    request.set_wait_timeout(may_wait && !is_probing_ ? wait_ms : -1);
  }

  void OnResponse(Part& part) override {
    const kvrpcpb::PessimisticLockResponse& response = part.response();
    --unanswered_;
    if (response.errors().empty()) {
      absl::Status status = part.size() == 1 ? TakeOne(part) : Take(part);
      status.Update(CountValues(part));
      return part.Done(std::move(status));
    }
    const kvrpcpb::KeyError& error = response.errors(0);
    if (part.size() > 1 && errors::Is(error.abort(), errors::kAnswerTooLarge)) {
      part.LimitKeys(part.size() / 2);
      return part.Resend();
    }
    if (part.size() > 1 && (error.has_locked() || error.has_conflict())) {
      part.LimitKeys(1);
      return part.Resend();
    }
    if (error.has_locked()) return OnLocked(part, error.locked());
    // The store may end a wait with a conflict although the holder wrote nothing.
    if (error.has_conflict() && error.conflict().conflict_commit_ts() <= txn_.start_ts &&
        error.conflict().reason() == kvrpcpb::WriteConflict::PessimisticRetry &&
        part.ResendAfterLock(patience_)) {
      return;
    }
    part.Done(ToStatus(services().codec(), txn_.start_ts, error, key(part.begin())));
  }

  // Enforces the buffer's limit early: the buffer itself sees the values only when all are read.
  absl::Status CountValues(const Part& part) {
    for (size_t i = part.begin(); i < part.end(); ++i) {
      if (taken_[i].value) value_bytes_ += taken_[i].value->size();
    }
    const uint64_t limit = txn_.options.max_buffer_bytes;
    return value_bytes_ <= limit ? absl::OkStatus() : BufferIsFull(value_bytes_, limit);
  }

  absl::Status TakeOne(Part& part) {
    if (part.response().results_size() != 1 ||
        part.response().results(0).type() == kvrpcpb::LockResultFailed) {
      return absl::DataLossError("the store's answer to a lock request has no result");
    }
    kvrpcpb::PessimisticLockKeyResult& result = *part.response().mutable_results(0);
    TakenLock& taken = taken_[part.begin()];
    taken.for_update_ts = std::max(txn_.start_ts, result.locked_with_conflict_ts());
    if (taken.for_update_ts > txn_.start_ts && demands_[part.begin()].must_be_unchanged) {
      return ToStatus({.kind = TxnError::Kind::kConflict,
                       .key = UserKeyOf(services().codec(), key(part.begin())),
                       .start_ts = txn_.start_ts,
                       .other_commit_ts = taken.for_update_ts});
    }
    if (reads_values_ && result.existence()) taken.value = std::move(*result.mutable_value());
    return absl::OkStatus();
  }

  absl::Status Take(Part& part) {
    kvrpcpb::PessimisticLockResponse& response = part.response();
    const int count = static_cast<int>(part.size());
    if (reads_values_ && (response.values_size() != count || response.not_founds_size() != count)) {
      return absl::DataLossError("the store's answer to a lock request lacks values");
    }
    for (int i = 0; i < count; ++i) {
      TakenLock& taken = taken_[part.begin() + static_cast<size_t>(i)];
      taken.for_update_ts = txn_.start_ts;
      if (reads_values_ && !response.not_founds(i)) {
        taken.value = std::move(*response.mutable_values(i));
      }
    }
    return absl::OkStatus();
  }

  void OnLocked(Part& part, const kvrpcpb::LockInfo& lock) {
    if (is_abandoned_ != nullptr && is_abandoned_->load()) {
      return part.Done(absl::CancelledError("the transaction was destroyed while it waited"));
    }
    Services* const shared = &services();
    locked_key_ = part.begin();
    if (is_probing_) {
      if (lock.lock_version() != shared->suspect()) return part.Resend();
      shared->Suspect(lock.lock_version());
    }
    const std::chrono::milliseconds asked(part.request().wait_timeout());
    const bool has_waited = asked.count() > 0 && shared->Now() - sent_at_ >= asked / 2;
    if (has_waited && part.PatienceLeft(patience_) > env::Duration::zero()) {
      // Returns to the queue at once, so that it keeps its turn. If the holder has expired, the
      // removal of its lock ends the new wait.
      const uint64_t held_ms = lock.duration_to_last_update_ms();
      if (held_ms == 0 || held_ms >= kFreshHolderMs) {
        shared->Suspect(lock.lock_version());
        shared->CleanUp([&](StatusCallback done) {
          ResolveLocks(shared, {lock}, {}, shared->BackgroundBudget(),
                       [done = std::move(done)](absl::StatusOr<Resolution> resolution) mutable {
                         std::move(done)(resolution.status());
                       });
        });
      }
      shared->metrics().lock_waits.Increment();
      return part.Resend();
    }
    ResolveLocks(
        shared, {lock}, {}, part.budget(), [this, &part](absl::StatusOr<Resolution> resolution) {
          if (!resolution.ok()) return part.Done(resolution.status());
          if (!resolution->live) return part.Resend();
          if (part.ResendAfterLock(patience_)) return;
          // An unanswered request may yet lock the key as the primary, so the transaction
          // must not go on with another primary.
          const bool must_restart = may_skip_ && is_first_ && unanswered_ > 0;
          part.Done(
              BlockedBy(services().codec(),
                        must_restart ? TxnError::Kind::kConflict : TxnError::Kind::kLockWaitTimeout,
                        txn_.start_ts, *resolution->live));
        });
  }

  void Finish(absl::Status status) override {
    if (!status.ok()) return std::move(callback_)(std::move(status));
    std::move(callback_)(std::move(taken_));
  }

  const TxnIdentity& txn_;
  const std::vector<LockPlan::Demand> demands_;
  const bool reads_values_;
  const bool is_first_;
  const bool may_skip_;
  const std::atomic<bool>* const is_abandoned_;
  const std::chrono::milliseconds patience_;
  Callback<std::vector<TakenLock>> callback_;
  std::vector<TakenLock> taken_;
  uint64_t value_bytes_ = 0;
  int unanswered_ = 0;
  env::Instant sent_at_;
  // The last key that another transaction was found to hold.
  std::optional<size_t> locked_key_;
  // The request in flight only looks at the holder, although there is time to wait.
  bool is_probing_ = false;
};

}  // namespace

void TakeLocks(Services* services, LockPlan plan, Callback<std::vector<TakenLock>> callback) {
  const ClientOptions& options = services->core().options();
  const RetryBudget budget =
      plan.timeout.count() > 0
          ? services->core().BudgetFor(plan.timeout)
          : RetryBudget::ForEachStep(options.timeout + plan.patience(), options.retry_budget);
  (new Locker(services, std::move(plan), std::move(callback)))->Start(budget);
}

}  // namespace flotilla::client::txn
