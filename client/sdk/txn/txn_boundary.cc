// The compiled side of flotilla/client/internal/txn_boundary.h: checks the arguments, counts the
// operations, and converts between user keys and request keys.
#include "flotilla/client/internal/txn_boundary.h"

#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/sdk/boundary_client.h"
#include "client/sdk/txn/engine.h"
#include "client/sdk/txn/inspection.h"
#include "client/sdk/txn/reads.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::client::txn {
namespace {

using boundary::TxnAnswer;
using boundary::TxnCommand;
using boundary::TxnRequest;

std::string_view TextOf(const boundary::Bytes& bytes) { return {bytes.data, bytes.size}; }

// Where an answer goes. Called with the result of any command.
class Reply {
 public:
  Reply(boundary::TxnDone done, void* context, const CallGuard* guard = nullptr)
      : done_(done), context_(context), guard_(guard) {}

  // Counts the call as in flight until it is answered.
  absl::Status Begin(Services* services, TxnOperation operation) {
    RETURN_IF_ERROR(services->core().BeginOperation());
    services_ = services;
    operation_ = operation;
    start_ = services->Now();
    return absl::OkStatus();
  }

  void operator()(const absl::Status& status) const {
    TxnAnswer answer;
    if (status.ok()) return Send(answer);
    const std::string error(status.GetPayload(internal::kTxnErrorMark).value_or(absl::Cord()));
    answer.code = static_cast<int32_t>(status.code());
    answer.is_undetermined = internal::IsUndetermined(status);
    answer.message = {status.message().data(), status.message().size()};
    answer.error = internal::View(error);
    const std::string name(status.GetPayload(errors::kNameMark).value_or(absl::Cord()));
    const boundary::Pair payload = internal::PairOf(errors::kNameMark, name);
    answer.pairs = &payload;
    answer.pair_count = name.empty() ? 0 : 1;
    Send(answer, status);
  }
  template <typename T>
  void operator()(absl::StatusOr<T> result) const {
    if (!result.ok()) return (*this)(result.status());
    SendResult(*std::move(result));
  }
  void SendResult(const std::string& text) const {
    TxnAnswer answer;
    answer.message = internal::View(text);
    Send(answer);
  }

 private:
  void SendResult(const std::optional<RawClient::Pairs>& pairs) const {
    pairs.has_value() ? SendResult(*pairs, /*is_locked=*/true) : Send({});
  }
  void SendResult(const RawClient::Pairs& pairs, bool is_locked = false) const {
    std::vector<boundary::Pair> views;
    views.reserve(pairs.size());
    for (const KeyValue& pair : pairs) views.push_back(internal::PairOf(pair.key, pair.value));
    TxnAnswer answer;
    answer.pairs = views.data();
    answer.pair_count = views.size();
    answer.is_resolved = is_locked;
    Send(answer);
  }
  void SendResult(Engine::SessionRef session) const {
    TxnAnswer answer;
    answer.timestamp = session->start_ts();
    answer.handle = new boundary::TxnHandle{std::move(session), CallGuard::Share(guard_)};
    Send(answer);
  }
  void SendResult(const CommitResult& result) const {
    TxnAnswer answer;
    answer.timestamp = result.start_ts;
    answer.commit_ts = result.commit_ts;
    answer.commit_mode = static_cast<int32_t>(result.mode);
    answer.attempts = result.attempts;
    Send(answer);
  }
  void SendResult(Timestamp timestamp) const {
    TxnAnswer answer;
    answer.timestamp = timestamp;
    Send(answer);
  }
  void SendResult(Savepoint savepoint) const {
    TxnAnswer answer;
    answer.savepoint = savepoint.id;
    Send(answer);
  }
  void SendResult(const LockResolution& resolution) const {
    TxnAnswer answer;
    answer.is_resolved = resolution.is_resolved;
    answer.commit_ts = resolution.commit_ts;
    Send(answer);
  }
  void SendResult(const std::vector<LockRecord>& locks) const {
    std::vector<boundary::TxnRecord> records;
    records.reserve(locks.size());
    for (const LockRecord& lock : locks) records.push_back(internal::RecordOf(lock));
    SendRecords(records);
  }
  void SendResult(const KeyHistory& history) const {
    std::vector<boundary::TxnRecord> records;
    if (history.lock) records.push_back(internal::RecordOf(*history.lock));
    for (const KeyVersion& version : history.versions) {
      boundary::TxnRecord& record = records.emplace_back();
      record.data = internal::View(version.value);
      record.kind = static_cast<int32_t>(version.kind);
      record.start_ts = version.start_ts;
      record.commit_ts = version.commit_ts;
    }
    SendRecords(records);
  }
  void SendRecords(const std::vector<boundary::TxnRecord>& records) const {
    TxnAnswer answer;
    answer.records = records.data();
    answer.record_count = records.size();
    Send(answer);
  }

