#include "tests/sim/backup_clients.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <utility>

#include "absl/strings/match.h"
#include "client/backup/log_writer.h"
#include "client/backup/replay.h"

namespace flotilla::sim {
namespace {

using backup::StatusTask;

constexpr char kCopy[] = "copy";
constexpr env::Duration kBeforeRepeating = std::chrono::milliseconds(200);

}  // namespace

BackupClients::BackupClients(Cluster* cluster, testing::Tallies* tallies,
                             client::ClientOptions library)
    : cluster_(*cluster),
      tallies_(*tallies),
      library_(std::move(library)),
      random_(env::Random(cluster->plan().seed).Fork("backups")),
      location_(random_.Fork("location")),
      // A log holds garbage collection back, which would hide faults if all runs had one.
      has_log_(random_.Chance(0.5)) {
  restore_options_.keyspace = library_.keyspace;
  restore_options_.new_name = kCopy;
  restore_options_.replaces = true;
  restore_options_.concurrency = random_.Between(1, 8);
  if (has_log_) log_ = Start("log", &BackupClients::KeepLog);
  operator_ = Start("operator", &BackupClients::Operate);
}

std::unique_ptr<BackupProcess> BackupClients::Start(const char* name, Role role) {
  BackupProcess::Options options{fmt::format("{}{}", name, ++processes_), library_, &location_,
                                 std::bind_front(role, this)};
  // A backup or a restore of a few regions takes about a hundred steps.
  options.last_step = random_.Uniform(uint64_t{64} << random_.Uniform(6));
  auto process = std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(),
                                                 std::move(options), env::Random(random_.Next()));
  if (is_finishing_) process->Heal();
  return process;
}

void BackupClients::Look() {
  const auto replace = [this](std::unique_ptr<BackupProcess>& process, const char* name,
                              Role role) {
    if (process == nullptr || (!process->has_crashed() && !is_done_)) return;
    process.reset();
    if (is_done_) return;
    cluster_.Note(fmt::format("the {}'s command has crashed", name));
    ++tallies_["backup command crash"].done;
    process = Start(name, role);
  };
  replace(log_, "log", &BackupClients::KeepLog);
  replace(operator_, "operator", &BackupClients::Operate);
}

void BackupClients::Finish() {
  is_finishing_ = true;
  location_.Heal();
  if (log_ != nullptr) log_->Heal();
  operator_->Heal();
}

std::string BackupClients::WhoIsBusy() const {
  return is_done_ ? "" : "no backup is restored; the last failure was " + last_failure_;
}

void BackupClients::OnFailure(const std::string& command, const absl::Status& status,
                              uint64_t rotten_reads) {
  last_failure_ = fmt::format("{}: {}", command, status.ToString());
  cluster_.Note(last_failure_);
  const bool names_rot =
      location_.rotten_reads() > rotten_reads && absl::StrContains(status.message(), "is damaged");
  if (absl::IsDataLoss(status) && !names_rot) cluster_.violations().Add(last_failure_);
  if (names_rot) ++tallies_["rotten file named"].done;
  location_.Repair();
}

StatusTask BackupClients::KeepLog(backup::Cluster& cluster, const backup::Archive& archive) {
  const backup::Scope scope{library_.keyspace};
  backup::LogControl control;
  control.on_written = [this](const backup::v1::SegmentHeader& header) {
    log_reach_ = header.resolved();
  };
  while (true) {
    const uint64_t rotten_reads = location_.rotten_reads();
    const absl::Status ended = co_await backup::KeepLog(cluster, archive, scope, control);
    CO_RETURN_IF_ERROR(cluster.runtime().status());
    OnFailure("backup log", ended, rotten_reads);
    CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(kBeforeRepeating));
  }
}

