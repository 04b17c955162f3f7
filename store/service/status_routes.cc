#include "store/service/status_routes.h"

#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/json_writer.h"
#include "common/config/option_set.h"
#include "common/metrics/process.h"
#include "common/rpc/http_server.h"
#include "store/service/region_pages.h"

namespace flotilla::store {
namespace {

using rpc::HttpRequest;
using rpc::HttpResponse;

// A raft worker answers within a round.
constexpr std::chrono::seconds kInspectionPatience{5};

struct Census {
  size_t regions = 0;
  size_t led = 0;
  size_t leaderless = 0;
  uint64_t bytes = 0;
};

Census Count(const RegionIndex& index) {
  Census census;
  for (const RegionViewPtr& view : index.All()) {
    const uint64_t leader = view->peer->leader.load();
    ++census.regions;
    census.led += leader == view->self.id();
    census.leaderless += leader == 0;
    census.bytes += view->peer->approximate_bytes.load();
  }
  return census;
}

class StatusPages {
 public:
  explicit StatusPages(StatusSources sources)
      : sources_(std::move(sources)), figures_(sources_.metrics, [this](metrics::Samples& samples) {
          metrics::DescribeProcess(samples);
          DescribeStore(samples);
        }) {}

  HttpResponse Status() const {
    const Census census = Count(*sources_.index);
    JsonWriter json;
    json.BeginObject().Key("version").String("8.5.0");
    json.Key("release").String(std::string(config::ProductVersion()));
    json.Key("cluster_id").Number(sources_.cluster_id.value());
    json.Key("store_id").Number(sources_.store_id.value());
    json.Key("regions").Number(census.regions).Key("leaders").Number(census.led);
    json.Key("serving").Bool(sources_.serving()).EndObject();
    return {.body = json.text()};
  }
  // As it was started; and what is in use of the options that may have changed since.
  HttpResponse Config() const {
    JsonWriter in_use;
    in_use.BeginObject();
    for (const auto& [name, value] : sources_.live_options()) in_use.Key(name).String(value);
    in_use.EndObject();
    const std::string_view start(sources_.config_json);
    return {.body = absl::StrCat(ToAbsl(start.substr(0, start.rfind('}'))), R"(,"in-use":)",
                                 in_use.text(), "}")};
  }
  HttpResponse Health() const {
    if (sources_.serving()) return {.body = R"({"health":"serving"})"};
    return {.status = 503, .body = R"({"health":"draining"})"};
  }
  // Rolling restarts wait for this between two stores: a region without a leader is unavailable,
  // and a store that has just restarted may not know its regions' leaders yet.
  HttpResponse Ready() const {
    const Census census = Count(*sources_.index);
    const bool ready = sources_.serving() && census.leaderless == 0;
    JsonWriter json;
    json.BeginObject().Key("ready").Bool(ready).Key("serving").Bool(sources_.serving());
    json.Key("regions").Number(census.regions);
    json.Key("regions_without_leader").Number(census.leaderless).EndObject();
    return {.status = ready ? 200 : 503, .body = json.text()};
  }
  HttpResponse RegionMetrics() const {
    metrics::Samples samples;
    DescribeRegions(*sources_.index, samples);
    return {.body = samples.ToText(), .content_type = "text/plain; version=0.0.4"};
  }
  HttpResponse Regions() const { return {.body = RegionsToJson(*sources_.index)}; }
  HttpResponse Region(const HttpRequest& request) const;

 private:
  void DescribeStore(metrics::Samples& samples) const {
    const Census census = Count(*sources_.index);
    samples.AddGauge("flotilla_store_regions", "Regions with a replica on this store",
                     static_cast<double>(census.regions));
    samples.AddGauge("flotilla_store_regions_without_leader", "Regions without a known leader",
                     static_cast<double>(census.leaderless));
    samples.AddGauge("flotilla_store_region_bytes",
                     "Approximate size of all replicas on this store in bytes",
                     static_cast<double>(census.bytes));
  }

  const StatusSources sources_;
  const metrics::Source figures_;
};

HttpResponse Error(int status, std::string_view message) {
  JsonWriter json;
  json.BeginObject().Key("error").String(message).EndObject();
  return {.status = status, .body = json.text()};
}

HttpResponse StatusPages::Region(const HttpRequest& request) const {
  uint64_t id = 0;
  const RegionViewPtr view =
      absl::SimpleAtoi(request.captures.at(0), &id) ? sources_.index->Find(RegionId(id)) : nullptr;
  if (view == nullptr) {
    return Error(404, absl::StrCat("no replica of region ", request.captures.at(0), " is here"));
  }
  // The response may arrive after the request has timed out.
  const auto answer = std::make_shared<std::promise<absl::StatusOr<multiraft::GroupStatus>>>();
  std::future<absl::StatusOr<multiraft::GroupStatus>> status = answer->get_future();
  sources_.host->Inspect(view->region.id(), [answer](absl::StatusOr<multiraft::GroupStatus> found) {
    answer->set_value(std::move(found));
  });
  if (status.wait_for(kInspectionPatience) != std::future_status::ready) {
    return Error(503, "the region's raft worker does not answer");
  }
  const absl::StatusOr<multiraft::GroupStatus> found = status.get();
  if (!found.ok()) return Error(404, found.status().ToString());
  return {.body = RegionToJson(*view, *found, sources_.host->Queues())};
}

}  // namespace

void AddStatusRoutes(rpc::HttpServer& server, StatusSources sources) {
  server.AddMetrics(sources.metrics);
  const auto pages = std::make_shared<const StatusPages>(std::move(sources));
  const auto get = [&server, &pages](const char* path, HttpResponse (StatusPages::*page)() const) {
    server.Get(path, [pages, page](const HttpRequest&) { return ((*pages).*page)(); });
  };
  get("/status", &StatusPages::Status);
  get("/config", &StatusPages::Config);
  get("/health", &StatusPages::Health);
  get("/ready", &StatusPages::Ready);
  get("/metrics/regions", &StatusPages::RegionMetrics);
  get("/debug/regions", &StatusPages::Regions);
  server.Get("/debug/region/([0-9]+)",
             [pages](const HttpRequest& request) { return pages->Region(request); });
  rpc::AddLogLevelRoute(server, "/log-level");
}

}  // namespace flotilla::store
