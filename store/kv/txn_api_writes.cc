// The part of TxnApi that may write. See txn_api.h.
#include <algorithm>
#include <span>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/request_sources.h"
#include "common/base/status_macros.h"
#include "store/kv/txn_api.h"
#include "store/kv/txn_request_checks.h"
#include "store/operation/erase.h"
#include "store/region/region_storage.h"
#include "store/txn/collected.h"

namespace flotilla::store {
namespace {

// One command of a request without keys takes so many locks.
constexpr int kSweptKeys = 256;

// A commit writes the encoded key three times, the new record and the previous one.
size_t MaxBytesToResolve(const std::string& key) { return 4 * key.size() + 700; }

// Returns the latest timestamp, ignoring kMaxTimestamp, which does not stand for a time.
txn::Timestamp Latest(std::initializer_list<txn::Timestamp> timestamps) {
  txn::Timestamp latest = 0;
  for (const txn::Timestamp timestamp : timestamps) {
    if (timestamp != txn::kMaxTimestamp) latest = std::max(latest, timestamp);
  }
  return latest;
}

// Repeating a transactional command reveals its outcome, so clients are asked to. Only at its
// deadline is a commit reported as undetermined: a client that gives up after region errors would
// report it as failed.
absl::Status ForRetry(const absl::Status& status, bool is_late_commit) {
  if (!errors::IsUndetermined(status) || is_late_commit) return WithoutDataLoss(status);
  return errors::StaleCommand();
}

void Encode(txn::Writes writes, uint64_t region_version, TxnDecision& decision) {
  if (writes.operations.empty()) return;
  size_t bytes = 0;
  for (const auto& [cf, key, value] : writes.operations) {
    bytes += key.size() + (value.has_value() ? value->size() : 0) + 8;
  }
  WriteCommand command(region_version, bytes);
  for (auto& [cf, key, value] : writes.operations) {
    if (!value.has_value()) {
      command.Delete(cf, key);
      continue;
    }
    command.Put(cf, key, *value);
    if (cf == engine::ColumnFamily::kLock) decision.locked.push_back(std::move(key));
  }
  decision.command = std::move(command).Take();
  decision.unlocked = std::move(writes.unlocked);
}

// Such a prewrite may decide its transaction, at a timestamp that the store chooses.
bool MayCommit(const kvrpcpb::PrewriteRequest& request) {
  return request.use_async_commit() || request.try_one_pc();
}

metrics::Counter& PrewriteCounter(metrics::Registry& registry, const std::string& mode) {
  return registry.AddCounter("flotilla_txn_prewrites_total",
                             "Prewrites that were accepted, by the way in which they commit",
                             {{"mode", mode}});
}

}  // namespace

TxnApi::Metrics::Metrics(metrics::Registry& registry)
    : one_phase(PrewriteCounter(registry, "1pc")),
      async_commit(PrewriteCounter(registry, "async")),
      two_phase(PrewriteCounter(registry, "2pc")),
      conflicts(registry.AddCounter("flotilla_txn_conflicts_total",
                                    "Prewrites that met a lock or a newer commit")),
      resolved(registry.AddCounter("flotilla_txn_locks_resolved_total",
                                   "Locks committed or rolled back on behalf of their owner")) {}

void TxnApi::Metrics::Count(const kvrpcpb::PrewriteResponse& response) {
  if (response.has_region_error()) return;
  if (!response.errors().empty()) {
    const kvrpcpb::KeyError& error = response.errors(0);
    if (error.has_locked() || error.has_conflict()) conflicts.Increment();
  } else if (response.one_pc_commit_ts() != 0) {
    one_phase.Increment();
  } else {
    (response.min_commit_ts() != 0 ? async_commit : two_phase).Increment();
  }
}

template <typename Request, typename Response, typename Keys>
std::optional<TxnCommand> TxnApi::Begin(const Request& request, const Keys& keys,
                                        Response* response, Responder done, bool may_commit) {
  const kvrpcpb::Context& context = request.context();
  if (!runner_.IsOfCluster(context, done)) return std::nullopt;
  constexpr bool kErases = std::is_same_v<Request, kvrpcpb::DeleteRangeRequest>;
  // A restore or a promotion waits for transactions to end.
  const Access access = done.demand().ends_transaction ? Access::kAny : Access::kWrite;
  TxnCommand command;
  const auto check = [&]() -> absl::Status {
    RETURN_IF_ERROR(CheckFields(request));
    ASSIGN_OR_RETURN(command.view, Admit(context, access));
    for (const auto& key : keys) {
      RETURN_IF_ERROR(AddKey(context, *command.view, RequestKeyOf(key), command.keys));
    }
    return absl::OkStatus();
  };
  const absl::Status status = check();
  if (!status.ok() || (!kErases && command.keys.empty())) {
    Reply(status, response, std::move(done));
    return std::nullopt;
  }
  command.context = &context;
  command.demand = done.demand();
  command.ticket = done.ticket();
  const env::Instant late = may_commit ? store_.reader->DeadlineOf(context) : env::Instant::max();
  command.done = [clock = store_.clock, late, response,
                  done = std::move(done)](const absl::Status& outcome) mutable {
    Reply(outcome.ok() ? outcome : ForRetry(outcome, clock->Now() >= late), response,
          std::move(done));
  };
  return command;
}

template <typename Response, typename Decide>
void TxnApi::Run(TxnCommand command, Response* response, Decide decide) {
  command.decide = [version = command.view->region.version(), response, decide](
                       std::optional<txn::Timestamp> max_ts,
                       TxnDecision& decision) mutable -> absl::Status {
    response->Clear();
    txn::Writes writes;
    if (absl::Status status = decide(max_ts, &writes); !status.ok()) {
      // The command may wait to be decided again, and must not keep values meanwhile.
      *response = Response();
      return status;
    }
    Encode(std::move(writes), version, decision);
    if constexpr (std::is_same_v<Response, kvrpcpb::PessimisticLockResponse>) {
      if (response->errors_size() == 1 && response->errors(0).has_locked()) {
        decision.blocked = response->mutable_errors(0);
      }
    }
    return absl::OkStatus();
  };
  parts_.scheduler->Run(std::move(command));
}

template <typename Keys>
txn::Timestamp TxnApi::ErasedAt(const Keys& keys, txn::Timestamp since) const {
  if (!parts_.safe_points->HasErasedAfter(since)) [[likely]]
    return 0;
  std::vector<std::string> engine_keys;
  engine_keys.reserve(keys.size());
  for (const auto& key : keys) engine_keys.push_back(store_.codec->Encode(RequestKeyOf(key)));
  return parts_.safe_points->ErasedAt(engine_keys);
}

absl::Status TxnApi::CheckPrimary(const TxnCommand& command, const std::string& primary) const {
  // Others must be able to ask for the primary in order to resolve the locks.
  RETURN_IF_ERROR(store_.codec->CheckTxnKey(*command.context, primary));
  // Each lock repeats the primary key.
  const size_t bytes = command.keys.size() * primary.size();
  if (bytes > limits_.max_entry_bytes) {
    return errors::RaftEntryTooLarge(command.view->region.id(), bytes, limits_.max_entry_bytes);
  }
  return absl::OkStatus();
}

void TxnApi::KvPrewrite(const kvrpcpb::PrewriteRequest& request,
                        kvrpcpb::PrewriteResponse* response, Responder done) {
  auto command = Begin(request, request.mutations(), response, std::move(done), MayCommit(request));
  if (!command.has_value()) return;
  absl::Status status = CheckPrimary(*command, request.primary_lock());
  for (const std::string& key : request.secondaries()) {
    status.Update(store_.codec->CheckTxnKey(request.context(), key));
  }
  if (!status.ok()) return std::move(command->done)(status);
  command->start_ts = request.start_version();
  const bool reads = std::ranges::any_of(request.mutations(), [](const auto& mutation) {
    return mutation.op() == kvrpcpb::Insert || mutation.op() == kvrpcpb::CheckNotExists;
  });
  if (reads) command->reads_at = request.start_version();
  if (MayCommit(request)) command->min_commit_ts = request.min_commit_ts();
  Run(*std::move(command), response, [this, &request, response](auto max_ts, txn::Writes* writes) {
    return DecidePrewrite(request, max_ts, response, writes);
  });
}

absl::Status TxnApi::DecidePrewrite(const kvrpcpb::PrewriteRequest& request,
                                    std::optional<txn::Timestamp> max_ts,
                                    kvrpcpb::PrewriteResponse* response, txn::Writes* writes) {
  // client-rust sets no max_commit_ts, and would report a fallback as a successful commit.
  if (MayCommit(request) && !max_ts.has_value() && request.max_commit_ts() == 0) {
    return absl::UnavailableError("the store cannot choose a commit timestamp without PD");
  }
  RETURN_IF_ERROR(txn::Prewrite(*store_.engine, request, max_ts, response, writes));
  // Garbage collection or an erasure may have removed records that would have changed the answer.
  const txn::Timestamp start_ts = request.start_version();
  const txn::Timestamp collected = CollectedFor(*parts_.safe_points, request.mutations(), start_ts);
  RETURN_IF_ERROR(txn::CheckCollected(*store_.engine, request, collected, response, writes));
  const txn::Timestamp erased = ErasedAt(request.mutations(), start_ts);
  RETURN_IF_ERROR(txn::CheckErased(*store_.engine, request, erased, response, writes));
  metrics_.Count(*response);
  return absl::OkStatus();
}

void TxnApi::KvPessimisticLock(const kvrpcpb::PessimisticLockRequest& request,
                               kvrpcpb::PessimisticLockResponse* response, Responder done) {
  auto command = Begin(request, request.mutations(), response, std::move(done));
  if (!command.has_value()) return;
  const absl::Status status = CheckPrimary(*command, request.primary_lock());
  if (!status.ok()) return std::move(command->done)(status);
  command->start_ts = request.start_version();
  command->forces_lock = request.wake_up_mode() == kvrpcpb::WakeUpModeForceLock;
  command->holds_locks = !request.is_first_lock();
  command->returns_values = request.return_values();
  const bool reads = request.return_values() || request.check_existence() ||
                     std::ranges::any_of(request.mutations(), [](const auto& mutation) {
                       return mutation.assertion() == kvrpcpb::NotExist;
                     });
  if (reads) command->reads_at = request.for_update_ts();
  const int64_t max_ms = env::Millis(kMaxLockWait);
  command->lock_wait = std::chrono::milliseconds(
      request.wait_timeout() == 0 ? max_ms
                                  : std::clamp<int64_t>(request.wait_timeout(), 0, max_ms));
  command->keeps_place =
      command->forces_lock && command->lock_wait == kMaxLockWait && command->keys.size() == 1;
  Run(*std::move(command), response,
      [this, &request, response, awaited = std::optional<kvrpcpb::LockInfo>()](
          auto, txn::Writes* writes) mutable -> absl::Status {
        RETURN_IF_ERROR(txn::PessimisticLock(
            *store_.engine, request, {.max_bytes = limits_.max_scan_bytes}, response, writes));
        if (response->errors().empty() && awaited.has_value()) {
          RETURN_IF_ERROR(txn::WakeUp(*store_.engine, request, *awaited, response, writes));
        } else if (!response->errors().empty() && response->errors(0).has_locked()) {
          awaited = response->errors(0).locked();
        }
        const txn::Timestamp start_ts = request.start_version();
        RETURN_IF_ERROR(txn::CheckNotErased(start_ts, ErasedAt(request.mutations(), start_ts)));
        return txn::CheckNotCollected(
            start_ts, CollectedFor(*parts_.safe_points, request.mutations(), start_ts));
      });
}

void TxnApi::KvCommit(const kvrpcpb::CommitRequest& request, kvrpcpb::CommitResponse* response,
                      Responder done) {
  auto command = Begin(request, request.keys(), response, std::move(done), /*may_commit=*/true);
  if (!command.has_value()) return;
  command->start_ts = request.start_version();
  command->is_deferrable = request.context().request_source() == kDecidedSource;
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    RETURN_IF_ERROR(txn::Commit(*store_.engine, request, response, writes));
    // Other commands may still roll back: an erasure leaves no lock of a committed transaction.
    const txn::Timestamp lost =
        std::max(CollectedFor(*parts_.safe_points, request.keys(), request.start_version()),
                 ErasedAt(request.keys(), request.start_version()));
    return txn::CheckCollected(*store_.engine, request, lost, response, writes);
  });
}

