// The part of TxnScheduler that prepares writes outside of transactions, and gives them timestamps
// for feeds.
#include <utility>

#include "absl/strings/str_cat.h"
#include "store/scheduler/txn_task.h"

namespace flotilla::store {
namespace {

// As the start timestamp of a memory lock, it keeps the region's safe timestamp where it is.
constexpr txn::Timestamp kNoStart = 1;

}  // namespace

void TxnScheduler::FetchTimestamp(TaskPtr task, Term term) {
  Claim& claim = *task->claim;
  claim.memory_keys = std::move(task->command.keys);
  claim.memory = {claim.memory_keys, kNoStart, 0, {}, task->command.erased};
  guard_->Lock(claim.region_id, claim.memory);
  task->term = term;
  guard_->Sync([this, task = std::move(task)](absl::StatusOr<txn::Timestamp> now) mutable {
    if (!now.ok()) {
      return Finish(std::move(task),
                    absl::UnavailableError(absl::StrCat("this write needs a timestamp from PD: ",
                                                        now.status().message())));
    }
    // A client has read ahead of PD's time. Reads up to that version do not wait for this write.
    if (*now < task->claim->memory.min_commit_ts) {
      return Finish(std::move(task), absl::UnavailableError("PD's time is behind that of a read"));
    }
    task->timestamp = *now;
    Resume(std::move(task));
  });
}

void TxnScheduler::Prepare(TaskPtr task, Term term) {
  task->term = term;
  auto prepare = std::exchange(task->command.prepare, nullptr);
  std::move(prepare)([this, task = std::move(task)](absl::Status status) mutable {
    if (!status.ok()) return Finish(std::move(task), std::move(status));
    Resume(std::move(task));
  });
}

}  // namespace flotilla::store
