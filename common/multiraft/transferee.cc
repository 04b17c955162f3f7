#include "common/multiraft/transferee.h"

#include <algorithm>
#include <tuple>

#include "common/raft/membership.h"

namespace flotilla::multiraft {
namespace {

bool Contains(const std::vector<PeerId>& peers, PeerId peer) {
  return std::find(peers.begin(), peers.end(), peer) != peers.end();
}

// Returns the peers in `among` that may succeed `leader`, best first.
std::vector<PeerId> Ranked(const raft::NodeStatus& leader, const std::vector<PeerId>& among,
                           bool silent_too) {
  std::vector<PeerId> peers;
  for (const auto& [peer, progress] : leader.progress) {
    const bool may_lead = peer != leader.id && !progress.is_learner && Contains(among, peer);
    if (may_lead && (progress.recently_active || silent_too)) peers.push_back(peer);
  }
  const auto rank = [&leader](PeerId peer) {
    const raft::PeerProgress& progress = leader.progress.at(peer);
    return std::tuple(progress.recently_active, progress.match);
  };
  std::stable_sort(peers.begin(), peers.end(),
                   [&rank](PeerId a, PeerId b) { return rank(a) > rank(b); });
  return peers;
}

}  // namespace

std::optional<PeerId> BestTransferee(const raft::NodeStatus& leader, size_t attempt) {
  const std::vector<PeerId> peers = Ranked(leader, leader.conf_state.voters, /*silent_too=*/false);
  if (peers.empty()) return std::nullopt;
  return peers[attempt % peers.size()];
}

std::optional<PeerId> SuccessorFor(const raft::ConfChange& change, const raft::NodeStatus& leader) {
  const auto changed = raft::ChangeMembership(leader.conf_state, change);
  if (!changed.ok() || Contains(changed->conf_state.voters, leader.id)) return std::nullopt;
  const std::vector<PeerId> peers = Ranked(leader, changed->conf_state.voters, /*silent_too=*/true);
  if (peers.empty()) return std::nullopt;
  return peers.front();
}

}  // namespace flotilla::multiraft
