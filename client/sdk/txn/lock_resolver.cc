#include "client/sdk/txn/lock_resolver.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client::txn {
namespace {

bool IsPessimisticLock(const kvrpcpb::LockInfo& lock) {
  return lock.lock_type() == kvrpcpb::PessimisticLock;
}

bool HasExpired(Timestamp start_ts, uint64_t ttl_ms, Timestamp now) {
  if (now == kMaxTimestamp) return true;
  const int64_t age_ms = (UnixTimeOf(now) - UnixTimeOf(start_ts)).count();
  return age_ms > 0 && static_cast<uint64_t>(age_ms) > ttl_ms;
}

// Decides an async commit from its secondary keys. The store marks a key without a lock as rolled
// back, so the outcome is final.
class SecondaryCheck final : public TxnFanout<&StoreConnection::KvCheckSecondaryLocks> {
 public:
  // The commit_ts, or 0: rolled back. None: it fell back to two phases, and its primary decides.
  using Outcome = std::optional<Timestamp>;

  SecondaryCheck(Services* services, const kvrpcpb::LockInfo& primary, Callback<Outcome> callback)
      : TxnFanout(services, Keys::Of({primary.secondaries().begin(), primary.secondaries().end()})),
        start_ts_(primary.lock_version()),
        callback_(std::move(callback)),
        min_commit_ts_(primary.min_commit_ts()) {}

 private:
  void Fill(Part& part) override {
    part.request().set_start_version(start_ts_);
    FillKeys(part);
  }

  void OnResponse(Part& part) override {
    const kvrpcpb::CheckSecondaryLocksResponse& response = part.response();
    if (response.has_error()) {
      return part.Done(ToStatus(services().codec(), start_ts_, response.error()));
    }
    {
      MutexLock lock(mutex_);
      if (static_cast<size_t>(response.locks_size()) < part.size()) {
        decided_ = std::max(decided_.value_or(0), response.commit_ts());
      }
      for (const kvrpcpb::LockInfo& secondary : response.locks()) {
        has_fallen_back_ |= !secondary.use_async_commit();
        min_commit_ts_ = std::max(min_commit_ts_, secondary.min_commit_ts());
      }
    }
    part.Done(absl::OkStatus());
  }

  void Finish(absl::Status status) override {
    if (!status.ok()) return std::move(callback_)(std::move(status));
    if (!decided_ && !has_fallen_back_) decided_ = min_commit_ts_;
    std::move(callback_)(decided_);
  }

  const Timestamp start_ts_;
  Callback<Outcome> callback_;
  Timestamp min_commit_ts_;
  Outcome decided_;
  bool has_fallen_back_ = false;
};

// Goes through the locks group by group: those of one transaction, primary key and kind. Owns
// itself.
class Resolver {
 public:
  Resolver(Services* services, Locks locks, ResolveOptions options, RetryBudget budget,
           Callback<Resolution> callback)
      : services_(services),
        locks_(std::move(locks)),
        options_(options),
        budget_(budget),
        callback_(std::move(callback)) {
    std::stable_sort(locks_.begin(), locks_.end(),
                     [](const auto& a, const auto& b) { return GroupOf(a) < GroupOf(b); });
  }

  void NextGroup() {
    begin_ = end_;
    if (begin_ == locks_.size()) return End(std::move(resolution_));
    while (end_ < locks_.size() && GroupOf(locks_[end_]) == GroupOf(lock())) ++end_;
    if (const auto commit_ts = services_->decided().Find(start_ts())) return OnDecided(*commit_ts);
    if (now_ != 0 || is_forced()) return CheckPrimary(/*force_sync_commit=*/false);
    services_->GetTimestamp(budget_, [this](absl::StatusOr<Timestamp> now) {
      if (!now.ok()) return End(now.status());
      now_ = *now;
      CheckPrimary(/*force_sync_commit=*/false);
    });
  }

 private:
  static std::tuple<Timestamp, bool, std::string_view> GroupOf(const kvrpcpb::LockInfo& lock) {
    return {lock.lock_version(), IsPessimisticLock(lock), lock.primary_lock()};
  }

  const kvrpcpb::LockInfo& lock() const { return locks_[begin_]; }
  Timestamp start_ts() const { return lock().lock_version(); }
  // With a TTL of 0 the store asks for the holder to be rolled back.
  bool is_forced() const { return options_.force || lock().lock_ttl() == 0; }
  Timestamp current_ts() const { return is_forced() ? kMaxTimestamp : now_; }

  void CheckPrimary(bool force_sync_commit) {
    kvrpcpb::CheckTxnStatusRequest request;
    request.set_primary_key(lock().primary_lock());
    request.set_lock_ts(start_ts());
    request.set_caller_start_ts(options_.reader);
    request.set_current_ts(current_ts());
    // Until the lock expires, the prewrite of the primary key may still be in flight.
    request.set_rollback_if_not_exist(HasExpired(start_ts(), lock().lock_ttl(), current_ts()));
    request.set_force_sync_commit(force_sync_commit);
    // It leaves no mark on the primary key, and without one a running transaction could commit.
    request.set_resolving_pessimistic_lock(IsPessimisticLock(lock()) && !options_.force);
    request.set_verify_is_primary(true);
    KeyCall<&StoreConnection::KvCheckTxnStatus>::Run(
        services_, budget_, lock().primary_lock(), std::move(request),
        [this, force_sync_commit](absl::StatusOr<kvrpcpb::CheckTxnStatusResponse> response) {
          if (!response.ok()) return End(response.status());
          if (response->has_error()) return OnPrimaryError(response->error());
          OnPrimary(*response, force_sync_commit);
        });
  }

