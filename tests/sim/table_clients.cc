#include "tests/sim/table_clients.h"

#include <spdlog/fmt/fmt.h>

#include <atomic>
#include <functional>
#include <utility>

#include "client/backup/replay.h"
#include "common/base/coding.h"
#include "tests/sim/rpc/whole_stream.h"
#include "tests/sim/sql_keys.h"
#include "tikv/import_sstpb.pb.h"

namespace flotilla::sim {
namespace {

using backup::StatusTask;

// The keys of the table with the id 100 begin so.
std::string TablePrefix() { return {"t\x80\0\0\0\0\0\0\x64", 9}; }

Pairs::value_type IndexEntry() { return {TablePrefix() + "_i1", "index"}; }

}  // namespace

Pairs TableClients::Rows(bool with_index) {
  Pairs rows = {
      {"mDB:1", "schema"}, {TablePrefix() + "_r1", "one"}, {TablePrefix() + "_r2", "two"}};
  if (with_index) rows.insert(rows.begin() + 1, IndexEntry());
  return rows;
}

TableClients::TableClients(Cluster* cluster, testing::Tallies* tallies,
                           client::ClientOptions library)
    : cluster_(*cluster),
      tallies_(*tallies),
      library_(std::move(library)),
      random_(env::Random(cluster->plan().seed).Fork("tables")),
      location_(random_.Fork("location")) {
  // BackupClients has the faults of locations.
  location_.Heal();
  log_control_.on_written = [this](const backup::v1::SegmentHeader& header) {
    log_reach_ = header.resolved();
  };
  operator_ = Start(&TableClients::Operate);
  Look();
}

std::unique_ptr<BackupProcess> TableClients::Start(Step step) {
  BackupProcess::Options options{fmt::format("tables{}", ++processes_), library_, &location_,
                                 std::bind_front(&TableClients::Repeat, this, step)};
  return std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(), std::move(options),
                                         env::Random(random_.Next()));
}

void TableClients::Look() {
  if (is_done_) operator_.reset();
  if (is_done_ || is_log_stopped_) return log_.reset();
  if (log_ == nullptr) log_ = Start(&TableClients::KeepLog);
  if (is_finishing_) log_->Heal();
}

void TableClients::Finish() {
  is_finishing_ = true;
  operator_->Heal();
}

std::string TableClients::WhoIsBusy() const {
  return is_done_ ? "" : "the log of all keyspaces is not replayed; " + last_failure_;
}

StatusTask TableClients::Repeat(Step step, backup::Cluster& cluster,
                                const backup::Archive& archive) {
  while (!is_done_) {
    const absl::Status status = co_await (this->*step)(cluster, archive);
    CO_RETURN_IF_ERROR(cluster.runtime().status());
    if (!status.ok()) cluster_.Note(last_failure_ = "tables: " + status.ToString());
    CO_RETURN_IF_ERROR(
        co_await cluster.runtime().Sleep(std::chrono::milliseconds(random_.Between(1, 1500))));
  }
  co_return absl::OkStatus();
}

StatusTask TableClients::KeepLog(backup::Cluster& cluster, const backup::Archive& archive) {
  const backup::Scope everything;
  co_return co_await backup::KeepLog(cluster, archive, everything, log_control_);
}

StatusTask TableClients::Operate(backup::Cluster& cluster, const backup::Archive& archive) {
  if (written_at_ == 0) return Create(cluster);
  if (!has_index_) return ImportIndex(cluster);
  if (backup_.has_value()) return Restore(cluster, archive);
  if (is_finishing_) return CheckLog(cluster, archive);
  if (random_.Chance(0.3)) return ChangeDatabase(cluster);
  return random_.Chance(0.4) ? ChangeState(cluster) : Restore(cluster, archive);
}

