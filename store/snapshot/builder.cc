#include "store/snapshot/builder.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_format.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::store {
namespace {

constexpr size_t kMaxWaitingRegions = 1024;
constexpr env::Duration kCollectInterval = std::chrono::seconds(10);
constexpr env::Duration kRetryInterval = std::chrono::seconds(1);
// A region whose snapshot did not fit on the disk gets this long to be split.
constexpr env::Duration kSplitInterval = std::chrono::seconds(3);
// With less free space, a region is not split to fit, because it would need too many parts.
constexpr uint64_t kMinPart = kMiB;
// Marks a region whose snapshot is queued or being built.
constexpr env::Instant kUnderWay = env::Instant::max();

}  // namespace

struct SnapshotBuilder::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : seconds(registry->AddHistogram("flotilla_snapshot_build_seconds",
                                       "Time to create a region snapshot",
                                       metrics::LatencyBounds())),
        bytes(registry->AddCounter("flotilla_snapshot_built_bytes_total",
                                   "Bytes of region snapshots created")),
        failures(registry->AddCounter("flotilla_snapshot_build_failures_total",
                                      "Region snapshots that could not be created")) {}
  metrics::Histogram& seconds;
  metrics::Counter& bytes;
  metrics::Counter& failures;
};

SnapshotBuilder::SnapshotBuilder(engine::KvEngine* engine, SnapshotRegistry* registry,
                                 const env::Clock* clock, metrics::Registry* metrics,
                                 RegionReader reader, OnTooLarge on_too_large)
    : engine_(engine),
      registry_(registry),
      clock_(clock),
      metrics_(std::make_unique<Metrics>(metrics)),
      reader_(std::move(reader)),
      on_too_large_(std::move(on_too_large)),
      inbox_(kMaxWaitingRegions),
      next_collection_(clock->Now() + kCollectInterval) {}

SnapshotBuilder::~SnapshotBuilder() = default;

absl::StatusOr<StoredSnapshotPtr> SnapshotBuilder::Request(RegionId region_id, Index min_index) {
  StoredSnapshotPtr found = registry_->FindNewest(SnapshotKind::kBuilt, region_id, min_index);
  if (found != nullptr) return found;
  {
    MutexLock lock(mutex_);
    const auto [it, added] = pending_.try_emplace(region_id, kUnderWay);
    if (!added) {
      if (clock_->Now() < it->second) {
        return absl::UnavailableError(
            absl::StrFormat("a snapshot of region %d is being made", region_id.value()));
      }
      it->second = kUnderWay;
    }
  }
  if (!inbox_.TryPush(RegionId(region_id))) {
    MutexLock lock(mutex_);
    pending_.erase(region_id);
    return absl::UnavailableError(
        absl::StrFormat("region %d: %d regions wait for a snapshot already", region_id.value(),
                        kMaxWaitingRegions));
  }
  return absl::UnavailableError(
      absl::StrFormat("a snapshot of region %d will be made", region_id.value()));
}

bool SnapshotBuilder::RunOnce() {
  const env::Instant now = clock_->Now();
  if (now >= next_collection_) {
    registry_->CollectGarbage();
    next_collection_ = now + kCollectInterval;
  }
  if (waiting_.empty()) {
    inbox_.TakeAll(taken_);
    waiting_.assign(taken_.begin(), taken_.end());
    taken_.clear();
  }
  if (waiting_.empty()) return false;
  const RegionId region_id = waiting_.front();
  waiting_.pop_front();
  const auto built = Build(region_id);
  const std::chrono::duration<double> seconds = clock_->Now() - now;
  MutexLock lock(mutex_);
  if (built.ok()) {
    metrics_->seconds.Observe(seconds.count());
    metrics_->bytes.Increment(static_cast<double>((*built)->manifest.TotalBytes()));
    LOG_INFO("snapshot {}: created, {} bytes in {:.3f} s", ToString((*built)->manifest.id),
             (*built)->manifest.TotalBytes(), seconds.count());
    pending_.erase(region_id);
    return true;
  }
  // Other snapshots must leave the full disk first: waiting for them is not a failure.
  if (!absl::IsUnavailable(built.status())) {
    metrics_->failures.Increment();
    LOG_WARN("region {}: could not create a snapshot: {}", region_id, built.status().ToString());
  }
  pending_[region_id] =
      clock_->Now() + (absl::IsResourceExhausted(built.status()) ? kSplitInterval : kRetryInterval);
  return true;
}

absl::StatusOr<StoredSnapshotPtr> SnapshotBuilder::Build(RegionId region_id) {
  // One view for metadata and data: what is exported is the state at one applied position.
  const std::shared_ptr<const engine::Snapshot> view = engine_->NewSnapshot();
  ASSIGN_OR_RETURN(const RegionInView region, reader_(*view, region_id));
  const SnapshotId id{region_id, region.applied};
  // The requested index is beyond the applied one: use the snapshot that exists.
  if (StoredSnapshotPtr same = registry_->Find(SnapshotKind::kBuilt, id)) return same;

  // What was sent or replaced may hold the room that this one needs.
  registry_->CollectGarbage();
  // All that is in memory might be this region's.
  const uint64_t about = engine_->ApproximateBytes(region.range) + engine_->UnflushedBytes();
  ASSIGN_OR_RETURN(const auto draft, registry_->Begin(SnapshotKind::kBuilt, id, about));
  const absl::StatusOr<SnapshotManifest> manifest = Export(*view, id, region, *draft);
  const bool is_too_large = absl::IsResourceExhausted(manifest.status());
  if (is_too_large && draft->max_bytes() >= kMinPart && on_too_large_ != nullptr) {
    on_too_large_(region_id);
  }
  RETURN_IF_ERROR(manifest.status());
  ASSIGN_OR_RETURN(StoredSnapshotPtr snapshot, draft->Commit(*manifest));
  registry_->RemoveBefore(SnapshotKind::kBuilt, region_id, id.position.index);
  return snapshot;
}

absl::StatusOr<SnapshotManifest> SnapshotBuilder::Export(const engine::Snapshot& view,
                                                         const SnapshotId& id,
                                                         const RegionInView& region,
                                                         const SnapshotRegistry::Draft& draft) {
  SnapshotManifest manifest{.id = id, .range = region.range, .state = region.state, .files = {}};
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    SnapshotFile file{.cf = cf, .size_bytes = 0, .key_count = 0, .checksum = 0};
    const std::string path = draft.dir() + "/" + FileName(file);
    const uint64_t max = draft.max_bytes() - manifest.TotalBytes();
    ASSIGN_OR_RETURN(const engine::TableFile table,
                     engine_->ExportRange(view, cf, region.range, path, max));
    if (table.key_count == 0) continue;
    file.size_bytes = table.size_bytes;
    file.key_count = table.key_count;
    file.checksum = table.checksum;
    manifest.files.push_back(file);
  }
  return manifest;
}

}  // namespace flotilla::store
