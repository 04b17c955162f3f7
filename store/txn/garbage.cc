// FindGarbage: the records that no read at or above a safe point needs.
//
// A search that stops within a key resumes at a tagged key. Nothing here relies on the writes of
// earlier calls having been applied.
#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/status_macros.h"
#include "store/txn/commands.h"
#include "store/txn/records.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;

// Follows a history key in `resume` if a newer data record at or below the safe point hides the
// rest. Finding that record again could mean passing the tombstones of all earlier calls.
constexpr char kHiddenSuffix = '!';

class GarbageSearch {
 public:
  GarbageSearch(const engine::KvEngine& engine, const KeyRange& range, Timestamp safe_point,
                uint64_t max_steps, uint64_t max_bytes)
      : range_(range),
        safe_point_(safe_point),
        steps_left_(max_steps == 0 ? UINT64_MAX : max_steps),
        bytes_left_(max_bytes),
        snapshot_(engine.NewSnapshot()) {
    // Both bounds are widened to whole keys: a partial view could uncover a deleted value.
    engine::ReadOptions options{.snapshot = snapshot_.get(), .bounds = range, .fill_cache = false};
    if (const std::string_view first = EngineKeyOf(range.start); IsWithin(first, range.start)) {
      options.bounds.start = resumed_key_ = first;
    }
    if (const std::string_view last = EngineKeyOf(range.end); IsWithin(last, range.end)) {
      options.bounds.end = std::string(last) + '\xff';
    }
    newest_ = engine.NewIterator(ColumnFamily::kWrite, options);
    tagged_ = engine.NewIterator(ColumnFamily::kDefault, options);
  }

  absl::StatusOr<Garbage> Run(const std::vector<std::string>* latched) {
    newest_->SeekToFirst();
    tagged_->Seek(range_.start);
    while (!garbage_.resume) {
      ASSIGN_OR_RETURN(const bool has_key, FindNextKey());
      if (!has_key) break;
      if (key_ != resumed_key_ && !TakeStep(key_)) break;
      // Keys that are not latched are searched too, so that both calls stop at the same place.
      auto& operations = garbage_.writes.operations;
      const size_t before = operations.size();
      RETURN_IF_ERROR(CollectKey());
      if (latched != nullptr && !std::binary_search(latched->begin(), latched->end(), key_)) {
        operations.resize(before);
      }
      if (operations.size() > before) garbage_.keys.push_back(key_);
    }
    if (garbage_.resume && !range_.Contains(*garbage_.resume)) garbage_.resume.reset();
    return std::move(garbage_);
  }

 private:
  // What stays of a key's history at or below the safe point.
  struct Remains {
    int count = 0;
    std::string key;  // `key` and `bytes` are the last record that was counted.
    std::string bytes;

    void Add(const engine::Iterator& it) {
      ++count;
      key = it.key();
      bytes = it.value();
    }
  };

  static bool IsWithin(std::string_view engine_key, std::string_view bound) {
    return !engine_key.empty() && engine_key.size() < bound.size();
  }

  // A key may have marks and values but no commit record.
  absl::StatusOr<bool> FindNextKey() {
    RETURN_IF_ERROR(newest_->status());
    RETURN_IF_ERROR(tagged_->status());
    if (!tagged_->Valid()) {
      if (newest_->Valid()) key_ = newest_->key();
      return newest_->Valid();
    }
    key_ = EngineKeyOf(tagged_->key());
    if (key_.empty()) return DamageError("malformed key", tagged_->key());
    if (newest_->Valid() && newest_->key() < key_) key_ = newest_->key();
    return true;
  }

  bool TakeStep(std::string_view position) {
    if (steps_left_ == 0 || bytes_left_ == 0) {
      garbage_.resume = std::string(position);
      return false;
    }
    --steps_left_;
    // A step writes at most two keys and one record.
    bytes_left_ -= std::min<uint64_t>(bytes_left_, 2 * position.size() + kMaxShortValueBytes + 80);
    return true;
  }

  void SkipTo(std::string_view position) {
    if (tagged_->Valid() && tagged_->key() < position) tagged_->Seek(position);
  }
  bool IsBefore(std::string_view end) const { return tagged_->Valid() && tagged_->key() < end; }
  void Delete(ColumnFamily cf, std::string_view key) {
    garbage_.writes.operations.push_back({cf, std::string(key), std::nullopt});
  }

