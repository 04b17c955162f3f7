// A lock in one raw key, whose TTL is the lease (flotilla/client/lease_lock.h).
//
// A contender claims the absent key, gets a timestamp from PD, and confirms that the key still has
// its claim. The timestamp is the fencing token. A later holder can claim only after that
// confirmation, so its token is greater, whatever the clocks do. No claim is sent twice, so a
// delayed request cannot bring back one that has expired.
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
  };

  // Aborted: the lock is held. `core` is that of raw keys.
  static void Acquire(Core* core, Terms terms, RawClient::Callback<std::shared_ptr<Lease>> done);
  // Use Acquire. `sent_at` is when the write of `value` began.
  Lease(Core* core, Terms terms, std::string value, uint64_t token, env::Instant sent_at);

  uint64_t token() const { return token_; }
  // Once it is zero, it stays so.
  env::Duration Left();
  // FailedPrecondition: the lease had ended before.
  void Release(RawClient::StatusCallback done);

 private:
  void RenewAfter(env::Duration wait);
  void Renew();

  Core* const core_;
  const Terms terms_;
  const std::string value_;
  const uint64_t token_;
  Mutex mutex_;
  env::Instant valid_until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_LEASE_H_
