// Spreads the arcs of each keyspace that is partitioned by hash over the stores by their weights: a
// store that joins gets its share from the others, and nothing moves between those.
#include <algorithm>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

// Looked at in one round; of many rings the next round begins elsewhere.
constexpr size_t kRegionsARound = 20'000;
// This many stores are tried at each end of the ranking.
constexpr size_t kRingSourcesTried = 16;
constexpr size_t kRingTargetsTried = 64;
// This many pieces are tried between two stores; the next round begins elsewhere. If places differ
// in size and replicas are kept apart, some imbalance always remains.
constexpr size_t kPiecesTried = 16;
// A plan is charged this many steps for checking a replica against the placement rules.
constexpr int64_t kStepsOfTry = 50;
// In a plan, each round moves a leader at most once, and few are left after the first round.
constexpr int kLeaderRounds = 4;
constexpr char kAllEven[] = "all rings are balanced";
// Rounding must not look like a difference.
constexpr double kEpsilon = 1e-6;

struct ArcPiece {
  RegionPtr region;
  // Its share of an arc, which may have been split by size.
  double share = 1;
};

// What a store has of the ring, for its weight.
struct RingStore {
  const StoreInfo* store = nullptr;
  double weight = 1;
  double arcs = 0;
  // How much it has or leads in all: decides between equals.
  double fullness = 0;
  // Leaders that may still be moved to it or from it.
  int transfers_left = 0;

  // The end of the ranking is for those that shall have nothing.
  double score() const { return weight > 0 ? arcs / weight : std::numeric_limits<double>::max(); }
};

// Returns whether the stores differ by more than moving `share` would change in both.
bool IsWorthIt(const RingStore& from, const RingStore& to, double share) {
  if (to.weight <= 0 || from.weight <= 0) return to.weight > 0;
  return from.score() - to.score() >= share / from.weight + share / to.weight - kEpsilon;
}

// Would the two only change places, at the worst? Then what they lead elsewhere decides.
bool MayChangePlaces(const RingStore& from, const RingStore& to, double share) {
  if (to.weight <= 0 || from.weight <= 0) return false;
  const double change = share / from.weight + share / to.weight;
  return from.score() - to.score() >= change / 2 - kEpsilon;
}

class RingBalance {
 public:
  RingBalance(const ScheduleView& view, const HashRing& ring, env::Random& random)
      : view_(view), ring_(ring), random_(random) {}

  // One replica; or why nothing.
  Decision MoveReplica();
  // All leaders that have to move for each store to lead its share, as far as the stores have room
  // for transfers; or why nothing.
  Decision MoveLeaders();
  // Like repeated MoveReplica, without recounting the ring for each move.
  std::string MoveAllReplicas(absl::FunctionRef<void(Operator)> carry_out, int64_t& steps_left);

 private:
  using Stores = std::map<StoreId, RingStore>;

  // Empty: all arcs are cut out.
  std::string FindPieces();
  // As it will be when all operators are done.
  Stores Count(bool leaders) const;
  // Returns the stores that have or should have a part of the ring, ordered by score.
  std::vector<RingStore> RankByReplicas() const;
  std::optional<Operator> MoveOneReplica();
  // What the store has a replica of that could be moved.
  const std::vector<const ArcPiece*>& PiecesOn(StoreId store);
  bool MayLeave(const RegionInfo& region, StoreId store) const {
    return region.leader_store() == store ? MayMoveLeader(region) : IsWell(view_, region);
  }
  // Adds the piece to what its stores have (1), or takes it away (-1).
  void Recount(const ArcPiece& piece, int sign);
  std::optional<Operator> Move(const RingStore& from, const RingStore& to,
                               const std::vector<const ArcPiece*>& pieces);
  // The one of the region's stores that should lead it instead of `from`; null: none.
  RingStore* NextLeader(const ArcPiece& piece, const RingStore& from, Stores& stores) const;
  // Another scheduler places the leaders of hot regions.
  bool MayMoveLeader(const RegionInfo& region) const {
    return !view_.cluster.regions.hot().contains(region.id()) && IsWell(view_, region);
  }
  std::string Reason(const char* verb, const RingStore& from, const RingStore& to) const {
    return absl::StrCat("store ", from.store->id().value(), verb, " more of the ring of keyspace ",
                        ring_.keyspace.value(), " than store ", to.store->id().value());
  }

