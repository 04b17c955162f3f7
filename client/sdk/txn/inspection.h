// The calls for operators that are not part of a transaction. Keys in arguments are request keys,
// results have user keys. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_INSPECTION_H_
#define FLOTILLA_CLIENT_SDK_TXN_INSPECTION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/sdk/txn/services.h"
#include "common/base/key_range.h"

namespace flotilla::client::txn {

// A `limit` of 0 returns all locks.
void ScanLocks(Services* services, KeyRange range, uint64_t limit, RetryBudget budget,
               Callback<std::vector<LockRecord>> callback);
// `lock` has user keys.
void ResolveOneLock(Services* services, const LockRecord& lock, bool force, RetryBudget budget,
                    Callback<LockResolution> callback);
void ReadHistory(Services* services, const std::string& key, RetryBudget budget,
                 Callback<KeyHistory> callback);
void DeleteAllVersions(Services* services, KeyRange range, RetryBudget budget,
                       StatusCallback callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_INSPECTION_H_
