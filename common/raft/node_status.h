// A copy of a node's state, for operators, tests and the playground.
#ifndef FLOTILLA_COMMON_RAFT_NODE_STATUS_H_
#define FLOTILLA_COMMON_RAFT_NODE_STATUS_H_

#include <cstdint>
#include <map>

#include "common/raft/ready.h"
#include "common/raft/types.h"

namespace flotilla::raft {

enum class ProgressState : uint8_t { kProbe, kReplicate, kSnapshot };

// A leader's view of one peer.
struct PeerProgress {
  Index match;
  Index next;
  ProgressState state = ProgressState::kProbe;
  bool recently_active = false;  // Since the last quorum check, one per election timeout.
  bool is_learner = false;
  Index pending_snapshot;  // Only in kSnapshot.
  uint32_t inflight_messages = 0;
};

// A voter that does not lead campaigns when `elapsed_ticks` reaches `timeout_ticks`.
struct ElectionTimer {
  uint32_t elapsed_ticks = 0;
  uint32_t timeout_ticks = 0;
};

struct NodeStatus {
  PeerId id;
  HardState hard_state;
  SoftState soft_state;
  Index applied;
  Index last_index;
  ConfState conf_state;
  ElectionTimer election_timer;
  PeerId lead_transferee;                   // 0: none.
  std::map<PeerId, PeerProgress> progress;  // On leaders only.
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_NODE_STATUS_H_
