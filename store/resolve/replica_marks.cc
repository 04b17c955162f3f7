#include "store/resolve/replica_marks.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {

txn::Timestamp ReplicaMarks::SafeTs(const RegionView& view) const {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(view.region.id());
  if (at == replicas_.end() || !at->second.IsOf(view)) return 0;
  const Replica& replica = at->second;
  const uint64_t applied = view.peer->applied.load();
  txn::Timestamp safe_ts = replica.reached.safe_ts;
  for (const SafeMark& mark : {replica.ahead, replica.Quiet()}) {
    if (mark.index <= applied) safe_ts = std::max(safe_ts, mark.safe_ts);
  }
  return safe_ts;
}

ReplicaMarks::Replica& ReplicaMarks::ReplicaOf(const RegionView& view) {
  Replica& replica = replicas_[view.region.id()];
  if (!replica.IsOf(view)) replica = {view.self.id(), view.region.version()};
  return replica;
}

SafeMark ReplicaMarks::Reached(const RegionView& view) const {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(view.region.id());
  return at != replicas_.end() && at->second.IsOf(view) ? at->second.reached : SafeMark();
}

void ReplicaMarks::Reach(const RegionView& view, SafeMark mark) {
  MutexLock lock(mutex_);
  ReplicaOf(view).Reach(mark);
}

void ReplicaMarks::Offer(const RegionView& view, SafeMark mark) {
  MutexLock lock(mutex_);
  Replica& replica = ReplicaOf(view);
  // A replica that lags keeps its mark until it gets there.
  if (replica.ahead.index > view.peer->applied.load()) return;
  replica.Reach(std::exchange(replica.ahead, mark));
}

void ReplicaMarks::Share(const RegionView& view, uint64_t index,
                         std::shared_ptr<const SharedSafeTs> safe_ts) {
  MutexLock lock(mutex_);
  Replica& replica = ReplicaOf(view);
  if (replica.quiet.index <= view.peer->applied.load()) replica.Reach(replica.Quiet());
  replica.quiet.index = index;
  replica.shared = std::move(safe_ts);
}

void ReplicaMarks::Unshare(RegionId region_id, const SharedSafeTs* safe_ts) {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(region_id);
  if (at == replicas_.end() || at->second.shared.get() != safe_ts) return;
  at->second.quiet = at->second.Quiet();
  at->second.shared = nullptr;
}

void ReplicaMarks::Forget(RegionId region_id) {
  MutexLock lock(mutex_);
  replicas_.erase(region_id);
}

void ReplicaMarks::ForgetAllBut(const RegionIndex& index) {
  MutexLock lock(mutex_);
  absl::erase_if(replicas_, [&](const auto& entry) { return index.Find(entry.first) == nullptr; });
}

}  // namespace flotilla::store
