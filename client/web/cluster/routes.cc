#include "client/web/cluster/routes.h"

#include <chrono>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/sdk/backup_jobs.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/encryption_report.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/usage_json.h"
#include "client/toolkit/vitals.h"
#include "client/web/cluster/advice.h"
#include "client/web/cluster/monitor.h"
#include "client/web/cluster/transactions.h"
#include "client/web/cluster/user_view.h"
#include "common/auth/visible.h"
#include "common/base/status_macros.h"
#include "common/env/thread_scheduler.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web {
namespace {

struct RunningMonitor {
  explicit RunningMonitor(const Monitor::Parts& parts) : scheduler(parts.clock), monitor(parts) {
    monitor.AddStages(scheduler);
    scheduler.Start();
  }
  ~RunningMonitor() { Stop(); }

  void Stop() {
    scheduler.Stop();
    monitor.Close();
  }

  env::ThreadScheduler scheduler;
  Monitor monitor;
};

Viewer BeginViewing(const CallPtr& call) {
  call->BeginEvents();
  return {[call](std::string_view event, std::string_view data, std::function<void()> done) {
            call->SendEvent(event, data, [done = std::move(done)](bool) { done(); });
          },
          [call] { return call->is_closed(); }};
}

absl::StatusOr<uint64_t> LocateKey(const Call& call) {
  ASSIGN_OR_RETURN(const std::string key,
                   toolkit::FromText(call.Query("key_hex").value_or(""), toolkit::ByteForm::kHex));
  if (key.empty()) return absl::InvalidArgumentError("key_hex is missing");
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions,
                   RegionsOf(call, call.Query("transactional") == "true"));
  ASSIGN_OR_RETURN(const pdpb::Region region, regions->RegionOf(key));
  return region.region().id();
}

absl::StatusOr<toolkit::Json> ReadLocks(client::TxnClient* client, client::RegionAdmin* regions,
                                        std::string_view keyspace, const env::Clock& clock) {
  static constexpr client::CallOptions kOptions{.timeout = std::chrono::seconds(2)};
  ASSIGN_OR_RETURN(const std::vector<std::string> borders, regions->BordersIn({}));
  const auto scan = [client](const KeyRange& keys, size_t limit, auto done) {
    client->ScanLocksAsync({keys.start, keys.end}, limit, kOptions, std::move(done));
  };
  // A survey may wait seconds for some regions, after which healthy locks would look expired.
  ASSIGN_OR_RETURN(const client::Timestamp now, client->CurrentTimestamp(kOptions));
  toolkit::Json json = LocksToJson(SurveyLocks(borders, scan, clock), now);
  json["keyspace"] = keyspace;
  return json;
}

absl::StatusOr<toolkit::Json> ListLocks(const Call& call, const env::Clock& clock) {
  ASSIGN_OR_RETURN(client::TxnClient* const client, call.keyspace().transactions);
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, call.keyspace().txn_regions);
  return ReadLocks(client, regions, call.keyspace().name, clock);
}

// The page asks only when its user does, so no client is kept for this.
absl::StatusOr<toolkit::Json> ListPlainLocks(const Backend& backend, const env::Clock& clock) {
  RETURN_IF_ERROR(backend.readiness());
  const std::unique_ptr<client::Session> session = backend.OpenPlainKeys();
  ASSIGN_OR_RETURN(client::TxnClient* const client, session->transactions());
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, session->txn_regions());
  return ReadLocks(client, regions, "", clock);
}

absl::StatusOr<toolkit::Json> DescribeGc(Backend& backend) {
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(const gc::v1::GetStatusResponse status, admin->gc().Status());
  if (status.unresolved().empty()) return GcToJson(status, {});
  const bool has_keyspaces = backend.options().api_version == client::ApiVersion::kV2;
  // A few boundaries show how a cluster without keyspaces encodes them.
  ASSIGN_OR_RETURN(const auto regions, admin->Regions({}, /*limit=*/8));
  ASSIGN_OR_RETURN(const KeySpaces spaces, toolkit::LoadKeySpaces(*admin, has_keyspaces, regions));
  return GcToJson(status, spaces);
}

absl::StatusOr<toolkit::Json> DescribeBackups(Backend& backend) {
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse status, client::GetBackupJobs(admin->pd()));
  return toolkit::JobsToJson(status);
}

absl::StatusOr<toolkit::Json> DescribeUsage(const Backend& backend, const Login& login) {
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(usage::v1::GetUsageResponse usage, admin->Usage());
  auth::KeepVisible(usage, *login.caller);
  return toolkit::UsageToJson(usage);
}

// It does not measure, so that a server that hangs keeps a worker for a second at most.
absl::StatusOr<toolkit::Json> DescribeEncryption(Backend& backend) {
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(const toolkit::ClusterState state, toolkit::LoadServersAndBackups(*admin));
  return toolkit::EncryptionToJson(
      toolkit::GetEncryption(backend.probe(), state, /*measures=*/false), state);
}

absl::StatusOr<toolkit::Json> DescribeServers(Backend& backend) {
  ASSIGN_OR_RETURN(client::Admin* const admin, backend.admin());
  ASSIGN_OR_RETURN(const auto state, toolkit::LoadServers(*admin));
  std::vector<toolkit::ServerVitals> servers = toolkit::ListServers(state);
  toolkit::LoadVitals(backend.probe(), servers);
  return toolkit::Json{{"servers", toolkit::VitalsToJson(servers)}};
}

