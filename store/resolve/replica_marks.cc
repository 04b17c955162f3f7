#include "store/resolve/replica_marks.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {

txn::Timestamp ReplicaMarks::SafeTs(const RegionView& view) const {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(view.region.id());
  return at == replicas_.end() ? 0 : SafeTsOf(at->second, view);
}

txn::Timestamp ReplicaMarks::SafeTsOf(const Replica& replica, const RegionView& view) {
  if (!replica.IsOf(view)) return 0;
  const uint64_t applied = view.peer->log.applied.load();
  txn::Timestamp safe_ts = replica.reached.safe_ts;
  for (const SafeMark& mark : {replica.ahead, replica.Quiet()}) {
    if (mark.index <= applied) safe_ts = std::max(safe_ts, mark.safe_ts);
  }
  return safe_ts;
}

txn::Timestamp ReplicaMarks::Lowest(const RegionIndex& index, const KeyCodec& codec) {
  if (changed_ == nullptr) changed_ = index.changes().Subscribe(/*wants_writes=*/false);
  RegionChanges::List listed = index.changes().Take(*changed_);
  if (listed.has_all) {
    for (const RegionViewPtr& view : index.All()) listed.regions.insert(view->region.id());
  }
  txn::Timestamp lowest = txn::kMaxTimestamp;
  {
    MutexLock lock(mutex_);
    for (const RegionId region_id : listed.regions) {
      if (const auto at = replicas_.find(region_id); at != replicas_.end())
        Uncount(region_id, at->second);
    }
    listed.regions.merge(std::exchange(uncounted_, {}));
    for (const auto& [shared, replicas] : sharers_) lowest = std::min(lowest, shared->load());
  }
  for (const RegionId region_id : listed.regions) {
    const RegionViewPtr view = index.Find(region_id);
    if (view != nullptr && codec.MayHoldTxnKeys(view->region.range()))
      lowest = std::min(lowest, CountOrList(*view));
  }
  return lowest;
}

txn::Timestamp ReplicaMarks::CountOrList(const RegionView& view) {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(view.region.id());
  const txn::Timestamp safe_ts = at == replicas_.end() ? 0 : SafeTsOf(at->second, view);
  if (safe_ts != 0 && at->second.shared != nullptr && at->second.shared->load() >= safe_ts &&
      at->second.quiet.index <= view.peer->log.applied.load()) {
    at->second.is_counted = true;
    ++sharers_[at->second.shared.get()];
  } else {
    uncounted_.insert(view.region.id());
  }
  return safe_ts;
}

void ReplicaMarks::Uncount(RegionId region_id, Replica& replica) {
  if (!std::exchange(replica.is_counted, false)) return;
  if (--sharers_[replica.shared.get()] == 0) sharers_.erase(replica.shared.get());
  uncounted_.insert(region_id);
}

ReplicaMarks::Replica& ReplicaMarks::ReplicaOf(const RegionView& view) {
  Replica& replica = replicas_[view.region.id()];
  Uncount(view.region.id(), replica);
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
  if (replica.ahead.index > view.peer->log.applied.load()) return;
  replica.Reach(std::exchange(replica.ahead, mark));
}

void ReplicaMarks::Share(const RegionView& view, uint64_t index,
                         std::shared_ptr<const SharedSafeTs> safe_ts) {
  MutexLock lock(mutex_);
  Replica& replica = ReplicaOf(view);
  if (replica.quiet.index <= view.peer->log.applied.load()) replica.Reach(replica.Quiet());
  replica.quiet.index = index;
  replica.shared = std::move(safe_ts);
}

void ReplicaMarks::Unshare(RegionId region_id, const SharedSafeTs* safe_ts) {
  MutexLock lock(mutex_);
  const auto at = replicas_.find(region_id);
  if (at == replicas_.end() || at->second.shared.get() != safe_ts) return;
  Uncount(region_id, at->second);
  at->second.quiet = at->second.Quiet();
  at->second.shared = nullptr;
}

void ReplicaMarks::Forget(RegionId region_id) {
  MutexLock lock(mutex_);
  if (auto forgotten = replicas_.extract(region_id)) Uncount(region_id, forgotten.mapped());
}

void ReplicaMarks::ForgetAllBut(const RegionIndex& index) {
  MutexLock lock(mutex_);
  for (auto at = replicas_.begin(); at != replicas_.end();) {
    const auto replica = at++;
    if (index.Find(replica->first) != nullptr) continue;
    Uncount(replica->first, replica->second);
    replicas_.erase(replica);
  }
}

}  // namespace flotilla::store
