#include "client/sdk/txn/lock_resolver.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "client/sdk/txn/txn_op.h"
#include "common/locks/resolution.h"

namespace flotilla::client::txn {
namespace {

// Checks the secondary keys of an expired async commit, and returns AsyncRecovery::Outcome.
class SecondaryCheck final : public TxnFanout<&StoreConnection::KvCheckSecondaryLocks> {
 public:
  using Outcome = std::optional<Timestamp>;

  SecondaryCheck(Services* services, const kvrpcpb::LockInfo& primary, Callback<Outcome> callback)
      : TxnFanout(services, Keys::Of({primary.secondaries().begin(), primary.secondaries().end()})),
        start_ts_(primary.lock_version()),
        callback_(std::move(callback)),
        recovery_(primary) {}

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
      recovery_.Add(part.size(), response);
    }
    part.Done(absl::OkStatus());
  }

  void Finish(absl::Status status) override {
    if (!status.ok()) return std::move(callback_)(std::move(status));
    std::move(callback_)(recovery_.Outcome());
  }

  const Timestamp start_ts_;
  Callback<Outcome> callback_;
  locks::AsyncRecovery recovery_;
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
    return {lock.lock_version(), locks::IsPessimistic(lock), lock.primary_lock()};
  }

  const kvrpcpb::LockInfo& lock() const { return locks_[begin_]; }
  Timestamp start_ts() const { return lock().lock_version(); }
  // With a TTL of 0 the store asks for the holder to be rolled back.
  bool is_forced() const { return options_.force || lock().lock_ttl() == 0; }
  Timestamp current_ts() const { return is_forced() ? kMaxTimestamp : now_; }

  void CheckPrimary(bool force_sync_commit) {
    auto request = locks::StatusRequest(lock(), current_ts(), force_sync_commit);
    request.set_caller_start_ts(options_.reader);
    // That option leaves no mark on the primary key, so a running transaction could still commit.
    if (options_.force) request.set_resolving_pessimistic_lock(false);
    KeyCall<&StoreConnection::KvCheckTxnStatus>::Run(
        services_, budget_, lock().primary_lock(), std::move(request),
        [this, force_sync_commit](absl::StatusOr<kvrpcpb::CheckTxnStatusResponse> response) {
          if (!response.ok()) return End(response.status());
          OnPrimary(*response, force_sync_commit);
        });
  }

  void OnPrimary(const kvrpcpb::CheckTxnStatusResponse& response, bool force_sync_commit) {
    switch (locks::Judge(lock(), current_ts(), force_sync_commit, response)) {
      case locks::Verdict::kRunning:
        if (options_.reader == 0 || response.action() != kvrpcpb::MinCommitTSPushed)
          return OnLive();
        resolution_.pushed.push_back(start_ts());
        return NextGroup();
      case locks::Verdict::kDecided:
        services_->decided().Add(start_ts(), response.commit_version());
        return OnDecided(response.commit_version());
      case locks::Verdict::kUnlock:
        return Unlock();
      case locks::Verdict::kRecover:
        return Recover(response.lock_info());
      case locks::Verdict::kError:
        return End(
            ToStatus(services_->codec(), start_ts(), response.error(), lock().primary_lock()));
    }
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
    if (locks::IsPessimistic(lock()) && keys.empty()) return Unlock();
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
