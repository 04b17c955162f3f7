// What a host chooses for a Raft node.
#ifndef FLOTILLA_COMMON_RAFT_CONFIG_H_
#define FLOTILLA_COMMON_RAFT_CONFIG_H_

#include <cstdint>

#include "absl/status/status.h"
#include "common/base/vector_pool.h"
#include "common/raft/message.h"

namespace flotilla::raft {

inline constexpr uint64_t kNoLimit = UINT64_MAX;

// Where Raft implementations differ. Servers use the defaults; the scenario scripts of tests/raft
// describe another implementation's choices.
struct Dialect {
  // If two pre-candidates meet, the one with the older log (or, with equal logs, the lower id)
  // gives up. Otherwise both would get the other's pre-vote and vote for themselves, and a group of
  // three whose leader died would wait for a second election timeout.
  bool yield_pre_votes = true;
  // Vote requests wait until their term and log are durable. Otherwise a candidate that crashes may
  // forget both, campaign in the same term with a shorter log, and win by votes that were given for
  // the longer one (docs/internals/raft.md).
  bool durable_vote_requests = true;
  // Candidates and voters exchange their commit positions. A leader that has just removed or
  // demoted itself may be the only peer that knows that this is committed; its followers then need
  // its vote, and it refuses them because its log is longer, for ever.
  bool commit_by_vote = true;
  // Thesis 3.3: a request of an old term, also for a vote, is answered with the current term. A
  // candidate may need the vote of a peer with a newer term, and learn that term from no other
  // peer. False: old vote requests are ignored, and old leaders are answered only with check_quorum
  // or pre_vote.
  bool answer_old_terms = true;
  // Thesis 6.2: a leader without responses from a quorum steps down after two election timeouts: by
  // then the others could elect another one, and one response lost on a slow link costs no leader.
  // False: it checks once per election timeout, and may step down after a single one.
  bool bear_silence = true;
  // False: committed entries may be handed out in the Ready that also persists them, because the
  // host persists before it applies. True: only entries already reported durable are handed out.
  bool async_storage_writes = true;
  // Followers pass proposals on to their leader; otherwise FailedPrecondition.
  bool forward_proposals = false;
  bool step_down_on_removal = true;
  // Refuse to propose a conf change while another one is pending, or one that does not fit. False:
  // the host serializes and checks them itself; one that does not fit must not be applied.
  bool validate_conf_changes = true;
  // What becomes of a conf change that is refused. False: FailedPrecondition. True: an empty entry
  // is proposed in its place, with success.
  bool blank_refused_conf_changes = false;
  // Answer ReadIndex from the leader's lease instead of a round of heartbeats. Trusts the ticks of
  // all members; hosts that measure time use QuorumHeartbeatRound() instead.
  bool lease_based_reads = false;
};

struct Config {
  // A follower needs only the first three for an append, so they share a cache line.
  PeerId id;
  // For so many ticks after its creation, and after a message from a leader, the node ignores vote
  // requests, except those of a leadership transfer: before its restart, or before its term moved
  // on, it may have acknowledged a leader that holds a lease. Leases by real time need it to be the
  // election timeout, which it may not exceed; 0: only a known leader holds votes off.
  uint32_t vote_hold_off_ticks = 0;
  // The lists of messages of a Ready borrow from it, and the host returns them. It may be null.
  VectorPool<Message>* message_pool = nullptr;

  // A follower that receives nothing from a leader for a random time in [election, 2 * election)
  // ticks campaigns.
  uint32_t election_timeout_ticks = 10;
  // Must be less than the election timeout.
  uint32_t heartbeat_ticks = 1;
  // Draws the randomized election timeouts.
  uint64_t random_seed = 0;

  // Thesis 9.6: a candidate first asks whether it could win, so that a node that was cut off does
  // not depose a leader when it comes back.
  bool pre_vote = true;
  // Thesis 6.2: a leader without responses from a quorum for max_silence_ticks() steps down,
  // and followers with a live leader ignore vote requests. Leases depend on it.
  bool check_quorum = true;

  // Bytes of entries in one append message, at least one entry.
  uint64_t max_append_bytes = 1 << 20;
  // Append messages, and their bytes, on the way to one follower.
  uint32_t max_inflight_messages = 256;
  uint64_t max_inflight_bytes = kNoLimit;
  // Bytes of proposed entries that are not committed yet; beyond it proposals are refused.
  uint64_t max_uncommitted_bytes = kNoLimit;
  // Bytes of committed entries handed out and not applied yet.
  uint64_t max_unapplied_bytes = kNoLimit;

  // A leader sends a new commit index immediately, by empty appends if there is nothing else to
  // send. Otherwise followers learn it from the next append or heartbeat: fewer messages.
  bool tell_commits_at_once = true;

  Dialect dialect{};

  uint32_t max_silence_ticks() const { return 2 * election_timeout_ticks; }
  absl::Status Validate() const;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_CONFIG_H_
