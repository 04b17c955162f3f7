// The first phase of a commit, which for one-phase and async commit is also the commit point.
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_PREWRITER_H_
#define FLOTILLA_CLIENT_SDK_TXN_PREWRITER_H_

#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/sdk/txn/services.h"
#include "client/sdk/txn/txn_op.h"
#include "client/sdk/txn/write_buffer.h"

namespace flotilla::client::txn {

// What a transaction commits. It no longer changes.
struct CommitPlan {
  Keys keys() const {
    Keys all{{}, owner};
    all.views.reserve(items.size());
    for (const WriteBuffer::Item* item : items) all.views.emplace_back(item->first);
    return all;
  }
  bool has_expectations() const { return !expected.empty() || !unchanged.empty(); }

  const TxnIdentity* txn = nullptr;
  // The writes and locks, in key order. They may be empty if it has expectations. In pessimistic
  // mode all are locked already.
  std::vector<const WriteBuffer::Item*> items;
  // Keeps alive what the other members point to.
  std::shared_ptr<const void> owner;
  // The values that the transaction expects, in key order.
  std::vector<const WriteBuffer::Expectation*> expected = {};
  // No other transaction may have committed there since the start.
  std::vector<KeyRange> unchanged = {};
  // The expected values must be from before the start.
  bool expects_revisions = false;
};

struct PrewriteOptions {
  // One-phase commit is requested only while all keys fit into one request.
  bool tries_one_phase = false;
  bool tries_async = false;
  // The highest of the pessimistic locks, or 0 in optimistic mode.
  Timestamp for_update_ts = 0;
  // With 0, readers cannot push the commit above their version, and wait for it instead.
  Timestamp min_commit_ts = 0;
};

struct Prewritten {
  // Undetermined if the transaction may be committed, now or by a delayed request. After any other
  // failure it never will be.
  absl::Status status;
  // With kOnePhase and kAsync the transaction is committed at `commit_ts`. With kTwoPhase it may
  // commit at that timestamp or above.
  CommitMode mode = CommitMode::kTwoPhase;
  Timestamp commit_ts = 0;
  // False if no request took effect or ever will.
  bool may_have_written = false;
};

// REQUIRES: `plan` lives until the callback.
void Prewrite(Services* services, const CommitPlan& plan, const PrewriteOptions& options,
              RetryBudget budget, absl::AnyInvocable<void(Prewritten) &&> callback);

// The status of a commit whose outcome could not be learned because of `cause`.
absl::Status UndeterminedCommit(Timestamp start_ts, const absl::Status& cause);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_PREWRITER_H_
