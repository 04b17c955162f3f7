#include "store/resolve/lock_resolver.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>

#include "common/base/coding.h"
#include "common/locks/resolution.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kResolveTimeout = std::chrono::seconds(10);

// Moves keys from the back of `keys` into `request` while `belongs`, and while its writes fit into
// the smallest raft.max-entry.
template <typename Request, typename Belongs>
void TakeKeys(std::vector<std::string>& keys, Request& request, Belongs belongs) {
  constexpr size_t kMaxBytes = 16 << 10;
  constexpr size_t kBytesAround = 16;
  for (size_t bytes = 0; bytes < kMaxBytes && !keys.empty() && belongs(keys.back());
       keys.pop_back()) {
    bytes += keys.back().size() + kBytesAround;
    request.add_keys(std::move(keys.back()));
  }
}

}  // namespace

// Its destruction ends the attempt.
struct LockResolver::Job : ExpiredLocks {
  Job(LockResolver* owner, ExpiredLocks locks) : ExpiredLocks(std::move(locks)), resolver(owner) {}
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;
  ~Job() {
    {
      MutexLock guard(resolver->mutex_);
      resolver->running_.erase({route.region.id(), lock.lock_version()});
    }
    resolver->StartJobs();
  }

  LockResolver* const resolver;
  StoreCaller::Route primary;
  // Not checked yet, in descending order.
  std::vector<std::string> secondaries;
  std::optional<locks::AsyncRecovery> recovery;
  // 0: rolled back.
  txn::Timestamp commit_ts = 0;
};

void LockResolver::Resolve(std::vector<ExpiredLocks> found) {
  {
    MutexLock lock(mutex_);
    waiting_.assign(std::make_move_iterator(found.begin()), std::make_move_iterator(found.end()));
  }
  StartJobs();
}

void LockResolver::ResolveSoon(ExpiredLocks locks) {
  {
    MutexLock lock(mutex_);
    if (waiting_.size() < kMaxRunning) waiting_.push_front(std::move(locks));
  }
  StartJobs();
}

void LockResolver::StartJobs() {
  mutex_.Lock();
  // A job that fails at once calls this again.
  if (!std::exchange(is_starting_, true)) {
    while (!waiting_.empty() && running_.size() < kMaxRunning) {
      ExpiredLocks locks = std::move(waiting_.front());
      waiting_.pop_front();
      if (!running_.emplace(locks.route.region.id(), locks.lock.lock_version()).second) continue;
      mutex_.Unlock();
      const std::string primary = EncodeMemcomparable(locks.lock.primary_lock());
      caller_->Locate(primary, [this, job = std::make_unique<Job>(this, std::move(locks))](
                                   absl::StatusOr<StoreCaller::Route> route) mutable {
        if (!route.ok()) return;
        job->primary = *std::move(route);
        CheckPrimary(std::move(job), /*force_sync_commit=*/false);
      });
      mutex_.Lock();
    }
    is_starting_ = false;
  }
  mutex_.Unlock();
}

template <typename Response, typename Request, typename Next>
void LockResolver::Call(JobPtr job, const StoreCaller::Route& route, std::string_view method,
                        Request request, Next next) {
  if (const auto keyspace = codec_->KeyspaceOfTxnKey(job->lock.key())) {
    request.mutable_context()->set_api_version(kvrpcpb::V2);
    request.mutable_context()->set_keyspace_id(*keyspace);
  }
  caller_->CallLeader<Response>(
      route, method, std::move(request), kResolveTimeout,
      [job = std::move(job), next](const absl::StatusOr<Response>& response) mutable {
        if (response.ok()) next(std::move(job), *response);
      });
}

void LockResolver::CheckPrimary(JobPtr job, bool force_sync_commit) {
  auto request = locks::StatusRequest(job->lock, job->now, force_sync_commit);
  const StoreCaller::Route route = job->primary;
  Call<kvrpcpb::CheckTxnStatusResponse>(
      std::move(job), route, "tikvpb.Tikv/KvCheckTxnStatus", std::move(request),
      std::bind_front(&LockResolver::OnStatus, this, force_sync_commit));
}

