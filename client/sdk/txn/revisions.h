// What the HTTP API needs beyond TxnClient: the commit timestamps of values, and commits that
// depend on them or on ranges. Keys are user keys. Thread-safe, and never blocks.
#ifndef FLOTILLA_CLIENT_SDK_TXN_REVISIONS_H_
#define FLOTILLA_CLIENT_SDK_TXN_REVISIONS_H_

#include <string>
#include <vector>

#include "client/sdk/txn/reads.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client::txn {

struct RevisedPairs {
  // Those that exist, in any order.
  RawClient::Pairs pairs;
  Revisions revisions;
};

// With the `version` kMaxTimestamp and one key, it is TxnClient::Get.
// REQUIRES: the keys are valid and distinct, and there is one.
void ReadRevised(TxnClient& client, Timestamp version, const std::vector<std::string>& keys,
                 Callback<RevisedPairs> callback);

// The commit is a conflict if another transaction has written to the range since this one began,
// even an equal value. Like Transaction::Expect it takes no lock.
absl::Status ExpectUnchanged(Transaction& txn, const KeyRange& range);
// Each Transaction::Expect also fails if an equal value was written since the transaction began.
void ExpectRevisionsToo(Transaction& txn);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_REVISIONS_H_
