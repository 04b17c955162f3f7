#include "client/web/cluster/feed.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace flotilla::web {

void Feed::Add(Viewer viewer) {
  followers_.push_back({std::move(viewer), std::make_shared<std::atomic<size_t>>(0)});
}

size_t Feed::Prune() {
  std::erase_if(followers_, [](const Follower& follower) { return follower.viewer.is_closed(); });
  return followers_.size();
}

void Feed::Publish(std::string_view update, absl::FunctionRef<std::string()> snapshot) {
  std::optional<std::string> whole;
  for (Follower& follower : followers_) {
    const size_t unsent = follower.unsent_bytes->load();
    if (unsent == 0) follower.largest_event = 0;
    if (follower.needs_snapshot) {
      if (unsent > 0) continue;
      if (!whole.has_value()) whole = snapshot();
      follower.needs_snapshot = false;
      Send(follower, "snapshot", *whole);
    } else if (update.empty()) {
      continue;
    } else if (unsent > kMaxUnsentBytes + follower.largest_event) {
      follower.needs_snapshot = true;
      resyncs_->Increment();
    } else {
      Send(follower, "update", update);
    }
  }
}

void Feed::Send(Follower& to, std::string_view event, std::string_view data) {
  to.largest_event = std::max(to.largest_event, data.size());
  *to.unsent_bytes += data.size();
  to.viewer.send(event, data, [unsent = to.unsent_bytes, size = data.size()] { *unsent -= size; });
}

}  // namespace flotilla::web
