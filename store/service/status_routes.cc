#include "store/service/status_routes.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/json_writer.h"
#include "common/base/log.h"
#include "common/config/option_set.h"
#include "common/http/server.h"
#include "common/json/parse_json.h"
#include "common/metrics/process.h"
#include "store/service/inspection_api.h"

namespace flotilla::store {
namespace {

bool Leads(const RegionView& view) { return view.peer->leader.load() == view.self.id(); }

// The members of an object that is begun.
void WriteRegion(const RegionView& view, JsonWriter& json) {
  const metapb::Region& meta = view.region.meta();
  json.Key("id").Number(meta.id());
  json.Key("start_key").String(absl::BytesToHexString(meta.start_key()));
  json.Key("end_key").String(absl::BytesToHexString(meta.end_key()));
  json.Key("conf_ver").Number(meta.region_epoch().conf_ver());
  json.Key("version").Number(meta.region_epoch().version());
  json.Key("peers").BeginArray();
  for (const metapb::Peer& peer : meta.peers()) {
    json.BeginObject().Key("id").Number(peer.id()).Key("store_id").Number(peer.store_id());
    json.Key("role").String(metapb::PeerRole_Name(peer.role())).EndObject();
  }
  json.EndArray();
  const PublishedPeer& peer = *view.peer;
  json.Key("peer_id").Number(view.self.id());
  json.Key("leader_peer_id").Number(peer.leader.load()).Key("term").Number(peer.term.load());
  json.Key("approximate_bytes").Number(peer.approximate_bytes.load());
  json.Key("approximate_keys").Number(peer.approximate_keys.load());
}

void WriteProgress(const std::map<PeerId, raft::PeerProgress>& progress, JsonWriter& json) {
  json.BeginArray();
  for (const auto& [id, peer] : progress) {
    json.BeginObject().Key("peer_id").Number(id.value());
    json.Key("state").String(NameOf(peer.state)).Key("match").Number(peer.match.value());
    json.Key("next").Number(peer.next.value()).Key("learner").Bool(peer.is_learner);
    json.Key("recently_active").Bool(peer.recently_active);
    json.Key("inflight_messages").Number(peer.inflight_messages);
    json.Key("pending_snapshot").Number(peer.pending_snapshot.value()).EndObject();
  }
  json.EndArray();
}

void WriteRaft(const multiraft::GroupStatus& status, JsonWriter& json) {
  const raft::NodeStatus& node = status.node;
  json.BeginObject().Key("role").String(NameOf(node.soft_state.role));
  json.Key("term").Number(node.hard_state.term.value());
  json.Key("vote").Number(node.hard_state.vote.value());
  json.Key("leader").Number(node.soft_state.leader.value());
  json.Key("lead_transferee").Number(node.lead_transferee.value());
  json.Key("truncated_index").Number(status.log_truncated.index.value());
  json.Key("applied_index").Number(node.applied.value());
  json.Key("committed_index").Number(node.hard_state.commit.value());
  json.Key("last_index").Number(node.last_index.value());
  json.Key("progress");
  WriteProgress(node.progress, json);
  json.EndObject();
}

uint64_t UseOf(const RegionView& view) {
  const PeerTraffic& traffic = view.peer->traffic;
  return traffic.keys_written.load() + traffic.AllKeysRead();
}

void DescribeReplica(const RegionView& view, metrics::Samples& samples) {
  const PublishedPeer& peer = *view.peer;
  const PeerTraffic& traffic = peer.traffic;
  const metrics::Labels labels = {{"region", std::to_string(view.region.id().value())}};
  const auto gauge = [&](const char* name, const char* help, uint64_t value) {
    samples.AddGauge(name, help, static_cast<double>(value), labels);
  };
  const auto counter = [&](const char* name, const char* help, uint64_t value) {
    samples.AddCounter(name, help, static_cast<double>(value), labels);
  };
  gauge("flotilla_region_leader", "1 if this store leads the region, else 0", Leads(view) ? 1 : 0);
  gauge("flotilla_region_term", "Raft term of the region", peer.term.load());
  gauge("flotilla_region_committed_index", "Commit index of the region's Raft log",
        peer.log.committed.load());
  gauge("flotilla_region_applied_index", "Applied index of the region's Raft log",
        peer.log.applied.load());
  counter("flotilla_region_read_keys_total", "Keys read from the region on this store",
          traffic.AllKeysRead());
  counter("flotilla_region_read_bytes_total", "Bytes read from the region on this store",
          traffic.bytes_read.load());
  if (!Leads(view)) return;
  gauge("flotilla_region_bytes", "Approximate size of the region in bytes",
        peer.approximate_bytes.load());
  gauge("flotilla_region_keys", "Approximate number of keys in the region",
        peer.approximate_keys.load());
  counter("flotilla_region_written_keys_total", "Keys written to the region",
          traffic.keys_written.load());
  counter("flotilla_region_written_bytes_total", "Bytes written to the region",
          traffic.bytes_written.load());
}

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

