// Get, BatchGet and Scan: what a read at a version sees.
#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/commands.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;

struct ReadRules {
  const kvrpcpb::Context& context;
  Timestamp version = 0;
  bool need_commit_ts = false;
  bool key_only = false;

  bool ChecksLocks() const { return context.isolation_level() != kvrpcpb::RC; }
  bool ChecksNewer() const { return context.isolation_level() == kvrpcpb::RCCheckTS; }
};

enum class LockEffect : uint8_t { kIgnored, kHoldsValue, kBlocks };

bool ListsTxn(const google::protobuf::RepeatedField<uint64_t>& list, Timestamp start_ts) {
  return std::find(list.begin(), list.end(), start_ts) != list.end();
}

LockEffect EffectOfLock(const ReadRules& rules, const KeyState& state) {
  if (!state.lock) return LockEffect::kIgnored;
  const Lock& lock = *state.lock;
  if (!IsData(lock.kind) || ListsTxn(rules.context.resolved_locks(), lock.start_ts)) {
    return LockEffect::kIgnored;
  }
  if (rules.ChecksNewer()) return LockEffect::kBlocks;
  if (lock.start_ts > rules.version || lock.min_commit_ts > rules.version) {
    return LockEffect::kIgnored;
  }
  // While its primary is locked, a two-phase commit has not happened yet.
  if (rules.version == kMaxTimestamp && !lock.is_async && lock.primary == state.key) {
    return LockEffect::kIgnored;
  }
  if (!rules.need_commit_ts && ListsTxn(rules.context.committed_locks(), lock.start_ts)) {
    return LockEffect::kHoldsValue;
  }
  return LockEffect::kBlocks;
}

// Sets the error, or the value and commit timestamp, of a GetResponse or KvPair. False: the key
// does not exist, and `out` is unchanged.
template <typename Out>
absl::StatusOr<bool> ReadLoadedKey(Reader& reader, const ReadRules& rules, const KeyState& state,
                                   Out* out) {
  Conflict conflict{
      .reason = kvrpcpb::WriteConflict::RcCheckTs, .key = state.key, .start_ts = rules.version};
  const LockEffect effect = EffectOfLock(rules, state);
  if (effect == LockEffect::kBlocks && rules.ChecksNewer()) {
    conflict.primary = state.lock->primary;
    conflict.other_start_ts = state.lock->start_ts;
    SetConflict(conflict, out->mutable_error());
    return true;
  }
  if (effect == LockEffect::kBlocks) {
    FillLockInfo(state.key, *state.lock, out->mutable_error()->mutable_locked());
    return true;
  }
  if (effect == LockEffect::kHoldsValue) {
    if (state.lock->kind != Kind::kPut) return false;
    if (rules.key_only) return true;
    RETURN_IF_ERROR(reader.ReadValue(state.engine_key, *state.lock, *out->mutable_value()));
    return true;
  }
  if (rules.ChecksNewer() && state.newest && state.newest->commit_ts > rules.version) {
    conflict.other_start_ts = state.newest->start_ts;
    conflict.other_commit_ts = state.newest->commit_ts;
    SetConflict(conflict, out->mutable_error());
    return true;
  }
  ASSIGN_OR_RETURN(const auto put, reader.PutAt(state.engine_key, state.newest, rules.version));
  if (!put) return false;
  if (rules.need_commit_ts) out->set_commit_ts(put->commit_ts);
  if (rules.key_only) return true;
  RETURN_IF_ERROR(reader.ReadValue(state.engine_key, *put, *out->mutable_value()));
  return true;
}

// Needs no snapshot, because it follows the way that a version takes: lock, newest record, history.
template <typename Out>
absl::StatusOr<bool> ReadKey(const engine::KvEngine& engine, const ReadRules& rules,
                             KeyState& state, Out* out) {
  const auto read = [&](const engine::Snapshot* snapshot) -> absl::StatusOr<bool> {
    Reader reader(engine, snapshot);
    RETURN_IF_ERROR(rules.ChecksLocks() ? reader.Load(state) : reader.LoadNewest(state));
    return ReadLoadedKey(reader, rules, state, out);
  };
  absl::StatusOr<bool> found = read(nullptr);
  if (!absl::IsDataLoss(found.status())) return found;
  // The version may have been overwritten and collected between two look-ups.
  out->clear_commit_ts();
  return read(engine.NewSnapshot().get());
}

