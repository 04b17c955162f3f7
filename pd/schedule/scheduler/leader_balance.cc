// Spreads leaders over the stores by their weights: one transfer at a time, from a store that leads
// much to one that leads little. Also scatters one region's leader on request.
#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

// Try this many stores at each end of the ranking, so that a stuck one does not block the others.
constexpr size_t kStoresTried = 8;

class LeaderBalance {
 public:
  LeaderBalance(const ScheduleView& view, env::Random& random)
      : view_(view), random_(random), ranking_(RankByLeaders(view)) {}

  const StoreRanking& ranking() const { return ranking_; }
  // By how much the scores must differ for a transfer: more than it changes in both together.
  double Tolerance(const StoreInfo& from, const StoreInfo& to) const {
    const LeaderBalanceConfig& config = view_.config().leader_balance;
    return std::max(config.tolerance * (LeaderStep(from) + LeaderStep(to)) / 2,
                    config.tolerance_ratio * ranking_.mean);
  }
  // A leader less for a store that has many, or one more for a store that has few.
  std::optional<Operator> TakeFrom(const RankedStore& from);
  std::optional<Operator> BringTo(const RankedStore& to);

 private:
  std::optional<Operator> Move(const RegionInfo& region, const StoreInfo& from,
                               const StoreInfo& to) const;

  const ScheduleView& view_;
  env::Random& random_;
  const StoreRanking ranking_;
};

std::optional<Operator> LeaderBalance::Move(const RegionInfo& region, const StoreInfo& from,
                                            const StoreInfo& to) const {
  const double gap = LeaderScore(view_, from) - LeaderScore(view_, to);
  if (gap < Tolerance(from, to) || IsLeftForFull(from, to) || !view_.HasTransferRoom(from.id()) ||
      !view_.HasTransferRoom(to.id())) {
    return std::nullopt;
  }
  return MakeOperator(
      "balance-leader", OperatorKind::kLeader, region, {TransferLeader{from.id(), to.id()}},
      absl::StrCat("store ", from.id().value(), " has more leaders than store ", to.id().value()));
}

std::optional<Operator> LeaderBalance::TakeFrom(const RankedStore& from) {
  if (!view_.HasTransferRoom(from.store->id())) return std::nullopt;
  const RegionSet& led = view_.cluster.regions.On(from.store->id()).led;
  for (size_t i = 0; i < view_.config().leader_balance.attempts && led.size() > 0; ++i) {
    const RegionPtr region = view_.cluster.regions.Find(led.at(random_.Uniform(led.size())));
    if (!IsMovable(view_, *region, from.store->id())) continue;
    const StoreId to = PickNextLeader(view_, *region, {from.store->id()});
    if (to == StoreId()) continue;
    if (auto op = Move(*region, *from.store, *view_.Store(to))) return op;
  }
  return std::nullopt;
}

std::optional<Operator> LeaderBalance::BringTo(const RankedStore& to) {
  if (!WhyNoLeader(view_, *to.store).empty() || !view_.HasTransferRoom(to.store->id())) {
    return std::nullopt;
  }
  const RegionSet& followed = view_.cluster.regions.On(to.store->id()).followed;
  for (size_t i = 0; i < view_.config().leader_balance.attempts && followed.size() > 0; ++i) {
    const RegionPtr region =
        view_.cluster.regions.Find(followed.at(random_.Uniform(followed.size())));
    if (!IsMovable(view_, *region, region->leader_store()) ||
        !MayLead(view_, *region, *region->PeerOn(to.store->id()))) {
      continue;
    }
    const StoreInfo* const from = view_.Store(region->leader_store());
    if (from == nullptr || from->settings.cordoned) continue;
    if (auto op = Move(*region, *from, *to.store)) return op;
  }
  return std::nullopt;
}

}  // namespace

Decision BalanceLeaders(const ScheduleView& view, env::Random& random) {
  if (!view.config().balance_leaders) {
    return Decision::Nothing("schedule.balance-leaders is false");
  }
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  LeaderBalance balance(view, random);
  const std::vector<RankedStore>& stores = balance.ranking().stores;
  if (stores.size() < 2) return Decision::Nothing("fewer than two stores can be balanced");
  if (balance.ranking().IsEven(view.config().leader_balance.tolerance_ratio *
                               balance.ranking().mean)) {
    return Decision::Nothing("the stores are even");
  }
  for (size_t i = 0; i < std::min(stores.size(), kStoresTried); ++i) {
    if (auto op = balance.TakeFrom(stores[stores.size() - 1 - i])) {
      return Decision::Of(*std::move(op));
    }
    if (auto op = balance.BringTo(stores[i])) return Decision::Of(*std::move(op));
  }
  return Decision::Nothing(absl::StrCat("store ", stores.back().store->id().value(),
                                        " has the most leaders, but no region was found whose "
                                        "leader can move to a store with fewer"));
}

Operator ScatterLeader(const ScheduleView& view, const RegionInfo& region) {
  std::vector<OpStep> steps;
  const StoreId from = region.leader_store();
  const StoreInfo* const store = view.Store(from);
  const StoreId to = PickNextLeader(view, region, {from});
  // Moving there must leave it with fewer leaders than the present store has now.
  const bool helps =
      to != StoreId() && store != nullptr &&
      LeaderScore(view, *view.Store(to)) + LeaderStep(*view.Store(to)) < LeaderScore(view, *store);
  if (helps) steps.push_back(TransferLeader{from, to});
  return MakeOperator("scatter-region", OperatorKind::kLeader, region, std::move(steps),
                      "asked for");
}

}  // namespace flotilla::pd
