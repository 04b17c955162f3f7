#include "store/txn/collected.h"

#include <algorithm>
#include <span>
#include <string>

#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {
namespace {

// What the keys of a request still hold of a transaction. Each is true if it holds for any key.
struct Traces {
  bool is_committed = false;
  bool is_prewritten = false;
  // By a lock of any kind.
  bool is_locked = false;
  bool is_marked = false;

  bool IsEmpty() const { return !is_committed && !is_locked && !is_marked; }

  // Loads `state`.
  absl::Status Add(Reader& reader, KeyState& state, Timestamp start_ts) {
    RETURN_IF_ERROR(reader.Load(state));
    ASSIGN_OR_RETURN(const Timestamp commit_ts, reader.CommitTsOf(state, start_ts));
    ASSIGN_OR_RETURN(const bool has_mark, reader.IsMarked(state, start_ts));
    const Lock* const lock = state.LockOf(start_ts);
    is_committed |= commit_ts != 0;
    is_prewritten |= lock != nullptr && lock->kind != Kind::kPessimistic;
    is_locked |= lock != nullptr;
    is_marked |= has_mark;
    return absl::OkStatus();
  }
};

template <typename Keys>
absl::StatusOr<Traces> FindTraces(const engine::KvEngine& engine, const Keys& keys,
                                  Timestamp start_ts) {
  Reader reader(engine);
  Traces traces;
  for (const std::string& key : keys) {
    KeyState state(key);
    RETURN_IF_ERROR(traces.Add(reader, state, start_ts));
  }
  return traces;
}

absl::Status OutcomeUnknown(Timestamp start_ts, Timestamp collected) {
  return errors::kOutcomeUnknown.Status(
      "transaction ", start_ts,
      " may or may not have committed; garbage collection has removed the records "
      "up to timestamp ",
      collected, ". Read its keys before you repeat it");
}

// Clients take any key error for a definite failure. Those that do not know `undetermined_result`
// would retry it until their deadline, but return `raft_entry_too_large` with its message at once.
template <typename Response>
void SetUndetermined(Timestamp start_ts, Timestamp collected, Response* response, Writes* writes) {
  *writes = {};
  response->Clear();
  errorpb::Error& error = *response->mutable_region_error();
  error.set_message(std::string(OutcomeUnknown(start_ts, collected).message()));
  error.mutable_undetermined_result()->set_message(error.message());
  error.mutable_raft_entry_too_large();
}

template <typename Keys>
absl::Status CheckRollback(const engine::KvEngine& engine, const Keys& keys, Timestamp start_ts,
                           Timestamp collected) {
  // A transaction commits above its start.
  if (start_ts >= collected) [[likely]]
    return absl::OkStatus();
  ASSIGN_OR_RETURN(const Traces traces, FindTraces(engine, keys, start_ts));
  if (!traces.IsEmpty()) return absl::OkStatus();
  return OutcomeUnknown(start_ts, collected);
}

}  // namespace

absl::Status CheckNotCollected(Timestamp start_ts, Timestamp collected) {
  if (collected == 0 || start_ts > collected) [[likely]]
    return absl::OkStatus();
  return errors::kSnapshotTooOld.Status(
      "the transaction started at ", start_ts, ", not above the GC safe point ", collected,
      "; start a new transaction, or protect long ones with a GC barrier");
}

absl::Status CheckNotErased(Timestamp version, Timestamp erased) {
  if (version >= erased) return absl::OkStatus();
  return errors::kReplaced.Status(
      "a restore, a recovery, a mirror's copy or the deletion of a range has replaced these keys "
      "at ",
      erased, ", after timestamp ", version, "; begin anew");
}

