// One round of spreading a group of regions (Holdings) over the stores by their weights.
//
// Zones, rules and disks limit who can give to whom, so the cluster's mean says little. Instead, a
// store's level is the score at which it and the stores that it can exchange replicas with would be
// even. Replicas move only from above that level to below it, and wait if those stores are busy. So
// no store gets a replica that it has to pass on.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_REPLICA_BALANCE_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_REPLICA_BALANCE_H_

#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pd/schedule/placement/holdings.h"
#include "pd/schedule/scheduler/balance.h"

namespace flotilla::pd {

// Work is counted in steps, each about as long as checking one store for a replica.
inline constexpr int64_t kStepsOfRound = 50'000;
// Rounding must not look like a difference.
inline constexpr double kEpsilon = 1e-6;
inline constexpr char kStoresAreBusy[] =
    "the stores that should exchange replicas are busy or at their limits";

class ReplicaBalance {
 public:
  struct Purpose {
    const char* desc = "";
    // The words between two stores in an operator's reason.
    std::string comparison;
    // The share of the mean by which two stores may differ.
    double tolerance_ratio = 0;
    // Nobody would try again later, so nearly empty regions do not wait for busy stores.
    bool is_once = false;
  };

  // `holdings` must use the view of `ahead`, which gets the operators.
  ReplicaBalance(Lookahead* ahead, Holdings holdings, Purpose purpose, env::Random* random);

  // Returns why it makes no more operators; empty: the stores are even.
  std::string Run();
  // Moves those replicas of the region whose stores have too many. False: there are none.
  bool MoveRegion(const RegionInfo& region);

  int64_t steps() const { return steps_; }
  // The bytes that stores lack of their levels, as far as this round has seen. A surplus is
  // negative.
  const std::map<StoreId, double>& lacking() const { return lacking_; }

 private:
  struct Member;
  struct Level {
    // Infinite: the store can give nothing away.
    double score = HUGE_VAL;
    // Regions are whole, so some stores must cross the level: those that are furthest from it.
    const Member* emptiest = nullptr;
    const Member* fullest = nullptr;
  };
  struct Member {
    double score() const { return amount / weight; }

    const StoreInfo* store = nullptr;
    double weight = 1;
    double amount = 0;
    // Its score by all regions, which decides between equals.
    double fullness = 0;
    double kept_free = 0;
    // It gives replicas away although others may have more.
    bool sheds = false;
    double first_amount = amount;
    // These are found when first needed.
    std::vector<MovableReplica> sample = {};
    std::optional<Level> level = {};
  };
  struct Move {
    const RegionInfo* region = nullptr;
    std::vector<std::pair<Member*, Member*>> from_to = {};
    int excess_partners = 0;
  };

  std::vector<Member*> FindSources();
  bool MayLeave(const RegionInfo& region, const Member& from) const;
  void DrawSample(Member& member, size_t count);
  const std::vector<MovableReplica>& SampleOf(Member& member);
  bool Relieves(const RegionInfo& region, const Member& from, const Member& to) const;
  // Whether the two stores would be closer, and the move would not be reversed.
  bool Evens(double amount, const Member& from, const Member& to) const;
  // nullopt: the move is impossible or useless. Otherwise it says whether `to` is ready.
  std::optional<bool> Judge(const MovableReplica& replica, double amount, const Member& from,
                            const Member& to);
  void ForEachTarget(const MovableReplica& replica, const Member& from,
                     absl::FunctionRef<void(Member&, bool is_ready)> visit);
  const Level& LevelOf(Member& from);
  Level FindLevel(const Member& from, const Member& emptiest);
  bool HasSurplus(Member& member);
  // Whether `to` would keep the amount, and `from` not need it back. REQUIRES: HasSurplus(from).
  bool Needs(const Member& to, double amount, Member& from);
  bool MustWait(const Member& member) const;

  // Adds the best target for this replica to `move`. So many `more` replicas will follow it.
  bool AddTarget(const MovableReplica& replica, Member& from, const StoreList& company, size_t more,
                 Move& move);
  std::optional<Move> Plan(const RegionInfo& region, const std::vector<Member*>& movers);
  // Other replicas move along if their stores have too much as well: that makes fewer partners.
  std::optional<Move> PlanWithOthers(const MovableReplica& replica, Member& from);
  bool MoveFrom(Member& from);
  bool Begin(const Move& move);

  Lookahead* const ahead_;
  const ScheduleView& view_;
  Holdings holdings_;
  const Purpose purpose_;
  env::Random* const random_;
  // They are ordered by their scores at the beginning.
  std::vector<Member> members_;
  // The stores that the replica checker empties.
  std::vector<Member> leaving_;
  absl::btree_map<StoreId, Member*> by_id_;
  // The members by their widest location label, so that a whole zone is ruled out at once.
  std::string zone_label_;
  std::map<std::string_view, std::vector<Member*>> zones_;
  // Stores with the same emptiest target share a level.
  std::map<StoreId, Level> levels_;
  std::map<StoreId, double> lacking_;
  double tolerance_ = 0;
  int64_t steps_ = 0;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_REPLICA_BALANCE_H_