uint64_t BytesOfPair(const kvrpcpb::KvPair& pair) {
  return pair.key().size() + pair.value().size() +
         (pair.has_error() ? pair.error().ByteSizeLong() : 0);
}

// Merges the newest records and the locks of ranges. It reads a chunk of records first and then the
// locks among them: every commit leaves a tombstone in kLock, and an iterator without that bound
// would pass over all of them up to the end of the range, however few keys the scan asks for.
class Scanner {
 public:
  Scanner(const engine::KvEngine& engine, const kvrpcpb::ScanRequest& request,
          const ReadLimits& limits, kvrpcpb::ScanResponse* response)
      : engine_(engine),
        request_(request),
        limits_(limits),
        rules_{.context = request.context(),
               .version = request.version(),
               .key_only = request.key_only()},
        response_(response),
        snapshot_(engine.NewSnapshot()),
        reader_(engine, snapshot_.get()) {
    reader_.set_max_steps(limits.max_steps);
  }

  absl::Status ScanRange(KeyRange rest) {
    if (Missing() == 0) return absl::OkStatus();
    const auto records = Open(ColumnFamily::kWrite, rest);
    // Grows, so that a long run of deleted keys does not cost an iterator for each.
    for (size_t least = 1;; least = std::min(least * 4, kMaxChunkKeys)) {
      const size_t wanted = std::clamp(Missing(), least, kMaxChunkKeys);
      RETURN_IF_ERROR(ReadChunk(*records, wanted));
      const bool is_last = chunk_.size() < wanted;
      KeyRange covered = rest;
      if (!is_last && request_.reverse()) {
        covered.start = rest.end = KeyOf(chunk_.back());
      } else if (!is_last) {
        covered.end = rest.start = std::string(KeyOf(chunk_.back())) + '\0';
      }
      RETURN_IF_ERROR(MergeChunk(covered));
      if (is_last || Missing() == 0) return absl::OkStatus();
      Advance(*records);
    }
  }

 private:
  static constexpr size_t kMaxChunkKeys = 1024;

  // A key and its record in chunk_bytes_.
  struct Entry {
    size_t offset = 0;
    size_t key_size = 0;
    size_t record_size = 0;
  };

  size_t Missing() const { return request_.limit() - static_cast<size_t>(response_->pairs_size()); }
  std::string_view KeyOf(const Entry& entry) const {
    return std::string_view(chunk_bytes_).substr(entry.offset, entry.key_size);
  }
  std::string_view RecordOf(const Entry& entry) const {
    return std::string_view(chunk_bytes_).substr(entry.offset + entry.key_size, entry.record_size);
  }
  bool Precedes(std::string_view a, std::string_view b) const {
    return request_.reverse() ? a > b : a < b;
  }
  void Advance(engine::Iterator& it) const { request_.reverse() ? it.Prev() : it.Next(); }
  std::unique_ptr<engine::Iterator> Open(ColumnFamily cf, const KeyRange& range) const {
    auto it = engine_.NewIterator(cf, {.snapshot = snapshot_.get(), .bounds = range});
    request_.reverse() ? it->SeekToLast() : it->SeekToFirst();
    return it;
  }

  // Leaves `records` on the last key of a full chunk.
  absl::Status ReadChunk(engine::Iterator& records, size_t wanted) {
    chunk_.clear();
    chunk_bytes_.clear();
    for (; records.Valid(); Advance(records)) {
      const std::string_view key = records.key();
      const std::string_view record = records.value();
      chunk_.push_back({chunk_bytes_.size(), key.size(), record.size()});
      chunk_bytes_.append(key).append(record);
      if (chunk_.size() == wanted) break;
    }
    return records.status();
  }

  absl::Status MergeChunk(const KeyRange& covered) {
    const auto locks =
        rules_.ChecksLocks() && !covered.IsEmpty() ? Open(ColumnFamily::kLock, covered) : nullptr;
    for (auto entry = chunk_.begin(); Missing() > 0;) {
      bool has_lock = locks != nullptr && locks->Valid();
      if (locks != nullptr && !has_lock) RETURN_IF_ERROR(locks->status());
      bool has_record = entry != chunk_.end();
      if (has_lock && has_record) {
        has_lock = !Precedes(KeyOf(*entry), locks->key());
        has_record = !Precedes(locks->key(), KeyOf(*entry));
      }
      if (!has_lock && !has_record) break;
      state_.engine_key.assign(has_lock ? locks->key() : KeyOf(*entry));
      state_.lock.reset();
      state_.newest.reset();
      if (has_lock) {
        ASSIGN_OR_RETURN(state_.lock, ParseLock(state_.engine_key, locks->value()));
      }
      if (has_record) {
        ASSIGN_OR_RETURN(state_.newest, ParseRecord(state_.engine_key, RecordOf(*entry)));
        ++entry;
      }
      RETURN_IF_ERROR(AddPair());
      if (has_lock) Advance(*locks);
    }
    return absl::OkStatus();
  }

