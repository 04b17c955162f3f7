// The client's cached routes, ordered by start key.
//
// Nothing here is authoritative: a store rejects a request whose epoch or leader is wrong, and
// returns its own view in the error; the cache is repaired from that, and asks PD only if needed.
// Ranges and lookups are in request keys (key_codec.h).
//
// An invalidated or expired route is kept until another replaces it: it is used only while PD is
// unavailable.
//
// Invariants: cached ranges do not overlap; a valid route is never replaced by an older epoch of
// the same region. Thread-safe; one short lock, no I/O.
#ifndef FLOTILLA_CLIENT_SDK_REGION_CACHE_H_
#define FLOTILLA_CLIENT_SDK_REGION_CACHE_H_

#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/random.h"

namespace flotilla::client {

// What the client knows of where data lives: regions, their peers and the stores' addresses, as
// plain values. PD and the stores' region errors bring them; the region cache keeps them.
//
// How often a region's members (conf_ver) and its range (version) changed. An epoch is newer when
// either part is greater; the parts never move in opposite directions.
struct RegionEpoch {
  uint64_t conf_ver = 0;
  uint64_t version = 0;

  bool operator==(const RegionEpoch&) const = default;
  bool IsOlderThan(const RegionEpoch& other) const {
    return version < other.version || (version == other.version && conf_ver < other.conf_ver);
  }
};

struct PeerRoute {
  PeerId id;
  StoreId store_id;
  // Learners never lead.
  bool can_lead = true;

  bool operator==(const PeerRoute&) const = default;
};

struct RegionRoute {
  RegionId id;
  RegionEpoch epoch;
  // Encoded when it comes from PD or a store, decoded in the region cache.
  KeyRange range;
  absl::InlinedVector<PeerRoute, 3> peers;
  // Zero: unknown.
  PeerId leader;

  bool operator==(const RegionRoute&) const = default;
};

// One region's route as it was learnt. Immutable except for the peer to ask and the time until
// which it is valid, so that requests in flight hold it without a lock.
class CachedRegion {
 public:
  // REQUIRES: route.peers is not empty.
  CachedRegion(RegionRoute route, env::Instant expires,
               env::Instant standby_at = env::Instant::max());

  RegionId id() const { return route_.id; }
  const RegionEpoch& epoch() const { return route_.epoch; }
  const KeyRange& range() const { return route_.range; }
  const RegionRoute& route() const { return route_; }
  bool IsFresh(env::Instant now) const {
    return now.time_since_epoch() < env::Duration(expires_.load(std::memory_order_relaxed));
  }
  void ExpireAt(env::Instant at) const {
    expires_.store(at.time_since_epoch().count(), std::memory_order_relaxed);
  }
  // True once, from `standby_at` on: the client should connect to the region's other stores.
  bool TakeStandbyTurn(env::Instant now) const {
    return now >= standby_at_ && !has_standby_.load(std::memory_order_relaxed) &&
           !has_standby_.exchange(true);
  }

  // The peer to ask: the leader as far as known, else the next candidate.
  const PeerRoute& target() const { return route_.peers[target_.load(std::memory_order_relaxed)]; }
  // False when `peer` is not one of this route's: the route is stale.
  bool SwitchTo(PeerId peer) const;
  // Turns to the next peer that can lead, unless another request did so already and the target is
  // no longer `failed`.
  void SwitchFrom(PeerId failed) const;

 private:
  const RegionRoute route_;
  const env::Instant standby_at_;
  mutable std::atomic<bool> has_standby_{false};
  mutable std::atomic<env::Duration::rep> expires_;  // Since the clock's epoch.
  mutable std::atomic<uint32_t> target_;
};

using RegionRef = std::shared_ptr<const CachedRegion>;

class RegionCache {
 public:
  struct Options {
    // A route that is never refused is still reloaded after this time, plus up to 10 % of jitter so
    // that not all routes expire at once.
    env::Duration ttl = std::chrono::seconds(600);
    // A client that still uses a region after this time, or up to twice as long, connects to all
    // stores that may lead it. Otherwise all clients would connect to the next leader at the moment
    // when the old one fails. Short-lived clients are gone by then.
    env::Duration standby_after = std::chrono::seconds(5);
    // Regions that are kept at most; beyond it, neighbours of the newest are forgotten.
    size_t max_regions = 200'000;
  };

  RegionCache(const env::Clock* clock, env::Random random, Options options);

  // The region with start <= key < end, or null.
  RegionRef Find(std::string_view key) const;
  // The region with start < key <= end, for going down from an exclusive upper bound; an empty key
  // is the end of the key space. Or null.
  RegionRef FindBefore(std::string_view key) const;

  // Inserts `route` and removes the routes that it overlaps, unless the cache has a newer epoch of
  // the same region, which is kept. Returns the valid route of this region. REQUIRES: route.peers
  // is not empty.
  RegionRef Insert(RegionRoute route);

  // Invalidates `region`.
  void Invalidate(const CachedRegion& region);
  // Makes the last cached route of a position valid for a minute, looked up as by Find and
  // FindBefore; null: there is none.
  RegionRef Revive(std::string_view key);
  RegionRef ReviveBefore(std::string_view key);
  // Whether those would find a route.
  bool CanRevive(std::string_view key, bool before) const;
  // Forgets everything.
  void Clear();

  size_t size() const;

 private:
  // Unlike a string it holds a usual key in itself, so a search reads only the nodes of the tree.
  struct Start {
    explicit Start(std::string_view key) : bytes(key.begin(), key.end()) {}
    // NOLINTNEXTLINE(google-explicit-constructor): the tree compares it with other keys.
    operator std::string_view() const { return {bytes.data(), bytes.size()}; }
    absl::InlinedVector<char, 32> bytes;
  };
  struct Order {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return a < b; }
  };
  using Map = absl::btree_map<Start, RegionRef, Order>;

  RegionRef Fresh(RegionRef region) const;
  RegionRef Revived(RegionRef region) const;
  // Valid or not; null: none.
  RegionRef Known(std::string_view key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  RegionRef KnownBefore(std::string_view key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EraseOverlapping(const KeyRange& range) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Erase(Map::iterator position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EvictNear(const std::string& start) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  const Options options_;
  mutable Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  Map by_start_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<RegionId, RegionRef> by_id_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_REGION_CACHE_H_
