// Spreads leaders over the stores by their weights: from a store that leads much to one that leads
// little.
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

// A round tries the stores at each end of the ranking, and random ones, since those may be stuck.
constexpr size_t kExtremesTried = 4;
constexpr size_t kStoresTried = 16;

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
  // Whether it leads enough more (1) or less (-1) than a partner. That is cheaper than sampling.
  bool DiffersFromPartner(const StoreInfo& store, double sign) const {
    const double score = LeaderScore(view_, store);
    return std::ranges::any_of(
        view_.cluster.regions.On(store.id()).partners, [&](const auto& entry) {
          const StoreInfo* const other = view_.Store(entry.first);
          return other != nullptr &&
                 sign * (score - LeaderScore(view_, *other)) >= Tolerance(store, *other);
        });
  }
  bool MayMove(const RegionInfo& region) const {
    return IsMovable(view_, region, region.leader_store()) && view_.RingOf(region) == nullptr;
  }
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
  if (!view_.HasTransferRoom(from.store->id()) || !DiffersFromPartner(*from.store, 1))
    return std::nullopt;
  const RegionSet& led = view_.cluster.regions.On(from.store->id()).led;
  for (size_t i = 0; i < view_.config().leader_balance.attempts && led.size() > 0; ++i) {
    const RegionPtr region = view_.cluster.regions.Find(led.at(random_.Uniform(led.size())));
    if (!MayMove(*region)) continue;
    const StoreId to = PickNextLeader(view_, *region, {from.store->id()});
    if (to == StoreId()) continue;
    if (auto op = Move(*region, *from.store, *view_.Store(to))) return op;
  }
  return std::nullopt;
}

std::optional<Operator> LeaderBalance::BringTo(const RankedStore& to) {
  if (!WhyNoLeader(view_, *to.store).empty() || !view_.HasTransferRoom(to.store->id()) ||
      !DiffersFromPartner(*to.store, -1)) {
    return std::nullopt;
  }
  const RegionSet& followed = view_.cluster.regions.On(to.store->id()).followed;
  for (size_t i = 0; i < view_.config().leader_balance.attempts && followed.size() > 0; ++i) {
    const RegionPtr region =
        view_.cluster.regions.Find(followed.at(random_.Uniform(followed.size())));
    if (!MayMove(*region) || !MayLead(view_, *region, *region->PeerOn(to.store->id()))) {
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
  Lookahead ahead(view);
  LeaderBalance balance(ahead.view(), random);
  const std::vector<RankedStore>& stores = balance.ranking().stores;
  if (stores.size() < 2) return Decision::Nothing("fewer than two stores can be balanced");
  if (balance.ranking().IsEven(view.config().leader_balance.tolerance_ratio *
                               balance.ranking().mean)) {
    return Decision::Nothing("the stores are even");
  }
  for (const double sign : {1, -1}) {
    std::vector<RankedStore> tried = stores;
    if (sign > 0) std::ranges::reverse(tried);
    if (tried.size() > kStoresTried) {
      Shuffle(tried.begin() + kExtremesTried, tried.end(), random);
      tried.resize(kStoresTried);
    }
    while (!tried.empty() && ahead.HasRoom()) {
      const auto next = std::ranges::max_element(tried, {}, [&](const RankedStore& one) {
        return sign * LeaderScore(ahead.view(), *one.store);
      });
      if (auto op = sign > 0 ? balance.TakeFrom(*next) : balance.BringTo(*next)) {
        ahead.Add(*std::move(op));
      } else {
        tried.erase(next);
      }
    }
  }
  return Decision::Of(ahead.Take(),
                      absl::StrCat("store ", stores.back().store->id().value(),
                                   " has the most leaders, but no region was found whose "
                                   "leader can move to a store with fewer"));
}

}  // namespace flotilla::pd
