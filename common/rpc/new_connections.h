// The connections that a server has accepted since the users last changed. A client shows its
// certificate only when it connects, so a revoked one on an older connection may have been
// replaced.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_NEW_CONNECTIONS_H_
#define FLOTILLA_COMMON_RPC_NEW_CONNECTIONS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "common/base/mutex.h"

namespace flotilla::rpc {

class NewConnections {
 public:
  // `version` is that of the server's auth::Directory.
  void Add(std::string peer, uint64_t version) {
    MutexLock lock(mutex_);
    if (std::exchange(version_, version) != version || peers_.size() >= kMaxPeers) peers_.clear();
    peers_.insert(std::move(peer));
  }

  bool Contains(const std::string& peer, uint64_t version) const {
    MutexLock lock(mutex_);
    return version == version_ && peers_.contains(peer);
  }

 private:
  // A forgotten connection costs the holder of a revoked certificate one more attempt.
  static constexpr size_t kMaxPeers = 10'000;

  mutable Mutex mutex_;
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<std::string> peers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_NEW_CONNECTIONS_H_
