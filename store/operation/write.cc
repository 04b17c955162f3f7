#include "store/operation/write.h"

#include <string>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "store/format/command.h"
#include "store/format/value_format.h"

namespace flotilla::store {
namespace {

void NoteExpiry(PublishedPeer& peer, std::string_view key, std::string_view stored) {
  if (!Expires(stored) || !peer.expiry.raw_keys.Contains(key)) [[likely]]
    return;
  const auto value = ParseStoredValue(stored);
  if (value.ok()) peer.expiry.OnWritten(static_cast<int64_t>(value->expire_at_ms));
}

// Records a write of one key if a load sample is due.
void Sample(PeerTraffic& traffic, std::string_view key, uint64_t bytes) {
  if (!traffic.samples.IsDue()) [[likely]]
    return;
  traffic.samples.Add({.key = std::string(key), .last_key = {}, .bytes = bytes});
}

}  // namespace

multiraft::CommandResult ApplyWrite(multiraft::ApplyContext& context, std::string_view body,
                                    PublishedPeer& peer) {
  engine::WriteBatch& batch = context.batch();
  uint64_t keys = 0;
  uint64_t bytes = 0;
  bool is_raw = true;
  while (!body.empty()) {
    const auto operation = TakeWriteOperation(body);
    // The log's checksum held, so the command was malformed when it was proposed.
    CHECK_OK(operation.status());
    switch (operation->kind) {
      case WriteKind::kPut:
        // Only a new lock or commit record can end a gap. Garbage collection writes records too,
        // but only for keys that exist.
        if (operation->cf != engine::ColumnFamily::kDefault) {
          peer.gaps.OnWrite(operation->key, context.at().index.value());
          peer.recent.OnWrite(operation->key, context.at().index.value());
        }
        batch.Put(operation->cf, operation->key, operation->value);
        bytes += operation->key.size() + operation->value.size();
        if (operation->cf == engine::ColumnFamily::kDefault) {
          NoteExpiry(peer, operation->key, operation->value);
        }
        Sample(peer.traffic, operation->key, operation->key.size() + operation->value.size());
        break;
      case WriteKind::kDelete:
        batch.Delete(operation->cf, operation->key);
        bytes += operation->key.size();
        Sample(peer.traffic, operation->key, operation->key.size());
        break;
      case WriteKind::kDeleteRange: {
        KeyRange range{std::string(operation->key), std::string(operation->value)};
        batch.DeleteRange(operation->cf, range);
        peer.traffic.range_deleted = true;
        break;
      }
    }
    ++keys;
    is_raw &= operation->cf == engine::ColumnFamily::kDefault &&
              operation->kind != WriteKind::kDeleteRange;
  }
  peer.traffic.CountWritten(keys, bytes);
  // Feeds and gaps read the position together with transactional records, so those need it exact.
  return {.status = {}, .payload = {}, .effect = nullptr, .is_idempotent = is_raw};
}

absl::StatusOr<CompareAndSwapOutcome> Compare(const engine::KvEngine& engine,
                                              const CompareAndSwap& command, std::string& stored) {
  ASSIGN_OR_RETURN(const bool found,
                   engine.GetTo(engine::ColumnFamily::kDefault, command.key, stored));
  CompareAndSwapOutcome outcome;
  if (found) {
    const auto present = ParseStoredValue(stored);
    CHECK_OK(present.status());
    outcome.existed = !present->ExpiredAt(static_cast<int64_t>(command.now_ms));
    if (outcome.existed) outcome.previous = present->value;
  }
  outcome.swapped = command.expect_absent ? !outcome.existed
                                          : outcome.existed && outcome.previous == command.expected;
  return outcome;
}

multiraft::CommandResult ApplyCompareAndSwap(multiraft::ApplyContext& context,
                                             const engine::KvEngine& engine, std::string_view body,
                                             PublishedPeer& peer) {
  const auto command = DecodeCompareAndSwap(body);
  CHECK_OK(command.status());
  context.WriteOut();
  std::string stored;
  const auto compared = Compare(engine, *command, stored);
  CHECK_OK(compared.status());
  const CompareAndSwapOutcome& outcome = *compared;
  Sample(peer.traffic, command->key, command->key.size() + command->replacement.size());
  if (outcome.swapped) {
    if (command->remove) {
      context.batch().Delete(engine::ColumnFamily::kDefault, command->key);
    } else {
      context.batch().Put(engine::ColumnFamily::kDefault, command->key, command->replacement);
      NoteExpiry(peer, command->key, command->replacement);
    }
    peer.traffic.CountWritten(1, command->key.size() + command->replacement.size());
  } else {
    peer.traffic.keys_read.fetch_add(1, std::memory_order_relaxed);
    peer.traffic.mark.SetTraffic();
  }
  multiraft::CommandResult result;
  result.payload = EncodeOutcome(outcome);
  return result;
}

}  // namespace flotilla::store
