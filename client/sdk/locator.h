// Finds the region of a key and the connection to a store: from the caches at once, else from PD,
// and if PD is unavailable from the last known routes.
//
// Thread-safe. Loads of regions are limited to a few at a time, of stores to one: when a thousand
// operations miss together, the first answers serve most of those that wait. Waiters are bounded by
// the operations in flight.
#ifndef FLOTILLA_CLIENT_SDK_LOCATOR_H_
#define FLOTILLA_CLIENT_SDK_LOCATOR_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/sdk/bounded_wait.h"
#include "client/sdk/client_metrics.h"
#include "client/sdk/key_codec.h"
#include "client/sdk/region_cache.h"
#include "client/sdk/store_rpc.h"
#include "common/base/mutex.h"
#include "common/pdclient/pd_client.h"

namespace flotilla::client {

class Locator {
 public:
  using RegionCallback = absl::AnyInvocable<void(absl::StatusOr<RegionRef>) &&>;
  using ConnectionCallback =
      absl::AnyInvocable<void(absl::StatusOr<std::shared_ptr<StoreConnection>>) &&>;

  // A position in the key space. `before`: the region that ends at or after `key` and starts before
  // it is meant, for going down; else the one that holds `key`.
  struct Position {
    std::string_view key;
    bool before = false;
  };

  // How far an operation continues from its position: at most this many consecutive regions, the
  // first included, and none that starts at or after `end`, a request key (empty: no bound).
  static constexpr size_t kAllRegions = SIZE_MAX;
  struct Reach {
    size_t regions = 1;
    std::string end;
  };

  Locator(KeyCodec codec, RegionCache* cache, pdclient::PdClient* pd, StoreConnector* connector,
          ClientMetrics* metrics);

  const KeyCodec& codec() const { return codec_; }
  RegionCache& cache() { return *cache_; }
  pdclient::PdClient& pd() { return *pd_; }

  // From the cache, or null.
  RegionRef Find(Position position) const;
  // From PD, unless the cache has it by then; along with it a page of what follows within `reach`,
  // which does not count for a position `before`. The callback may run before Load returns.
  void Load(Position position, Reach reach, RegionCallback callback, WaitEnded ended);
  // Makes the last known route valid again, for when PD does not answer. Null: there is none.
  RegionRef Revive(Position position);

  std::shared_ptr<StoreConnection> FindStore(StoreId id);
  void LoadStore(StoreId id, ConnectionCallback callback, WaitEnded ended);
  // Likewise with the last known address.
  std::shared_ptr<StoreConnection> ReviveStore(StoreId id);
  bool CanReviveStore(StoreId id) const;
  bool HasDetour(StoreId id) const;
  // A call to PD may outlast the operations that wanted it, and the locator must outlive the call.
  bool is_loading() const;
  // Connects to the stores that may lead the region, as far as their addresses are known.
  void OpenStores(const RegionRoute& route);
  // The address may have changed: the next lookup goes to PD.
  void ForgetStore(StoreId id);

  // Whether the store has this label "zone", and has not failed a read lately.
  bool IsNear(StoreId id, const std::string& zone, env::Instant now) const;
  void AvoidForReads(StoreId id, env::Instant now);
  // Reloads the stores' labels in the background, at most every half minute.
  void MaybeRefreshZones(env::Instant now);

  // Caches the regions that a store returned; ranges are region keys. Regions without peers, and
  // those whose boundaries are malformed, are left out.
  void Learn(std::vector<RegionRoute> regions, StoreId leader_store);

 private:
  struct Waiter {
    std::string key;
    bool before;
    Reach reach;
    RegionCallback callback;
    WaitEnded ended;
  };
  struct StoreWaiter {
    StoreId id;
    ConnectionCallback callback;
    WaitEnded ended;
  };
  struct KnownStore {
    std::string address;
    // Null until it is used.
    std::shared_ptr<StoreConnection> connection;
    bool is_suspect = false;
    std::string zone;
    env::Instant avoided_until = env::Instant::min();
  };

  void MaybeDropEnded() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void StartLoads();
  void StartLoad(Waiter waiter);
  void StartPage(Waiter waiter);
  void OnLoaded(Waiter waiter, absl::StatusOr<pdpb::Region> region);
  void OnLoadFailed(Waiter waiter, absl::Status error);
  void Complete(Waiter waiter, absl::StatusOr<RegionRef> region);
  void OnStoresLoaded(const absl::StatusOr<std::vector<metapb::Store>>& stores);
  void LearnAddress(const metapb::Store& store) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<std::shared_ptr<StoreConnection>> StoreAfterLoad(
      StoreId id, const absl::StatusOr<std::vector<metapb::Store>>& stores)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::shared_ptr<StoreConnection> ConnectionTo(KnownStore& store)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The cached route of the region that PD returned for `waiter`; it holds the position.
  absl::StatusOr<RegionRef> Insert(const Waiter& waiter, const pdpb::Region& region);
  // Caches the regions that follow, except where the cache has a valid route already.
  void InsertFollowing(const pdpb::Region& region);

  const KeyCodec codec_;
  RegionCache* const cache_;
  pdclient::PdClient* const pd_;
  StoreConnector* const connector_;
  ClientMetrics* const metrics_;

  mutable Mutex mutex_;
  int loads_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Waiter> waiters_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<StoreId, KnownStore> stores_ ABSL_GUARDED_BY(mutex_);
  bool is_loading_stores_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<StoreWaiter> store_waiters_ ABSL_GUARDED_BY(mutex_);
  size_t next_sweep_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<env::Instant> zones_loaded_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_LOCATOR_H_
