#include "client/web/data/routes.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/web/data/handlers.h"

namespace flotilla::web {
namespace {

using data::Space;
using DataHandler = absl::Status (*)(const data::Request&);

// Above the stores' default limit, which is then reported by name.
constexpr size_t kMostPutBytes = 16 << 20;
// Below that limit, so that stores do not refuse one write of a batch after accepting others.
constexpr size_t kMostBatchBytes = 4 << 20;
constexpr size_t kMostHeldValueBytes = 256 << 20;

// Headers that change what a write means must not be ignored.
std::optional<ApiError> RefusalOfHeaders(const rpc::HttpMessage& request) {
  const bool is_post = request.method == "POST";
  if (!is_post && request.method != "PUT") return std::nullopt;
  if (request.Header("content-range")) {
    return ToApiError(400, "Content-Range is not supported; send the whole body");
  }
  if (is_post && (request.Header("if-match") || request.Header("if-none-match"))) {
    return ToApiError(400,
                      "If-Match and If-None-Match apply to one key; a transaction takes "
                      "\"conditions\"");
  }
  return std::nullopt;
}

void ServeData(const CallPtr& call, Space space, DataHandler handler, data::JsonThread* json_thread,
               data::ValueBudget* values) {
  const Keyspace& keyspace = call->keyspace();
  if (const auto refusal = RefusalOfHeaders(call->request())) return call->Fail(*refusal);
  if (space == Space::kTxn && !keyspace.transactions.ok()) {
    return call->Fail(keyspace.transactions.status());
  }
  const size_t prefix_bytes = keyspace.regions->codec().ToRequestKey("").size();
  const absl::Status status =
      handler({call, {space, client::kMaxKeyBytes - prefix_bytes}, json_thread, values});
  if (!status.ok()) call->Fail(status);
}

}  // namespace

void AddDataRoutes(Router& router, const Services& services) {
  const auto json_thread = std::make_shared<data::JsonThread>(services.clock, services.metrics);
  const auto values = std::make_shared<data::ValueBudget>(kMostHeldValueBytes, services.metrics);
  router.AtStop([json_thread] { json_thread->Stop(); });
  for (const Space space : {Space::kRaw, Space::kTxn}) {
    const auto add = [&](Route route, DataHandler handler) {
      route.opens_keyspace = true;
      router.Add(std::move(route), [space, handler, json_thread, values](const CallPtr& call) {
        ServeData(call, space, handler, json_thread.get(), values.get());
      });
    };
    const std::string keys = space == Space::kRaw ? "/raw" : "/txn";
    const std::string key = keys + "/{key...}";
    add({.method = "GET", .path = keys, .role = Role::kRead}, data::ScanKeys);
    // The handler requires kWrite of a batch that writes.
    add({.method = "POST", .path = keys, .role = Role::kRead, .max_body_bytes = kMostBatchBytes},
        data::PostBatch);
    add({.method = "GET", .path = key, .role = Role::kRead}, data::GetKey);
    add({.method = "PUT", .path = key, .role = Role::kWrite, .max_body_bytes = kMostPutBytes},
        data::PutKey);
    add({.method = "DELETE", .path = key, .role = Role::kWrite}, data::DeleteKey);
    add({.method = "GET",
         .path = "/export" + keys,
         .role = Role::kRead,
         .run_on = RunOn::kTransferWorker,
         .streams_response = true},
        data::ExportRecords);
    add({.method = "POST",
         .path = "/import" + keys,
         .role = Role::kWrite,
         .run_on = RunOn::kTransferWorker,
         .streams_body = true},
        data::ImportRecords);
  }
}

}  // namespace flotilla::web
