// When a group hibernates, and which stores it then relies on.
//
// An idle group needs no heartbeats of its own. After it has been idle long enough (QuietNeeded),
// its leader offers hibernation in its heartbeats: the term and the last log index. A follower that
// holds exactly that log, has applied it and has nothing pending hibernates and confirms this in
// its response. Once all have confirmed, the leader hibernates too. A hibernated peer's node is not
// ticked: no heartbeats, no election timer, no quorum check.
//
// Instead, raft workers send pulses (store-level heartbeats), one per heartbeat interval to each
// store with which they share a hibernated group. A pulse identifies the worker and this run of its
// process. Like group heartbeats, pulses are sent only while the worker makes progress, not while
// only a network thread is alive.
//
// A write needs no heartbeats either. With thousands of groups that are each written now and then,
// they would cost more than the writes, so the group stays hibernated. Appends and their responses
// say so, and a peer that gets one without that wakes.
//
// What wakes a peer (Peer::Wake):
//  - whatever needs the group: reads, transfers, changes of members, entries with effects, and any
//    message but those of a write and an answer that confirms the hibernation;
//  - many writes, or one that some member has not taken in time;
//  - an election timeout without a pulse from a worker that it relies on: for a follower the
//    leader's, for a leader each of its followers';
//  - HostConfig::max_hibernation_ticks.
// A leader that wakes sends heartbeats at once, which wake its followers. A follower that wakes
// first notifies its leader.
//
// No guarantee depends on a pulse. Two examples of why leases stay valid:
//  1. A leader hibernates; pulses continue. Its lease runs from the last heartbeat round that a
//     quorum answered, and ends by the clock.
//  2. Its next read finds no lease and asks the quorum, whichever peer leads by then.
// and
//  1. F answers a heartbeat that a lease is based on, and hibernates. The leader's pulses stop.
//  2. F wakes and its node catches up on the missed ticks, so an election starts as soon as without
//     hibernation. Ticks count from F's last response or later, never more than have really
//     elapsed, so F ignores vote requests as long as the lease may hold.
//
// Stale state only causes a delay, of at most max_hibernation_ticks:
//  1. F hibernates; the message that wakes the group is lost on its way to F, and F is removed from
//     the group. F gets no more messages, while its former leader's store pulses for other groups.
//  2. F wakes by itself, finds no leader, and asks whether it is still a member.
// A leader wakes after half of that time at the latest, so followers in a healthy group never reach
// it.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_KEEPER_H_
#define FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_KEEPER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "common/base/ids.h"
#include "common/raft/types.h"

namespace flotilla::multiraft {

// Tracks the liveness of the remote raft workers that hibernated groups here rely on.
//
// Counts in ticks, so that a worker that was stalled, and received nothing meanwhile, does not
// consider other stores dead.
//
// Thread: the raft worker that owns it.
class PulseBook {
 public:
  // A raft worker of another store, from the start of its process to its end.
  struct Worker {
    StoreId store;
    uint64_t id = 0;
    auto operator<=>(const Worker&) const = default;
  };
  struct Record {
    uint32_t groups = 0;    // Hibernated groups here that rely on the worker.
    uint64_t heard_at = 0;  // The tick of its last pulse, or of the first group.
  };

  PulseBook() = default;
  // `self` names this worker to others; pulses leave every `interval_ticks`.
  PulseBook(uint64_t self, uint32_t interval_ticks)
      : self_(self), interval_ticks_(interval_ticks) {}

  uint64_t self() const { return self_; }
  // Ticks so far.
  uint64_t now() const { return now_; }

  void Tick() { ++now_; }
  // The stores to send a pulse to in this tick.
  std::vector<StoreId> Due() const;
  // Pulses of a worker that no group relies on are not recorded.
  void OnPulse(const Worker& from);

  // Adds a group that relies on the worker. The record is valid until all have released it.
  const Record* CountOn(const Worker& worker);
  void LetGo(const Worker& worker);

 private:
  uint64_t self_ = 0;
  uint32_t interval_ticks_ = 1;
  uint64_t now_ = 0;
  std::map<Worker, Record> records_;
};

class HibernationKeeper {
 public:
  // `book` is the worker's and must outlive this.
  explicit HibernationKeeper(PulseBook* book) : book_(book) {}
  ~HibernationKeeper();
  HibernationKeeper(const HibernationKeeper&) = delete;
  HibernationKeeper& operator=(const HibernationKeeper&) = delete;

  // --- On a leader that is awake ----------------------------------------------------------------
  // Called for each read. After `forget_after` idle ticks a new period of use starts.
  void OnUse(uint32_t forget_after);
  // Idle ticks required before the group hibernates: as many as it was in use, within these bounds.
  // A group that is used rarely, or was elected and never used, then costs little more than that
  // use, even with ten thousand such groups at once.
  uint32_t QuietNeeded(uint32_t min, uint32_t max) const;
  // The group is in use: the idle time restarts, and the followers' earlier responses are void.
  void OnBusy();
  // A tick in which nothing was under way. True when there were `after` of them in a row.
  bool OnQuietTick(uint32_t after);
  // From now on heartbeats offer hibernation at `last`, until the group is used or hibernation
  // ends; `round` is the last round without the offer.
  void Offer(Index last, uint64_t round);
  bool Offers(Index last) const { return offered_ == last; }
  // `peer`, on `worker`, has answered `round` and is hibernated.
  void OnAgreed(PeerId peer, const PulseBook::Worker& worker, uint64_t round);
  // Are all members except `self` hibernated?
  bool AllAgree(const raft::ConfState& members, PeerId self) const;

  // --- Hibernation ------------------------------------------------------------------------------
  bool hibernated() const { return hibernated_; }
  // REQUIRES: !hibernated(). For at most so many ticks. A leader relies on peers that agreed, ...
  void BeginAsLeader(uint64_t max_ticks) { Begin(max_ticks); }
  // ... a follower on its leader.
  void BeginAsFollower(PeerId leader, const PulseBook::Worker& worker, uint64_t max_ticks);
  // Returns the longest time, in ticks, since a pulse from a worker that this peer relies on.
  uint64_t Silence() const;
  bool IsOver() const { return book_->now() >= ends_at_; }
  void End();

 private:
  struct Other {
    PeerId peer;
    PulseBook::Worker worker;
    const PulseBook::Record* record = nullptr;  // While hibernated.
  };
  void Begin(uint64_t max_ticks);

  PulseBook* const book_;
  bool hibernated_ = false;
  uint64_t since_ = 0;
  uint64_t ends_at_ = 0;
  std::vector<Other> others_;
  // The first and the last tick with reads.
  struct Use {
    uint64_t first = 0;
    uint64_t last = 0;
  };
  std::optional<Use> use_;
  uint32_t quiet_ticks_ = 0;
  Index offered_;  // 0: none.
  uint64_t offered_after_round_ = 0;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HIBERNATION_KEEPER_H_
