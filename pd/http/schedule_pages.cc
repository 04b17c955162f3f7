// Operators, schedulers, checkers and hot regions.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/status_macros.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/http/region_checks.h"
#include "pd/http/scheduler_names.h"

namespace flotilla::pd {
namespace {

constexpr size_t kMaxRecords = 1000;

// ---- Operators ---------------------------------------------------------------------------------

// ?kind=admin, leader, region, also several; waiting ones do not exist.
bool IsOfKind(const OperatorRecord& record, const std::vector<std::string>& kinds) {
  return kinds.empty() || std::any_of(kinds.begin(), kinds.end(), [&record](const auto& kind) {
           return (kind == "admin" && record.priority == Priority::kUrgent) ||
                  kind == KindName(record.kind);
         });
}

Page RunningOperators(const PageCall& call) {
  constexpr std::string_view kKinds[] = {"admin", "leader", "region", "replica",
                                         "split", "merge",  "waiting"};
  ASSIGN_OR_RETURN(const bool as_objects, SwitchIn(call.request, "object"));
  const std::vector<std::string> kinds = Parameters(call.request, "kind");
  for (const std::string& kind : kinds) {
    if (std::ranges::count(kKinds, kind) > 0) continue;
    return Say(400, absl::StrCat("unknown kind, should be one of ",
                                 absl::StrJoin(kKinds, ", ", absl::StreamFormatter())));
  }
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

// ?from=: those that ended at or after this Unix time, in seconds.
Page EndedOperators(const PageCall& call) {
  const std::string text = Parameter(call.request, "from");
  int64_t from = 0;
  if (!text.empty() && !absl::SimpleAtoi(text, &from)) return Say(400, "from is not a number");
  const auto is_wanted = [from](const OperatorRecord& one) {
    return one.ended_at_ms / 1000 >= from;
  };
  return AnswerAll(call.state->operators.Ended(is_wanted, kMaxRecords), WriteOperator);
}

Page OperatorOfRegion(const PageCall& call) {
  const auto record = call.state->operators.Status(RegionId(IdIn(call.request)));
  if (!record.has_value()) return Say(500, "[PD:operator:ErrOperatorNotFound]operator not found");
  JsonWriter json;
  WriteOperator(*record, json);
  return Answer(json);
}

using Request = steering::v1::StartOperatorRequest;

absl::Status FillTransferLeader(const JsonBody& body, Request& request) {
  ASSIGN_OR_RETURN(const uint64_t store, body.Id("to_store_id"));
  request.mutable_transfer_leader()->set_to_store(store);
  return absl::OkStatus();
}

absl::Status FillTransferPeer(const JsonBody& body, Request& request) {
  ASSIGN_OR_RETURN(const uint64_t from, body.Id("from_store_id"));
  ASSIGN_OR_RETURN(const uint64_t to, body.Id("to_store_id"));
  request.mutable_move_peer()->set_from_store(from);
  request.mutable_move_peer()->set_to_store(to);
  return absl::OkStatus();
}

absl::Status FillAddPeer(const JsonBody& body, Request& request) {
  ASSIGN_OR_RETURN(const uint64_t store, body.Id("store_id"));
  request.mutable_add_peer()->set_store(store);
  return absl::OkStatus();
}

absl::Status FillAddLearner(const JsonBody& body, Request& request) {
  RETURN_IF_ERROR(FillAddPeer(body, request));
  request.mutable_add_peer()->set_learner(true);
  return absl::OkStatus();
}

absl::Status FillRemovePeer(const JsonBody& body, Request& request) {
  ASSIGN_OR_RETURN(const uint64_t store, body.Id("store_id"));
  request.mutable_remove_peer()->set_store(store);
  return absl::OkStatus();
}

absl::Status FillMerge(const JsonBody& body, Request& request) {
  ASSIGN_OR_RETURN(const uint64_t target, body.Id("target_region_id"));
  request.mutable_merge()->set_into_region(target);
  return absl::OkStatus();
}

absl::Status FillScatter(const JsonBody&, Request& request) {
  request.mutable_scatter();
  return absl::OkStatus();
}

struct Form {
  std::string_view name;
  const char* region_field;
  const char* other_fields;
  absl::Status (*fill)(const JsonBody& body, Request& request);
};

constexpr Form kForms[] = {
    {"transfer-leader", "region_id", "to_store_id", &FillTransferLeader},
    {"transfer-peer", "region_id", "from_store_id to_store_id", &FillTransferPeer},
    {"add-peer", "region_id", "store_id", &FillAddPeer},
    {"add-learner", "region_id", "store_id", &FillAddLearner},
    {"remove-peer", "region_id", "store_id", &FillRemovePeer},
    {"merge-region", "source_region_id", "target_region_id", &FillMerge},
    {"scatter-region", "region_id", "", &FillScatter},
};

// Keys in hexadecimal, as region boundaries.
absl::Status SplitAtKeys(const PageCall& call, const JsonBody& body) {
  RETURN_IF_ERROR(body.CheckFields("name region_id policy keys"));
  ASSIGN_OR_RETURN(const std::string policy, body.String("policy", "usekey"));
  ASSIGN_OR_RETURN(const uint64_t id, body.Id("region_id"));
  ASSIGN_OR_RETURN(const std::vector<std::string> texts, body.Strings("keys"));
  const RegionPtr region = call.state->cluster.GetRegion(RegionId(id));
  if (region == nullptr) return absl::NotFoundError(absl::StrCat("region ", id, " not found"));
  if (texts.empty() || !absl::EqualsIgnoreCase(policy, "usekey")) {
    return absl::UnimplementedError(
        "PD splits regions at given keys only: set \"policy\" to \"usekey\" and \"keys\"");
  }
  pdpb::SplitRegionsRequest request;
  for (const std::string& text : texts) {
    ASSIGN_OR_RETURN(const std::string key, ParseHexKey(text));
    if (!region->CanSplitAt(key)) {
      return absl::InvalidArgumentError(
          absl::StrCat("key ", text, " does not lie inside region ", id));
    }
    request.add_split_keys(key);
  }
  ASSIGN_OR_RETURN(const pdpb::SplitRegionsResponse response,
                   call.Ask(call.admin.splits, &SplitApi::SplitRegions, std::move(request)));
  if (response.finished_percentage() == 100) return absl::OkStatus();
  return absl::DeadlineExceededError("the region is not split yet");
}

// {"name": "transfer-leader", "region_id": 4, "to_store_id": 2} and the like. InvalidArgument names
// the field that is wrong.
absl::Status StartOperators(const PageCall& call, const JsonBody& body) {
  ASSIGN_OR_RETURN(const std::string name, body.String("name"));
  if (name == "split-region") return SplitAtKeys(call, body);
  const auto* const form = std::find_if(std::begin(kForms), std::end(kForms),
                                        [&name](const Form& one) { return one.name == name; });
  if (form == std::end(kForms)) {
    return absl::InvalidArgumentError(absl::StrCat("unknown operator ", name));
  }
  RETURN_IF_ERROR(
      body.CheckFields(absl::StrCat("name ", form->region_field, " ", form->other_fields)));
  Request request;
  ASSIGN_OR_RETURN(const uint64_t region, body.Id(form->region_field));
  request.set_region_id(region);
  RETURN_IF_ERROR(form->fill(body, request));
  return call.Ask(call.admin.operators, &OperatorApi::StartOperator, std::move(request)).status();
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

// The enabled schedulers; ?status=paused: the paused ones; ?status=disabled: the disabled ones.
Page ListSchedulers(const PageCall& call) {
  const std::string status = Parameter(call.request, "status");
  if (!status.empty() && status != "normal" && status != "paused" && status != "disabled") {
    return Say(400, "status should be normal, paused or disabled");
  }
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
  // PD's Go client always sends a store_id, which is 0 if the scheduler takes none.
  ASSIGN_OR_RETURN(const uint64_t named_store, body.Id("store_id", 0));
  const bool may_name_store = name == kEvictLeaderScheduler || named_store == 0;
  RETURN_IF_ERROR(body.CheckFields(may_name_store ? "name store_id" : "name"));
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
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "delay"));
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
    {"GET", "/operators", &RunningOperators, "kind... object"},
    {"POST", "/operators", &StartOperator},
    {"DELETE", "/operators", &CancelAll},
    {"GET", "/operators/records", &EndedOperators, "from"},
    {"GET", "/operators/{id:0-9}", &OperatorOfRegion},
    {"DELETE", "/operators/{id:0-9}", &CancelOperator},
    {"GET", "/schedulers", &ListSchedulers, "status"},
    {"POST", "/schedulers", &CreateScheduler},
    {"GET", "/schedulers/diagnostic/{name:a-z0-9-}", &Diagnosis},
    {"POST", "/schedulers/{name:a-z0-9-}", &PauseScheduler},
    {"DELETE", "/schedulers/{name:a-z0-9-}", &DeleteScheduler},
    {"GET", "/scheduler-config/{name:a-z0-9-}/list", &SchedulerConfig},
    {"GET", "/checker/{name:a-z-}", &CheckerState},
    {"POST", "/checker/{name:a-z-}", &PauseChecker},
};

}  // namespace

std::span<const LeaderRoute> ScheduleRoutes() { return kScheduleRoutes; }

}  // namespace flotilla::pd
