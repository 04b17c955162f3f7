// What the stages of a replica publish to the other threads of its store.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REGION_PUBLISHED_PEER_H_
#define FLOTILLA_STORE_REGION_PUBLISHED_PEER_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/key_range.h"
#include "common/multiraft/lease.h"
#include "common/multiraft/shown_log.h"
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
  ActivityMark mark;
  // The size of the removed part is unknown: the region must be measured.
  std::atomic<bool> range_deleted{false};
  // False: the peer does not look at these figures until a request has it ticked.
  std::atomic<bool> is_watched{true};
  std::atomic<uint64_t> bytes_read{0};
  // Counts point reads, including those of keys that did not exist.
  std::atomic<uint64_t> keys_read{0};
  // Taken while the region is busy and this peer leads it.
  LoadSamples samples;
  // Scans, the keys that they returned, and the CPU time that they took.
  std::atomic<uint64_t> scans{0};
  std::atomic<uint64_t> keys_scanned{0};
  std::atomic<uint64_t> scan_cpu_ns{0};
  // The part of the written bytes and keys that came as tables, into ranges that had no keys.
  std::atomic<uint64_t> bytes_ingested{0};
  std::atomic<uint64_t> keys_ingested{0};
  // What the store's heartbeats have reported so far. Only their thread uses it.
  struct {
    uint64_t bytes_written = 0;
    uint64_t keys_written = 0;
    uint64_t bytes_read = 0;
    uint64_t keys_read = 0;
  } reported;

  uint64_t AllKeysRead() const { return keys_read.load() + keys_scanned.load(); }
  void CountWritten(uint64_t keys, uint64_t bytes) {
    keys_written += keys;
    bytes_written += bytes;
    mark.Set();
    mark.SetTraffic();
  }
  void CountGet(std::string_view engine_key, uint64_t bytes) {
    keys_read.fetch_add(1, std::memory_order_relaxed);
    bytes_read.fetch_add(bytes, std::memory_order_relaxed);
    mark.SetTraffic();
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
  // Identifies the term and region version for which the store's max-read timestamp is known to
  // cover all earlier reads of this region (concurrency/read_guard.h).
  std::atomic<uint64_t> max_ts_synced{0};
  multiraft::ShownLog log;
  // No entry beyond it is visible in the engine.
  std::atomic<uint64_t> applying{0};
  PeerTraffic traffic;
  PeerExpiry expiry;
  txn::GapIndex gaps;
  RecentWrites recent;
  // As of the last split check; 0 before it.
  std::atomic<uint64_t> approximate_bytes{0};
  std::atomic<uint64_t> approximate_keys{0};
  // The split checker has been asked for them, which may take minutes.
  std::atomic<bool> awaits_measurement{false};
  // The part of `traffic.bytes_written` that they take into account.
  std::atomic<uint64_t> written_when_measured{0};
  // The share of `approximate_keys` that are neither old versions nor deletions.
  std::atomic<double> live_share{1};

  void ShowLeader(PeerId now, Term in_term, bool is_self) {
    leader = now.value();
    term = in_term.value();
    if (is_self) led_term = in_term.value();
  }
  void BeginApplying(uint64_t index) {
    if (applying.exchange(index) != index) traffic.mark.Set();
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

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_PUBLISHED_PEER_H_
