#include "store/range/raw_contents.h"

#include "common/base/status_macros.h"

namespace flotilla::store {

absl::Status RawContents::FindChange(engine::Budget& budget) {
  while (!change_ || change_->timestamp <= timestamp_ || change_->engine_key == engine_key_) {
    change_.reset();
    ASSIGN_OR_RETURN(const engine::Cursor::Record* const record, changes_.Next(budget));
    if (record == nullptr) break;
    ASSIGN_OR_RETURN(change_, ParseRawChange(record->key, record->value));
  }
  return absl::OkStatus();
}

absl::StatusOr<const RawContents::Key*> RawContents::Next(engine::Budget& budget) {
  RETURN_IF_ERROR(FindChange(budget));
  if (row_ == nullptr) {
    ASSIGN_OR_RETURN(row_, rows_.Next(budget));
  }
  if (change_ && (row_ == nullptr || change_->engine_key <= row_->engine_key)) {
    engine_key_ = change_->engine_key;
    const StoredValue before = change_->before.value_or(StoredValue());
    key_ = {.row = {engine_key_, before.value, 0, before.expire_at_ms},
            .exists = change_->before && !before.ExpiredAt(now_ms_),
            .has_changed = true};
  } else if (row_ != nullptr) {
    engine_key_ = row_->engine_key;
    key_ = {.row = *row_, .exists = true};
  } else {
    return nullptr;
  }
  if (row_ != nullptr && row_->engine_key == engine_key_) row_ = nullptr;
  return &key_;
}

}  // namespace flotilla::store