StatusTask TableClients::Create(backup::Cluster& cluster) {
  // The other operators' restores can delay the log's backup until the end of the run.
  if (!log_control_.has_backup && !is_finishing_ && random_.Chance(0.8)) co_return absl::OkStatus();
  is_log_stopped_ = true;
  backup::v1::KeySet set;
  set.set_keyspace(kKeyspace);
  CO_RETURN_IF_ERROR(co_await cluster.PrepareKeyspace(set, /*creates=*/true));
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  const auto put = [](client::Transaction& txn, client::TxnClient::StatusCallback done) {
    absl::Status status;
    for (const auto& [key, value] : Rows(/*with_index=*/false)) status.Update(txn.Put(key, value));
    std::move(done)(status);
  };
  const auto commit = co_await cluster.runtime().Await<absl::StatusOr<client::CommitResult>>(
      [&](auto done) { keys.client().transactions->client().RunAsync(put, {}, done); });
  CO_RETURN_IF_ERROR(commit.status());
  CO_RETURN_IF_ERROR(co_await ChangeState(cluster));
  written_at_ = commit->commit_ts;
  is_log_stopped_ = false;
  co_return co_await ChangeDatabase(cluster);
}

// As with TiDB, the pair has a timestamp that the log and the mirror may have passed.
StatusTask TableClients::ImportIndex(backup::Cluster& cluster) {
  backup::Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  std::vector<import_sstpb::WriteRequest> writes(2);
  writes[1].mutable_batch()->set_commit_ts(written_at_);
  import_sstpb::Pair& pair = *writes[1].mutable_batch()->add_pairs();
  pair.set_key(keys.codec().ToRequestKey(IndexEntry().first));
  pair.set_value(IndexEntry().second);
  pdpb::GetRegionRequest locate;
  locate.set_region_key(EncodeMemcomparable(pair.key()));
  CO_ASSIGN_OR_RETURN(const auto route, co_await cluster.CallPd<pdpb::GetRegionResponse>(
                                            "pdpb.PD/GetRegion", locate));
  CO_RETURN_IF_ERROR(runtime.status());
  const StoreNode* const leader = cluster_.StoreOf(StoreId(route.leader().store_id()));
  if (leader == nullptr) co_return absl::UnavailableError("the table has no leader");
  const std::string host = leader->host();
  import_sstpb::SSTMeta& meta = *writes[0].mutable_meta();
  meta.set_uuid(std::to_string(random_.Next()));
  meta.set_api_version(kvrpcpb::V2);
  meta.set_region_id(route.region().id());
  *meta.mutable_region_epoch() = route.region().region_epoch();
  Process& process = operator_->process();
  const auto upload = OpenWholeStream<import_sstpb::WriteResponse>(
      process, host, "import_sstpb.ImportSST/Write", writes);
  for (int waits = 0; !upload->status.has_value() && waits < 100; ++waits) {
    CO_RETURN_IF_ERROR(co_await runtime.Sleep(std::chrono::milliseconds(20)));
  }
  CO_RETURN_IF_ERROR(upload->status.value_or(absl::DeadlineExceededError("the upload stalls")));
  import_sstpb::MultiIngestRequest ingest;
  *ingest.mutable_ssts() = upload->responses.at(0).metas();
  kvrpcpb::Context& context = *ingest.mutable_context();
  context.set_api_version(kvrpcpb::V2);
  context.set_region_id(meta.region_id());
  *context.mutable_region_epoch() = meta.region_epoch();
  *context.mutable_peer() = route.leader();
  using Response = import_sstpb::IngestResponse;
  CO_ASSIGN_OR_RETURN(
      const Response response, co_await runtime.Await<absl::StatusOr<Response>>([&](auto done) {
        rpc::CallUnary<Response>(&process.loop, process.pool.Get(host),
                                 "import_sstpb.ImportSST/MultiIngest", ingest, {}, done);
      }));
  if (response.has_error()) co_return absl::UnavailableError(response.error().message());
  has_index_ = true;
  ++tallies_["imported index"].done;
  co_return absl::OkStatus();
}

StatusTask TableClients::ChangeState(backup::Cluster& cluster) {
  const std::string name = kKeyspace;
  CO_ASSIGN_OR_RETURN(const auto keyspace, co_await cluster.FindKeyspace(name));
  CO_RETURN_IF_ERROR(
      co_await cluster.SetDisabled(keyspace.id(), keyspace.state() == keyspacepb::ENABLED));
  ++tallies_["change of a keyspace's state"].done;
  co_return absl::OkStatus();
}