  void Send(const TxnAnswer& answer, const absl::Status& status = absl::OkStatus()) const {
    if (services_ != nullptr) {
      services_->metrics().OnOperation(operation_, status, services_->Now() - start_);
    }
    {
      const env::ApplicationCode application;
      done_(context_, &answer);
    }
    if (services_ != nullptr) services_->core().EndOperation();
  }

  boundary::TxnDone done_;
  void* context_;
  const CallGuard* guard_;
  Services* services_ = nullptr;  // Null: the call is not counted.
  TxnOperation operation_ = TxnOperation::kAdmin;
  env::Instant start_;
};

bool TakesRange(TxnCommand command) {
  return command == TxnCommand::kScan || command == TxnCommand::kScanLocks ||
         command == TxnCommand::kDeleteRange;
}

absl::Status CheckArguments(const TxnRequest& request) {
  for (size_t i = 0; i < request.pair_count; ++i) {
    const std::string_view key = TextOf(request.pairs[i].key);
    if (TakesRange(request.command)) {
      const std::string_view end = TextOf(request.pairs[i].value);
      if (end.empty() || key <= end) continue;
      return absl::InvalidArgumentError("the range's start is greater than its end");
    }
    if (key.empty()) return absl::InvalidArgumentError("the key is empty");
    if (key.size() > kMaxKeyBytes) {
      return absl::InvalidArgumentError(
          fmt::format("the key is {} bytes, the limit is {}", key.size(), kMaxKeyBytes));
    }
  }
  return absl::OkStatus();
}

// Returns nothing for a command that does not reach the cluster.
std::optional<TxnOperation> OperationOf(TxnCommand command) {
  switch (command) {
    case TxnCommand::kBegin:
    case TxnCommand::kRetry:
    case TxnCommand::kSnapshot:
    case TxnCommand::kTimestamp:
      return TxnOperation::kBegin;
    case TxnCommand::kGet:
    case TxnCommand::kGetLatest:
      return TxnOperation::kGet;
    case TxnCommand::kScan:
      return TxnOperation::kScan;
    case TxnCommand::kGetForUpdate:
    case TxnCommand::kTryGetForUpdate:
    case TxnCommand::kLock:
      return TxnOperation::kLock;
    case TxnCommand::kCommit:
      return TxnOperation::kCommit;
    case TxnCommand::kRollback:
      return TxnOperation::kRollback;
    case TxnCommand::kScanLocks:
    case TxnCommand::kResolveLock:
    case TxnCommand::kHistory:
    case TxnCommand::kDeleteRange:
      return TxnOperation::kAdmin;
    default:
      return std::nullopt;
  }
}

// The arguments of a request, in the library's types.
class Arguments {
 public:
  Arguments(const KeyCodec& codec, const TxnRequest& request) : codec_(codec), request_(request) {}

