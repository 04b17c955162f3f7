// Options, as the reference PD names them.
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "pd/http/config_form.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"

namespace flotilla::pd {
namespace {

Page Config(const PageCall& call) {
  JsonWriter json;
  WriteConfig(call, call.state->directives.Get()->config, json);
  return Answer(json);
}

Page DefaultConfig(const PageCall& call) {
  JsonWriter json;
  WriteConfig(call, ScheduleConfig(), json);
  return Answer(json);
}

Page ScheduleOptions(const PageCall& call) {
  JsonWriter json;
  WriteScheduleConfig(call, call.state->directives.Get()->config, json);
  return Answer(json);
}

Page ReplicationOptions(const PageCall& call) {
  JsonWriter json;
  WriteReplicationConfig(call.state->directives.Get()->config.replica, json);
  return Answer(json);
}

template <const std::string_view& text>
Page Fixed(const PageCall&) {
  return http::Response{.body = std::string(text)};
}

absl::Status SetOptions(const PageCall& call) {
  ASSIGN_OR_RETURN(const std::optional<uint64_t> ttl_seconds, TtlOf(call));
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body));
  // "log.level" is this member's own.
  if (const absl::StatusOr<std::string> level = body.String("log.level"); level.ok()) {
    if (body.fields().size() > 1 || ttl_seconds.has_value()) {
      return absl::InvalidArgumentError(
          "log.level must be set in a separate request, without ttlSecond");
    }
    return base::SetLogLevel(*level);
  }
  ASSIGN_OR_RETURN(steering::v1::SetOptionsRequest request, ToOptions(call, body, ttl_seconds));
  if (request.values().empty()) return absl::OkStatus();
  return call.Ask(call.admin.policies, &PolicyApi::SetOptions, std::move(request)).status();
}

Page ChangeOptions(const PageCall& call) {
  return Outcome(SetOptions(call), "The config is updated.");
}

Page ClusterVersion(const PageCall&) { return Say(200, kProtocolVersion); }

// {"cluster-version": "8.5.0"}
Page SetClusterVersion(const PageCall& call) {
  ASSIGN_OR_RETURN(const JsonBody body, JsonBody::Parse(call.request.body, "cluster-version"));
  ASSIGN_OR_RETURN(const auto version, body.String("cluster-version"));
  if (version == kProtocolVersion) return Say(200, "The cluster version is updated.");
  return Say(400, absl::StrCat("the cluster version is always ", kProtocolVersion));
}

Page LabelProperty(const PageCall&) { return http::Response{.body = "{}"}; }

Page ReplicationStatus(const PageCall&) {
  return http::Response{.body = R"({"mode":"majority","dr-auto-sync":{"label_key":"","state":"",)"
                                R"("acid_consistent":false}})"};
}

constexpr LeaderRoute kConfigRoutes[] = {
    {"GET", "/config", &Config},
    {"POST", "/config", &ChangeOptions, "ttlSecond"},
    {"GET", "/config/default", &DefaultConfig},
    {"GET", "/config/schedule", &ScheduleOptions},
    {"POST", "/config/schedule", &ChangeOptions, "ttlSecond"},
    {"GET", "/config/replicate", &ReplicationOptions},
    {"POST", "/config/replicate", &ChangeOptions, "ttlSecond"},
    {"GET", "/config/pd-server", &Fixed<kPdServerConfig>},
    {"GET", "/config/replication-mode", &Fixed<kReplicationModeConfig>},
    {"GET", "/config/cluster-version", &ClusterVersion},
    {"POST", "/config/cluster-version", &SetClusterVersion},
    {"GET", "/config/label-property", &LabelProperty},
    {"GET", "/replication_mode/status", &ReplicationStatus},
};

}  // namespace

std::span<const LeaderRoute> ConfigRoutes() { return kConfigRoutes; }

}  // namespace flotilla::pd
