#include "store/import/import_api.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/import/duplicates.h"
#include "store/import/upload.h"

namespace flotilla::store {
namespace {

using import_sstpb::SSTMeta;

constexpr env::Duration kSpoolSweepInterval = std::chrono::seconds(5);

std::string TooManyImports() {
  return fmt::format("{} such calls of imports are under way, which is the limit",
                     ImportApi::kMaxCalls);
}

// Ends its stream at once.
class RefusedImport final : public rpc::TypedStreamHandler<import_sstpb::SwitchModeResponse,
                                                           import_sstpb::SwitchModeResponse> {
 public:
  explicit RefusedImport(rpc::StreamControl& control) {
    control.Close(absl::ResourceExhaustedError(TooManyImports()));
  }
  bool ReadyToRead() override { return false; }
  void OnClosed(const absl::Status& /*status*/) override {}

 private:
  void OnMessage(import_sstpb::SwitchModeResponse* /*message*/) override {}
  bool Fill(import_sstpb::SwitchModeResponse* /*message*/) override { return false; }
};

// False: there are too many.
bool CountCall(std::atomic<int>& calls) {
  if (++calls <= ImportApi::kMaxCalls) return true;
  --calls;
  return false;
}

void ReplyToIngest(const absl::Status& status, import_sstpb::IngestResponse* response,
                   rpc::Done done) {
  if (!status.ok() && !ToReplyError(status, response->mutable_error())) {
    response->mutable_error()->set_message(std::string(status.message()));
  }
  std::move(done)(absl::OkStatus());
}

bool IsServerBusy(const absl::Status& status) {
  errorpb::Error error;
  return errors::ToRegionError(status, &error) && error.has_server_is_busy();
}

bool IsEntryTooLarge(const absl::Status& status) {
  errorpb::Error error;
  return errors::ToRegionError(status, &error) && error.has_raft_entry_too_large();
}

absl::Status CheckSpool(const Spool* spool, const SSTMeta& asked, const Region& region) {
  if (spool == nullptr || spool->state == Spool::State::kWriting) {
    return errors::kUnknownUpload.Status(
        "this store has no pairs with uuid ",
        absl::BytesToHexString(asked.uuid().substr(0, kMaxUuidBytes)), "; write them again");
  }
  if (spool->state == Spool::State::kIngesting) {
    return errors::ServerIsBusy("these pairs are being ingested", 0);
  }
  const SSTMeta& meta = spool->meta;
  if (asked.length() != meta.length() || asked.total_kvs() != meta.total_kvs()) {
    return errors::kInvalidImport.Status("the meta is not the one that Write returned");
  }
  if (meta.region_id() != region.id().value() ||
      meta.region_epoch().version() != region.version()) {
    return errors::EpochNotMatch(fmt::format("the pairs were written for region {} at version {}",
                                             meta.region_id(), meta.region_epoch().version()),
                                 {region.meta()});
  }
  if (meta.total_kvs() == 0) return absl::OkStatus();
  RETURN_IF_ERROR(region.CheckKey(meta.range().start()));
  return region.CheckKey(meta.range().end());
}

absl::StatusOr<std::string> CommandForPiece(const engine::KvEngine& engine,
                                            const std::vector<txn::ImportedPair>& pairs,
                                            txn::Timestamp now, uint64_t region_version) {
  txn::Reader reader(engine);
  txn::Writes writes;
  for (const txn::ImportedPair& pair : pairs)
    RETURN_IF_ERROR(ImportVersion(reader, pair, now, &writes));
  if (writes.operations.empty()) return "";
  WriteCommand command(region_version, 0);
  for (const auto& [cf, key, value] : writes.operations) {
    value.has_value() ? command.Put(cf, key, *value) : command.Delete(cf, key);
  }
  return std::move(command).Take();
}

}  // namespace

struct ImportApi::Ingestion {
  // The request's, which lives until `done` is called.
  const kvrpcpb::Context* context = nullptr;
  std::vector<const SSTMeta*> metas;
  import_sstpb::IngestResponse* response = nullptr;
  rpc::Done done;
  env::Instant deadline = env::Instant::max();
  // They are ingested in order, and those before `next` are complete.
  std::vector<std::shared_ptr<Spool>> spools;
  size_t next = 0;
  // The one that is under way, and its pairs.
  std::string piece;
  std::vector<txn::ImportedPair> pairs;
  // Several pieces of a spool may be proposed together.
  bool joins_pieces = true;
};

ImportApi::ImportApi(const KvDependencies& store, const KvLimits& limits, const Parts& parts)
    : store_(store),
      limits_(limits),
      parts_(parts),
      runner_(store, limits),
      spools_(parts.spools),
      ingested_(parts.spools.metrics->AddCounter("flotilla_store_import_pairs_total",
                                                 "Imported pairs that this store has ingested")) {}

void ImportApi::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"import_sstpb.ImportSST/SwitchMode", auth::kClients}, &ImportApi::SwitchMode, this);
  binder.Bind({"import_sstpb.ImportSST/Ingest", auth::kClients}, &ImportApi::Ingest, this);
  binder.Bind({"import_sstpb.ImportSST/MultiIngest", auth::kClients}, &ImportApi::MultiIngest,
              this);
  binder.AddStream({"import_sstpb.ImportSST/Write", auth::kClients},
                   std::bind_front(&ImportApi::Write, this));
  binder.AddStream({"import_sstpb.ImportSST/DuplicateDetect", auth::kClients},
                   std::bind_front(&ImportApi::DuplicateDetect, this));
}