void LockResolver::OnStatus(bool force_sync_commit, JobPtr job,
                            const kvrpcpb::CheckTxnStatusResponse& status) {
  const locks::Verdict verdict = locks::Judge(job->lock, job->now, force_sync_commit, status);
  if (verdict == locks::Verdict::kDecided || verdict == locks::Verdict::kUnlock) {
    job->commit_ts = status.commit_version();
    return ResolveRegion(std::move(job));
  }
  if (verdict != locks::Verdict::kRecover) return;
  const kvrpcpb::LockInfo& primary = status.lock_info();
  job->recovery.emplace(primary);
  job->secondaries.assign(primary.secondaries().begin(), primary.secondaries().end());
  std::vector<std::string>& keys = job->secondaries;
  std::ranges::sort(keys, std::greater());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  CheckSecondaries(std::move(job));
}

void LockResolver::CheckSecondaries(JobPtr job) {
  if (job->secondaries.empty() || job->recovery->is_conclusive()) {
    const std::optional<txn::Timestamp> outcome = job->recovery->Outcome();
    if (!outcome) return CheckPrimary(std::move(job), /*force_sync_commit=*/true);
    job->commit_ts = *outcome;
    return ResolvePrimary(std::move(job));
  }
  const std::string first = EncodeMemcomparable(job->secondaries.back());
  caller_->Locate(
      first, [this, job = std::move(job)](const absl::StatusOr<StoreCaller::Route>& route) mutable {
        if (!route.ok()) return;
        kvrpcpb::CheckSecondaryLocksRequest request;
        request.set_start_version(job->lock.lock_version());
        const KeyRange range{route->region.start_key(), route->region.end_key()};
        TakeKeys(job->secondaries, request, [&range](const std::string& key) {
          return range.Contains(EncodeMemcomparable(key));
        });
        const size_t asked = request.keys().size();
        if (asked == 0) return;
        Call<kvrpcpb::CheckSecondaryLocksResponse>(
            std::move(job), *route, "tikvpb.Tikv/KvCheckSecondaryLocks", std::move(request),
            [this, asked](JobPtr same, const auto& response) {
              if (response.has_error()) return;
              same->recovery->Add(asked, response);
              CheckSecondaries(std::move(same));
            });
      });
}

void LockResolver::ResolvePrimary(JobPtr job) {
  kvrpcpb::ResolveLockRequest request;
  request.set_start_version(job->lock.lock_version());
  request.set_commit_version(job->commit_ts);
  request.add_keys(job->lock.primary_lock());
  const StoreCaller::Route route = job->primary;
  Call<kvrpcpb::ResolveLockResponse>(std::move(job), route, "tikvpb.Tikv/KvResolveLock",
                                     std::move(request), [this](JobPtr same, const auto& response) {
                                       if (!response.has_error()) ResolveRegion(std::move(same));
                                     });
}

void LockResolver::ResolveRegion(JobPtr job) {
  const StoreCaller::Route route = job->route;
  // Without a mark on its primary, the transaction may still commit the keys that it has
  // prewritten.
  if (!job->pessimistic_keys.empty()) {
    kvrpcpb::PessimisticRollbackRequest request;
    request.set_start_version(job->lock.lock_version());
    request.set_for_update_ts(job->lock.lock_for_update_ts());
    TakeKeys(job->pessimistic_keys, request, [](const std::string&) { return true; });
    return Call<kvrpcpb::PessimisticRollbackResponse>(
        std::move(job), route, "tikvpb.Tikv/KVPessimisticRollback", std::move(request),
        [this](JobPtr same, const auto&) {
          if (!same->pessimistic_keys.empty()) ResolveRegion(std::move(same));
        });
  }
  kvrpcpb::ResolveLockRequest request;
  request.set_start_version(job->lock.lock_version());
  request.set_commit_version(job->commit_ts);
  Call<kvrpcpb::ResolveLockResponse>(std::move(job), route, "tikvpb.Tikv/KvResolveLock",
                                     std::move(request), [](JobPtr, const auto&) {});
}

}  // namespace flotilla::store
