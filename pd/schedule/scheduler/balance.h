// What the balancers share: the ranking of stores, the move of one replica, and a view that
// includes their own decisions.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/env/random.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_choice.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// A store that takes part in balancing.

struct RankedStore {
  const StoreInfo* store = nullptr;
  double score = 0;
  // How much the smallest move changes the score.
  double step = 0;
};

struct StoreRanking {
  // The stores that serve and are not cordoned, the lowest score first. A store of weight 0 is
  // listed only while it has something to give.
  std::vector<RankedStore> stores;
  // The score that all would have if they were even.
  double mean = 0;

  // Returns true if no move would bring two stores closer that differ by `tolerance` or more.
  // Comparing the first and the last is not enough: a store of little weight is far from the others
  // both with no region and with one.
  bool IsEven(double tolerance) const;
};

StoreRanking RankByLeaders(const ScheduleView& view);

// Empty once nine tenths of the leaders are known: until then the counts are unreliable.
std::string WhyTooEarly(const ScheduleView& view);

// The region has a leader and no operator, and is not changing.
bool IsIdle(const ScheduleView& view, const RegionInfo& region);
// It is idle, and all its replicas are available.
bool IsWell(const ScheduleView& view, const RegionInfo& region);
// Like IsWell, but excludes hot regions led by `from`, which another scheduler balances. If `from`
// is nearly full, replicas may be behind: without room for a snapshot they stay behind.
bool IsMovable(const ScheduleView& view, const RegionInfo& region, StoreId from);

template <typename Iterator>
void Shuffle(Iterator first, Iterator last, env::Random& random) {
  for (; first != last; ++first)
    std::iter_swap(first, first + static_cast<ptrdiff_t>(random.Uniform(last - first)));
}

// Collects operators, and has a view in which they are already under way.
class Lookahead {
 public:
  // `base` must outlive it.
  explicit Lookahead(const ScheduleView& base);
  Lookahead(const Lookahead&) = delete;
  Lookahead& operator=(const Lookahead&) = delete;

  const ScheduleView& view() const { return view_; }
  bool IsEmpty() const { return operators_.empty(); }
  bool HasRoom() const { return view_.room > 0 && operators_.size() < kMaxOperators; }
  void Add(Operator op);
  std::vector<Operator> Take() { return std::move(operators_); }

 private:
  // This bounds the time for which a decision holds the cluster's lock.
  static constexpr size_t kMaxOperators = 256;

  Influence influence_;
  const std::function<bool(RegionId)> is_busy_;
  ScheduleView view_;
  std::vector<Operator> operators_;
};

// A healthy replica that may move to a store that fits the placement rules equally well.
class MovableReplica {
 public:
  // Both must outlive it.
  MovableReplica(const ScheduleView& view, const RegionInfo& region, StoreId from);

  // False: the region has not the voters that the placement rules want, or none of them wants this
  // replica. The checkers handle that. The functions below require true.
  bool IsValid() const { return wish_.has_value(); }
  const RegionInfo& region() const { return wish_->region; }
  const StoreList& others() const { return wish_->beside; }

  // Whether it may go there while others move too. They swap in two steps, and neither may lower
  // the isolation. So unless each replica has a zone to itself, all stay in theirs.
  bool MayGoInCompany(const StoreInfo& store) const;
  // Another replica of the region moves in the same operator.
  void OnOtherMoved(const StoreInfo& from, const StoreInfo& to);
  // False: every store that shares this label's value with `store` would isolate it worse.
  bool MayEnter(const std::string& label, const StoreInfo& store) const;
  // Why it cannot be there, at least as far from the others as now.
  Obstacle WhyNot(const StoreInfo& store, double kept_free) const;
  // Whether the move could begin now, and would not crowd the disk.
  bool MayGoTo(const StoreInfo& store) const;
  std::optional<Operator> MoveTo(StoreId to, const char* desc, std::string reason) const;

 private:
  const ScheduleView& view_;
  std::optional<ReplicaWish> wish_;
  double isolation_ = 0;
};

// The share of its disk that balance leaves free.
double KeptFreeByBalance(const ScheduleView& view, const StoreInfo& store);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_
