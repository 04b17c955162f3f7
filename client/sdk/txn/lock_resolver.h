// Resolves the locks of other transactions: asks each one's primary key for its outcome,
// recovers expired async commits from their secondary keys, and commits or removes the locks of
// those that are decided. It never waits for a running transaction. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_LOCK_RESOLVER_H_
#define FLOTILLA_CLIENT_SDK_TXN_LOCK_RESOLVER_H_

#include <optional>
#include <utility>
#include <vector>

#include "client/sdk/txn/services.h"

namespace flotilla::client::txn {

struct ResolveOptions {
  // The version of the read that met the locks, or 0. A running transaction is made to commit above
  // it if possible, and the locks are released in the background: the read can pass them.
  Timestamp reader = 0;
  // Treats every transaction as expired.
  bool force = false;
};

struct Resolution {
  // The start_ts and commit_ts of decided transactions. A commit_ts of 0 means rolled back.
  std::vector<std::pair<Timestamp, Timestamp>> decided;
  // Running transactions that will commit above the reader's version.
  std::vector<Timestamp> pushed;
  // A lock that still blocks the caller because its transaction is running, if there is any.
  std::optional<kvrpcpb::LockInfo> live;
};

void ResolveLocks(Services* services, Locks locks, ResolveOptions options, RetryBudget budget,
                  Callback<Resolution> callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_LOCK_RESOLVER_H_
