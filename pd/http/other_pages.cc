// What lies outside of /pd/api/v1: keyspaces and resource groups.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/etcd/meta_storage_api.h"
#include "pd/http/config_form.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

using keyspacepb::KeyspaceMeta;

constexpr size_t kKeyspacesPerPage = 100;
constexpr size_t kMaxKeyspaces = 10'000;

void WriteKeyspace(const KeyspaceMeta& keyspace, JsonWriter& json) {
  json.BeginObject().Key("id").Number(keyspace.id()).Key("name").String(keyspace.name());
  json.Key("state").String(keyspacepb::KeyspaceState_Name(keyspace.state()));
  json.Key("created_at").Signed(keyspace.created_at());
  json.Key("state_changed_at").Signed(keyspace.state_changed_at());
  if (!keyspace.config().empty()) {
    json.Key("config").BeginObject();
    for (const auto& [name, value] : keyspace.config()) json.Key(name).String(value);
    json.EndObject();
  }
  json.EndObject();
}

http::Response Keyspace(const KeyspaceMeta& keyspace) {
  JsonWriter json;
  WriteKeyspace(keyspace, json);
  return Answer(json);
}

// ?page_token=&limit=
Page Keyspaces(const PageCall& call) {
  const std::string token = Parameter(call.request, "page_token");
  const std::string limit_text = Parameter(call.request, "limit");
  uint32_t first = 0;
  size_t limit = kKeyspacesPerPage;
  if ((!token.empty() && !absl::SimpleAtoi(token, &first)) ||
      (!limit_text.empty() && !absl::SimpleAtoi(limit_text, &limit)) || limit > kMaxKeyspaces) {
    return Say(
        400, absl::StrCat("page_token and limit should be numbers, limit at most ", kMaxKeyspaces));
  }
  if (limit == 0) limit = kMaxKeyspaces;
  // One more shows whether there is another page.
  const std::vector<KeyspaceMeta> keyspaces =
      MustRead(call.admin.reader().Keyspaces(first, limit + 1));
  JsonWriter json;
  json.BeginObject().Key("keyspaces").BeginArray();
  for (size_t i = 0; i < std::min(limit, keyspaces.size()); ++i) WriteKeyspace(keyspaces[i], json);
  json.EndArray().Key("next_page_token");
  json.String(keyspaces.size() > limit ? absl::StrCat(keyspaces[limit].id()) : "").EndObject();
  return Answer(json);
}

absl::StatusOr<KeyspaceMeta> KeyspaceNamed(const PageCall& call, const std::string& name) {
  const auto found = MustRead(call.admin.reader().KeyspaceByName(name));
  if (found.has_value()) return *found;
  return absl::NotFoundError(absl::StrCat("keyspace ", name, " does not exist"));
}

Page KeyspaceByName(const PageCall& call) {
  ASSIGN_OR_RETURN(const KeyspaceMeta keyspace, KeyspaceNamed(call, call.request.captures.at(0)));
  return Keyspace(keyspace);
}

Page KeyspaceById(const PageCall& call) {
  uint32_t id = 0;
  const bool is_id = absl::SimpleAtoi(call.request.captures.at(0), &id);
  const auto found = is_id ? MustRead(call.admin.reader().Keyspace(id)) : std::nullopt;
  if (found.has_value()) return Keyspace(*found);
  return Say(404, absl::StrCat("keyspace ", call.request.captures.at(0), " does not exist"));
}

Page CreateKeyspace(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "name config"));
  keyspace::v1::CreateKeyspaceRequest request;
  ASSIGN_OR_RETURN(*request.mutable_name(), body.String("name"));
  if (const auto config = body.fields().find("config"); config != body.fields().end()) {
    ASSIGN_OR_RETURN(const JsonBody settings, JsonBody::From(config->second));
    for (const auto& [name, value] : settings.fields()) {
      ASSIGN_OR_RETURN((*request.mutable_config())[name], settings.String(name));
    }
  }
  ASSIGN_OR_RETURN(const auto response, call.Ask(call.admin.keyspaces, &KeyspaceApi::CreateKeyspace,
                                                 std::move(request)));
  return Keyspace(response.keyspace());
}

