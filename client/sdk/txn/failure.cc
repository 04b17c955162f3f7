#include "client/sdk/txn/failure.h"

#include <spdlog/fmt/fmt.h>

#include "common/base/key_text.h"
#include "common/base/proto_text.h"
#include "common/errors/errors.h"

namespace flotilla::client::txn {
namespace {

using ErrorKind = TxnError::Kind;

std::string ShownKey(std::string_view key) { return QuotedKey(key, /*max_bytes=*/128); }

std::string DescribeConflict(const TxnError& error) {
  const std::string other = error.other_start_ts == 0
                                ? "another transaction"
                                : fmt::format("transaction {}", error.other_start_ts);
  return fmt::format(
      "write conflict on key {}: {} {}; retry transaction {}", ShownKey(error.key), other,
      error.other_commit_ts == 0 ? "holds its lock"
                                 : fmt::format("committed it at {}", error.other_commit_ts),
      error.start_ts);
}

std::string DescribeDeadlock(const TxnError& error) {
  std::string text = fmt::format("deadlock on key {}, locked by transaction {}",
                                 ShownKey(error.key), error.other_start_ts);
  for (const LockWait& wait : error.wait_chain) {
    text += fmt::format("; {} waits for {} on {}", wait.waiter, wait.holder, ShownKey(wait.key));
  }
  return fmt::format("{}; retry transaction {}", text, error.start_ts);
}

absl::Status WithoutPayload(const TxnError& error) {
  switch (error.kind) {
    case ErrorKind::kConflict:
      return absl::AbortedError(DescribeConflict(error));
    case ErrorKind::kDeadlock:
      return absl::AbortedError(DescribeDeadlock(error));
    case ErrorKind::kLockLost:
      return absl::AbortedError(
          fmt::format("transaction {} lost its lock on key {}: another client rolled it back; "
                      "retry it, with a longer lock_ttl if this recurs",
                      error.start_ts, ShownKey(error.key)));
    case ErrorKind::kLockWaitTimeout:
      return absl::DeadlineExceededError(
          fmt::format("lock wait timeout: key {} is locked by transaction {}", ShownKey(error.key),
                      error.other_start_ts));
    case ErrorKind::kKeyExists:
      return absl::AlreadyExistsError(fmt::format("key {} already exists", ShownKey(error.key)));
    case ErrorKind::kSnapshotTooOld:
      break;
  }
  return absl::OutOfRangeError(
      fmt::format("snapshot too old: timestamp {} is below the GC safe point; use a newer one, or "
                  "raise the GC retention",
                  error.start_ts));
}

// A message with a name may quote a key, in which the words must not count.
bool SaysLockLost(std::string_view message) {
  if (errors::NameIn(message).empty()) return errors::Mentions(message, errors::kLockLostWords);
  return errors::Is(message, errors::kTxnLockNotFound) ||
         errors::Is(message, errors::kPessimisticLockNotFound) ||
         errors::Is(message, errors::kPessimisticLockRolledBack);
}

}  // namespace

absl::Status WithTxnError(absl::Status status, const TxnError& error) {
  status.SetPayload(internal::kTxnErrorMark, absl::Cord(internal::EncodeTxnError(error)));
  return status;
}

std::string UserKeyOf(const KeyCodec& codec, std::string_view request_key) {
  return std::string(codec.ToUserKey(request_key).value_or(request_key));
}

absl::Status ToStatus(const TxnError& error) { return WithTxnError(WithoutPayload(error), error); }

absl::Status UnexpectedValue(const KeyCodec& codec, Timestamp start_ts, std::string_view key) {
  const TxnError error{ErrorKind::kConflict, UserKeyOf(codec, key), start_ts};
  const std::string message =
      fmt::format("conflict on key {}: it does not have the expected value; retry transaction {}",
                  ShownKey(error.key), start_ts);
  return WithTxnError(absl::AbortedError(message), error);
}

absl::Status BlockedBy(const KeyCodec& codec, TxnError::Kind kind, Timestamp start_ts,
                       const kvrpcpb::LockInfo& lock) {
  return ToStatus({kind, UserKeyOf(codec, lock.key()), start_ts, lock.lock_version()});
}

absl::Status ToStatus(const KeyCodec& codec, Timestamp start_ts, const kvrpcpb::KeyError& error,
                      std::string_view key) {
  const auto of = [&](ErrorKind kind, std::string_view named) {
    return TxnError{kind, UserKeyOf(codec, named.empty() ? key : named), start_ts};
  };
  if (error.has_conflict()) {
    const kvrpcpb::WriteConflict& conflict = error.conflict();
    if (conflict.reason() == kvrpcpb::WriteConflict::SelfRolledBack) {
      return ToStatus(of(ErrorKind::kLockLost, conflict.key()));
    }
    TxnError failure = of(ErrorKind::kConflict, conflict.key());
    failure.other_start_ts = conflict.conflict_ts();
    failure.other_commit_ts = conflict.conflict_commit_ts();
    return ToStatus(failure);
  }
  if (error.has_deadlock()) {
    TxnError failure = of(ErrorKind::kDeadlock, error.deadlock().lock_key());
    failure.other_start_ts = error.deadlock().lock_ts();
    for (const auto& wait : error.deadlock().wait_chain()) {
      failure.wait_chain.push_back({wait.txn(), wait.wait_for_txn(), UserKeyOf(codec, wait.key())});
    }
    return ToStatus(failure);
  }
  if (error.has_locked()) return BlockedBy(codec, ErrorKind::kConflict, start_ts, error.locked());
  if (error.has_already_exist()) {
    return ToStatus(of(ErrorKind::kKeyExists, error.already_exist().key()));
  }
  if (error.has_assertion_failed()) {
    return ToStatus(of(ErrorKind::kKeyExists, error.assertion_failed().key()));
  }
  const std::string& text = error.abort().empty() ? error.retryable() : error.abort();
  if (error.has_txn_lock_not_found() || SaysLockLost(text)) {
    return ToStatus(of(ErrorKind::kLockLost, error.txn_lock_not_found().key()));
  }
  if (errors::Is(text, errors::kSnapshotTooOld))
    return ToStatus(of(ErrorKind::kSnapshotTooOld, ""));
  if (errors::Is(text, errors::kReplaced)) {
    return WithTxnError(errors::Named(errors::kReplaced.name, absl::OutOfRangeError(text)),
                        of(ErrorKind::kSnapshotTooOld, ""));
  }
  return errors::Refusal(fmt::format("the store refused transaction {}: ", start_ts),
                         text.empty() ? OneLineText(error) : text);
}

}  // namespace flotilla::client::txn
