#include "store/resolve/quiet_regions.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {

void QuietRegions::BeginRound(txn::Timestamp now) {
  if (!awaited_.empty()) {
    for (const StoreId store_id : std::exchange(awaited_, {})) DisturbAllWith(store_id);
    MaybeAdvance();
  }
  answered_before_ = std::exchange(answered_, {});
  round_ = now;
}

bool QuietRegions::TryAdd(const RegionViewPtr& view, LeaderState state) {
  // The shared timestamp holds for it at once, so the region must have got there by itself.
  const SafeMark reached = marks_->Reached(*view);
  if (reached.index != state.index || reached.safe_ts < safe_ts()) return false;
  const auto& peers = view->region.meta().peers();
  const auto answers = [this](const metapb::Peer& peer) {
    const StoreId store_id(peer.store_id());
    return store_id == store_id_ || answered_before_.contains(store_id);
  };
  if (!std::ranges::all_of(peers, answers)) return false;
  for (const metapb::Peer& peer : peers) {
    if (peer.id() != view->self.id()) ++rosters_[StoreId(peer.store_id())].members;
  }
  members_.emplace(view->region.id(), Member{view, state});
  marks_->Share(*view, state.index, safe_ts_);
  return true;
}

bool QuietRegions::HasUnchanged(const RegionViewPtr& view) const {
  const auto at = members_.find(view->region.id());
  return at != members_.end() && at->second.view == view &&
         at->second.state == LeaderState::Of(*view->peer);
}

void QuietRegions::Remove(RegionId region_id) {
  const auto member = members_.extract(region_id);
  if (member.empty()) return;
  marks_->Unshare(region_id, safe_ts_.get());
  const RegionView& view = *member.mapped().view;
  for (const metapb::Peer& peer : view.region.meta().peers()) {
    if (peer.id() == view.self.id()) continue;
    const StoreId store_id(peer.store_id());
    Roster& roster = rosters_.at(store_id);
    roster.left.push_back(region_id);
    // A roster that is not continued gets no later timestamp.
    if (--roster.members == 0) rosters_.erase(store_id);
  }
}

void QuietRegions::Disturb(RegionId region_id) {
  if (!members_.contains(region_id)) return;
  Remove(region_id);
  watch_->LookAgain(region_id);
}

void QuietRegions::DisturbAllWith(StoreId store_id) {
  std::vector<RegionId> shared;
  for (const auto& [region_id, member] : members_) {
    if (member.view->region.FindPeerOn(store_id) != nullptr) shared.push_back(region_id);
  }
  for (const RegionId region_id : shared) Disturb(region_id);
}

void QuietRegions::Ask(std::map<StoreId, txnpb::CheckLeadersRequest>& requests) {
  for (auto& [store_id, roster] : rosters_) {
    txnpb::CheckLeadersRequest::Quiet& quiet = *requests[store_id].mutable_quiet();
    quiet.set_from_store_id(store_id_.value());
    quiet.set_previous_round(std::exchange(roster.round, round_));
    quiet.set_round(round_);
    quiet.set_safe_ts(safe_ts());
    for (const RegionId region_id : std::exchange(roster.left, {}))
      quiet.add_left(region_id.value());
    awaited_.insert(store_id);
  }
  MaybeAdvance();
}

void QuietRegions::OnAnswer(StoreId store_id, const txnpb::CheckLeadersResponse* response) {
  if (response != nullptr) answered_.insert(store_id);
  if (awaited_.erase(store_id) == 0) return;
  if (response != nullptr && response->has_roster()) {
    for (const uint64_t region_id : response->disturbed()) Disturb(RegionId(region_id));
  } else {
    DisturbAllWith(store_id);
  }
  MaybeAdvance();
}

void QuietRegions::MaybeAdvance() {
  if (awaited_.empty()) safe_ts_->store(std::max(safe_ts(), round_));
}

}  // namespace flotilla::store
