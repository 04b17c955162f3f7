// The stage that holds back the answers to AwaitRelease (proto/flotilla/lock.proto). Only the
// leader that has proposed a release knows of it, so a wait also ends with the leadership or the
// region's version.
//
// Thread-safe. Handlers never block.
#ifndef FLOTILLA_STORE_KV_LOCK_API_H_
#define FLOTILLA_STORE_KV_LOCK_API_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/fair_shares.h"
#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "flotilla/lock.pb.h"
#include "store/request/request_runner.h"

namespace flotilla::store {

class LockApi final : public env::Stage {
 public:
  static constexpr size_t kMaxWaiters = 4096;
  static constexpr env::Duration kLongestWait = std::chrono::seconds(5);

  LockApi(const KvDependencies& store, const KvLimits& limits)
      : store_(store), runner_(store, limits) {}

  void AddMethods(Methods& methods);
  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Answers all waiters, and later ones at once.
  void Stop();

  void AwaitRelease(const lock::v1::AwaitReleaseRequest& request,
                    lock::v1::AwaitReleaseResponse* response, Responder done);
  // Call it after a deletion has been applied.
  void OnReleased(const std::string& engine_key);

  std::string_view name() const override { return "lock-waits"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  struct Waiter {
    // Null: the key was not found.
    RegionViewPtr view;
    env::Instant until;
    Responder done;
    std::unique_ptr<FairShares::Slot> slot;
  };
  // By engine key.
  using Waiters = std::multimap<std::string, Waiter>;

  absl::Status Look(const ReadPermit& permit, const std::string& engine_key, Waiter& waiter) const;
  // `releases` was the count before the key was read.
  void Park(const std::string& engine_key, Waiter waiter, uint64_t releases);
  static void Answer(Waiters ended);

  const KvDependencies store_;
  const RequestRunner runner_;
  env::Waker* waker_ = nullptr;
  FairShares shares_{kMaxWaiters};
  std::atomic<uint64_t> releases_{0};
  mutable Mutex mutex_;
  Waiters waiters_ ABSL_GUARDED_BY(mutex_);
  env::Instant next_sweep_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_LOCK_API_H_
