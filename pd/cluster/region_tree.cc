#include "pd/cluster/region_tree.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"

namespace flotilla::pd {
namespace {

bool SamePeers(const metapb::Region& a, const metapb::Region& b) {
  if (a.peers_size() != b.peers_size()) return false;
  for (int i = 0; i < a.peers_size(); ++i) {
    const metapb::Peer& x = a.peers(i);
    const metapb::Peer& y = b.peers(i);
    if (x.id() != y.id() || x.store_id() != y.store_id() || x.role() != y.role()) return false;
  }
  return true;
}

bool SameMeta(const metapb::Region& a, const metapb::Region& b) {
  return a.start_key() == b.start_key() && a.end_key() == b.end_key() &&
         a.region_epoch().version() == b.region_epoch().version() &&
         a.region_epoch().conf_ver() == b.region_epoch().conf_ver() && SamePeers(a, b);
}

absl::Status Stale(const RegionInfo& region, const RegionInfo& known) {
  return absl::FailedPreconditionError(absl::StrCat("stale report of ", DescribeRegion(region.meta),
                                                    ", known is ", DescribeRegion(known.meta)));
}

}  // namespace

absl::Status RegionTree::CheckFresh(const RegionInfo& region, const RegionPtr& origin,
                                    const std::vector<RegionPtr>& overlaps) const {
  if (origin != nullptr) {
    if (region.version() < origin->version() || region.conf_ver() < origin->conf_ver()) {
      return Stale(region, *origin);
    }
    if (region.version() == origin->version() && region.conf_ver() == origin->conf_ver() &&
        region.term < origin->term) {
      return absl::FailedPreconditionError(
          absl::StrCat(DescribeRegion(region.meta), " reported by the leader of term ", region.term,
                       ", but PD has a leader of term ", origin->term));
    }
  }
  for (const RegionPtr& other : overlaps) {
    if (other->version() > region.version()) return Stale(region, *other);
  }
  return absl::OkStatus();
}

absl::StatusOr<RegionTree::PutOutcome> RegionTree::Put(RegionPtr region, env::Instant now) {
  const RegionPtr origin = Find(region->id());
  PutOutcome outcome;
  outcome.meta_changed = origin == nullptr || !SameMeta(origin->meta, region->meta);
  std::vector<RegionPtr> overlaps;
  // Nearly all reports: what did not move overlaps nothing.
  if (outcome.meta_changed) {
    overlaps = Scan({region->start(), region->end()}, 0);
    std::erase_if(overlaps, [&](const RegionPtr& other) { return other->id() == region->id(); });
  }
  if (absl::Status status = CheckFresh(*region, origin, overlaps); !status.ok()) return status;

  if (!outcome.meta_changed && origin->leader.id() == region->leader.id()) {
    Refresh(std::move(region));
    return outcome;
  }

  const auto note_if_split = [&](const RegionPtr& old) {
    if (old == nullptr) return;
    if (old->CanSplitAt(region->start()) || old->CanSplitAt(region->end())) {
      outcome.split.push_back(old);
    }
  };
  note_if_split(origin);
  std::ranges::for_each(overlaps, note_if_split);

  RegionPast past;
  past.range_since = now;
  if (origin != nullptr) {
    CountMoves(*origin, *region);
    const RegionPast before = Erase(origin);
    const bool same_range = origin->start() == region->start() && origin->end() == region->end();
    if (same_range) past = before;
    // A merge that was cancelled has stopped the region, so the next attempt must wait.
    if (origin->meta.region_epoch().version() != region->meta.region_epoch().version()) {
      past.range_since = now;
    }
    if (origin->HasLeader() && origin->term != region->term) past.leader_since = now;
  }
  past.OnReport(*region);
  for (const RegionPtr& other : overlaps) {
    Erase(other);
    outcome.removed.push_back(other->id());
  }
  Insert(region, past);
  return outcome;
}

RegionPtr RegionTree::Find(RegionId id) const {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : it->second->region;
}

const RegionPast* RegionTree::PastOf(RegionId id) const {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : &it->second->past;
}

RegionPtr RegionTree::FindByKey(std::string_view key) const {
  auto it = by_start_.upper_bound(std::string(key));
  if (it == by_start_.begin()) return nullptr;
  --it;
  const RegionPtr& region = it->second->region;
  return region->end().empty() || key < region->end() ? region : nullptr;
}

RegionPtr RegionTree::FindPrevious(std::string_view key) const {
  const RegionPtr current = FindByKey(key);
  if (current == nullptr || current->start().empty()) return nullptr;
  auto it = by_start_.find(current->start());
  if (it == by_start_.begin()) return nullptr;
  --it;
  // A hole between the two means that the neighbour is not known.
  return it->second->region->end() == current->start() ? it->second->region : nullptr;
}

std::vector<RegionPtr> RegionTree::Scan(const KeyRange& range, size_t limit) const {
  std::vector<RegionPtr> found;
  auto it = by_start_.upper_bound(range.start);
  if (it != by_start_.begin()) {
    const auto before = std::prev(it);
    if (before->second->region->end().empty() || before->second->region->end() > range.start)
      it = before;
  }
  for (; it != by_start_.end(); ++it) {
    if (!range.end.empty() && it->first >= range.end) break;
    found.push_back(it->second->region);
    if (limit != 0 && found.size() >= limit) break;
  }
  return found;
}

std::vector<RegionPtr> RegionTree::NextById(RegionId after, size_t limit) const {
  std::vector<RegionPtr> found;
  for (auto it = by_id_.upper_bound(after); it != by_id_.end() && found.size() < limit; ++it) {
    found.push_back(it->second->region);
  }
  return found;
}

void RegionTree::Refresh(RegionPtr region) {
  Known& known = *by_id_.find(region->id())->second;
  CountReport(known, -1);
  known.past.OnReport(*region);
  known.region = std::move(region);
  CountReport(known, 1);
}

const RingCensus& RegionTree::CensusOf(const HashRing& ring) const {
  const auto [it, is_new] = rings_.try_emplace(ring.keyspace, ring);
  if (is_new) {
    for (const RegionPtr& region : Scan(ring.range(), 0)) {
      if (KeyspaceAt(region->start()) == ring.keyspace) it->second.Count(*region, 1);
    }
  }
  it->second.Settle();
  return it->second;
}

const StoreRegions& RegionTree::On(StoreId store) const {
  const auto it = stores_.find(store);
  return it == stores_.end() ? none_ : it->second;
}

int RegionTree::PeerCount(StoreId store) const {
  const StoreRegions& regions = On(store);
  return static_cast<int>(regions.led.size() + regions.followed.size());
}

int RegionTree::LeaderCount(StoreId store) const { return static_cast<int>(On(store).led.size()); }

void RegionTree::Insert(const RegionPtr& region, const RegionPast& past) {
  const auto [it, new_id] =
      by_id_.emplace(region->id(), std::make_unique<Known>(Known{region, past}));
  const bool new_start = by_start_.emplace(region->start(), it->second.get()).second;
  CHECK(new_start && new_id) << DescribeRegion(region->meta) << " overlaps what is in the tree";
  CountPlacement(*region, 1);
  CountReport(*it->second, 1);
}

RegionPast RegionTree::Erase(const RegionPtr& region) {
  by_start_.erase(region->start());
  const auto it = by_id_.find(region->id());
  CHECK(it != by_id_.end()) << DescribeRegion(region->meta);
  const RegionPast past = it->second->past;
  CountPlacement(*region, -1);
  CountReport(*it->second, -1);
  by_id_.erase(it);
  return past;
}

void RegionTree::CountPlacement(const RegionInfo& region, int sign) {
  for (const metapb::Peer& peer : region.meta.peers()) {
    StoreRegions& store = stores_[StoreId(peer.store_id())];
    const bool leads = region.HasLeader() && peer.id() == region.leader.id();
    (leads ? store.led : store.followed).Set(region.id(), sign > 0);
    for (const metapb::Peer& other : region.meta.peers()) {
      if (&other == &peer || !WillVote(peer) || !WillVote(other)) continue;
      const auto partner = store.partners.try_emplace(StoreId(other.store_id())).first;
      partner->second += sign;
      if (partner->second == 0) store.partners.erase(partner);
    }
  }
  if (region.HasLeader()) led_count_ += sign;
  const std::hash<std::string> hash;
  border_sum_ += sign * (hash(region.start()) - hash(region.end()));
  const auto keyspace = rings_.empty() ? std::nullopt : KeyspaceAt(region.start());
  const auto ring = keyspace.has_value() ? rings_.find(*keyspace) : rings_.end();
  if (ring == rings_.end()) return;
  ring->second.Count(region, sign);
  // The regions of a deleted keyspace are merged away.
  if (ring->second.regions().size() == 0) rings_.erase(ring);
}

void RegionTree::CountReport(const Known& known, int sign) {
  const RegionInfo& region = *known.region;
  const auto count_in = [&](absl::btree_set<RegionId>& set) {
    if (sign > 0) set.insert(region.id());
    if (sign < 0) set.erase(region.id());
  };
  const int64_t bytes = sign * static_cast<int64_t>(region.approximate_bytes);
  for (const metapb::Peer& peer : region.meta.peers()) {
    StoreRegions& store = stores_[StoreId(peer.store_id())];
    store.bytes += bytes;
    const bool lags = !region.HasLeader() || region.IsPending(PeerId(peer.id())) ||
                      region.IsDown(PeerId(peer.id()));
    if (lags && peer.role() == metapb::Learner) store.arriving += bytes;
    if (lags && peer.role() != metapb::Learner) count_in(store.lagging);
    if (!region.HasLeader() || peer.id() != region.leader.id()) continue;
    store.led_bytes += bytes;
    if (sign > 0) store.flow += known.past.flow;
    if (sign < 0) store.flow -= known.past.flow;
  }
  if (known.past.IsHot()) count_in(hot_);
}

void RegionTree::CountMoves(const RegionInfo& before, const RegionInfo& after) {
  const auto bytes = static_cast<int64_t>(after.approximate_bytes);
  for (const metapb::Peer& peer : after.meta.peers()) {
    const StoreId store(peer.store_id());
    if (before.PeerOn(store) == nullptr) stores_[store].gained += bytes;
  }
  for (const metapb::Peer& peer : before.meta.peers()) {
    const StoreId store(peer.store_id());
    if (after.PeerOn(store) == nullptr) stores_[store].given += bytes;
  }
}

}  // namespace flotilla::pd
