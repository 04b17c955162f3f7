#include "client/sdk/txn/committer.h"

#include <algorithm>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "client/sdk/txn/validator.h"

namespace flotilla::client::txn {
namespace {

// The primary lock of an async commit lists all other keys.
constexpr size_t kMostAsyncKeys = 256;
constexpr size_t kMostAsyncKeyBytes = 4096;

// The commit point of two phases: the primary key, and the keys after it that fit into the request.
class PrimaryCommit final : public TxnFanout<&StoreConnection::KvCommit> {
 public:
  struct Outcome {
    absl::Status status;
    Timestamp commit_ts = 0;
    size_t end = 0;  // Of the keys that are committed.
  };

  PrimaryCommit(Services* services, const CommitPlan& plan, size_t primary, Timestamp commit_ts,
                absl::AnyInvocable<void(Outcome) &&> callback)
      : TxnFanout(services, plan.keys(), {.is_one_request = true, .first = primary}),
        start_ts_(plan.txn->start_ts),
        is_validated_(!plan.expected.empty()),
        callback_(std::move(callback)) {
    outcome_.commit_ts = commit_ts;
  }

 private:
  void Fill(Part& part) override {
    part.request().set_start_version(start_ts_);
    part.request().set_commit_version(outcome_.commit_ts);
    FillKeys(part);
  }

  void OnResponse(Part& part) override {
    const kvrpcpb::CommitResponse& response = part.response();
    if (!response.has_error()) {
      // An earlier copy may have committed it at another timestamp.
      if (response.commit_version() != 0) outcome_.commit_ts = response.commit_version();
      outcome_.end = part.end();
      return part.Done(absl::OkStatus());
    }
    const kvrpcpb::KeyError& error = response.error();
    if (!error.has_commit_ts_expired()) {
      is_rolled_back_ = error.has_txn_lock_not_found();
      return part.Done(ToStatus(services().codec(), start_ts_, error, key(part.begin())));
    }
    // A reader has passed the lock on the condition that the commit is above its version.
    if (is_validated_) {
      // The expectations were checked only for this timestamp, at which no copy can commit now.
      is_rolled_back_ = true;
      const std::string primary = UserKeyOf(services().codec(), key(part.begin()));
      return part.Done(ToStatus({TxnError::Kind::kConflict, primary, start_ts_}));
    }
    if (services().Now() >= part.budget().deadline()) {
      return part.Done(absl::DeadlineExceededError("readers kept raising the commit timestamp"));
    }
    services().GetTimestamp(part.budget(), [this, &part](absl::StatusOr<Timestamp> commit_ts) {
      if (!commit_ts.ok()) return part.Done(commit_ts.status());
      outcome_.commit_ts = *commit_ts;
      part.Resend();
    });
  }

  void OnFailure(Part& part, const absl::Status& status) override {
    const bool is_unknown = part.maybe_applied() && !is_rolled_back_;
    outcome_.status = is_unknown ? UndeterminedCommit(start_ts_, status) : status;
  }

  void Finish(absl::Status) override { std::move(callback_)(std::move(outcome_)); }

  const Timestamp start_ts_;
  const bool is_validated_;
  absl::AnyInvocable<void(Outcome) &&> callback_;
  Outcome outcome_;
  bool is_rolled_back_ = false;
};

// Owns itself.
class Committer {
 public:
  Committer(Services* services, CommitPlan plan, RetryBudget budget,
            Callback<CommitResult> callback)
      : services_(services),
        plan_(std::move(plan)),
        txn_(*plan_.txn),
        budget_(budget),
        callback_(std::move(callback)) {}

  void Start() {
    size_t key_bytes = 0;
    for (const WriteBuffer::Item* item : plan_.items) {
      key_bytes += item->first.size();
      options_.for_update_ts = std::max(options_.for_update_ts, item->second.for_update_ts);
    }
    if (plan_.items.empty()) return CommitPrimary(0);
    // Expectations are checked at the commit timestamp, so the stores must not choose it, and
    // readers must not raise it.
    if (!plan_.expected.empty()) return StartPrewrite();
    const CommitMode mode = txn_.options.commit_mode;
    const size_t count = plan_.items.size();
    options_.tries_one_phase = (mode == CommitMode::kAuto || mode == CommitMode::kOnePhase) &&
                               count <= services_->core().options().batch_keys;
    options_.tries_async = (mode == CommitMode::kAuto || mode == CommitMode::kAsync) &&
                           count <= kMostAsyncKeys && key_bytes <= kMostAsyncKeyBytes;
    // A lock taken at another commit's timestamp may be ahead of PD, and a commit above that would
    // be hidden from the next transaction.
    const bool is_causal =
        txn_.options.causal_consistency && options_.for_update_ts <= txn_.start_ts;
    if (is_causal || !(options_.tries_one_phase || options_.tries_async)) return PrewriteAbove(0);
    // The stores choose commit_ts. This puts it above every commit that is already acknowledged.
    services_->GetTimestamp(budget_, [this](absl::StatusOr<Timestamp> now) {
      if (!now.ok()) return Fail(now.status(), /*may_have_written=*/false);
      PrewriteAbove(*now);
    });
  }

