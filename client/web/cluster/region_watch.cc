#include "client/web/cluster/region_watch.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/toolkit/region_facts.h"
#include "common/base/bytes.h"

namespace flotilla::web {
namespace {

toolkit::Json PlaceToJson(const KeySpaces::Place& place) {
  return {{"space", place.space}, {"arc", place.arc}, {"key", place.label}};
}

std::string WhyNoRaftState(const absl::Status& status) {
  if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)) {
    return "the store does not answer";
  }
  return std::string(FromAbsl(status.message()));
}

toolkit::Json RaftToJson(const RegionWatch::Report& report) {
  return {{"role", report.role()},
          {"term", report.term()},
          {"vote", report.vote()},
          {"hibernated", report.hibernated()},
          {"truncated", report.truncated_index()},
          {"applied", report.applied_index()},
          {"commit", report.commit_index()},
          {"last", report.last_index()},
          {"proposals", report.pending_proposals()},
          {"reads", report.pending_reads()}};
}

}  // namespace

void RegionWatch::OnRegion(absl::StatusOr<pdpb::Region> region) {
  pd_status_ = region.status();
  if (absl::IsNotFound(pd_status_)) region_.reset();
  if (region.ok()) region_ = *std::move(region);
  std::erase_if(replicas_, [this](const auto& replica) {
    return !region_.has_value() || toolkit::PeerOn(*region_, replica.first) == nullptr;
  });
}

void RegionWatch::OnOperators(absl::StatusOr<steering::v1::GetOperatorsResponse> operators) {
  if (operators.ok()) operators_ = *std::move(operators);
}

void RegionWatch::OnReplica(uint64_t store, absl::StatusOr<Report> report) {
  const auto found = replicas_.find(store);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  replica.is_asked = false;
  replica.rates.clear();
  const absl::StatusOr<Report> before = std::exchange(replica.report, std::move(report));
  if (!before.ok() || !replica.report.ok()) return;
  const Report& after = *replica.report;
  const double seconds = static_cast<double>(after.uptime_ms() - before->uptime_ms()) / 1000;
  // Otherwise the counts began again.
  if (seconds <= 0 || after.peer_id() != before->peer_id()) return;
  for (const auto& [type, count] : after.messages_sent()) {
    const auto old = before->messages_sent().find(type);
    const uint64_t earlier = old == before->messages_sent().end() ? 0 : old->second;
    replica.rates[type] = static_cast<double>(count - std::min(count, earlier)) / seconds;
  }
}

std::vector<uint64_t> RegionWatch::TakeStoresToAsk() {
  std::vector<uint64_t> stores;
  if (!region_.has_value()) return stores;
  for (const metapb::Peer& peer : region_->region().peers()) {
    if (!std::exchange(replicas_[peer.store_id()].is_asked, true))
      stores.push_back(peer.store_id());
  }
  return stores;
}

bool RegionWatch::is_complete() const {
  return std::none_of(replicas_.begin(), replicas_.end(),
                      [](const auto& replica) { return replica.second.is_asked; });
}

const RegionWatch::Report* RegionWatch::FindLeader() const {
  const Report* leader = nullptr;
  for (const auto& [store, replica] : replicas_) {
    if (!replica.report.ok() || replica.report->role() != "leader") continue;
    if (leader == nullptr || replica.report->term() > leader->term()) leader = &*replica.report;
  }
  return leader;
}

toolkit::Json RegionWatch::ReplicaToJson(const metapb::Peer& peer, const Report* leader) const {
  const uint64_t leader_id = leader != nullptr ? leader->peer_id() : region_->leader().id();
  toolkit::Json json{{"peer", peer.id()},
                     {"store", peer.store_id()},
                     {"role", toolkit::RoleName(peer.role())},
                     {"leader", peer.id() == leader_id},
                     {"down", toolkit::IsDown(*region_, peer.id())},
                     {"pending", toolkit::HasPeer(region_->pending_peers(), peer.id())}};
  // The replicas report at different moments, so only the leader's own view gives an exact lag.
  for (const auto& progress :
       (leader != nullptr ? *leader : Report::default_instance()).progress()) {
    if (progress.peer_id() != peer.id() || peer.id() == leader_id) continue;
    json["lag"] = leader->last_index() - std::min(leader->last_index(), progress.match_index());
    json["progress"] = progress.state();
    json["inflight"] = progress.inflight_messages();
  }
  const auto found = replicas_.find(peer.store_id());
  if (found == replicas_.end()) return json;
  const Replica& replica = found->second;
  if (!replica.report.ok()) {
    json["error"] = WhyNoRaftState(replica.report.status());
    return json;
  }
  json["raft"] = RaftToJson(*replica.report);
  toolkit::Json& messages = json["messages"] = toolkit::Json::object();
  for (const auto& [type, count] : replica.report->messages_sent()) {
    messages[type] = {{"total", count}};
    const auto rate = replica.rates.find(type);
    if (rate != replica.rates.end()) messages[type]["rate"] = std::round(rate->second * 10) / 10;
  }
  return json;
}

toolkit::Json RegionWatch::ToJson(const KeySpaces& spaces) const {
  toolkit::Json json{{"missing", absl::IsNotFound(pd_status_)},
                     {"now_ms", operators_.now_ms()},
                     {"operators", toolkit::Json::array()},
                     {"replicas", toolkit::Json::array()}};
  for (const auto* list : {&operators_.running(), &operators_.ended()}) {
    for (const auto& op : *list) json["operators"].push_back(toolkit::OperatorToJson(op));
  }
  if (!region_.has_value()) return json;
  const metapb::Region& meta = region_->region();
  json["start"] = PlaceToJson(spaces.StartOf(meta));
  if (!meta.end_key().empty()) json["end"] = PlaceToJson(spaces.PlaceOf(meta.end_key()));
  json["conf_ver"] = meta.region_epoch().conf_ver();
  json["version"] = meta.region_epoch().version();
  const Report* const leader = FindLeader();
  for (const metapb::Peer& peer : meta.peers()) {
    json["replicas"].push_back(ReplicaToJson(peer, leader));
  }
  return json;
}

}  // namespace flotilla::web