  std::string key(size_t i = 0) const { return codec_.ToRequestKey(TextOf(request_.pairs[i].key)); }
  std::string value() const { return std::string(TextOf(request_.pairs->value)); }
  std::vector<std::string> keys() const {
    std::vector<std::string> keys;
    keys.reserve(request_.pair_count);
    for (size_t i = 0; i < request_.pair_count; ++i) keys.push_back(key(i));
    return keys;
  }
  KeyRange range() const {
    return codec_.ToRequestRange({std::string(TextOf(request_.pairs->key)), value()});
  }
  std::chrono::milliseconds timeout() const { return Ms(request_.timeout_ms); }
  ScanOptions scan_options() const {
    return {request_.limit, request_.reverse, request_.key_only, timeout(), request_.max_bytes};
  }
  TxnOptions txn_options() const {
    const boundary::TxnSettings& settings = *request_.settings;
    return {.mode = static_cast<TxnMode>(settings.mode),
            .commit_mode = static_cast<CommitMode>(settings.commit_mode),
            .causal_consistency = settings.causal_consistency,
            .lock_wait_timeout = Ms(settings.lock_wait_timeout),
            .lock_ttl = Ms(settings.lock_ttl),
            .max_buffer_bytes = settings.max_buffer_bytes,
            .retry_timeout = Ms(settings.retry_timeout),
            .max_attempts = settings.max_attempts};
  }
  SnapshotOptions snapshot_options() const {
    const boundary::TxnSettings& settings = *request_.settings;
    return {settings.timestamp, Ms(settings.staleness), static_cast<ReadFrom>(settings.read_from)};
  }

 private:
  using Ms = std::chrono::milliseconds;

  const KeyCodec& codec_;
  const TxnRequest& request_;
};

void StartOnSession(Engine& engine, Session& session, const TxnRequest& request,
                    const Reply& reply) {
  const Arguments given(engine.core().codec(), request);
  switch (request.command) {
    case TxnCommand::kPut:
    case TxnCommand::kInsert:
      return reply(
          session.Write(given.key(), given.value(), request.command == TxnCommand::kInsert));
    case TxnCommand::kDelete:
      return reply(session.Write(given.key(), std::nullopt, /*is_insert=*/false));
    case TxnCommand::kExpect:
      return reply(session.Expect(given.key(), given.value()));
    case TxnCommand::kExpectAbsent:
      return reply(session.Expect(given.key(), std::nullopt));
    case TxnCommand::kSetSavepoint:
      return reply(session.SetSavepoint());
    case TxnCommand::kRollbackTo:
      return reply(session.RollbackTo({request.savepoint}));
    case TxnCommand::kGet:
      return session.Get(given.keys(), given.timeout(), reply);
    case TxnCommand::kScan:
      return session.Scan(given.range(), given.scan_options(), reply);
    case TxnCommand::kGetForUpdate:
      return session.GetForUpdate(given.keys(), given.timeout(), reply);
    case TxnCommand::kTryGetForUpdate:
      return session.TryGetForUpdate(given.key(), given.timeout(), reply);
    case TxnCommand::kLock:
      return session.Lock(given.keys(), /*reads_values=*/false, given.timeout(), reply);
    case TxnCommand::kCommit:
      return session.Commit(given.timeout(), reply);
    case TxnCommand::kRollback:
      return session.Rollback(given.timeout(), reply);
    default:
      CHECK(request.command == TxnCommand::kRetry) << static_cast<int>(request.command);
      return engine.Retry(session, reply);
  }
}

void StartOnClient(Engine& engine, const TxnRequest& request, const Reply& reply) {
  const Arguments given(engine.core().codec(), request);
  Services* const services = &engine.services();
  const RetryBudget budget = engine.core().RangeBudgetFor(given.timeout());
  switch (request.command) {
    case TxnCommand::kBegin:
      return engine.Begin(given.txn_options(), reply);
    case TxnCommand::kSnapshot:
      return engine.OpenSnapshot(given.snapshot_options(), reply);
    case TxnCommand::kTimestamp:
      return services->GetTimestamp(budget, reply);
    case TxnCommand::kGetLatest:
      return ReadKeys({services, kMaxTimestamp, ReadFrom::kLeader, budget}, given.keys(), reply);
    case TxnCommand::kScanLocks:
      return ScanLocks(services, given.range(), request.limit, budget, reply);
    case TxnCommand::kResolveLock:
      return ResolveOneLock(services, internal::LockOf(*request.lock), request.force, budget,
                            reply);
    case TxnCommand::kHistory:
      return ReadHistory(services, given.key(), budget, reply);
    case TxnCommand::kDeleteRange:
      return DeleteAllVersions(services, given.range(), budget, reply);
    case TxnCommand::kMetrics:
      return reply.SendResult(engine.MetricsText());
    default:
      return reply(absl::FailedPreconditionError("the transaction or snapshot was moved from"));
  }
}

// Whether a commit after the failure of this command would lack a write, a lock or a check.
bool IsEssential(TxnCommand command) {
  return command == TxnCommand::kPut || command == TxnCommand::kInsert ||
         command == TxnCommand::kDelete || command == TxnCommand::kGetForUpdate ||
         command == TxnCommand::kLock || command == TxnCommand::kExpect ||
         command == TxnCommand::kExpectAbsent || command == TxnCommand::kTryGetForUpdate;
}

// By TxnCommand. Those without a name do not reach the cluster.
constexpr std::string_view kTxnCommandNames[] = {"",
                                                 "",
                                                 "",
                                                 "",
                                                 "",
                                                 "txn.get",
                                                 "txn.scan",
                                                 "txn.get_for_update",
                                                 "txn.lock",
                                                 "txn.commit",
                                                 "txn.rollback",
                                                 "txn.retry",
                                                 "txn.begin",
                                                 "txn.snapshot",
                                                 "txn.timestamp",
                                                 "txn.get_latest",
                                                 "txn.scan_locks",
                                                 "txn.resolve_lock",
                                                 "txn.history",
                                                 "txn.delete_range",
                                                 "",
                                                 "",
                                                 "",
                                                 "txn.try_get_for_update"};
static_assert(std::size(kTxnCommandNames) == static_cast<size_t>(TxnCommand::kTryGetForUpdate) + 1);

void TraceCommand(const Engine& engine, const TxnRequest& request, boundary::TxnDone& done,
                  void*& context) {
  const std::string_view name = kTxnCommandNames[static_cast<size_t>(request.command)];
  if (name.empty()) return;
  engine.guard->Trace({{name.data(), name.size()},
                       internal::View(engine.keyspace),
                       request.pair_count == 0 ? boundary::Bytes() : request.pairs->key,
                       request.pair_count,
                       request.handle == nullptr ? 0 : request.handle->session->start_ts()},
                      done, context);
}

void StartCommand(Engine& engine, const TxnRequest& request, Reply reply) {
  // A callback may release the handle before this returns.
  const Engine::SessionRef session = request.handle ? request.handle->session : nullptr;
  absl::Status status = CheckArguments(request);
  if (const auto operation = OperationOf(request.command); operation && status.ok()) {
    status = reply.Begin(&engine.services(), *operation);
  }
  if (!status.ok()) {
    if (session != nullptr && IsEssential(request.command)) session->Abort(status);
    return reply(status);
  }
  if (session == nullptr) return StartOnClient(engine, request, reply);
  StartOnSession(engine, *session, request, reply);
}

}  // namespace
}  // namespace flotilla::client::txn

