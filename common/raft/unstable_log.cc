#include "common/raft/unstable_log.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace flotilla::raft {

void UnstableLog::Append(EntryList&& entries) {
  CHECK(!entries.empty());
  const Index from = entries.front().index;
  CHECK_LE(from, end());
  if (from <= offset_) {
    // Replaces all that is held here, and perhaps a durable tail too.
    entries_.clear();
    offset_ = from;
    in_progress_ = from;
  } else {
    // A write under way may still make the dropped entries durable; the one that carries the new
    // entries comes after it and replaces them.
    entries_.Truncate(from - offset_);
    in_progress_ = std::min(in_progress_, from);
  }
  for (Entry& entry : entries) entries_.push_back(std::move(entry));
}

void UnstableLog::Restore(const Snapshot& snapshot) {
  offset_ = snapshot.meta.index + 1;
  in_progress_ = offset_;
  entries_.clear();
  snapshot_ = std::make_unique<const Snapshot>(snapshot);
  snapshot_in_progress_ = false;
}

EntryList UnstableLog::NewEntries() const {
  EntryList out;
  if (HasNewEntries()) CopyTo(in_progress_, end(), out);
  return out;
}

void UnstableLog::MarkInProgress() {
  in_progress_ = end();
  if (snapshot_ != nullptr) snapshot_in_progress_ = true;
}

bool UnstableLog::StableTo(EntryId id) {
  // Entries that were replaced since, or are known to be durable already, are irrelevant.
  if (id.index < offset_ || id.index >= end()) return false;
  if (entries_[id.index - offset_].term != id.term) return false;
  entries_.pop_front(id.index + 1 - offset_);
  offset_ = id.index + 1;
  in_progress_ = std::max(in_progress_, offset_);
  return true;
}

void UnstableLog::SnapshotStable(Index index) {
  if (snapshot_ == nullptr || snapshot_->meta.index != index) return;
  snapshot_.reset();
  snapshot_in_progress_ = false;
}

void UnstableLog::CopyTo(Index low, Index high, EntryList& out) const {
  CHECK(offset_ <= low && low <= high && high <= end())
      << "entries [" << low << ", " << high << ") of the unstable log [" << offset_ << ", " << end()
      << ")";
  out.reserve(out.size() + (high - low));
  for (Index index = low; index < high; ++index) out.push_back(entries_[index - offset_]);
}

}  // namespace flotilla::raft