  const ScheduleView& view_;
  const HashRing& ring_;
  env::Random& random_;
  std::vector<ArcPiece> pieces_;
  double min_share_ = 1;
  Stores replicas_;
  // Caches the result of PiecesOn for each store, in the order of `pieces_`.
  std::map<StoreId, std::vector<const ArcPiece*>> pieces_on_;
  int64_t steps_ = 0;
};

std::string RingBalance::FindPieces() {
  const KeyRange range = ring_.range();
  const std::string not_cut = absl::StrCat("the arcs of keyspace ", ring_.keyspace.value(),
                                           " do not all have regions of their own yet");
  std::map<uint32_t, double> regions_of_arc;
  for (RegionPtr& region : view_.cluster.regions.Scan(range, 0)) {
    // Arcs without regions of their own yet cannot be attributed to stores.
    if (region->start() < range.start) return not_cut;
    regions_of_arc[ring_.ArcAt(region->start())] += 1;
    pieces_.push_back({std::move(region), 1});
  }
  for (ArcPiece& piece : pieces_) {
    piece.share = 1 / regions_of_arc[ring_.ArcAt(piece.region->start())];
    min_share_ = std::min(min_share_, piece.share);
  }
  return regions_of_arc.size() == ring_.arcs ? "" : not_cut;
}

RingBalance::Stores RingBalance::Count(bool leaders) const {
  Stores stores;
  for (const auto& [id, store] : view_.cluster.stores) {
    const double weight = leaders ? store.settings.leader_weight : store.settings.region_weight;
    if (!store.IsServing(view_.now()) || store.settings.cordoned) continue;
    const double fullness = leaders ? LeaderScore(view_, store) : RegionScore(view_, store);
    const StoreInfluence& coming = view_.InfluenceOn(id);
    stores[id] = {&store, weight, 0, fullness, coming.transfer_window - coming.transfers};
  }
  const auto add = [&stores](StoreId id, double share) {
    if (const auto it = stores.find(id); it != stores.end()) it->second.arcs += share;
  };
  for (const ArcPiece& piece : pieces_) {
    const auto changing = view_.influence.regions.find(piece.region->id());
    const bool changes = changing != view_.influence.regions.end();
    if (leaders) {
      const bool moves = changes && changing->second.leader != StoreId();
      add(moves ? changing->second.leader : piece.region->leader_store(), piece.share);
      continue;
    }
    for (const metapb::Peer& peer : piece.region->meta.peers()) {
      add(StoreId(peer.store_id()), piece.share);
    }
    if (!changes) continue;
    for (const StoreId store : changing->second.comes_to) add(store, piece.share);
    for (const StoreId store : changing->second.leaves) add(store, -piece.share);
  }
  return stores;
}

std::vector<RingStore> RingBalance::RankByReplicas() const {
  std::vector<RingStore> ranked;
  for (const auto& [id, store] : replicas_) {
    if (store.weight > 0 || store.arcs > kEpsilon) ranked.push_back(store);
  }
  std::stable_sort(ranked.begin(), ranked.end(), [](const RingStore& a, const RingStore& b) {
    return std::pair(a.score(), a.fullness) < std::pair(b.score(), b.fullness);
  });
  return ranked;
}

const std::vector<const ArcPiece*>& RingBalance::PiecesOn(StoreId store) {
  const auto [it, is_new] = pieces_on_.try_emplace(store);
  if (!is_new) return it->second;
  steps_ += std::ssize(pieces_);
  for (const ArcPiece& piece : pieces_) {
    const RegionInfo& region = *piece.region;
    if (region.PeerOn(store) != nullptr && MayLeave(region, store)) it->second.push_back(&piece);
  }
  return it->second;
}