void Respond(Call& call, absl::StatusOr<toolkit::Json> json) {
  if (!json.ok()) return call.Fail(json.status());
  call.RespondJson(toolkit::DumpJson(*std::move(json)));
}

pdclient::Callback<std::string> RespondWithJson(const CallPtr& call) {
  return [call](absl::StatusOr<std::string> json) {
    if (!json.ok()) return call->Fail(json.status());
    call->RespondJson(*std::move(json));
  };
}

// These wait for PD or for other servers.
void AddReportRoutes(Router& router, Backend* backend, const env::Clock* clock) {
  const auto add = [&router](const char* path,
                             std::function<absl::StatusOr<toolkit::Json>()> report) {
    router.Add({.method = "GET", .path = path, .role = Role::kRead, .run_on = RunOn::kWorker},
               [report = std::move(report)](const CallPtr& call) { Respond(*call, report()); });
  };
  add("/api/plain-locks", [=] { return ListPlainLocks(*backend, *clock); });
  add("/api/gc", [=] { return DescribeGc(*backend); });
  add("/api/backups", [=] { return DescribeBackups(*backend); });
  add("/api/encryption", [=] { return DescribeEncryption(*backend); });
  add("/api/servers", [=] { return DescribeServers(*backend); });
  const auto add_for_users = [&router, backend](const char* path, auto report) {
    router.Add({.method = "GET",
                .path = path,
                .role = Role::kRead,
                .run_on = RunOn::kWorker,
                .admits_users = true},
               [backend, report](const CallPtr& call) {
                 Respond(*call, report(*backend, call->login()));
               });
  };
  add_for_users("/api/usage", &DescribeUsage);
  add_for_users("/api/users", &DescribeUsers);
}

void SendSamples(Monitor& monitor, const CallPtr& call) {
  uint64_t store = 0;
  if (!absl::SimpleAtoi(call->Parameter("id"), &store)) {
    return call->Fail(absl::InvalidArgumentError("the id of a store is a number"));
  }
  monitor.GetSamples(store, RespondWithJson(call));
}

}  // namespace

absl::StatusOr<RegionId> RegionIdOf(const Call& call) {
  uint64_t id = 0;
  if (absl::SimpleAtoi(call.Parameter("id"), &id) && id > 0) return RegionId(id);
  return absl::InvalidArgumentError("the id of a region is a number from 1 on");
}

absl::StatusOr<client::RegionAdmin*> RegionsOf(const Call& call, bool transactional) {
  if (transactional) return call.keyspace().txn_regions;
  return call.keyspace().regions;
}

void AddClusterRoutes(Router& router, const Services& services, const std::string& local_cluster) {
  Backend* const backend = services.backend;
  const auto running = std::make_shared<RunningMonitor>(
      Monitor::Parts{.admin = [backend] { return backend->admin(); },
                     .probe = &backend->probe(),
                     .clock = services.clock,
                     .metrics = services.metrics,
                     .has_keyspaces = backend->options().api_version == client::ApiVersion::kV2,
                     .deployment = {ProgramFor(backend->options().pd_addresses), local_cluster}});
  router.AtStop([running] { running->Stop(); });

  router.Add(
      {.method = "GET", .path = "/api/events", .role = Role::kRead, .streams_response = true},
      [running](const CallPtr& call) { running->monitor.Watch(BeginViewing(call)); });
  router.Add({.method = "GET",
              .path = "/api/regions/{id}/events",
              .role = Role::kRead,
              .streams_response = true},
             [running](const CallPtr& call) {
               const absl::StatusOr<RegionId> id = RegionIdOf(*call);
               if (!id.ok()) return call->Fail(id.status());
               running->monitor.WatchRegion(*id, BeginViewing(call));
             });
  router.Add({.method = "GET",
              .path = "/api/locate",
              .role = Role::kRead,
              .run_on = RunOn::kWorker,
              .opens_keyspace = true},
             [](const CallPtr& call) {
               const absl::StatusOr<uint64_t> region = LocateKey(*call);
               if (!region.ok()) return call->Fail(region.status());
               call->RespondJson(toolkit::DumpJson({{"region", *region}}));
             });
  router.Add({.method = "GET", .path = "/api/stores/{id}/samples", .role = Role::kRead},
             [running](const CallPtr& call) { SendSamples(running->monitor, call); });
  router.Add(
      {.method = "GET",
       .path = "/api/locks",
       .role = Role::kRead,
       .run_on = RunOn::kWorker,
       .opens_keyspace = true},
      [clock = services.clock](const CallPtr& call) { Respond(*call, ListLocks(*call, *clock)); });
  router.Add(
      {.method = "GET", .path = "/api/heat", .role = Role::kRead},
      [running](const CallPtr& call) { running->monitor.GetHeatMap(RespondWithJson(call)); });
  AddReportRoutes(router, backend, services.clock);
  AddChangeRoutes(router, backend, [running] { running->monitor.Refresh(); });
}

}  // namespace flotilla::web
