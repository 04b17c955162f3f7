#include "store/gc/collector.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/format/raw_history.h"
#include "store/operation/collect.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {
namespace {

// A region up to this size is swept for any garbage.
constexpr uint64_t kCheapRegionBytes = 1 << 20;
constexpr uint64_t kSampledRecords = 32;
constexpr uint64_t kSampledBytes = 1 << 20;

bool MayHaveRawChanges(const KeyCodec& codec, const Region& region) {
  return region.history().was_switched || codec.MayHaveHistoryBit(region.range());
}

// The transactional keys of a region, and the raw keys that have or had history.
std::deque<KeyRange> PartsWithVersions(const KeyCodec& codec, const Region& region) {
  const KeyRange& range = region.range();
  const KeyRange raw = codec.RawPartOf(range);
  if (raw.IsEmpty()) return {range};
  std::deque<KeyRange> parts;
  if (range.start < raw.start) parts.push_back({range.start, raw.start});
  if (MayHaveRawChanges(codec, region)) {
    parts.push_back(region.history().was_switched ? raw : codec.HistoryPartOf(range));
  }
  if (raw.end != range.end) parts.push_back({raw.end, range.end});
  return parts;
}

// REQUIRES: `part` comes from SplitAtHolds.
txn::Timestamp PointOfPart(const GcPoint& point, const KeyRange& part) {
  return point.Of(GcKeyspaceOf(part.start));
}

// As txn::FindGarbage, for either kind of keys. Changes of raw keys are never written again, so it
// does not matter which keys are latched.
absl::StatusOr<txn::Garbage> FindAnyGarbage(const engine::KvEngine& engine, const KeyCodec& codec,
                                            const KeyRange& range, txn::Timestamp point,
                                            const std::vector<std::string>* latched,
                                            uint64_t max_bytes) {
  constexpr uint64_t kRecords = GarbageCollector::kPieceRecords;
  if (codec.RawPartOf(range).IsEmpty()) {
    return txn::FindGarbage(engine, range, point, kRecords, latched, max_bytes);
  }
  txn::Garbage garbage;
  engine::Cursor records(engine, engine::ColumnFamily::kWrite, {nullptr, range, false});
  engine::Budget budget(kRecords, max_bytes);
  const absl::Status status =
      engine::ForEach(records, budget, [&](const auto& record) -> absl::Status {
        ASSIGN_OR_RETURN(const RawChange change, ParseRawChange(record.key, record.value));
        if (change.timestamp > point) return absl::OkStatus();
        garbage.writes.operations.push_back(
            {engine::ColumnFamily::kWrite, std::string(record.key), std::nullopt});
        if (garbage.keys.empty()) garbage.keys.emplace_back(change.engine_key);
        return absl::OkStatus();
      });
  if (engine::IsPaused(status)) garbage.resume = records.ResumeKey();
  if (!status.ok() && !garbage.resume.has_value()) return status;
  return garbage;
}

// Only the first records that `writes` delete are sampled: reading all long values would cost more
// than GC itself.
uint64_t MeanDeletedBytes(const engine::KvEngine& engine, const txn::Writes& writes) {
  uint64_t records = 0;
  uint64_t bytes = 0;
  for (const txn::Writes::Operation& operation : writes.operations) {
    if (records == kSampledRecords || bytes >= kSampledBytes) break;
    if (operation.value.has_value()) continue;
    const auto value = engine.Get(operation.cf, operation.key,
                                  {.snapshot = nullptr, .bounds = {}, .fill_cache = false});
    ++records;
    bytes += operation.key.size() + (value.ok() && value->has_value() ? (*value)->size() : 0);
  }
  return bytes / std::max<uint64_t>(records, 1);
}

}  // namespace

struct GarbageCollector::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : records(registry->AddCounter(
            "flotilla_gc_collected_records_total",
            "Old versions, long values and rollback marks deleted in regions led by this store")),
        bytes(registry->AddCounter("flotilla_gc_collected_bytes_total",
                                   "Estimated bytes of the records deleted by garbage collection")),
        swept(registry->AddCounter("flotilla_gc_regions_swept_total",
                                   "Regions read by garbage collection")),
        failed(registry->AddCounter("flotilla_gc_sweeps_failed_total",
                                    "Sweeps of garbage collection that are retried, such as after "
                                    "a split or leader change")),
        waiting(registry->AddGauge("flotilla_gc_regions_waiting",
                                   "Regions led by this store that wait for garbage collection")) {}
  metrics::Counter& records;
  metrics::Counter& bytes;
  metrics::Counter& swept;
  metrics::Counter& failed;
  metrics::Gauge& waiting;
};

