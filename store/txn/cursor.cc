#include "store/txn/cursor.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::store::txn {
namespace {

constexpr size_t kMaxChunkKeys = 1024;

enum class LockEffect : uint8_t { kIgnored, kHoldsValue, kBlocks };

bool ListsTxn(std::span<const Timestamp> list, Timestamp start_ts) {
  return std::find(list.begin(), list.end(), start_ts) != list.end();
}

LockEffect EffectOfLock(const ReadRules& rules, const KeyState& state) {
  if (!state.lock) return LockEffect::kIgnored;
  const Lock& lock = *state.lock;
  if (!IsData(lock.kind) || ListsTxn(rules.resolved, lock.start_ts)) return LockEffect::kIgnored;
  if (rules.checks_newer) return LockEffect::kBlocks;
  // Such a transaction can only commit above the read's version.
  if (lock.start_ts > rules.version || lock.min_commit_ts > rules.version) {
    return LockEffect::kIgnored;
  }
  // While its primary is locked, a two-phase commit has not happened yet.
  if (rules.version == kMaxTimestamp && !lock.is_async && lock.primary == state.key) {
    return LockEffect::kIgnored;
  }
  // A lock does not know the commit timestamp.
  if (!rules.need_commit_ts && ListsTxn(rules.committed, lock.start_ts)) {
    return LockEffect::kHoldsValue;
  }
  return LockEffect::kBlocks;
}

// True if no read at `version` or later can see the key or be blocked by it, until it is written.
bool IsDeletedAt(const KeyState& state, Timestamp version) {
  return !state.lock && state.newest && !state.Exists() && state.newest->commit_ts <= version;
}

}  // namespace

absl::StatusOr<bool> ReadRow(Reader& reader, const ReadRules& rules, const KeyState& state,
                             Row& row) {
  // The value keeps its memory, which spares a scan an allocation for each row.
  row.value.clear();
  row.commit_ts = 0;
  row.lock = nullptr;
  row.newer = nullptr;
  row.key = state.key;
  const LockEffect effect = EffectOfLock(rules, state);
  if (effect == LockEffect::kBlocks) {
    row.lock = &*state.lock;
    return true;
  }
  if (effect == LockEffect::kHoldsValue) {
    if (state.lock->kind != Kind::kPut) return false;
    if (!rules.key_only)
      RETURN_IF_ERROR(reader.ReadValue(state.engine_key, *state.lock, row.value));
    return true;
  }
  if (rules.checks_newer && state.newest && state.newest->commit_ts > rules.version) {
    row.newer = &*state.newest;
    return true;
  }
  const auto take = [&](const CommitRecord& put) -> absl::StatusOr<bool> {
    row.commit_ts = put.commit_ts;
    if (!rules.key_only) RETURN_IF_ERROR(reader.ReadValue(state.engine_key, put, row.value));
    return true;
  };
  if (state.newest && state.newest->kind == Kind::kPut && state.newest->commit_ts <= rules.version)
      [[likely]]
    return take(*state.newest);
  ASSIGN_OR_RETURN(const auto put, reader.PutAt(state.engine_key, state.newest, rules.version));
  return put ? take(*put) : false;
}

KeyCursor::KeyCursor(const engine::KvEngine& engine, engine::ReadOptions options, bool reverse,
                     bool with_locks)
    : engine_(engine),
      rest_(std::move(options)),
      reverse_(reverse),
      with_locks_(with_locks),
      records_(engine, engine::ColumnFamily::kWrite, rest_, reverse) {}

absl::StatusOr<KeyState*> KeyCursor::Next(engine::Budget& budget, size_t expected) {
  while (true) {
    if (!is_chunk_read_) {
      RETURN_IF_ERROR(ReadChunk(budget, std::clamp(expected, min_chunk_keys_, kMaxChunkKeys)));
    }
    RETURN_IF_ERROR(budget.Check());
    if (locks_.has_value() && next_lock_ == nullptr) {
      ASSIGN_OR_RETURN(next_lock_, locks_->Next(budget));
      if (next_lock_ == nullptr) locks_.reset();
    }
    if (next_lock_ != nullptr || next_entry_ < chunk_.size()) {
      RETURN_IF_ERROR(LoadNext());
      return &state_;
    }
    if (is_last_chunk_) return nullptr;
    chunk_.clear();
    chunk_bytes_.clear();
    next_entry_ = 0;
    is_chunk_read_ = false;
    // Chunks grow, so that a long run of deleted keys does not cost an iterator for each.
    min_chunk_keys_ = std::min(min_chunk_keys_ * 4, kMaxChunkKeys);
  }
}

std::string_view KeyCursor::KeyOf(const Entry& entry) const {
  return std::string_view(chunk_bytes_).substr(entry.offset, entry.key_size);
}

absl::Status KeyCursor::ReadChunk(engine::Budget& budget, size_t wanted) {
  while (chunk_.size() < wanted && !is_last_chunk_) {
    ASSIGN_OR_RETURN(const engine::Cursor::Record* const record, records_.Next(budget));
    is_last_chunk_ = record == nullptr;
    if (is_last_chunk_) break;
    // A temporary would be copied before its fields have left the processor's store buffer.
    Entry& entry = chunk_.emplace_back();
    entry.offset = chunk_bytes_.size();
    entry.key_size = record->key.size();
    entry.record_size = record->value.size();
    chunk_bytes_.append(record->key).append(record->value);
  }
  engine::ReadOptions covered = rest_;
  if (!is_last_chunk_ && reverse_) {
    covered.bounds.start = rest_.bounds.end = records_.ResumeKey();
  } else if (!is_last_chunk_) {
    covered.bounds.end = rest_.bounds.start = records_.ResumeKey();
  }
  if (with_locks_ && !covered.bounds.IsEmpty()) {
    locks_.emplace(engine_, engine::ColumnFamily::kLock, covered, reverse_);
  }
  is_chunk_read_ = true;
  return absl::OkStatus();
}

