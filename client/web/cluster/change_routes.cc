// The console's changes of regions, schedulers and options, and the audit log that records them.
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "client/toolkit/byte_text.h"
#include "client/toolkit/region_facts.h"
#include "client/web/cluster/preview.h"
#include "client/web/cluster/routes.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/rpc/caller_check.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::web {
namespace {

using toolkit::Json;

constexpr size_t kMaxChangeBodyBytes = 64 << 10;
constexpr size_t kAuditEntriesShown = 100;
constexpr int64_t kLongestPauseSeconds = 365 * 24 * 3600;

// A call to the admin API.
struct AdminCall {
  const Call& call;
  client::Admin& admin;
  client::ServerProbe& probe;
  const Json& body;
  bool is_preview;
};

using AdminHandler = absl::StatusOr<Json> (*)(const AdminCall&);

struct AdminRoute {
  const char* method;
  const char* path;
  AdminHandler handler;
  // That its body may have.
  std::vector<std::string> members = {};
  // PATH/preview takes the same body, and changes nothing.
  bool has_preview = false;
  bool opens_keyspace = false;
};

// PD may have made a change whose answer was lost.
template <typename T>
absl::StatusOr<T> OutcomeOf(absl::StatusOr<T> answer) {
  const absl::Status& status = answer.status();
  if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
      absl::IsCancelled(status)) {
    return client::internal::Undetermined(
        fmt::format("the change may or may not have been made: {}", FromAbsl(status.message())));
  }
  return answer;
}

// Names the token in PD's audit log, which otherwise has only this server's certificate.
pdpb::RequestHeader HeaderFor(const Call& call) {
  pdpb::RequestHeader header;
  const std::string& token = call.caller().name;
  if (!token.empty()) header.set_caller_id(fmt::format("{}{}", rpc::kTokenClaimPrefix, token));
  return header;
}

absl::StatusOr<uint64_t> IdIn(const Json& body, const char* name) {
  ASSIGN_OR_RETURN(const int64_t id, toolkit::IntegerIn(name, body.value(name, Json()), 1,
                                                        std::numeric_limits<int64_t>::max()));
  return static_cast<uint64_t>(id);
}

// Changes with each split, merge, change of the members or of the leader.
std::string StampOf(const pdpb::Region& region) {
  const metapb::RegionEpoch& epoch = region.region().region_epoch();
  return fmt::format("{}.{}.{}", epoch.conf_ver(), epoch.version(), region.leader().id());
}

absl::StatusOr<RegionToChange> LoadRegionToChange(const AdminCall& in) {
  ASSIGN_OR_RETURN(const RegionId id, RegionIdOf(in.call));
  RegionToChange facts;
  ASSIGN_OR_RETURN(facts.region, in.admin.RegionById(id));
  if (in.body.contains("stamp") && in.body["stamp"] != StampOf(facts.region)) {
    return absl::AbortedError(fmt::format("region {} has changed since the preview", id.value()));
  }
  const metapb::Region& meta = facts.region.region();
  ASSIGN_OR_RETURN(toolkit::RegionFigures figures,
                   toolkit::LoadFigures(in.admin, {meta.start_key(), meta.end_key()}));
  facts.size = figures[meta.id()];
  ASSIGN_OR_RETURN(const auto stores, in.admin.steering().Stores());
  for (const steering::v1::StoreDetail& store : stores) facts.stores[store.store().id()] = store;
  return facts;
}

Json PreviewToJson(const Preview& preview, const RegionToChange& facts) {
  Json stores = Json::array();
  for (const metapb::Peer& peer : facts.region.region().peers()) stores.push_back(peer.store_id());
  return {{"stores", std::move(stores)},
          {"leader", facts.region.leader().store_id()},
          {"effects", preview.effects},
          {"warnings", preview.warnings},
          {"stamp", StampOf(facts.region)}};
}

// `target` is the store that gets the replica or the leadership.
absl::StatusOr<Json> StartOrPreview(const AdminCall& in, uint64_t target,
                                    steering::v1::StartOperatorRequest request) {
  ASSIGN_OR_RETURN(const RegionToChange facts, LoadRegionToChange(in));
  // PD notices a failed store only after it has missed pings or heartbeats.
  const auto store = facts.stores.find(target);
  if (store != facts.stores.end() && !in.probe.CheckHealth(store->second.store().address()).ok()) {
    return absl::FailedPreconditionError(fmt::format("store {} is unreachable", target));
  }
  *request.mutable_header() = HeaderFor(in.call);
  request.set_region_id(facts.region.region().id());
  if (in.is_preview) {
    ASSIGN_OR_RETURN(const Preview preview,
                     PreviewOperator(facts, target, in.admin.steering().Preview(request)));
    return PreviewToJson(preview, facts);
  }
  ASSIGN_OR_RETURN(const auto op, OutcomeOf(in.admin.steering().Start(std::move(request))));
  return toolkit::OperatorToJson(op);
}

