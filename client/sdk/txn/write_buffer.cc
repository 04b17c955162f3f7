#include "client/sdk/txn/write_buffer.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::client::txn {
namespace {

uint64_t ValueBytes(const std::optional<std::string>& value) { return value ? value->size() : 0; }

}  // namespace

absl::Status BufferIsFull(uint64_t bytes, uint64_t limit) {
  return absl::ResourceExhaustedError(
      fmt::format("the transaction would buffer {} bytes, the limit is {}: split it, or raise "
                  "TxnOptions::max_buffer_bytes",
                  bytes, limit));
}

absl::Status WriteBuffer::Charge(uint64_t bytes) {
  if (bytes > max_bytes_ - bytes_) return BufferIsFull(bytes_ + bytes, max_bytes_);
  bytes_ += bytes;
  return absl::OkStatus();
}

absl::StatusOr<WriteBuffer::Map::iterator> WriteBuffer::FindOrAdd(std::string key) {
  const auto next = items_.lower_bound(key);
  if (next != items_.end() && next->first == key) return next;
  RETURN_IF_ERROR(Charge(kEntryBytes + key.size()));
  return items_.emplace_hint(next, std::move(key), Entry());
}

absl::Status WriteBuffer::Set(std::string key, std::optional<std::string> value,
                              bool must_not_exist) {
  ASSIGN_OR_RETURN(const Map::iterator item, FindOrAdd(std::move(key)));
  Write& write = item->second.write;
  must_not_exist |= write.must_not_exist;
  const uint64_t savepoint = marks_.empty() ? 0 : marks_.back().id;
  const bool is_undoable = write.savepoint < savepoint;
  const uint64_t freed = is_undoable ? 0 : ValueBytes(write.value);
  const uint64_t needed = ValueBytes(value) + (is_undoable ? sizeof(Undo) : 0);
  // The limit is checked before anything changes, because another thread may commit before this
  // failure has ended the transaction.
  RETURN_IF_ERROR(Charge(needed - std::min(needed, freed)));
  bytes_ -= freed - std::min(needed, freed);
  if (is_undoable) undo_.push_back({item, std::move(write)});
  write = {std::move(value), savepoint, /*is_set=*/true, must_not_exist};
  return absl::OkStatus();
}

absl::StatusOr<WriteBuffer::Item*> WriteBuffer::WantLock(std::string key) {
  ASSIGN_OR_RETURN(const Map::iterator item, FindOrAdd(std::move(key)));
  item->second.wants_lock = true;
  return &*item;
}

void WriteBuffer::ForgetLock(Item& item) {
  item.second.wants_lock = false;
  if (item.second.write.is_set) return;
  bytes_ -= kEntryBytes + item.first.size();
  items_.erase(items_.find(item.first));
}

absl::Status WriteBuffer::SetLockedValue(Item& item, std::optional<std::string> value) {
  RETURN_IF_ERROR(Charge(ValueBytes(value)));
  item.second.locked_value = std::move(value);
  item.second.has_locked_value = true;
  return absl::OkStatus();
}

absl::Status WriteBuffer::Expect(std::string key, std::optional<std::string> value) {
  if (const auto earlier = expected_.find(key); earlier != expected_.end()) {
    if (earlier->second == value) return absl::OkStatus();
    return absl::InvalidArgumentError("the transaction already expects another value of this key");
  }
  RETURN_IF_ERROR(Charge(kEntryBytes + key.size() + ValueBytes(value)));
  expected_.emplace(std::move(key), std::move(value));
  return absl::OkStatus();
}

absl::StatusOr<Savepoint> WriteBuffer::SetSavepoint() {
  RETURN_IF_ERROR(Charge(sizeof(Mark)));
  marks_.push_back({++last_savepoint_, undo_.size()});
  return Savepoint{last_savepoint_};
}

absl::Status WriteBuffer::RollbackTo(Savepoint savepoint) {
  const auto mark = std::lower_bound(marks_.begin(), marks_.end(), savepoint.id,
                                     [](const Mark& a, uint64_t id) { return a.id < id; });
  if (mark == marks_.end() || mark->id != savepoint.id) {
    return absl::InvalidArgumentError(
        fmt::format("savepoint {} does not exist, or was undone by a rollback to an earlier one",
                    savepoint.id));
  }
  for (; undo_.size() > mark->undo_size; undo_.pop_back()) {
    Undo& undo = undo_.back();
    Entry& entry = undo.item->second;
    bytes_ -= sizeof(Undo) + ValueBytes(entry.write.value);
    entry.write = std::move(undo.write);
    if (entry.write.is_set || entry.wants_lock) continue;
    bytes_ -= kEntryBytes + undo.item->first.size();
    items_.erase(undo.item);
  }
  bytes_ -= sizeof(Mark) * static_cast<uint64_t>(marks_.end() - mark - 1);
  marks_.erase(mark + 1, marks_.end());
  return absl::OkStatus();
}

const std::optional<std::string>* WriteBuffer::Find(std::string_view key) const {
  const auto item = items_.find(key);
  return item == items_.end() ? nullptr : item->second.visible();
}

void WriteBuffer::Visit(const KeyRange& range, bool reverse, OverlayVisitor visit) const {
  auto low = items_.lower_bound(range.start);
  auto high = range.end.empty() ? items_.end() : items_.lower_bound(range.end);
  while (low != high) {
    const Item& item = reverse ? *--high : *low++;
    const std::optional<std::string>* value = item.second.visible();
    if (value != nullptr && !visit(item.first, value->has_value() ? &**value : nullptr)) return;
  }
}

}  // namespace flotilla::client::txn
