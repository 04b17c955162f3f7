#include "pd/cluster/cluster.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"

namespace flotilla::pd {
namespace {

// A part that takes longer to report has no leader, and the old route would only hide that.
constexpr env::Duration kSplitMemory = std::chrono::seconds(10);
constexpr size_t kMaxRememberedSplits = 1024;

Labels LabelsOf(const StoreInfo& store) {
  Labels labels;
  for (const metapb::StoreLabel& label : store.meta.labels()) labels[label.key()] = label.value();
  for (const auto& [name, value] : store.settings.labels) labels[name] = value;
  absl::erase_if(labels, [](const auto& label) { return label.second.empty(); });
  return labels;
}

// Traffic and growth can only keep a region from being merged or moved.
bool IsNews(const RegionInfo& before, const RegionInfo& after) {
  const auto lags = [](const RegionInfo& region) {
    return !region.down_peers.empty() || !region.pending_peers.empty();
  };
  // Quarantines, fences and histories are fields that the public protocol does not know.
  return lags(before) || lags(after) || before.leader.id() != after.leader.id() ||
         after.approximate_bytes < before.approximate_bytes ||
         after.approximate_keys < before.approximate_keys ||
         before.meta.SerializeAsString() != after.meta.SerializeAsString();
}

// A new leader estimates its region's bytes, but knows the keys only once it has measured them.
RegionPtr WithKnownKeys(const RegionPtr& report, const RegionPtr& before) {
  if (report->approximate_keys > 0 || report->approximate_bytes == 0 || before == nullptr ||
      before->approximate_keys == 0 || before->version() != report->version()) {
    return report;
  }
  auto completed = std::make_shared<RegionInfo>(*report);
  completed->approximate_keys = before->approximate_keys;
  return completed;
}

}  // namespace

absl::Status Cluster::CheckAddress(const metapb::Store& meta) const {
  MutexLock lock(mutex_);
  const auto it = stores_.find(StoreId(meta.id()));
  if (it == stores_.end() || it->second.meta.address() == meta.address()) return absl::OkStatus();
  const env::Duration silent = it->second.SilentFor(clock_->Now());
  if (silent >= kStoreDisconnectedAfter) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat(
      "store ", meta.id(), " sent a heartbeat from ", it->second.meta.address(), " ",
      std::chrono::duration_cast<std::chrono::seconds>(silent).count(),
      " s ago. It may use the address ", meta.address(), " only after ",
      std::chrono::duration_cast<std::chrono::seconds>(kStoreDisconnectedAfter).count(),
      " s without heartbeats, because two processes must never run with copies of one data "
      "directory"));
}

bool Cluster::MayTakeAddress(const metapb::Store& meta) const {
  MutexLock lock(mutex_);
  const auto known = stores_.find(StoreId(meta.id()));
  if (known == stores_.end() || known->second.meta.address() == meta.address()) return false;
  return std::ranges::all_of(stores_, [&, now = clock_->Now()](const auto& other) {
    return other.second.meta.address() != meta.address() || other.second.IsDisconnected(now);
  });
}

void Cluster::PutStore(const metapb::Store& meta) {
  MutexLock lock(mutex_);
  const auto [it, added] = stores_.try_emplace(StoreId(meta.id()));
  it->second.meta = meta;
  it->second.labels = LabelsOf(it->second);
  news_.has_changed_stores = true;
  if (!added) return;
  it->second.known_since = clock_->Now();
  it->second.down_after = store_down_after_;
}

void Cluster::PutSettings(StoreId id, StoreSettings settings) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  CHECK(it != stores_.end()) << "store " << id.value() << " is not known";
  it->second.settings = std::move(settings);
  it->second.labels = LabelsOf(it->second);
  news_.has_changed_stores = true;
}

void Cluster::SetStoreDownAfter(env::Duration down_after) {
  MutexLock lock(mutex_);
  store_down_after_ = down_after;
  for (auto& [id, store] : stores_) store.down_after = down_after;
}

std::optional<StoreInfo> Cluster::GetStore(StoreId id) const {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  if (it == stores_.end()) return std::nullopt;
  return it->second;
}

std::vector<StoreInfo> Cluster::Stores() const {
  MutexLock lock(mutex_);
  std::vector<StoreInfo> all;
  all.reserve(stores_.size());
  for (const auto& [id, store] : stores_) all.push_back(store);
  return all;
}

