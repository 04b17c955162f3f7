// The feeds of all keys that have one, for continuous logs and mirrors. It finds keyspaces that are
// created or deleted meanwhile.
//
// It is used by one coroutine.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster.h"
#include "client/feed/feed.h"

namespace flotilla::backup {

// It stays the same for a set while its keyspace exists, and is never used again.
std::string IdOf(const v1::KeySet& set);
// The user keys that the set can have.
std::vector<KeyRange> RangesOf(const v1::KeySet& set, bool has_keyspaces);

class ClusterFeed {
 public:
  // Each has a feed, with its requests and the events that it has read ahead.
  static constexpr size_t kMaxSets = 512;

  struct Followed {
    ~Followed();

    v1::KeySet set;
    // All changes up to it have been passed on. 0 until the contents are complete.
    uint64_t resolved = 0;
    std::optional<ClusterKeys> keys;
    std::shared_ptr<feed::Feed> feed;
    absl::Status delay;
  };
  using OnBatch = std::function<StatusTask(const Followed&, feed::Batch&)>;
  using OnSet = std::function<StatusTask(const Followed&)>;

  // `cluster` must outlive it. The options' `after` must be set; their ranges are not used.
  // `on_set` may be null, and is called for each set before its first batch.
  ClusterFeed(Cluster* cluster, Scope scope, feed::Options options, OnBatch on_batch, OnSet on_set);

  // Passes on what is new, after waiting a moment if nothing was the last time.
  StatusTask Poll();
  // As in feed::Feed.
  void CatchUpWith(uint64_t timestamp);
  // All changes up to it have been passed on. 0 until the contents are complete.
  uint64_t resolved() const;
  const std::map<std::string, Followed>& sets() const { return sets_; }

 private:
  StatusTask Refresh();
  StatusTask Add(const v1::KeySet& set);

  Cluster& cluster_;
  Runtime& runtime_;
  const Scope scope_;
  // Its `after` is when the sets were listed last: a keyspace that was not there had no keys then.
  feed::Options options_;
  const OnBatch on_batch_;
  const OnSet on_set_;
  bool has_listed_ = false;
  // It grows while no set has events.
  env::Duration pause_{};
  env::Instant next_listing_;
  // By IdOf.
  std::map<std::string, Followed> sets_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_
