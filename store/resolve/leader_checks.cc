#include "store/resolve/leader_checks.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {

using txnpb::CheckLeadersRequest;

LeaderChecks::Member LeaderChecks::Member::Of(const RegionView& view) {
  return {view.self.id(), view.region.version(), view.peer->term.load()};
}

void LeaderChecks::Answer(const CheckLeadersRequest& request,
                          txnpb::CheckLeadersResponse& response) {
  MutexLock lock(mutex_);
  FollowChanges();
  Roster* const roster = request.has_quiet() ? Continue(request.quiet()) : nullptr;
  for (const CheckLeadersRequest::Leader& leader : request.leaders()) {
    const RegionId region_id(leader.region_id());
    const RegionViewPtr view = index_->Find(region_id);
    const Member here = view == nullptr ? Member() : Member::Of(*view);
    // A peer publishes a new term before it votes in it.
    const bool is_in_term = view != nullptr && here.term == leader.term();
    const bool has_version = view != nullptr && here.version == leader.version();
    if (!is_in_term) response.add_unconfirmed(region_id.value());
    if (has_version) marks_->Offer(*view, {leader.safe_ts(), leader.applied_index()});
    if (roster == nullptr || !leader.is_quiet()) continue;
    if (is_in_term && has_version) {
      roster->members[region_id] = here;
      marks_->Share(*view, leader.applied_index(), roster->safe_ts);
    } else {
      roster->disturbed.push_back(region_id);
    }
  }
  if (roster == nullptr) return;
  roster->safe_ts->store(request.quiet().safe_ts());
  response.set_has_roster(true);
  std::ranges::sort(roster->disturbed);
  for (const RegionId region_id : std::exchange(roster->disturbed, {}))
    response.add_disturbed(region_id.value());
}

// The replicas of a roster that is dropped or replaced keep its last safe timestamp.
LeaderChecks::Roster* LeaderChecks::Continue(const CheckLeadersRequest::Quiet& quiet) {
  const StoreId from(quiet.from_store_id());
  Roster& roster = rosters_[from];
  if (quiet.previous_round() == 0 && quiet.round() > roster.round) roster = {};
  if (roster.round != quiet.previous_round()) return nullptr;
  roster.round = quiet.round();
  roster.missed_rounds = 0;
  for (const uint64_t region_id : quiet.left()) Remove(roster, RegionId(region_id));
  return &roster;
}

void LeaderChecks::Remove(Roster& roster, RegionId region_id) {
  roster.members.erase(region_id);
  marks_->Unshare(region_id, roster.safe_ts.get());
}

void LeaderChecks::FollowChanges() {
  const RegionChanges::List changed = index_->changes().Take(*changes_);
  if (changed.has_all) {
    marks_->ForgetAllBut(*index_);
    rosters_.clear();
  }
  for (const RegionId region_id : changed.regions) {
    const RegionViewPtr view = index_->Find(region_id);
    if (view == nullptr) marks_->Forget(region_id);
    for (auto& [store_id, roster] : rosters_) {
      const auto member = roster.members.find(region_id);
      if (member == roster.members.end()) continue;
      if (view != nullptr && member->second == Member::Of(*view)) continue;
      Remove(roster, region_id);
      roster.disturbed.push_back(region_id);
    }
  }
}

void LeaderChecks::Tidy() {
  MutexLock lock(mutex_);
  FollowChanges();
  for (auto& [store_id, roster] : rosters_) ++roster.missed_rounds;
  std::erase_if(rosters_,
                [](const auto& entry) { return entry.second.missed_rounds > kMaxMissedRounds; });
}

}  // namespace flotilla::store
