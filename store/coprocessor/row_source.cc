#include "store/coprocessor/row_source.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {
namespace {

// What a look-up or a new cursor costs, in records of a scan.
constexpr uint64_t kSeekRecords = 8;

}  // namespace

RowSource::RowSource(RegionSnapshot* snapshot, const std::vector<KeyRange>& ranges,
                     std::vector<const std::string*> points, const txn::ReadRules& rules,
                     const CursorOptions& options)
    : snapshot_(snapshot),
      ranges_(ranges),
      points_(std::move(points)),
      rules_(rules),
      options_(options),
      reader_(snapshot->TxnReader()) {
  if (!options_.reverse) return;
  std::ranges::reverse(ranges_);
  std::ranges::reverse(points_);
}

absl::StatusOr<txn::Row*> RowSource::Next(engine::Budget& budget) {
  while (true) {
    if (cursor_ != nullptr) {
      absl::StatusOr<txn::Row*> row = cursor_->Next(budget);
      if (!row.ok() || *row != nullptr) [[likely]]
        return row;
      cursor_.reset();
    }
    if (next_ == ranges_.size()) return nullptr;
    RETURN_IF_ERROR(budget.Check());
    budget.Spend(kSeekRecords, 0);
    KeyRange& range = ranges_[next_];
    const std::string* const point = points_[next_++];
    if (point == nullptr) {
      // A cursor cannot move, so it is made in its place.
      cursor_.reset(new txn::Cursor(snapshot_->TxnRows({std::move(range)}, rules_, options_)));
      continue;
    }
    state_.Reset(*point);
    RETURN_IF_ERROR(rules_.checks_locks ? reader_.Load(state_) : reader_.LoadNewest(state_));
    ASSIGN_OR_RETURN(const bool is_found, txn::ReadRow(reader_, rules_, state_, row_));
    budget.Spend(0, row_.value.size());
    if (is_found) return &row_;
  }
}

}  // namespace flotilla::store
