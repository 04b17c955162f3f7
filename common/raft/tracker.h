// A leader's progress of every member, itself included, and what quorums of them have reached.
#ifndef FLOTILLA_COMMON_RAFT_TRACKER_H_
#define FLOTILLA_COMMON_RAFT_TRACKER_H_

#include <cstdint>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "common/raft/config.h"
#include "common/raft/membership.h"
#include "common/raft/progress.h"
#include "common/raft/types.h"

namespace flotilla::raft {

class Tracker {
 public:
  // Ordered by id, as the messages leave.
  using Members = absl::InlinedVector<std::pair<PeerId, Progress>, 3>;

  // A new leader's view: nothing is known of others; its own log is matched and replicating.
  Tracker(const Config& config, const ConfState& conf, Index last_index);

  // Takes over a changed configuration: keeps the progress of the remaining peers.
  void ChangeTo(const MembershipChange& change, Index last_index);

  Progress* Find(PeerId peer);
  const Progress* Find(PeerId peer) const;
  Progress* Self() { return Find(self_); }
  Members& all() { return progress_; }
  const Members& all() const { return progress_; }

  // The largest index that a quorum has acknowledged.
  Index QuorumMatch(const ConfState& conf) const;
  // The newest round of heartbeats that a quorum has answered, the leader having answered `own`.
  uint64_t QuorumRound(const ConfState& conf, uint64_t own) const;
  // Has a quorum responded since the last MarkInactive?
  bool QuorumActive(const ConfState& conf) const;
  // Or in so many ticks?
  bool QuorumHeardWithin(uint32_t ticks, const ConfState& conf) const;
  void Tick();
  // Marks all peers except the leader as inactive until their next message.
  void MarkInactive();

 private:
  // Replaces what is known of the peer.
  Progress& Put(PeerId peer, Index match, Index next);

  PeerId self_;
  uint32_t max_inflight_messages_;
  uint64_t max_inflight_bytes_;
  Members progress_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_TRACKER_H_
