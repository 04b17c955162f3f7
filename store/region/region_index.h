// The regions that this store serves, by id and by key: the only structure that its threads share.
//
// Written by raft workers when a region appears, changes or goes; read by every request. A reader
// takes a RegionView, which never changes, and checks the request against it without a lock.
//
// Thread-safe. Invariant: the ranges of the regions do not overlap, at any moment; a split replaces
// the parent and adds the children at once, and a merge joins two regions at once, so that no key
// is without a region in between.
#ifndef FLOTILLA_STORE_REGION_REGION_INDEX_H_
#define FLOTILLA_STORE_REGION_REGION_INDEX_H_

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "store/region/published_peer.h"
#include "store/region/region.h"
#include "store/region/region_changes.h"

namespace flotilla::store {

struct RegionView {
  Region region;
  metapb::Peer self;  // This store's peer.
  std::shared_ptr<PublishedPeer> peer;

  bool IsLedHere() const { return peer->leader.load() == self.id(); }
};
using RegionViewPtr = std::shared_ptr<const RegionView>;

class RegionIndex {
 public:
  // Null when this store has no such region.
  RegionViewPtr Find(RegionId region_id) const;
  // Loads what requests for these regions will read into the CPU's cache, all at once.
  void Prefetch(std::span<const RegionId> regions) const;
  // The region that holds an engine key; null when none does.
  RegionViewPtr FindByKey(std::string_view engine_key) const;
  // Regions that overlap `range`, in key order, at most `limit` of them.
  std::vector<RegionViewPtr> Overlapping(const KeyRange& range, size_t limit = SIZE_MAX) const;
  // All regions in key order.
  std::vector<RegionViewPtr> All() const;
  size_t size() const;

  // Puts the views in the place of those with the same ids, at once; views whose id is new are
  // added. REQUIRES: afterwards no two regions overlap.
  void Put(std::vector<RegionViewPtr> views);
  // Puts one view; regions that were merging into this one and whose range it has now leave the
  // index in the same step, and are returned.
  std::vector<RegionViewPtr> PutJoined(RegionViewPtr view);
  // Replaces the region's view. False, and nothing happens: the region is not here, or not any
  // more.
  bool Update(RegionViewPtr view);
  void Remove(RegionId region_id);
  // Tells the LeaderWatches that what the region's peer publishes has changed.
  void NoteChange(RegionId region_id);
  RegionChanges& changes() const { return changes_; }

  // Keeps `range` for a region that is about to take it by a snapshot: no other region may reserve
  // or hold any of it until Release. A region has one reservation; a new one replaces it. False
  // when another region holds or reserves some of it.
  [[nodiscard]] bool Reserve(RegionId region_id, const KeyRange& range);
  void Release(RegionId region_id);
  // Some region that holds a part of `range` and does not make room for a snapshot of `region_id`;
  // null: there is none. A region that merges into that one makes room: that the snapshot covers
  // its range proves that the merge was committed.
  RegionViewPtr Obstacle(RegionId region_id, const KeyRange& range) const;

  // `view`'s region and, to its left, those that came out of the same split: what a client that
  // knows an older version should learn.
  std::vector<metapb::Region> WithSiblings(const RegionView& view) const;

 private:
  class Change;
  struct alignas(64) Stripe {
    Mutex mutex;
  };

  void PutLocked(std::vector<RegionViewPtr> views) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RemoveLocked(RegionId region_id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  RegionViewPtr ObstacleLocked(RegionId region_id, const KeyRange& range) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable RegionChanges changes_;
  mutable Mutex mutex_;
  // Every request calls Find, which therefore takes only one of these. A change takes all.
  mutable std::array<Stripe, 17> stripes_;
  // `mutex_` or any stripe suffices to read it.
  absl::flat_hash_map<RegionId, RegionViewPtr> by_id_;
  std::map<std::string, RegionViewPtr, std::less<>> by_start_ ABSL_GUARDED_BY(mutex_);
  std::map<RegionId, KeyRange> reserved_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_REGION_INDEX_H_
