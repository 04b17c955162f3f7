// Operators, schedulers, checkers and hot regions.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/operator_request.h"
#include "pd/http/page.h"
#include "pd/http/scheduler_names.h"

namespace flotilla::pd {
namespace {

using rpc::HttpResponse;

constexpr size_t kMostRecords = 1000;

// ---- Operators ---------------------------------------------------------------------------------

// ?kind=admin, leader, region, also several; waiting ones do not exist.
bool IsOfKind(const OperatorRecord& record, const std::vector<std::string>& kinds) {
  return kinds.empty() || std::any_of(kinds.begin(), kinds.end(), [&record](const auto& kind) {
           return (kind == "admin" && record.priority == Priority::kUrgent) ||
                  kind == KindName(record.kind);
         });
}

Page RunningOperators(const PageCall& call) {
  const bool as_objects = call.request.query.contains("object");
  const std::vector<std::string> kinds = Parameters(call.request, "kind");
  JsonWriter json;
  json.BeginArray();
  for (const OperatorRecord& record : call.state->operators.Running()) {
    if (!IsOfKind(record, kinds)) continue;
    if (as_objects) {
      WriteOperator(record, json);
    } else {
      json.String(OperatorText(record));
    }
  }
  json.EndArray();
  return Answer(json);
}

Page EndedOperators(const PageCall& call) {
  const auto all = [](const OperatorRecord&) { return true; };
  return AnswerAll(call.state->operators.Ended(all, kMostRecords), WriteOperator);
}

Page OperatorOfRegion(const PageCall& call) {
  const auto record = call.state->operators.Status(RegionId(IdIn(call.request)));
  if (!record.has_value()) return Say(500, "[PD:operator:ErrOperatorNotFound]operator not found");
  JsonWriter json;
  WriteOperator(*record, json);
  return Answer(json);
}

Page StartOperator(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body));
  return Outcome(StartOperators(call, body), "The operator is created.");
}

absl::Status Cancel(const PageCall& call, RegionId region) {
  steering::v1::CancelOperatorRequest request;
  request.set_region_id(region.value());
  return call.Ask(call.admin.operators, &OperatorApi::CancelOperator, std::move(request)).status();
}

Page CancelOperator(const PageCall& call) {
  return Outcome(Cancel(call, RegionId(IdIn(call.request))), "The pending operator is canceled.");
}

Page CancelAll(const PageCall& call) {
  for (const OperatorRecord& record : call.state->operators.Running()) {
    // One that ended meanwhile needs no cancelling.
    const absl::Status status = Cancel(call, record.region_id);
    if (!status.ok() && !absl::IsNotFound(status)) return status;
  }
  return Say(200, "All pending operators are canceled.");
}

// ---- Schedulers and checkers -------------------------------------------------------------------

// What is on; ?status=paused: what was paused; ?status=disabled: what is off for good.
Page ListSchedulers(const PageCall& call) {
  const std::string status = Parameter(call.request, "status");
  JsonWriter json;
  json.BeginArray();
  for (const SchedulerState& scheduler : SchedulersOf(call)) {
    const bool is_wanted =
        status.empty() ? scheduler.status != "disabled" : scheduler.status == status;
    if (is_wanted) json.String(scheduler.name);
  }
  json.EndArray();
  return Answer(json);
}

Page Diagnosis(const PageCall& call) {
  const std::string name = TheirName(OurName(call.request.captures.at(0)));
  for (const SchedulerState& scheduler : SchedulersOf(call)) {
    if (scheduler.name != name) continue;
    JsonWriter json;
    json.BeginObject().Key("name").String(name).Key("status").String(scheduler.status);
    json.Key("summary").String(scheduler.diagnosis);
    json.Key("timestamp").Signed(call.admin.on.clock->WallMillis() / 1000).EndObject();
    return Answer(json);
  }
  return Say(404, absl::StrCat("there is no scheduler ", name));
}

absl::Status AddScheduler(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body));
  ASSIGN_OR_RETURN(const std::string name, body.String("name"));
  if (name != kEvictLeaderScheduler) return SwitchScheduler(call, OurName(name), std::nullopt);
  ASSIGN_OR_RETURN(const uint64_t store, body.Id("store_id"));
  return EvictLeadersOf(call, StoreId(store));
}

Page CreateScheduler(const PageCall& call) {
  return Outcome(AddScheduler(call), "The scheduler is created.");
}

// evict-leader-scheduler-4 is that of store 4.
Page DeleteScheduler(const PageCall& call) {
  const std::string& name = call.request.captures.at(0);
  const absl::Status status = absl::StartsWith(name, kEvictLeaderScheduler)
                                  ? StopEvictingLeaders(call, name)
                                  : SwitchScheduler(call, OurName(name), 0);
  return Outcome(status, "The scheduler is removed.");
}

absl::Status PauseOrResume(const PageCall& call, const std::string& name) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body));
  ASSIGN_OR_RETURN(const uint64_t seconds, body.Id("delay"));
  if (seconds == 0) return SwitchScheduler(call, name, std::nullopt);
  return SwitchScheduler(call, name, seconds);
}

Page PauseScheduler(const PageCall& call) {
  return Outcome(PauseOrResume(call, OurName(call.request.captures.at(0))),
                 "Pause or resume the scheduler successfully.");
}

Page SchedulerConfig(const PageCall& call) {
  return DescribeScheduler(call, call.request.captures.at(0));
}

Page CheckerState(const PageCall& call) {
  const std::string name = CheckerNamed(call.request.captures.at(0));
  if (name.empty()) return Say(404, "checker not found");
  const bool is_on =
      call.state->directives.Get()->SwitchOf(name, true).IsOn(call.admin.on.clock->WallMillis());
  JsonWriter json;
  json.BeginObject().Key("paused").Bool(!is_on).EndObject();
  return Answer(json);
}

Page PauseChecker(const PageCall& call) {
  const std::string name = CheckerNamed(call.request.captures.at(0));
  if (name.empty()) return Say(404, "checker not found");
  return Outcome(PauseOrResume(call, name), "Pause or resume the checker successfully.");
}

constexpr LeaderRoute kScheduleRoutes[] = {
    {"GET", "/operators", &RunningOperators},
    {"POST", "/operators", &StartOperator},
    {"DELETE", "/operators", &CancelAll},
    {"GET", "/operators/records", &EndedOperators},
    {"GET", "/operators/([0-9]+)", &OperatorOfRegion},
    {"DELETE", "/operators/([0-9]+)", &CancelOperator},
    {"GET", "/schedulers", &ListSchedulers},
    {"POST", "/schedulers", &CreateScheduler},
    {"GET", "/schedulers/diagnostic/([a-z0-9-]+)", &Diagnosis},
    {"POST", "/schedulers/([a-z0-9-]+)", &PauseScheduler},
    {"DELETE", "/schedulers/([a-z0-9-]+)", &DeleteScheduler},
    {"GET", "/scheduler-config/([a-z0-9-]+)/list", &SchedulerConfig},
    {"GET", "/checker/([a-z-]+)", &CheckerState},
    {"POST", "/checker/([a-z-]+)", &PauseChecker},
};

}  // namespace

std::span<const LeaderRoute> ScheduleRoutes() { return kScheduleRoutes; }

}  // namespace flotilla::pd
