// The feeds of all keys that have one, for continuous logs. It finds keyspaces that are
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
#include <utility>
#include <vector>

#include "client/backup/cluster.h"
#include "client/feed/feed.h"

namespace flotilla::backup {

// It stays the same for a set while its keyspace exists, and is never used again.
std::string IdOf(const v1::KeySet& set);
// The user keys that the set can have.
std::vector<KeyRange> RangesOf(const v1::KeySet& set, bool has_keyspaces);
// The sets that have feeds now, by IdOf. FailedPrecondition: there are none, or too many.
TaskOr<std::map<std::string, v1::KeySet>> ListSetsWithFeeds(Cluster& cluster, const Scope& scope);
// The same for a listing that the caller has made.
absl::StatusOr<std::map<std::string, v1::KeySet>> SetsWithFeeds(const v1::Contents& contents);

// Tells the user what a "log" or a "mirror" costs.
std::string HistoryNotice(const char* job);

// The feed of one set.
struct Followed {
  ~Followed();

  // The options' ranges are not used. NotFound: the set's keyspace is gone.
  StatusTask Open(Cluster& cluster, feed::Options options);
  // As in feed::Feed. It also tells the user of delays.
  absl::StatusOr<std::optional<feed::Batch>> Take(Runtime& runtime);

  v1::KeySet set;
  // All changes up to it have been passed on.
  uint64_t resolved = 0;
  std::optional<ClusterKeys> keys = {};
  std::shared_ptr<feed::Feed> feed = nullptr;
  absl::Status delay = {};
};

// The pause between two looks at feeds grows while they have no events.
env::Duration LongerPause(env::Duration pause);

class ClusterFeed {
 public:
  using OnBatch = std::function<StatusTask(const Followed&, feed::Batch&)>;

  // `cluster` must outlive it. The options' `after` must be set; their ranges are not used.
  ClusterFeed(Cluster* cluster, Scope scope, bool has_raw_history, feed::Options options,
              OnBatch on_batch);

  // Passes on what is new, after waiting a moment if nothing was the last time. Aborted: the
  // cluster's Contents.has_raw_history is no longer the constructor's.
  StatusTask Poll();
  // As in feed::Feed.
  void CatchUpWith(uint64_t timestamp);
  // All changes up to it have been passed on.
  uint64_t resolved() const;
  // When the sets were listed last. At first it is the options' `after`.
  uint64_t listed_at() const { return options_.after; }
  const std::map<std::string, Followed>& sets() const { return sets_; }

  // Keyspaces are numbered in the order of their creation, so a number that no listing has had
  // shows one that came and went unseen. Each one up to this number is listed, or was missed.
  std::optional<uint32_t> last_keyspace_number() const { return last_number_; }
  void ContinueAfterKeyspace(uint32_t number) { last_number_ = number; }
  // The time in which the keyspaces existed that were missed since the last call, if there are any.
  std::optional<v1::Gap> TakeMissed() { return std::exchange(missed_, std::nullopt); }

 private:
  StatusTask Refresh();
  StatusTask NoteMissed(uint32_t last_number);

  Cluster& cluster_;
  Runtime& runtime_;
  const Scope scope_;
  const bool has_raw_history_;
  // Its `after` is when the sets were listed last: a keyspace that was not there had no keys then.
  feed::Options options_;
  const OnBatch on_batch_;
  bool has_listed_ = false;
  std::optional<uint32_t> last_number_;
  std::optional<v1::Gap> missed_;
  // It grows while no set has events.
  env::Duration pause_{};
  env::Instant next_listing_;
  // By IdOf.
  std::map<std::string, Followed> sets_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_FEED_H_
