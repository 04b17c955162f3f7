#include "pd/http/http_api.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/status_macros.h"
#include "common/config/option_set.h"
#include "common/http/server.h"
#include "common/metrics/process.h"
#include "pd/http/cluster_metrics.h"
#include "pd/http/forms.h"

namespace flotilla::pd {
namespace {

constexpr char kApi[] = "/pd/api/v1";

absl::Status CheckRequest(const LeaderRoute& route, const http::Request& request) {
  const bool has_body = !request.body.empty() && request.body != "{}" && request.body != "null";
  if (has_body && std::string_view(route.method) == "DELETE" && !route.reads_body) {
    return absl::InvalidArgumentError("this route takes no body: its path names what is deleted");
  }
  return CheckQuery(request, route.parameters);
}

}  // namespace

HttpApi::HttpApi(Parts parts)
    : parts_(std::move(parts)),
      admin_({.clock = parts_.clock,
              .members = parts_.members,
              .membership = parts_.membership,
              .leadership = parts_.leadership,
              .store = parts_.store,
              .scheme = parts_.has_tls ? "https" : "http",
              .data_dir = parts_.data_dir,
              .options = parts_.options}),
      started_ms_(parts_.clock->WallMillis()),
      figures_(parts_.metrics, [this](metrics::Samples& samples) { Describe(samples); }) {}

void HttpApi::Get(http::Server& server, const std::string& path,
                  Response (HttpApi::*page)() const) {
  // Probes of load balancers may add parameters to the pages outside of the API.
  const bool is_api = path.starts_with(kApi);
  server.Get(path, [this, page, is_api](const Request& request) {
    const absl::Status status = is_api ? CheckQuery(request, "") : absl::OkStatus();
    return status.ok() ? (this->*page)() : Outcome(status, "");
  });
}

void HttpApi::Bind(http::Server& server) {
  BindMembers(server);
  for (const auto routes : {RegionRoutes(), StoreRoutes(), ScheduleRoutes(), ConfigRoutes(),
                            RuleRoutes(), LabelRoutes(), ClusterRoutes()}) {
    BindLeader(server, kApi, routes);
  }
  BindLeader(server, "", OtherRoutes());
  server.AddMetrics(parts_.metrics);
  server.Get("/config", [this](const Request&) { return Response{.body = parts_.config_json}; });
  http::AddLogLevelRoute(server, "/log-level");
  http::AddLogLevelRoute(server, std::string(kApi) + "/admin/log");
  // After all others: tools of the reference PD expect its words.
  for (const char* rest : {"/pd/{rest...}", "/resource-manager/{rest...}"}) {
    server.Get(rest, [](const Request&) { return NotFoundPage(); });
  }
}

void HttpApi::BindMembers(http::Server& server) {
  const std::string api = kApi;
  Get(server, api + "/members", &HttpApi::Members);
  Get(server, api + "/leader", &HttpApi::Leader);
  for (const std::string& path :
       {api + "/health", std::string("/pd/health"), std::string("/health")}) {
    Get(server, path, &HttpApi::Health);
  }
  Get(server, "/ready", &HttpApi::Ready);
  Get(server, "/status", &HttpApi::Status);
  Get(server, api + "/status", &HttpApi::ProgramStatus);
  Get(server, api + "/version", &HttpApi::Version);
  for (const std::string& path : {std::string("/ping"), std::string("/pd/ping"), api + "/ping"}) {
    server.Get(path, [](const Request&) { return Response{.body = "", .content_type = ""}; });
  }
}

void HttpApi::BindLeader(http::Server& server, const std::string& prefix,
                         std::span<const LeaderRoute> routes) {
  for (const LeaderRoute& route : routes) {
    server.Add(route.method, prefix + route.path, [this, route](const Request& request) {
      if (const absl::Status status = CheckRequest(route, request); !status.ok())
        return Outcome(status, "");
      const State state = parts_.leadership->Current();
      if (state == nullptr) return NotLeader(request);
      if (const absl::Status status = CheckHasRegions(*state); !status.ok())
        return Outcome(status, "");
      Page answer = route.page({request, state, admin_});
      return answer.ok() ? *std::move(answer) : Outcome(answer.status(), "");
    });
  }
}

// The client asks the leader itself, with its own certificate.
http::Response HttpApi::NotLeader(const Request& request) const {
  const auto leader = parts_.members->Find(parts_.leadership->leader());
  JsonWriter json;
  json.BeginObject().Key("error").String("not leader");
  if (leader.has_value()) json.Key("leader").String(leader->address);
  json.EndObject();
  Response response{.status = 503, .body = json.text()};
  if (leader.has_value() && leader->id != parts_.members->self().id) {
    response.status = 307;
    response.headers.emplace_back("Location", UrlOf(*leader) + request.target);
  }
  return response;
}

std::string HttpApi::UrlOf(const Member& member) const {
  return (parts_.has_tls ? "https://" : "http://") + member.address;
}

// As for stores, git_hash is the release and deploy_path the data directory. Those of other members
// are not known here.
void HttpApi::Write(const Member& member, JsonWriter& json) const {
  json.BeginObject();
  json.Key("name").String(member.name).AddUint64("member_id", member.id.value());
  json.Key("client_urls").BeginArray().String(UrlOf(member)).EndArray();
  json.Key("peer_urls").BeginArray().String(UrlOf(member)).EndArray();
  const bool is_self = member.id == parts_.members->self().id;
  json.Key("deploy_path").String(is_self ? parts_.data_dir : "");
  json.Key("binary_version").String(kProtocolVersion);
  json.Key("git_hash").String(is_self ? config::ProductVersion() : "").EndObject();
}

absl::StatusOr<std::string> HttpApi::ServerAddresses() const {
  ASSIGN_OR_RETURN(const auto stores, parts_.store->reader().Stores());
  std::string text;
  for (const Member& member : parts_.members->All()) text += member.address + "\n";
  for (const auto& store : stores) {
    if (store.state() != metapb::StoreState::Tombstone) text += store.address() + "\n";
  }
  return text;
}

uint64_t HttpApi::ClusterIdOrZero() const {
  const auto cluster = parts_.store->reader().Cluster();
  return cluster.ok() ? cluster->cluster_id() : 0;
}

http::Response HttpApi::Members() const {
  JsonWriter json;
  json.BeginObject();
  json.Key("header").BeginObject().AddUint64("cluster_id", ClusterIdOrZero()).EndObject();
  json.Key("members").BeginArray();
  for (const Member& member : parts_.members->Voters()) Write(member, json);
  json.EndArray();
  if (const auto leader = parts_.members->Find(parts_.leadership->leader()); leader.has_value()) {
    json.Key("leader");
    Write(*leader, json);
    json.Key("etcd_leader");
    Write(*leader, json);
  }
  json.EndObject();
  return {.body = json.text()};
}

http::Response HttpApi::Leader() const {
  const auto leader = parts_.members->Find(parts_.leadership->leader());
  if (!leader.has_value()) return {.status = 503, .body = R"({"error":"no leader is known"})"};
  JsonWriter json;
  Write(*leader, json);
  return {.body = json.text()};
}

// Only the leader knows the state of other members, because all respond to it.
http::Response HttpApi::Health() const {
  const Member& self = parts_.members->self();
  const bool leads = parts_.leadership->leader() == self.id;
  const env::Instant now = parts_.clock->Now();
  JsonWriter json;
  json.BeginArray();
  for (const Member& member : parts_.members->Voters()) {
    const bool is_self = member.id == self.id;
    if (!leads && !is_self && member.id != parts_.leadership->leader()) continue;
    const bool healthy = is_self ? KnowsLeader() : !parts_.members->IsSilent(member.id, now);
    json.BeginObject().Key("name").String(member.name);
    json.AddUint64("member_id", member.id.value());
    json.Key("client_urls").BeginArray().String(UrlOf(member)).EndArray();
    json.Key("health").Bool(healthy).EndObject();
  }
  json.EndArray();
  return {.status = KnowsLeader() ? 200 : 503, .body = json.text()};
}

http::Response HttpApi::Ready() const {
  const auto leader = parts_.members->Find(parts_.leadership->leader());
  // A learner that is about to fill a voter's place must do so before the next member stops.
  const raft::ConfState members = parts_.members->conf_state();
  const bool is_ready =
      KnowsLeader() && (members.voters.size() % 2 == 1 ||
                        std::ranges::count(members.voters, parts_.members->self().id) > 0);
  JsonWriter json;
  json.BeginObject().Key("ready").Bool(is_ready);
  json.Key("leader").String(leader.has_value() ? leader->name : "").EndObject();
  return {.status = is_ready ? 200 : 503, .body = json.text()};
}

// With its v the version is what older clients compare.
http::Response HttpApi::Version() const {
  JsonWriter json;
  json.BeginObject().Key("version").String(std::string("v") + kProtocolVersion);
  json.Key("build_time")
      .String("")
      .Key("hash")
      .String(config::ProductVersion())
      .Key("branch")
      .String("")
      .EndObject();
  return Answer(json);
}

http::Response HttpApi::ProgramStatus() const {
  JsonWriter json;
  json.BeginObject().Key("build_ts").String("").Key("git_hash").String(config::ProductVersion());
  json.Key("version").String(std::string("v") + kProtocolVersion);
  json.Key("start_timestamp").Signed(started_ms_ / 1000).EndObject();
  return Answer(json);
}

http::Response HttpApi::Status() const {
  const State state = parts_.leadership->Current();
  const auto leader = parts_.members->Find(parts_.leadership->leader());
  JsonWriter json;
  json.BeginObject().Key("name").String(parts_.members->self().name);
  json.AddUint64("cluster_id", ClusterIdOrZero());
  json.Key("leader").String(leader.has_value() ? leader->name : "");
  json.Key("is_leader").Bool(state != nullptr);
  if (state != nullptr) {
    json.Key("term").Number(state->term.value());
    json.Key("stores").Number(state->cluster.Stores().size());
    json.Key("regions").Number(state->cluster.region_count());
    json.Key("operators").Number(state->operators.running_count());
  }
  json.EndObject();
  return {.body = json.text()};
}

void HttpApi::Describe(metrics::Samples& samples) const {
  metrics::DescribeProcess(samples);
  const State state = parts_.leadership->Current();
  samples.AddGauge("flotilla_pd_is_leader", "1 if this member is the PD leader, else 0",
                   state != nullptr ? 1 : 0);
  if (state == nullptr) return;
  const env::Instant now = parts_.clock->Now();
  int silent = 0;
  for (const Member& member : parts_.members->All()) {
    silent += parts_.members->IsSilent(member.id, now);
  }
  samples.AddGauge("flotilla_pd_members_silent", "PD members that do not respond to the leader",
                   silent);
  if (state->has_regions) DescribeCluster(*state, samples);
}

}  // namespace flotilla::pd