absl::Status Cluster::OnStoreHeartbeat(const pdpb::StoreStats& stats) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(StoreId(stats.store_id()));
  if (it == stores_.end()) {
    return absl::NotFoundError(absl::StrCat("invalid store ID ", stats.store_id(), ", not found"));
  }
  it->second.stats = stats;
  const StoreRegions& regions = regions_.On(it->first);
  it->second.measured =
      std::exchange(it->second.reported, {regions.gained - regions.arriving, regions.given});
  it->second.last_heartbeat = clock_->Now();
  it->second.last_heartbeat_wall_ms = clock_->WallMillis();
  return absl::OkStatus();
}

void Cluster::OnPing(StoreId id) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  if (it != stores_.end()) it->second.last_ping = clock_->Now();
}

std::vector<uint64_t> Cluster::OnSymptoms(const liveness::v1::PingRequest& ping) {
  MutexLock lock(mutex_);
  if (!stores_.contains(StoreId(ping.store_id()))) return {};
  health_.OnPing(ping);
  for (const uint64_t id : ping.reached_stores()) {
    const auto it = stores_.find(StoreId(id));
    if (it != stores_.end()) it->second.reached_by_peer = clock_->Now();
  }
  return health_.missed_stores();
}

void Cluster::JudgeHealth(std::vector<HealthFinding> of_members) {
  MutexLock lock(mutex_);
  health_.Judge(stores_, clock_->Now(), std::move(of_members));
}

liveness::v1::HealthReport Cluster::Health() const {
  MutexLock lock(mutex_);
  return health_.report();
}

void Cluster::OnPurged(StoreId id, uint64_t version) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  if (it != stores_.end()) it->second.purged_version = version;
}

void Cluster::OnSafeTs(StoreId id, uint64_t safe_ts) {
  MutexLock lock(mutex_);
  const auto it = stores_.find(id);
  if (it != stores_.end() && safe_ts != 0) it->second.safe_ts = safe_ts;
}

absl::StatusOr<Cluster::RegionUpdate> Cluster::PutRegion(const RegionPtr& region) {
  const RegionId id = region->id();
  MutexLock lock(mutex_);
  const RegionPtr before = regions_.Find(id);
  const RegionPtr after = WithKnownKeys(region, before);
  absl::StatusOr<RegionTree::PutOutcome> outcome = regions_.Put(after, clock_->Now());
  if (!outcome.ok()) return outcome.status();
  if (before == nullptr || IsNews(*before, *after)) AddToNews(*after);
  if (outcome->meta_changed) unsaved_.insert(id);
  for (RegionPtr& old : outcome->split) split_.emplace_back(std::move(old), clock_->Now());
  while (split_.size() > kMaxRememberedSplits) split_.pop_front();
  for (const RegionId removed : outcome->removed) {
    unsaved_.erase(removed);
    undeleted_.insert(removed);
    news_.regions.insert(removed);
  }
  undeleted_.erase(id);
  RegionUpdate update;
  update.must_save = unsaved_.contains(id) || !undeleted_.empty();
  update.removed = std::move(outcome->removed);
  update.to_delete.assign(undeleted_.begin(), undeleted_.end());
  undeleted_.clear();
  return update;
}

// A neighbour may be able to merge with it now.
void Cluster::AddToNews(const RegionInfo& region) {
  news_.regions.insert(region.id());
  for (const RegionPtr& neighbour :
       {regions_.FindPrevious(region.start()),
        region.end().empty() ? nullptr : regions_.FindByKey(region.end())}) {
    if (neighbour != nullptr) news_.regions.insert(neighbour->id());
  }
}

Cluster::News Cluster::TakeNews() {
  MutexLock lock(mutex_);
  return std::exchange(news_, {});
}

std::vector<RegionPtr> Cluster::Unsaved(size_t limit) const {
  std::vector<RegionPtr> unsaved;
  MutexLock lock(mutex_);
  for (auto id = unsaved_.begin(); id != unsaved_.end() && unsaved.size() < limit; ++id) {
    if (RegionPtr region = regions_.Find(*id)) unsaved.push_back(std::move(region));
  }
  return unsaved;
}

void Cluster::OnNotDeleted(const std::vector<RegionId>& regions) {
  MutexLock lock(mutex_);
  for (const RegionId id : regions) {
    // It may have reported again, and been stored.
    if (regions_.Find(id) == nullptr) undeleted_.insert(id);
  }
}

