#include "store/range/region_snapshot.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/errors/region_error.h"
#include "store/format/value_format.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

absl::Status RegionChanged(const RegionView& view) {
  return errors::EpochNotMatch(
      absl::StrCat("region ", view.region.id().value(), " is changing, ask PD"), {});
}

}  // namespace

absl::StatusOr<ReadPermit> ReadPermit::ForReplica(RegionViewPtr view) {
  const uint64_t generation = view->peer->generation.load();
  if (view->peer->applied_version.load() != view->region.version()) return RegionChanged(*view);
  return ReadPermit{std::move(view), generation};
}

absl::Status ReadPermit::CheckAfterRead() const {
  if (view->peer->generation.load() == generation) [[likely]]
    return absl::OkStatus();
  return RegionChanged(*view);
}

absl::StatusOr<const RawCursor::Row*> RawCursor::Next(engine::Budget& budget) {
  while (true) {
    ASSIGN_OR_RETURN(const engine::Cursor::Record* const record, records_.Next(budget));
    if (record == nullptr) return nullptr;
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(record->value));
    if (stored.ExpiredAt(now_ms_)) continue;
    row_ = {record->key, stored.value, stored.TtlSeconds(now_ms_), stored.expire_at_ms};
    return &row_;
  }
}

absl::StatusOr<RegionSnapshot> RegionSnapshot::Take(const engine::KvEngine* engine,
                                                    ReadPermit permit) {
  RegionSnapshot snapshot(engine, {}, nullptr);
  snapshot.data_ = permit.view->peer->gaps.TakeView(*engine, permit.generation);
  RETURN_IF_ERROR(permit.CheckAfterRead());
  snapshot.permit_ = std::move(permit);
  return snapshot;
}

absl::StatusOr<RegionSnapshot> RegionSnapshot::OfReplica(const engine::KvEngine* engine,
                                                         RegionViewPtr view) {
  ASSIGN_OR_RETURN(ReadPermit permit, ReadPermit::ForReplica(std::move(view)));
  return Take(engine, std::move(permit));
}

engine::Cursor RegionSnapshot::Records(engine::ColumnFamily cf, const KeyRange& range,
                                       const CursorOptions& options) const {
  return {*engine_,
          cf,
          {data_.snapshot.get(), Intersection(range, this->range()), options.fill_cache},
          options.reverse};
}

RawCursor RegionSnapshot::RawRows(const KeyRange& range, int64_t now_ms,
                                  const CursorOptions& options) const {
  return {Records(engine::ColumnFamily::kDefault, range, options), now_ms};
}

txn::Cursor RegionSnapshot::TxnRows(std::vector<KeyRange> ranges, const txn::ReadRules& rules,
                                    const CursorOptions& options) {
  for (KeyRange& one : ranges) one = Intersection(std::move(one), range());
  txn::Cursor::Options all{.snapshot = data_.snapshot.get(),
                           .reverse = options.reverse,
                           .fill_cache = options.fill_cache,
                           .expected_rows = options.expected_rows};
  if (data_.gaps != nullptr) all.gaps = *data_.gaps;
  if (permit_.view != nullptr) all.found_gaps = &found_gaps_;
  return {*engine_, std::move(ranges), rules, all};
}

std::unique_ptr<txn::KeyCursor> RegionSnapshot::TxnKeys(const KeyRange& range) const {
  engine::ReadOptions options{data_.snapshot.get(), Intersection(range, this->range()), false};
  return std::make_unique<txn::KeyCursor>(*engine_, std::move(options), /*reverse=*/false,
                                          /*with_locks=*/true);
}

absl::StatusOr<Erasures> RegionSnapshot::ErasuresAfter(const KeyRange& range,
                                                       uint64_t after) const {
  return LoadErasures(*engine_, Intersection(range, this->range()), after, data_.snapshot.get());
}

absl::StatusOr<uint64_t> RegionSnapshot::AppliedIndex() const {
  ASSIGN_OR_RETURN(const auto stored,
                   engine_->Get(engine::ColumnFamily::kMeta, AppliedKey(view().region.id()),
                                {.snapshot = data_.snapshot.get(), .bounds = {}}));
  if (!stored.has_value()) return uint64_t{0};
  ASSIGN_OR_RETURN(const raft::EntryId applied, DecodeApplied(*stored));
  return applied.index.value();
}

absl::Status RegionSnapshot::ShareGaps() {
  if (found_gaps_.empty()) [[likely]]
    return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t applied, AppliedIndex());
  view().peer->gaps.Add(std::exchange(found_gaps_, {}), permit_.generation, applied);
  return absl::OkStatus();
}

}  // namespace flotilla::store
