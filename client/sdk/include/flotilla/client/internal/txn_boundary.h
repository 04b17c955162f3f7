// The binary interface of transactions, under the rules of boundary.h. For these headers only:
// applications use TxnClient.
#ifndef FLOTILLA_CLIENT_INTERNAL_TXN_BOUNDARY_H_
#define FLOTILLA_CLIENT_INTERNAL_TXN_BOUNDARY_H_

#include <cstddef>
#include <cstdint>

#include "flotilla/client/internal/boundary.h"

namespace flotilla::client::boundary {

// TxnOptions and SnapshotOptions, field by field. Times are in milliseconds.
struct TxnSettings {
  int32_t mode = 0;
  int32_t commit_mode = 0;
  int32_t read_from = 0;
  uint32_t max_attempts = 0;
  int64_t lock_wait_timeout = 0;
  int64_t lock_ttl = 0;
  int64_t retry_timeout = 0;
  int64_t staleness = 0;
  uint64_t max_buffer_bytes = 0;
  uint64_t timestamp = 0;
  bool causal_consistency = false;
};

// A LockRecord; or a KeyVersion, with `data` as its value.
struct TxnRecord {
  Bytes key;
  Bytes data;
  int32_t kind = 0;
  bool is_lock = false;
  bool is_async_commit = false;
  uint64_t start_ts = 0;
  uint64_t commit_ts = 0;  // For a lock, the lowest possible commit timestamp.
  uint64_t for_update_ts = 0;
  int64_t ttl_ms = 0;
};

enum class TxnCommand : int32_t {
  // These act on a transaction, and are answered before the call returns.
  kPut,
  kInsert,
  kDelete,
  kSetSavepoint,
  kRollbackTo,
  // These act on a transaction or a snapshot.
  kGet,
  kScan,
  // These act on a transaction.
  kGetForUpdate,
  kLock,
  kCommit,
  kRollback,
  kRetry,  // Begins the next attempt of Run.
  // These act on the client.
  kBegin,
  kSnapshot,
  kTimestamp,
  kGetLatest,
  kScanLocks,
  kResolveLock,
  kHistory,
  kDeleteRange,
  kMetrics,  // Answered before the call returns.
  // These act on a transaction, and are answered before the call returns.
  kExpect,
  kExpectAbsent,
  // It acts on a transaction. The answer `is_resolved` if the key was locked for it.
  kTryGetForUpdate,
};

struct TxnRequest {
  TxnCommand command = TxnCommand::kGet;
  TxnHandle* handle = nullptr;
  // Keys and values. A range is one pair: start and end.
  const Pair* pairs = nullptr;
  size_t pair_count = 0;
  const TxnSettings* settings = nullptr;
  const TxnRecord* lock = nullptr;
  int64_t timeout_ms = 0;
  uint64_t limit = 0;
  uint64_t max_bytes = 0;
  uint64_t savepoint = 0;
  bool reverse = false;
  bool key_only = false;
  bool force = false;
};

struct TxnAnswer {
  // The number of an absl::StatusCode. 0: OK.
  int32_t code = 0;
  bool is_undetermined = false;
  bool is_resolved = false;
  Bytes message;
  // An encoded TxnError, or empty.
  Bytes error;
  // Rows; after a failure, further payloads of the status under their type URLs.
  const Pair* pairs = nullptr;
  size_t pair_count = 0;
  const TxnRecord* records = nullptr;
  size_t record_count = 0;
  // New; the receiver releases it.
  TxnHandle* handle = nullptr;
  uint64_t timestamp = 0;
  uint64_t commit_ts = 0;
  uint64_t savepoint = 0;
  int32_t commit_mode = 0;
  uint32_t attempts = 0;
};

using TxnDone = void (*)(void* context, const TxnAnswer* answer);

extern "C" {

// Lives as long as `client`. Null after a failure, which `done` gets before the function returns.
TxnEngine* flotilla_client_v1_txn_open(Client* client, TxnDone done, void* context);
// Calls `done` exactly once, maybe before it returns. Thread-safe.
void flotilla_client_v1_txn_start(TxnEngine* engine, const TxnRequest* request, TxnDone done,
                                  void* context);
// Calls in flight continue. After them, a transaction that is still open is rolled back.
void flotilla_client_v1_txn_release(TxnHandle* handle);

}  // extern "C"

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_INTERNAL_TXN_BOUNDARY_H_
