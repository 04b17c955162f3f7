#include "store/txn/command/key_errors.h"

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"

namespace flotilla::store::txn {

void SetConflict(const Conflict& conflict, kvrpcpb::KeyError* error) {
  kvrpcpb::WriteConflict& out = *error->mutable_conflict();
  out.set_reason(conflict.reason);
  out.mutable_key()->assign(conflict.key);
  out.mutable_primary()->assign(conflict.primary);
  out.set_start_ts(conflict.start_ts);
  out.set_conflict_ts(conflict.other_start_ts);
  out.set_conflict_commit_ts(conflict.other_commit_ts);
  error->set_retryable(absl::StrCat(
      "write conflict: transaction ", conflict.start_ts, " conflicts with transaction ",
      conflict.other_start_ts, " (commit timestamp ", conflict.other_commit_ts, ") on key ",
      QuotedKey(conflict.key), ", reason ", kvrpcpb::WriteConflict::Reason_Name(conflict.reason)));
}

void SetTxnNotFound(std::string_view primary, Timestamp start_ts, kvrpcpb::KeyError* error) {
  error->mutable_txn_not_found()->set_start_ts(start_ts);
  error->mutable_txn_not_found()->mutable_primary_key()->assign(primary);
}

void SetAbort(const errors::Error& kind, Timestamp start_ts, std::string_view problem,
              std::string_view key, kvrpcpb::KeyError* error) {
  error->set_abort(kind.Text("transaction ", start_ts, " ", ToAbsl(problem), " ", QuotedKey(key)));
}

absl::Status CheckTimestamp(std::string_view field, Timestamp timestamp) {
  if (timestamp != 0 && timestamp != kMaxTimestamp) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(ToAbsl(field), " is ", timestamp, "; it must be a timestamp from PD"));
}

absl::Status CheckSupported(const kvrpcpb::Mutation& mutation) {
  if (mutation.op() == kvrpcpb::SharedLock || mutation.op() == kvrpcpb::SharedPessimisticLock) {
    return errors::kUnsupported.Status("shared locks are not supported; take an exclusive lock");
  }
  if (kvrpcpb::Assertion_IsValid(mutation.assertion())) return absl::OkStatus();
  return errors::kUnsupported.Status("assertion ", mutation.assertion(),
                                     " is not supported; use None, Exist or NotExist");
}

absl::Status CheckResponseBytes(uint64_t bytes, const ReadLimits& limits) {
  if (bytes <= limits.max_bytes) return absl::OkStatus();
  return errors::kAnswerTooLarge.Status("the response exceeds the limit of ", limits.max_bytes,
                                        " bytes; ask for fewer keys");
}

}  // namespace flotilla::store::txn
