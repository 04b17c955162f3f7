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

// No move leaves less than this share of a disk free.
inline constexpr double kKeptFree = 0.1;

// Replicas leave a disk with less than this, and balance brings none to one with less than
// kAmpleFree. The gap keeps them from coming back.
inline constexpr double kScarceFree = 0.15;
inline constexpr double kAmpleFree = 0.2;

// Nearly empty regions are repaired even if other files fill most of the disks.
inline double KeptFreeByRepair(const RegionInfo& region) {
  return IsNearlyEmpty(region.approximate_bytes) ? 0 : kKeptFree;
}

// The bytes that a disk can take once the operators are done. PD knows only bounds, because recent
// moves may or may not show in the store's last report.
struct Room {
  double least = 0;
  double most = 0;
};
Room RoomOn(const ScheduleView& view, const StoreInfo& store, double kept_free);

// Whether its replicas take at least this share of its disk. If other files fill the disk instead,
// moves change little.
bool FillsDisk(const ScheduleView& view, const StoreInfo& store, double share);

struct Obstacle {
  static Obstacle Brief(std::string_view why) { return {why, true}; }
  bool IsNone() const { return why.empty(); }
  bool Lasts() const { return !IsNone() && !is_brief; }

  // Such as "cordoned".
  std::string_view why;
  // It ends by itself, so waiting is better than taking a worse store.
  bool is_brief = false;
};

// Whether the store of the region's leader may be asked for another snapshot.
bool CanSend(const ScheduleView& view, const RegionInfo& region);

// Why a store does not get a replica or a leader: the reasons that hold whatever the region is.
Obstacle WhyNoReplica(const ScheduleView& view, const StoreInfo& store, uint64_t bytes,
                      double kept_free);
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

// 2: its store is silent, or its leader receives nothing from it; 1: it lags behind, or its store
// fails; 0: healthy.
int TroubleOf(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer);
// By the health report, a replica on that store is of no use to the region. An idle region would
// not show that by itself.
bool FailsRegion(const ScheduleView& view, const RegionInfo& region, StoreId id);

// Reasons why stores were skipped, joined to a sentence.
class Refusals {
 public:
  void Add(std::string_view reason, size_t stores = 1) {
    if (stores > 0) stores_[reason] += stores;
  }
  // "2 stores are cordoned, 1 has a replica already".
  std::string ToString() const;

 private:
  absl::btree_map<std::string_view, size_t> stores_;
};

// How full a store is, in leaders and in data, compared with others: the number by which balancers
// go, with what operators under way will change.

// Returns the store's leaders divided by its weight.
double LeaderScore(const ScheduleView& view, const StoreInfo& store);
// Returns how much one leader changes that score.
double LeaderStep(const StoreInfo& store);

// The sum of CostOf for the store's replicas.
double RegionCostOn(const ScheduleView& view, StoreId store);
// It is always above 0.
double RegionWeight(const StoreInfo& store);
// That cost divided by that weight.
double RegionScore(const ScheduleView& view, const StoreInfo& store);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_FILTER_H_