void TxnApi::KvBatchRollback(const kvrpcpb::BatchRollbackRequest& request,
                             kvrpcpb::BatchRollbackResponse* response, Responder done) {
  auto command = Begin(request, request.keys(), response, std::move(done));
  if (!command.has_value()) return;
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    RETURN_IF_ERROR(txn::Rollback(*store_.engine, request, response, writes));
    const txn::Timestamp lost =
        CollectedFor(*parts_.safe_points, request.keys(), request.start_version());
    return txn::CheckCollected(*store_.engine, request, lost, response, writes);
  });
}

void TxnApi::KvCleanup(const kvrpcpb::CleanupRequest& request, kvrpcpb::CleanupResponse* response,
                       Responder done) {
  auto command = Begin(request, OneKey(request.key()), response, std::move(done));
  if (!command.has_value()) return;
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    RETURN_IF_ERROR(txn::Cleanup(*store_.engine, request, response, writes));
    const txn::Timestamp lost =
        CollectedFor(*parts_.safe_points, OneKey(request.key()), request.start_version());
    return txn::CheckCollected(*store_.engine, request, lost, response, writes);
  });
}

void TxnApi::KvCheckTxnStatus(const kvrpcpb::CheckTxnStatusRequest& request,
                              kvrpcpb::CheckTxnStatusResponse* response, Responder done) {
  auto command = Begin(request, OneKey(request.primary_key()), response, std::move(done));
  if (!command.has_value()) return;
  command->start_ts = request.lock_ts();
  command->reads_at = Latest({request.lock_ts(), request.caller_start_ts(), request.current_ts()});
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    RETURN_IF_ERROR(txn::CheckTxnStatus(*store_.engine, request, response, writes,
                                        parts_.recent_jump_ms(request.lock_ts())));
    metrics_.resolved.Increment(static_cast<double>(writes->unlocked.size()));
    const txn::Timestamp lost =
        CollectedFor(*parts_.safe_points, OneKey(request.primary_key()), request.lock_ts());
    return txn::CheckCollected(*store_.engine, request, lost, response, writes);
  });
}

