// Takes pessimistic locks, in key order. Thread-safe.
//
// Every request has start_ts as its for_update_ts, so no timestamp is fetched. A region's keys are
// first tried in one request. If one is locked or has changed, they are taken one by one with
// ForceLock: the store then serves waiters in order, and locks a changed key at its newest version.
#ifndef FLOTILLA_CLIENT_SDK_TXN_LOCKER_H_
#define FLOTILLA_CLIENT_SDK_TXN_LOCKER_H_

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/sdk/txn/services.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client::txn {

struct LockPlan {
  struct Demand {
    // It is a conflict if the key was written after start_ts.
    bool must_be_unchanged = false;
    bool must_not_exist = false;
  };

  // The owner of `keys` keeps it alive.
  const TxnIdentity* txn = nullptr;
  Keys keys{};
  std::vector<Demand> demands{};  // One for each key.
  bool reads_values = false;
  // The transaction holds no lock yet, so its first wait cannot be part of a deadlock.
  bool is_first = false;
  std::chrono::milliseconds timeout{0};
  // It does not wait for the lock of another transaction, and goes on without the key.
  bool may_skip = false;
  // Once this is true, it waits for no further lock. The owner of `keys` keeps it alive.
  const std::atomic<bool>* is_abandoned = nullptr;

  std::chrono::milliseconds patience() const {
    return may_skip ? std::chrono::milliseconds(0) : txn->options.lock_wait_timeout;
  }
};

struct TakenLock {
  Timestamp for_update_ts = 0;
  std::optional<std::string> value{};
};

// Returns one lock for each key. After a failure any of the keys may be locked.
void TakeLocks(Services* services, LockPlan plan, Callback<std::vector<TakenLock>> callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_LOCKER_H_