void Cluster::LoadRegion(RegionPtr region) {
  MutexLock lock(mutex_);
  const absl::Status status = regions_.Put(std::move(region), clock_->Now()).status();
  if (!status.ok()) LOG_INFO("PD leader: skipped a stored region: {}", status.ToString());
}

void Cluster::OnRegionSaved(const metapb::Region& saved, const std::vector<RegionId>& deleted) {
  MutexLock lock(mutex_);
  for (const RegionId id : deleted) {
    // It reported again, and may have been stored before it was deleted.
    if (regions_.Find(id) != nullptr) unsaved_.insert(id);
  }
  const RegionPtr region = regions_.Find(RegionId(saved.id()));
  // A newer report may have come in while this one was being saved.
  if (region != nullptr && (region->version() != saved.region_epoch().version() ||
                            region->conf_ver() != saved.region_epoch().conf_ver())) {
    return;
  }
  unsaved_.erase(RegionId(saved.id()));
  // Another region has replaced it meanwhile: it was stored after it had been deleted.
  if (region == nullptr) undeleted_.insert(RegionId(saved.id()));
}

RegionPtr Cluster::GetRegion(RegionId id) const {
  MutexLock lock(mutex_);
  return regions_.Find(id);
}

RegionPtr Cluster::GetRegionByKey(std::string_view key) const {
  MutexLock lock(mutex_);
  return regions_.FindByKey(key);
}

RegionPtr Cluster::GetPreviousRegion(std::string_view key) const {
  MutexLock lock(mutex_);
  return regions_.FindPrevious(key);
}

std::vector<RegionPtr> Cluster::ScanRegions(const KeyRange& range, size_t limit) const {
  MutexLock lock(mutex_);
  return regions_.Scan(range, limit);
}

RegionPtr Cluster::BeforeSplit(std::string_view key) const {
  const env::Instant oldest = clock_->Now() - kSplitMemory;
  for (auto it = split_.rbegin(); it != split_.rend() && it->second > oldest; ++it) {
    const RegionPtr& old = it->first;
    if (key != old->start() && !old->CanSplitAt(key)) continue;
    for (const std::string& border : {old->start(), old->end()}) {
      const RegionPtr region = regions_.FindByKey(border);
      if (region != nullptr && region->CanSplitAt(border)) return nullptr;
    }
    return old;
  }
  return nullptr;
}

std::vector<RegionPtr> Cluster::ScanRoutes(const KeyRange& range, size_t limit) const {
  MutexLock lock(mutex_);
  std::vector<RegionPtr> found;
  const auto is_complete = [&] {
    if (found.empty()) return false;
    const std::string& end = found.back()->end();
    return found.size() == limit || end.empty() || (!range.end.empty() && end >= range.end);
  };
  const auto covered = [&]() -> const std::string& {
    return found.empty() ? range.start : found.back()->end();
  };
  while (!is_complete()) {
    const size_t room = limit == 0 ? 0 : limit - found.size();
    RegionPtr old;
    for (RegionPtr& region : regions_.Scan({covered(), range.end}, room)) {
      if (region->start() > covered() && (old = BeforeSplit(covered())) != nullptr) break;
      found.push_back(std::move(region));
    }
    if (old == nullptr && !is_complete()) old = BeforeSplit(covered());
    if (old == nullptr) break;
    while (!found.empty() && found.back()->end() > old->start()) found.pop_back();
    found.push_back(std::move(old));
  }
  return found;
}

std::vector<RegionId> Cluster::LaggingOn(StoreId store) const {
  MutexLock lock(mutex_);
  const StoreRegions& regions = regions_.On(store);
  return {regions.lagging.begin(), regions.lagging.end()};
}

size_t Cluster::region_count() const {
  MutexLock lock(mutex_);
  return regions_.size();
}

int Cluster::LeaderCount(StoreId store) const {
  MutexLock lock(mutex_);
  return regions_.LeaderCount(store);
}

int Cluster::PeerCount(StoreId store) const {
  MutexLock lock(mutex_);
  return regions_.PeerCount(store);
}

void Cluster::WithView(absl::FunctionRef<void(const ClusterView&)> look) const {
  MutexLock lock(mutex_);
  look(ClusterView{clock_->Now(), clock_->WallMillis(), stores_, regions_});
}

}  // namespace flotilla::pd
