#include "client/web/data/routes.h"

#include <memory>
#include <string>
#include <utility>

#include "client/web/data/handlers.h"

namespace flotilla::web {
namespace {

using data::Space;
using DataHandler = absl::Status (*)(const data::Request&);

// Above the stores' default limit, which is then reported by name.
constexpr size_t kMaxPutBytes = 16 << 20;
// Below that limit, so that stores do not refuse one write of a batch after accepting others.
constexpr size_t kMaxBatchBytes = 4 << 20;
constexpr size_t kMaxHeldValueBytes = 256 << 20;

// What all requests for data share.
struct DataResources {
  explicit DataResources(const Services& services)
      : json_thread(services.metrics),
        values(std::make_shared<MemoryBudget>(
            kMaxHeldValueBytes, "values",
            &services.metrics->AddGauge(
                "flotilla_web_batch_value_bytes",
                "Values that batches, transactions and scans have read and still hold"))),
        lines(std::make_shared<MemoryBudget>(
            data::kMaxImportLineBytes, "long lines",
            &services.metrics->AddGauge("flotilla_web_import_line_bytes",
                                        "Bytes reserved for long lines of imports"))),
        figures(services.metrics, [this](metrics::Samples& samples) {
          samples.AddGauge("flotilla_web_feed_bytes",
                           "Events that feeds hold to put them in order, or for slow clients",
                           static_cast<double>(feed_bytes->load()));
        }) {}

  data::JsonThread json_thread;
  const std::shared_ptr<MemoryBudget> values;
  const std::shared_ptr<MemoryBudget> lines;
  const std::shared_ptr<std::atomic<size_t>> feed_bytes = std::make_shared<std::atomic<size_t>>(0);
  const metrics::Source figures;
};

void ServeData(const CallPtr& call, Space space, DataHandler handler, DataResources& resources) {
  const Keyspace& keyspace = call->keyspace();
  const http::Message& request = call->request();
  // Its author may mean it as a condition, or as a list of keys.
  if (request.method != "PUT" && request.method != "POST" && !request.body.empty()) {
    return call->Fail(absl::InvalidArgumentError(
        request.method + " takes no body; to send keys or conditions, POST a batch"));
  }
  if (space == Space::kTxn && !keyspace.transactions.ok()) {
    return call->Fail(keyspace.transactions.status());
  }
  const size_t prefix_bytes = keyspace.regions->codec().ToRequestKey("").size();
  const absl::Status status = handler({call,
                                       {space, client::kMaxKeyBytes - prefix_bytes},
                                       &resources.json_thread,
                                       resources.values.get(),
                                       resources.lines.get(),
                                       resources.feed_bytes});
  if (!status.ok()) call->Fail(status);
}

}  // namespace

void AddDataRoutes(Router& router, const Services& services) {
  const auto resources = std::make_shared<DataResources>(services);
  router.AtStop([resources] { resources->json_thread.Stop(); });
  for (const Space space : {Space::kRaw, Space::kTxn}) {
    const auto add = [&](Route route, DataHandler handler) {
      route.opens_keyspace = true;
      route.admits_users = true;
      route.takes_preconditions = route.path.ends_with("{key...}");
      router.Add(std::move(route), [space, handler, resources](const CallPtr& call) {
        ServeData(call, space, handler, *resources);
      });
    };
    const std::string keys = space == Space::kRaw ? "/raw" : "/txn";
    const std::string key = keys + "/{key...}";
    add({.method = "GET", .path = keys, .role = Role::kRead}, data::ScanKeys);
    // The handler requires kWrite of a batch that writes.
    add({.method = "POST", .path = keys, .role = Role::kRead, .max_body_bytes = kMaxBatchBytes},
        data::PostBatch);
    add({.method = "GET", .path = key, .role = Role::kRead}, data::GetKey);
    add({.method = "PUT", .path = key, .role = Role::kWrite, .max_body_bytes = kMaxPutBytes},
        data::PutKey);
    add({.method = "DELETE", .path = key, .role = Role::kWrite}, data::DeleteKey);
    add({.method = "GET", .path = "/watch" + keys, .role = Role::kRead, .streams_response = true},
        data::WatchKeys);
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
