// A command on its way through the TxnScheduler. Only the scheduler's own files include it.
#ifndef FLOTILLA_STORE_SCHEDULER_TXN_TASK_H_
#define FLOTILLA_STORE_SCHEDULER_TXN_TASK_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "store/scheduler/txn_scheduler.h"

namespace flotilla::store {

// What a command holds from its latches on, until it is settled.
struct TxnScheduler::Claim final : multiraft::Settlement, Latches::Ticket {
  explicit Claim(TxnScheduler* owner) : scheduler(owner) {}
  ~Claim() override { scheduler->Release(*this); }

  TxnScheduler* const scheduler;
  // In its shard's `unlatched`.
  uint64_t arrival = 0;
  ReadGuard::MemoryLock memory;
  std::vector<std::string> memory_keys;
  txn::Timestamp start_ts = 0;
  std::vector<std::string> locked;
  std::vector<std::string> unlocked;
};

struct TxnScheduler::Task : LockWaits::Waiter {
  TxnCommand command;
  env::Instant deadline;
  std::unique_ptr<Claim> claim;
  bool has_synced = false;
  // For takes_timestamp.
  std::optional<txn::Timestamp> timestamp;
  // The term in which it was prepared, or got its timestamp.
  std::optional<Term> term;
  // The latest decision, and the term in which its reads began.
  TxnDecision decision;
  Term decided_in;
  // It has left the queue of `engine_key` because the lock was released.
  bool has_turn = false;
  kvrpcpb::KeyError* blocked = nullptr;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SCHEDULER_TXN_TASK_H_
