#include "pd/leader/backup_scheduler.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "pd/meta/backup_jobs.h"

namespace flotilla::pd {

bool BackupScheduler::RunOnce() {
  next_ = parts_.clock->Now() + kInterval;
  const std::shared_ptr<LeaderState> state = parts_.leader();
  // The next leader resumes the backup.
  if (state == nullptr || state->term != term_) run_.reset();
  if (state == nullptr || *recording_ == Recording::kProposed) return false;
  // Repeating the backup instead would soon replace all older ones by copies of the present.
  if (*recording_ == Recording::kFailed && state->term == term_) {
    ProposeRecord();
    return false;
  }
  *recording_ = Recording::kDone;
  term_ = state->term;
  const backup::v1::Jobs jobs = MustRead(parts_.store->reader().BackupJobs());
  const auto is_running = [this](const backup::v1::ScheduleState& one) {
    return one.schedule().name() == record_.schedule() && one.set_ms() == set_ms_;
  };
  if (std::none_of(jobs.schedules().begin(), jobs.schedules().end(), is_running)) run_.reset();
  if (run_ == nullptr) {
    StartDue(jobs);
  } else if (const std::optional<absl::Status> outcome = run_->Outcome()) {
    run_.reset();
    Record(*outcome);
  }
  return false;
}

void BackupScheduler::StartDue(const backup::v1::Jobs& jobs) {
  const int64_t now_ms = parts_.clock->WallMillis();
  const auto first =
      std::min_element(jobs.schedules().begin(), jobs.schedules().end(),
                       [now_ms](auto& a, auto& b) { return DueMs(a, now_ms) < DueMs(b, now_ms); });
  if (first == jobs.schedules().end() || DueMs(*first, now_ms) > now_ms) return;
  record_.set_schedule(first->schedule().name());
  record_.set_started_ms(now_ms);
  record_.set_member(parts_.member);
  set_ms_ = first->set_ms();
  run_ = parts_.start(first->schedule());
}

void BackupScheduler::Record(const absl::Status& outcome) {
  record_.set_ended_ms(parts_.clock->WallMillis());
  record_.set_error(std::string(outcome.message()));
  if (outcome.ok()) {
    LOG_INFO("backup schedule {}: the backup is complete", record_.schedule());
  } else {
    LOG_WARN("backup schedule {}: the backup has failed: {}", record_.schedule(), record_.error());
  }
  ProposeRecord();
}

void BackupScheduler::ProposeRecord() {
  meta::v1::Command command;
  *command.mutable_change_backup_jobs()->mutable_record_run() = record_;
  *recording_ = Recording::kProposed;
  parts_.store->Propose(term_, std::move(command), [recording = recording_](const auto& result) {
    *recording = result.ok() ? Recording::kDone : Recording::kFailed;
  });
}

}  // namespace flotilla::pd
