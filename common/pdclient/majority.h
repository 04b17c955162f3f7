// The majority of a region's voters, for all code outside the Raft core.
#ifndef FLOTILLA_COMMON_PDCLIENT_MAJORITY_H_
#define FLOTILLA_COMMON_PDCLIENT_MAJORITY_H_

#include "tikv/metapb.pb.h"

namespace flotilla {

// Whether the peers for which `counts` holds are a majority of the voters. During a change of
// members they must be a majority of both the old and the new voters.
template <typename Predicate>
bool HasMajority(const metapb::Region& region, Predicate counts) {
  int old_margin = 0;
  int new_margin = 0;
  for (const metapb::Peer& peer : region.peers()) {
    if (peer.role() == metapb::Learner) continue;
    const int vote = counts(peer) ? 1 : -1;
    if (peer.role() != metapb::IncomingVoter) old_margin += vote;
    if (peer.role() != metapb::DemotingVoter) new_margin += vote;
  }
  return old_margin > 0 && new_margin > 0;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_PDCLIENT_MAJORITY_H_
