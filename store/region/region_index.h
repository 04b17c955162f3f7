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
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/multiraft/lease.h"
#include "store/region/load_samples.h"
#include "store/region/recent_writes.h"
#include "store/region/region.h"
#include "store/region/region_changes.h"
#include "store/txn/gaps.h"

namespace flotilla::store {

// What went through a peer since it was started; for heartbeats and split checks.
struct PeerTraffic {
  std::atomic<uint64_t> bytes_written{0};
  std::atomic<uint64_t> keys_written{0};
  // It is set with each entry, and after a change of the region's size or served version.
  WriteMark mark;
  // The part of those two that came as tables, into ranges that had no keys.
  std::atomic<uint64_t> bytes_ingested{0};
  std::atomic<uint64_t> keys_ingested{0};
  std::atomic<uint64_t> bytes_read{0};
  // Counts point reads, including those of keys that did not exist.
  std::atomic<uint64_t> keys_read{0};
  // Scans, the keys that they returned, and the CPU time that they took.
  std::atomic<uint64_t> scans{0};
  std::atomic<uint64_t> keys_scanned{0};
  std::atomic<uint64_t> scan_cpu_ns{0};
  // Taken while the region is busy and this peer leads it.
  LoadSamples samples;
  // The size of the removed part is unknown: the region must be measured.
  std::atomic<bool> range_deleted{false};
  // False: the peer does not look at these figures until a request has it ticked.
  std::atomic<bool> is_watched{true};

  uint64_t AllKeysRead() const { return keys_read.load() + keys_scanned.load(); }
  void CountWritten(uint64_t keys, uint64_t bytes) {
    keys_written += keys;
    bytes_written += bytes;
    mark.Set();
  }
  void CountGet(std::string_view engine_key, uint64_t bytes) {
    keys_read.fetch_add(1, std::memory_order_relaxed);
    bytes_read.fetch_add(bytes, std::memory_order_relaxed);
    if (samples.IsDue()) [[unlikely]]
      samples.Add({.key = std::string(engine_key), .last_key = {}, .bytes = bytes});
  }
};

// What is known of the keys of a peer that expire; expiry/expiry_sweeper.h uses it. All times are
// milliseconds of the wall clock.
struct PeerExpiry {
  static constexpr int64_t kNever = INT64_MAX;

  // As of the last sweep: when it was (0: there was none), the keys, and when so many of them will
  // have expired that another sweep pays.
  std::atomic<int64_t> swept_ms{0};
  std::atomic<uint64_t> swept_keys{0};
  std::atomic<int64_t> due_ms{kNever};
  // Values with an expiry that were written since then, and the earliest expiry.
  std::atomic<uint64_t> written{0};
  std::atomic<int64_t> first_ms{kNever};
  // Values of other keys are transactional records, whatever they look like. Set before the peer
  // starts; read by its apply worker.
  KeyRange raw_keys;

  void OnWritten(int64_t expire_at_ms, uint64_t values = 1) {
    written.fetch_add(values, std::memory_order_relaxed);
    if (expire_at_ms < first_ms.load(std::memory_order_relaxed)) first_ms = expire_at_ms;
  }
  // Takes over a share of the parent's figures after a split into `pieces` regions.
  void Inherit(const PeerExpiry& parent, uint64_t pieces) {
    swept_ms = parent.swept_ms.load();
    swept_keys = parent.swept_keys.load() / pieces;
    due_ms = parent.due_ms.load();
    written = parent.written.load() / pieces;
    first_ms = parent.first_ms.load();
  }
};

// What a peer's stages publish to reading threads. Outlives all views of the peer.
//
// Why a lease is not enough to answer a read, and what is:
//  1. A split is applied here, and the index does not show it yet. A child may get its own leader
//     on another store from now on (not earlier: no follower applies an entry before its leader
//     did), so the parent's lease says nothing of the child's keys. So `applied_version` changes
//     before the split can be seen in the engine, and a reader compares it with its view's.
//  2. A peer that is removed, or that installs a snapshot, deletes its data while a reader that was
//     admitted before may still be at it. So `applied_version` is kNoVersion in the meantime,
//     `generation` changes, and a reader looks at it again after it has read.
//  3. A region merges into its neighbour, whose leader on another store acknowledges writes to its
//     keys, while the lease of the region's own leader still holds. So `applied_version` is
//     kNoVersion on every replica before that can happen (operation/merge.h).
struct PublishedPeer {
  static constexpr uint64_t kNoVersion = Region::kNoVersion;

  multiraft::LeaderLease lease;
  std::atomic<uint64_t> applied_version{kNoVersion};
  std::atomic<uint64_t> generation{0};
  // These are hints: the raft worker saw these values last.
  std::atomic<uint64_t> leader{0};
  std::atomic<uint64_t> term{0};
  // The last term in which this peer led; 0: none since it was started.
  std::atomic<uint64_t> led_term{0};
  // The term in which this peer leads and has applied all entries of earlier terms; else 0.
  std::atomic<uint64_t> ready_term{0};
  // The commit index and the applied index, as of the last tick.
  std::atomic<uint64_t> committed{0};
  std::atomic<uint64_t> applied{0};
  // No entry beyond it is visible in the engine.
  std::atomic<uint64_t> applying{0};
  // Identifies the term and region version for which the store's max-read timestamp is known to
  // cover all earlier reads of this region (concurrency/read_guard.h).
  std::atomic<uint64_t> max_ts_synced{0};
  PeerTraffic traffic;
  PeerExpiry expiry;
  txn::GapIndex gaps;
  RecentWrites recent;
  // As of the last split check; 0 before it.
  std::atomic<uint64_t> approximate_bytes{0};
  std::atomic<uint64_t> approximate_keys{0};
  // The part of `traffic.bytes_written` that these two take into account.
  std::atomic<uint64_t> written_when_measured{0};
  // The share of `approximate_keys` that are neither old versions nor deletions.
  std::atomic<double> live_share{1};

  void ShowLeader(PeerId now, Term in_term, bool is_self) {
    leader = now.value();
    term = in_term.value();
    if (is_self) led_term = in_term.value();
  }
  void ShowLog(Index now_committed, Index now_applied) {
    committed = now_committed.value();
    applied = now_applied.value();
  }
  void BeginApplying(uint64_t index) {
    applying.store(index);
    traffic.mark.Set();
  }
  // The data are about to become incomplete, or another region's.
  void Unpublish() { Publish(kNoVersion); }
  // The data are those of the region at `version` (Region::served_version). Called before that can
  // be seen in the engine, or after they are complete again.
  void Publish(uint64_t version) {
    applied_version.store(version);
    generation.fetch_add(1);
    traffic.mark.Set();
  }
};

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
