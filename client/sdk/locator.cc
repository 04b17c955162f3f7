#include "client/sdk/locator.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/reaction.h"
#include "common/base/status_macros.h"
#include "common/rpc/detours.h"

namespace flotilla::client {
namespace {

constexpr int kMaxLoads = 4;
// Routes in one answer of PD's: some 20 KB.
constexpr size_t kMaxPage = 128;
constexpr size_t kManyRoutes = 64;
// Longer than any key, and above all of them: the position of the last region.
constexpr size_t kBeyondKeyBytes = 16 * 1024;

// PD is unreachable, as opposed to returning an error of its own.
bool IsAway(const absl::Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error);
}

// Position{key, before} lies in `range`.
bool Holds(const KeyRange& range, const std::string& key, bool before) {
  if (!before) return range.Contains(key);
  if (key.empty()) return range.end.empty();
  return range.start < key && (range.end.empty() || key <= range.end);
}

std::string Beyond() { return std::string(kBeyondKeyBytes, '\xff'); }

}  // namespace

Locator::Locator(KeyCodec codec, RegionCache* cache, pdclient::PdClient* pd,
                 StoreConnector* connector, ClientMetrics* metrics)
    : codec_(std::move(codec)), cache_(cache), pd_(pd), connector_(connector), metrics_(metrics) {}

RegionRef Locator::Find(Position position) const {
  return position.before ? cache_->FindBefore(position.key) : cache_->Find(position.key);
}

RegionRef Locator::Revive(Position position) {
  return position.before ? cache_->ReviveBefore(position.key) : cache_->Revive(position.key);
}

bool Locator::is_loading() const {
  MutexLock lock(mutex_);
  return loads_ > 0 || is_loading_stores_;
}

void Locator::MaybeDropEnded() {
  if (waiters_.size() + store_waiters_.size() < next_sweep_) return;
  const auto has_ended = [](const auto& waiter) { return waiter.ended->load(); };
  std::erase_if(waiters_, has_ended);
  std::erase_if(store_waiters_, has_ended);
  next_sweep_ = 2 * (waiters_.size() + store_waiters_.size());
}

void Locator::Load(Position position, Reach reach, RegionCallback callback, WaitEnded ended) {
  {
    MutexLock lock(mutex_);
    MaybeDropEnded();
    waiters_.push_back({std::string(position.key), position.before, std::move(reach),
                        std::move(callback), std::move(ended)});
  }
  StartLoads();
}

// Serves waiters from the cache while it can, and starts a load for the first that it cannot serve.
void Locator::StartLoads() {
  while (true) {
    Waiter waiter;
    {
      MutexLock lock(mutex_);
      if (waiters_.empty() || loads_ >= kMaxLoads) return;
      waiter = std::move(waiters_.front());
      waiters_.pop_front();
      if (*waiter.ended) continue;
      ++loads_;
    }
    if (RegionRef region = Find({waiter.key, waiter.before})) {
      {
        MutexLock lock(mutex_);
        --loads_;
      }
      std::move(waiter.callback)(std::move(region));
      continue;
    }
    StartLoad(std::move(waiter));
  }
}

void Locator::StartLoad(Waiter waiter) {
  metrics_->region_loads.Increment();
  // A client that has needed many routes will probably need the neighbours of a new one too.
  if (waiter.reach.regions == 1 && cache_->size() >= kManyRoutes &&
      !cache_->CanRevive(waiter.key, waiter.before)) {
    waiter.reach = {.regions = kManyRoutes, .end = {}};
  }
  if (waiter.reach.regions > 1 && !waiter.before) return StartPage(std::move(waiter));
  const std::string region_key =
      waiter.before && waiter.key.empty() ? Beyond() : codec_.ToRegionKey(waiter.key);
  pd_->GetRegion(region_key,
                 [this, waiter = std::move(waiter)](absl::StatusOr<pdpb::Region> region) mutable {
                   OnLoaded(std::move(waiter), std::move(region));
                 });
}

// An operation on thousands of regions that asked for one route after the other would wait for PD
// as often.
void Locator::StartPage(Waiter waiter) {
  const KeyRange range = codec_.ToRegionRange({waiter.key, waiter.reach.end});
  const auto limit = static_cast<int>(std::min(waiter.reach.regions, kMaxPage));
  pd_->ScanRegions(range, limit,
                   [this, waiter = std::move(waiter)](
                       absl::StatusOr<std::vector<pdpb::Region>> regions) mutable {
                     if (!regions.ok()) return OnLoadFailed(std::move(waiter), regions.status());
                     if (regions->empty() ||
                         regions->front().region().start_key() > codec_.ToRegionKey(waiter.key)) {
                       return Complete(std::move(waiter),
                                       absl::UnavailableError("PD has no region for the key yet"));
                     }
                     absl::StatusOr<RegionRef> known = Insert(waiter, regions->front());
                     for (size_t i = 1; i < regions->size(); ++i) InsertFollowing((*regions)[i]);
                     Complete(std::move(waiter), std::move(known));
                   });
}

