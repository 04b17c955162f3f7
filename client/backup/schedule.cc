#include "client/backup/schedule.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>

#include "client/backup/log_files.h"
#include "client/backup/log_writer.h"
#include "common/base/status_macros.h"

namespace flotilla::backup {
namespace {

std::string MarkOf(const v1::Schedule& schedule) { return "schedules/" + schedule.token(); }

bool IsOf(const Listed& backup, const v1::Schedule& schedule, uint64_t cluster_id) {
  return backup.summary.ok() && backup.summary->schedule() == schedule.name() &&
         backup.summary->cluster_id() == cluster_id;
}

// The schedule's backups, if this is its location. It blocks.
absl::StatusOr<std::vector<Listed>> ListOwn(const Archive& archive, const v1::Schedule& schedule,
                                            uint64_t cluster_id) {
  RETURN_IF_ERROR(CheckMark(archive, schedule));
  ASSIGN_OR_RETURN(std::vector<Listed> own, archive.List());
  std::erase_if(own, [&](const Listed& one) { return !IsOf(one, schedule, cluster_id); });
  return own;
}

// With a retention by time, the backups that the log of these keys has made expire too.
bool MayExpire(const Listed& backup, const v1::Schedule& schedule, uint64_t cluster_id) {
  if (IsOf(backup, schedule, cluster_id)) return true;
  return (schedule.keep_for_ms() != 0 || schedule.has_log()) && backup.is_complete &&
         backup.summary.ok() && backup.summary->cluster_id() == cluster_id &&
         backup.summary->schedule() == ScheduleOfLog(ScopeOf(schedule));
}

// It blocks.
absl::Status DeleteExpired(const Archive& archive, const v1::Schedule& schedule,
                           uint64_t cluster_id, int64_t now_ms) {
  ASSIGN_OR_RETURN(std::vector<Listed> backups, archive.List());
  for (const std::string& id : ExpiredBackups(backups, schedule, cluster_id, now_ms)) {
    RETURN_IF_ERROR(archive.Delete(id));
    std::erase_if(backups, [&](const Listed& one) { return one.id == id; });
  }
  RETURN_IF_ERROR(PruneLogs(archive));
  if (schedule.keep_for_ms() == 0) return absl::OkStatus();
  // An old backup that was made by hand stays, but must not keep all the log since then.
  const uint64_t since = client::TimestampAt(
      std::chrono::milliseconds(std::max<int64_t>(now_ms - schedule.keep_for_ms(), 0)));
  const auto base = std::find_if(backups.rbegin(), backups.rend(), [&](const Listed& one) {
    return MayExpire(one, schedule, cluster_id) && one.is_complete &&
           one.summary->finished() <= since;
  });
  if (base == backups.rend()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<Log> logs, ListLogs(archive));
  for (const Log& log : logs) {
    if (log.last.cluster_id() != cluster_id || !archive.CanRead(log.last.key_id())) continue;
    ASSIGN_OR_RETURN(const Segment last, ReadSegment(archive, log.segments.back()));
    if (last.body.has_only() != schedule.has_keyspace() || last.body.only() != schedule.keyspace())
      continue;
    RETURN_IF_ERROR(PruneLog(archive, log, base->summary->timestamp()));
  }
  return absl::OkStatus();
}

}  // namespace

std::string ParentFor(const std::vector<Listed>& own, const v1::Schedule& schedule,
                      const std::string& key_id, int64_t now_ms) {
  const auto full = std::find_if(own.rbegin(), own.rend(),
                                 [](const Listed& one) { return one.summary->parent().empty(); });
  if (full == own.rend() || own.back().summary->key_id() != key_id) return "";
  // Retention deletes increments that no later one needs, so their number may be too low.
  const int64_t age_ms = now_ms - client::UnixTimeOf(full->summary->timestamp()).count();
  const int64_t runs = std::max<int64_t>(full - own.rbegin() + 1,
                                         (age_ms + schedule.every_ms() / 2) / schedule.every_ms());
  return runs >= schedule.full_every() ? "" : own.back().id;
}

Scope ScopeOf(const v1::Schedule& schedule) {
  Scope scope{std::nullopt, schedule.transactional()};
  if (schedule.has_keyspace()) scope.keyspace = schedule.keyspace();
  return scope;
}

absl::Status CheckMark(const Archive& archive, const v1::Schedule& schedule) {
  absl::Status marked = archive.location().Get(MarkOf(schedule), 1024).status();
  if (!absl::IsNotFound(marked)) return marked;
  return absl::FailedPreconditionError(fmt::format(
      "{} here is not the location that the schedule was set with, because it lacks {}; all PD "
      "members need the same directory, or S3",
      archive.name(), MarkOf(schedule)));
}

absl::Status MarkLocation(const Archive& archive, const v1::Schedule& schedule) {
  return archive.location().Put(MarkOf(schedule), "A schedule of backups writes here.\n",
                                Location::IfExists::kReplace);
}

std::vector<std::string> ExpiredBackups(const std::vector<Listed>& backups,
                                        const v1::Schedule& schedule, uint64_t cluster_id,
                                        int64_t now_ms) {
  std::vector<std::string> expired;
  std::set<std::string> needed;
  uint32_t kept = 0;
  std::set<int64_t> intervals;
  // The first time of the span needs a backup that had ended by then.
  bool lacks_base = schedule.keep_for_ms() != 0;
  for (auto backup = backups.rbegin(); backup != backups.rend(); ++backup) {
    if (absl::IsNotFound(backup->summary.status())) continue;
    // It may need any older one.
    if (!backup->summary.ok()) break;
    if (MayExpire(*backup, schedule, cluster_id)) {
      // Extra runs, such as after a change of the schedule, must not push earlier days out.
      const int64_t time_ms = client::UnixTimeOf(backup->summary->timestamp()).count();
      const bool is_last_of_interval =
          backup->is_complete && intervals.size() < schedule.keep() &&
          intervals.insert((time_ms - schedule.offset_ms()) / schedule.every_ms()).second;
      const bool is_kept = backup->is_complete
                               ? ++kept <= schedule.keep() || is_last_of_interval || lacks_base
                               : kept == 0;
      const int64_t ended_ms = client::UnixTimeOf(backup->summary->finished()).count();
      if (backup->is_complete && ended_ms <= now_ms - schedule.keep_for_ms()) lacks_base = false;
      if (!is_kept && !needed.contains(backup->id)) {
        expired.push_back(backup->id);
        continue;
      }
    }
    needed.insert(backup->summary->needs().begin(), backup->summary->needs().end());
  }
  return expired;
}

TaskOr<Manifest> RunSchedule(Cluster& cluster, const Archive& archive, const v1::Schedule& schedule,
                             Progress& progress) {
  Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(std::vector<Listed> own, co_await runtime.Offload([&] {
    return ListOwn(archive, schedule, cluster.id());
  }));
  CreateOptions options;
  options.schedule = schedule.name();
  options.scope = ScopeOf(schedule);
  absl::StatusOr<Manifest> manifest = absl::NotFoundError("");
  options.resumes = !own.empty() && !own.back().is_complete;
  if (options.resumes) manifest = co_await CreateBackup(cluster, archive, options, progress);
  if (absl::IsCancelled(manifest.status())) co_return manifest.status();
  if (!manifest.ok()) {
    // Unfinished backups would pile up, and hold garbage collection back, while runs fail.
    for (const Listed& one : own) {
      if (one.is_complete) continue;
      CO_RETURN_IF_ERROR(co_await runtime.Offload([&] { return archive.Delete(one.id); }));
      (co_await cluster.DeleteBarrier(BarrierOf(one.id))).IgnoreError();
    }
    std::erase_if(own, [](const Listed& one) { return !one.is_complete; });
    options.resumes = false;
    options.parent = ParentFor(own, schedule, archive.key_id(), runtime.clock().WallMillis());
    options.is_incremental = !options.parent.empty();
    manifest = co_await CreateBackup(cluster, archive, options, progress);
  }
  CO_RETURN_IF_ERROR(manifest.status());
  // The backup's time is PD's, like those that it is compared with.
  int64_t now_ms = client::UnixTimeOf(manifest->summary.finished()).count();
  const v1::GetJobsRequest request;
  CO_ASSIGN_OR_RETURN(const auto pd, co_await cluster.CallPd<v1::GetJobsResponse>(
                                         "flotilla.backup.v1.BackupJobs/GetJobs", request));
  if (pd.clocks_disagree()) {
    runtime.Notify("the servers' clocks disagree, so no old backup is deleted");
    co_return std::move(manifest);
  }
  // Timestamps stay ahead for a while if they once began at a wrong clock.
  if (pd.agreed_ms() != 0) now_ms = std::min(now_ms, pd.agreed_ms());
  CO_RETURN_IF_ERROR(co_await runtime.Offload(
      [&] { return DeleteExpired(archive, schedule, cluster.id(), now_ms); }));
  co_return std::move(manifest);
}

}  // namespace flotilla::backup
