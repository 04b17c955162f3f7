#include "store/gc/garbage_collection.h"

#include <utility>

namespace flotilla::store {
namespace {

GcPoint JustBefore(const GcPoint& point) {
  const auto before = [](uint64_t timestamp) { return timestamp == 0 ? 0 : timestamp - 1; };
  GcPoint lower(before(point.highest()));
  for (const auto& [keyspace, timestamp] : point.held()) lower.Hold(keyspace, before(timestamp));
  return lower;
}

}  // namespace

GarbageCollection::GarbageCollection(const GarbageCollector::Parts& parts, SafePoints* safe_points,
                                     SnapshotReaders* readers, SafeTs safe_ts)
    : index_(parts.index),
      engine_(parts.engine),
      codec_(parts.codec),
      clock_(parts.background.clock),
      safe_points_(safe_points),
      readers_(readers),
      safe_ts_(std::move(safe_ts)),
      collector_(parts) {}

gc::v1::Report GarbageCollection::Report() {
  has_txn_data_ = has_txn_data_ || HasTxnData();
  gc::v1::Report report;
  report.set_has_txn_data(has_txn_data_);
  report.set_collected_point(collector_.collected() + 1);
  report.set_regions_waiting(collector_.regions_waiting());
  report.set_round_point(orders_.round_point());
  if (orders_.round_point() != 0) AddResolved(report);
  readers_->EndWindow();
  for (SnapshotReaders::Reader& reader : readers_->List()) {
    gc::v1::Reader& reported = *report.add_readers();
    reported.set_timestamp(reader.version);
    reported.set_idle_ms(static_cast<uint64_t>(env::Millis(clock_->Now() - reader.read_at)));
    if (reader.keyspace.has_value()) reported.set_keyspace_id(*reader.keyspace);
    reported.set_caller(std::move(reader.caller));
  }
  return report;
}

bool GarbageCollection::Follow(const gc::v1::Orders& orders) {
  // The collect point follows soon after the end of a round.
  const bool had_round = std::exchange(orders_, orders).round_point() != 0;
  readers_->SetTime(orders.now(), orders.wants_keyspaces());
  safe_points_->set_lock_grace_ms(orders.lock_grace_ms());
  safe_points_->RaiseTxn(JustBefore({orders.txn_safe_point(), orders.txn_holds()}));
  const bool is_behind = orders.collect_point() > collector_.collected() + 1;
  if (is_behind) {
    safe_points_->RaiseGc(JustBefore({orders.collect_point(), orders.collect_holds()}));
    collector_.Wake();
  }
  return had_round || orders.round_point() != 0 || is_behind;
}

bool GarbageCollection::HasTxnData() const {
  for (const auto cf : {engine::ColumnFamily::kWrite, engine::ColumnFamily::kLock}) {
    const auto it = engine_->NewIterator(cf);
    it->SeekToFirst();
    // A needless round of garbage collection does no harm, unlike one that never starts.
    if (it->Valid() || !it->status().ok()) return true;
  }
  return false;
}

void GarbageCollection::AddResolved(gc::v1::Report& report) const {
  size_t bytes = 0;
  gc::v1::Range* last = nullptr;
  for (const RegionViewPtr& view : index_->Overlapping({orders_.round_key(), ""})) {
    const KeyRange& range = view->region.range();
    // Any replica can answer for raw keys, so that raw regions without a leader hold nothing back.
    if (codec_->MayHoldTxnKeys(range) &&
        (!view->IsLedHere() || safe_ts_(*view) < orders_.round_point() - 1)) {
      continue;
    }
    if (last == nullptr || last->end_key() != range.start) {
      if (report.resolved_size() == kMaxRanges || bytes >= kMaxRangeBytes) return;
      last = report.add_resolved();
      last->set_start_key(range.start);
      bytes += range.start.size() + range.end.size();
    }
    last->set_end_key(range.end);
  }
}

}  // namespace flotilla::store
