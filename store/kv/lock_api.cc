#include "store/kv/lock_api.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/auth/caller.h"
#include "common/base/status_macros.h"
#include "store/format/value_format.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

// The resolution of timeouts and expiries, and the time in which a waiter learns of a new leader.
constexpr env::Duration kLockSweepInterval = std::chrono::milliseconds(50);
constexpr env::Duration kDeputyDelay = std::chrono::milliseconds(200);

}  // namespace

void LockApi::AddMethods(Methods& methods) {
  methods.Add(&LockApi::AwaitRelease, this,
              {"flotilla.lock.v1.Locks/AwaitRelease", kApplications, WorkClass::kWait,
               ItsKey<auth::kRead>});
}

void LockApi::AwaitRelease(const lock::v1::AwaitReleaseRequest& request,
                           lock::v1::AwaitReleaseResponse* response, Responder done) {
  const auth::CallerPtr& caller = done.call().caller;
  auto slot = shares_.Take(caller == nullptr ? "" : caller->name);
  if (slot == nullptr) {
    return std::move(done)(absl::ResourceExhaustedError(
        absl::StrCat(kMaxWaiters, " clients wait for locks here, which is the limit")));
  }
  const env::Duration wait =
      std::min<env::Duration>(std::chrono::milliseconds(request.wait_ms()), kLongestWait);
  const auto waiter = std::make_shared<Waiter>(
      Waiter{nullptr, store_.clock->Now() + wait, std::move(done), std::move(slot)});
  const std::string key = store_.codec->Encode(request.key());
  const auto park = [this, waiter, key, response,
                     releases = releases_.load()](absl::Status status) {
    if (status.ok() && response->ByteSizeLong() == 0 && waiter->view != nullptr) {
      return Park(key, std::move(*waiter), releases);
    }
    std::move(waiter->done)(std::move(status));
  };
  runner_.Read(request, response, store_.codec->CheckRawKey(request.context(), request.key()),
               /*heavy=*/false, park, [this, waiter, key](const ReadPermit& permit) {
                 return Look(permit, key, *waiter);
               });
}

absl::Status LockApi::Look(const ReadPermit& permit, const std::string& engine_key,
                           Waiter& waiter) const {
  RETURN_IF_ERROR(permit.view->region.CheckKey(engine_key));
  std::string value;
  ASSIGN_OR_RETURN(const bool found,
                   store_.engine->GetTo(engine::ColumnFamily::kDefault, engine_key, value));
  if (found) {
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(value));
    const int64_t left_ms = static_cast<int64_t>(stored.expire_at_ms) - store_.clock->WallMillis();
    if (stored.expire_at_ms != 0 && left_ms < env::Millis(kLongestWait)) {
      waiter.until =
          std::min(waiter.until, store_.clock->Now() + std::chrono::milliseconds(left_ms));
    }
    waiter.view = permit.view;
  }
  return permit.CheckAfterRead();
}

void LockApi::Park(const std::string& engine_key, Waiter waiter, uint64_t releases) {
  bool parks = false;
  {
    MutexLock lock(mutex_);
    // Any release since the read may have been that of this key.
    parks = !is_stopped_ && releases == releases_.load() && store_.clock->Now() < waiter.until;
    if (parks) waiters_.emplace(engine_key, std::exchange(waiter, {}));
  }
  if (!parks) return std::move(waiter.done)(absl::OkStatus());
  if (waker_ != nullptr) waker_->Wake();
}

void LockApi::OnReleased(const std::string& engine_key) {
  Waiters ended;
  {
    MutexLock lock(mutex_);
    ++releases_;
    // Only one waiter can get the lock. The next one follows soon, in case the first has died.
    auto [first, end] = waiters_.equal_range(engine_key);
    if (first != end) ended.insert(waiters_.extract(first++));
    if (first != end) {
      first->second.until = std::min(first->second.until, store_.clock->Now() + kDeputyDelay);
    }
  }
  Answer(std::move(ended));
}

bool LockApi::RunOnce() {
  const env::Instant now = store_.clock->Now();
  Waiters ended;
  {
    MutexLock lock(mutex_);
    if (now < next_sweep_) return false;
    next_sweep_ = now + kLockSweepInterval;
    for (auto next = waiters_.begin(); next != waiters_.end();) {
      const auto one = next++;
      const RegionView& view = *one->second.view;
      if (now >= one->second.until || !view.IsLedHere() ||
          view.peer->applied_version.load() != view.region.version()) {
        ended.insert(waiters_.extract(one));
      }
    }
  }
  Answer(std::move(ended));
  return false;
}

std::optional<env::Instant> LockApi::next_deadline() const {
  MutexLock lock(mutex_);
  return waiters_.empty() ? std::nullopt : std::optional(next_sweep_);
}

void LockApi::Stop() {
  Waiters ended;
  {
    MutexLock lock(mutex_);
    is_stopped_ = true;
    ended.swap(waiters_);
  }
  Answer(std::move(ended));
}

void LockApi::Answer(Waiters ended) {
  while (!ended.empty()) std::move(ended.extract(ended.begin()).mapped().done)(absl::OkStatus());
}

}  // namespace flotilla::store
