// The statuses of failed transactions, from the key errors of stores. Pure functions.
#ifndef FLOTILLA_CLIENT_SDK_TXN_FAILURE_H_
#define FLOTILLA_CLIENT_SDK_TXN_FAILURE_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "client/sdk/key_codec.h"
#include "flotilla/client/txn_error.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::client::txn {

// Removes the keyspace's prefix from the key, if it has one.
std::string UserKeyOf(const KeyCodec& codec, std::string_view request_key);

// The status has the code and message of the error's kind, and the error as its payload.
absl::Status ToStatus(const TxnError& error);
// Keeps the code and the message of `status`.
absl::Status WithTxnError(absl::Status status, const TxnError& error);

// `key` is a request key, which is reported if the error names none.
absl::Status ToStatus(const KeyCodec& codec, Timestamp start_ts, const kvrpcpb::KeyError& error,
                      std::string_view key = "");

// A conflict: the key does not have the value that the transaction expects.
absl::Status UnexpectedValue(const KeyCodec& codec, Timestamp start_ts, std::string_view key);

// The failure of a transaction that `lock` has stopped. `kind` is kConflict or kLockWaitTimeout.
absl::Status BlockedBy(const KeyCodec& codec, TxnError::Kind kind, Timestamp start_ts,
                       const kvrpcpb::LockInfo& lock);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_FAILURE_H_
