#include "client/sdk/txn/lock_resolver.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "client/sdk/txn/await.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "client/sdk/txn/txn_op.h"
#include "common/locks/resolution.h"

namespace flotilla::client::txn {
namespace {

using locks::Verdict;

// Checks the secondary keys of an expired async commit, and returns AsyncRecovery::Outcome.
class SecondaryCheck final : public TxnFanout<&methods::kKvCheckSecondaryLocks> {
 public:
  using Outcome = std::optional<Timestamp>;

  static void Run(Services* services, const kvrpcpb::LockInfo& primary, RetryBudget budget,
                  Callback<Outcome> callback) {
    (new SecondaryCheck(services, primary, std::move(callback)))->Start(budget);
  }

 private:
  SecondaryCheck(Services* services, const kvrpcpb::LockInfo& primary, Callback<Outcome> callback)
      : TxnFanout(services, Keys::Of({primary.secondaries().begin(), primary.secondaries().end()})),
        start_ts_(primary.lock_version()),
        callback_(std::move(callback)),
        recovery_(primary) {}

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

// What is known about the transaction that holds a lock.
struct Finding {
  // kRunning, kDecided or kUnlock.
  Verdict verdict = Verdict::kRunning;
  Timestamp commit_ts = 0;
  // The transaction is running, and will commit above the reader's version.
  bool is_pushed = false;
  // All keys of a recovered async commit, which are released together with the lock.
  std::vector<std::string> keys = {};
};

// Asks the primary key of `lock`, and the secondary keys if an async commit has expired by `now`.
Task<absl::StatusOr<Finding>> Inquire(Services* services, const kvrpcpb::LockInfo& lock,
                                      ResolveOptions options, Timestamp now, RetryBudget budget) {
  using StatusCall = KeyCall<&methods::kKvCheckTxnStatus>;
  // The second round is for an async commit that fell back to two phases. There is no third.
  for (bool force_sync_commit = false;; force_sync_commit = true) {
    auto request = locks::StatusRequest(lock, now, force_sync_commit);
    request.set_caller_start_ts(options.reader);
    // That option leaves no mark on the primary key, so a running transaction could still commit.
    if (options.force) request.set_resolving_pessimistic_lock(false);
    const auto status = co_await Await<absl::StatusOr<StatusCall::Response>>(
        &StatusCall::Run, services, budget, lock.primary_lock(), std::move(request));
    if (!status.ok()) co_return status.status();

    const Verdict verdict = locks::Judge(lock, now, force_sync_commit, *status);
    if (verdict == Verdict::kError) {
      co_return ToStatus(services->codec(), lock.lock_version(), status->error(),
                         lock.primary_lock());
    }
    const bool is_pushed = options.reader != 0 && status->action() == kvrpcpb::MinCommitTSPushed;
    Finding finding{verdict, status->commit_version(), is_pushed};
    if (verdict == Verdict::kRecover) {
      const kvrpcpb::LockInfo& primary = status->lock_info();
      const auto outcome = co_await Await<absl::StatusOr<SecondaryCheck::Outcome>>(
          &SecondaryCheck::Run, services, primary, budget);
      if (!outcome.ok()) co_return outcome.status();
      if (!outcome->has_value()) continue;
      finding = {Verdict::kDecided, **outcome};
      finding.keys.assign(primary.secondaries().begin(), primary.secondaries().end());
      finding.keys.push_back(lock.primary_lock());
    }
    if (finding.verdict == Verdict::kDecided) {
      services->decided().Add(lock.lock_version(), finding.commit_ts);
    }
    co_return std::move(finding);
  }
}

// The locks of one transaction, kind and primary key share a finding.
std::tuple<Timestamp, bool, std::string_view> GroupOf(const kvrpcpb::LockInfo& lock) {
  return {lock.lock_version(), locks::IsPessimistic(lock), lock.primary_lock()};
}

Task<absl::StatusOr<Resolution>> ResolveGroups(Services* services, Locks met,
                                               ResolveOptions options, RetryBudget budget) {
  std::stable_sort(met.begin(), met.end(),
                   [](const auto& a, const auto& b) { return GroupOf(a) < GroupOf(b); });
  Resolution resolution;
  absl::StatusOr<Timestamp> now = Timestamp{0};  // It is fetched when it is first needed.
  for (size_t begin = 0, end = 0; begin < met.size(); begin = end) {
    const kvrpcpb::LockInfo& lock = met[begin];
    const Timestamp start_ts = lock.lock_version();
    while (end < met.size() && GroupOf(met[end]) == GroupOf(lock)) ++end;

    const std::optional<Timestamp> known = services->decided().Find(start_ts);
    absl::StatusOr<Finding> finding = Finding{Verdict::kDecided, known.value_or(0)};
    if (!known) {
      // With a TTL of 0 the store asks for the holder to be rolled back.
      const bool is_forced = options.force || lock.lock_ttl() == 0;
      if (!is_forced && *now == 0) now = co_await AwaitTimestamp(services, budget);
      if (!now.ok()) co_return now.status();
      const Timestamp current_ts = is_forced ? kMaxTimestamp : *now;
      finding = co_await Inquire(services, lock, options, current_ts, budget);
      if (!finding.ok()) co_return finding.status();
    }
    if (finding->verdict == Verdict::kRunning) {
      if (finding->is_pushed) resolution.pushed.push_back(start_ts);
      if (!finding->is_pushed && !resolution.live) resolution.live = lock;
      continue;
    }
    const Timestamp commit_ts = finding->commit_ts;
    if (finding->verdict == Verdict::kDecided) resolution.decided.emplace_back(start_ts, commit_ts);

    const bool only_unlocks = locks::IsPessimistic(lock) && finding->keys.empty();
    Timestamp for_update_ts = 0;
    for (size_t i = begin; i < end; ++i) {
      finding->keys.push_back(met[i].key());
      for_update_ts = std::max(for_update_ts, met[i].lock_for_update_ts());
    }
    services->metrics().resolved_locks.Increment(static_cast<double>(end - begin));
    Release release{start_ts, Keys::Of(std::move(finding->keys)), budget};
    absl::Status status;
    if (only_unlocks) {
      if (for_update_ts == 0) for_update_ts = kMaxTimestamp;
      status =
          co_await Await<absl::Status>(&UnlockKeys, services, std::move(release), for_update_ts);
    } else if (options.reader == 0) {
      status = co_await Await<absl::Status>(&ResolveKeys, services, std::move(release), commit_ts);
    } else {
      // A read can pass the locks of a decided transaction, so it does not wait for their release.
      release.budget = services->BackgroundBudget();
      services->CleanUp([&](StatusCallback done) {
        ResolveKeys(services, std::move(release), commit_ts, std::move(done));
      });
    }
    if (!status.ok()) co_return status;
  }
  co_return std::move(resolution);
}

}  // namespace

void ResolveLocks(Services* services, Locks locks, ResolveOptions options, RetryBudget budget,
                  Callback<Resolution> callback) {
  Spawn(ResolveGroups(services, std::move(locks), options, budget), std::move(callback));
}

}  // namespace flotilla::client::txn