GarbageCollector::GarbageCollector(Parts parts)
    : PacedStage("gc", parts.background,
                 {.min_rate = kMinRecordsPerSecond,
                  .max_rate = kMaxRecordsPerSecond,
                  .record_cost = 1,
                  .step = {}}),
      parts_(std::move(parts)),
      metrics_(std::make_unique<Metrics>(parts_.background.metrics)) {}

GarbageCollector::~GarbageCollector() = default;

uint64_t GarbageCollector::regions_waiting() const {
  return static_cast<uint64_t>(metrics_->waiting.Value());
}

bool GarbageCollector::BeginJob(env::Instant now) {
  if (due_.empty()) BeginPass(now);
  if (due_.empty()) return false;
  RegionViewPtr view = std::move(due_.back());
  due_.pop_back();
  std::deque<KeyRange> ranges;
  for (const KeyRange& range : PartsWithVersions(*parts_.codec, view->region)) {
    for (KeyRange& part : SplitAtHolds(point_, range)) ranges.push_back(std::move(part));
  }
  sweep_.emplace(Sweep{.view = std::move(view), .ranges = std::move(ranges)});
  return true;
}

std::optional<env::Instant> GarbageCollector::next_search() const {
  if (parts_.safe_points->gc() > point_.highest()) return clock().Now();
  if (point_ == 0) return std::nullopt;
  return next_pass_;
}

void GarbageCollector::BeginPass(env::Instant now) {
  const GcPoint point = parts_.safe_points->gc_point();
  if (point == 0 || (point == point_ && now < next_pass_)) return;
  point_ = point;
  next_pass_ = now + kPassInterval;
  has_failed_ = false;
  flusher_.MaybeFlush(*parts_.engine, now);
  std::vector<std::pair<uint64_t, RegionViewPtr>> due;
  for (auto& [id, view] : leaders_.Take()) {
    if (view == nullptr || (!parts_.codec->MayHoldTxnKeys(view->region.range()) &&
                            !MayHaveRawChanges(*parts_.codec, view->region))) {
      known_.erase(id);
      continue;
    }
    Known& known = known_[id];
    const uint64_t generation = view->peer->generation.load();
    if (known.generation != generation || known.peer.lock() != view->peer)
      known = {.peer = view->peer, .generation = generation};
    known.written_before = std::exchange(known.written, view->peer->traffic.keys_written.load());
    if (known.point == 0 || known.garbage() > 0) leaders_.LookAgain(id);
    const uint64_t priority = Priority(*view, known, now);
    if (priority > 0) due.emplace_back(priority, std::move(view));
  }
  std::stable_sort(due.begin(), due.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (auto& [priority, view] : due) due_.push_back(std::move(view));
  metrics_->waiting.Set(static_cast<double>(due_.size()));
  if (due_.empty()) collected_ = point_.highest();
}

uint64_t GarbageCollector::Priority(const RegionView& view, const Known& known,
                                    env::Instant now) const {
  const uint64_t garbage = known.garbage();
  if (known.point == 0) return garbage + 1;
  if (known.point >= HighestIn(point_, view.region.range())) return 0;
  const bool is_worth = garbage >= view.peer->approximate_keys.load() / kWorthShare ||
                        view.peer->approximate_bytes.load() <= kCheapRegionBytes ||
                        now - known.swept_at >= kLongestPause;
  return is_worth ? garbage : 0;
}

absl::Status GarbageCollector::Step(engine::Budget& budget) {
  const RegionView& view = *sweep_->view;
  if (!view.IsLedHere()) return absl::AbortedError("the region has another leader");
  // A search seeks in two column families, and is repeated under latches. So it takes a snapshot of
  // its own, and needs only the permit.
  RETURN_IF_ERROR(ReadPermit::ForReplica(sweep_->view).status());
  if (sweep_->ranges.empty()) {
    if (std::exchange(sweep_->is_counting, true)) return absl::OkStatus();
    sweep_->ranges = PartsWithVersions(*parts_.codec, view.region);
    return engine::Paused();
  }
  budget.Spend(kPieceRecords, 0);
  // The two readings share no position: where a search resumes holds for its own safe point only.
  const txn::Timestamp point =
      sweep_->is_counting ? txn::kMaxTimestamp - 1 : PointOfPart(point_, sweep_->ranges.front());
  ASSIGN_OR_RETURN(txn::Garbage garbage,
                   FindAnyGarbage(*parts_.engine, *parts_.codec, sweep_->ranges.front(), point,
                                  nullptr, parts_.max_entry_bytes / 2));
  if (!sweep_->is_counting && !garbage.keys.empty()) {
    Propose(std::move(garbage));
    return engine::Paused();
  }
  sweep_->left += garbage.writes.operations.size();
  MoveOn(garbage.resume);
  // Enough for the next sweep: a busy region has the versions of a whole retention.
  if (sweep_->left > view.peer->approximate_keys.load() / kWorthShare + kPieceRecords) {
    sweep_->ranges.clear();
  }
  return engine::Paused();
}

void GarbageCollector::Propose(txn::Garbage candidates) {
  const auto outcome = std::make_shared<Outcome>();
  outcome->resume = std::move(candidates.resume);
  Decide decide = [outcome, keys = candidates.keys, engine = parts_.engine, codec = parts_.codec,
                   mean_bytes = MeanDeletedBytes(*parts_.engine, candidates.writes),
                   range = sweep_->ranges.front(), version = sweep_->view->region.version(),
                   point = point_,
                   max_bytes = parts_.max_entry_bytes / 2]() -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(
        txn::Garbage garbage,
        FindAnyGarbage(*engine, *codec, range, PointOfPart(point, range), &keys, max_bytes));
    // New records may have ended this search before the first one.
    if (garbage.resume.has_value() &&
        (!outcome->resume.has_value() || *garbage.resume < *outcome->resume)) {
      outcome->resume = std::move(garbage.resume);
    }
    if (garbage.writes.operations.empty()) return std::string();
    for (const auto& operation : garbage.writes.operations) {
      if (!operation.value.has_value()) ++outcome->records;
    }
    outcome->bytes = outcome->records * mean_bytes;
    return EncodeCollect(version, point, garbage.writes);
  };
  parts_.run_latched(sweep_->view, std::move(candidates.keys), std::move(decide),
                     Suspend([this, outcome] { OnProposed(*outcome); }));
}

