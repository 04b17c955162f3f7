#include "pd/api/backup_jobs_api.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/api/audit.h"
#include "pd/meta/backup_jobs.h"
#include "pd/meta/takeovers.h"
#include "pd/tso/timestamp.h"

namespace flotilla::pd {

BackupJobsApi::BackupJobsApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock,
                             metrics::Registry* metrics)
    : guard_(guard),
      store_(store),
      clock_(clock),
      figures_(metrics, [this](metrics::Samples& samples) { AddSamples(samples); }) {}

void BackupJobsApi::GetJobs(const backup::v1::GetJobsRequest& request,
                            backup::v1::GetJobsResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  response->set_agreed_ms(state->AgreedMillis());
  response->set_clocks_disagree(state->clocks_disagree());
  DescribeJobs(store_->reader(), clock_->WallMillis(), *response);
  std::move(done)(absl::OkStatus());
}

void BackupJobsApi::ChangeJobs(const backup::v1::ChangeJobsRequest& request,
                               backup::v1::ChangeJobsResponse* response, rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const backup::v1::JobsChange& change = request.change();
  const absl::Status status = CheckJobsChange(change);
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  *command.mutable_change_backup_jobs() = change;
  if (change.has_set_schedule()) {
    const backup::v1::Schedule& schedule = change.set_schedule();
    *command.mutable_audit() =
        AuditNote(request.header(), "set", "backup schedule " + schedule.name())
            .Add("location", "", schedule.location())
            .Add("every", "", absl::StrCat(schedule.every_ms() / 1000, " s"))
            .Add("keep", "", absl::StrCat(schedule.keep()))
            .Take();
  } else if (change.has_delete_schedule()) {
    const std::string& name = change.delete_schedule();
    *command.mutable_audit() = AuditNote(request.header(), "delete", "backup schedule " + name)
                                   .Add("schedule", name, "")
                                   .Take();
  } else if (change.has_promote_mirror()) {
    const std::string& name = change.promote_mirror();
    *command.mutable_audit() =
        AuditNote(request.header(), "promote", "mirror " + name).Add("standby of", name, "").Take();
  }
  auto propose = [this, state, command = std::move(command), response,
                  done = std::move(done)](const absl::StatusOr<Timestamp>& now) mutable {
    if (!now.ok()) return std::move(done)(now.status());
    command.mutable_change_backup_jobs()->set_timestamp(now->Packed());
    ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
                std::move(done), [](const meta::v1::Result&) {});
  };
  if (!MayTakeOver(change)) return propose(Timestamp());
  state->tso->Allocate(1, std::move(propose));
}

void BackupJobsApi::RecordBackup(const backup::v1::ChangeJobsRequest& request,
                                 backup::v1::ChangeJobsResponse* response, rpc::Done done) {
  // A backup from the future would hide that none follows.
  const int64_t time_ms = request.change().record_backup().time_ms();
  if (time_ms > 0 && !IsInFuture(time_ms, clock_->WallMillis())) {
    return ChangeJobs(request, response, std::move(done));
  }
  FinishWithError(absl::InvalidArgumentError("the request has no backup of the past"),
                  response->mutable_header(), std::move(done));
}

void BackupJobsApi::AddSamples(metrics::Samples& samples) const {
  if (guard_->leadership().Current() == nullptr) return;
  backup::v1::GetJobsResponse status;
  DescribeJobs(store_->reader(), clock_->WallMillis(), status);
  const backup::v1::Jobs& jobs = status.jobs();
  if (jobs.has_last_backup()) {
    samples.AddGauge("flotilla_pd_backup_age_seconds", "Age of the newest backup",
                     static_cast<double>(status.now_ms() - jobs.last_backup().time_ms()) / 1000);
  }
  for (int i = 0; i < jobs.schedules_size(); ++i) {
    const metrics::Labels labels = {{"schedule", jobs.schedules(i).schedule().name()}};
    samples.AddGauge("flotilla_pd_backup_late",
                     "1 if no backup of the schedule has succeeded for twice its interval",
                     status.plans(i).is_late() ? 1 : 0, labels);
    const bool fails =
        !jobs.schedules(i).last_run().error().empty() || status.plans(i).has_failing_log();
    samples.AddGauge("flotilla_pd_backup_failed",
                     "1 if the schedule's last run has failed, or its log is failing",
                     fails ? 1 : 0, labels);
  }
  int64_t lag_ms = 0;
  int troubles = 0;
  for (const backup::v1::Mirror& mirror : jobs.mirrors()) {
    if (mirror.is_promoted()) continue;
    const auto position_ms = static_cast<int64_t>(mirror.position() >> kLogicalBits);
    lag_ms = std::max(lag_ms, status.now_ms() - position_ms);
    troubles += mirror.troubles_size();
  }
  samples.AddGauge("flotilla_pd_standby_lag_seconds",
                   "Age of the oldest state that this cluster shows as a standby, or 0",
                   static_cast<double>(lag_ms) / 1000);
  samples.AddGauge("flotilla_pd_standby_troubles", "Key sets that mirrors cannot copy", troubles);
  for (const auto& feed : status.feeds()) {
    samples.AddGauge("flotilla_pd_feed_lag_seconds",
                     "Age of the position of a named feed, a continuous log or a mirror",
                     static_cast<double>(feed.lag_ms()) / 1000, {{"feed", feed.name()}});
  }
}

}  // namespace flotilla::pd