  http::Response Status() const {
    const Census census = Count(*sources_.index);
    JsonWriter json;
    json.BeginObject().Key("version").String("8.5.0");
    json.Key("release").String(std::string(config::ProductVersion()));
    json.AddUint64("cluster_id", sources_.cluster_id.value());
    json.Key("store_id").Number(sources_.store_id.value());
    json.Key("regions").Number(census.regions).Key("leaders").Number(census.led);
    json.Key("serving").Bool(sources_.serving()).EndObject();
    return {.body = json.text()};
  }
  http::Response Config() const { return {.body = sources_.config_json()}; }
  http::Response Health() const {
    if (sources_.serving()) return {.body = R"({"health":"serving"})"};
    return {.status = 503, .body = R"({"health":"draining"})"};
  }
  // Rolling restarts wait for this before they stop the next store, after which this one's replicas
  // are needed for a majority.
  http::Response Ready() const {
    const Census census = Count(*sources_.index);
    const bool ready = sources_.serving() && census.leaderless == 0 && sources_.has_caught_up();
    JsonWriter json;
    json.BeginObject().Key("ready").Bool(ready).Key("serving").Bool(sources_.serving());
    json.Key("regions").Number(census.regions);
    json.Key("caught_up").Bool(sources_.has_caught_up());
    json.Key("regions_behind").Number(sources_.lagging_regions());
    json.Key("regions_without_leader").Number(census.leaderless).EndObject();
    return {.status = ready ? 200 : 503, .body = json.text()};
  }
  http::Response RegionMetrics() const {
    metrics::Samples samples;
    DescribeRegions(*sources_.index, samples);
    return {.body = samples.ToText(), .content_type = "text/plain; version=0.0.4"};
  }
  http::Response Regions() const { return {.body = RegionsToJson(*sources_.index)}; }
  http::Response Region(const http::Request& request) const;
  // TiDB's SET CONFIG sends {"NAME": VALUE}.
  http::Response SetConfig(const http::Request& request) const;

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

http::Response Error(int status, std::string_view message) {
  JsonWriter json;
  json.BeginObject().Key("error").String(message).EndObject();
  return {.status = status, .body = json.text()};
}

http::Response StatusPages::SetConfig(const http::Request& request) const {
  const Json body = ParseJson(request.body, JsonDetail::kMembers).value_or(Json());
  const auto is_scalar = [](const Json& value) { return value.is_primitive(); };
  if (!body.is_object() || body.empty() || !std::all_of(body.begin(), body.end(), is_scalar)) {
    return Error(400, R"(the body must name options and values, such as {"log.level":"debug"})");
  }
  std::map<std::string, std::string> texts;
  for (auto member = body.begin(); member != body.end(); ++member) {
    texts[member.key()] = member->is_string() ? member->get<std::string>() : member->dump();
  }
  if (const absl::Status status = sources_.set_options(texts); !status.ok()) {
    return Error(absl::IsFailedPrecondition(status) ? 409 : 400, FromAbsl(status.message()));
  }
  LOG_WARN("store {}: options set over HTTP by {}", sources_.store_id, request.caller);
  return Config();
}

http::Response StatusPages::Region(const http::Request& request) const {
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

std::string RegionsToJson(const RegionIndex& index) {
  std::string text = "[";
  for (const RegionViewPtr& view : index.All()) {
    JsonWriter json;
    json.BeginObject();
    WriteRegion(*view, json);
    json.EndObject();
    absl::StrAppend(&text, text.size() == 1 ? "" : ",\n", json.text());
  }
  return text + "]";
}

std::string RegionToJson(const RegionView& view, const multiraft::GroupStatus& status,
                         const multiraft::QueueLengths& queues) {
  const PeerTraffic& traffic = view.peer->traffic;
  JsonWriter json;
  json.BeginObject();
  WriteRegion(view, json);
  json.Key("raft");
  WriteRaft(status, json);
  json.Key("queues").BeginObject();
  json.Key("pending_proposals").Number(status.pending_proposals);
  json.Key("pending_reads").Number(status.pending_reads);
  json.Key("store_inbox_messages").Number(queues.inbox_messages);
  json.Key("store_log_bytes").Number(queues.log_bytes);
  json.Key("store_apply_bytes").Number(queues.apply_bytes).EndObject();
  json.Key("traffic").BeginObject();
  json.Key("written_bytes").Number(traffic.bytes_written.load());
  json.Key("written_keys").Number(traffic.keys_written.load());
  json.Key("read_bytes").Number(traffic.bytes_read.load());
  json.Key("read_keys").Number(traffic.AllKeysRead()).EndObject();
  json.EndObject();
  return json.text();
}

void DescribeRegions(const RegionIndex& index, metrics::Samples& samples) {
  std::vector<RegionViewPtr> views = index.All();
  const size_t all = views.size();
  if (all > kMaxMeasuredReplicas) {
    // Counted since the start, so that it is about the same ones every time.
    std::vector<std::pair<uint64_t, RegionViewPtr>> by_use;
    by_use.reserve(all);
    for (const RegionViewPtr& view : views) by_use.emplace_back(UseOf(*view), view);
    const auto end = by_use.begin() + kMaxMeasuredReplicas;
    std::nth_element(by_use.begin(), end, by_use.end(),
                     [](const auto& a, const auto& b) { return a.first > b.first; });
    views.clear();
    for (auto it = by_use.begin(); it != end; ++it) views.push_back(std::move(it->second));
  }
  samples.AddGauge("flotilla_region_replicas_left_out",
                   "Replicas on this store without their own flotilla_region_* metrics",
                   static_cast<double>(all - views.size()));
  for (const RegionViewPtr& view : views) DescribeReplica(*view, samples);
}

void AddStatusRoutes(http::Server& server, StatusSources sources) {
  server.AddMetrics(sources.metrics);
  const auto pages = std::make_shared<const StatusPages>(std::move(sources));
  const auto get = [&server, &pages](const char* path,
                                     http::Response (StatusPages::*page)() const) {
    server.Get(path, [pages, page](const http::Request&) { return ((*pages).*page)(); });
  };
  get("/status", &StatusPages::Status);
  get("/config", &StatusPages::Config);
  get("/health", &StatusPages::Health);
  get("/ready", &StatusPages::Ready);
  get("/metrics/regions", &StatusPages::RegionMetrics);
  get("/debug/regions", &StatusPages::Regions);
  server.Get("/debug/region/{id:0-9}",
             [pages](const http::Request& request) { return pages->Region(request); });
  server.Add("POST", "/config",
             [pages](const http::Request& request) { return pages->SetConfig(request); });
  http::AddLogLevelRoute(server, "/log-level");
}

}  // namespace flotilla::store