absl::StatusOr<Json> MoveReplica(const AdminCall& in) {
  ASSIGN_OR_RETURN(const uint64_t from, IdIn(in.body, "from"));
  ASSIGN_OR_RETURN(const uint64_t to, IdIn(in.body, "to"));
  steering::v1::StartOperatorRequest request;
  request.mutable_move_peer()->set_from_store(from);
  request.mutable_move_peer()->set_to_store(to);
  return StartOrPreview(in, to, std::move(request));
}

absl::StatusOr<Json> TransferLeader(const AdminCall& in) {
  ASSIGN_OR_RETURN(const uint64_t to, IdIn(in.body, "to"));
  steering::v1::StartOperatorRequest request;
  request.mutable_transfer_leader()->set_to_store(to);
  return StartOrPreview(in, to, std::move(request));
}

absl::StatusOr<Json> SplitRegion(const AdminCall& in) {
  const absl::StatusOr<std::string> key = toolkit::TakeBytes(in.body, "key");
  if (absl::IsNotFound(key.status()) || (key.ok() && key->empty())) {
    return absl::InvalidArgumentError("the key to split at is missing");
  }
  RETURN_IF_ERROR(key.status());
  ASSIGN_OR_RETURN(
      const bool transactional,
      toolkit::BooleanIn("transactional", in.body.value("transactional", Json(false))));
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, RegionsOf(in.call, transactional));
  ASSIGN_OR_RETURN(const RegionToChange facts, LoadRegionToChange(in));
  ASSIGN_OR_RETURN(const pdpb::Region holder, regions->RegionOf(*key));
  const std::string boundary = regions->codec().ToRegionKey(regions->codec().ToRequestKey(*key));
  ASSIGN_OR_RETURN(const Preview preview,
                   PreviewSplit(facts, *key, boundary, holder.region().id()));
  if (in.is_preview) return PreviewToJson(preview, facts);
  // PD audits this as the store's action, so only this server's log names the token.
  ASSIGN_OR_RETURN(const std::vector<metapb::Region> parts, OutcomeOf(regions->Split({*key})));
  Json ids = Json::array();
  for (const metapb::Region& part : parts) ids.push_back(part.id());
  return Json{{"regions", std::move(ids)}};
}

absl::StatusOr<Json> CancelOperator(const AdminCall& in) {
  ASSIGN_OR_RETURN(const RegionId id, RegionIdOf(in.call));
  ASSIGN_OR_RETURN(const uint64_t wanted, IdIn(in.body, "operator"));
  // PD cancels whatever operator the region has, and that may be a repair by now.
  steering::v1::GetOperatorsRequest request;
  request.set_region_id(id.value());
  ASSIGN_OR_RETURN(const auto operators, in.admin.steering().Operators(std::move(request)));
  if (operators.running().empty() || operators.running(0).id() != wanted) {
    return absl::AbortedError(fmt::format("operator {} has ended", wanted));
  }
  ASSIGN_OR_RETURN(const auto op, OutcomeOf(in.admin.steering().Cancel(id, HeaderFor(in.call))));
  return toolkit::OperatorToJson(op);
}

// Protobuf's strings hold only UTF-8.
absl::StatusOr<std::string> NameIn(const Call& call) {
  const std::string& name = call.Parameter("name");
  if (IsUtf8(name)) return name;
  return absl::InvalidArgumentError("the name is not UTF-8");
}

absl::StatusOr<Json> SetScheduler(const AdminCall& in, steering::v1::SetSchedulerRequest request) {
  *request.mutable_header() = HeaderFor(in.call);
  ASSIGN_OR_RETURN(*request.mutable_name(), NameIn(in.call));
  ASSIGN_OR_RETURN(const auto after,
                   OutcomeOf(in.admin.steering().SetScheduler(std::move(request))));
  return toolkit::SchedulerToJson(after);
}

absl::StatusOr<Json> PauseScheduler(const AdminCall& in) {
  ASSIGN_OR_RETURN(
      const int64_t seconds,
      toolkit::IntegerIn("seconds", in.body.value("seconds", Json(0)), 0, kLongestPauseSeconds));
  steering::v1::SetSchedulerRequest request;
  request.set_pause_seconds(static_cast<uint64_t>(seconds));
  return SetScheduler(in, std::move(request));
}

