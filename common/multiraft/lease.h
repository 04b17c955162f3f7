// The leader's lease, published to reading threads: while it holds, this peer is certainly the
// leader, and everything that any leader has acknowledged is applied here, so that a read of the
// engine is linearizable without contacting other peers (thesis 6.4.1).
//
// Written by the group's RaftWorker, read by any thread. A reader that finds the lease valid and
// *then* reads the engine is right even if it is paused in between: the value was current when the
// lease was looked at, which lies within the read.
#ifndef FLOTILLA_COMMON_MULTIRAFT_LEASE_H_
#define FLOTILLA_COMMON_MULTIRAFT_LEASE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/container/inlined_vector.h"
#include "common/base/fifo.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::multiraft {

// Until when another store's followers will not vote, by this store's clock (store_liveness.h).
using Support = std::atomic<env::Instant>;

class LeaderLease {
 public:
  using Supports = absl::InlinedVector<std::shared_ptr<const Support>, 2>;

  // The lease of a hibernated group is renewed by the reads that need it, so that it costs nothing
  // while there are none.
  bool ValidAt(env::Instant now) const {
    return now < expiry_.load(std::memory_order_acquire) || now < Renew(now);
  }
  // The leader's term while the lease is or was valid last.
  Term term() const { return Term(term_.load(std::memory_order_acquire)); }

  void Extend(Term term, env::Instant expiry) {
    term_.store(term.value(), std::memory_order_release);
    expiry_.store(expiry, std::memory_order_release);
  }
  // From now on it lasts while the leader and some of its other `voters` are a majority, and is
  // renewed by at most `length` at a time.
  void RelyOn(Term term, Supports voters, env::Duration length);
  // What the supports have promised so far still counts.
  void StopRelying(env::Instant now);
  void Expire();

 private:
  // Returns the expiry.
  env::Instant Renew(env::Instant now) const;

  mutable std::atomic<env::Instant> expiry_{env::Instant::min()};
  std::atomic<uint64_t> term_{0};
  mutable Mutex mutex_;
  // 0: it relies on no supports.
  env::Duration length_ ABSL_GUARDED_BY(mutex_) = {};
  Supports voters_ ABSL_GUARDED_BY(mutex_);
};

// Decides how long a leader's lease holds, from the rounds of heartbeats that a quorum has
// answered, and publishes it in the group's LeaderLease.
//
// A follower that answered a round ignores votes for the next election_timeout_ticks ticks. The
// first tick may come at once, and each later one takes at least a tick interval. So no other
// leader can be elected for (election_timeout_ticks - 1) intervals from the start of the round
// (thesis 6.4.1). The lease is a fraction of that, because clocks may run at different speeds.
//
// Thread: the raft worker that owns the group.
class LeaseKeeper {
 public:
  // `length` counts from the start of a round.
  LeaseKeeper(std::shared_ptr<LeaderLease> lease, env::Duration length);
  // A destroyed peer serves no reads.
  ~LeaseKeeper() { lease_->Expire(); }
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;

  // This peer leads `term`. A new term starts without rounds and without a lease.
  void OnLeader(Term term);
  // This peer does not lead.
  void OnNotLeader();

  // The newest round that was begun is `round`, and the clock showed `before` at some time before
  // it began. Call before the round's messages are sent. Rounds that are known are ignored.
  void OnRoundBegun(uint64_t round, env::Instant before);

  // Leadership is being transferred. No lease for the rest of the term, even if the transfer is
  // aborted:
  //  1. The leader sends TimeoutNow to B; the network holds it back.
  //  2. The transfer is aborted after an election timeout. A quorum answers the next heartbeats.
  //  3. TimeoutNow reaches B, which campaigns at once; because the leader itself asked for this
  //     election, followers vote although they hear from the leader.
  //  4. B leads and acknowledges a write. A lease from 2 would let the old leader serve the value
  //     before it.
  // In a later term the delayed TimeoutNow is of an old term and ignored.
  void OnTransferBegun();

  // A follower allows only so long a lease, because its election timeout may be shorter than ours.
  // It counts for the rest of the term. Call before the follower's answer reaches OnQuorum.
  void OnFollowerLimit(env::Duration length) { granted_ = std::min(granted_, length); }

  // A quorum has answered `round` (RawNode::QuorumHeartbeatRound) and this leader has applied an
  // entry of its own term, so that everything that was ever acknowledged is applied.
  void OnQuorum(uint64_t round);

  // The group hibernates, or wakes. REQUIRES: this leader has applied an entry of its own term.
  void RelyOn(LeaderLease::Supports voters);
  void StopRelying(env::Instant now) { lease_->StopRelying(now); }

  bool ValidAt(env::Instant now) const { return lease_->ValidAt(now); }
  // What this peer's own election timeout allows.
  env::Duration length() const { return length_; }
  // Rounds begun and not answered yet.
  size_t pending_rounds() const { return rounds_.size(); }

 private:
  struct Round {
    uint64_t number;
    env::Instant before;
  };
  // Beyond this many, a round takes the start time of an older one, which only shortens the lease.
  static constexpr size_t kMaxRounds = 64;

  const std::shared_ptr<LeaderLease> lease_;
  const env::Duration length_;
  env::Duration granted_;
  Term term_;  // 0: not leader.
  bool transferring_ = false;
  uint64_t newest_round_ = 0;
  Fifo<Round> rounds_;
  env::Instant expiry_ = env::Instant::min();
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_LEASE_H_
