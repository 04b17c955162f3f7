// The cluster version, as PD reported it last. A store of an older release stops at a log entry of
// an unknown kind, so what proposes one or writes a new format asks here first. Applying never
// does: replicas learn the version at different times, and must reach the same state.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
#define FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_

#include <atomic>

#include "common/base/release.h"

namespace flotilla::store {

class ClusterVersion {
 public:
  ClusterVersion() = default;
  explicit ClusterVersion(Release release) : active_(release) {}

  Release Get() const { return active_.load(std::memory_order_relaxed); }
  // With each report of PD. False: it was so high before. Never lowers it. Called by one thread.
  bool Raise(Release release) {
    const bool is_higher = release > Get();
    if (is_higher) active_.store(release, std::memory_order_relaxed);
    return is_higher;
  }

 private:
  std::atomic<Release> active_{kOldestClusterVersion};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_CLUSTER_VERSION_H_
