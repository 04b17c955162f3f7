// The release whose log entries and formats every server of the cluster supports, as PD reported it
// last. A store of an older release stops at a log entry of an unknown kind, so what proposes one
// or writes a new format asks here first. Applying never does: replicas learn the version at
// different times, and must reach the same state.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
#define FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_

#include <atomic>
#include <cstdint>

#include "common/base/release.h"
#include "common/errors/errors.h"

namespace flotilla::store {

class ClusterVersion {
 public:
  // Until PD has answered for the first time a store keeps to what release 0.1.0 supports.
  ClusterVersion() = default;
  explicit ClusterVersion(Release release) : active_(release) {}

  bool Has(const Feature& feature) const { return Get().Has(feature); }
  // Refuses a request that needs `feature`: with ClusterVersionTooOld if the version is confirmed
  // and the request `may_fail`, else with Unavailable, after which clients retry.
  absl::Status Check(const Feature& feature, bool may_fail = true) const {
    const absl::Status status = Get().Check(feature);
    if (status.ok()) return absl::OkStatus();
    return may_fail && IsConfirmed()
               ? errors::kClusterVersionTooOld.Status(status.message(), ", and retry 10 s later")
               : absl::UnavailableError(
                     absl::StrCat(status.message(), ", or wait until this store has reached PD"));
  }
  Release Get() const { return active_.load(std::memory_order_relaxed); }
  // PD has reported this version repeatedly, so it is neither the default of a store that has just
  // started nor that of a new cluster whose PD is about to raise it.
  bool IsConfirmed() const { return is_confirmed_.load(); }
  // False: the version may be that of a cluster or a store that has just started.
  bool IsKnown() const { return !IsFirst() || IsConfirmed(); }
  // With each report of PD. False: it was so high before. Never lowers it. Called by one thread.
  bool Raise(Release release) {
    const bool is_higher = release > Get();
    if (is_higher) active_.store(release, std::memory_order_relaxed);
    // A new cluster has the first version until all members of PD have recorded their release,
    // which can take seconds.
    is_confirmed_ = ++reports_ >= (IsFirst() ? 10U : 2U) && !is_higher;
    return is_higher;
  }

 private:
  bool IsFirst() const { return Get() == ClusterVersion().Get(); }

  std::atomic<Release> active_{kRelease0_1};
  std::atomic<bool> is_confirmed_{false};
  uint64_t reports_ = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
