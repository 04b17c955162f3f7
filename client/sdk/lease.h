// A lock in one raw key, whose TTL is the lease (flotilla/client/lease_lock.h). This is the side of
// its holder; lease_contender.h gets it.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_LEASE_H_
#define FLOTILLA_CLIENT_SDK_LEASE_H_

#include <chrono>
#include <memory>
#include <string>

#include "client/sdk/core.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

class Lease : public std::enable_shared_from_this<Lease> {
 public:
  struct Terms {
    std::string key;
    std::chrono::seconds length;
    // For so long it tries again while the lock is held or the cluster does not answer.
    std::chrono::milliseconds wait;
    // Refusals of other contenders name it.
    std::string holder = "";
  };
  using EndCallback = absl::AnyInvocable<void(bool is_lost) &&>;

  // `core` is that of raw keys. `sent_at` is when the write of `value` began.
  Lease(Core* core, Terms terms, std::string value, uint64_t token, env::Instant sent_at);

  // Renews the lease until it ends.
  void Keep();
  uint64_t token() const { return token_; }
  // Once it is zero, it stays so.
  env::Duration Left();
  // `callback` is called once, unless the lease is destroyed first: with true if it is lost, and
  // with false if it is released or gets another callback.
  void OnEnd(EndCallback callback);
  // FailedPrecondition: the lease had ended before.
  void Release(RawClient::StatusCallback done);

 private:
  void Renew();
  void OnRenewed(env::Instant sent_at, const absl::StatusOr<CasResult>& result);
  void RunAfter(env::Duration wait, void (Lease::*step)());
  void MaybeReportLoss();

  Core* const core_;
  const Terms terms_;
  const std::string value_;
  const uint64_t token_;
  Mutex mutex_;
  env::Instant valid_until_ ABSL_GUARDED_BY(mutex_);
  env::Instant renewed_at_ ABSL_GUARDED_BY(mutex_);
  EndCallback on_end_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_LEASE_H_
