#include "tests/sim/table_clients.h"

#include <spdlog/fmt/fmt.h>

#include <atomic>
#include <functional>
#include <utility>

#include "client/backup/replay.h"

namespace flotilla::sim {
namespace {

using backup::StatusTask;

// The keys of the table with the id 100 begin so.
std::string TablePrefix() { return {"t\x80\0\0\0\0\0\0\x64", 9}; }

}  // namespace

Pairs TableClients::Rows() {
  return {{"mDB:1", "schema"},
          {TablePrefix() + "_i1", "index"},
          {TablePrefix() + "_r1", "one"},
          {TablePrefix() + "_r2", "two"}};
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
  if (!has_rows_) return Create(cluster);
  if (backup_.has_value()) return Restore(cluster, archive);
  if (is_finishing_) return CheckLog(cluster, archive);
  return random_.Chance(0.5) ? ChangeState(cluster) : Restore(cluster, archive);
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
    for (const auto& [key, value] : Rows()) status.Update(txn.Put(key, value));
    std::move(done)(status);
  };
  const auto commit = co_await cluster.runtime().Await<absl::StatusOr<client::CommitResult>>(
      [&](auto done) { keys.client().transactions->client().RunAsync(put, {}, done); });
  CO_RETURN_IF_ERROR(commit.status());
  CO_RETURN_IF_ERROR(co_await ChangeState(cluster));
  has_rows_ = true;
  is_log_stopped_ = false;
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

StatusTask TableClients::Restore(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::Progress progress;
  if (!backup_.has_value()) {
    backup::CreateOptions options;
    options.scope.keyspace = kKeyspace;
    CO_ASSIGN_OR_RETURN(backup_, co_await CreateBackup(cluster, archive, options, progress));
  }
  backup::Original original = backup::Original::Of(archive, *backup_);
  backup::RestoreOptions options;
  options.keyspace = kKeyspace;
  options.prefix = TablePrefix();
  options.replaces = true;
  const auto restored = co_await backup::Restore(cluster, original, options, progress);
  CO_RETURN_IF_ERROR(restored.status());
  backup_.reset();
  ++tallies_["restored table"].done;
  co_return absl::OkStatus();
}

StatusTask TableClients::CheckLog(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster.NewTimestamp());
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
  if (pairs != Rows()) {
    cluster_.violations().Add(
        fmt::format("tables: the log has {} of {} rows", pairs.size(), Rows().size()));
  }
  is_done_ = true;
  co_return absl::OkStatus();
}

}  // namespace flotilla::sim