namespace flotilla::client::boundary {

extern "C" {

TxnEngine* flotilla_client_v1_txn_open(Client* client, TxnDone done, void* context) {
  const env::LibraryCode library;
  ClusterConnection& connection = client->guard->connection();
  const absl::Status status = connection.OpenTransactions();
  if (status.ok()) return &connection.txn_engine();
  txn::Reply{done, context}(status);
  return nullptr;
}

void flotilla_client_v1_txn_start(TxnEngine* engine, const TxnRequest* request, TxnDone done,
                                  void* context) {
  const env::LibraryCode library;
  // A handle may have outlived its engine.
  const CallGuard* const guard = request->handle ? request->handle->guard.get() : engine->guard;
  if (const absl::Status status = CallGuard::CheckCall(guard); !status.ok()) {
    return txn::Reply{done, context}(status);
  }
  txn::Engine& whole = *static_cast<txn::Engine*>(engine);
  if (guard != nullptr && guard->has_hook()) txn::TraceCommand(whole, *request, done, context);
  txn::StartCommand(whole, *request, {done, context, guard});
}

void flotilla_client_v1_txn_release(TxnHandle* handle) {
  const env::LibraryCode library;
  if (!CallGuard::MayRelease(handle->guard.get(), "transaction or snapshot")) {
    CallGuard::Leak(handle);
    return;
  }
  if (handle->session != nullptr) handle->session->Abandon();
  delete handle;
}

}  // extern "C"

}  // namespace flotilla::client::boundary
