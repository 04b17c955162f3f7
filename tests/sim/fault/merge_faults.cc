// Neighbours that merge, whatever PD thinks of it, and what can come in between.
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "store/operation/split.h"
#include "tests/sim/fault/fault.h"

namespace flotilla::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

struct Pair {
  store::RegionViewPtr source;
  store::RegionViewPtr target;
};

// Voters and learners on the same stores: others are not merged.
bool AreTogether(const store::Region& a, const store::Region& b) {
  if (a.meta().peers_size() != b.meta().peers_size()) return false;
  return std::all_of(a.meta().peers().begin(), a.meta().peers().end(), [&b](const auto& peer) {
    const metapb::Peer* beside = b.FindPeerOn(StoreId(peer.store_id()));
    return beside != nullptr && beside->role() == peer.role();
  });
}

// Any two neighbours, one of which was told to merge into the other.
std::optional<Pair> BeginMerge(Cluster& cluster, env::Random& random) {
  const std::vector<store::RegionViewPtr> led = cluster.Led();
  std::vector<size_t> lefts;
  for (size_t i = 0; i + 1 < led.size(); ++i) {
    if (AreTogether(led[i]->region, led[i + 1]->region)) lefts.push_back(i);
  }
  if (lefts.empty()) return std::nullopt;
  Pair pair{led[lefts[random.Uniform(lefts.size())]], nullptr};
  pair.target = *std::next(std::find(led.begin(), led.end(), pair.source));
  if (random.Chance(0.5)) std::swap(pair.source, pair.target);
  cluster.Note(fmt::format("region {}: merge into region {}", pair.source->region.id(),
                           pair.target->region.id()));
  pdpb::RegionHeartbeatResponse instruction;
  *instruction.mutable_merge()->mutable_target() = pair.target->region.meta();
  Instruct(cluster, *pair.source, std::move(instruction));
  return pair;
}

void KillStoreOf(Cluster& cluster, const metapb::Peer& peer, env::Random& random) {
  StoreNode* const victim = cluster.StoreOf(StoreId(peer.store_id()));
  if (victim == nullptr) return;
  cluster.Note("kill " + victim->host());
  victim->Kill(random.Chance(0.3) ? testing::CrashMoment::kAfterLogWrite
                                  : testing::CrashMoment::kBetweenSteps);
}

void CutLeaderOff(Cluster& cluster, const store::RegionView& leader) {
  StoreNode* const node = cluster.StoreOf(StoreId(leader.self.store_id()));
  if (node != nullptr) CutFromOtherStores(cluster, node->host());
}

