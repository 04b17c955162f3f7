// Runs the transactional commands that may write. A command latches its keys, confirms that this
// store leads, reads the engine, decides (store/txn) and proposes plain writes in the term and
// region version in which it read. It keeps the latches until the proposal is settled, so the next
// command on those keys sees its outcome.
//
// Thread-safe, and never blocks. A command that need not wait is decided on the caller's thread.
// Large ones, and those that waited, are decided on this stage. If the keys are not in memory, the
// decision is repeated on an executor, and the command keeps its latches meanwhile.
#ifndef FLOTILLA_STORE_SCHEDULER_TXN_SCHEDULER_H_
#define FLOTILLA_STORE_SCHEDULER_TXN_SCHEDULER_H_

#include <array>
#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "store/concurrency/latches.h"
#include "store/concurrency/lock_waits.h"
#include "store/concurrency/read_guard.h"
#include "store/request/request_runner.h"
#include "store/scheduler/deferred_commits.h"
#include "store/scheduler/txn_command.h"

namespace flotilla::store {

class TxnScheduler final : public env::Stage {
 public:
  // Waiters of the normal mode retry so long after the first was sent back with a conflict.
  static constexpr env::Duration kWakeDelay = std::chrono::milliseconds(20);

  // All must outlive it.
  TxnScheduler(const KvDependencies& store, const KvLimits& limits, ReadGuard* guard,
               metrics::Registry* metrics);
  ~TxnScheduler() override;

  // Set both once, before the first command. `detector` is woken when waits have changed.
  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }
  void SetDetector(env::Waker* detector) { detector_ = detector; }

  void Run(TxnCommand command);
  // For the store's own commands. `decide` returns a log command for the version of `view`, or an
  // empty string.
  void RunInternal(RegionViewPtr view, std::vector<std::string> engine_keys,
                   absl::AnyInvocable<absl::StatusOr<std::string>()> decide, rpc::Done done);
  // As ReadGuard::MustWait, also for deferred commits; the reader resumes on this stage.
  bool MustWait(const ReadSpan& span, txn::Timestamp version,
                absl::FunctionRef<ReadGuard::Reader()> reader);
  // Calls `work` on this stage with OK, or at once with an error if the store is stopping.
  void Post(rpc::Done work);
  // Fails all that waits, and later commands. REQUIRES: no stage runs any more.
  void Stop();

  // For the deadlock detector; see LockWaits.
  void TakeWaitChanges(txnpb::DetectRequest& request);
  void ForgetWaitReports();
  void OnDeadlock(const txnpb::DetectResponse::Cycle& cycle);
  void ListWaiters(const KeyRange& engine_range, size_t limit,
                   txnpb::ListWaitersResponse& response) const;

  std::string_view name() const override { return "txn"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_sweep_; }

 private:
  struct Task;
  struct Claim;
  using TaskPtr = std::unique_ptr<Task>;
  // What is to be done once the mutex is released.
  struct Wakeups {
    std::vector<TaskPtr> latched;
    bool starts_sweeps = false;
    bool waits_changed = false;
  };
  // The latches of some regions. Commands of different regions never conflict: one that was decided
  // before a split or merge is refused when it is applied after it.
  struct alignas(64) Shard {
    mutable Mutex mutex;
    Latches latches ABSL_GUARDED_BY(mutex);
    // The tasks that wait for latches, in order of arrival.
    std::map<uint64_t, TaskPtr> unlatched ABSL_GUARDED_BY(mutex);
    uint64_t arrivals ABSL_GUARDED_BY(mutex) = 0;
  };

  // The steps of a command, in order.
  void Start(TxnCommand command);
  void StartAll(std::vector<TxnCommand> commits);
  void Latch(TaskPtr task);
  void ConfirmLeader(TaskPtr task);
  void Decide(TaskPtr task, const ReadPermit& permit);
  void Evaluate(TaskPtr task, const ReadPermit& permit, std::optional<txn::Timestamp> max_ts);
  void Conclude(TaskPtr task, const ReadPermit& permit, const absl::Status& decided);
  void Prepare(TaskPtr task, Term term);
  void SyncMaxTs(TaskPtr task, uint64_t key);
  void FetchTimestamp(TaskPtr task, Term term);
  // False: it does not wait, and `task` is still the caller's.
  bool WaitForTurn(TaskPtr& task);
  bool WaitForLock(TaskPtr& task, kvrpcpb::KeyError& error);
  void MakeTables(TaskPtr task);
  void Propose(TaskPtr task, bool own_entry = false);
  void Finish(TaskPtr task, absl::Status status);
  void Release(Claim& claim);

  void Resume(TaskPtr task);
  Shard& ShardOf(RegionId region_id) { return shards_[region_id.value() % shards_.size()]; }
  void Enqueue(TaskPtr task, Wakeups& wakeups);
  size_t CountUnlatched() const;
  void WakeFirst(const std::string& key, Wakeups& wakeups) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The task was woken for a lock and does not take it: the next waiters get their turn.
  void PassTurn(Task& task, Wakeups& wakeups) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Deliver(Wakeups wakeups);
  // Ends the waits that are over by `now`, or whose region is not led here any more.
  void Sweep(env::Instant now);

  const KvDependencies store_;
  const KvLimits limits_;
  ReadGuard* const guard_;
  env::Waker* detector_ = nullptr;
  // Bounded by the requests in flight.
  env::Inbox<rpc::Done> inbox_{SIZE_MAX};
  std::vector<rpc::Done> taken_;
  std::optional<env::Instant> next_sweep_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<bool> is_sweeping_{false};
  std::array<Shard, 31> shards_;
  DeferredCommits deferred_;
  // It is taken before that of a shard.
  mutable Mutex mutex_;
  // Owns the tasks that wait for locks.
  LockWaits waits_ ABSL_GUARDED_BY(mutex_);
  // False: `waits_` is empty. It changes under the mutex.
  std::atomic<bool> has_waits_{false};
  metrics::Counter& deadlocks_;
  metrics::Histogram& lock_wait_seconds_;
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SCHEDULER_TXN_SCHEDULER_H_
