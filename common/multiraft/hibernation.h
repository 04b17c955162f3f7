// Puts an idle group into hibernation and wakes it. rest_keeper.h explains the protocol and why it
// is safe.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
#define FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "common/multiraft/peer_context.h"
#include "common/multiraft/rest_keeper.h"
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
    uint64_t round = 0;  // Of the heartbeat that is answered; 0: the leader's offer.
  };
  // A hibernation has ended. A leader's node has queued heartbeats.
  struct Awakening {
    // On a follower: ticks without a pulse of the leader, which its node has now counted.
    uint32_t silent_ticks = 0;
    bool notifies_leader = false;
  };

  // `is_idle`: the whole log is durable, committed and applied, and no request is pending.
  Hibernation(const PeerContext& peer, std::function<bool()> is_idle)
      : peer_(peer), is_idle_(std::move(is_idle)), rest_(&peer.env->pulses) {}

  bool resting() const { return rest_.resting(); }

  static Notice NoticeOf(const net::Envelope& envelope);
  // Is the message more than a response that a hibernated group, or one about to be, expects?
  bool Disturbs(const net::Envelope& envelope) const;
  // After the node has stepped the notice's message.
  void OnNotice(const Notice& notice);
  // Adds the offer or the agreement, if there is one, to an outgoing message.
  void AddNotice(const raft::Message& message, net::Envelope& envelope) const;

  // The group is needed. nullopt: it was awake.
  std::optional<Awakening> Wake(bool notify_leader);
  // A client proposed or read.
  void OnUse() { rest_.OnUse(peer_.env->config->rest_after_ticks); }
  // Before each tick of a leader that is awake. `was_read`: by its lease, since the last tick.
  // `is_ready`: it has applied an entry of its term.
  void TickLeader(bool was_read, bool is_ready);
  // Instead of the node's tick. nullopt: the group stays hibernated. REQUIRES: resting().
  std::optional<Awakening> TickResting();
  // The group is being removed.
  void Stop();

 private:
  bool leads() const { return peer_.node->role() == raft::Role::kLeader; }
  void BeginAsLeader();
  Awakening End(bool notify_leader);

  const PeerContext peer_;
  const std::function<bool()> is_idle_;
  RestKeeper rest_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
