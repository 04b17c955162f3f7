// The feeds of all keys that have one, for continuous logs and mirrors. It finds keyspaces that are
// created or deleted meanwhile.
//
// Not thread-safe. All calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/backup/cluster.h"
#include "client/feed/feed.h"

namespace flotilla::backup {

// Tells the user of something that does not end the command.
using Notice = std::function<void(const std::string&)>;

// It stays the same for a set while its keyspace exists, and is never used again.
std::string IdOf(const v1::KeySet& set);
// The user keys that the set can have.
std::vector<KeyRange> RangesOf(const v1::KeySet& set, bool has_keyspaces);

class ClusterFeed {
 public:
  // Each has a client, with a thread and connections.
  static constexpr size_t kMaxSets = 256;

  struct Followed {
    ~Followed();

    v1::KeySet set;
    // All changes up to it have been passed on. 0 until the contents are complete.
    uint64_t resolved = 0;
    std::unique_ptr<client::Session> session;
    std::shared_ptr<feed::Feed> feed;
    absl::Status delay;
  };
  using OnBatch = std::function<absl::Status(const Followed&, feed::Batch&)>;

  // `admin` and `clock` must outlive it. The options' `after` must be set; their ranges are not
  // used.
  ClusterFeed(const Cluster& cluster, client::Admin* admin, Scope scope, feed::Options options,
              const env::Clock* clock, Notice notice);

  // Passes on what is new, after waiting a moment if nothing was the last time. `on_set` is called
  // for each set before its first batch.
  absl::Status Poll(const OnBatch& on_batch,
                    const std::function<absl::Status(const Followed&)>& on_set);
  // All changes up to it have been passed on. 0 until the contents are complete.
  uint64_t resolved() const;
  const std::map<std::string, Followed>& sets() const { return sets_; }

 private:
  absl::Status Refresh(const std::function<absl::Status(const Followed&)>& on_set);
  absl::Status Open(Followed& followed) const;

  const Cluster cluster_;
  client::Admin& admin_;
  const Scope scope_;
  // Its `after` is when the sets were listed last: a keyspace that was not there had no keys then.
  feed::Options options_;
  const env::Clock& clock_;
  const Notice notice_;
  bool has_listed_ = false;
  bool has_keyspaces_ = false;
  bool was_idle_ = false;
  env::Instant next_listing_;
  // By IdOf.
  std::map<std::string, Followed> sets_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_
