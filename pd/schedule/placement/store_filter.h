// How stores are judged: which may get a replica or a leader, and how full each is.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_FILTER_H_
#define FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_FILTER_H_

#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "flotilla/steering.pb.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// Why a store does not get a replica or a leader: the reasons that hold whatever the region is.

// Returns a reason such as "cordoned"; empty if the store may get a replica of that size.
std::string_view WhyNoReplica(const ScheduleView& view, const StoreInfo& store,
                              uint64_t region_bytes);
std::string_view WhyNoLeader(const ScheduleView& view, const StoreInfo& store);

enum class LeaderRules { kFollow, kIgnore };

// May a peer of this region lead? A voter that is neither down nor catching up, on a store that may
// get leaders, where the placement rules allow one.
bool MayLead(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer,
             LeaderRules rules = LeaderRules::kFollow);

// Is `to` full, and `from` not? A leader on a full store refuses writes that add data, and its
// snapshots wait for the disk's reserve: none is moved there to make stores more alike.
bool IsLeftForFull(const StoreInfo& from, const StoreInfo& to);

// Do the placement rules let the region's replica on that store lead?
bool RulesLetLead(const ScheduleView& view, const RegionInfo& region, const StoreInfo& store);

bool Matches(const StoreInfo& store, const steering::v1::PlacementRule& rule);

// Must the replica be replaced: is its store lost, or has its leader received nothing from it for
// as long as a store may be silent?
bool IsGone(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer);

// Is it gone only because its store is being removed, and still serves until then?
bool IsDrained(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer);

// 2: its store is silent, or its leader receives nothing from it; 1: it lags behind; 0: healthy.
int TroubleOf(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer);

// Reasons why stores were skipped, joined to a sentence.
class Refusals {
 public:
  void Add(std::string_view reason) { ++stores_[reason]; }
  // "2 stores are cordoned, 1 has a replica already".
  std::string ToString() const;

 private:
  absl::btree_map<std::string_view, int> stores_;
};

// How full a store is, in leaders and in data, compared with others: the number by which balancers
// go, with what operators under way will change.

// Returns the store's leaders divided by its weight.
double LeaderScore(const ScheduleView& view, const StoreInfo& store);
// Returns how much one leader changes that score.
double LeaderStep(const StoreInfo& store);

// Bytes for a weight of 1. Where a disk has less than a fifth left the same data count for more, up
// to ten times as much on a full one, so that the others are filled first.
double RegionScore(const ScheduleView& view, const StoreInfo& store);
// Returns how much a replica of `cost` changes that score.
double RegionStep(const StoreInfo& store, int64_t cost);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_FILTER_H_
