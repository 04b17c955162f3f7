// The part of TxnScheduler that gives timestamps to writes outside of transactions, for feeds.
#include <algorithm>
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
  guard_->Lock(claim.memory);
  task->timestamp_term = term;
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

void TxnScheduler::RunUnreplicated(KeyRange range, pdclient::Callback<txn::Timestamp> erase) {
  auto lock = std::make_shared<ReadGuard::MemoryLock>(
      ReadGuard::MemoryLock{{}, kNoStart, 0, {}, std::move(range)});
  guard_->Lock(*lock);
  guard_->Sync([this, lock, erase = std::move(erase)](absl::StatusOr<txn::Timestamp> now) mutable {
    const txn::Timestamp timestamp = std::max(now.value_or(0), lock->min_commit_ts);
    Post([this, lock, timestamp, erase = std::move(erase)](const absl::Status& status) mutable {
      std::move(erase)(status.ok() ? absl::StatusOr<txn::Timestamp>(timestamp) : status);
      for (ReadGuard::Reader& reader : guard_->Unlock(*lock)) Post(std::move(reader.resume));
    });
  });
}

}  // namespace flotilla::store
