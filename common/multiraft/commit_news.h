// What a leader has told its followers of its commit index, and what its next append is to tell.
//
// No client waits until a follower has applied a write. If it applies many at once, they share an
// applied position and a sorted write to the engine. So appends withhold the commit index, within
// limits that keep this from delaying the groups which the follower's store leads.
#ifndef FLOTILLA_COMMON_MULTIRAFT_COMMIT_NEWS_H_
#define FLOTILLA_COMMON_MULTIRAFT_COMMIT_NEWS_H_

#include <algorithm>
#include <cstdint>

#include "common/base/ids.h"

namespace flotilla::multiraft {

class CommitNews {
 public:
  // This commit index was sent to all followers.
  Index told() const { return told_; }
  void OnTold(Index index) { told_ = std::max(told_, index); }
  // The same for a notice about a frame, which may be all that there is to tell.
  void OnNotice(Index index, Index applied) {
    OnTold(index);
    if (index == applied) withheld_bytes_ = 0;
  }

  // Appends may carry the commit index up to here; heartbeats and notices tell the rest.
  Index due() const { return std::max(due_, told_); }
  void Release(Index index) {
    due_ = std::max(due_, index);
    withheld_bytes_ = 0;
  }
  // Entries of so many bytes have been committed, up to `index`. `all_bytes` is what the groups of
  // the worker have withheld in this tick.
  void Withhold(Index index, uint64_t bytes, uint64_t max_bytes, uint64_t& all_bytes) {
    if (withheld_bytes_ + bytes > max_bytes || all_bytes + bytes > 4 * max_bytes)
      return Release(index);
    withheld_bytes_ += bytes;
    all_bytes += bytes;
  }

 private:
  Index told_;
  Index due_;
  uint64_t withheld_bytes_ = 0;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_COMMIT_NEWS_H_
