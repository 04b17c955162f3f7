#include "store/tenant/audit_buffer.h"

#include <utility>

namespace flotilla::store {
namespace {

// The memory of a message beyond its serialized size, roughly.
constexpr size_t kMessageOverhead = 100;

}  // namespace

void AuditBuffer::Add(audit::v1::Entry entry) {
  google::protobuf::RepeatedPtrField<audit::v1::Change> changes;
  changes.Swap(entry.mutable_changes());
  const auto count = [this](Kept& kept, const google::protobuf::Message& added) {
    const size_t bytes = added.ByteSizeLong() + kMessageOverhead;
    kept.bytes += bytes;
    bytes_ += bytes;
  };
  MutexLock lock(mutex_);
  Kept*& open = open_[{entry.who(), entry.address(), entry.action(), entry.subject()}];
  for (audit::v1::Change& change : changes) {
    // Each region of a restore says the same.
    if (open != nullptr && entry.trail() == audit::v1::EVENTS &&
        open->entry.changes().rbegin()->SerializeAsString() == change.SerializeAsString()) {
      continue;
    }
    if (open == nullptr || open->entry.changes_size() >= kMaxChanges) {
      open = &entries_.emplace_back(Kept{entry});
      count(*open, entry);
    }
    count(*open, change);
    *open->entry.add_changes() = std::move(change);
  }
}

void AuditBuffer::Peek(Entries& entries, size_t max_bytes) {
  MutexLock lock(mutex_);
  open_.clear();
  size_t bytes = 0;
  for (const Kept& kept : entries_) {
    if (bytes >= max_bytes) break;
    bytes += kept.bytes;
    *entries.Add() = kept.entry;
  }
}

void AuditBuffer::Confirm(int count) {
  MutexLock lock(mutex_);
  for (; count > 0; --count) {
    bytes_ -= entries_.front().bytes;
    entries_.pop_front();
  }
}

}  // namespace flotilla::store
