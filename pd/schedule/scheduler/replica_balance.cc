#include "pd/schedule/scheduler/replica_balance.h"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "common/pdclient/majority.h"
#include "pd/schedule/operator_builder.h"

namespace flotilla::pd {
namespace {

// Up to this number, each round tries all stores. Otherwise it tries random ones for kStepsOfRound.
constexpr size_t kFewStores = 64;
constexpr size_t kFewZones = 8;
constexpr size_t kSmallSample = 4;
constexpr int64_t kStepsOfRegion = 30;
// The data of a full store count so many times.
constexpr double kFullFactor = 10;

// A region refuses writes unless a majority of its voters has room.
bool LacksRoom(const ScheduleView& view, const RegionInfo& region) {
  return !HasMajority(region.meta, [&](const metapb::Peer& peer) {
    const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
    return store == nullptr || !store->IsFull();
  });
}

bool IsCrowded(const ScheduleView& view, const StoreInfo& store) {
  return RoomOn(view, store, kScarceFree).most < 0 && FillsDisk(view, store, kKeptFree);
}

bool IsUnused(const ScheduleView& view, const StoreInfo& store) {
  const StoreInfluence& coming = view.InfluenceOn(store.id());
  return coming.could_take_more && coming.adding + coming.adding_empty == 0;
}

// A store whose amount follows a common level, within bounds.
struct Vessel {
  double GainAt(double level) const {
    return std::clamp(level * weight - amount, least_gain, most_gain);
  }

