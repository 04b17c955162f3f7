// The transactional commands. Each is a pure function from a request and the current records of its
// keys to a response and writes: no clock, no thread, no region.
// docs/internals/transaction_internals.md has the rules.
//
// The caller has checked the keys, and holds their latches if the command may write. Keys in
// requests and responses are in request form; engine keys are their memcomparable form.
//
// A key error is part of the response, and the status is OK; such a command writes nothing. Other
// statuses: InvalidArgument for a malformed request, ResourceExhausted beyond ReadLimits, DataLoss
// for a damaged record. `writes` must be empty at the call, and is void after such a status.
#ifndef FLOTILLA_STORE_TXN_COMMANDS_H_
#define FLOTILLA_STORE_TXN_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store::txn {

// Milliseconds since the Unix epoch, shifted by 18 bits, and a counter.
using Timestamp = uint64_t;
// As a read's version: the newest committed value.
inline constexpr Timestamp kMaxTimestamp = UINT64_MAX;
constexpr uint64_t MillisOf(Timestamp timestamp) { return timestamp >> 18; }

// What a command changes, to be applied in order and atomically.
struct Writes {
  struct Operation {
    engine::ColumnFamily cf;
    std::string key;
    std::optional<std::string> value;  // None: delete.
  };
  std::vector<Operation> operations;
  // The engine keys whose locks are removed.
  std::vector<std::string> unlocked;
};

// --- Reads ---------------------------------------------------------------------------------------

struct ReadLimits {
  // The keys and values in the response count.
  uint64_t max_bytes = UINT64_MAX;
};

absl::Status Get(const engine::KvEngine& engine, const kvrpcpb::GetRequest& request,
                 kvrpcpb::GetResponse* response);
absl::Status BatchGet(const engine::KvEngine& engine, const kvrpcpb::BatchGetRequest& request,
                      const ReadLimits& limits, kvrpcpb::BatchGetResponse* response);
absl::Status MvccByKey(const engine::KvEngine& engine, std::string_view key,
                       const ReadLimits& limits, kvrpcpb::MvccInfo* info);
// The first key in `ranges` with a lock, record or mark of that transaction; none: there is none.
absl::StatusOr<std::optional<std::string>> FindKeyOfTxn(const engine::KvEngine& engine,
                                                        std::span<const KeyRange> ranges,
                                                        Timestamp start_ts);
// Calls `visit` for each lock in the engine range, in key order, until it returns false.
absl::Status VisitLocks(const engine::KvEngine& engine, const KeyRange& range,
                        absl::FunctionRef<bool(kvrpcpb::LockInfo&)> visit);

// --- Writes --------------------------------------------------------------------------------------

// `max_ts`: no read of these keys had a higher version, and later ones wait for this command. If it
// is unknown, async commit and one-phase commit fall back to two phases.
absl::Status Prewrite(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                      std::optional<Timestamp> max_ts, kvrpcpb::PrewriteResponse* response,
                      Writes* writes);
absl::Status Commit(const engine::KvEngine& engine, const kvrpcpb::CommitRequest& request,
                    kvrpcpb::CommitResponse* response, Writes* writes);
absl::Status Rollback(const engine::KvEngine& engine, const kvrpcpb::BatchRollbackRequest& request,
                      kvrpcpb::BatchRollbackResponse* response, Writes* writes);
absl::Status Cleanup(const engine::KvEngine& engine, const kvrpcpb::CleanupRequest& request,
                     kvrpcpb::CleanupResponse* response, Writes* writes);
// A lock lives for `grace_ms` beyond its TTL.
absl::Status CheckTxnStatus(const engine::KvEngine& engine,
                            const kvrpcpb::CheckTxnStatusRequest& request,
                            kvrpcpb::CheckTxnStatusResponse* response, Writes* writes,
                            uint64_t grace_ms = 0);
absl::Status CheckSecondaryLocks(const engine::KvEngine& engine,
                                 const kvrpcpb::CheckSecondaryLocksRequest& request,
                                 kvrpcpb::CheckSecondaryLocksResponse* response, Writes* writes);
absl::Status HeartBeat(const engine::KvEngine& engine, const kvrpcpb::TxnHeartBeatRequest& request,
                       kvrpcpb::TxnHeartBeatResponse* response, Writes* writes);
// Resolves only the request's keys: without keys, the caller finds them first (VisitLocks). With
// txn_infos, each key's lock is resolved by the entry of its transaction, if there is one;
// use that form for keys that were found before they were latched: their locks may be gone.
absl::Status ResolveLock(const engine::KvEngine& engine, const kvrpcpb::ResolveLockRequest& request,
                         kvrpcpb::ResolveLockResponse* response, Writes* writes);
// Does not wait. At another transaction's lock, the response's only error is `locked`.
absl::Status PessimisticLock(const engine::KvEngine& engine,
                             const kvrpcpb::PessimisticLockRequest& request,
                             const ReadLimits& limits, kvrpcpb::PessimisticLockResponse* response,
                             Writes* writes);
// For a PessimisticLock that succeeded after a wait for `awaited`. In the normal wake-up mode it
// takes no lock and reports a conflict with that transaction, even if that has rolled back.
absl::Status WakeUp(const engine::KvEngine& engine, const kvrpcpb::PessimisticLockRequest& request,
                    const kvrpcpb::LockInfo& awaited, kvrpcpb::PessimisticLockResponse* response,
                    Writes* writes);
// Unlocks only the request's keys, as ResolveLock does.
absl::Status PessimisticRollback(const engine::KvEngine& engine,
                                 const kvrpcpb::PessimisticRollbackRequest& request,
                                 kvrpcpb::PessimisticRollbackResponse* response, Writes* writes);

// --- Garbage collection --------------------------------------------------------------------------

struct Garbage {
  Writes writes;
  // The engine keys whose latches are held while `writes` are computed and applied.
  std::vector<std::string> keys;
  // Where the search goes on, with the same or a higher safe point; none: the range is done.
  std::optional<std::string> resume;
};

// Searches an engine range of transactional keys for what no read at or above `safe_point` needs.
// Stops after `max_steps` records, also within the versions of one key, and once its writes may
// have reached `max_bytes`. Any prefix of the calls leaves those reads unchanged. With `latched`
// (sorted engine keys), it collects only from these.
// `resume` may lie within a key; it is the next call's range.start, unchanged.
absl::StatusOr<Garbage> FindGarbage(const engine::KvEngine& engine, const KeyRange& range,
                                    Timestamp safe_point, uint64_t max_steps,
                                    const std::vector<std::string>* latched = nullptr,
                                    uint64_t max_bytes = UINT64_MAX);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_COMMANDS_H_