  absl::Status CollectKey() {
    if (newest_->Valid() && newest_->key() == key_) {
      ASSIGN_OR_RETURN(const CommitRecord newest, ParseRecord(key_, newest_->value()));
      RETURN_IF_ERROR(CollectRecords(newest));
      newest_->Next();
    }
    if (garbage_.resume || !tagged_->Valid() || !tagged_->key().starts_with(key_)) {
      return absl::OkStatus();
    }
    const KeyRange marks = TaggedRange(key_, Tag::kMark, safe_point_);
    for (SkipTo(marks.start); IsBefore(marks.end); tagged_->Next()) {
      if (!TakeStep(tagged_->key())) return absl::OkStatus();
      Delete(ColumnFamily::kDefault, tagged_->key());
    }
    // Long values go with their records only: that of an unresolved lock has none yet.
    SkipTo(key_ + '\xff');
    return absl::OkStatus();
  }

  absl::Status CollectRecords(const CommitRecord& newest) {
    Remains remains;
    if (newest.older_ts != 0) {
      const KeyRange old = TaggedRange(key_, Tag::kHistory, safe_point_);
      if (key_ == resumed_key_ && range_.start >= old.end) return absl::OkStatus();
      const bool is_resumed = key_ == resumed_key_ && range_.start > old.start;
      bool is_hidden = newest.commit_ts <= safe_point_ && IsData(newest.kind);
      if (is_resumed && range_.start.size() == old.start.size() + 1) {
        is_hidden |= range_.start.back() == kHiddenSuffix;
      }
      const std::string from = is_resumed ? range_.start.substr(0, old.start.size()) : old.start;
      is_resumed ? tagged_->Seek(from) : SkipTo(from);
      RETURN_IF_ERROR(CollectHistory(old.end, is_hidden, remains));
      if (garbage_.resume) return absl::OkStatus();
      if (is_resumed) {
        for (tagged_->Seek(old.start); IsBefore(from) && remains.count < 2; tagged_->Next()) {
          remains.Add(*tagged_);
        }
        RETURN_IF_ERROR(tagged_->status());
        tagged_->Seek(old.end);
      }
    }
    return CollectTop(newest, remains);
  }

  absl::Status CollectHistory(std::string_view end, bool is_hidden, Remains& remains) {
    for (; IsBefore(end); tagged_->Next()) {
      if (!TakeStep(tagged_->key())) {
        if (is_hidden) garbage_.resume->push_back(kHiddenSuffix);
        break;
      }
      ASSIGN_OR_RETURN(const CommitRecord record, ParseRecord(tagged_->key(), tagged_->value()));
      if (!is_hidden && IsData(record.kind)) {
        is_hidden = true;
        remains.Add(*tagged_);
        continue;
      }
      Delete(ColumnFamily::kDefault, tagged_->key());
      if (record.has_long_value) {
        Delete(ColumnFamily::kDefault, TaggedKey(key_, Tag::kValue, record.start_ts));
      }
    }
    return tagged_->status();
  }

  // Removes the Del and Lock records that no longer hide or lead to anything.
  absl::Status CollectTop(const CommitRecord& newest, const Remains& remains) {
    if (remains.count > 1) return absl::OkStatus();
    const bool is_old = newest.commit_ts <= safe_point_;
    if (remains.count == 1) {
      ASSIGN_OR_RETURN(CommitRecord record, ParseRecord(remains.key, remains.bytes));
      const bool is_put = record.kind == Kind::kPut;
      if (is_put && !(is_old && newest.kind == Kind::kLock)) return absl::OkStatus();
      Delete(ColumnFamily::kDefault, remains.key);
      if (is_put) {
        record.older_ts = 0;
        garbage_.writes.operations.push_back({ColumnFamily::kWrite, key_, EncodeRecord(record)});
        return absl::OkStatus();
      }
    }
    if (is_old && newest.kind != Kind::kPut) Delete(ColumnFamily::kWrite, key_);
    return absl::OkStatus();
  }

  const KeyRange& range_;
  const Timestamp safe_point_;
  uint64_t steps_left_;
  uint64_t bytes_left_;
  const std::shared_ptr<const engine::Snapshot> snapshot_;
  std::unique_ptr<engine::Iterator> newest_;
  std::unique_ptr<engine::Iterator> tagged_;
  // The engine key within which the range starts, if any.
  std::string resumed_key_;
  std::string key_;
  Garbage garbage_;
};

}  // namespace

absl::StatusOr<Garbage> FindGarbage(const engine::KvEngine& engine, const KeyRange& range,
                                    Timestamp safe_point, uint64_t max_steps,
                                    const std::vector<std::string>* latched, uint64_t max_bytes) {
  if (range.IsEmpty()) return Garbage{};
  return GarbageSearch(engine, range, safe_point, max_steps, max_bytes).Run(latched);
}

}  // namespace flotilla::store::txn