absl::StatusOr<Json> ResumeScheduler(const AdminCall& in) {
  steering::v1::SetSchedulerRequest request;
  request.set_resume(true);
  return SetScheduler(in, std::move(request));
}

// PUT sets it, DELETE resets it. PD validates the value.
absl::StatusOr<Json> ChangeOption(const AdminCall& in) {
  ASSIGN_OR_RETURN(const std::string name, NameIn(in.call));
  steering::v1::SetOptionsRequest request;
  *request.mutable_header() = HeaderFor(in.call);
  if (in.call.request().method == "PUT") {
    ASSIGN_OR_RETURN((*request.mutable_values())[name],
                     toolkit::StringIn("value", in.body.value("value", Json())));
  } else {
    request.add_reset(name);
  }
  ASSIGN_OR_RETURN(const auto changed,
                   OutcomeOf(in.admin.steering().SetOptions(std::move(request))));
  Json list = Json::array();
  for (const steering::v1::Option& option : changed) list.push_back(toolkit::OptionToJson(option));
  return Json{{"changed", std::move(list)}};
}

absl::StatusOr<Json> ReadAuditLog(const AdminCall& in) {
  ASSIGN_OR_RETURN(const auto entries, in.admin.AuditLog(kAuditEntriesShown));
  Json list = Json::array();
  for (const audit::v1::Entry& entry : entries) list.push_back(toolkit::AuditEntryToJson(entry));
  return Json{{"entries", std::move(list)}};
}

absl::StatusOr<Json> ServeAdminCall(const AdminRoute& route, bool is_preview, Backend& backend,
                                    const Call& call) {
  const std::string& text = call.request().body;
  ASSIGN_OR_RETURN(const Json body, toolkit::ParseJson(text.empty() ? "{}" : text));
  RETURN_IF_ERROR(toolkit::CheckObject(body));
  for (const auto& member : body.items()) {
    if (std::count(route.members.begin(), route.members.end(), member.key()) > 0) continue;
    return absl::InvalidArgumentError(fmt::format("unknown member \"{}\"", member.key()));
  }
  // While PD is known to be down, a change is refused instead of ending undetermined.
  RETURN_IF_ERROR(backend.readiness());
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  return route.handler({call, *admin, backend.probe(), body, is_preview});
}

}  // namespace

void AddChangeRoutes(Router& router, Backend* backend, const std::function<void()>& on_change) {
  const AdminRoute routes[] = {
      {"POST", "/api/regions/{id}/move", &MoveReplica, {"from", "to", "stamp"}, true},
      {"POST", "/api/regions/{id}/transfer-leader", &TransferLeader, {"to", "stamp"}, true},
      {"POST",
       "/api/regions/{id}/split",
       &SplitRegion,
       {"key", "key_hex", "transactional", "stamp"},
       true,
       true},
      {"POST", "/api/regions/{id}/cancel-operator", &CancelOperator, {"operator"}},
      {"POST", "/api/schedulers/{name}/pause", &PauseScheduler, {"seconds"}},
      {"POST", "/api/schedulers/{name}/resume", &ResumeScheduler},
      {"PUT", "/api/options/{name}", &ChangeOption, {"value"}},
      {"DELETE", "/api/options/{name}", &ChangeOption},
      {"GET", "/api/audit", &ReadAuditLog}};
  const auto add = [&](const AdminRoute& route, bool is_preview) {
    router.Add({.method = route.method,
                .path = std::string(route.path) + (is_preview ? "/preview" : ""),
                .role = Role::kAdmin,
                .run_on = RunOn::kWorker,
                .opens_keyspace = route.opens_keyspace,
                .max_body_bytes = kMaxChangeBodyBytes},
               [route, is_preview, backend, on_change](const CallPtr& call) {
                 absl::StatusOr<Json> answer = ServeAdminCall(route, is_preview, *backend, *call);
                 if (!answer.ok()) return call->Fail(answer.status());
                 if (!is_preview && std::string_view(route.method) != "GET") on_change();
                 call->RespondJson(toolkit::DumpJson(*std::move(answer)));
               });
  };
  for (const AdminRoute& route : routes) {
    add(route, /*is_preview=*/false);
    if (route.has_preview) add(route, /*is_preview=*/true);
  }
}

}  // namespace flotilla::web
