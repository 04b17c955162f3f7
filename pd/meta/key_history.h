// The latest changes of the etcd keys, for clients that watch them.
//
// Every member applies the same commands, so each has the same history and a client can resume at
// another one. It is in memory, and also part of the replicated
// state, from which a member loads it after a start or a snapshot. A client that asks for older
// changes gets an error and has to read the keys again.
//
// A watcher pulls: it remembers the next revision and is woken when there is something to read. So
// a slow watcher holds no memory, and gets the same error once its own changes were dropped.
//
// Thread-safe.
#ifndef FLOTILLA_PD_META_KEY_HISTORY_H_
#define FLOTILLA_PD_META_KEY_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "common/base/fair_shares.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/multiraft/state_machine.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/etcd_space.h"

namespace flotilla::pd {

// A command changed etcd keys, or a snapshot replaced them all: then `events` has the revision
// alone, and `kept` the snapshot's history.
class KeysChanged final : public multiraft::AppliedEffect {
 public:
  KeysChanged(meta::v1::EtcdEvents its_events, bool is_snapshot,
              std::vector<meta::v1::EtcdEvents> its_kept = {})
      : events(std::move(its_events)), all(is_snapshot), kept(std::move(its_kept)) {}

  const meta::v1::EtcdEvents events;
  const bool all;
  const std::vector<meta::v1::EtcdEvents> kept;
};

class KeyWatcher {
 public:
  virtual ~KeyWatcher() = default;
  // There are new changes of its range. On any thread; must not block nor use the history.
  virtual void OnKeysChanged() = 0;
};

class KeyHistory {
 public:
  // Retention limits: the oldest changes are dropped first, but never the last one.
  static constexpr size_t kMaxEvents = kMaxEtcdHistoryEvents;
  static constexpr size_t kMaxBytes = kMaxEtcdHistoryBytes;
  // Of one caller (FairShares).
  static constexpr size_t kMaxWatchers = 4096;
  // Limits the size of a page, but a change is never split.
  static constexpr size_t kPageBytes = 1 << 20;

  struct Page {
    // In the order of revisions, each with events of the asked range only.
    std::vector<meta::v1::EtcdEvents> changes;
    // Where the next page begins.
    int64_t next = 0;
  };

  // The state is that of `revision` now, and `kept` are the last changes up to it.
  void Reset(int64_t revision, const std::vector<meta::v1::EtcdEvents>& kept = {});
  void OnApplied(const KeysChanged& effect);

  // Changes from `revision` on. OutOfRange: some of them are not kept. For a `watcher` that was
  // added, changes outside of its range that were dropped since then do not count.
  absl::StatusOr<Page> Read(int64_t revision, const KeyRange& range,
                            KeyWatcher* watcher = nullptr) const;
  // The lowest revision that can be read.
  int64_t first() const;
  // The revision of the last change. Its watchers have been woken.
  int64_t last() const;
  size_t watchers() const;

  // ResourceExhausted: the caller of this name has too many. The watcher must live until Remove.
  absl::Status Add(KeyWatcher* watcher, const KeyRange& range, const std::string& caller = "");
  void Remove(KeyWatcher* watcher);

 private:
  struct Change {
    std::shared_ptr<const meta::v1::EtcdEvents> events;
    size_t bytes;
  };

  struct Interest {
    KeyRange range;
    // The last revision that is not kept and may have changed the range.
    int64_t missed;
    std::unique_ptr<FairShares::Slot> slot;
  };

  void Append(const meta::v1::EtcdEvents& events) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  int64_t Last() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void DropOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  FairShares shares_{kMaxWatchers};
  mutable Mutex mutex_;
  // The revision of the last change that is not kept.
  int64_t forgotten_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Change> changes_ ABSL_GUARDED_BY(mutex_);
  size_t events_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::btree_map<KeyWatcher*, Interest> watchers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_KEY_HISTORY_H_