void RingBalance::Recount(const ArcPiece& piece, int sign) {
  for (const metapb::Peer& peer : piece.region->meta.peers()) {
    const StoreId id(peer.store_id());
    if (const auto it = replicas_.find(id); it != replicas_.end()) {
      it->second.arcs += sign * piece.share;
      it->second.fullness = RegionScore(view_, *it->second.store);
    }
    const auto on = pieces_on_.find(id);
    if (on == pieces_on_.end()) continue;
    std::vector<const ArcPiece*>& pieces = on->second;
    const auto [first, last] = std::equal_range(pieces.begin(), pieces.end(), &piece);
    const auto place = pieces.erase(first, last);
    if (sign > 0 && MayLeave(*piece.region, id)) pieces.insert(place, &piece);
  }
}

std::optional<Operator> RingBalance::Move(const RingStore& from, const RingStore& to,
                                          const std::vector<const ArcPiece*>& pieces) {
  const size_t start = random_.Uniform(pieces.size());
  size_t tried = 0;
  for (size_t i = 0; i < pieces.size() && tried < kPiecesTried; ++i) {
    const ArcPiece& piece = *pieces[(start + i) % pieces.size()];
    const RegionInfo& region = *piece.region;
    ++steps_;
    if (region.PeerOn(to.store->id()) != nullptr || !IsWorthIt(from, to, piece.share)) continue;
    ++tried;
    steps_ += kStepsOfTry;
    const MovableReplica replica(view_, region, from.store->id());
    if (!replica.IsValid() || !replica.MayGoTo(*to.store)) continue;
    if (auto op = replica.MoveTo(to.store->id(), "balance-ring", Reason(" has", from, to))) {
      return op;
    }
  }
  return std::nullopt;
}

std::optional<Operator> RingBalance::MoveOneReplica() {
  const std::vector<RingStore> stores = RankByReplicas();
  steps_ += 2 * std::ssize(replicas_);
  // From the one that has most to the one that has least; if that cannot be, to the next one.
  for (size_t i = 0; i < std::min(stores.size(), kRingSourcesTried); ++i) {
    const RingStore& from = stores[stores.size() - 1 - i];
    for (size_t j = 0; j < std::min(stores.size() - 1 - i, kRingTargetsTried); ++j) {
      if (!IsWorthIt(from, stores[j], min_share_)) continue;
      const std::vector<const ArcPiece*>& pieces = PiecesOn(from.store->id());
      if (pieces.empty()) break;
      if (auto op = Move(from, stores[j], pieces)) return op;
    }
  }
  return std::nullopt;
}

Decision RingBalance::MoveReplica() {
  if (std::string why = FindPieces(); !why.empty()) return Decision::Nothing(std::move(why));
  replicas_ = Count(/*leaders=*/false);
  if (auto op = MoveOneReplica()) return Decision::Of(*std::move(op));
  return Decision::Nothing(kAllEven);
}

std::string RingBalance::MoveAllReplicas(absl::FunctionRef<void(Operator)> carry_out,
                                         int64_t& steps_left) {
  if (std::string why = FindPieces(); !why.empty()) return why;
  replicas_ = Count(/*leaders=*/false);
  std::map<RegionId, ArcPiece*> by_region;
  for (ArcPiece& piece : pieces_) by_region[piece.region->id()] = &piece;
  while (steps_left > 0) {
    std::optional<Operator> op = MoveOneReplica();
    if (!op.has_value()) break;
    steps_left -= kStepsOfMove + std::exchange(steps_, 0);
    ArcPiece& piece = *by_region.at(op->region_id);
    carry_out(*std::move(op));
    Recount(piece, -1);
    piece.region = view_.cluster.regions.Find(piece.region->id());
    Recount(piece, 1);
  }
  return "";
}