// {"state": "DISABLED"}
Page SetKeyspaceState(const PageCall& call) {
  ASSIGN_OR_RETURN(const KeyspaceMeta keyspace, KeyspaceNamed(call, call.request.captures.at(0)));
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "state"));
  ASSIGN_OR_RETURN(const std::string word, body.String("state"));
  keyspacepb::KeyspaceState state = keyspacepb::ENABLED;
  if (!keyspacepb::KeyspaceState_Parse(word, &state)) {
    return absl::InvalidArgumentError(absl::StrCat("unknown state ", word));
  }
  keyspacepb::UpdateKeyspaceStateRequest request;
  request.set_id(keyspace.id());
  request.set_state(state);
  ASSIGN_OR_RETURN(
      const auto response,
      call.Ask(call.admin.keyspaces, &KeyspaceApi::UpdateKeyspaceState, std::move(request)));
  return Keyspace(response.keyspace());
}

Page KeyspaceGroups(const PageCall&) {
  return Say(500, "keyspace group manager is not initialized");
}

void WriteRunaway(const pdextra::RunawaySettings& runaway, JsonWriter& json) {
  const pdextra::RunawayRule& rule = runaway.rule();
  json.BeginObject().Key("rule").BeginObject();
  json.Key("exec_elapsed_time_ms").Number(rule.exec_elapsed_time_ms());
  json.Key("processed_keys").Signed(rule.processed_keys());
  json.Key("request_unit").Signed(rule.request_unit()).EndObject();
  json.Key("action").Signed(runaway.action());
  json.Key("switch_group_name").String(runaway.switch_group_name());
  if (runaway.has_watch()) {
    json.Key("watch").BeginObject().Key("type").Signed(runaway.watch().type());
    json.Key("lasting_duration_ms").Signed(runaway.watch().lasting_duration_ms()).EndObject();
  }
  json.EndObject();
}

void WriteResourceGroup(const pdextra::ResourceGroup& group, JsonWriter& json) {
  const pdextra::TokenLimitSettings& limit = group.r_u_settings().r_u().settings();
  json.BeginObject().Key("name").String(group.name()).Key("mode").Signed(group.mode());
  json.Key("r_u_settings").BeginObject().Key("r_u").BeginObject().Key("settings").BeginObject();
  json.Key("fill_rate").Number(limit.fill_rate()).Key("burst_limit").Signed(limit.burst_limit());
  // Buckets belong to one leadership, so no state of theirs is stored with the group.
  json.EndObject().Key("state").Json(R"({"initialized":false})").EndObject().EndObject();
  json.Key("priority").Number(group.priority());
  if (group.has_runaway_settings()) {
    WriteRunaway(group.runaway_settings(), json.Key("runaway_settings"));
  }
  if (group.has_background_settings()) {
    const pdextra::BackgroundSettings& background = group.background_settings();
    json.Key("background_settings").BeginObject().Key("job_types").BeginArray();
    for (const std::string& type : background.job_types()) json.String(type);
    json.EndArray().Key("utilization_limit").Number(background.utilization_limit()).EndObject();
  }
  json.EndObject();
}

Page ResourceGroups(const PageCall& call) {
  return AnswerAll(call.admin.resource_groups.Groups(ResourceGroupApi::kNoKeyspace),
                   WriteResourceGroup);
}

Page ResourceGroup(const PageCall& call) {
  const std::string& name = call.request.captures.at(0);
  const auto group = call.admin.resource_groups.Find(ResourceGroupApi::kNoKeyspace, name);
  if (!group.has_value()) return Say(404, absl::StrCat("resource group ", name, " not found"));
  JsonWriter json;
  WriteResourceGroup(*group, json);
  return Answer(json);
}

Page Controller(const PageCall&) { return http::Response{.body = std::string(kControllerConfig)}; }

constexpr LeaderRoute kOtherRoutes[] = {
    {"GET", "/pd/api/v2/keyspaces", &Keyspaces, "page_token limit"},
    {"POST", "/pd/api/v2/keyspaces", &CreateKeyspace},
    {"GET", "/pd/api/v2/keyspaces/id/{id:0-9}", &KeyspaceById},
    // Nothing is cached, so every answer is as fresh as the parameter asks for.
    {"GET", "/pd/api/v2/keyspaces/{name}", &KeyspaceByName, "force_refresh_group_id"},
    {"PUT", "/pd/api/v2/keyspaces/{name}/state", &SetKeyspaceState},
    {"GET", "/pd/api/v2/tso/keyspace-groups", &KeyspaceGroups},
    {"GET", "/resource-manager/api/v1/config/groups", &ResourceGroups},
    {"GET", "/resource-manager/api/v1/config/group/{name}", &ResourceGroup},
    {"GET", "/resource-manager/api/v1/config/controller", &Controller},
};

}  // namespace

std::span<const LeaderRoute> OtherRoutes() { return kOtherRoutes; }

}  // namespace flotilla::pd