void Locator::OnLoaded(Waiter waiter, absl::StatusOr<pdpb::Region> region) {
  if (!region.ok()) return OnLoadFailed(std::move(waiter), region.status());
  const std::string& start = region->region().start_key();
  if (!waiter.before || start.empty() || start != codec_.ToRegionKey(waiter.key)) {
    absl::StatusOr<RegionRef> known = Insert(waiter, *region);
    return Complete(std::move(waiter), std::move(known));
  }
  // The region that holds the upper bound starts with it, so the one before is meant.
  pd_->GetPrevRegion(start, [this, start, waiter = std::move(waiter)](
                                absl::StatusOr<pdpb::Region> previous) mutable {
    if (!previous.ok()) return OnLoadFailed(std::move(waiter), previous.status());
    if (previous->region().end_key() != start) {
      // The two have merged since, and this is the one before them.
      return Complete(std::move(waiter),
                      absl::UnavailableError("regions merged while PD was asked for them"));
    }
    absl::StatusOr<RegionRef> known = Insert(waiter, *previous);
    Complete(std::move(waiter), std::move(known));
  });
}

// Stores keep serving the regions that they lead while PD is unavailable.
void Locator::OnLoadFailed(Waiter waiter, absl::Status error) {
  if (IsAway(error)) {
    RegionRef last = Revive({waiter.key, waiter.before});
    if (last != nullptr) return Complete(std::move(waiter), std::move(last));
  }
  Complete(std::move(waiter), std::move(error));
}

void Locator::Complete(Waiter waiter, absl::StatusOr<RegionRef> region) {
  {
    MutexLock lock(mutex_);
    --loads_;
  }
  std::move(waiter.callback)(std::move(region));
  StartLoads();
}

absl::StatusOr<RegionRef> Locator::Insert(const Waiter& waiter, const pdpb::Region& region) {
  RegionRoute route = ToRoute(region.region(), region.has_leader() ? &region.leader() : nullptr);
  if (route.peers.empty()) {
    return absl::UnavailableError(fmt::format("PD returned no peer of region {}", route.id));
  }
  ASSIGN_OR_RETURN(route.range, codec_.ToRequestBounds(route.range));
  RegionRef known = cache_->Insert(route);
  if (Holds(known->range(), waiter.key, waiter.before)) return known;
  // The cache has the region as it is after a split that was not reported to PD yet. With PD's
  // route the request goes to the store, which refuses it and returns the new regions. With the
  // cached region the rest of the old range would be skipped.
  return std::make_shared<const CachedRegion>(std::move(route), env::Instant::max());
}

void Locator::InsertFollowing(const pdpb::Region& region) {
  RegionRoute route = ToRoute(region.region(), region.has_leader() ? &region.leader() : nullptr);
  absl::StatusOr<KeyRange> range = codec_.ToRequestBounds(route.range);
  if (route.peers.empty() || !range.ok() || cache_->Find(range->start) != nullptr) return;
  route.range = *std::move(range);
  cache_->Insert(std::move(route));
}

void Locator::Learn(std::vector<RegionRoute> regions, StoreId leader_store) {
  for (RegionRoute& route : regions) {
    if (route.peers.empty()) continue;
    absl::StatusOr<KeyRange> range = codec_.ToRequestBounds(route.range);
    if (!range.ok()) continue;
    route.range = *std::move(range);
    for (const PeerRoute& peer : route.peers) {
      if (peer.store_id == leader_store) route.leader = peer.id;
    }
    cache_->Insert(std::move(route));
  }
}

std::shared_ptr<StoreConnection> Locator::FindStore(StoreId id) {
  MutexLock lock(mutex_);
  auto it = stores_.find(id);
  return it == stores_.end() || it->second.is_suspect ? nullptr : ConnectionTo(it->second);
}

std::shared_ptr<StoreConnection> Locator::ReviveStore(StoreId id) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  if (it == stores_.end()) return nullptr;
  it->second.is_suspect = false;
  return ConnectionTo(it->second);
}

bool Locator::CanReviveStore(StoreId id) const {
  MutexLock lock(mutex_);
  return stores_.contains(id);
}

