// The part of cluster_health.h that shows the labels, weights and figures of stores.
#include <spdlog/fmt/fmt.h>

#include <map>
#include <nlohmann/json.hpp>

#include "absl/strings/str_join.h"
#include "client/toolkit/cluster_health.h"

namespace flotilla::toolkit {
namespace {

double DataWeight(const steering::v1::StoreDetail& store) {
  return store.settings().has_region_weight() ? store.settings().region_weight() : 1;
}

double LeaderWeight(const steering::v1::StoreDetail& store) {
  return store.settings().has_leader_weight() ? store.settings().leader_weight() : 1;
}

}  // namespace

std::map<std::string, std::string> LabelsOf(const steering::v1::StoreDetail& store) {
  std::map<std::string, std::string> labels;
  for (const metapb::StoreLabel& label : store.store().labels())
    labels[label.key()] = label.value();
  return labels;
}

std::string StateText(const steering::v1::StoreDetail& store) {
  return store.settings().cordoned() ? store.state() + ", cordoned" : store.state();
}

std::string LabelsText(const steering::v1::StoreDetail& store) {
  return absl::StrJoin(LabelsOf(store), " ", absl::PairFormatter("="));
}

std::string WeightText(const steering::v1::StoreDetail& store) {
  const double data = DataWeight(store);
  const double leaders = LeaderWeight(store);
  return data == leaders ? fmt::format("{:g}", data)
                         : fmt::format("{:g}, leaders {:g}", data, leaders);
}

void AddDetail(Json& json, const steering::v1::StoreDetail& store) {
  json["cordoned"] = store.settings().cordoned();
  json["region_weight"] = DataWeight(store);
  json["leader_weight"] = LeaderWeight(store);
  json["region_bytes"] = store.region_bytes();
  json["region_score"] = store.region_score();
  json["leader_score"] = store.leader_score();
  json["labels"] = LabelsOf(store);
}

Json StoresToJson(const ClusterState& state) {
  Json list = Json::array();
  for (const StoreState& store : state.stores) {
    Json one{{"id", store.store.id()},
             {"address", store.store.address()},
             {"state", StateText(store)},
             {"version", store.store.version()},
             {"release", ReleaseOf(store.store)},
             {"healthy", store.health.ok()},
             {"peers", store.peers},
             {"leaders", store.leaders},
             {"capacity_bytes", store.stats.capacity()},
             {"available_bytes", store.stats.available()},
             {"disk_full", store.IsFull()}};
    if (store.silent_ms >= 0) one["heartbeat_age_ms"] = store.silent_ms;
    AddDetail(one, store.detail);
    list.push_back(std::move(one));
  }
  return list;
}

}  // namespace flotilla::toolkit