absl::Status KeyCursor::LoadNext() {
  const engine::Cursor::Record* lock = next_lock_;
  const Entry* entry = next_entry_ < chunk_.size() ? &chunk_[next_entry_] : nullptr;
  if (lock != nullptr && entry != nullptr && lock->key != KeyOf(*entry)) {
    if ((lock->key < KeyOf(*entry)) != reverse_) {
      entry = nullptr;
    } else {
      lock = nullptr;
    }
  }
  state_.lock.reset();
  state_.newest.reset();
  if (lock != nullptr) {
    state_.engine_key.assign(lock->key);
    ASSIGN_OR_RETURN(state_.lock, ParseLock(lock->key, lock->value));
    next_lock_ = nullptr;
  }
  if (entry != nullptr) {
    state_.engine_key.assign(KeyOf(*entry));
    const std::string_view record =
        std::string_view(chunk_bytes_).substr(entry->offset + entry->key_size, entry->record_size);
    RETURN_IF_ERROR(ParseRecord(state_.engine_key, record, state_.newest.emplace()));
    ++next_entry_;
  }
  return absl::OkStatus();
}

Cursor::Cursor(const engine::KvEngine& engine, std::vector<KeyRange> ranges, const ReadRules& rules,
               const Options& options)
    : engine_(engine),
      rules_(rules),
      options_(options),
      reader_(engine, options.snapshot),
      ranges_(std::move(ranges)) {
  if (!options_.reverse) std::ranges::reverse(ranges_);
}

absl::StatusOr<Row*> Cursor::Next(engine::Budget& budget) {
  while (keys_.has_value() || OpenSegment()) {
    const size_t expected = options_.expected_rows - std::min(rows_, options_.expected_rows);
    const absl::StatusOr<KeyState*> next = keys_->Next(budget, expected);
    if (!next.ok()) {
      // A long run is reported in parts: the older a snapshot is, the less it can teach.
      if (run_.has_value() && run_->weight >= kMinGapKeys) {
        const std::string bound = Behind(run_->range.end);
        EndRun(bound);
        run_ = Gap{.range = {bound, ""}, .weight = kMinGapKeys / 2};
      }
      return next.status();
    }
    if (*next == nullptr) {
      CloseSegment();
      continue;
    }
    KeyState& state = **next;
    if (IsDeletedAt(state, rules_.version)) {
      AddToRun(state);
      continue;
    }
    if (run_.has_value()) EndRun(Before(state.engine_key));
    RETURN_IF_ERROR(DecodeEngineKey(state.engine_key, key_));
    state.key = key_;
    ASSIGN_OR_RETURN(const bool found, ReadRow(reader_, rules_, state, row_));
    if (!found) continue;
    budget.Spend(0, row_.value.size());
    ++rows_;
    return &row_;
  }
  return nullptr;
}

bool Cursor::OpenSegment() {
  while (!ranges_.empty()) {
    segment_ = FirstSegment(options_.gaps, rules_.version, ranges_.back(), options_.reverse);
    const KeyRange& range = segment_.range;
    if (!segment_.precedes_gap) {
      ranges_.pop_back();
    } else if (options_.reverse) {
      ranges_.back().end = range.start;
    } else {
      ranges_.back().start = range.end;
    }
    if (range.IsEmpty()) continue;
    keys_.emplace(engine_, engine::ReadOptions{options_.snapshot, range, options_.fill_cache},
                  options_.reverse, rules_.checks_locks);
    // A run that touches a gap also saves the jump, so two gaps are always joined by a third.
    if (segment_.follows_gap) {
      run_ =
          Gap{.range = {options_.reverse ? range.end : range.start, ""}, .weight = kMinGapKeys / 2};
    }
    return true;
  }
  return false;
}

void Cursor::CloseSegment() {
  keys_.reset();
  if (!run_.has_value()) return;
  if (!segment_.precedes_gap) return EndRun(Behind(run_->range.end));
  run_->weight += kMinGapKeys / 2;
  EndRun(options_.reverse ? segment_.range.start : segment_.range.end);
}

std::string Cursor::Before(const std::string& engine_key) const {
  return options_.reverse ? engine_key + '\0' : engine_key;
}

std::string Cursor::Behind(const std::string& engine_key) const {
  return options_.reverse ? engine_key : engine_key + '\0';
}

void Cursor::AddToRun(const KeyState& deleted) {
  if (!run_.has_value()) run_ = Gap{.range = {Before(deleted.engine_key), ""}};
  run_->range.end = deleted.engine_key;
  run_->since = std::max(run_->since, deleted.newest->commit_ts);
  ++run_->weight;
}

void Cursor::EndRun(std::string bound) {
  Gap gap = *std::exchange(run_, std::nullopt);
  // A read that does not look at the locks cannot tell that there are none.
  if (gap.weight < kMinGapKeys || !rules_.checks_locks || options_.found_gaps == nullptr) return;
  gap.range.end = std::move(bound);
  if (options_.reverse) std::swap(gap.range.start, gap.range.end);
  if (!gap.range.IsEmpty()) options_.found_gaps->push_back(std::move(gap));
}

}  // namespace flotilla::store::txn
