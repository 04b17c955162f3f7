#include "pd/meta/backup_jobs.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "pd/gc/gc_rules.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/takeovers.h"
#include "pd/tso/timestamp.h"

namespace flotilla::pd {
namespace {

using backup::v1::JobsChange;
using backup::v1::ScheduleState;

constexpr int64_t kShortestBackupIntervalMs = 1000;
constexpr int64_t kLongestBackupIntervalMs = int64_t{366} * 86'400'000;
constexpr int64_t kBackupRetryMs = 300'000;

const std::string& JobName(const ScheduleState& state) { return state.schedule().name(); }
const std::string& JobName(const backup::v1::Mirror& mirror) { return mirror.name(); }

template <typename List>
auto FindJob(List& list, const std::string& name) {
  return std::find_if(list.begin(), list.end(), [&](auto& one) { return JobName(one) == name; });
}

template <typename Job>
absl::StatusOr<Job*> FindOrAddJob(google::protobuf::RepeatedPtrField<Job>& list,
                                  const std::string& name, int limit, const char* kind) {
  if (const auto found = FindJob(list, name); found != list.end()) return &*found;
  if (list.size() < limit) return list.Add();
  return absl::FailedPreconditionError(
      absl::StrCat("there are ", limit, " ", kind, "s, which is the limit"));
}

template <typename List>
absl::Status DeleteJob(List& list, const std::string& name, const char* kind) {
  const auto found = FindJob(list, name);
  if (found == list.end()) {
    return absl::NotFoundError(absl::StrCat("there is no ", kind, " ", name));
  }
  list.erase(found);
  return absl::OkStatus();
}

// One process at a time saves a mirror, and none after a promotion.
absl::Status SetMirror(backup::v1::Jobs& jobs, const backup::v1::Mirror& mirror) {
  auto& mirrors = *jobs.mutable_mirrors();
  const auto stored = FindJob(mirrors, mirror.name());
  if (stored == mirrors.end()) {
    if (mirror.revision() > 1) return absl::NotFoundError("the mirror was ended with --forget");
  } else if (stored->is_promoted()) {
    return absl::InvalidArgumentError(
        "the target was promoted; to make it a standby again, run `flotilla mirror` with --forget "
        "and then with --replace, which deletes all that was written to it since");
  } else if (mirror.writer() < stored->writer()) {
    return absl::InvalidArgumentError("another process has taken the mirror over");
  } else if (mirror.writer() > stored->writer() && mirror.revision() != stored->revision() + 1) {
    return absl::AlreadyExistsError("another process has just saved the mirror");
  } else if (mirror.revision() < stored->revision()) {
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(backup::v1::Mirror* const place,
                   FindOrAddJob(mirrors, mirror.name(), kMaxMirrors, "mirror"));
  *place = mirror;
  return absl::OkStatus();
}

absl::Status ApplyJobsChange(backup::v1::Jobs& jobs, const JobsChange& change, int64_t now_ms) {
  auto& schedules = *jobs.mutable_schedules();
  RecordTakeover(jobs, change);
  if (change.has_record_takeover()) return absl::OkStatus();
  if (change.has_set_schedule()) {
    ASSIGN_OR_RETURN(
        ScheduleState* const state,
        FindOrAddJob(schedules, change.set_schedule().name(), kMaxSchedules, "schedule"));
    state->Clear();
    *state->mutable_schedule() = change.set_schedule();
    state->set_set_ms(now_ms);
  } else if (change.has_record_run()) {
    const backup::v1::Run& run = change.record_run();
    const auto state = FindJob(schedules, run.schedule());
    if (state == schedules.end()) return absl::OkStatus();
    if (run.is_log()) {
      *state->mutable_last_log_failure() = run;
      return absl::OkStatus();
    }
    if (IsInFuture(state->set_ms(), now_ms)) state->set_set_ms(run.started_ms());
    // The schedule was replaced during the run.
    if (run.started_ms() < state->set_ms()) return absl::OkStatus();
    *state->mutable_last_run() = run;
    if (run.error().empty()) state->set_succeeded_ms(run.started_ms());
  } else if (change.has_record_backup()) {
    // A resumed backup may be older.
    const int64_t last_ms = jobs.last_backup().time_ms();
    if (change.record_backup().time_ms() < last_ms && !IsInFuture(last_ms, now_ms)) {
      return absl::OkStatus();
    }
    *jobs.mutable_last_backup() = change.record_backup();
  } else if (change.has_set_mirror()) {
    return SetMirror(jobs, change.set_mirror());
  } else if (change.has_promote_mirror()) {
    const auto mirror = FindJob(*jobs.mutable_mirrors(), change.promote_mirror());
    if (mirror != jobs.mutable_mirrors()->end()) mirror->set_is_promoted(true);
  } else if (change.has_delete_mirror()) {
    return DeleteJob(*jobs.mutable_mirrors(), change.delete_mirror(), "mirror");
  } else {
    return DeleteJob(schedules, change.delete_schedule(), "schedule");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckJobsChange(const JobsChange& change) {
  constexpr size_t kMaxChangeBytes = 128 << 10;
  constexpr size_t kMaxNameBytes = 64;
  if (change.change_case() == JobsChange::CHANGE_NOT_SET || change.has_record_run() ||
      change.timestamp() != 0 || change.record_takeover().timestamp() != 0) {
    return absl::InvalidArgumentError("the request has no change that a client may make");
  }
  if (change.ByteSizeLong() > kMaxChangeBytes) {
    return absl::InvalidArgumentError(absl::StrCat("the change has ", change.ByteSizeLong(),
                                                   " bytes, the limit is ", kMaxChangeBytes));
  }
  if (!change.record_takeover().keyspace().empty()) {
    return CheckKeyspaceName(change.record_takeover().keyspace());
  }
  if (!change.has_set_schedule()) return absl::OkStatus();
  const backup::v1::Schedule& schedule = change.set_schedule();
  const std::string& name = schedule.name();
  // The name becomes an argument of a program, and the token the name of a file.
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (name.empty() || name.size() > kMaxNameBytes || name[0] == '-' ||
      !std::ranges::all_of(name, is_allowed)) {
    return absl::InvalidArgumentError(
        "a schedule's name has 1 to 64 letters, digits, '_' and '-', and does not begin with '-'");
  }
  if (schedule.every_ms() < kShortestBackupIntervalMs ||
      schedule.every_ms() > kLongestBackupIntervalMs || schedule.offset_ms() < 0 ||
      schedule.offset_ms() >= schedule.every_ms()) {
    return absl::InvalidArgumentError(
        "a schedule's interval is 1 s to 366 days, and its offset lies within that");
  }
  if (schedule.location().empty() || schedule.keep() == 0 || schedule.full_every() == 0 ||
      schedule.token().empty() || !std::ranges::all_of(schedule.token(), is_allowed)) {
    return absl::InvalidArgumentError(
        "a schedule needs a location and a token, and keeps at least one backup");
  }
  if (schedule.keep_for_ms() < 0 || schedule.time_limit_ms() < 0) {
    return absl::InvalidArgumentError("a schedule's retention and time limit cannot be negative");
  }
  return absl::OkStatus();
}

MetaCommands::ResultOr MetaCommands::Do(const JobsChange& command) {
  backup::v1::Jobs jobs = MustRead(reader_->BackupJobs());
  RETURN_IF_ERROR(ApplyJobsChange(jobs, command, now_ms_));
  Put(kBackupJobsKey, jobs);
  return meta::v1::Result();
}

absl::Status CheckMirrorWriter(const backup::v1::Jobs& jobs, uint64_t writer) {
  const auto mirror = std::ranges::find(jobs.mirrors(), writer, &backup::v1::Mirror::writer);
  if (mirror != jobs.mirrors().end() && !mirror->is_promoted()) return absl::OkStatus();
  return absl::InvalidArgumentError("this cluster is no longer the standby of this process");
}

int64_t DueMs(const ScheduleState& state, int64_t now_ms) {
  if (IsInFuture(std::max(state.set_ms(), state.last_run().started_ms()), now_ms)) return now_ms;
  if (!state.has_last_run()) return state.set_ms();
  const backup::v1::Run& last = state.last_run();
  const int64_t every = state.schedule().every_ms();
  const int64_t offset = state.schedule().offset_ms();
  const int64_t next = ((last.started_ms() - offset) / every + 1) * every + offset;
  return last.error().empty() ? next : std::min(next, last.ended_ms() + kBackupRetryMs);
}

bool IsLate(const ScheduleState& state, int64_t now_ms) {
  return now_ms - std::max(state.set_ms(), state.succeeded_ms()) > 2 * state.schedule().every_ms();
}

void DescribeJobs(const MetaReader& reader, int64_t now_ms, backup::v1::GetJobsResponse& response) {
  response.set_now_ms(now_ms);
  *response.mutable_jobs() = MustRead(reader.BackupJobs());
  for (const ScheduleState& state : response.jobs().schedules()) {
    backup::v1::GetJobsResponse::Plan& plan = *response.add_plans();
    plan.set_due_ms(DueMs(state, now_ms));
    plan.set_is_late(IsLate(state, now_ms));
    // A log that goes on failing is begun, and fails, once in each pause.
    plan.set_has_failing_log(state.has_last_log_failure() &&
                             now_ms - state.last_log_failure().ended_ms() < 3 * kLogRetryMs);
  }
  for (const meta::v1::GcBarrier& barrier : MustRead(reader.Barriers())) {
    const std::string& id = barrier.barrier_id();
    if (!id.starts_with(kFeedBarrierPrefix) || IsBarrierExpired(barrier, now_ms)) continue;
    backup::v1::GetJobsResponse::Feed& feed = *response.add_feeds();
    feed.set_name(id.substr(kFeedBarrierPrefix.size()));
    feed.set_position(barrier.barrier_ts());
    const auto position_ms = static_cast<int64_t>(barrier.barrier_ts() >> kLogicalBits);
    feed.set_lag_ms(std::max<int64_t>(now_ms - position_ms, 0));
    feed.set_expires_in_ms(std::max<int64_t>(barrier.expires_at_ms() - now_ms, 0));
  }
}

}  // namespace flotilla::pd
