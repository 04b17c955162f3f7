// The record that stands for a Peer on the fast path (fast_path.h). With three voters, an entry
// touches its first three cache lines.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PARKED_PEER_H_
#define FLOTILLA_COMMON_MULTIRAFT_PARKED_PEER_H_

#include <cstddef>
#include <cstdint>

#include "common/multiraft/apply_task.h"
#include "common/multiraft/commit_news.h"
#include "common/multiraft/shown_log.h"
#include "common/net/envelope.h"
#include "common/raft/parked_node.h"

namespace flotilla::multiraft {

struct alignas(64) ParkedPeer {
  static constexpr size_t kHotBytes = 3 * 64;
  static constexpr uint32_t kNone = UINT32_MAX;

  Incarnation incarnation;
  net::Epoch epoch;
  // Null if the tenant has none.
  ShownLog* shown_log = nullptr;
  // The ends of the list of its entries that cannot be applied yet, in the fast path's pool.
  uint32_t first_waiting = kNone;
  uint32_t last_waiting = kNone;
  // Its proposals of this round, while the fast path sorts them.
  uint32_t draft = kNone;
  // The payloads that were handed to the apply worker.
  uint32_t handed_bytes = 0;
  // After so much more, the peer has to plan periodic work.
  uint32_t bytes_until_duties = 0;
  uint16_t entries_until_duties = 0;
  // The log has an older commit index.
  bool is_commit_unwritten = false;
  CommitNews commit;
  raft::ParkedNode node;
};

// The places of a third and a fourth follower come last.
static_assert(sizeof(raft::ParkedNode) - 2 * sizeof(raft::ParkedNode::Partner) +
                  offsetof(ParkedPeer, node) <=
              ParkedPeer::kHotBytes);

// An entry of a parked peer that is not both durable and committed yet.
struct WaitingEntry {
  raft::Entry entry;
  uint32_t next = ParkedPeer::kNone;
  // Only a leader's entries have it.
  PendingEntry pending;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PARKED_PEER_H_
