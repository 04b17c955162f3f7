// The commands that release the locks of a transaction whose outcome is certain. Each covers all
// regions even if some fail, and calls back with the first failure. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_RELEASE_H_
#define FLOTILLA_CLIENT_SDK_TXN_RELEASE_H_

#include "client/sdk/txn/services.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client::txn {

struct Release {
  Timestamp start_ts = 0;
  Keys keys;
  RetryBudget budget;
};

void CommitKeys(Services* services, Release release, Timestamp commit_ts, StatusCallback callback);
// Leaves a rollback mark on each key, so that a delayed prewrite fails.
void RollBackKeys(Services* services, Release release, StatusCallback callback);
// Removes the pessimistic locks that were taken at or below `for_update_ts`. Leaves no marks.
void UnlockKeys(Services* services, Release release, Timestamp for_update_ts,
                StatusCallback callback);
// Commits the locks of another client's transaction, or rolls them back if `commit_ts` is 0.
void ResolveKeys(Services* services, Release release, Timestamp commit_ts, StatusCallback callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_RELEASE_H_
