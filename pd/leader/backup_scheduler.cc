#include "pd/leader/backup_scheduler.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/key_text.h"
#include "common/base/log.h"
#include "pd/meta/backup_jobs.h"

namespace flotilla::pd {
namespace {

// The command's output can have keys in any form, so a redacted log must hide all of it.
std::string QuotedOutput(std::string_view text) { return QuotedKey(text, text.size()); }

}  // namespace

bool BackupScheduler::RunOnce() {
  next_ = parts_.clock->Now() + kInterval;
  const std::shared_ptr<LeaderState> state = parts_.leader();
  // The next leader resumes the backup.
  if (state == nullptr || state->term != term_) {
    run_.reset();
    logs_.clear();
  }
  if (state == nullptr || *recording_ == Recording::kProposed) return false;
  // Repeating the backup instead would soon replace all older ones by copies of the present.
  if (*recording_ == Recording::kFailed && state->term == term_) {
    ProposeRecord();
    return false;
  }
  *recording_ = Recording::kDone;
  term_ = state->term;
  const backup::v1::Jobs jobs = MustRead(parts_.store->reader().BackupJobs());
  KeepLogs(jobs);
  const auto is_running = [this](const backup::v1::ScheduleState& one) {
    return one.schedule().name() == record_.schedule() && one.set_ms() == set_ms_;
  };
  if (std::none_of(jobs.schedules().begin(), jobs.schedules().end(), is_running)) run_.reset();
  if (run_ == nullptr) {
    StartDue(jobs);
  } else if (const std::optional<absl::Status> outcome = run_->Outcome()) {
    run_.reset();
    Record(*outcome);
  } else if (parts_.clock->Now() - started_ > time_limit_) {
    run_.reset();
    Record(absl::DeadlineExceededError(
        absl::StrCat("it has reached its time limit of ", env::Millis(time_limit_) / 1000,
                     " s; the next run resumes it, and --time-limit changes the limit")));
  }
  return false;
}

void BackupScheduler::KeepLogs(const backup::v1::Jobs& jobs) {
  std::map<std::string, Log> before = std::exchange(logs_, {});
  for (const backup::v1::ScheduleState& state : jobs.schedules()) {
    const std::string& name = state.schedule().name();
    if (!state.schedule().has_log()) continue;
    Log& log = logs_[name] = std::move(before[name]);
    if (log.set_ms != state.set_ms()) log = {nullptr, state.set_ms(), {}};
    if (log.run == nullptr && parts_.clock->Now() >= log.next_start) {
      log.run = parts_.start(state.schedule(), /*is_log=*/true);
    }
    const std::optional<absl::Status> outcome = log.run ? log.run->Outcome() : std::nullopt;
    if (!outcome.has_value()) continue;
    log.run.reset();
    log.next_start = parts_.clock->Now() + std::chrono::milliseconds(kLogRetryMs);
    meta::v1::Command command;
    backup::v1::Run& failure = *command.mutable_change_backup_jobs()->mutable_record_run();
    failure.set_schedule(name);
    failure.set_is_log(true);
    failure.set_ended_ms(parts_.clock->WallMillis());
    failure.set_member(parts_.member);
    failure.set_error(outcome->ok() ? "it was stopped" : std::string(outcome->message()));
    LOG_WARN("backup schedule {}: the log has failed: {}", name, QuotedOutput(failure.error()));
    // If this is lost and the log fails again, that is recorded.
    parts_.store->Propose(term_, std::move(command), [](const auto&) {});
  }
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
  const std::chrono::milliseconds limit(first->schedule().time_limit_ms());
  time_limit_ = limit.count() == 0 ? kDefaultTimeLimit : limit;
  started_ = parts_.clock->Now();
  run_ = parts_.start(first->schedule(), /*is_log=*/false);
}

void BackupScheduler::Record(const absl::Status& outcome) {
  record_.set_ended_ms(parts_.clock->WallMillis());
  record_.set_error(std::string(outcome.message()));
  if (outcome.ok()) {
    LOG_INFO("backup schedule {}: the backup is complete", record_.schedule());
  } else {
    LOG_WARN("backup schedule {}: the backup has failed: {}", record_.schedule(),
             QuotedOutput(record_.error()));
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
