// A server's copy of the users, grants and revoked certificates that PD keeps. It stays as it is
// while PD is away.
//
// Thread-safe. Requests take no lock here: they use a Caller for as long as version() is the same.
#ifndef FLOTILLA_COMMON_AUTH_DIRECTORY_H_
#define FLOTILLA_COMMON_AUTH_DIRECTORY_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/auth/caller.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"

namespace flotilla::auth {

// For Settings.barrier_life_seconds. A feed that pauses for a day needs two.
inline constexpr int64_t kDefaultBarrierLifeSeconds = int64_t{3} * 86'400;

// With the defaults of what is unset.
v1::Settings SettingsOf(const v1::Head& head);

class Directory {
 public:
  // Both must outlive it.
  Directory(const env::Clock* clock, metrics::Registry* metrics);

  void Set(v1::State state);
  // 0: nothing was ever set in this cluster.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  std::shared_ptr<const v1::State> state() const;

  // Fills in what follows from the caller's credentials.
  void Describe(Caller& caller) const;
  // Counts and logs it.
  void OnRefused(const Caller& caller, const absl::Status& refusal) const;
  // For refusals: `"k" of keyspace orders`, and `the keys from "a" up to "b" of keyspace orders`.
  std::string DescribeKey(std::string_view key) const;
  std::string DescribeRange(std::string_view start, std::string_view end) const;

 private:
  struct Table;

  std::shared_ptr<const Table> table() const;

  const env::Clock* const clock_;
  metrics::Counter& refused_;
  metrics::Counter& logged_;
  std::atomic<uint64_t> version_{0};
  mutable Mutex mutex_;
  std::shared_ptr<const Table> table_ ABSL_GUARDED_BY(mutex_);
  // By caller, so that a busy one does not hide the others.
  mutable std::map<std::string, env::LogWindow> windows_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_DIRECTORY_H_
