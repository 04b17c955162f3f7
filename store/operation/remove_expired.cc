#include "store/operation/remove_expired.h"

#include <vector>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "store/format/command.h"
#include "store/format/value_format.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;

// At least this many adjacent keys are deleted as a range. That costs readers more than deleting
// one key, but RocksDB drops the tables that it covers without reading them.
constexpr size_t kKeysForRange = 64;

// Deletes the expired keys between two that stay.
class Gap {
 public:
  explicit Gap(engine::WriteBatch* batch) : batch_(batch) {}

  void Add(std::string_view key) {
    ++removed_;
    bytes_ += key.size();
    if (keys_.size() < kKeysForRange) keys_.emplace_back(key);
  }
  // `end`: the next key that stays, or the end of the range.
  void Close(std::string_view end) {
    if (keys_.size() == kKeysForRange) {
      batch_->DeleteRange(ColumnFamily::kDefault, {keys_.front(), std::string(end)});
    } else {
      for (const std::string& key : keys_) batch_->Delete(ColumnFamily::kDefault, key);
    }
    keys_.clear();
  }
  uint64_t removed() const { return removed_; }
  uint64_t bytes() const { return bytes_; }

 private:
  engine::WriteBatch* const batch_;
  std::vector<std::string> keys_;  // The first ones.
  uint64_t removed_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace

std::string EncodeRemoveExpired(uint64_t version, const RemoveExpired& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kRemoveExpired, version});
  PutVarint64(out, command.until_ms);
  PutLengthPrefixed(out, command.range.start);
  PutLengthPrefixed(out, command.range.end);
  return out;
}

absl::StatusOr<RemoveExpired> DecodeRemoveExpired(std::string_view body) {
  RemoveExpired command;
  std::string_view start;
  std::string_view end;
  if (!GetVarint64(body, command.until_ms) || !GetLengthPrefixed(body, start) ||
      !GetLengthPrefixed(body, end) || !body.empty()) {
    return absl::DataLossError("malformed command to remove expired keys");
  }
  command.range = {std::string(start), std::string(end)};
  if (command.range.IsEmpty()) return absl::DataLossError("no range to remove expired keys from");
  return command;
}

multiraft::CommandResult ApplyRemoveExpired(multiraft::ApplyContext& context,
                                            const engine::KvEngine& engine,
                                            const RemoveExpired& command, PeerTraffic& traffic) {
  // Entries before this one may wait in the batch.
  context.WriteOut();
  Gap gap(&context.batch());
  const auto it = engine.NewIterator(
      ColumnFamily::kDefault, {.snapshot = nullptr, .bounds = command.range, .fill_cache = false});
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const auto stored = ParseStoredValue(it->value());
    CHECK_OK(stored.status());
    if (stored->ExpiredAt(static_cast<int64_t>(command.until_ms))) {
      gap.Add(it->key());
    } else {
      gap.Close(it->key());
    }
  }
  CHECK_OK(it->status());
  gap.Close(command.range.end);
  traffic.CountWritten(gap.removed(), gap.bytes());
  multiraft::CommandResult result;
  PutVarint64(result.payload, gap.removed());
  return result;
}

absl::StatusOr<uint64_t> RemovedKeys(std::string_view payload) {
  uint64_t removed = 0;
  if (!GetVarint64(payload, removed) || !payload.empty()) {
    return absl::DataLossError("malformed result of a removal of expired keys");
  }
  return removed;
}

}  // namespace flotilla::store
