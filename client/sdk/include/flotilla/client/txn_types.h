// Options and results of transactions (txn_client.h).
#ifndef FLOTILLA_CLIENT_TXN_TYPES_H_
#define FLOTILLA_CLIENT_TXN_TYPES_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace flotilla::client {

// Milliseconds since the Unix epoch, shifted by 18 bits, and a counter. Issued by PD.
using Timestamp = uint64_t;

constexpr std::chrono::milliseconds UnixTimeOf(Timestamp timestamp) {
  return std::chrono::milliseconds(static_cast<int64_t>(timestamp >> 18));
}
// The first timestamp of that millisecond.
constexpr Timestamp TimestampAt(std::chrono::milliseconds unix_time) {
  return static_cast<Timestamp>(unix_time.count()) << 18;
}

enum class TxnMode : int32_t {
  // No locks before the commit, which fails if another transaction wrote one of the keys first.
  kOptimistic,
  // GetForUpdate and Lock take locks at once, and wait for those of other transactions.
  kPessimistic,
};

enum class CommitMode : int32_t {
  // The first of kOnePhase, kAsync and kTwoPhase that is possible.
  kAuto,
  // Prewrite, then commit the primary key: two replicated writes before the result.
  kTwoPhase,
  // Committed when all keys are prewritten. Up to 256 keys, of 4 KiB together.
  kAsync,
  // One write, without locks. All keys must fit into one request to one region.
  kOnePhase,
};

struct TxnOptions {
  TxnMode mode = TxnMode::kOptimistic;
  // A mode that is not possible falls back to kTwoPhase.
  CommitMode commit_mode = CommitMode::kAuto;
  // Saves the request to PD before a one-phase or async commit. Transactions without a common key
  // may then get commit timestamps in another order than that of their commits in real time.
  bool causal_consistency = false;
  // How long a locking call or the commit waits for other transactions' locks. Zero: not at all.
  std::chrono::milliseconds lock_wait_timeout{10'000};
  // How long the locks outlive a client that has crashed; at least 300 ms. They are renewed while
  // the transaction is open.
  std::chrono::milliseconds lock_ttl{3'000};
  // The limit of the write buffer: keys, values, and 200 bytes for each key.
  uint64_t max_buffer_bytes = 256 << 20;
  // Run begins no new attempt after this time. Zero: ClientOptions::timeout.
  std::chrono::milliseconds retry_timeout{0};
  // Nor after so many attempts. Zero: no limit.
  uint32_t max_attempts = 0;
};

struct CommitResult {
  Timestamp start_ts = 0;
  // Zero: nothing was written or locked, so there was nothing to commit; `mode` is kAuto then.
  Timestamp commit_ts = 0;
  CommitMode mode = CommitMode::kAuto;
  // More than one if Run had to retry.
  uint32_t attempts = 1;
};

struct TryResult {
  // False: another transaction holds the lock, and nothing was read.
  bool is_acquired = false;
  std::optional<std::string> value;
};

// All three return the same data. If a replica cannot answer, the leader does.
enum class ReadFrom : int32_t {
  kLeader,
  // A follower, after one round trip to the leader.
  kFollower,
  // Any replica, without the leader. For timestamps that are a few seconds old.
  kAnyReplica,
};

struct SnapshotOptions {
  // Zero: the present, less `staleness`.
  Timestamp timestamp = 0;
  std::chrono::milliseconds staleness{0};
  ReadFrom read_from = ReadFrom::kLeader;
};

// A state of a transaction's writes, to which it can return.
struct Savepoint {
  uint64_t id = 0;
};

// What a lock will do when it is committed, or what a version did.
enum class WriteKind : int32_t { kPut, kDelete, kLock, kRollback, kPessimisticLock };

struct LockRecord {
  std::string key;
  // The key whose record decides the transaction.
  std::string primary;
  WriteKind kind = WriteKind::kPut;
  Timestamp start_ts = 0;
  Timestamp for_update_ts = 0;
  Timestamp min_commit_ts = 0;
  // Counted from start_ts. Only the primary key's is renewed.
  std::chrono::milliseconds ttl{0};
  bool is_async_commit = false;
};

struct KeyVersion {
  WriteKind kind = WriteKind::kPut;
  Timestamp start_ts = 0;
  Timestamp commit_ts = 0;
  std::string value;
};

struct KeyHistory {
  std::optional<LockRecord> lock;
  // Newest first.
  std::vector<KeyVersion> versions;
};

enum class ResolveWhen : int32_t {
  // The transaction is decided, or its TTL has expired.
  kExpired,
  // Also if it is still running: it is rolled back, unless it has reached its commit point.
  kAlways,
};

struct LockResolution {
  // False: the transaction is running, and the lock remains.
  bool is_resolved = false;
  // Zero: it was rolled back.
  Timestamp commit_ts = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_TXN_TYPES_H_
