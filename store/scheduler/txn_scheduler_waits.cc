// The part of TxnScheduler in which commands wait for the locks of other transactions.
#include <algorithm>
#include <utility>

#include "common/base/coding.h"
#include "store/scheduler/txn_task.h"

namespace flotilla::store {

bool TxnScheduler::WaitForTurn(TaskPtr& task) {
  const env::Instant now = store_.clock->Now();
  if (task->has_turn || now >= task->deadline || is_stopped_) return false;
  std::unique_ptr<Claim> claim;
  Wakeups wakeups;
  {
    MutexLock lock(mutex_);
    if (!waits_.AddIfBehind(*task, task->command.keys.front(), now, now + kWakeDelay)) return false;
    claim = std::move(task->claim);
    task.release()->blocked = nullptr;
    has_waits_ = true;
    wakeups.starts_sweeps = !is_sweeping_.exchange(true);
  }
  Deliver(std::move(wakeups));
  return true;
}

bool TxnScheduler::WaitForLock(TaskPtr& task, kvrpcpb::KeyError& error) {
  const env::Instant now = store_.clock->Now();
  if (task->id != 0 && task->holder != error.locked().lock_version()) task->holder_changed = now;
  if (now >= task->until || is_stopped_) {
    if (task->holder_changed.has_value()) {
      error.mutable_locked()->set_duration_to_last_update_ms(
          static_cast<uint64_t>(std::max<int64_t>(env::Millis(now - *task->holder_changed), 1)));
    }
    return false;
  }
  task->blocked = &error;
  // Released after the task is in the queue, so that it cannot miss the lock's release.
  const std::unique_ptr<Claim> claim = std::move(task->claim);
  Wakeups wakeups;
  {
    MutexLock lock(mutex_);
    waits_.OnLocked(EncodeMemcomparable(error.locked().key()), error.locked().lock_version(), now);
    PassTurn(*task, wakeups);
    waits_.Add(*task.release(), error.locked(), now);
    has_waits_ = true;
    wakeups.starts_sweeps |= !is_sweeping_.exchange(true);
    wakeups.waits_changed = waits_.has_changes();
  }
  Deliver(std::move(wakeups));
  return true;
}

void TxnScheduler::PassTurn(Task& task, Wakeups& wakeups) {
  if (!std::exchange(task.has_turn, false)) return;
  if (task.command.forces_lock) return WakeFirst(task.engine_key, wakeups);
  // The task's client has a moment to come back with a newer timestamp.
  waits_.RetryAllBy(task.engine_key, store_.clock->Now() + kWakeDelay);
}

void TxnScheduler::WakeFirst(const std::string& key, Wakeups& wakeups) {
  TaskPtr first(static_cast<Task*>(waits_.TakeFirst(key)));
  if (first == nullptr) return waits_.RetryAllBy(key, store_.clock->Now() + kWakeDelay);
  first->has_turn = true;
  Enqueue(std::move(first), wakeups);
}

void TxnScheduler::TakeWaitChanges(txnpb::DetectRequest& request) {
  MutexLock lock(mutex_);
  waits_.TakeChanges(store_.clock->Now(), request);
}

void TxnScheduler::ForgetWaitReports() {
  MutexLock lock(mutex_);
  waits_.ForgetReports();
}

void TxnScheduler::OnDeadlock(const txnpb::DetectResponse::Cycle& cycle) {
  const auto& chain = cycle.wait_chain();
  if (chain.size() < 2) return;
  TaskPtr task;
  Wakeups wakeups;
  {
    MutexLock lock(mutex_);
    task.reset(static_cast<Task*>(waits_.Take(cycle.id(), *chain.rbegin())));
    // It waited for its turn, and has not seen the lock yet.
    if (task != nullptr && task->blocked == nullptr) Enqueue(std::exchange(task, nullptr), wakeups);
  }
  if (task == nullptr) return Deliver(std::move(wakeups));
  SetDeadlock(*task->command.context, cycle, *task->blocked);
  deadlocks_.Increment();
  Finish(std::move(task), absl::OkStatus());
}

void TxnScheduler::ListWaiters(const KeyRange& engine_range, size_t limit,
                               txnpb::ListWaitersResponse& response) const {
  MutexLock lock(mutex_);
  waits_.List(engine_range, limit, store_.clock->Now(), response);
}

}  // namespace flotilla::store