void TxnApi::KvCheckSecondaryLocks(const kvrpcpb::CheckSecondaryLocksRequest& request,
                                   kvrpcpb::CheckSecondaryLocksResponse* response, Responder done) {
  auto command = Begin(request, request.keys(), response, std::move(done));
  if (!command.has_value()) return;
  command->reads_at = request.start_version();
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    return txn::CheckSecondaryLocks(*store_.engine, request, response, writes);
  });
}

void TxnApi::KvTxnHeartBeat(const kvrpcpb::TxnHeartBeatRequest& request,
                            kvrpcpb::TxnHeartBeatResponse* response, Responder done) {
  auto command = Begin(request, OneKey(request.primary_lock()), response, std::move(done));
  if (!command.has_value()) return;
  command->start_ts = request.start_version();
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    return txn::HeartBeat(*store_.engine, request, response, writes);
  });
}

template <typename Request, typename Response>
struct TxnApi::LockSweep {
  // A copy of the request, with the keys of one batch.
  Request batch;
  Response* response = nullptr;
  Responder done;
  void (TxnApi::*handler)(const Request&, Response*, Responder) = nullptr;
  absl::flat_hash_set<txn::Timestamp> transactions;
  // The request key at which the search goes on.
  std::string from;
};

template <typename Request, typename Response>
void TxnApi::SweepLocks(std::unique_ptr<LockSweep<Request, Response>> sweep) {
  Request& batch = sweep->batch;
  if (!runner_.IsOfCluster(batch.context(), sweep->done)) return;
  TxnRead read;
  const auto prepare = [&]() -> absl::Status {
    RETURN_IF_ERROR(CheckFields(batch));
    ASSIGN_OR_RETURN(read.view, Admit(batch.context(), Access::kAny));
    // client-rust never names its keyspace, and client-go not the default one.
    if (batch.context().api_version() == kvrpcpb::V2 && !batch.context().has_keyspace_id()) {
      const KeyRange keyspaces =
          read.view->region.Clip(store_.codec->TxnKeyspacesFrom(sweep->from));
      if (!keyspaces.IsEmpty()) read.ranges = {keyspaces};
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(read.ranges, RangesOf(batch.context(), *read.view, sweep->from, ""));
    return absl::OkStatus();
  };
  if (const absl::Status status = prepare(); !status.ok()) {
    return Reply(status, sweep->response, std::move(sweep->done));
  }
  batch.clear_keys();
  read.context = &batch.context();
  read.is_heavy = true;
  read.serve = [this, &batch, &transactions = sweep->transactions](const TxnRead& asked,
                                                                   const auto&) -> absl::Status {
    size_t bytes = 0;
    const auto has_room = [&] {
      return batch.keys_size() < kSweptKeys && bytes < limits_.max_entry_bytes / 4;
    };
    const auto visit = [&](kvrpcpb::LockInfo& lock) {
      if (!transactions.contains(lock.lock_version())) return true;
      bytes += MaxBytesToResolve(lock.key());
      batch.add_keys(std::move(*lock.mutable_key()));
      return has_room();
    };
    for (const KeyRange& range : asked.ranges) {
      if (has_room()) RETURN_IF_ERROR(txn::VisitLocks(*store_.engine, range, visit));
    }
    return absl::OkStatus();
  };
  read.done = [this, sweep = std::move(sweep)](const absl::Status& status) mutable {
    auto& state = *sweep;
    if (!status.ok() || state.batch.keys().empty()) {
      return Reply(WithoutDataLoss(status), state.response, std::move(state.done));
    }
    state.from = *state.batch.keys().rbegin() + '\0';
    auto next = [this, sweep = std::move(sweep)](absl::Status answered) mutable {
      // Without errors, the responses of both commands are empty.
      if (answered.ok() && sweep->response->ByteSizeLong() == 0)
        return SweepLocks(std::move(sweep));
      std::move(sweep->done)(std::move(answered));
    };
    (this->*state.handler)(state.batch, state.response, {std::move(next), state.done.demand()});
  };
  parts_.reader->Read(std::move(read));
}

void TxnApi::KvResolveLock(const kvrpcpb::ResolveLockRequest& request,
                           kvrpcpb::ResolveLockResponse* response, Responder done) {
  if (request.keys().empty()) {
    using Sweep = LockSweep<kvrpcpb::ResolveLockRequest, kvrpcpb::ResolveLockResponse>;
    auto sweep = std::make_unique<Sweep>(
        Sweep{request, response, std::move(done), &TxnApi::KvResolveLock, {}, {}});
    // In this form, a key whose lock is gone before it is latched is no error.
    if (request.txn_infos().empty()) {
      kvrpcpb::TxnInfo& info = *sweep->batch.add_txn_infos();
      info.set_txn(request.start_version());
      info.set_status(request.commit_version());
      sweep->batch.clear_start_version();
      sweep->batch.clear_commit_version();
    }
    for (const auto& info : sweep->batch.txn_infos()) sweep->transactions.insert(info.txn());
    return SweepLocks(std::move(sweep));
  }
  auto command = Begin(request, request.keys(), response, std::move(done));
  if (!command.has_value()) return;
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    absl::Status status = txn::ResolveLock(*store_.engine, request, response, writes);
    if (status.ok()) metrics_.resolved.Increment(static_cast<double>(writes->unlocked.size()));
    return status;
  });
}

