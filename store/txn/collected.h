// Corrects the answers about a transaction whose records garbage collection may have removed. A
// missing commit record then no longer proves that the transaction has not committed.
//
// Each function runs after its command, under the same latches. `collected` is the GC safe point as
// of after the command; 0: none. Pure, as those of commands.h.
#ifndef FLOTILLA_STORE_TXN_COLLECTED_H_
#define FLOTILLA_STORE_TXN_COLLECTED_H_

#include "store/txn/commands.h"

namespace flotilla::store::txn {

// OutOfRange "SnapshotTooOld" if the transaction may take no new locks: its marks may be gone.
absl::Status CheckNotCollected(Timestamp start_ts, Timestamp collected);

// OutOfRange "Replaced" if the keys were erased after `version`.
absl::Status CheckNotErased(Timestamp version, Timestamp erased);
// An erasure takes the same records as garbage collection. But it is a write, so where the function
// below fails, this one reports a conflict.
absl::Status CheckErased(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                         Timestamp erased, kvrpcpb::PrewriteResponse* response, Writes* writes);

// A repetition keeps its answer. Any other prewrite of such a transaction fails as above, or with
// the region error `undetermined_result` if an earlier copy of it may have committed.
absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                            Timestamp collected, kvrpcpb::PrewriteResponse* response,
                            Writes* writes);
// Replaces "lock not found" by success or by `undetermined_result`.
absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::CommitRequest& request,
                            Timestamp collected, kvrpcpb::CommitResponse* response, Writes* writes);

// These fail with OutOfRange "OutcomeUnknown" where they would report a rollback only because
// nothing is left of the transaction.
absl::Status CheckCollected(const engine::KvEngine& engine,
                            const kvrpcpb::BatchRollbackRequest& request, Timestamp collected,
                            kvrpcpb::BatchRollbackResponse* response, Writes* writes);
absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::CleanupRequest& request,
                            Timestamp collected, kvrpcpb::CleanupResponse* response,
                            Writes* writes);
absl::Status CheckCollected(const engine::KvEngine& engine,
                            const kvrpcpb::CheckTxnStatusRequest& request, Timestamp collected,
                            kvrpcpb::CheckTxnStatusResponse* response, Writes* writes);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_COLLECTED_H_