  StoreId store;
  double weight;
  double amount;
  double least_gain;
  double most_gain;
};

// Returns the lowest level at which the vessels take all that they give, and `extra` besides.
double FillUp(const std::vector<Vessel>& vessels, double extra) {
  double low = 0;
  double high = 0;
  for (const Vessel& one : vessels) high = std::max(high, (one.amount + extra) / one.weight);
  for (int halvings = 0; halvings < 40; ++halvings) {
    const double level = (low + high) / 2;
    double gain = 0;
    for (const Vessel& one : vessels) gain += one.GainAt(level);
    (gain < extra ? low : high) = level;
  }
  return high;
}

}  // namespace

ReplicaBalance::ReplicaBalance(Lookahead* ahead, Holdings holdings, Purpose purpose,
                               env::Random* random)
    : ahead_(ahead),
      view_(ahead->view()),
      holdings_(std::move(holdings)),
      purpose_(std::move(purpose)),
      random_(random) {
  const bool repairs =
      view_.directives.SwitchOf("replica-checker", true).IsOn(view_.cluster.wall_ms);
  double amounts = 0;
  double weights = 0;
  for (const auto& [id, store] : view_.cluster.stores) {
    Member member{&store, RegionWeight(store), holdings_.On(id), RegionScore(view_, store),
                  KeptFreeByBalance(view_, store)};
    const bool has_any = member.amount > kEpsilon;
    const bool is_unwanted = store.settings.region_weight <= 0 || store.IsLost(view_.now());
    member.sheds = has_any && (is_unwanted || store.IsFull() || IsCrowded(view_, store));
    if (is_unwanted && !has_any) continue;
    if (store.IsLost(view_.now())) {
      if (repairs) leaving_.push_back(std::move(member));
    } else if (!store.IsDisconnected(view_.now()) && !store.IsUnreachable(view_.now()) &&
               !store.settings.cordoned) {
      amounts += member.amount;
      weights += member.weight;
      members_.push_back(std::move(member));
    }
  }
  if (weights > 0) tolerance_ = purpose_.tolerance_ratio * amounts / weights;
  std::ranges::sort(members_, {}, [](const Member& one) {
    return std::tuple(one.score(), one.fullness, one.store->id());
  });
  const std::vector<std::string>& labels = view_.config().replica.location_labels;
  if (!labels.empty()) zone_label_ = labels[0];
  for (Member& member : members_) {
    by_id_[member.store->id()] = &member;
    zones_[member.store->Label(zone_label_)].push_back(&member);
  }
  steps_ = kStepsOfRegion + 10 * std::ssize(members_);
}

std::vector<ReplicaBalance::Member*> ReplicaBalance::FindSources() {
  const double smallest = holdings_.Smallest();
  double lowest = HUGE_VAL;
  for (const Member& to : members_) lowest = std::min(lowest, to.score() + smallest / to.weight);
  std::vector<Member*> sources;
  for (auto from = members_.rbegin(); from != members_.rend(); ++from) {
    const bool is_fuller = from->score() - members_[0].score() >= tolerance_ &&
                           from->score() - smallest / from->weight >= lowest - kEpsilon;
    if (from->sheds || is_fuller) sources.push_back(&*from);
  }
  const bool has_many = members_.size() > kFewStores;
  if (has_many) Shuffle(sources.begin(), sources.end(), *random_);
  // The order differs between rounds, so stores that cannot give never use up all of them.
  if (has_many && random_->Chance(0.5)) return sources;
  std::stable_partition(sources.begin(), sources.end(), [&](const Member* one) {
    return one->sheds || (has_many && zones_.size() <= kFewZones &&
                          zones_[one->store->Label(zone_label_)].back() == one);
  });
  return sources;
}

std::string ReplicaBalance::Run() {
  if (members_.size() < 2) return "fewer than two stores can be balanced";
  std::vector<Member*> turns = FindSources();
  if (turns.empty()) return "";
  const bool has_few = members_.size() <= kFewStores;
  for (size_t i = 0; i < turns.size() && ahead_->HasRoom() &&
                     (steps_ < kStepsOfRound || (has_few && ahead_->IsEmpty()));
       ++i) {
    if (has_few) {
      const auto next = turns.begin() + static_cast<ptrdiff_t>(i);
      std::iter_swap(next, std::ranges::max_element(next, turns.end(), {}, [](const Member* one) {
                       return std::tuple(one->sheds, one->score(), one->fullness);
                     }));
    }
    Member* const from = turns[i];
    if (MoveFrom(*from)) turns.push_back(from);
  }
  if (!levels_.empty()) return kStoresAreBusy;
  return absl::StrCat(
      "store ", members_.back().store->id().value(), " is the fullest and store ",
      members_.front().store->id().value(),
      " the emptiest, but no region was found whose move would improve the balance");
}

bool ReplicaBalance::MayLeave(const RegionInfo& region, const Member& from) const {
  if (from.store->IsLost(view_.now())) {
    return IsIdle(view_, region) && HasMajority(region.meta, [&](const metapb::Peer& peer) {
             return TroubleOf(view_, region, peer) == 0;
           });
  }
  // All followers are behind just after a split.
  if (purpose_.is_once) return IsIdle(view_, region) && region.down_peers.empty();
  return IsMovable(view_, region, from.store->id());
}

void ReplicaBalance::DrawSample(Member& member, size_t count) {
  member.sample.clear();
  for (const RegionPtr& region :
       holdings_.Sample(member.store->id(), count, members_[0].store->id(), *random_)) {
    steps_ += kStepsOfRegion;
    if (!MayLeave(*region, member)) continue;
    MovableReplica replica(view_, *region, member.store->id());
    if (replica.IsValid()) member.sample.push_back(std::move(replica));
  }
}

const std::vector<MovableReplica>& ReplicaBalance::SampleOf(Member& member) {
  if (member.sample.empty())
    DrawSample(member, members_.size() > kFewStores ? kSmallSample
                                                    : view_.config().region_balance.attempts);
  return member.sample;
}

bool ReplicaBalance::Relieves(const RegionInfo& region, const Member& from,
                              const Member& to) const {
  const StoreInfo& store = *from.store;
  if (store.settings.region_weight <= 0 || store.IsLost(view_.now())) return true;
  if (store.IsFull() && LacksRoom(view_, region)) return true;
  if (!IsCrowded(view_, store)) return false;
  // The target must stay clearly roomier, or the replica would move on.
  const double free = RoomOn(view_, store, 0).most / static_cast<double>(store.stats.capacity());
  return RoomOn(view_, *to.store, free + kAmpleFree - kScarceFree).least >=
         static_cast<double>(region.approximate_bytes);
}

bool ReplicaBalance::Evens(double amount, const Member& from, const Member& to) const {
  const double factor = from.sheds && from.store->IsFull() ? kFullFactor : 1;
  return factor * from.score() - to.score() >=
         std::max(tolerance_, factor * amount / from.weight + amount / to.weight - kEpsilon);
}

std::optional<bool> ReplicaBalance::Judge(const MovableReplica& replica, double amount,
                                          const Member& from, const Member& to) {
  steps_ += from.sheds;
  const bool relieves = from.sheds && Relieves(replica.region(), from, to);
  if (!relieves && !Evens(amount, from, to)) return std::nullopt;
  ++steps_;
  const Obstacle obstacle =
      replica.WhyNot(*to.store, relieves ? KeptFreeByRepair(replica.region()) : to.kept_free);
  if (obstacle.Lasts() || (to.store->is_outlier && !relieves)) return std::nullopt;
  if (!relieves && (MustWait(from) || MustWait(to))) return false;
  return obstacle.IsNone() ||
         (purpose_.is_once && IsNearlyEmpty(replica.region().approximate_bytes));
}

void ReplicaBalance::ForEachTarget(const MovableReplica& replica, const Member& from,
                                   absl::FunctionRef<void(Member&, bool)> visit) {
  const double amount = holdings_.Of(replica.region());
  steps_ += std::ssize(members_) / 32;
  for (const auto& [zone, members] : zones_) {
    if (members.size() > 1 && !replica.MayEnter(zone_label_, *members[0]->store)) continue;
    for (Member* to : members) {
      if (const std::optional<bool> is_ready = Judge(replica, amount, from, *to))
        visit(*to, *is_ready);
    }
  }
}

const ReplicaBalance::Level& ReplicaBalance::LevelOf(Member& from) {
  if (from.level.has_value()) return *from.level;
  const Member* emptiest = nullptr;
  for (const MovableReplica& replica : SampleOf(from)) {
    const auto rank = [amount = holdings_.Of(replica.region())](const Member& one) {
      return std::pair((one.first_amount + amount) / one.weight, &one);
    };
    ForEachTarget(replica, from, [&](const Member& to, bool) {
      if (emptiest == nullptr || rank(to) < rank(*emptiest)) emptiest = &to;
    });
    if (emptiest == members_.data()) break;
  }
  if (emptiest == nullptr) return from.level.emplace(Level());
  const auto [it, is_new] = levels_.try_emplace(emptiest->store->id());
  if (is_new) {
    // A large cluster would otherwise spend the whole round on its first level.
    const int64_t before = steps_;
    it->second = FindLevel(from, *emptiest);
    steps_ = std::min(steps_, before + kStepsOfRound / 8);
  }
  return from.level.emplace(it->second);
}

ReplicaBalance::Level ReplicaBalance::FindLevel(const Member& from, const Member& emptiest) {
  const RegionInfo& typical = from.sample.front().region();
  const double bytes_of_unit =
      holdings_.IsBySize() ? 1 : static_cast<double>(CostOf(typical)) / holdings_.Of(typical);
  const auto gives = [&](Member& one) {
    return (one.sheds || Evens(holdings_.Smallest(), one, emptiest)) &&
           std::ranges::any_of(SampleOf(one), [&](const MovableReplica& replica) {
             return Judge(replica, holdings_.Of(replica.region()), one, emptiest).has_value();
           });
  };
  const auto takes = [&](const Member& one) {
    return std::ranges::any_of(from.sample, [&](const MovableReplica& replica) {
      return !replica.WhyNot(*one.store, one.kept_free).Lasts();
    });
  };
  double extra = 0;
  for (Member& one : leaving_) extra += gives(one) ? one.amount : 0;
  std::vector<Vessel> vessels;
  const Member* fullest = &from;
  for (Member& one : members_) {
    const double spare = gives(one) ? one.amount : 0;
    if (one.store->settings.region_weight <= 0) {
      extra += spare;
      continue;
    }
    if (spare > 0 && one.score() > fullest->score() && !MustWait(one)) fullest = &one;
    double room = takes(one) ? RoomOn(view_, *one.store, one.kept_free).most / bytes_of_unit : 0;
    if (IsCrowded(view_, *one.store))
      room = std::max(-spare, RoomOn(view_, *one.store, kScarceFree).most / bytes_of_unit);
    if (spare > 0 || room > 0)
      vessels.push_back({one.store->id(), one.weight, one.amount, -spare, room});
  }
  const double level = FillUp(vessels, extra);
  for (const Vessel& one : vessels) {
    const double lack = one.GainAt(level);
    if (std::abs(lack) >= holdings_.Of(typical)) lacking_[one.store] = lack * bytes_of_unit;
  }
  return {std::max(level, emptiest.score() + holdings_.Smallest() / emptiest.weight / 2), &emptiest,
          fullest};
}

bool ReplicaBalance::HasSurplus(Member& member) {
  const double level = LevelOf(member).score;
  return member.sheds ? level != HUGE_VAL : member.score() > level + kEpsilon;
}

bool ReplicaBalance::Needs(const Member& to, double amount, Member& from) {
  if (from.store->IsFull()) return true;
  const Level& level = LevelOf(from);
  if (to.score() >= level.score - kEpsilon) return false;
  if (purpose_.is_once) return true;
  const auto with = [amount](const Member& one) { return (one.amount + amount) / one.weight; };
  const auto without = [amount](const Member& one) { return (one.amount - amount) / one.weight; };
  return with(to) <= std::max(level.score, with(*level.emptiest)) + kEpsilon &&
         (from.sheds ||
          without(from) >=
              std::min(level.score, without(*level.fullest) - amount / from.weight / 2) - kEpsilon);
}

bool ReplicaBalance::MustWait(const Member& member) const {
  return holdings_.IsBySize() && !member.sheds && view_.InfluenceOn(member.store->id()).awaits_ring;
}

bool ReplicaBalance::AddTarget(const MovableReplica& replica, Member& from,
                               const StoreList& company, size_t more, Move& move) {
  const double amount = holdings_.Of(replica.region());
  Member* best = nullptr;
  std::tuple<int, double, double> best_rank;
  int least_excess = INT32_MAX;
  ForEachTarget(replica, from, [&](Member& to, bool is_ready) {
    if (!Needs(to, amount, from)) return;
    if (more + move.from_to.size() > 0 && !replica.MayGoInCompany(*to.store)) return;
    const int excess = CountExcessPartners(view_, *to.store, company, more);
    least_excess = std::min(least_excess, excess);
    // On a store of little weight one replica counts for much, so the score after the move counts.
    const std::tuple rank(excess, (to.amount + amount) / to.weight, to.fullness);
    if (!is_ready || (best != nullptr && rank >= best_rank)) return;
    best = &to;
    best_rank = rank;
  });
  if (best == nullptr) return false;
  // A busy partner is worth waiting for, unless another store has nothing to do meanwhile.
  if (std::get<int>(best_rank) > least_excess && !IsUnused(view_, *best->store)) return false;
  move.from_to.emplace_back(&from, best);
  move.excess_partners += std::get<int>(best_rank);
  return true;
}

std::optional<ReplicaBalance::Move> ReplicaBalance::Plan(const RegionInfo& region,
                                                         const std::vector<Member*>& movers) {
  Move move{&region};
  for (Member* from : movers) {
    if (view_.InfluenceOn(from->store->id()).removals_left <= 0) return std::nullopt;
    MovableReplica replica(view_, region, from->store->id());
    for (const auto& [source, target] : move.from_to)
      replica.OnOtherMoved(*source->store, *target->store);
    StoreList company;
    for (const StoreInfo* other : replica.others()) {
      if (std::ranges::count(movers, other, &Member::store) == 0) company.push_back(other);
    }
    if (!AddTarget(replica, *from, company, movers.size() - move.from_to.size() - 1, move))
      return std::nullopt;
  }
  return move;
}

std::optional<ReplicaBalance::Move> ReplicaBalance::PlanWithOthers(const MovableReplica& replica,
                                                                   Member& from) {
  const RegionInfo& region = replica.region();
  std::vector<Member*> movers = {&from};
  if (!purpose_.is_once && (!PartnersMatter(view_) || from.sheds)) return Plan(region, movers);
  // A trial with the busy targets too shows which replicas have somewhere to go.
  std::vector<std::pair<const StoreInfo*, const StoreInfo*>> trial;
  const auto can_go = [&](Member& member) {
    MovableReplica one(view_, region, member.store->id());
    for (const auto& [source, target] : trial) one.OnOtherMoved(*source, *target);
    const size_t before = trial.size();
    ForEachTarget(one, member, [&, amount = holdings_.Of(region)](const Member& to, bool) {
      if (trial.size() == before && Needs(to, amount, member) && one.MayGoInCompany(*to.store))
        trial.emplace_back(member.store, to.store);
    });
    return trial.size() > before;
  };
  if (!can_go(from)) return Plan(region, movers);
  for (const StoreInfo* store : replica.others()) {
    Member* const other = by_id_[store->id()];
    if (other != nullptr && MayLeave(region, *other) && HasSurplus(*other) && can_go(*other))
      movers.push_back(other);
  }
  if (std::optional<Move> move = Plan(region, movers); move.has_value() || movers.size() == 1)
    return move;
  // The whole region is worth waiting for, but a slow store must not leave two others idle.
  std::optional<Move> alone = Plan(region, {&from});
  const bool are_idle = alone.has_value() && view_.InfluenceOn(from.store->id()).could_give_more &&
                        IsUnused(view_, *alone->from_to[0].second->store);
  return are_idle ? std::move(alone) : std::nullopt;
}

bool ReplicaBalance::MoveFrom(Member& from) {
  DrawSample(from, view_.config().region_balance.attempts);
  if (from.level.has_value() && from.level->emptiest == nullptr) from.level.reset();
  if (!HasSurplus(from) || view_.InfluenceOn(from.store->id()).removals_left <= 0) return false;
  // A full store refuses writes until it has room, so its largest regions go first.
  const bool is_full = from.store->IsFull();
  const auto rank = [&](const Move& move) {
    return is_full ? -CostOf(*move.region) : move.excess_partners;
  };
  std::vector<Move> moves;
  for (const MovableReplica& replica : from.sample) {
    if (!CanSend(view_, replica.region())) continue;
    std::optional<Move> move = PlanWithOthers(replica, from);
    if (!move.has_value()) continue;
    if (rank(*move) == 0 && Begin(*move)) return true;
    moves.push_back(*std::move(move));
  }
  std::ranges::stable_sort(moves, {}, rank);
  return std::ranges::any_of(moves, [this](const Move& move) { return Begin(move); });
}

bool ReplicaBalance::MoveRegion(const RegionInfo& region) {
  return CanSend(view_, region) &&
         std::ranges::any_of(region.meta.peers(), [&](const metapb::Peer& peer) {
           Member* const from = by_id_[StoreId(peer.store_id())];
           const MovableReplica replica(view_, region, StoreId(peer.store_id()));
           if (from == nullptr || !replica.IsValid() || !MayLeave(region, *from) ||
               !HasSurplus(*from))
             return false;
           const std::optional<Move> move = PlanWithOthers(replica, *from);
           return move.has_value() && Begin(*move);
         });
}

bool ReplicaBalance::Begin(const Move& move) {
  const RegionInfo& region = *move.region;
  WantedPeers wanted = PeersOf(region);
  for (const auto& [from, to] : move.from_to)
    wanted.emplace(to->store->id(), wanted.extract(from->store->id()).mapped());
  absl::StatusOr<std::vector<OpStep>> steps = PlanPeers(view_, region, wanted);
  if (!steps.ok()) return false;
  const StoreInfo& source = *move.from_to[0].first->store;
  std::string why =
      absl::StrCat(purpose_.comparison, " store ", move.from_to[0].second->store->id().value());
  if (IsCrowded(view_, source)) why = "is nearly full";
  if (source.IsFull()) why = "is full";
  ahead_->Add(MakeOperator(purpose_.desc, OperatorKind::kRegion, region, *std::move(steps),
                           absl::StrCat("store ", source.id().value(), " ", why)));
  for (const auto& [from, to] : move.from_to) {
    from->amount -= holdings_.Of(region);
    to->amount += holdings_.Of(region);
    to->fullness = RegionScore(view_, *to->store);
  }
  return true;
}

}  // namespace flotilla::pd