void TxnApi::KVPessimisticRollback(const kvrpcpb::PessimisticRollbackRequest& request,
                                   kvrpcpb::PessimisticRollbackResponse* response, Responder done) {
  if (request.keys().empty()) {
    using Sweep =
        LockSweep<kvrpcpb::PessimisticRollbackRequest, kvrpcpb::PessimisticRollbackResponse>;
    return SweepLocks(std::make_unique<Sweep>(Sweep{request,
                                                    response,
                                                    std::move(done),
                                                    &TxnApi::KVPessimisticRollback,
                                                    {request.start_version()},
                                                    {}}));
  }
  auto command = Begin(request, request.keys(), response, std::move(done));
  if (!command.has_value()) return;
  Run(*std::move(command), response, [this, &request, response](auto, txn::Writes* writes) {
    return txn::PessimisticRollback(*store_.engine, request, response, writes);
  });
}

// It excludes the region's other commands: one that was decided before the deletion and applied
// after it would bring back versions, or refer to a value that is gone.
void TxnApi::KvDeleteRange(const kvrpcpb::DeleteRangeRequest& request,
                           kvrpcpb::DeleteRangeResponse* response, Responder done) {
  auto command = Begin(request, std::span<const std::string>(), response, std::move(done));
  if (!command.has_value()) return;
  const Region& region = command->view->region;
  const auto ranges =
      TxnRangesToDelete(*store_.codec, request.context(), request.start_key(), request.end_key());
  if (!ranges.ok() || ranges->empty() || request.notify_only()) {
    return std::move(command->done)(ranges.status());
  }
  for (const KeyRange& range : *ranges) {
    if (absl::Status status = region.CheckRange(range); !status.ok()) {
      return std::move(command->done)(std::move(status));
    }
  }
  command->takes_timestamp = true;
  command->erased = KeyRange{ranges->front().start, ranges->back().end};
  command->prepare = std::bind_front(parts_.check_erasure, *ranges);
  command->decide = [this, &request, ranges = *ranges, version = region.version()](
                        std::optional<txn::Timestamp> timestamp, TxnDecision& decision) {
    const bool destroys = request.context().request_source() == kDestroySource;
    // TiDB sends each range twice to every store, and many of its tables never had a row.
    if (destroys && std::ranges::none_of(ranges, std::bind_front(&HoldsData, store_.engine))) {
      return absl::OkStatus();
    }
    Erasures erasures;
    for (const KeyRange& range : ranges) {
      erasures.push_back({destroys ? Erasure::Kind::kDestroyed : Erasure::Kind::kAllVersions,
                          timestamp.value(), range});
    }
    decision.command = EncodeErase(version, erasures);
    return absl::OkStatus();
  };
  parts_.scheduler->Run(*std::move(command));
}

}  // namespace flotilla::store
