// The queue in front of the Raft groups, which every write of a client passes. The limiter decides
// how much enters, and the flows decide only the order.
//
// ServerIsBusy is the last resort, because clients of the public protocol wait for 2 to 10 seconds
// after it, or give up. A write is refused
//   - if it would exceed the bounds on waiting writes in WriteLimits,
//   - if its turn would take more than half of the time that its client waits, or 10 s,
//   - at once if its client has less than kMinPatience, because an early refusal serves that client
//     better. In a shared store it waits, because the queue may be another keyspace's.
//
// Writes in progress that do not move for a second, in a region without a quorum for example, are
// passed. The queue is a stage for that, because other writes may neither come nor end meanwhile.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_WRITE_QUEUE_H_
#define FLOTILLA_STORE_ADMISSION_WRITE_QUEUE_H_

#include <array>
#include <atomic>
#include <optional>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/multiraft/proposal.h"
#include "store/admission/sharing.h"
#include "store/admission/ticket.h"
#include "store/admission/write_limiter.h"

namespace flotilla::store {

class WriteQueue final : public env::Stage {
 public:
  // client-rust waits for 2 s.
  static constexpr env::Duration kMinPatience = std::chrono::milliseconds(1500);

  // All must outlive the queue, and it must outlive the proposals.
  WriteQueue(WriteLimiter* limiter, const Sharing* sharing, multiraft::Replicator* groups,
             env::BatchGates* gates, const env::Clock* clock)
      : limiter_(limiter), sharing_(sharing), groups_(groups), gates_(gates), clock_(clock) {}
  // Set once, after Scheduler::Add.
  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Waiting writes fail, and later ones do not wait.
  void Stop();

  // ServerIsBusy if Propose would refuse such a write, whose request then needs no parsing. A
  // shared store cannot tell without the keyspace.
  absl::Status Check(uint64_t bytes, env::Duration allowed, env::Instant now);
  // `ticket` may be null, and lives until the callback. An urgent write enters whatever the load,
  // because others wait for it.
  void Propose(RegionId region_id, multiraft::Proposal proposal, Ticket* ticket,
               bool is_urgent = false);

  const WriteLimiter& limiter() const { return *limiter_; }
  size_t waiting_writes() const { return waiting_writes_.load(); }
  uint64_t waiting_bytes() const;
  // For the simulator, which requires that this is never true between two steps.
  bool WaitsInVain() const;

  std::string_view name() const override { return "write-queue"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_look_; }

 private:
  struct Write {
    RegionId region_id;
    multiraft::Proposal proposal;
    Ticket* ticket;
    env::Flow flow;
    uint64_t bytes;
    env::Instant gives_up = {};
  };

  void Enqueue(Write write, env::Duration allowed, env::Instant now);
  bool MayWait(env::Flow flow, uint64_t bytes, env::Duration allowed, env::Instant now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // REQUIRES: the limiter counts it.
  void Send(Write& write, env::Instant now);
  void OnApplied(const multiraft::Applied& applied, Ticket* ticket, uint64_t bytes,
                 env::Instant entered);
  void SendWaiting();
  std::vector<Write> TakeDue(env::Instant now);
  std::atomic<uint64_t>& InProgressOf(env::Flow flow) {
    return in_progress_[(2 * flow.id + (flow.is_background ? 1 : 0)) % in_progress_.size()];
  }

  WriteLimiter* const limiter_;
  const Sharing* const sharing_;
  multiraft::Replicator* const groups_;
  env::BatchGates* const gates_;
  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  std::optional<env::Instant> next_look_;  // The stage's own.

  // Bytes, by a hash of the flow. Flows that collide only lose their reserve.
  std::array<std::atomic<uint64_t>, 1021> in_progress_{};
  std::atomic<size_t> waiting_writes_{0};
  // A thread takes writes out of the queue, or is about to.
  std::atomic<bool> is_sending_{false};
  mutable Mutex mutex_;
  env::FairQueue<Write> queue_ ABSL_GUARDED_BY(mutex_){/*credit=*/4 * kMiB};
  // The stage will look at the queue without being woken.
  bool is_watched_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  // These two give the speed of the queue.
  env::Instant formed_at_ ABSL_GUARDED_BY(mutex_){};
  uint64_t sent_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant moved_at_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_WRITE_QUEUE_H_
