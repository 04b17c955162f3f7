// Commits a transaction: chooses the mode, prewrites, commits the primary key if that takes two
// phases, and releases the remaining locks in the background. A transaction that has certainly
// failed is rolled back; one whose outcome is unknown is left to lock resolution. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_COMMITTER_H_
#define FLOTILLA_CLIENT_SDK_TXN_COMMITTER_H_

#include <chrono>

#include "client/sdk/txn/prewriter.h"
#include "client/sdk/txn/services.h"

namespace flotilla::client::txn {

void CommitTransaction(Services* services, CommitPlan plan, std::chrono::milliseconds timeout,
                       Callback<CommitResult> callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_COMMITTER_H_
