// Checks at the commit timestamp that keys have the values that a transaction expects
// (Transaction::Expect). It only reads, so transactions that expect the same key do not conflict.
//
// The read follows the prewrite. A write of the key that commits at or below the timestamp is seen,
// or its lock is; any other commits above it. docs/internals/transaction_internals.md has the
// protocol.
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_VALIDATOR_H_
#define FLOTILLA_CLIENT_SDK_TXN_VALIDATOR_H_

#include "client/sdk/txn/prewriter.h"
#include "client/sdk/txn/services.h"

namespace flotilla::client::txn {

// Fails with a conflict if a key has another value at `commit_ts` or a range has changed, or if a
// younger transaction is writing there.
// REQUIRES: `plan` lives until the callback.
void Validate(Services* services, const CommitPlan& plan, Timestamp commit_ts, RetryBudget budget,
              StatusCallback callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_VALIDATOR_H_
