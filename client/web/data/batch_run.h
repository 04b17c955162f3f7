// Executes a batch on raw keys, or as a transaction. No call blocks; callbacks run on the thread of
// the cluster's client, or before the call returns.
#ifndef FLOTILLA_CLIENT_WEB_DATA_BATCH_RUN_H_
#define FLOTILLA_CLIENT_WEB_DATA_BATCH_RUN_H_

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/web/backend.h"
#include "client/web/data/batch.h"
#include "client/web/memory_budget.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::web::data {

struct Outcome {
  Batch batch;
  // For `values`.
  MemoryBudget::Share share;
  // The values that batch.KeysToRead() and the keys of its ranges had before the writes.
  Values values = {};
  // False: a condition failed, so nothing was done, or the other branch.
  bool is_applied = false;
  bool has_written = false;
  // A transaction's commit timestamp, or that of its snapshot if it wrote nothing.
  client::Timestamp timestamp = 0;
};

using OnOutcome = absl::AnyInvocable<void(absl::StatusOr<Outcome>) &&>;

// `keyspace` must stay open until `done` is destroyed. OutOfRange: the values that the batch reads
// are too large. Unavailable: `budget` has no room for them. A raw batch that may be partly written
// ends as undetermined.
void RunBatch(const Keyspace& keyspace, Space space, MemoryBudget& budget, Batch batch,
              OnOutcome done);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_BATCH_RUN_H_
