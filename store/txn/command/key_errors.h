// The errors that several commands report. Clients match some of the texts. Pure functions.
#ifndef FLOTILLA_STORE_TXN_COMMAND_KEY_ERRORS_H_
#define FLOTILLA_STORE_TXN_COMMAND_KEY_ERRORS_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "common/errors/errors.h"
#include "store/txn/records.h"

namespace flotilla::store::txn {

struct Conflict {
  kvrpcpb::WriteConflict::Reason reason = kvrpcpb::WriteConflict::Unknown;
  std::string_view key = {};
  std::string_view primary = {};
  Timestamp start_ts = 0;
  Timestamp other_start_ts = 0;
  Timestamp other_commit_ts = 0;
};

// Sets `conflict`, and `retryable` with the words "write conflict".
void SetConflict(const Conflict& conflict, kvrpcpb::KeyError* error);
void SetTxnNotFound(std::string_view primary, Timestamp start_ts, kvrpcpb::KeyError* error);
// Sets `abort` to "NAME: transaction START_TS PROBLEM KEY".
void SetAbort(const errors::Error& kind, Timestamp start_ts, std::string_view problem,
              std::string_view key, kvrpcpb::KeyError* error);

// Fails with InvalidArgument for 0 and the maximum, which name no point in time.
absl::Status CheckTimestamp(std::string_view field, Timestamp timestamp);
// Fails with InvalidArgument for shared locks and unknown assertions.
absl::Status CheckSupported(const kvrpcpb::Mutation& mutation);
// Fails with ResourceExhausted if a response of `bytes` is too large.
absl::Status CheckResponseBytes(uint64_t bytes, const ReadLimits& limits);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_COMMAND_KEY_ERRORS_H_