StatusTask TableClients::ChangeDatabase(backup::Cluster& cluster) {
  backup::Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  for (uint64_t left = random_.Between(1, 5); left > 0; --left) {
    CO_ASSIGN_OR_RETURN(client::Transaction txn,
                        co_await runtime.Await<absl::StatusOr<client::Transaction>>([&](auto done) {
                          keys.client().transactions->client().BeginAsync({}, done);
                        }));
    CO_ASSIGN_OR_RETURN(Pairs pairs, co_await ScanAll(runtime, txn));
    const SqlKeys before = TakeSqlKeys(pairs);
    if (const absl::Status read = ReadSqlFile(before).status(); !read.ok()) {
      cluster_.violations().Add("tables: the database is damaged: " + read.ToString());
      co_return read;
    }
    SqlKeys after = before;
    const std::string name = ChangeSqlKeys(after, random_);
    // All commits conflict at this key, also with an undetermined one that arrives late.
    absl::Status status = txn.Delete(SqlPrefix() + "lock");
    for (const auto& [key, value] : before) {
      if (!after.contains(key)) status.Update(txn.Delete(key));
    }
    for (const auto& [key, value] : after) {
      if (!before.contains(key) || before.at(key) != value) status.Update(txn.Put(key, value));
    }
    CO_RETURN_IF_ERROR(status);
    const auto commit = co_await runtime.Await<absl::StatusOr<client::CommitResult>>(
        [&](auto done) { txn.CommitAsync({}, done); });
    CO_RETURN_IF_ERROR(commit.status());
    ++tallies_[name].done;
  }
  co_return absl::OkStatus();
}

StatusTask TableClients::Restore(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::Progress progress;
  if (!backup_.has_value()) {
    backup::CreateOptions options;
    options.scope.keyspace = kKeyspace;
    CO_ASSIGN_OR_RETURN(backup_, co_await CreateBackup(cluster, archive, options, progress));
    restored_prefix_ = random_.Chance(0.7) ? TablePrefix() : SqlPrefix();
    if (restored_prefix_ == SqlPrefix()) CO_RETURN_IF_ERROR(co_await ChangeDatabase(cluster));
  }
  backup::Original original = backup::Original::Of(archive, *backup_);
  backup::RestoreOptions options;
  options.keyspace = kKeyspace;
  options.prefix = restored_prefix_;
  options.replaces = true;
  const auto restored = co_await backup::Restore(cluster, original, options, progress);
  CO_RETURN_IF_ERROR(restored.status());
  backup_.reset();
  ++tallies_[restored_prefix_ == SqlPrefix() ? "sql restore" : "restored table"].done;
  co_return absl::OkStatus();
}

StatusTask TableClients::CheckLog(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  CO_ASSIGN_OR_RETURN(const client::Snapshot snapshot, co_await OpenSnapshot(runtime, keys));
  CO_ASSIGN_OR_RETURN(Pairs present, co_await ScanAll(runtime, snapshot));
  const uint64_t now = snapshot.timestamp();
  while (log_reach_ < now)
    CO_RETURN_IF_ERROR(co_await runtime.Sleep(std::chrono::milliseconds(200)));
  // Without a keyspace, the replay begins at the log's own backup, and not at the operator's.
  const backup::RestoreOptions options;
  std::atomic<uint64_t> segments = 0;
  CO_ASSIGN_OR_RETURN(const backup::Original original,
                      co_await Replay(runtime, archive, now, options, segments));
  Pairs pairs;
  for (const backup::v1::KeySet& set : original.manifest.contents.sets()) {
    if (set.keyspace() != kKeyspace) continue;
    for (const backup::v1::Part& part : set.parts()) {
      CO_ASSIGN_OR_RETURN(const backup::PartRows read,
                          co_await runtime.Offload([&] { return original.read_part(set, part); }));
      for (const backup::Row& row : read.rows) pairs.emplace_back(row.key, row.value);
    }
  }
  if (const SqlKeys logged = TakeSqlKeys(pairs);
      logged != TakeSqlKeys(present) || !ReadSqlFile(logged).ok()) {
    cluster_.violations().Add(
        "tables: the log has another database than the cluster, or a damaged one");
  }
  if (const Pairs all = Rows(/*with_index=*/true); pairs != all) {
    cluster_.violations().Add(
        fmt::format("tables: the log has {} of {} rows", pairs.size(), all.size()));
  }
  is_done_ = true;
  co_return absl::OkStatus();
}

}  // namespace flotilla::sim
