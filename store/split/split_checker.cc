#include "store/split/split_checker.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"

namespace flotilla::store {
namespace {

// What the records of one key take in all column families.
struct KeyWeight {
  uint64_t bytes = 0;
  uint64_t versions = 0;
};

// Calls `visit(key, weight)` once for each key of `range` in order, until it returns false.
template <typename Visit>
absl::Status VisitKeys(const engine::KvEngine& engine, const KeyCodec& codec, const KeyRange& range,
                       Visit visit) {
  std::vector<std::unique_ptr<engine::Iterator>> families;
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    auto family =
        engine.NewIterator(cf, {.snapshot = nullptr, .bounds = range, .fill_cache = false});
    family->SeekToFirst();
    RETURN_IF_ERROR(family->status());
    if (family->Valid()) families.push_back(std::move(family));
  }
  std::string key;
  while (!families.empty()) {
    key =
        codec.KeyOfRecord((*std::ranges::min_element(families, {}, &engine::Iterator::key))->key());
    KeyWeight weight;
    for (auto& family : families) {
      uint64_t records = 0;
      for (; family->Valid() && codec.KeyOfRecord(family->key()) == key; family->Next()) {
        weight.bytes += family->key().size() + family->value().size();
        ++records;
      }
      weight.versions = std::max(weight.versions, records);
      if (family->Valid()) continue;
      RETURN_IF_ERROR(family->status());
      family.reset();
    }
    std::erase(families, nullptr);
    if (!visit(key, weight)) break;
  }
  return absl::OkStatus();
}

// The split key that separates two neighbours; empty: they are of one group, or `previous` is none.
std::string BoundaryBetween(const KeyGroups& groups, const std::string& previous,
                            const std::string& key) {
  if (previous.empty()) return "";
  std::string boundary = groups.BoundaryBefore(key);
  return boundary > previous ? boundary : "";
}

}  // namespace

absl::StatusOr<RegionMeasure> MeasureRegion(const engine::KvEngine& engine, const KeyGroups& groups,
                                            const KeyRange& range, const SplitLimits& limits) {
  RegionMeasure measure;
  uint64_t piece_bytes = 0;
  uint64_t piece_keys = 0;
  std::string previous;
  RETURN_IF_ERROR(
      VisitKeys(engine, groups.codec(), range, [&](const std::string& key, KeyWeight weight) {
        if (piece_bytes >= limits.region_bytes || piece_keys >= limits.region_keys) {
          if (std::string boundary = BoundaryBetween(groups, previous, key); !boundary.empty()) {
            measure.split_keys.push_back(std::move(boundary));
            piece_bytes = piece_keys = 0;
          }
        }
        previous = key;
        measure.bytes += weight.bytes;
        piece_bytes += weight.bytes;
        measure.keys += weight.versions;
        piece_keys += weight.versions;
        return true;
      }));
  const bool large = static_cast<double>(measure.bytes) >
                         SplitLimits::kSlack * static_cast<double>(limits.region_bytes) ||
                     static_cast<double>(measure.keys) >
                         SplitLimits::kSlack * static_cast<double>(limits.region_keys);
  if (!large) {
    measure.split_keys.clear();
  } else if (measure.split_keys.size() > 1 && piece_bytes < limits.region_bytes / 2 &&
             piece_keys < limits.region_keys / 2) {
    // The last piece would be a small one: it stays with its neighbour.
    measure.split_keys.pop_back();
  }
  return measure;
}

absl::StatusOr<std::string> MiddleKey(const engine::KvEngine& engine, const KeyGroups& groups,
                                      const KeyRange& range) {
  ASSIGN_OR_RETURN(const RegionMeasure total, MeasureRegion(engine, groups, range, {}));
  std::string middle;
  std::string previous;
  uint64_t before = 0;
  RETURN_IF_ERROR(
      VisitKeys(engine, groups.codec(), range, [&](const std::string& key, KeyWeight weight) {
        // If no boundary follows the middle, the last one before it is the result.
        std::string boundary = BoundaryBetween(groups, previous, key);
        const bool is_found = !boundary.empty() && before >= total.bytes / 2;
        if (!boundary.empty()) middle = std::move(boundary);
        before += weight.bytes;
        previous = key;
        return !is_found;
      }));
  return middle;
}