RingStore* RingBalance::NextLeader(const ArcPiece& piece, const RingStore& from,
                                   Stores& stores) const {
  const LeaderBalanceConfig& config = view_.config().leader_balance;
  RingStore* next = nullptr;
  for (const metapb::Peer& peer : piece.region->meta.peers()) {
    const auto it = stores.find(StoreId(peer.store_id()));
    if (it == stores.end() || &it->second == &from || it->second.transfers_left <= 0) continue;
    RingStore& to = it->second;
    if (IsLeftForFull(*from.store, *to.store)) continue;
    const bool is_better =
        IsWorthIt(from, to, piece.share) ||
        (MayChangePlaces(from, to, piece.share) &&
         from.fullness - to.fullness >= std::max(LeaderStep(*from.store) + LeaderStep(*to.store),
                                                 config.tolerance_ratio * from.fullness));
    if (!is_better || !MayLead(view_, *piece.region, peer)) continue;
    if (next == nullptr ||
        std::pair(to.score(), to.fullness) < std::pair(next->score(), next->fullness)) {
      next = &to;
    }
  }
  return next;
}

Decision RingBalance::MoveLeaders() {
  if (std::string why = FindPieces(); !why.empty()) return Decision::Nothing(std::move(why));
  Stores stores = Count(/*leaders=*/true);
  Decision decision;
  const size_t start = random_.Uniform(pieces_.size());
  for (size_t i = 0; i < pieces_.size(); ++i) {
    const ArcPiece& piece = pieces_[(start + i) % pieces_.size()];
    const auto it = stores.find(piece.region->leader_store());
    if (it == stores.end() || it->second.transfers_left <= 0) continue;
    RingStore& from = it->second;
    RingStore* const to = NextLeader(piece, from, stores);
    if (to == nullptr || !MayMoveLeader(*piece.region)) continue;
    decision.operators.push_back(MakeOperator("balance-ring", OperatorKind::kLeader, *piece.region,
                                              {TransferLeader{from.store->id(), to->store->id()}},
                                              Reason(" leads", from, *to)));
    for (const auto& [store, sign] : {std::pair(&from, -1), std::pair(to, 1)}) {
      store->arcs += sign * piece.share;
      store->fullness += sign * LeaderStep(*store->store);
      --store->transfers_left;
    }
  }
  if (decision.operators.empty()) decision.why = kAllEven;
  return decision;
}

// Asks the rings in turn, from a random one on, until one has something to do.
Decision AskRings(const ScheduleView& view, env::Random& random, Decision (RingBalance::*ask)()) {
  const auto& rings = view.directives.rings;
  if (rings.empty()) return Decision::Nothing("no keyspace is partitioned by hash");
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  auto ring = std::next(rings.begin(), static_cast<int64_t>(random.Uniform(rings.size())));
  Decision last;
  size_t regions = 0;
  for (size_t i = 0; i < rings.size() && regions < kRegionsARound; ++i) {
    Decision decision = (RingBalance(view, ring->second, random).*ask)();
    if (!decision.operators.empty()) return decision;
    if (last.why.empty() || decision.why != kAllEven) last = std::move(decision);
    regions += ring->second.arcs;
    if (++ring == rings.end()) ring = rings.begin();
  }
  return last;
}

}  // namespace

Decision BalanceRings(const ScheduleView& view, env::Random& random) {
  return AskRings(view, random, &RingBalance::MoveReplica);
}

Decision BalanceRingLeaders(const ScheduleView& view, env::Random& random) {
  if (!view.directives.SwitchOf("balance-ring", true).IsOn(view.cluster.wall_ms)) {
    return Decision::Nothing("balance-ring is paused");
  }
  return AskRings(view, random, &RingBalance::MoveLeaders);
}

std::string SettleRing(const ScheduleView& view, const HashRing& ring, env::Random& random,
                       absl::FunctionRef<void(Operator)> carry_out, int64_t& steps_left) {
  std::string why = WhyTooEarly(view);
  if (why.empty()) why = RingBalance(view, ring, random).MoveAllReplicas(carry_out, steps_left);
  for (int round = 0; round < kLeaderRounds && why.empty() && steps_left > 0; ++round) {
    Decision decision = RingBalance(view, ring, random).MoveLeaders();
    if (decision.operators.empty()) break;
    for (Operator& op : decision.operators) carry_out(std::move(op));
  }
  return why;
}

}  // namespace flotilla::pd
