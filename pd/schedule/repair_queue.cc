#include "pd/schedule/repair_queue.h"

#include <algorithm>
#include <utility>

#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

// The bounds for one tick. The last two hold for each urgency.
constexpr size_t kMaxEntering = 2048;
constexpr size_t kMaxOffered = 512;
constexpr size_t kMaxChecked = 96;

}  // namespace

size_t RepairQueue::UrgencyOf(const ScheduleView& view, const RegionInfo& region) {
  uint32_t voters = 0;
  uint32_t alive = 0;
  for (const metapb::Peer& peer : region.meta.peers()) {
    voters += WillVote(peer);
    alive += WillVote(peer) && TroubleOf(view, region, peer) < 2;
  }
  if (alive >= VotersOf(view.directives.rules.At(region.start()))) return 2;
  return alive > voters / 2 + 1 ? 1 : 0;
}

void RepairQueue::FollowStores(const ScheduleView& view) {
  absl::btree_set<StoreId> lost;
  size_t serving = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    serving += !WhyNoReplica(view, store, 0, kAmpleFree).Lasts();
    if (!store.IsLost(view.now()) || store.IsTombstone()) continue;
    lost.insert(id);
    if (!lost_.contains(id)) unread_.insert(id);
  }
  lost_ = std::move(lost);
  // One more store may help the regions that have left the queue.
  if (std::exchange(serving_stores_, serving) < serving) unread_ = lost_;
  for (size_t i = 0; i < kMaxEntering && !(entering_.empty() && unread_.empty()); ++i) {
    if (entering_.empty()) {
      const StoreRegions& regions =
          view.cluster.regions.On(unread_.extract(unread_.begin()).value());
      entering_ = regions.led.ids();
      entering_.insert(entering_.end(), regions.followed.ids().begin(),
                       regions.followed.ids().end());
      continue;
    }
    if (const RegionPtr region = view.cluster.regions.Find(entering_.back())) Add(view, *region);
    entering_.pop_back();
  }
}

void RepairQueue::Add(const ScheduleView& view, const RegionInfo& region) {
  const size_t urgency = UrgencyOf(view, region);
  size_t& entered = urgencies_.try_emplace(region.id(), kUrgencies).first->second;
  if (std::exchange(entered, urgency) != urgency) queues_[urgency].push_back(region.id());
}

void RepairQueue::Serve(const ScheduleView& view,
                        absl::FunctionRef<Outcome(const RegionInfo&)> check) {
  for (size_t urgency = 0; urgency < kUrgencies; ++urgency) {
    std::deque<RegionId>& queue = queues_[urgency];
    size_t checked = 0;
    for (size_t left = std::min(queue.size(), kMaxOffered); left > 0 && checked < kMaxChecked;
         --left) {
      const auto entry = urgencies_.find(queue.front());
      queue.pop_front();
      if (entry == urgencies_.end() || entry->second != urgency) continue;
      const RegionPtr region = view.cluster.regions.Find(entry->first);
      urgencies_.erase(entry);
      if (region == nullptr) continue;
      // A region that has become less urgent waits for its turn there.
      const Outcome outcome =
          UrgencyOf(view, *region) > urgency ? Outcome::kRunning : check(*region);
      checked += outcome != Outcome::kRunning;
      if (outcome != Outcome::kLeaves) Add(view, *region);
    }
  }
}

}  // namespace flotilla::pd
