#include "client/web/sql/routes.h"

#include <fmt/format.h>

#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "client/sql/catalog.h"
#include "client/toolkit/json.h"
#include "client/web/access.h"
#include "client/web/sql/service.h"
#include "client/web/sql/transfer.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/http/origins.h"

namespace flotilla::web {
namespace rqlite {
namespace {

using toolkit::Json;

constexpr size_t kMaxBodyBytes = 8 * kMiB;
static_assert(kMaxBodyBytes <= size_t{2} * Sandbox::kMaxValueBytes,
              "SQLite makes the literal of a blob beyond its limit NULL");
// Each server presents itself as a cluster of one node, because none is special.
constexpr char kNodeId[] = "flotilla";

// Clients of rqlite use fixed paths, but can be given a user name.
std::string DatabaseOf(const Call& call, const SqlOptions& options) {
  if (const auto name = call.Query("db")) return std::string(*name);
  const std::string user = BasicCredentialsOf(call.request()).first;
  return user.starts_with("db.") ? user.substr(3) : options.database;
}

absl::StatusOr<std::vector<Script>> ScriptsOf(Call& call) {
  const http::Message& request = call.request();
  const std::optional<std::string_view> query = call.Query("q");
  if (query.has_value() == (request.method == "POST") || (query && !request.body.empty())) {
    return absl::InvalidArgumentError("a GET has its SQL in the parameter q, a POST in its body");
  }
  std::string text(query.value_or(""));
  if (!query.has_value()) {
    ASSIGN_OR_RETURN(text, DecodeText(call.TakeBody()));
    // Browsers and others call any string text/plain, but no SQL begins with a bracket.
    const std::string_view type = request.Header("content-type").value_or("");
    if (!absl::StartsWithIgnoreCase(ToAbsl(type), "text/plain") ||
        Trimmed(text, " \t\r\n").starts_with('[')) {
      return ParseScripts(text);
    }
  }
  if (query == "") return absl::InvalidArgumentError("the request has no SQL");
  return std::vector{Script{std::move(text)}};
}

absl::Status SubmitStatements(Service& service, Job job) {
  Call& call = *job.call;
  ASSIGN_OR_RETURN(job.request.options, ParseOptions(call.query()));
  if (job.request.options.queue && job.on_write != OnWrite::kRun) {
    return absl::InvalidArgumentError("only /db/execute has the parameter queue");
  }
  ASSIGN_OR_RETURN(job.request.scripts, ScriptsOf(call));
  // With no statements, rqlite's clients wait for their queue.
  if (job.request.scripts.empty() && !(job.request.options.queue && call.Query("wait"))) {
    return absl::InvalidArgumentError(R"(the array has no statements, such as ["SELECT 1"])");
  }
  job.share = std::make_shared<MemoryBudget::Share>(service.scripts());
  RETURN_IF_ERROR(job.share->Resize(BytesOf(job.request.scripts)));
  if (!call.login().MayTryWrites()) job.on_write = OnWrite::kRefuse;
  service.Submit(std::move(job));
  return absl::OkStatus();
}

void ServeStatements(Service& service, const Job& job) {
  const auto submit = [&service, job] {
    const absl::Status status = SubmitStatements(service, job);
    if (!status.ok()) Refuse(*job.call, status);
  };
  // Parsing a large body would delay all connections.
  if (job.call->request().body.size() <= MemoryBudget::kFreeBytes) return submit();
  service.Offload(job.call, submit);
}

absl::Status SendDatabases(Call& call) {
  ASSIGN_OR_RETURN(client::TxnClient* const client, call.keyspace().transactions);
  ASSIGN_OR_RETURN(const std::vector<sql::Listed> databases, sql::ListDatabases(*client));
  Json names = Json::array();
  for (const sql::Listed& database : databases) names.push_back(database.name);
  call.RespondJson(toolkit::DumpJson({{"databases", std::move(names)}}));
  return absl::OkStatus();
}

// Clients connect to this address, so it is the one by which the caller has reached the server.
Json NodeOf(const Call& call, bool has_tls) {
  const http::Site site = http::Site::Requested(call.request());
  const bool needs_brackets = site.host.find(':') != site.host.npos && !site.host.starts_with('[');
  const std::string address = (needs_brackets ? "[" + site.host + "]" : site.host) +
                              (site.port.empty() ? "" : ":" + site.port);
  const bool is_https = has_tls || call.request().Header("x-forwarded-proto") == "https";
  return {{"id", kNodeId},
          {"api_addr", fmt::format("{}://{}", is_https ? "https" : "http", address)},
          {"addr", address},
          {"voter", true},
          {"reachable", true},
          {"leader", true}};
}

void AddStatusRoutes(Router& router, Backend* backend, bool has_tls) {
  using Describe = std::function<Json(const Call&, Json node)>;
  const auto add = [&router, has_tls](const char* path, const Describe& describe) {
    router.Add({.method = "GET",
                .path = path,
                .role = Role::kRead,
                .takes_basic = true,
                .admits_users = true},
               [has_tls, describe](const CallPtr& call) {
                 const absl::Status status =
                     CheckParameters(call->query(), {"pretty", "ver", "nonvoters"});
                 if (!status.ok()) return Refuse(*call, status);
                 Answer(*call, {.body = toolkit::DumpJson(describe(*call, NodeOf(*call, has_tls)),
                                                          call->Query("pretty") ? 4 : -1)});
               });
  };
  add("/status", [backend](const Call&, Json node) -> Json {
    return {{"build", {{"version", kApiVersion}}},
            {"store",
             {{"node_id", kNodeId},
              {"addr", node["addr"]},
              {"leader", {{"node_id", kNodeId}, {"addr", node["addr"]}}},
              {"ready", backend->readiness().ok()},
              {"sqlite3", {{"version", sqlite3_libversion()}}}}}};
  });
  add("/nodes", [](const Call& call, Json node) -> Json {
    if (call.Query("ver") == "2") return {{"nodes", Json::array({std::move(node)})}};
    return {{kNodeId, std::move(node)}};
  });
  router.Add({.method = "GET", .path = "/readyz", .role = Role::kNone},
             [backend](const CallPtr& call) {
               const absl::Status status = CheckParameters(call->query(), {"noleader", "sync"});
               if (!status.ok()) return Refuse(*call, status);
               if (call->Query("noleader")) return Answer(*call, {200, "[+]node ok", "text/plain"});
               if (!backend->readiness().ok()) {
                 return Answer(*call, {503, "[+]node ok\n[+]leader does not exist", "text/plain"});
               }
               const std::string sync = call->Query("sync") ? "\n[+]sync ok" : "";
               Answer(*call, {200, "[+]node ok\n[+]leader ok\n[+]store ok" + sync, "text/plain"});
             });
}

}  // namespace
}  // namespace rqlite

void AddSqlRoutes(Router& router, const Services& services, const SqlOptions& options) {
  using rqlite::OnWrite;
  const auto service = std::make_shared<rqlite::Service>(services, options);
  router.AtStop([service] { service->Stop(); });
  const auto add = [&router](Route route, Handler handler) {
    route.opens_keyspace = true;
    route.takes_basic = true;
    route.admits_users = true;
    route.max_body_bytes = rqlite::kMaxBodyBytes;
    router.Add(std::move(route), std::move(handler));
  };
  const auto statements = [&](OnWrite on_write) -> Handler {
    return [service, options, on_write](const CallPtr& call) {
      rqlite::ServeStatements(*service, {call, rqlite::DatabaseOf(*call, options), {}, on_write});
    };
  };
  add({.method = "POST", .path = "/db/execute", .role = Role::kWrite}, statements(OnWrite::kRun));
  add({.method = "GET", .path = "/db/query", .role = Role::kRead}, statements(OnWrite::kRefuse));
  add({.method = "POST", .path = "/db/query", .role = Role::kRead}, statements(OnWrite::kRefuse));
  add({.method = "POST", .path = "/db/request", .role = Role::kRead},
      statements(OnWrite::kHandOver));

  const auto transfer = [&](decltype(&rqlite::Load) serve) -> Handler {
    return [service, options, serve](const CallPtr& call) {
      const absl::Status status = serve(*service, call, rqlite::DatabaseOf(*call, options));
      if (!status.ok()) rqlite::Refuse(*call, status);
    };
  };
  add({.method = "GET",
       .path = "/db/backup",
       .role = Role::kRead,
       .run_on = RunOn::kTransferWorker,
       .streams_response = true},
      transfer(rqlite::Backup));
  for (const char* path : {"/db/load", "/boot"}) {
    add({.method = "POST",
         .path = path,
         .role = Role::kWrite,
         .run_on = RunOn::kTransferWorker,
         .streams_body = true},
        transfer(rqlite::Load));
  }
  // For the console.
  add({.method = "GET", .path = "/api/databases", .role = Role::kRead, .run_on = RunOn::kWorker},
      [](const CallPtr& call) {
        const absl::Status status = rqlite::SendDatabases(*call);
        if (!status.ok()) call->Fail(status);
      });
  rqlite::AddStatusRoutes(router, services.backend, options.has_tls);
  AddQueryRoute(router, services, options.max_result_bytes);
}

}  // namespace flotilla::web
