#include "client/sdk/txn/committer.h"

#include <algorithm>
#include <utility>

#include "client/sdk/txn/await.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "client/sdk/txn/validator.h"

namespace flotilla::client::txn {
namespace {

// The primary lock of an async commit lists all other keys, so they must be few.
constexpr size_t kMaxAsyncKeys = 256;
constexpr size_t kMaxAsyncKeyBytes = 4096;

// Commits the primary key, and the keys after it that fit into the same request.
class PrimaryCommit final : public TxnFanout<&methods::kKvCommit> {
 public:
  struct Outcome {
    Timestamp commit_ts;
    Keys still_locked;
  };

  static void Run(Services* services, const CommitPlan& plan, Timestamp commit_ts,
                  RetryBudget budget, Callback<Outcome> callback) {
    Keys keys = plan.keys();
    const auto primary = static_cast<size_t>(
        std::lower_bound(keys.views.begin(), keys.views.end(), plan.txn->primary) -
        keys.views.begin());
    (new PrimaryCommit(services, plan, std::move(keys), primary, commit_ts, std::move(callback)))
        ->Start(budget);
  }

 private:
  PrimaryCommit(Services* services, const CommitPlan& plan, Keys keys, size_t primary,
                Timestamp commit_ts, Callback<Outcome> callback)
      : TxnFanout(services, std::move(keys), {.is_one_request = true, .first = primary}),
        plan_(plan),
        start_ts_(plan.txn->start_ts),
        commit_ts_(commit_ts),
        callback_(std::move(callback)) {}

  void Fill(Part& part) override {
    part.request().set_start_version(start_ts_);
    part.request().set_commit_version(commit_ts_);
    FillKeys(part);
  }

  void OnResponse(Part& part) override {
    const kvrpcpb::CommitResponse& response = part.response();
    if (!response.has_error()) {
      // An earlier copy of the request may have committed it at another timestamp.
      if (response.commit_version() != 0) commit_ts_ = response.commit_version();
      outcome_ = Outcome{commit_ts_, plan_.keys()};
      std::vector<std::string_view>& locked = outcome_->still_locked.views;
      locked.erase(locked.begin() + static_cast<ptrdiff_t>(part.begin()),
                   locked.begin() + static_cast<ptrdiff_t>(part.end()));
      return part.Done(absl::OkStatus());
    }
    const kvrpcpb::KeyError& error = response.error();
    if (!error.has_commit_ts_expired()) {
      cannot_commit_ = error.has_txn_lock_not_found();
      return part.Done(ToStatus(services().codec(), start_ts_, error, key(part.begin())));
    }
    // A reader has passed the lock on the condition that the commit is above its version.
    if (plan_.has_expectations()) {
      // The expectations were checked only for this timestamp, at which no copy can commit now.
      cannot_commit_ = true;
      const std::string primary = UserKeyOf(services().codec(), key(part.begin()));
      return part.Done(ToStatus({TxnError::Kind::kConflict, primary, start_ts_}));
    }
    if (services().Now() >= part.budget().deadline()) {
      return part.Done(absl::DeadlineExceededError("readers kept raising the commit timestamp"));
    }
    services().GetTimestamp(part.budget(), [this, &part](absl::StatusOr<Timestamp> commit_ts) {
      if (!commit_ts.ok()) return part.Done(commit_ts.status());
      commit_ts_ = *commit_ts;
      part.Resend();
    });
  }

  // An unanswered copy of the request may have committed, or may still, unless a later answer has
  // ruled that out.
  void OnFailure(Part& part, const absl::Status& status) override {
    const bool is_unknown = part.maybe_applied() && !cannot_commit_;
    outcome_ = is_unknown ? UndeterminedCommit(start_ts_, status) : status;
  }

  void Finish(absl::Status) override { std::move(callback_)(std::move(outcome_)); }

