#include "client/web/cluster/pd_reader.h"

#include <chrono>

#include "client/sdk/optional_call.h"
#include "common/base/status_macros.h"

namespace flotilla::web {
namespace {

constexpr env::Duration kIdlePdInterval = std::chrono::seconds(10);
constexpr env::Duration kPdInterval = std::chrono::seconds(1);
// While operators run.
constexpr env::Duration kBusyPdInterval = std::chrono::milliseconds(400);
// Keeps the share of PD's time that the polls take the same for any number of regions.
constexpr env::Duration kPdIntervalPerRegion = std::chrono::microseconds(200);
constexpr env::Duration kPdIntervalPerSummarized = std::chrono::microseconds(10);
// Beyond this, all regions would take the server and the browser hundreds of megabytes.
constexpr uint64_t kMaxShownReplicas = 600'000;
constexpr uint32_t kOperatorHistory = 30;

// Empty if the server's certificate lacks the role.
template <typename T>
absl::StatusOr<T> IfAllowed(absl::StatusOr<T> answer) {
  if (absl::IsPermissionDenied(answer.status())) return T();
  return answer;
}

env::Duration PauseAfter(const absl::StatusOr<PdReport>& report) {
  if (!report.ok()) return kPdInterval;
  if (!report->is_complete) return kIdlePdInterval;
  return (report->operators.running().empty() ? kPdInterval : kBusyPdInterval) +
         kPdIntervalPerRegion * static_cast<int64_t>(report->rows.size()) +
         kPdIntervalPerSummarized *
             static_cast<int64_t>(report->state.summary ? report->state.summary->regions : 0);
}

}  // namespace

void PdReader::SetWatched(bool is_watched) {
  if (!is_watched_.exchange(is_watched) && is_watched) Refresh();
}

void PdReader::Refresh() {
  is_due_ = true;
  if (waker_ != nullptr) waker_->Wake();
}

bool PdReader::RunOnce() {
  if (!is_due_.exchange(false) && clock_->Now() < next_poll_) return false;
  absl::StatusOr<PdReport> report = Read(is_watched_);
  next_poll_ = clock_->Now() + PauseAfter(report);
  on_report_(std::move(report));
  return false;
}

absl::StatusOr<PdReport> PdReader::Read(bool is_watched) {
  ASSIGN_OR_RETURN(client::Admin* const admin, admin_());
  PdReport report;
  report.asked_at = clock_->Now();
  if (!is_watched) {
    ASSIGN_OR_RETURN(report.state, toolkit::LoadServers(*admin));
    return report;
  }
  report.is_complete = true;
  toolkit::RegionScope scope{.max_replicas = kMaxShownReplicas};
  {
    MutexLock lock(mutex_);
    scope.regions = wanted_;
  }
  ASSIGN_OR_RETURN(report.state, toolkit::LoadClusterState(*admin, scope));
  ASSIGN_OR_RETURN(report.spaces,
                   toolkit::LoadKeySpaces(*admin, has_keyspaces_, report.state.regions));
  report.rows = MakeRegionRows(report.state, report.spaces);
  steering::v1::GetOperatorsRequest request;
  request.set_history(kOperatorHistory);
  request.set_with_plan(true);
  ASSIGN_OR_RETURN(report.operators, IfAllowed(admin->steering().Operators(request)));
  ASSIGN_OR_RETURN(report.schedulers, IfAllowed(admin->steering().Schedulers()));
  ASSIGN_OR_RETURN(report.options, IfAllowed(admin->steering().Options()));
  const absl::Status allowed =
      client::CheckMayCall(admin->pd(), "flotilla.audit.v1.AuditLog/GetEntries");
  if (absl::IsPermissionDenied(allowed)) return report;
  RETURN_IF_ERROR(allowed);
  ASSIGN_OR_RETURN(const auto audit, IfAllowed(admin->AuditLog(1)));
  if (!audit.empty()) report.audit_id = audit.front().id();
  return report;
}

}  // namespace flotilla::web
