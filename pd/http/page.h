// What the pages of PD's HTTP API share: what a page is given, and how it responds.
#ifndef FLOTILLA_PD_HTTP_PAGE_H_
#define FLOTILLA_PD_HTTP_PAGE_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/json_writer.h"
#include "common/env/clock.h"
#include "common/http/server.h"
#include "common/pdclient/waiter.h"
#include "pd/api/gc_api.h"
#include "pd/api/keyspace_api.h"
#include "pd/api/membership_api.h"
#include "pd/api/operator_api.h"
#include "pd/api/policy_api.h"
#include "pd/api/repair_api.h"
#include "pd/api/request_guard.h"
#include "pd/api/split_api.h"
#include "pd/api/store_steering_api.h"
#include "pd/etcd/resource_group_api.h"
#include "pd/leader/leader_state.h"

namespace flotilla::pd {

// Changes requested over HTTP: the same calls as over gRPC, one after the other and blocking, as
// handlers of HTTP have threads of their own.
//
// Thread-safe.

// The error in a response's header; OK: there is none.
absl::Status HeaderStatus(const pdpb::ResponseHeader& header);

// Options of this member that the reference PD's configuration has as well.
struct MemberOptions {
  env::Duration tick{};
  env::Duration election_timeout{};
  std::string join = {};
  std::string log_file = {};
  std::string ca = {};
  std::string cert = {};
  std::string key = {};
};

struct Admin {
  // All must outlive it.
  struct Parts {
    const env::Clock* clock = nullptr;
    const Members* members = nullptr;
    Membership* membership = nullptr;
    const Leadership* leadership = nullptr;
    MetaStore* store = nullptr;
    // http or https.
    std::string scheme = "http";
    std::string data_dir = {};
    MemberOptions options = {};
  };
  explicit Admin(const Parts& parts);

  // Calls `method` for this cluster and blocks until it is done. The error may be the call's own
  // or that of the response's header.
  template <typename Api, typename Request, typename Response, typename Reply>
  absl::StatusOr<Response> Call(Api& api, void (Api::*method)(const Request&, Response*, Reply),
                                Request request) const {
    request.mutable_header()->set_cluster_id(ClusterId());
    Response response;
    pdclient::StatusWaiter waiter;
    (api.*method)(request, &response, Reply{waiter.callback()});
    absl::Status status = waiter.Wait();
    if (status.ok()) status = HeaderStatus(response.header());
    if (!status.ok()) return status;
    return response;
  }

  MetaReader reader() const { return on.store->reader(); }
  uint64_t ClusterId() const;

  const Parts on;
  const RequestGuard guard;
  StoreSteeringApi stores;
  PolicyApi policies;
  OperatorApi operators;
  SplitApi splits;
  GcApi gc;
  KeyspaceApi keyspaces;
  RepairApi repairs;
  MembershipApi membership;
  SharedKeys shared_keys;
  ResourceGroupApi resource_groups;
};

struct PageCall {
  const http::Request& request;
  const std::shared_ptr<LeaderState>& state;
  // Carries out changes, and reads what is replicated.
  Admin& admin;

  // See Admin::Call. The audit log names the request's sender.
  template <typename Api, typename Request, typename Response, typename Reply>
  absl::StatusOr<Response> Ask(Api& api, void (Api::*method)(const Request&, Response*, Reply),
                               Request message) const {
    message.mutable_header()->set_caller_component(request.caller);
    return admin.Call(api, method, std::move(message));
  }
};

// An error is answered as Outcome does.
using Page = absl::StatusOr<http::Response>;

// A page that only the leader can answer. `path` is a pattern (common/http/router.h) below
// /pd/api/v1.
struct LeaderRoute {
  const char* method;
  const char* path;
  Page (*page)(const PageCall& call);
  // As CheckQuery takes them.
  std::string_view parameters = {};
  // Without it DELETE refuses a body: the client may expect that to narrow the request.
  bool reads_body = false;
};

std::span<const LeaderRoute> RegionRoutes();
std::span<const LeaderRoute> StoreRoutes();
std::span<const LeaderRoute> ScheduleRoutes();
std::span<const LeaderRoute> ConfigRoutes();
std::span<const LeaderRoute> RuleRoutes();
std::span<const LeaderRoute> LabelRoutes();
std::span<const LeaderRoute> ClusterRoutes();
// With whole paths.
std::span<const LeaderRoute> OtherRoutes();

http::Response Answer(const JsonWriter& json);
// An array, with what `write(item, json)` writes of each item.
template <typename Items, typename Write>
http::Response AnswerAll(const Items& items, Write write) {
  JsonWriter json;
  json.BeginArray();
  for (const auto& item : items) write(item, json);
  return Answer(json.EndArray());
}
// A JSON string, as the reference PD responds to changes and errors.
http::Response Say(int status, std::string_view text);
// The outcome of a change: `text`, or the error with the status that fits it.
http::Response Outcome(const absl::Status& status, std::string_view text);
http::Response NotFoundPage();

// Empty: there is none of that name. If it is repeated, the first one.
std::string Parameter(const http::Request& request, const std::string& name);
// Whether a switch is on: ?name, ?name=true or ?name=1. InvalidArgument: it is neither true nor
// false.
absl::StatusOr<bool> SwitchIn(const http::Request& request, const std::string& name);
// InvalidArgument: the query has a parameter that is not in `known`, or has one twice. `known` has
// names separated by spaces; one that ends in "..." may be repeated.
absl::Status CheckQuery(const http::Request& request, std::string_view known);
// All of that name.
std::vector<std::string> Parameters(const http::Request& request, std::string_view name);
// The parameter `index` of the route's pattern, which lets only digits through. 0: no id is so
// large.
uint64_t IdIn(const http::Request& request, size_t index = 0);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_PAGE_H_