absl::Status CheckErased(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                         Timestamp erased, kvrpcpb::PrewriteResponse* response, Writes* writes) {
  // Only a repetition can have committed before the erasure.
  absl::Status status = request.context().is_retry_request()
                            ? CheckCollected(engine, request, erased, response, writes)
                            : CheckNotCollected(request.start_version(), erased);
  if (!errors::Is(status, errors::kSnapshotTooOld)) return status;
  *writes = {};
  response->Clear();
  kvrpcpb::WriteConflict& conflict = *response->add_errors()->mutable_conflict();
  conflict.set_start_ts(request.start_version());
  conflict.set_conflict_commit_ts(erased);
  conflict.set_key(request.mutations(0).key());
  conflict.set_primary(request.primary_lock());
  conflict.set_reason(kvrpcpb::WriteConflict::Optimistic);
  return absl::OkStatus();
}

absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                            Timestamp collected, kvrpcpb::PrewriteResponse* response,
                            Writes* writes) {
  const Timestamp start_ts = request.start_version();
  absl::Status too_old = CheckNotCollected(start_ts, collected);
  if (too_old.ok()) [[likely]]
    return too_old;
  Reader reader(engine);
  Traces traces;
  bool misses_a_write = false;
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    KeyState state(mutation.key());
    RETURN_IF_ERROR(traces.Add(reader, state, start_ts));
    // Once data was committed on a key, no older record becomes its newest one again.
    misses_a_write |= mutation.op() != kvrpcpb::Lock && mutation.op() != kvrpcpb::CheckNotExists &&
                      state.newest && state.newest->commit_ts <= start_ts;
  }
  const bool is_repeated = response->errors().empty() && writes->operations.empty();
  if (is_repeated && (traces.is_committed || traces.is_prewritten)) return absl::OkStatus();
  const Timestamp lowest_commit_ts =
      std::max({request.min_commit_ts(), start_ts + 1, request.for_update_ts() + 1});
  const bool may_commit = request.try_one_pc() || request.use_async_commit();
  if (!may_commit || lowest_commit_ts > collected || misses_a_write) return too_old;
  SetUndetermined(start_ts, collected, response, writes);
  return absl::OkStatus();
}

absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::CommitRequest& request,
                            Timestamp collected, kvrpcpb::CommitResponse* response,
                            Writes* writes) {
  if (request.commit_version() > collected || !response->error().has_txn_lock_not_found())
      [[likely]]
    return absl::OkStatus();
  // A mark proves nothing here: a resolver may have written it after the record was collected.
  ASSIGN_OR_RETURN(const Traces traces,
                   FindTraces(engine, request.keys(), request.start_version()));
  if (traces.is_committed && !traces.is_prewritten) {
    response->Clear();
    response->set_commit_version(request.commit_version());
  } else {
    SetUndetermined(request.start_version(), collected, response, writes);
  }
  return absl::OkStatus();
}

absl::Status CheckCollected(const engine::KvEngine& engine,
                            const kvrpcpb::BatchRollbackRequest& request, Timestamp collected,
                            kvrpcpb::BatchRollbackResponse* /*response*/, Writes* /*writes*/) {
  return CheckRollback(engine, request.keys(), request.start_version(), collected);
}

absl::Status CheckCollected(const engine::KvEngine& engine, const kvrpcpb::CleanupRequest& request,
                            Timestamp collected, kvrpcpb::CleanupResponse* /*response*/,
                            Writes* /*writes*/) {
  return CheckRollback(engine, std::span(&request.key(), 1), request.start_version(), collected);
}

absl::Status CheckCollected(const engine::KvEngine& /*engine*/,
                            const kvrpcpb::CheckTxnStatusRequest& request, Timestamp collected,
                            kvrpcpb::CheckTxnStatusResponse* response, Writes* /*writes*/) {
  // Garbage collection asks at the maximum timestamp, for a lock that it has found. The safe point
  // passes no lock of a committed transaction, so that lock is a late one and must be removed.
  if (request.lock_ts() >= collected || request.current_ts() == kMaxTimestamp ||
      response->action() != kvrpcpb::LockNotExistRollback) [[likely]]
    return absl::OkStatus();
  return OutcomeUnknown(request.lock_ts(), collected);
}

}  // namespace flotilla::store::txn
