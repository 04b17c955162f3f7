// The pages that follow one stream of events: each gets a snapshot, and then the updates. A page
// that falls behind misses updates, and gets a new snapshot once it has caught up.
//
// Not thread-safe, except for the callbacks that it passes to viewers.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_FEED_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_FEED_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/metrics/registry.h"

namespace flotilla::web {

struct Viewer {
  // Must not block. `done` runs on any thread when the event has been sent or dropped.
  std::function<void(std::string_view event, std::string_view data, std::function<void()> done)>
      send;
  std::function<bool()> is_closed;
};

class Feed {
 public:
  // A viewer with more unsent bytes, besides its largest event, gets no updates. Otherwise a large
  // snapshot that is still being sent would cause the next one.
  static constexpr size_t kMaxUnsentBytes = 1 << 20;

  // `resyncs` counts the viewers that fell behind, and must outlive the feed.
  explicit Feed(metrics::Counter* resyncs) : resyncs_(resyncs) {}

  void Add(Viewer viewer);
  // Removes the viewers that are closed, and returns how many are left.
  size_t Prune();
  void Clear() { followers_.clear(); }
  // `update` is the change since the previous call; empty: none. `snapshot` is the state after it,
  // and is called at most once.
  void Publish(std::string_view update, absl::FunctionRef<std::string()> snapshot);

 private:
  struct Follower {
    Viewer viewer;
    std::shared_ptr<std::atomic<size_t>> unsent_bytes;
    // Since it last had nothing unsent.
    size_t largest_event = 0;
    bool needs_snapshot = true;
  };

  static void Send(Follower& to, std::string_view event, std::string_view data);

  metrics::Counter* const resyncs_;
  std::vector<Follower> followers_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_FEED_H_