  const CommitPlan& plan_;
  const Timestamp start_ts_;
  Timestamp commit_ts_;
  Callback<Outcome> callback_;
  absl::StatusOr<Outcome> outcome_;
  bool cannot_commit_ = false;
};

PrewriteOptions ChooseModes(const CommitPlan& plan, size_t keys_per_request) {
  PrewriteOptions options;
  size_t key_bytes = 0;
  for (const WriteBuffer::Item* item : plan.items) {
    key_bytes += item->first.size();
    options.for_update_ts = std::max(options.for_update_ts, item->second.for_update_ts);
  }
  // Expectations are checked at the commit timestamp, so the stores must not choose it, and readers
  // must not raise it.
  if (plan.has_expectations()) return options;
  const CommitMode mode = plan.txn->options.commit_mode;
  const size_t count = plan.items.size();
  options.tries_one_phase =
      (mode == CommitMode::kAuto || mode == CommitMode::kOnePhase) && count <= keys_per_request;
  options.tries_async = (mode == CommitMode::kAuto || mode == CommitMode::kAsync) &&
                        count <= kMaxAsyncKeys && key_bytes <= kMaxAsyncKeyBytes;
  options.min_commit_ts = std::max(plan.txn->start_ts, options.for_update_ts) + 1;
  return options;
}

// Where the stores choose the commit timestamp, a fresh timestamp from PD as its lower bound orders
// the commit after all that are already acknowledged. Causal consistency does without that.
bool NeedsTimestamp(const TxnIdentity& txn, const PrewriteOptions& options) {
  if (!options.tries_one_phase && !options.tries_async) return false;
  // A lock taken at another commit's timestamp may be ahead of PD, and a commit above that would be
  // hidden from the next transaction.
  return !txn.options.causal_consistency || options.for_update_ts > txn.start_ts;
}

// The transaction is committed, so the caller does not wait for its remaining locks. If this client
// fails to commit them, a resolver does.
CommitResult ReportCommitted(Services* services, CommitResult result, Keys still_locked) {
  if (!still_locked.views.empty()) {
    // This client's next transaction may meet the locks before they are released.
    services->decided().Add(result.start_ts, result.commit_ts);
    services->CleanUp([&](StatusCallback done) {
      CommitKeys(services, {result.start_ts, std::move(still_locked), services->BackgroundBudget()},
                 result.commit_ts, std::move(done));
    });
  }
  services->metrics().OnCommit(result.mode);
  return result;
}

// Releases the locks of a transaction that has certainly failed, in the background. An undetermined
// one is left to resolvers: a rollback could undo some keys of a committed transaction.
absl::Status ReportFailed(Services* services, const CommitPlan& plan, bool may_have_written,
                          absl::Status status) {
  const bool is_pessimistic = plan.txn->options.mode == TxnMode::kPessimistic;
  const bool may_hold_locks = may_have_written || (is_pessimistic && !plan.items.empty());
  if (internal::IsUndetermined(status) || !may_hold_locks) return status;
  services->decided().Add(plan.txn->start_ts, 0);
  services->CleanUp([&](StatusCallback done) {
    Release release{plan.txn->start_ts, plan.keys(), services->BackgroundBudget()};
    // A rollback also leaves marks, which refuse the prewrites that are still in flight.
    if (may_have_written) return RollBackKeys(services, std::move(release), std::move(done));
    UnlockKeys(services, std::move(release), kMaxTimestamp, std::move(done));
  });
  return status;
}

Task<absl::StatusOr<CommitResult>> CommitSteps(Services* services, CommitPlan plan,
                                               RetryBudget budget) {
  const TxnIdentity& txn = *plan.txn;
  Prewritten prewritten;
  const auto fail = [&](const absl::Status& status) {
    return ReportFailed(services, plan, prewritten.may_have_written, status);
  };

  PrewriteOptions options = ChooseModes(plan, services->core().options().batch_keys);
  if (NeedsTimestamp(txn, options)) {
    const auto now = co_await AwaitTimestamp(services, budget);
    if (!now.ok()) co_return fail(now.status());
    options.min_commit_ts = std::max(options.min_commit_ts, *now + 1);
  }

  // The prewrite is the commit point of one-phase and async commit: once every key is written, a
  // resolver would commit the transaction too. So with these a failure can be undetermined.
  prewritten = co_await Await<Prewritten>(&Prewrite, services, plan, options, budget);
  if (!prewritten.status.ok()) co_return fail(prewritten.status);
  if (prewritten.mode != CommitMode::kTwoPhase) {
    co_return ReportCommitted(services, {txn.start_ts, prewritten.commit_ts, prewritten.mode},
                              prewritten.mode == CommitMode::kAsync ? plan.keys() : Keys());
  }

  // Two phases, by choice or because a store has fallen back. One plain lock is enough to make
  // resolvers go by the primary key, so nothing is committed yet, and failures are certain.
  auto commit_ts = co_await AwaitTimestamp(services, budget);
  // The locks may demand one more than PD has handed out so far. Its next timestamp is high enough.
  if (commit_ts.ok() && *commit_ts < prewritten.commit_ts) {
    commit_ts = co_await AwaitTimestamp(services, budget);
  }
  // A pessimistic lock that was taken at another commit's timestamp may be ahead of PD too.
  while (commit_ts.ok() && *commit_ts <= options.for_update_ts) {
    commit_ts = co_await AwaitTimestamp(services, budget);
  }
  if (!commit_ts.ok()) co_return fail(commit_ts.status());

  if (plan.has_expectations()) {
    const auto valid = co_await Await<absl::Status>(&Validate, services, plan, *commit_ts, budget);
    if (!valid.ok()) co_return fail(valid);
    if (plan.items.empty()) co_return CommitResult{.start_ts = txn.start_ts};
  }

  // The commit of the primary key is the commit point of two phases. Only it can be undetermined.
  auto primary = co_await Await<absl::StatusOr<PrimaryCommit::Outcome>>(
      &PrimaryCommit::Run, services, plan, *commit_ts, budget);
  if (!primary.ok()) co_return fail(primary.status());
  co_return ReportCommitted(services, {txn.start_ts, primary->commit_ts, CommitMode::kTwoPhase},
                            std::move(primary->still_locked));
}

}  // namespace

void CommitTransaction(Services* services, CommitPlan plan, std::chrono::milliseconds timeout,
                       Callback<CommitResult> callback) {
  const RetryBudget budget = services->core().RangeBudgetFor(timeout);
  Spawn(CommitSteps(services, std::move(plan), budget), std::move(callback));
}

}  // namespace flotilla::client::txn
