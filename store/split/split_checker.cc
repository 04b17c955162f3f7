#include "store/split/split_checker.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/txn/records.h"

namespace flotilla::store {
namespace {

std::pair<uint64_t, uint64_t> OrderOfEpoch(const RegionView& view) {
  return {view.region.version(), view.region.meta().region_epoch().conf_ver()};
}

}  // namespace

RegionMeasurer::RegionMeasurer(RegionSnapshot snapshot, const KeyGroups* groups,
                               const SplitLimits& limits, bool force)
    : snapshot_(std::move(snapshot)), groups_(groups), limits_(limits), force_(force) {}

absl::Status RegionMeasurer::Step(engine::Budget& budget) {
  if (phase_ == Phase::kNew) {
    phase_ = Phase::kMeasuring;
    RETURN_IF_ERROR(Rewind());
  }
  if (phase_ == Phase::kMeasuring) {
    RETURN_IF_ERROR(Measure(budget));
    if (!force_ || !measure_.split_keys.empty()) return absl::OkStatus();
    phase_ = Phase::kFindingMiddle;
    RETURN_IF_ERROR(Rewind());
  }
  return FindMiddle(budget);
}

absl::Status RegionMeasurer::Rewind() {
  families_.clear();
  key_.clear();
  piece_ = {};
  engine::Budget unlimited;
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    Family& family = families_.emplace_back(Family{snapshot_.Records(cf, {})});
    ASSIGN_OR_RETURN(family.record, family.cursor.Next(unlimited));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RegionMeasurer::NextKey(engine::Budget& budget) {
  RETURN_IF_ERROR(budget.Check());
  const engine::Cursor::Record* first = nullptr;
  for (const Family& family : families_) {
    if (family.record == nullptr) continue;
    if (first == nullptr || family.record->key < first->key) first = family.record;
  }
  if (first == nullptr) return false;
  const KeyCodec& codec = groups_->codec();
  previous_key_.swap(key_);
  key_ = codec.KeyOfRecord(first->key);
  of_key_ = {};
  of_key_.live_keys = IsLive() ? 1 : 0;
  // The cursors do not pause within a key.
  engine::Budget unlimited;
  for (auto& [cursor, record] : families_) {
    uint64_t records = 0;
    for (; record != nullptr && codec.KeyOfRecord(record->key) == key_; ++records) {
      of_key_.bytes += record->key.size() + record->value.size();
      ASSIGN_OR_RETURN(record, cursor.Next(unlimited));
    }
    of_key_.keys = std::max(of_key_.keys, records);
  }
  budget.Spend(of_key_.keys, of_key_.bytes);
  return true;
}

bool RegionMeasurer::IsLive() const {
  const auto own_record = [this](engine::ColumnFamily cf) {
    const engine::Cursor::Record* const record = families_[static_cast<size_t>(cf)].record;
    return record != nullptr && record->key == key_ ? record : nullptr;
  };
  // Only a raw value, and the newest commit record, are stored under the key without a suffix.
  if (own_record(engine::ColumnFamily::kDefault) != nullptr) return true;
  const engine::Cursor::Record* const newest = own_record(engine::ColumnFamily::kWrite);
  txn::CommitRecord record;
  if (newest == nullptr || !txn::ParseRecord(key_, newest->value, record).ok()) return false;
  return record.kind == txn::Kind::kLock ? record.data_is_put : record.kind == txn::Kind::kPut;
}

std::string RegionMeasurer::Boundary() const {
  if (previous_key_.empty()) return "";
  std::string boundary = groups_->BoundaryBefore(key_);
  return boundary > previous_key_ ? boundary : "";
}

absl::Status RegionMeasurer::Measure(engine::Budget& budget) {
  while (true) {
    ASSIGN_OR_RETURN(const bool has_key, NextKey(budget));
    if (!has_key) break;
    if (piece_.bytes >= *limits_.region_bytes || piece_.keys >= *limits_.region_keys) {
      if (std::string boundary = Boundary(); !boundary.empty()) {
        measure_.split_keys.push_back(std::move(boundary));
        piece_ = {};
      }
    }
    for (RegionMeasure* sum : {&measure_, &piece_}) {
      sum->bytes += of_key_.bytes;
      sum->keys += of_key_.keys;
      sum->live_keys += of_key_.live_keys;
    }
  }
  const bool large = static_cast<double>(measure_.bytes) >
                         SplitLimits::kSlack * static_cast<double>(*limits_.region_bytes) ||
                     static_cast<double>(measure_.keys) >
                         SplitLimits::kSlack * static_cast<double>(*limits_.region_keys);
  if (!large) {
    measure_.split_keys.clear();
  } else if (measure_.split_keys.size() > 1 && piece_.bytes < *limits_.region_bytes / 2 &&
             piece_.keys < *limits_.region_keys / 2) {
    // The last piece would be a small one: it stays with its neighbour.
    measure_.split_keys.pop_back();
  }
  return absl::OkStatus();
}

absl::Status RegionMeasurer::FindMiddle(engine::Budget& budget) {
  while (true) {
    ASSIGN_OR_RETURN(const bool has_key, NextKey(budget));
    if (!has_key) return absl::OkStatus();
    // If no boundary follows the middle, the last one before it is the result.
    if (std::string boundary = Boundary(); !boundary.empty()) {
      measure_.split_keys = {std::move(boundary)};
      if (piece_.bytes >= measure_.bytes / 2) return absl::OkStatus();
    }
    piece_.bytes += of_key_.bytes;
  }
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

SplitChecker::SplitChecker(const engine::KvEngine* engine, const Background& background,
                           const KeyGroups* groups, RegionSplitter* splitter,
                           const SplitLimits& limits)
    : PacedStage("split-check", background,
                 {kMinBytesPerSecond, kMaxBytesPerSecond, kRecordCost, {4096, 1 << 20}}),
      engine_(engine),
      groups_(groups),
      splitter_(splitter),
      limits_(limits),
      under_way_(std::make_shared<UnderWay>(this)),
      inbox_(kMaxWaiting) {}

SplitChecker::~SplitChecker() { under_way_->Stop(); }

void SplitChecker::Check(RegionViewPtr view, bool force) {
  if (!inbox_.TryPush({std::move(view), force}))
    LOG_WARN("split checker: queue full, skipped a region");
  Wake();
}

void SplitChecker::TakeRequests() {
  std::vector<Request> taken;
  inbox_.TakeAll(taken);
  for (Request& request : taken) {
    const auto [at, is_new] = waiting_.try_emplace(request.view->region.id());
    if (is_new) order_.push_back(at->first);
    Request& kept = at->second;
    if (!is_new) {
      // A split needs the newest epoch. An order to split holds only for the range that it meant.
      if (OrderOfEpoch(*request.view) < OrderOfEpoch(*kept.view)) std::swap(request, kept);
      request.force |= kept.force && kept.view->region.version() == request.view->region.version();
    }
    kept = std::move(request);
  }
}

bool SplitChecker::BeginJob(env::Instant /*now*/) {
  for (; !order_.empty() && !measurer_.has_value(); order_.pop_front()) {
    running_ = std::move(waiting_.extract(order_.front()).mapped());
    written_ = running_.view->peer->traffic.bytes_written.load();
    // A region that was split or merged meanwhile is skipped. What came of it is looked at by its
    // own check (RegionPeer::OnApplied).
    absl::StatusOr<RegionSnapshot> snapshot = RegionSnapshot::OfReplica(engine_, running_.view);
    if (snapshot.ok()) measurer_.emplace(*std::move(snapshot), groups_, limits_, running_.force);
  }
  return measurer_.has_value();
}

absl::Status SplitChecker::Step(engine::Budget& budget) {
  RETURN_IF_ERROR(ReadPermit::ForReplica(running_.view).status());
  return measurer_->Step(budget);
}

void SplitChecker::EndJob(const absl::Status& status) {
  const Request request = std::move(running_);
  const RegionMeasure measure = measurer_->measure();
  measurer_.reset();
  if (!status.ok()) {
    CHECK(!absl::IsDataLoss(status)) << status.ToString();
    LOG_DEBUG("region {}: split check ended: {}", request.view->region.id(), status.ToString());
    return;
  }
  const Region& region = request.view->region;
  request.view->peer->approximate_bytes = measure.bytes;
  request.view->peer->approximate_keys = measure.keys;
  request.view->peer->live_share = measure.keys == 0 ? 1
                                                     : static_cast<double>(measure.live_keys) /
                                                           static_cast<double>(measure.keys);
  request.view->peer->written_when_measured = written_;
  request.view->peer->awaits_measurement = false;
  request.view->peer->traffic.mark.Set();
  std::vector<std::string> keys = measure.split_keys;
  if (keys.empty() || !under_way_->Begin(request)) return;
  if (keys.size() > kMaxNewRegions) keys.resize(kMaxNewRegions);
  LOG_INFO("region {}: {} bytes in {} keys, splitting at {} keys", region.id(), measure.bytes,
           measure.keys, keys.size());
  splitter_->Split(request.view, std::move(keys),
                   [id = region.id(), request,
                    under_way = under_way_](absl::StatusOr<std::vector<metapb::Region>> regions) {
                     // The keys were chosen before this store knew the keyspace's groups.
                     const bool repeat = errors::Is(regions.status(), errors::kSplitInsideGroup);
                     under_way->End(request, repeat);
                     if (regions.ok() || repeat) return;
                     LOG_WARN("region {}: split failed: {}", id, regions.status().ToString());
                   });
}

}  // namespace flotilla::store