void GarbageCollector::OnProposed(const Outcome& outcome) {
  sweep_->deleted += outcome.records;
  flusher_.OnDeleted(outcome.records);
  metrics_->records.Increment(static_cast<double>(outcome.records));
  metrics_->bytes.Increment(static_cast<double>(outcome.bytes));
  MoveOn(outcome.resume);
}

void GarbageCollector::MoveOn(const std::optional<std::string>& resume) {
  if (resume.has_value()) sweep_->ranges.front().start = *resume;
  if (!resume.has_value() || sweep_->ranges.front().IsEmpty()) sweep_->ranges.pop_front();
}

void GarbageCollector::EndJob(const absl::Status& status) {
  const RegionId id = sweep_->view->region.id();
  if (status.ok()) {
    Known& known = known_[id];
    known.point = HighestIn(point_, sweep_->view->region.range());
    known.written_at_sweep = known.written_before;
    known.left = sweep_->left;
    known.swept_at = clock().Now();
    metrics_->swept.Increment();
    LOG_DEBUG("region {}: garbage collection deleted {} records, at least {} more are too recent",
              id, sweep_->deleted, known.left);
  } else {
    has_failed_ = true;
    metrics_->failed.Increment();
    if (absl::IsDataLoss(status)) {
      LOG_WARN("region {}: garbage collection failed: {}", id, status.ToString());
    } else {
      LOG_DEBUG("region {}: garbage collection is retried: {}", id, status.ToString());
    }
  }
  // So that the region is measured, and merged if it has become small.
  if (sweep_->deleted > 0) {
    sweep_->view->peer->traffic.range_deleted = true;
    if (parts_.replicator != nullptr) parts_.replicator->NoteUse(id);
  }
  sweep_.reset();
  metrics_->waiting.Set(static_cast<double>(due_.size()));
  if (due_.empty() && !has_failed_) collected_ = point_.highest();
}

}  // namespace flotilla::store
