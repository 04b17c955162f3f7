// The cluster as a whole: figures, hot regions, safe points, keyspaces and members.
#include <algorithm>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "pd/gc/gc_rules.h"
#include "pd/http/forms.h"
#include "pd/http/json_body.h"
#include "pd/http/page.h"
#include "pd/http/region_checks.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

using rpc::HttpResponse;

Page ClusterInfo(const PageCall& call) {
  JsonWriter json;
  json.BeginObject().Key("id").Number(call.state->cluster_id.value());
  json.Key("max_peer_count").Number(call.state->directives.Get()->config.replica.max_replicas);
  json.EndObject();
  return Answer(json);
}

Page ClusterStatus(const PageCall& call) {
  const meta::v1::ClusterMeta cluster = MustRead(call.admin.reader().Cluster());
  JsonWriter json;
  json.BeginObject().Key("raft_bootstrap_time").String(TimeText(cluster.created_at_ms()));
  json.Key("is_initialized").Bool(cluster.bootstrapped());
  json.Key("replication_status").String("").EndObject();
  return Answer(json);
}

// Of the stores' leaders and replicas, with sizes in MiB.
struct RegionFigures {
  uint64_t leaders = 0, leader_size = 0, leader_keys = 0;
  uint64_t peers = 0, peer_size = 0, peer_keys = 0;
};

void WriteByStore(const char* name, const std::map<uint64_t, RegionFigures>& stores,
                  uint64_t RegionFigures::*figure, JsonWriter& json) {
  json.Key(name).BeginObject();
  for (const auto& [store, figures] : stores) {
    json.Key(absl::StrCat(store)).Number(figures.*figure);
  }
  json.EndObject();
}

// ?start_key=&end_key=; with &count the number of regions alone.
Page RegionStats(const PageCall& call) {
  const KeyRange range{Parameter(call.request, "start_key"), Parameter(call.request, "end_key")};
  const std::vector<RegionPtr> regions = call.state->cluster.ScanRegions(range, 0);
  std::map<uint64_t, RegionFigures> stores;
  uint64_t size = 0, keys = 0, empty = 0;
  for (const RegionPtr& region : regions) {
    const uint64_t region_size = region->approximate_bytes / kMiB;
    size += region_size;
    keys += region->approximate_keys;
    empty += region->approximate_bytes <= kMiB;
    for (const metapb::Peer& peer : region->meta.peers()) {
      RegionFigures& on_store = stores[peer.store_id()];
      ++on_store.peers;
      on_store.peer_size += region_size;
      on_store.peer_keys += region->approximate_keys;
      if (peer.id() != region->leader.id()) continue;
      ++on_store.leaders;
      on_store.leader_size += region_size;
      on_store.leader_keys += region->approximate_keys;
    }
  }
  if (call.request.query.contains("count")) stores.clear();
  JsonWriter json;
  json.BeginObject().Key("count").Number(regions.size()).Key("empty_count").Number(empty);
  json.Key("storage_size").Number(size).Key("user_storage_size").Number(size);
  json.Key("storage_keys").Number(keys);
  WriteByStore("store_leader_count", stores, &RegionFigures::leaders, json);
  WriteByStore("store_peer_count", stores, &RegionFigures::peers, json);
  WriteByStore("store_leader_size", stores, &RegionFigures::leader_size, json);
  WriteByStore("store_leader_keys", stores, &RegionFigures::leader_keys, json);
  WriteByStore("store_peer_size", stores, &RegionFigures::peer_size, json);
  WriteByStore("store_peer_keys", stores, &RegionFigures::peer_keys, json);
  json.EndObject();
  return Answer(json);
}

// Resolved timestamps are not collected: 0, as before the first report.
Page MinResolvedTs(const PageCall& call) {
  const std::string scope = Parameter(call.request, "scope");
  JsonWriter json;
  json.BeginObject().Key("is_real_time").Bool(true).Key("min_resolved_ts").Number(0);
  json.Key("persist_interval").String("1s").Key("stores_min_resolved_ts");
  if (scope.empty()) {
    json.Null();
  } else {
    const std::vector<std::string> wanted = absl::StrSplit(scope, ',');
    json.BeginObject();
    for (const StoreInfo& store : call.state->cluster.Stores()) {
      const std::string id = absl::StrCat(store.meta.id());
      const bool is_wanted =
          scope == "cluster" || std::find(wanted.begin(), wanted.end(), id) != wanted.end();
      if (is_wanted && !store.IsTombstone()) json.Key(id).Number(0);
    }
    json.EndObject();
  }
  json.EndObject();
  return Answer(json);
}

// ---- Garbage collection ------------------------------------------------------------------------

