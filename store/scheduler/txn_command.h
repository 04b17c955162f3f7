// What a handler gives to the TxnScheduler, and what the command decides.
#ifndef FLOTILLA_STORE_SCHEDULER_TXN_COMMAND_H_
#define FLOTILLA_STORE_SCHEDULER_TXN_COMMAND_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/env/clock.h"
#include "common/rpc/done.h"
#include "store/admission/ticket.h"
#include "store/region/region_index.h"
#include "store/tenant/tenants.h"
#include "store/txn/commands.h"

namespace flotilla::store {

struct TxnDecision {
  // For the log; empty: nothing is written.
  std::string command;
  // Engine keys.
  std::vector<std::string> locked;
  std::vector<std::string> unlocked;
  // The `locked` error in the response, if the command may wait for that lock.
  kvrpcpb::KeyError* blocked = nullptr;
  // The command is a kRecordedWrite, so it reads while it is applied, and writes more than its
  // size.
  bool copies_values = false;
};

struct TxnCommand {
  // Lives until `done` is called.
  const kvrpcpb::Context* context = nullptr;
  RegionViewPtr view;
  // Engine keys. None: the command excludes all others of the region.
  std::vector<std::string> keys;
  txn::Timestamp start_ts = 0;
  // The command is also a read at this version.
  txn::Timestamp reads_at = 0;
  // Set if the store chooses the commit timestamp: its lower bound.
  std::optional<txn::Timestamp> min_commit_ts;
  // It needs a timestamp of its own, which `decide` gets instead of the max-read timestamp. That is
  // fetched from PD while reads of its keys wait, or of `erased` if it has none. So it is above all
  // earlier reads and writes of them, under any leader.
  bool takes_timestamp = false;
  std::optional<KeyRange> erased;
  // If set, it runs first, under the latches and in the term of the decision. Its error is the
  // command's.
  absl::AnyInvocable<void(rpc::Done) &&> prepare;
  // How long it waits for another transaction's lock.
  env::Duration lock_wait = {};
  // After a wait it takes the lock in spite of a conflict.
  bool forces_lock = false;
  // See LockWaits::Waiter.
  bool holds_locks = false;
  bool keeps_place = false;
  // No client waits for it, so it may wait for the region's next entry (deferred_commits.h).
  bool is_deferrable = false;
  // Its response has values, which need room among the answers in flight.
  bool returns_values = false;
  // Both are those of its Call. The ticket may be null, and lives until `done` is called.
  Demand demand;
  Ticket* ticket = nullptr;
  // Fills in the response. It is called again after each wait for a lock, and if one of its reads
  // has failed for want of the disk. `max_ts`: see txn::Prewrite.
  absl::AnyInvocable<absl::Status(std::optional<txn::Timestamp> max_ts, TxnDecision&)> decide;
  // OK: the response is valid. errors::IsUndetermined: the writes may have been applied.
  rpc::Done done;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SCHEDULER_TXN_COMMAND_H_
