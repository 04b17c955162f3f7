// What a Peer and its parts depend on.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_
#define FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_

#include <cstdint>
#include <vector>

#include "common/env/log_window.h"
#include "common/multiraft/host.h"
#include "common/multiraft/host_metrics.h"
#include "common/multiraft/log_flusher.h"
#include "common/multiraft/pulse_book.h"
#include "common/multiraft/round.h"
#include "common/raft/raw_node.h"
#include "common/raftlog/entry_cache.h"
#include "common/raftlog/group_log.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::multiraft {

// What the peers of a worker share.
struct PeerEnvironment {
  const HostConfig* config = nullptr;
  const env::Clock* clock = nullptr;
  net::Transport* transport = nullptr;
  const Tenant* tenant = nullptr;
  const raftlog::LogEngine* log_engine = nullptr;
  LogFlusher* flusher = nullptr;
  raftlog::LogUsage* log_usage = nullptr;
  HostMetrics* metrics = nullptr;
  env::SlowLog* slow_log = nullptr;
  raftlog::EntryCache* entry_cache = nullptr;
  raftlog::ReadBudget* read_budget = nullptr;
  env::Random random{0};
  uint64_t next_read_id = 0;
  Incarnation last_incarnation;
  PulseBook pulses;
  // Peers that rest do what is to be done by the clock once in so many ticks.
  uint32_t duty_ticks = 1;
  // Peers that have something to Advance, filled by Peer::Touch; null where one left meanwhile.
  std::vector<class Peer*> touched;
  Round round;
};

// What the parts of one peer share. The peer owns all of it but `env`.
struct PeerContext {
  RegionId region_id;
  PeerId id;
  PeerEnvironment* env = nullptr;
  PeerDelegate* delegate = nullptr;
  raftlog::GroupLog* log = nullptr;
  raft::RawNode* node = nullptr;
  const raft::EntryId* applied = nullptr;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_