Page SafePoints(const PageCall& call) {
  const int64_t now_ms = call.admin.on.clock->WallMillis();
  const std::vector<meta::v1::GcBarrier> barriers = MustRead(call.admin.reader().Barriers());
  JsonWriter json;
  json.BeginObject().Key("service_gc_safe_points").BeginArray();
  for (const meta::v1::GcBarrier& barrier : barriers) {
    if (IsBarrierExpired(barrier, now_ms)) continue;
    const bool never = barrier.expires_at_ms() == 0;
    json.BeginObject().Key("service_id").String(barrier.barrier_id()).Key("expired_at");
    json.Signed(never ? std::numeric_limits<int64_t>::max() : barrier.expires_at_ms() / 1000);
    json.Key("safe_point").Number(barrier.barrier_ts()).EndObject();
  }
  json.EndArray();
  if (const meta::v1::GcBarrier* lowest = LowestBarrier(barriers, now_ms)) {
    json.Key("min_service_gc_safe_point").Number(lowest->barrier_ts());
  }
  json.Key("gc_safe_point").Number(MustRead(call.admin.reader().Gc()).gc_safe_point());
  json.EndObject();
  return Answer(json);
}

Page DeleteSafePoint(const PageCall& call) {
  pdpb::DeleteGCBarrierRequest request;
  request.set_barrier_id(call.request.captures.at(0));
  const auto response = call.Ask(call.admin.gc, &GcApi::DeleteGCBarrier, std::move(request));
  return Outcome(response.status(), "Delete service GC safepoint successfully.");
}

// ---- Hot regions -------------------------------------------------------------------------------

struct HotRegion {
  RegionPtr region;
  double bytes = 0;
  double keys = 0;
  int degree = 0;
};

void WriteHotRegion(const HotRegion& hot, const metapb::Peer& peer, JsonWriter& json) {
  json.BeginObject().Key("store_id").Number(peer.store_id()).Key("stores").BeginArray();
  for (const metapb::Peer& one : hot.region->meta.peers()) json.Number(one.store_id());
  json.EndArray().Key("is_leader").Bool(peer.id() == hot.region->leader.id());
  json.Key("is_learner").Bool(peer.role() == metapb::Learner);
  json.Key("region_id").Number(hot.region->meta.id()).Key("hot_degree").Signed(hot.degree);
  json.Key("flow_bytes").Real(hot.bytes).Key("flow_keys").Real(hot.keys);
  json.Key("flow_query").Number(0).Key("anti_count").Number(0).EndObject();
}

// For each store the hot regions that have a peer there, or their leader.
void WriteHotStores(const std::vector<StoreId>& stores, const std::vector<HotRegion>& regions,
                    bool leaders_only, JsonWriter& json) {
  json.BeginObject();
  for (const StoreId store : stores) {
    JsonWriter list;
    double bytes = 0, keys = 0;
    uint64_t count = 0;
    list.BeginArray();
    for (const HotRegion& hot : regions) {
      const metapb::Peer* const peer = hot.region->PeerOn(store);
      if (peer == nullptr || (leaders_only && peer->id() != hot.region->leader.id())) continue;
      WriteHotRegion(hot, *peer, list);
      bytes += hot.bytes;
      keys += hot.keys;
      ++count;
    }
    list.EndArray();
    json.Key(absl::StrCat(store.value())).BeginObject();
    json.Key("store_bytes").Real(bytes).Key("store_keys").Real(keys).Key("store_query").Number(0);
    json.Key("total_flow_bytes").Real(bytes).Key("total_flow_keys").Real(keys);
    json.Key("total_flow_query").Number(0).Key("regions_count").Number(count);
    json.Key("statistics").Json(list.text()).EndObject();
  }
  json.EndObject();
}

template <uint64_t RegionInfo::*bytes, uint64_t RegionInfo::*keys>
Page HotRegions(const PageCall& call) {
  std::vector<StoreId> stores;
  std::vector<HotRegion> regions;
  call.state->cluster.WithView([&](const ClusterView& view) {
    for (const auto& [id, store] : view.stores) {
      if (!store.IsTombstone()) stores.push_back(id);
    }
    for (const RegionId id : view.regions.hot()) {
      HotRegion hot{.region = view.regions.Find(id)};
      const double seconds = std::max<double>(1, static_cast<double>(hot.region->interval_seconds));
      hot.bytes = static_cast<double>((*hot.region).*bytes) / seconds;
      hot.keys = static_cast<double>((*hot.region).*keys) / seconds;
      hot.degree = view.regions.PastOf(id)->busy_reports;
      // It may be busy in the other way.
      if (hot.bytes >= kBusy.bytes || hot.keys >= kBusy.keys) regions.push_back(std::move(hot));
    }
  });
  JsonWriter json;
  json.BeginObject().Key("as_peer");
  WriteHotStores(stores, regions, false, json);
  json.Key("as_leader");
  WriteHotStores(stores, regions, true, json);
  json.EndObject();
  return Answer(json);
}

