// Whether several keyspaces use the store. With only one there is no order to decide, and its
// requests take the shortest way.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_SHARING_H_
#define FLOTILLA_STORE_ADMISSION_SHARING_H_

#include <atomic>
#include <cstdint>

#include "common/base/tunable.h"
#include "common/env/clock.h"

namespace flotilla::store {

class Sharing {
 public:
  // It outlasts a keyspace's request, so that the next one does not find a whole flood inside.
  static constexpr env::Duration kSharedFor = std::chrono::minutes(5);

  // The option admission.shared-delay; with 0 the store never counts as shared.
  explicit Sharing(const Tunable<env::Duration>& delay) : delay_(delay) {}
  env::Duration delay() const { return *delay_; }
  bool is_enabled() const { return delay() > env::Duration::zero(); }

  bool IsShared(env::Instant now) const { return now < until_.load() && is_enabled(); }

  void OnRequest(uint32_t keyspace, env::Instant now) {
    const env::Instant seen = last_seen_.load();
    const bool is_other = last_keyspace_.load() != keyspace;
    // All cores read the members, so they are written about once a second.
    constexpr env::Duration kSlack = std::chrono::seconds(1);
    if (seen > now - kSlack && (!is_other || until_.load() > now + kSharedFor - kSlack)) return;
    if (is_other && seen > now - kSharedFor) until_ = now + kSharedFor;
    last_keyspace_ = keyspace;
    last_seen_ = now;
  }

 private:
  const Tunable<env::Duration> delay_;
  std::atomic<uint32_t> last_keyspace_{0};
  std::atomic<env::Instant> last_seen_{env::Instant::min()};
  std::atomic<env::Instant> until_{env::Instant::min()};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_SHARING_H_