  absl::Status AddPair() {
    RETURN_IF_ERROR(reader_.Step());
    kvrpcpb::KvPair* pair = response_->add_pairs();
    RETURN_IF_ERROR(DecodeEngineKey(state_.engine_key, *pair->mutable_key()));
    state_.key = pair->key();
    ASSIGN_OR_RETURN(const bool found, ReadLoadedKey(reader_, rules_, state_, pair));
    if (!found || (!pair->has_error() && rows_++ % std::max(request_.sample_step(), 1U) != 0)) {
      response_->mutable_pairs()->RemoveLast();
      return absl::OkStatus();
    }
    bytes_ += BytesOfPair(*pair);
    return CheckResponseBytes(bytes_, limits_);
  }

  const engine::KvEngine& engine_;
  const kvrpcpb::ScanRequest& request_;
  const ReadLimits& limits_;
  const ReadRules rules_;
  kvrpcpb::ScanResponse* const response_;
  const std::shared_ptr<const engine::Snapshot> snapshot_;
  Reader reader_;
  KeyState state_;
  std::vector<Entry> chunk_;
  std::string chunk_bytes_;
  uint64_t rows_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace

absl::Status Get(const engine::KvEngine& engine, const kvrpcpb::GetRequest& request,
                 kvrpcpb::GetResponse* response) {
  const ReadRules rules{request.context(), request.version(), request.need_commit_ts()};
  KeyState state(request.key());
  ASSIGN_OR_RETURN(const bool found, ReadKey(engine, rules, state, response));
  response->set_not_found(!found);
  return absl::OkStatus();
}

absl::Status BatchGet(const engine::KvEngine& engine, const kvrpcpb::BatchGetRequest& request,
                      const ReadLimits& limits, kvrpcpb::BatchGetResponse* response) {
  const ReadRules rules{request.context(), request.version(), request.need_commit_ts()};
  // At the maximum timestamp, only a snapshot makes all keys show the same moment.
  const auto snapshot =
      rules.version == kMaxTimestamp && request.keys_size() > 1 ? engine.NewSnapshot() : nullptr;
  Reader reader(engine, snapshot.get());
  KeyState state;
  const auto read = [&](kvrpcpb::KvPair* pair) -> absl::StatusOr<bool> {
    if (snapshot == nullptr) return ReadKey(engine, rules, state, pair);
    RETURN_IF_ERROR(rules.ChecksLocks() ? reader.Load(state) : reader.LoadNewest(state));
    return ReadLoadedKey(reader, rules, state, pair);
  };
  response->clear_pairs();
  uint64_t bytes = 0;
  for (const std::string& key : request.keys()) {
    state.Reset(key);
    kvrpcpb::KvPair* pair = response->add_pairs();
    const absl::StatusOr<bool> found = read(pair);
    absl::Status status = found.status();
    if (found.ok() && *found) {
      pair->set_key(key);
      bytes += BytesOfPair(*pair);
      status = CheckResponseBytes(bytes, limits);
    } else {
      response->mutable_pairs()->RemoveLast();
    }
    if (!status.ok()) {
      response->clear_pairs();
      return status;
    }
  }
  return absl::OkStatus();
}

absl::Status Scan(const engine::KvEngine& engine, const kvrpcpb::ScanRequest& request,
                  std::span<const KeyRange> ranges, const ReadLimits& limits,
                  kvrpcpb::ScanResponse* response) {
  response->clear_pairs();
  Scanner scanner(engine, request, limits, response);
  absl::Status status;
  for (size_t i = 0; i < ranges.size() && status.ok(); ++i) {
    status = scanner.ScanRange(ranges[request.reverse() ? ranges.size() - 1 - i : i]);
  }
  if (!status.ok()) response->clear_pairs();
  return status;
}

}  // namespace flotilla::store::txn
