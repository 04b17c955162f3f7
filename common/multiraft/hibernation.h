// Puts an idle group into hibernation and wakes it. hibernation_keeper.h explains the protocol and
// why it is safe.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
#define FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "common/multiraft/hibernation_keeper.h"
#include "common/multiraft/peer_context.h"
#include "common/multiraft/proposal.h"
#include "common/net/envelope.h"

namespace flotilla::multiraft {

class Hibernation {
 public:
  // The part of a message that offers hibernation or agrees to it.
  struct Notice {
    PeerId from;
    PulseBook::Worker worker;
    Term term;
    Index at;
    uint64_t round = 0;  // The heartbeat round that is answered; 0: this is the leader's offer.
  };
  // A hibernation has ended. A leader's node has queued heartbeats.
  struct Awakening {
    // On a follower: ticks without a pulse of the leader, which its node has now counted.
    uint32_t silent_ticks = 0;
    bool notifies_leader = false;
  };

  // `is_idle`: the whole log is durable, committed and applied, and no request is pending.
  // `tell_commit` sends the commit index to the followers.
  Hibernation(const PeerContext& peer, std::function<bool()> is_idle,
              std::function<void()> tell_commit)
      : peer_(peer),
        is_idle_(std::move(is_idle)),
        tell_commit_(std::move(tell_commit)),
        keeper_(&peer.env->pulses) {}

  bool hibernated() const { return keeper_.hibernated(); }

  static Notice NoticeOf(const net::Envelope& envelope);
  // Before the node steps the message. False: the group has to wake for it.
  bool StaysHibernatedFor(const net::Envelope& envelope);
  // The same for a proposal.
  bool StaysHibernatedFor(const Proposal& proposal);
  // After the node has stepped the notice's message.
  void OnNotice(const Notice& notice);
  // Adds the offer or the agreement, if there is one, to an outgoing message.
  void AddNotice(const raft::Message& message, net::Envelope& envelope) const;

  // The group is needed. nullopt: it was awake.
  std::optional<Awakening> Wake(bool notify_leader);
  // Notes a client's read. Reads need the lease, which only heartbeats renew.
  void OnRead() { keeper_.OnUse(peer_.env->config->hibernate_after_ticks); }
  // Before each tick of a leader that is awake. `was_read`: by its lease, since the last tick.
  // `is_ready`: it has applied an entry of its term.
  void TickLeader(bool was_read, bool is_ready);
  // Instead of the node's tick. nullopt: the group stays hibernated. REQUIRES: hibernated().
  std::optional<Awakening> TickHibernated();
  // The group is being removed.
  void Stop();

 private:
  // Writes that are not known to be applied everywhere.
  struct Writes {
    Index checked;       // The last index as of the previous check.
    uint32_t ticks = 0;  // Since the log was last seen to grow.
  };

  bool leads() const { return peer_.node->role() == raft::Role::kLeader; }
  // Called once a tick while `writes_` is set. False: the group must wake for these writes.
  bool CheckWritesAsLeader();
  bool CheckWritesAsFollower();
  void BeginAsLeader();
  Awakening End(bool notify_leader);

  const PeerContext peer_;
  const std::function<bool()> is_idle_;
  const std::function<void()> tell_commit_;
  std::optional<Writes> writes_;  // Only while hibernated.
  HibernationKeeper keeper_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