void WriteRates(const char* name, const std::vector<StoreInfo>& stores,
                uint64_t (pdpb::StoreStats::*count)() const, JsonWriter& json) {
  json.Key(name).BeginObject();
  for (const StoreInfo& store : stores) {
    if (store.IsTombstone()) continue;
    const pdpb::TimeInterval& interval = store.stats.interval();
    const uint64_t seconds = interval.end_timestamp() - interval.start_timestamp();
    const uint64_t total = count == nullptr ? 0 : (store.stats.*count)();
    json.Key(absl::StrCat(store.meta.id()));
    json.Real(static_cast<double>(total) / static_cast<double>(std::max<uint64_t>(seconds, 1)));
  }
  json.EndObject();
}

Page HotStores(const PageCall& call) {
  const std::vector<StoreInfo> stores = call.state->cluster.Stores();
  JsonWriter json;
  json.BeginObject();
  WriteRates("bytes-write-rate", stores, &pdpb::StoreStats::bytes_written, json);
  WriteRates("bytes-read-rate", stores, &pdpb::StoreStats::bytes_read, json);
  WriteRates("keys-write-rate", stores, &pdpb::StoreStats::keys_written, json);
  WriteRates("keys-read-rate", stores, &pdpb::StoreStats::keys_read, json);
  WriteRates("query-write-rate", stores, nullptr, json);
  WriteRates("query-read-rate", stores, nullptr, json);
  json.EndObject();
  return Answer(json);
}

// No history is kept.
Page HotHistory(const PageCall&) { return HttpResponse{.body = R"({"history_hot_region":[]})"}; }

// ---- Members -----------------------------------------------------------------------------------

absl::StatusOr<uint64_t> MemberNamed(const PageCall& call, const std::string& name) {
  for (const Member& member : call.admin.on.members->All()) {
    if (member.name == name || absl::StrCat(member.id.value()) == name) return member.id.value();
  }
  return absl::NotFoundError(absl::StrCat("not found, pd: ", name));
}

Page RemoveMember(const PageCall& call) {
  ASSIGN_OR_RETURN(const uint64_t id, MemberNamed(call, call.request.captures.at(0)));
  membership::v1::RemoveMemberRequest request;
  request.set_member_id(id);
  const auto response =
      call.Ask(call.admin.membership, &MembershipApi::RemoveMember, std::move(request));
  return Outcome(response.status(), absl::StrCat("removed, pd: ", call.request.captures.at(0)));
}

Page TransferTo(const PageCall& call, uint64_t member) {
  membership::v1::TransferLeaderRequest request;
  request.set_member_id(member);
  const auto response =
      call.Ask(call.admin.membership, &MembershipApi::TransferLeader, std::move(request));
  return Outcome(response.status(), "The transfer command is submitted.");
}

Page TransferLeader(const PageCall& call) {
  ASSIGN_OR_RETURN(const uint64_t id, MemberNamed(call, call.request.captures.at(0)));
  return TransferTo(call, id);
}

Page ResignLeader(const PageCall& call) {
  const Members& members = *call.admin.on.members;
  const env::Instant now = call.admin.on.clock->Now();
  for (const Member& member : members.Voters()) {
    if (member.id == members.self().id || !members.IsAnswering(member.id, now)) continue;
    return TransferTo(call, member.id.value());
  }
  return Say(500, "no other member could lead");
}

constexpr LeaderRoute kClusterRoutes[] = {
    {"GET", "/cluster", &ClusterInfo},
    {"GET", "/cluster/status", &ClusterStatus},
    {"GET", "/stats/region", &RegionStats},
    {"GET", "/min-resolved-ts", &MinResolvedTs},
    {"GET", "/gc/safepoint", &SafePoints},
    {"DELETE", "/gc/safepoint/([^/]+)", &DeleteSafePoint},
    {"GET", "/hotspot/regions/write",
     &HotRegions<&RegionInfo::bytes_written, &RegionInfo::keys_written>},
    {"GET", "/hotspot/regions/read", &HotRegions<&RegionInfo::bytes_read, &RegionInfo::keys_read>},
    {"GET", "/hotspot/regions/history", &HotHistory},
    {"GET", "/hotspot/stores", &HotStores},
    {"DELETE", "/members/name/([^/]+)", &RemoveMember},
    {"DELETE", "/members/id/([0-9]+)", &RemoveMember},
    {"POST", "/leader/resign", &ResignLeader},
    {"POST", "/leader/transfer/([^/]+)", &TransferLeader},
};

}  // namespace

std::span<const LeaderRoute> ClusterRoutes() { return kClusterRoutes; }

}  // namespace flotilla::pd
