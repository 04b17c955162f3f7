#include "store/concurrency/snapshot_readers.h"

#include <utility>

#include "store/txn/commands.h"

namespace flotilla::store {

void SnapshotReaders::SetCaller(uint64_t version, std::string caller) {
  MutexLock lock(mutex_);
  if (readers_.empty() || readers_.back().version != version) return;
  readers_.back().caller = std::move(caller);
  anonymous_ = 0;
}

void SnapshotReaders::SetTime(uint64_t now) {
  MutexLock lock(mutex_);
  pd_ms_ = static_cast<int64_t>(txn::MillisOf(now));
  pd_at_ = clock_->Now();
}

void SnapshotReaders::EndWindow() {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  const uint64_t version = oldest_.exchange(UINT64_MAX);
  // Without PD's time, every version counts as old.
  const bool is_new = pd_ms_ != 0 && static_cast<int64_t>(txn::MillisOf(version)) + kNewMs >
                                         pd_ms_ + env::Millis(now - pd_at_);
  if (version != UINT64_MAX && !is_new) {
    Reader reader{version, now, ""};
    // What protects this reader also protects younger snapshots that were read earlier.
    for (; !readers_.empty() && readers_.back().version >= version; readers_.pop_back()) {
      if (readers_.back().version == version) reader.caller = readers_.back().caller;
    }
    anonymous_ = reader.caller.empty() ? version : 0;
    readers_.push_back(std::move(reader));
  }
  Trim();
}

void SnapshotReaders::Trim() {
  // The last one below the safe point stays: it stands for younger readers of its windows.
  while (readers_.size() > 1 && readers_[1].version <= safe_points_->txn()) {
    readers_.erase(readers_.begin());
  }
  if (readers_.size() <= kMaxReaders) return;
  // The two that were read closest in time become one, which protects at least as much.
  const auto gap = [](auto at) { return at[1].read_at - at->read_at; };
  auto closest = readers_.begin();
  for (auto at = closest; at + 1 != readers_.end(); ++at) {
    if (gap(at) < gap(closest)) closest = at;
  }
  closest->read_at = closest[1].read_at;
  readers_.erase(closest + 1);
}

std::vector<SnapshotReaders::Reader> SnapshotReaders::List() const {
  MutexLock lock(mutex_);
  return readers_;
}

}  // namespace flotilla::store