 private:
  void PrewriteAbove(Timestamp timestamp) {
    options_.min_commit_ts = std::max({timestamp, txn_.start_ts, options_.for_update_ts}) + 1;
    StartPrewrite();
  }

  void StartPrewrite() {
    Prewrite(services_, plan_, options_, budget_, [this](Prewritten result) {
      if (!result.status.ok()) return Fail(std::move(result.status), result.may_have_written);
      if (result.mode == CommitMode::kTwoPhase) return CommitPrimary(result.commit_ts);
      if (result.mode == CommitMode::kAsync) CommitInBackground(plan_.keys(), result.commit_ts);
      Succeed(result.mode, result.commit_ts);
    });
  }

  void CommitPrimary(Timestamp min_commit_ts) {
    services_->GetTimestamp(budget_, [this, min_commit_ts](absl::StatusOr<Timestamp> commit_ts) {
      if (!commit_ts.ok()) return Fail(commit_ts.status(), /*may_have_written=*/true);
      // No store has seen a timestamp beyond PD's, so the next one is high enough.
      if (*commit_ts < std::max(min_commit_ts, options_.for_update_ts + 1)) return CommitPrimary(0);
      if (plan_.expected.empty()) return CommitPrimaryAt(*commit_ts);
      Validate(services_, plan_, *commit_ts, budget_, [this, at = *commit_ts](absl::Status status) {
        if (!status.ok()) return Fail(std::move(status), /*may_have_written=*/!plan_.items.empty());
        if (plan_.items.empty()) return End(CommitResult{.start_ts = txn_.start_ts});
        CommitPrimaryAt(at);
      });
    });
  }

  void CommitPrimaryAt(Timestamp commit_ts) {
    const auto is_before = [](const WriteBuffer::Item* item, const std::string& key) {
      return item->first < key;
    };
    const auto primary = static_cast<size_t>(
        std::lower_bound(plan_.items.begin(), plan_.items.end(), txn_.primary, is_before) -
        plan_.items.begin());
    auto on_done = [this, primary](PrimaryCommit::Outcome outcome) {
      OnPrimary(primary, std::move(outcome));
    };
    (new PrimaryCommit(services_, plan_, primary, commit_ts, on_done))->Start(budget_);
  }

  void OnPrimary(size_t primary, PrimaryCommit::Outcome outcome) {
    if (!outcome.status.ok()) return Fail(std::move(outcome.status), /*may_have_written=*/true);
    Keys rest = plan_.keys();
    rest.views.erase(rest.views.begin() + static_cast<ptrdiff_t>(primary),
                     rest.views.begin() + static_cast<ptrdiff_t>(outcome.end));
    if (!rest.views.empty()) CommitInBackground(std::move(rest), outcome.commit_ts);
    Succeed(CommitMode::kTwoPhase, outcome.commit_ts);
  }

  void CommitInBackground(Keys keys, Timestamp commit_ts) {
    // This client's next transaction may meet the locks before they are released.
    services_->decided().Add(txn_.start_ts, commit_ts);
    services_->CleanUp([&](StatusCallback done) {
      CommitKeys(services_, {txn_.start_ts, std::move(keys), services_->BackgroundBudget()},
                 commit_ts, std::move(done));
    });
  }

  void Succeed(CommitMode mode, Timestamp commit_ts) {
    services_->metrics().OnCommit(mode);
    End(CommitResult{txn_.start_ts, commit_ts, mode});
  }

  void Fail(absl::Status status, bool may_have_written) {
    if (!internal::IsUndetermined(status) && (may_have_written || options_.for_update_ts != 0)) {
      services_->decided().Add(txn_.start_ts, 0);
      services_->CleanUp([&](StatusCallback done) {
        Release release{txn_.start_ts, plan_.keys(), services_->BackgroundBudget()};
        if (may_have_written) return RollBackKeys(services_, std::move(release), std::move(done));
        UnlockKeys(services_, std::move(release), kMaxTimestamp, std::move(done));
      });
    }
    End(std::move(status));
  }

  void End(absl::StatusOr<CommitResult> result) {
    Callback<CommitResult> callback = std::move(callback_);
    delete this;
    std::move(callback)(std::move(result));
  }

  Services* const services_;
  const CommitPlan plan_;
  const TxnIdentity& txn_;
  const RetryBudget budget_;
  Callback<CommitResult> callback_;
  PrewriteOptions options_;
};

}  // namespace

void CommitTransaction(Services* services, CommitPlan plan, std::chrono::milliseconds timeout,
                       Callback<CommitResult> callback) {
  const RetryBudget budget = services->core().RangeBudgetFor(timeout);
  (new Committer(services, std::move(plan), budget, std::move(callback)))->Start();
}

}  // namespace flotilla::client::txn
