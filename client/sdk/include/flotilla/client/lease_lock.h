// A lock with a lease and a fencing token, as for the election of a leader.
//
//   auto lock = LeaseLock::Acquire(*client, "leader", {.wait = std::chrono::minutes(1)});
//   while (lock.ok() && lock->IsHeld()) DoSomeWork(lock->token());
//
// The client renews the lease until the lock is released. If the holder dies or is cut off, the
// lock is free after at most `lease`.
//
// A process can pause just after IsHeld. So pass the token to what the lock protects, and let that
// refuse one below the highest that it has seen. Each holder's token is greater than all earlier
// ones, whatever the clocks do. IsHeld is true for one holder at a time if the stores' clocks agree
// within a tenth of the lease. If the keyspace is deleted, the lease ends at its next renewal.
#ifndef FLOTILLA_CLIENT_LEASE_LOCK_H_
#define FLOTILLA_CLIENT_LEASE_LOCK_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "flotilla/client/internal/connection_boundary.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

struct LockOptions {
  // From 1 s to a day. The default outlasts the failure of a server.
  std::chrono::seconds lease{10};
  // For so long it waits for the lock or for the cluster, and less than a second more. Zero: it
  // tries once, within the client's timeout. Waiters are not served in order.
  std::chrono::milliseconds wait{0};
};

// A movable handle, which must be destroyed before its client. The const calls are thread-safe.
class LeaseLock {
 public:
  // `key` is a raw key that nothing else writes. Aborted: the lock is held, by the process that the
  // message names. After a failure the client deletes its claim, as soon as the cluster answers.
  // If the client is destroyed first, the claim lasts for up to a lease.
  static absl::StatusOr<LeaseLock> Acquire(RawClient& client, const std::string& key,
                                           const LockOptions& options = {}) {
    return internal::WaitFor<absl::StatusOr<LeaseLock>>(
        client.core(), [&](auto done) { AcquireAsync(client, key, options, std::move(done)); });
  }
  static void AcquireAsync(RawClient& client, const std::string& key, const LockOptions& options,
                           RawClient::Callback<LeaseLock> callback);

  // It is a timestamp of PD.
  uint64_t token() const { return token_; }
  // For so long the lock is held even if no renewal succeeds. Once it is zero, it stays so.
  std::chrono::milliseconds TimeLeft() const {
    return std::chrono::milliseconds(
        lease_ == nullptr ? 0 : boundary::flotilla_client_v1_lease_left(lease_.get()));
  }
  bool IsHeld() const { return TimeLeft().count() > 0; }

  // Calls `callback` once if the lease ends before its release, at once if it has ended. Like other
  // callbacks it must not block. It replaces an earlier one.
  void OnLost(absl::AnyInvocable<void() &&> callback) {
    using Callback = absl::AnyInvocable<void() &&>;
    const boundary::LeaseEnded ended = [](void* context, int32_t is_lost) {
      const std::unique_ptr<Callback> kept(static_cast<Callback*>(context));
      if (is_lost != 0 && *kept != nullptr) std::move (*kept)();
    };
    if (lease_ == nullptr) return;
    boundary::flotilla_client_v1_lease_watch(lease_.get(), ended,
                                             new Callback(std::move(callback)));
  }

  // The destructor does this too. It blocks, except in a callback of the client.
  // FailedPrecondition: the lease had ended. After another failure the lock is free when it ends.
  absl::Status Release() {
    if (lease_ == nullptr) return absl::FailedPreconditionError("the lock is released already");
    return Unlock()(lease_.release());
  }

 private:
  struct Unlock {
    absl::Status operator()(boundary::LeaseHandle* lease) const {
      absl::Status status;
      boundary::flotilla_client_v1_unlock(lease, internal::KeepStatus, &status);
      return status;
    }
  };
  struct Drop {
    void operator()(boundary::LeaseHandle* lease) const { Unlock()(lease).IgnoreError(); }
  };

  LeaseLock(boundary::LeaseHandle* lease, uint64_t token) : lease_(lease), token_(token) {}

  std::unique_ptr<boundary::LeaseHandle, Drop> lease_;
  uint64_t token_;
};

inline void LeaseLock::AcquireAsync(RawClient& client, const std::string& key,
                                    const LockOptions& options,
                                    RawClient::Callback<LeaseLock> callback) {
  using Callback = RawClient::Callback<LeaseLock>;
  const boundary::LockDone done = [](void* context, const boundary::Answer* answer,
                                     boundary::LeaseHandle* lease, uint64_t token) {
    const std::unique_ptr<Callback> kept(static_cast<Callback*>(context));
    if (lease == nullptr) return std::move(*kept)(internal::StatusOf(*answer));
    std::move (*kept)(LeaseLock(lease, token));
  };
  const boundary::Bytes name = internal::View(key);
  boundary::flotilla_client_v1_lock(client.core(), &name, options.lease.count(),
                                    options.wait.count(), done, new Callback(std::move(callback)));
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_LEASE_LOCK_H_
