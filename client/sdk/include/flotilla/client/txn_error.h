// Why a transaction failed: predicates on a status, and the key and the other transaction as data.
// The status's message has the same facts as text.
#ifndef FLOTILLA_CLIENT_TXN_ERROR_H_
#define FLOTILLA_CLIENT_TXN_ERROR_H_

#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client {

// The transaction `waiter` waits for the lock of `holder` on `key`. Both are start timestamps.
struct LockWait {
  Timestamp waiter = 0;
  Timestamp holder = 0;
  std::string key;

  bool operator==(const LockWait&) const = default;
};

struct TxnError {
  enum class Kind : uint64_t {
    kConflict,         // Aborted: another transaction wrote the key first, or is writing it.
    kDeadlock,         // Aborted: waiting for the key would close a cycle.
    kLockLost,         // Aborted: the transaction's lock expired, and another client removed it.
    kLockWaitTimeout,  // DeadlineExceeded: another transaction held its lock for too long.
    kKeyExists,        // AlreadyExists: of Insert.
    kSnapshotTooOld,   // OutOfRange: garbage collection has passed the timestamp.
  };

  Kind kind = Kind::kConflict;
  std::string key{};
  Timestamp start_ts = 0;
  // The other transaction's timestamps. Zero: unknown, or it has not committed.
  Timestamp other_start_ts = 0;
  Timestamp other_commit_ts = 0;
  // After a deadlock this holds the whole cycle, with this transaction's wait last.
  std::vector<LockWait> wait_chain{};
};

namespace internal {

// The payload of a status: numbers of 8 bytes, and texts after their length.
inline constexpr char kTxnErrorMark[] = "flotilla/txn-error";

inline std::string EncodeTxnError(const TxnError& error) {
  std::string bytes;
  const auto put = [&bytes](uint64_t a, uint64_t b, const std::string& text) {
    const uint64_t numbers[] = {a, b, text.size()};
    bytes.append(reinterpret_cast<const char*>(numbers), sizeof(numbers)).append(text);
  };
  put(static_cast<uint64_t>(error.kind), error.start_ts, error.key);
  put(error.other_start_ts, error.other_commit_ts, "");
  for (const LockWait& wait : error.wait_chain) put(wait.waiter, wait.holder, wait.key);
  return bytes;
}

inline std::optional<TxnError> DecodeTxnError(std::string_view bytes) {
  std::vector<LockWait> parts;
  while (!bytes.empty()) {
    uint64_t numbers[3];
    if (bytes.size() < sizeof(numbers)) return std::nullopt;
    std::memcpy(numbers, bytes.data(), sizeof(numbers));
    bytes.remove_prefix(sizeof(numbers));
    if (bytes.size() < numbers[2]) return std::nullopt;
    parts.push_back({numbers[0], numbers[1], std::string(bytes.substr(0, numbers[2]))});
    bytes.remove_prefix(numbers[2]);
  }
  if (parts.size() < 2) return std::nullopt;
  return TxnError{.kind = static_cast<TxnError::Kind>(parts[0].waiter),
                  .key = parts[0].key,
                  .start_ts = parts[0].holder,
                  .other_start_ts = parts[1].waiter,
                  .other_commit_ts = parts[1].holder,
                  .wait_chain = {parts.begin() + 2, parts.end()}};
}

}  // namespace internal

// None: the status is OK, or a failure of another kind.
inline std::optional<TxnError> TxnErrorOf(const absl::Status& status) {
  const auto payload = status.GetPayload(internal::kTxnErrorMark);
  if (!payload.has_value()) return std::nullopt;
  return internal::DecodeTxnError(std::string(*payload));
}

inline bool IsTxnError(const absl::Status& status, TxnError::Kind kind) {
  const std::optional<TxnError> error = TxnErrorOf(status);
  return error.has_value() && error->kind == kind;
}
inline bool IsConflict(const absl::Status& status) {
  return IsTxnError(status, TxnError::Kind::kConflict);
}
inline bool IsDeadlock(const absl::Status& status) {
  return IsTxnError(status, TxnError::Kind::kDeadlock);
}
inline bool IsLockLost(const absl::Status& status) {
  return IsTxnError(status, TxnError::Kind::kLockLost);
}
inline bool IsLockWaitTimeout(const absl::Status& status) {
  return IsTxnError(status, TxnError::Kind::kLockWaitTimeout);
}
inline bool IsSnapshotTooOld(const absl::Status& status) {
  return IsTxnError(status, TxnError::Kind::kSnapshotTooOld);
}
// The transaction had no effect, and a new attempt may succeed. These are what Run retries.
inline bool IsRetryable(const absl::Status& status) {
  return IsConflict(status) || IsDeadlock(status) || IsLockLost(status);
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_TXN_ERROR_H_