// The modes tune an engine for files that bypass its memtables. Here both are the same.
void ImportApi::SwitchMode(const import_sstpb::SwitchModeRequest& request,
                           import_sstpb::SwitchModeResponse* /*response*/, rpc::Done done) {
  if (import_sstpb::SwitchMode_IsValid(request.mode())) return std::move(done)(absl::OkStatus());
  std::move(done)(errors::kInvalidImport.Status("the modes are Normal and Import"));
}

std::shared_ptr<rpc::StreamHandler> ImportApi::Write(std::shared_ptr<rpc::StreamControl> control) {
  if (!CountCall(uploads_)) return std::make_shared<RefusedImport>(*control);
  return NewUpload({.codec = store_.codec,
                    .runner = &runner_,
                    .spools = &spools_,
                    .max_entry_bytes = limits_.max_entry_bytes,
                    .post = std::bind_front(&ImportApi::Post, this),
                    .cannot_ingest = std::bind_front(&ImportApi::CannotIngest, this),
                    .on_ended = [this] { --uploads_; }},
                   std::move(control));
}

std::shared_ptr<rpc::StreamHandler> ImportApi::DuplicateDetect(
    std::shared_ptr<rpc::StreamControl> control) {
  if (!CountCall(searches_)) return std::make_shared<RefusedImport>(*control);
  return NewDuplicateSearch({&store_, &runner_, parts_.txn, [this] { --searches_; }},
                            std::move(control));
}

bool ImportApi::CannotIngest(const SSTMeta& meta) const {
  const RegionViewPtr view = parts_.index->Find(RegionId(meta.region_id()));
  if (view == nullptr) return false;
  return view->region.version() > meta.region_epoch().version() ||
         (view->peer->leader.load() != 0 && !view->IsLedHere());
}

void ImportApi::Ingest(const import_sstpb::IngestRequest& request,
                       import_sstpb::IngestResponse* response, rpc::Done done) {
  Begin(request.context(), {&request.sst()}, response, std::move(done));
}

void ImportApi::MultiIngest(const import_sstpb::MultiIngestRequest& request,
                            import_sstpb::IngestResponse* response, rpc::Done done) {
  // Clients send an empty one to all replicas, to learn whether they should wait.
  if (request.ssts().empty()) return std::move(done)(absl::OkStatus());
  Begin(request.context(), {request.ssts().pointer_begin(), request.ssts().pointer_end()}, response,
        std::move(done));
}

void ImportApi::Begin(const kvrpcpb::Context& context, std::vector<const SSTMeta*> metas,
                      import_sstpb::IngestResponse* response, rpc::Done done) {
  if (!runner_.IsOfCluster(context, done)) return;
  if (!CountCall(ingestions_)) {
    return ReplyToIngest(errors::ServerIsBusy(TooManyImports(), 0), response, std::move(done));
  }
  auto ingestion = std::make_shared<Ingestion>();
  ingestion->context = &context;
  ingestion->metas = std::move(metas);
  ingestion->response = response;
  ingestion->done = std::move(done);
  // The default deadline is that of one piece: a whole region may take longer.
  if (context.max_execution_duration_ms() != 0) {
    constexpr uint64_t kDayMs = 86'400'000;
    ingestion->deadline = store_.clock->Now() + std::chrono::milliseconds(std::min(
                                                    context.max_execution_duration_ms(), kDayMs));
  }
  Post([this, ingestion](const absl::Status& status) {
    GoOn(ingestion, status.ok() ? ClaimSpools(*ingestion) : status);
  });
}

absl::Status ImportApi::ClaimSpools(Ingestion& ingestion) {
  RETURN_IF_ERROR(store_.codec->CheckTxnContext(*ingestion.context));
  ASSIGN_OR_RETURN(const RegionViewPtr view,
                   store_.reader->Admit(*ingestion.context, Access::kWrite));
  const Region& region = view->region;
  if (!view->IsLedHere()) {
    return errors::NotLeader(region.id(), region.FindPeer(PeerId(view->peer->leader)));
  }
  std::vector<std::shared_ptr<Spool>> spools;
  for (const SSTMeta* const meta : ingestion.metas) {
    spools.push_back(spools_.Find(meta->uuid()));
    RETURN_IF_ERROR(CheckSpool(spools.back().get(), *meta, region));
  }
  for (const auto& spool : spools) spool->state = Spool::State::kIngesting;
  ingestion.spools = std::move(spools);
  return absl::OkStatus();
}