StatusTask BackupClients::Operate(backup::Cluster& cluster, const backup::Archive& archive) {
  while (!is_done_) {
    const uint64_t rotten_reads = location_.rotten_reads();
    const bool restores = choice_.has_value();
    const bool uses_log = log_reach_ != 0 && random_.Chance(0.6);
    StatusTask command = restores   ? Restore(cluster, archive)
                         : uses_log ? ChooseTime(cluster)
                                    : BackUp(cluster, archive);
    const absl::Status status = co_await std::move(command);
    CO_RETURN_IF_ERROR(cluster.runtime().status());
    if (!status.ok()) OnFailure(restores ? "restore" : "backup", status, rotten_reads);
    CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(kBeforeRepeating));
  }
  co_return absl::OkStatus();
}

StatusTask BackupClients::BackUp(backup::Cluster& cluster, const backup::Archive& archive) {
  const testing::SnapshotHistory::Id scan = cluster_.transactions().Begin();
  backup::CreateOptions options;
  options.scope.keyspace = library_.keyspace;
  // So the backups of the log's process are not resumed here.
  options.schedule = "operator";
  options.concurrency = random_.Between(1, 8);
  options.resumes = random_.Chance(0.9);
  backup::Progress progress;
  absl::StatusOr<backup::Manifest> made = absl::NotFoundError("");
  if (options.resumes) made = co_await CreateBackup(cluster, archive, options, progress);
  if (absl::IsNotFound(made.status())) {
    options.resumes = false;
    options.is_incremental = random_.Chance(0.6);
    made = co_await CreateBackup(cluster, archive, options, progress);
  }
  CO_RETURN_IF_ERROR(made.status());
  const backup::v1::Summary& summary = made->summary;
  ++tallies_[options.resumes ? "resumed backup" : "backup"].done;
  cluster_.transactions().OnTimestamp(scan, summary.timestamp(), /*is_present=*/!options.resumes);
  choice_ = Choice{scan, summary.timestamp(), summary.id()};
  co_return absl::OkStatus();
}

StatusTask BackupClients::ChooseTime(backup::Cluster& cluster) {
  const testing::SnapshotHistory::Id scan = cluster_.transactions().Begin();
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster.NewTimestamp());
  cluster_.transactions().OnTimestamp(scan, now, /*is_present=*/true);
  while (log_reach_ < now) CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(kBeforeRepeating));
  choice_ = Choice{scan, now, ""};
  co_return absl::OkStatus();
}

backup::TaskOr<backup::Original> BackupClients::Open(backup::Runtime& runtime,
                                                     const backup::Archive& archive) {
  if (choice_->backup_id.empty()) {
    std::atomic<uint64_t> segments = 0;
    co_return co_await Replay(runtime, archive, choice_->timestamp, restore_options_, segments);
  }
  CO_ASSIGN_OR_RETURN(const backup::Manifest manifest,
                      co_await runtime.Offload([&] { return archive.Read(choice_->backup_id); }));
  co_return backup::Original::Of(archive, manifest);
}

StatusTask BackupClients::Restore(backup::Cluster& cluster, const backup::Archive& archive) {
  absl::StatusOr<backup::Original> original = co_await Open(cluster.runtime(), archive);
  // The log may have had no backup yet at that time.
  const bool is_unreached =
      absl::IsNotFound(original.status()) || absl::IsOutOfRange(original.status());
  if (is_unreached && choice_->backup_id.empty() && !choice_->has_begun) choice_.reset();
  CO_RETURN_IF_ERROR(original.status());
  if (std::exchange(choice_->has_begun, true) && random_.Chance(0.3)) {
    const absl::StatusOr<bool> has_cleared =
        co_await CancelRestore(cluster, *original, restore_options_);
    if (has_cleared.ok()) ++tallies_["cancelled restore"].done;
  }
  backup::Progress progress;
  const auto restored = co_await backup::Restore(cluster, *original, restore_options_, progress);
  CO_RETURN_IF_ERROR(restored.status());
  CO_ASSIGN_OR_RETURN(Pairs pairs, co_await ScanNow(cluster, kCopy));
  ++tallies_[choice_->backup_id.empty() ? "restore of a log" : "restore"].done;
  cluster_.transactions().OnScan(choice_->scan, {}, std::move(pairs));
  choice_.reset();
  is_done_ = is_finishing_;
  co_return absl::OkStatus();
}

}  // namespace flotilla::sim
