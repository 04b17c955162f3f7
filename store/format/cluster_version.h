// The release whose log entries and formats every server of the cluster supports, as PD reported it
// last. A store of an older release stops at a log entry of an unknown kind, so what proposes one
// or writes a new format asks here first. Applying never does: replicas learn the version at
// different times, and must reach the same state.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
#define FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_

#include <atomic>

#include "common/base/release.h"

namespace flotilla::store {

class ClusterVersion {
 public:
  // Until PD has answered for the first time a store keeps to what release 0.1.0 supports.
  ClusterVersion() = default;
  explicit ClusterVersion(Release release) : active_(release) {}

  // Such as AtLeast(kRelease0_2).
  bool AtLeast(Release release) const { return Get() >= release; }
  Release Get() const { return active_.load(std::memory_order_relaxed); }
  // False: it was so high before. Never lowers it. Called by one thread.
  bool Raise(Release release) {
    if (AtLeast(release)) return false;
    active_.store(release, std::memory_order_relaxed);
    return true;
  }

 private:
  std::atomic<Release> active_{kRelease0_1};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
