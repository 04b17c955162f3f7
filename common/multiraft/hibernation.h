// A steady group hibernates: its nodes are not ticked, and it has no heartbeats, whether it is
// read, written or idle. The sessions between its stores (store_liveness.h) keep its followers from
// voting, and extend its leader's lease.
//
// A leader whose followers keep up offers hibernation in its heartbeats. A follower that accepts
// joins the session with the leader's store, and says so in its response. When all have, the leader
// hibernates too. A minority need not agree if it is absent: it is silent, and its stores have no
// session with the leader's. A message from it, or a new session, then wakes the group.
//
// A peer wakes when one of its sessions ends, for a change of members or an entry with effects, and
// for any message but those of writes and reads. A leader also wakes if a write does not reach a
// follower, if a read finds no lease, or if a follower has woken. It then sends heartbeats without
// an offer, which wake the others.
//
// A lease is safe if the voters on which it rests do not vote before it ends:
//  - A follower that wakes departs from the session first, and its node gets no tick until the
//    store's last promise has run out by the clock. Ticks could not measure that, because promises
//    do not pass through the worker's inbox. Each later promise names the follower, until the
//    leader's store has taken note. There the leader wakes before the promise extends any lease
//    (session_book.h).
//  - An agreement may arrive after the departure that ended it. The departure has made the leader
//    withdraw its offer, and agreements count only for the rounds of the present offer.
//  - A session that has ended extends nothing. A restarted store has new epochs, and its peers do
//    not vote for an election timeout.
//  - A pause only delays promises. Leases are counted from the request, by the leader's clock.
//  - A transfer or a resignation ends the lease for the rest of the term, before TimeoutNow is sent
//    (LeaseKeeper::OnTransferBegun).
//  - A leader wakes before it applies a change of members, and does not offer in a joint state. So
//    the sessions that it relies on are those of the present voters. What remains of the lease is
//    no longer than one from a round of heartbeats before the change.
//  - A lease says who leads, not which keys. Readers check the version that splits and merges
//    change (store/region/region_index.h), and a new region begins awake, without a lease.
//
// A follower that is removed without notice would hibernate for as long as the session lasts. So a
// leader repeats its offer now and then, and a follower wakes after max_hibernation_ticks without.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
#define FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "common/multiraft/lease.h"
#include "common/multiraft/peer_context.h"
#include "common/net/envelope.h"

namespace flotilla::multiraft {

class Hibernation {
 public:
  // A heartbeat that offers hibernation, or a response that agrees to it.
  struct Notice {
    PeerId from;
    Term term;
    uint64_t round = 0;
    std::shared_ptr<const Session> session;
  };

  // What a follower's node has missed. It is empty on a leader.
  struct Awakening {
    uint32_t ticks = 0;
    env::Instant promised_until = env::Instant::min();
  };

  // `lease` must outlive it.
  Hibernation(const PeerContext& peer, LeaseKeeper* lease) : peer_(peer), lease_(lease) {}

  bool hibernated() const { return hibernated_; }

  // None: the message has none, or it is of a session that is not open here.
  std::optional<Notice> NoticeOf(const net::Envelope& envelope) const;
  // Before the node steps a message without a notice. False: the peer must wake for it.
  bool Allows(const raft::Message& message, Term own_term) const;
  // These follow the node's step of the notice's message.
  void OnOffer(const Notice& offer);
  void OnAgreement(const Notice& agreement);
  // Adds the offer or the agreement, if there is one, to an addressed message.
  void AddNotice(net::Envelope& envelope) const;

  bool IsEndedBy(const Departure& departure) const {
    return offered_after_.has_value() && departure.round > *offered_after_;
  }
  bool IsAbsent(PeerId member) const { return std::ranges::count(absent_, member) > 0; }
  // One of its sessions has ended, or the store of an absent member has one.
  bool HaveSessionsChanged() const;
  // Ends the hibernation or the offer. A leader's node has then queued heartbeats. None: there was
  // neither.
  std::optional<Awakening> Wake();
  // The group is being removed.
  void Stop();

  // Before each tick of a leader that is awake. `is_steady`: it has nothing to do but to replicate.
  void TickLeader(bool is_steady);
  // Instead of the node's tick, at NextCheck or earlier. False: the peer must wake.
  bool Check();
  uint64_t NextCheck() const;
  // The log has not grown for so long that no append is likely to carry the commit index soon.
  bool HaveWritesPaused() const;

 private:
  struct Bond {
    PeerId peer;
    std::shared_ptr<const Session> session;
  };

  bool leads() const { return peer_.node->role() == raft::Role::kLeader; }
  uint64_t now() const { return peer_.env->schedule.now(); }
  uint64_t interval() const { return peer_.env->config->heartbeat_ticks; }
  bool HasSession(PeerId member) const;
  void FindAbsent();
  // The last index that all members have, except the absent ones.
  Index MinMatch() const;
  void MaybeBeginAsLeader();
  void Begin();
  void PlanNextOffer();
  void ReportSilences();
  Awakening End();

  // An append needs only the first two.
  bool hibernated_ = false;
  // On a leader that offers or hibernates.
  std::vector<PeerId> absent_;
  const PeerContext peer_;
  LeaseKeeper* const lease_;
  // A leader has one for each follower that has agreed, and a follower one for its leader.
  absl::InlinedVector<Bond, 2> bonds_;
  // On a leader: the last round of heartbeats before the present offer.
  std::optional<uint64_t> offered_after_;
  uint32_t steady_ticks_ = 0;
  // On a follower: the latest round that it has accepted, and the tick at which it did.
  uint64_t accepted_round_ = 0;
  uint64_t accepted_at_ = 0;
  // The tick at which a leader repeats its offer, or at which a follower misses it.
  uint64_t offer_due_ = 0;
  // The end of the log at the last check, and the ticks of that check and of the log's growth.
  Index checked_;
  uint64_t checked_at_ = 0;
  uint64_t grown_at_ = 0;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_H_
