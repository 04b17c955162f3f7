// Reads the records of a range in steps of bounded size.
//
// A cursor's Next returns StatusOr<Row*>, so a row cannot be reached without looking at the status.
// Null is the end of the range. A spent budget is an error, Paused(), after which Next can be
// called again: code that forgets about pauses fails, and does not take a part for the whole.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_CURSOR_H_
#define FLOTILLA_COMMON_ENGINE_CURSOR_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/status_macros.h"
#include "common/engine/kv_engine.h"

namespace flotilla::engine {

inline absl::Status Paused() { return absl::AbortedError("the read has paused"); }
inline bool IsPaused(const absl::Status& status) {
  return absl::IsAborted(status) && status == Paused();
}

// How much one step may read. The last record may exceed it, so that every step makes progress.
class Budget {
 public:
  // No limit.
  Budget() = default;
  constexpr Budget(uint64_t max_records, uint64_t max_bytes)
      : max_records_(max_records), max_bytes_(max_bytes) {}

  absl::Status Check() const {
    return records_ < max_records_ && bytes_ < max_bytes_ ? absl::OkStatus() : Paused();
  }
  void Spend(uint64_t records, uint64_t bytes) {
    records_ += records;
    bytes_ += bytes;
  }
  uint64_t records() const { return records_; }
  uint64_t bytes() const { return bytes_; }

 private:
  uint64_t max_records_ = UINT64_MAX;
  uint64_t max_bytes_ = UINT64_MAX;
  uint64_t records_ = 0;
  uint64_t bytes_ = 0;
};

class Cursor {
 public:
  // The views live until the next call of Next.
  struct Record {
    std::string_view key;
    std::string_view value;
  };

  Cursor(const KvEngine& engine, ColumnFamily cf, const ReadOptions& options, bool reverse = false)
      : iterator_(options.bounds.IsEmpty() ? nullptr : engine.NewIterator(cf, options)),
        reverse_(reverse) {}

  absl::StatusOr<const Record*> Next(Budget& budget) {
    RETURN_IF_ERROR(budget.Check());
    if (iterator_ == nullptr) return nullptr;
    if (place_ == Place::kBefore) {
      reverse_ ? iterator_->SeekToLast() : iterator_->SeekToFirst();
    } else if (place_ == Place::kOnRecord) {
      reverse_ ? iterator_->Prev() : iterator_->Next();
    }
    place_ = iterator_->Valid() ? Place::kOnRecord : Place::kBehind;
    if (place_ == Place::kBehind) {
      RETURN_IF_ERROR(iterator_->status());
      return nullptr;
    }
    record_ = {iterator_->key(), iterator_->value()};
    budget.Spend(1, record_.key.size() + record_.value.size());
    return &record_;
  }

  // The bound at which another cursor goes on: the start of its range, or in reverse the end.
  // REQUIRES: Next has returned a record, and since then only pauses.
  std::string ResumeKey() const {
    return reverse_ ? std::string(record_.key) : std::string(record_.key) + '\0';
  }

 private:
  enum class Place : uint8_t { kBefore, kOnRecord, kBehind };

  std::unique_ptr<Iterator> iterator_;
  bool reverse_;
  Place place_ = Place::kBefore;
  Record record_;
};

// Calls `visit(row)`, which returns a status, for the rows of any cursor. OK: that was the last.
template <typename AnyCursor, typename Visit>
absl::Status ForEach(AnyCursor& cursor, Budget& budget, Visit visit) {
  while (true) {
    ASSIGN_OR_RETURN(auto* const row, cursor.Next(budget));
    if (row == nullptr) return absl::OkStatus();
    RETURN_IF_ERROR(visit(*row));
  }
}

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_CURSOR_H_