class SplitChecker::UnderWay {
 public:
  explicit UnderWay(SplitChecker* checker) : checker_(checker) {}

  // False when the region is being split; then `request` comes back when that is over.
  bool Begin(const Request& request) {
    MutexLock lock(mutex_);
    const auto [at, is_new] = regions_.try_emplace(request.view->region.id());
    if (!is_new) at->second = request;
    return is_new;
  }
  // `repeat`: `request` comes back, unless another one waits.
  void End(const Request& request, bool repeat) {
    MutexLock lock(mutex_);
    const auto at = regions_.find(request.view->region.id());
    if (checker_ != nullptr && (repeat || at->second.has_value())) {
      const Request& later = at->second.has_value() ? *at->second : request;
      checker_->Check(later.view, later.force);
    }
    regions_.erase(at);
  }
  void Stop() {
    MutexLock lock(mutex_);
    checker_ = nullptr;
  }

 private:
  Mutex mutex_;
  SplitChecker* checker_ ABSL_GUARDED_BY(mutex_);
  std::map<RegionId, std::optional<Request>> regions_ ABSL_GUARDED_BY(mutex_);
};

SplitChecker::SplitChecker(const engine::KvEngine* engine, const KeyGroups* groups,
                           RegionSplitter* splitter, const SplitLimits& limits)
    : engine_(engine),
      groups_(groups),
      splitter_(splitter),
      limits_(limits),
      under_way_(std::make_shared<UnderWay>(this)),
      inbox_(kMaxWaiting) {}

SplitChecker::~SplitChecker() { under_way_->Stop(); }

void SplitChecker::Check(RegionViewPtr view, bool force) {
  if (!inbox_.TryPush({std::move(view), force}))
    LOG_WARN("split checker: queue full, skipped a region");
}

bool SplitChecker::RunOnce() {
  if (next_ == waiting_.size()) {
    waiting_.clear();
    next_ = 0;
    inbox_.TakeAll(waiting_);
  }
  if (next_ == waiting_.size()) return false;
  Run(waiting_[next_++]);
  return true;
}

void SplitChecker::Run(const Request& request) {
  const Region& region = request.view->region;
  // Split or merged meanwhile: the range is not the region's any more, and a split of it would be
  // refused. What came of it is looked at by its own check (RegionPeer::OnApplied).
  if (request.view->peer->applied_version.load() != region.version()) return;
  const auto measure = MeasureRegion(*engine_, *groups_, region.range(), limits_);
  CHECK_OK(measure.status());
  request.view->peer->approximate_bytes = measure->bytes;
  request.view->peer->approximate_keys = measure->keys;
  std::vector<std::string> keys = measure->split_keys;
  if (keys.empty() && request.force) {
    auto middle = MiddleKey(*engine_, *groups_, region.range());
    CHECK_OK(middle.status());
    if (!middle->empty()) keys.push_back(*std::move(middle));
  }
  if (keys.empty() || !under_way_->Begin(request)) return;
  if (keys.size() > kMaxNewRegions) keys.resize(kMaxNewRegions);
  LOG_INFO("region {}: {} bytes in {} keys, splitting at {} keys", region.id(), measure->bytes,
           measure->keys, keys.size());
  splitter_->Split(request.view, std::move(keys),
                   [id = region.id(), request,
                    under_way = under_way_](absl::StatusOr<std::vector<metapb::Region>> regions) {
                     // The keys were chosen before this store knew the keyspace's groups.
                     const bool repeat = KeyGroups::IsInsideGroup(regions.status());
                     under_way->End(request, repeat);
                     if (regions.ok() || repeat) return;
                     LOG_WARN("region {}: split failed: {}", id, regions.status().ToString());
                   });
}

}  // namespace flotilla::store