void ImportApi::GoOn(const IngestionPtr& ingestion, absl::Status status) {
  const auto& spools = ingestion->spools;
  size_t& next = ingestion->next;
  while (next < spools.size() && spools[next]->ingested == spools[next]->bytes) ++next;
  if (status.ok() && next < spools.size()) {
    status = ProposePiece(ingestion);
    if (status.ok()) return;
  }
  Finish(*ingestion, status);
}

// One piece is too small for a table.
absl::StatusOr<uint64_t> ImportApi::ReadPieces(Ingestion& ingestion) {
  // So many have at most about 30,000 keys.
  constexpr int kMaxPieces = 16;
  constexpr uint64_t kBytesOfAllIngestions = 16 << 20;
  Spool& spool = *ingestion.spools[ingestion.next];
  const uint64_t enough =
      std::min(kBytesOfAllIngestions / static_cast<uint64_t>(ingestions_.load()),
               limits_.max_entry_bytes / 3);
  ASSIGN_OR_RETURN(uint64_t behind, spools_.ReadPiece(spool, spool.ingested, ingestion.piece));
  std::string next;
  for (int i = 1; ingestion.joins_pieces && i < kMaxPieces && behind < spool.bytes; ++i) {
    ASSIGN_OR_RETURN(const uint64_t end, spools_.ReadPiece(spool, behind, next));
    if (ingestion.piece.size() + next.size() > enough) break;
    ingestion.piece += next;
    behind = end;
  }
  return behind;
}

absl::Status ImportApi::ProposePiece(const IngestionPtr& ingestion) {
  if (store_.clock->Now() >= ingestion->deadline) {
    return absl::DeadlineExceededError("the ingestion is not complete");
  }
  TxnCommand command;
  command.context = ingestion->context;
  ASSIGN_OR_RETURN(command.view, store_.reader->Admit(*command.context, Access::kWrite));
  ASSIGN_OR_RETURN(const uint64_t behind, ReadPieces(*ingestion));
  ASSIGN_OR_RETURN(ingestion->pairs, ParsePiece(ingestion->piece));
  for (const txn::ImportedPair& pair : ingestion->pairs) {
    command.keys.push_back(store_.codec->Encode(pair.key));
  }
  command.takes_timestamp = true;
  command.demand = {.adds_data = true, .may_queue = true, .is_bulk = true};
  command.decide = [engine = store_.engine, ingestion, version = command.view->region.version()](
                       std::optional<txn::Timestamp> now, TxnDecision& decision) -> absl::Status {
    ASSIGN_OR_RETURN(decision.command,
                     CommandForPiece(*engine, ingestion->pairs, now.value(), version));
    return absl::OkStatus();
  };
  command.done = [this, ingestion, behind](const absl::Status& outcome) {
    Post([this, ingestion, behind, outcome](const absl::Status& status) {
      if (status.ok() && outcome.ok()) {
        ingestion->spools[ingestion->next]->ingested = behind;
        ingested_.Increment(static_cast<double>(ingestion->pairs.size()));
      }
      // Keys that have versions already take more room in an entry.
      const bool tries_less =
          IsEntryTooLarge(outcome) && std::exchange(ingestion->joins_pieces, false);
      GoOn(ingestion, status.ok() && !tries_less ? outcome : status);
    });
  };
  parts_.scheduler->Run(std::move(command));
  return absl::OkStatus();
}

void ImportApi::Finish(Ingestion& ingestion, const absl::Status& status) {
  // Clients repeat the request after ServerIsBusy, and write the pairs again after other errors.
  // Once the store is stopping, this may be any thread.
  for (const auto& spool : ingestion.spools) {
    if (is_stopped_) break;
    if (IsServerBusy(status)) {
      spool->state = Spool::State::kComplete;
    } else {
      spools_.Remove(*spool);
    }
  }
  --ingestions_;
  ReplyToIngest(status, ingestion.response, std::move(ingestion.done));
}

void ImportApi::Post(rpc::Done work) {
  if (is_stopped_) return std::move(work)(absl::UnavailableError("the store is stopping"));
  inbox_.PushCompletion(std::move(work));
  if (is_stopped_) Stop();
}

bool ImportApi::RunOnce() {
  std::vector<rpc::Done> posted;
  inbox_.TakeAll(posted);
  for (rpc::Done& work : posted) std::move(work)(absl::OkStatus());
  const env::Instant now = store_.clock->Now();
  if (!spools_.empty() && now >= next_sweep_) {
    next_sweep_ = now + kSpoolSweepInterval;
    spools_.Sweep(std::bind_front(&ImportApi::CannotIngest, this));
  }
  return false;
}

std::optional<env::Instant> ImportApi::next_deadline() const {
  return spools_.empty() ? std::nullopt : std::optional(next_sweep_);
}

void ImportApi::Stop() {
  is_stopped_ = true;
  std::vector<rpc::Done> posted;
  inbox_.TakeAll(posted);
  for (rpc::Done& work : posted) std::move(work)(absl::UnavailableError("the store is stopping"));
}

}  // namespace flotilla::store
