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
// Removes pessimistic locks with a for_update_ts up to that.
void UnlockKeys(Services* services, Release release, Timestamp for_update_ts,
                StatusCallback callback);
// Of another client's transaction. `commit_ts` 0: it was rolled back.
void ResolveKeys(Services* services, Release release, Timestamp commit_ts, StatusCallback callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_RELEASE_H_
