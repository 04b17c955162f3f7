// What can be saved when most replicas of some regions are permanently lost.
//
// A pure function of PD's metadata and the surviving stores' reports. PD may be stale: regions may
// have split, merged or moved just before the failure. So the latest epoch of a region wins,
// whatever its source, and of regions whose ranges overlap the newer one has the keys.
#ifndef FLOTILLA_CLIENT_CLI_RECOVER_RECOVERY_PLAN_H_
#define FLOTILLA_CLIENT_CLI_RECOVER_RECOVERY_PLAN_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "common/base/key_range.h"
#include "flotilla/recovery.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::cli {

struct Survivor {
  uint64_t store = 0;
  recovery::v1::Replica replica;
};

// Stores by their ids.
struct RecoveryView {
  std::set<uint64_t> lost;
  // Neither lost nor answering: they may have what is needed.
  std::set<uint64_t> silent;
  // All that PD knows, in key order.
  std::vector<pdpb::Region> regions;
  // Whatever is left in the ranges in doubt.
  std::vector<Survivor> survivors;
};

enum class RecoveryStep {
  kRevive,       // Recover from the first of the survivors.
  kAwaitLeader,  // It has a quorum again, but no leader has reported to PD yet.
  kWait,         // For what `reason` says.
  kCreate,       // Nothing is left: a region without data would take its place.
};

enum class PossibleLoss {
  kNothing,  // The survivor led: it has all that was acknowledged, unless others led after it.
  kLatest,   // What was acknowledged and had not reached the survivor.
  kSome,     // Like kLatest, and some loss is certain: PD has a later epoch.
  kEverything,
};

struct RegionPlan {
  uint64_t region_id = 0;  // 0: PD knows of no region there.
  KeyRange range;          // The bounds are region keys.
  // The lost stores that held a member of the region.
  std::vector<uint64_t> lost_stores;
  // The survivor with the furthest log is first: it has everything that the others have committed.
  std::vector<Survivor> survivors;
  RecoveryStep step = RecoveryStep::kWait;
  std::string reason;
  PossibleLoss loss = PossibleLoss::kEverything;
  // On stores that are not lost. Such a region loses nothing, and recovers by itself.
  bool has_majority = false;
  // For the first survivor.
  recovery::v1::Revival revival;
  // The version that the region gets if it has to be created.
  uint64_t version = 0;
};

struct RecoveryPlan {
  std::vector<RegionPlan> regions;  // In key order.
  // Regions that have a majority and a leader, and are left alone.
  uint64_t sound = 0;

  // Are regions only without a leader because PD has just started, and has no reports yet?
  bool IsEarly() const;
  // Counts those among the sound ones.
  void SetAsideLeaderless();
};

// The part of the key space that no region covers yet; first all of it. Not thread-safe.
class FreeRanges {
 public:
  // `range` is covered from now on; parts of it may have been before.
  void Take(const KeyRange& range);
  // What is free of `range`, in order; none of the pieces touches the next.
  std::vector<KeyRange> Within(const KeyRange& range) const;

 private:
  std::map<std::string, std::string> ends_{{"", ""}};  // By start; an end "" is that of all keys.
};

// Are the voters on other stores a majority, in a joint state of both halves?
bool HasMajorityWithout(const metapb::Region& region, const std::set<uint64_t>& lost);

// Returns the ranges about which the stores must be asked, because PD knows no region there that
// has a majority and a leader.
std::vector<KeyRange> RangesInDoubt(const std::vector<pdpb::Region>& regions,
                                    const std::set<uint64_t>& lost);

RecoveryPlan MakeRecoveryPlan(const RecoveryView& view);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_RECOVER_RECOVERY_PLAN_H_