bool Locator::HasDetour(StoreId id) const {
  const auto detours = pd_->detours();
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  return detours != nullptr && it != stores_.end() && !detours->ProxyOf(it->second.address).empty();
}

// Loads all addresses in one request: when a store fails, its clients turn to other stores, and PD
// is spared one request per client and store.
void Locator::LoadStore(StoreId id, ConnectionCallback callback, WaitEnded ended) {
  {
    MutexLock lock(mutex_);
    MaybeDropEnded();
    store_waiters_.push_back({id, std::move(callback), std::move(ended)});
    if (std::exchange(is_loading_stores_, true)) return;
  }
  metrics_->store_loads.Increment();
  pd_->GetAllStores(
      /*exclude_tombstones=*/true,
      [this](const absl::StatusOr<std::vector<metapb::Store>>& stores) { OnStoresLoaded(stores); });
}

void Locator::OnStoresLoaded(const absl::StatusOr<std::vector<metapb::Store>>& stores) {
  if (const auto detours = pd_->detours(); detours && stores.ok()) detours->SetStores(*stores);
  std::vector<StoreWaiter> waiting;
  std::vector<absl::StatusOr<std::shared_ptr<StoreConnection>>> answers;
  {
    MutexLock lock(mutex_);
    if (stores.ok()) {
      for (const metapb::Store& store : *stores) LearnAddress(store);
    }
    is_loading_stores_ = false;
    waiting.swap(store_waiters_);
    answers.reserve(waiting.size());
    for (const StoreWaiter& waiter : waiting) answers.push_back(StoreAfterLoad(waiter.id, stores));
  }
  for (size_t i = 0; i < waiting.size(); ++i) {
    std::move(waiting[i].callback)(std::move(answers[i]));
  }
}

void Locator::LearnAddress(const metapb::Store& store) {
  KnownStore& known = stores_[StoreId(store.id())];
  known.is_suspect = false;
  known.zone.clear();
  for (const metapb::StoreLabel& label : store.labels()) {
    if (label.key() == "zone") known.zone = label.value();
  }
  // A store that is still where it was keeps its connection.
  if (known.address == store.address()) return;
  known.address = store.address();
  known.connection = nullptr;
}

absl::StatusOr<std::shared_ptr<StoreConnection>> Locator::StoreAfterLoad(
    StoreId id, const absl::StatusOr<std::vector<metapb::Store>>& stores) {
  const auto it = stores_.find(id);
  // While PD is unavailable, the cached address is used.
  if (!stores.ok() && !(IsAway(stores.status()) && it != stores_.end())) return stores.status();
  if (it == stores_.end() || (stores.ok() && it->second.is_suspect)) {
    return absl::NotFoundError(fmt::format("PD has no store {}", id));
  }
  it->second.is_suspect = false;
  return ConnectionTo(it->second);
}

std::shared_ptr<StoreConnection> Locator::ConnectionTo(KnownStore& store) {
  if (store.connection == nullptr) store.connection = connector_->Connect(store.address);
  return store.connection;
}

void Locator::OpenStores(const RegionRoute& route) {
  std::vector<std::shared_ptr<StoreConnection>> added;
  {
    MutexLock lock(mutex_);
    for (const PeerRoute& peer : route.peers) {
      const auto it = stores_.find(peer.store_id);
      if (!peer.can_lead || it == stores_.end() || it->second.connection != nullptr) continue;
      added.push_back(ConnectionTo(it->second));
    }
  }
  for (const auto& connection : added) connection->Open();
}

bool Locator::IsNear(StoreId id, const std::string& zone, env::Instant now) const {
  if (zone.empty() || HasDetour(id)) return false;
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  return it != stores_.end() && it->second.zone == zone && now >= it->second.avoided_until;
}

void Locator::AvoidForReads(StoreId id, env::Instant now) {
  MutexLock lock(mutex_);
  if (auto it = stores_.find(id); it != stores_.end())
    it->second.avoided_until = now + std::chrono::seconds(10);
}

void Locator::MaybeRefreshZones(env::Instant now) {
  {
    MutexLock lock(mutex_);
    if (!zones_loaded_at_.has_value()) zones_loaded_at_ = now;
    if (now < *zones_loaded_at_ + std::chrono::seconds(30)) return;
    zones_loaded_at_ = now;
  }
  LoadStore(
      StoreId(), [](const auto&) {}, std::make_shared<std::atomic<bool>>(true));
}

void Locator::ForgetStore(StoreId id) {
  MutexLock lock(mutex_);
  if (auto it = stores_.find(id); it != stores_.end()) it->second.is_suspect = true;
}

}  // namespace flotilla::client
