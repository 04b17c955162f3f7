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
#include <vector>

#include "absl/status/statusor.h"
#include "common/auth/caller.h"
#include "common/auth/token.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"
#include "flotilla/audit.pb.h"

namespace flotilla::auth {

// For Settings.barrier_life_seconds. A feed that pauses for a day needs two.
inline constexpr int64_t kDefaultBarrierLifeSeconds = int64_t{3} * 86'400;

// With the defaults of what is unset.
v1::Settings SettingsOf(const v1::Head& head);

class Directory {
 public:
  // The first two must outlive it. Without the third, no JWT is valid.
  Directory(const env::Clock* clock, metrics::Registry* metrics, JwtReader read_jwt = nullptr);

  void Set(v1::State state);
  // 0: nothing was ever set in this cluster.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  std::shared_ptr<const v1::State> state() const;

  // Fills in what follows from the caller's credentials.
  void Describe(Caller& caller) const;
  // The user of a token. PermissionDenied, which is noted, says why there is none.
  // Unavailable: its key is unknown, and PD gets a few seconds to fetch it.
  absl::StatusOr<CallerPtr> Authenticate(std::string_view token) const;
  // Likewise, but nothing is noted: for a token that was valid when its holder last showed it.
  absl::StatusOr<CallerPtr> HolderOf(std::string_view token) const;
  // False: ask again for the holder of these credentials.
  bool IsCurrent(const Caller& caller) const {
    const int64_t expiry = caller.credentials.expires_at;
    return version() == caller.version && (expiry == 0 || clock_->WallMillis() / 1000 < expiry);
  }

  // Whether a JWT has lacked its key since the last call. The request goes to PD's leader.
  bool TakeWantsKeys() { return wants_keys_.exchange(false); }
  void WantKeys() { wants_keys_ = true; }

  // PD knows the certificates of other authorities only from their use.
  void NoteCertificate(const Caller& caller, int64_t expires_at) const;
  // Each user's name, with the certificate that lasts longest among those that were issued or
  // noted, and not revoked. Users without one are left out.
  std::vector<v1::Principal> LastCertificates() const;

  // Counts, logs and notes it.
  void OnRefused(const Caller& caller, const absl::Status& refusal) const;
  // For the audit log.
  void NoteRefusal(const std::string& name, const absl::Status& refusal,
                   bool is_only_logged = false) const;
  // A caller gets one entry in a LogWindow, which counts its refusals and has the last.
  std::vector<audit::v1::Entry> TakeRefusals() const;

  // For refusals: `"k" of keyspace orders`, and `the keys from "a" up to "b" of keyspace orders`.
  std::string DescribeKey(std::string_view key) const;
  std::string DescribeRange(std::string_view start, std::string_view end) const;

 private:
  struct Table;
  struct Refusals {
    env::LogWindow window;
    // These three are not in the audit log yet.
    uint64_t count = 0;
    absl::Status last;
    bool is_only_logged = false;
    env::Instant next_entry{};
  };

  std::shared_ptr<const Table> table() const;
  // `caller` gets a name as soon as it is known.
  absl::Status DescribeHolder(std::string_view token, Caller& caller) const;
  // Returns `unknown` while PD may still bring the key, and then a refusal.
  absl::Status OnUnknownKey(const absl::Status& unknown) const;
  Refusals& RefusalsOf(const std::string& name) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  const JwtReader read_jwt_;
  metrics::Counter& refused_;
  metrics::Counter& logged_;
  std::atomic<uint64_t> version_{0};
  mutable std::atomic<bool> wants_keys_{false};
  mutable Mutex mutex_;
  std::shared_ptr<const Table> table_ ABSL_GUARDED_BY(mutex_);
  // By caller, so that a busy one does not hide the others.
  mutable std::map<std::string, Refusals> refusals_ ABSL_GUARDED_BY(mutex_);
  // When each unknown key was first met.
  mutable std::map<std::string, env::Instant> unknown_keys_ ABSL_GUARDED_BY(mutex_);
  // For each user, the noted certificate that lasts longest.
  mutable std::map<std::string, v1::Certificate> noted_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_DIRECTORY_H_