  void OnPrimaryError(const kvrpcpb::KeyError& error) {
    if (error.has_txn_not_found()) return OnLive();
    // Garbage collection has passed the transaction: the lock is gone, or the stores remove it.
    if (error.abort().starts_with("OutcomeUnknown")) return OnLive();
    // The transaction has chosen another primary key since, and left this lock behind.
    if (error.has_primary_mismatch() && IsPessimisticLock(lock())) return Unlock();
    End(ToStatus(services_->codec(), start_ts(), error, lock().primary_lock()));
  }

  void OnPrimary(const kvrpcpb::CheckTxnStatusResponse& response, bool force_sync_commit) {
    if (response.lock_ttl() != 0 || response.has_lock_info()) {
      if (response.lock_info().use_async_commit() && !force_sync_commit &&
          HasExpired(start_ts(), response.lock_ttl(), current_ts())) {
        return Recover(response.lock_info());
      }
      if (options_.reader == 0 || response.action() != kvrpcpb::MinCommitTSPushed) return OnLive();
      resolution_.pushed.push_back(start_ts());
      return NextGroup();
    }
    // These leave no mark: the transaction may still commit.
    if (response.action() == kvrpcpb::TTLExpirePessimisticRollback ||
        response.action() == kvrpcpb::LockNotExistDoNothing) {
      return Unlock();
    }
    // A pessimistic lock may name a former primary key, whose mark decides nothing.
    if (options_.force && IsPessimisticLock(lock()) && response.commit_version() == 0)
      return Unlock();
    services_->decided().Add(start_ts(), response.commit_version());
    OnDecided(response.commit_version());
  }

  void Recover(const kvrpcpb::LockInfo& primary) {
    std::vector<std::string> keys(primary.secondaries().begin(), primary.secondaries().end());
    keys.push_back(lock().primary_lock());
    auto on_checked =
        [this, keys = std::move(keys)](absl::StatusOr<SecondaryCheck::Outcome> outcome) mutable {
          if (!outcome.ok()) return End(outcome.status());
          if (!outcome->has_value()) return CheckPrimary(/*force_sync_commit=*/true);
          const Timestamp commit_ts = **outcome;
          services_->decided().Add(start_ts(), commit_ts);
          OnDecided(commit_ts, std::move(keys));
        };
    (new SecondaryCheck(services_, primary, std::move(on_checked)))->Start(budget_);
  }

  void OnLive() {
    if (!resolution_.live) resolution_.live = lock();
    NextGroup();
  }

  // `keys`: of the same transaction, to be resolved together with the group's.
  void OnDecided(Timestamp commit_ts, std::vector<std::string> keys = {}) {
    resolution_.decided.emplace_back(start_ts(), commit_ts);
    if (IsPessimisticLock(lock()) && keys.empty()) return Unlock();
    Release release = ReleaseOfGroup(std::move(keys));
    if (options_.reader == 0) {
      return ResolveKeys(services_, std::move(release), commit_ts, ThenNextGroup());
    }
    release.budget = services_->BackgroundBudget();
    services_->CleanUp([&](StatusCallback done) {
      ResolveKeys(services_, std::move(release), commit_ts, std::move(done));
    });
    // Not on this stack: there may be thousands of groups.
    if (end_ == locks_.size()) return NextGroup();
    services_->core().executor().Post([this] { NextGroup(); });
  }

  void Unlock() {
    Timestamp for_update_ts = 0;
    for (size_t i = begin_; i < end_; ++i) {
      for_update_ts = std::max(for_update_ts, locks_[i].lock_for_update_ts());
    }
    UnlockKeys(services_, ReleaseOfGroup({}), for_update_ts == 0 ? kMaxTimestamp : for_update_ts,
               ThenNextGroup());
  }

  Release ReleaseOfGroup(std::vector<std::string> keys) {
    for (size_t i = begin_; i < end_; ++i) keys.push_back(locks_[i].key());
    services_->metrics().resolved_locks.Increment(static_cast<double>(end_ - begin_));
    return {start_ts(), Keys::Of(std::move(keys)), budget_};
  }

  StatusCallback ThenNextGroup() {
    return [this](absl::Status status) { status.ok() ? NextGroup() : End(std::move(status)); };
  }

  void End(absl::StatusOr<Resolution> result) {
    Callback<Resolution> callback = std::move(callback_);
    delete this;
    std::move(callback)(std::move(result));
  }

  Services* const services_;
  Locks locks_;
  const ResolveOptions options_;
  const RetryBudget budget_;
  Callback<Resolution> callback_;
  // The current group.
  size_t begin_ = 0;
  size_t end_ = 0;
  Timestamp now_ = 0;  // 0: not fetched yet.
  Resolution resolution_;
};

}  // namespace

void ResolveLocks(Services* services, Locks locks, ResolveOptions options, RetryBudget budget,
                  Callback<Resolution> callback) {
  (new Resolver(services, std::move(locks), options, budget, std::move(callback)))->NextGroup();
}

}  // namespace flotilla::client::txn
