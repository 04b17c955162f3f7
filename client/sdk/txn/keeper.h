// Keeps a client's open transactions and snapshots alive, from one timer: renews the TTL of their
// primary locks, and holds one GC barrier in PD at the oldest of their timestamps. Short
// transactions cause no request. Thread-safe; the timer runs on the executor.
#ifndef FLOTILLA_CLIENT_SDK_TXN_KEEPER_H_
#define FLOTILLA_CLIENT_SDK_TXN_KEEPER_H_

#include <chrono>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "client/sdk/txn/services.h"
#include "common/base/mutex.h"

namespace flotilla::client::txn {

class Keeper : public std::enable_shared_from_this<Keeper> {
 public:
  struct Held {
    TxnIdentity txn;
    env::Instant protect_at;
    env::Instant heartbeat_at = env::Instant::max();
  };
  using Hold = std::list<Held>::iterator;

  // A transaction of this age is protected by the barrier.
  static constexpr env::Duration kProtectAfter = std::chrono::seconds(2);
  static constexpr std::chrono::seconds kBarrierTtl{60};

  Keeper(Services* services, std::string barrier_id)
      : services_(services), barrier_id_(std::move(barrier_id)) {}

  // `age` is how old txn.start_ts is already.
  Hold Add(const TxnIdentity& txn, env::Duration age);
  // Starts the heartbeats.
  void SetPrimary(Hold hold, const std::string& primary);
  void Remove(Hold hold);
  // Calls back when the barrier covers a timestamp that is held, or when an attempt to set it has
  // failed. The only error is that garbage collection has passed the timestamp.
  void Protect(Timestamp timestamp, StatusCallback callback);
  // Deletes the barrier, in the background, and sets none from now on.
  void Stop();

 private:
  struct Waiter {
    Timestamp timestamp;
    StatusCallback callback;
  };

  void ScheduleTick();
  void Tick();
  void SendHeartbeat(const TxnIdentity& txn);
  void AskForTime();
  // The barrier that is needed now, or 0 if none is.
  Timestamp WantedBarrier(env::Instant now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void UpdateBarrier();
  void SetBarrier(Timestamp timestamp, std::vector<Waiter> waiters);
  void OnBarrier(Timestamp confirmed, std::vector<Waiter> waiters);

  Services* const services_;
  const std::string barrier_id_;
  Mutex mutex_;
  std::list<Held> held_ ABSL_GUARDED_BY(mutex_);
  bool is_ticking_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  // No timestamp is requested for the sake of locks before then.
  env::Instant next_timestamp_ ABSL_GUARDED_BY(mutex_);
  // Services::pd_offset_ms at the last tick.
  int64_t pd_offset_ms_ ABSL_GUARDED_BY(mutex_) = INT64_MAX / 2;
  bool is_calling_pd_ ABSL_GUARDED_BY(mutex_) = false;
  // PD may have a barrier of this client.
  bool has_barrier_ ABSL_GUARDED_BY(mutex_) = false;
  // Timestamps from this one on are certainly protected. With 0, none is.
  Timestamp barrier_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant called_at_ ABSL_GUARDED_BY(mutex_);
  // The latest safe point that the client has seen. Older timestamps can no longer be protected.
  Timestamp safe_point_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<Waiter> waiters_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_KEEPER_H_