// At any moment, another leader or the loss of a member.
bool Merge(Cluster& cluster, env::Random& random) {
  const std::optional<Pair> pair = BeginMerge(cluster, random);
  if (!pair.has_value()) return false;
  if (random.Chance(0.5)) return true;
  cluster.RunFor(microseconds(random.Uniform(400'000)));
  const store::RegionView& moved = random.Chance(0.5) ? *pair->source : *pair->target;
  const auto& peers = moved.region.meta().peers();
  const metapb::Peer& peer = peers[static_cast<int>(random.Uniform(peers.size()))];
  StoreNode* const leader = cluster.StoreOf(StoreId(moved.self.store_id()));
  if (random.Chance(0.5)) {
    KillStoreOf(cluster, peer, random);
  } else if (leader != nullptr && leader->IsServing()) {
    leader->core().host().TransferLeadership(moved.region.id(), PeerId(peer.id()),
                                             [](absl::Status) {});
  }
  return true;
}

// What the region's leader, or who led it before, knows of its merge.
store::MergeState::Phase PhaseOf(Cluster& cluster, const store::RegionView& view) {
  StoreNode* const node = cluster.StoreOf(StoreId(view.self.store_id()));
  if (node == nullptr || !node->IsServing()) return store::MergeState::Phase::kNone;
  const store::RegionViewPtr now = node->core().index().Find(view.region.id());
  return now == nullptr ? store::MergeState::Phase::kNone : now->region.merge().phase;
}

// At the moments at which it matters: the target is split when it has just accepted, or the
// source's leader sees and hears nobody but clients once it has yielded, or one of the two leaders
// dies then.
bool MergeAndStrike(Cluster& cluster, env::Random& random) {
  using Phase = store::MergeState::Phase;
  constexpr env::Duration kPatience = milliseconds(1500);
  const std::optional<Pair> pair = BeginMerge(cluster, random);
  if (!pair.has_value()) return false;
  const auto reaches = [&](const store::RegionView& view, Phase phase) {
    return Await(
        cluster, [&] { return PhaseOf(cluster, view) == phase; }, kPatience);
  };
  if (!reaches(*pair->target, Phase::kAccepted)) return true;
  const double kind = random.Fraction();
  if (kind < 0.3) {
    SplitOnce(cluster, *pair->target, random);
    return true;
  }
  if (!reaches(*pair->source, Phase::kYielded)) return true;
  cluster.world().RunFor(microseconds(random.Uniform(30'000)));
  if (kind < 0.7) {
    CutLeaderOff(cluster, *pair->source);
    cluster.RunFor(milliseconds(random.Uniform(1000)));
  } else {
    KillStoreOf(cluster, (kind < 0.85 ? pair->source : pair->target)->self, random);
  }
  return true;
}

// As many as a split of any region takes, the first of them; 0: PD does not answer in time.
uint64_t TakeIds(Cluster& cluster) {
  constexpr uint32_t kMaxIds = 10;
  const auto first = std::make_shared<uint64_t>(0);
  cluster.clients().front()->pd().AllocIds(
      kMaxIds, [first](absl::StatusOr<uint64_t> id) { *first = id.value_or(0); });
  Await(
      cluster, [&] { return *first != 0; }, milliseconds(500));
  return *first;
}

// At once, not after PD was asked.
void SplitNow(Cluster& cluster, const store::RegionView& view, uint64_t id, env::Random& random) {
  StoreNode* const node = cluster.StoreOf(StoreId(view.self.store_id()));
  if (id == 0 || node == nullptr || !node->IsServing() || node->IsDamaged()) return;
  store::SplitPiece piece{CutOf(*node, view.region, random), RegionId(id), {}};
  if (piece.key.empty()) return;
  for (int i = 0; i < view.region.meta().peers_size(); ++i) piece.peer_ids.push_back(PeerId(++id));
  cluster.Note(fmt::format("region {}: split at once", view.region.id()));
  multiraft::Proposal proposal;
  proposal.command = store::EncodeSplit({view.region.epoch(), {std::move(piece)}});
  proposal.own_entry = true;
  proposal.epoch_version = view.region.version();
  node->core().host().Propose(view.region.id(), std::move(proposal));
}

// The last steps, from which there is no way back. The target is to be split when the source has
// just yielded, which its promise forbids. Or the source's leader is cut off, but for clients, when
// the target has just taken the region in and its own store has not.
bool MergeAndStrikeLate(Cluster& cluster, env::Random& random) {
  using Phase = store::MergeState::Phase;
  constexpr env::Duration kPatience = milliseconds(1500);
  const uint64_t id = random.Chance(0.5) ? TakeIds(cluster) : 0;
  const std::optional<Pair> pair = BeginMerge(cluster, random);
  if (!pair.has_value()) return false;
  const auto is_at = [&](const store::RegionView& view, Phase phase) {
    return [&cluster, &view, phase] { return PhaseOf(cluster, view) == phase; };
  };
  if (!Await(cluster, is_at(*pair->source, Phase::kYielded), kPatience)) return true;
  if (id != 0) {
    SplitNow(cluster, *pair->target, id, random);
    return true;
  }
  if (!Await(cluster, is_at(*pair->target, Phase::kNone), kPatience)) return true;
  CutLeaderOff(cluster, *pair->source);
  cluster.RunFor(milliseconds(random.Between(300, 1500)));
  cluster.Note("heal all links");
  cluster.HealLinks();
  return true;
}

}  // namespace

void AddMergeFaults(Faults& faults) {
  faults.push_back(std::make_unique<SimpleFault>("merge", Merge));
  faults.push_back(std::make_unique<SimpleFault>("merge-and-strike", MergeAndStrike));
  faults.push_back(std::make_unique<SimpleFault>("merge-and-strike-late", MergeAndStrikeLate));
}

}  // namespace flotilla::sim
