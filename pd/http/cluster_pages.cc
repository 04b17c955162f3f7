// The cluster as a whole: figures, hot regions, safe points, keyspaces and members.
#include <algorithm>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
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

Page ClusterInfo(const PageCall& call) {
  JsonWriter json;
  json.BeginObject().AddUint64("id", call.state->cluster_id.value());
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

// Counts the leaders and replicas of stores, with sizes in bytes.
struct RegionFigures {
  uint64_t leaders = 0, leader_size = 0, leader_keys = 0;
  uint64_t peers = 0, peer_size = 0, peer_keys = 0;
};

void WriteByStore(const char* name, const std::map<uint64_t, RegionFigures>& stores,
                  uint64_t RegionFigures::*figure, JsonWriter& json, uint64_t unit = 1) {
  json.Key(name).BeginObject();
  for (const auto& [store, figures] : stores) {
    json.Key(absl::StrCat(store)).Number(figures.*figure / unit);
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
    const uint64_t region_size = region->approximate_bytes;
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
  ASSIGN_OR_RETURN(const bool only_count, SwitchIn(call.request, "count"));
  if (only_count) stores.clear();
  JsonWriter json;
  json.BeginObject().Key("count").Number(regions.size()).Key("empty_count").Number(empty);
  json.Key("storage_size").Number(size / kMiB).Key("user_storage_size").Number(size / kMiB);
  json.Key("storage_keys").Number(keys);
  WriteByStore("store_leader_count", stores, &RegionFigures::leaders, json);
  WriteByStore("store_peer_count", stores, &RegionFigures::peers, json);
  WriteByStore("store_leader_size", stores, &RegionFigures::leader_size, json, kMiB);
  WriteByStore("store_leader_keys", stores, &RegionFigures::leader_keys, json);
  WriteByStore("store_peer_size", stores, &RegionFigures::peer_size, json, kMiB);
  WriteByStore("store_peer_keys", stores, &RegionFigures::peer_keys, json);
  json.EndObject();
  return Answer(json);
}

// Stores report it if they have no replica of transactional keys. Clients take it for "none".
constexpr uint64_t kNoSafeTs = std::numeric_limits<uint64_t>::max();

// By store id. Every region has a leader, so the stores that lead cover the cluster.
std::map<uint64_t, uint64_t> SafeTimestamps(const PageCall& call, bool leaders_only) {
  std::map<uint64_t, uint64_t> timestamps;
  call.state->cluster.WithView([&](const ClusterView& view) {
    size_t led = 0;
    for (const auto& [id, store] : view.stores) led += view.regions.On(id).led.size();
    // A new PD leader does not know the leaders of the regions yet.
    const bool skips_followers = leaders_only && led == view.regions.size();
    for (const auto& [id, store] : view.stores) {
      if (store.IsTombstone() || (skips_followers && view.regions.On(id).led.size() == 0)) continue;
      timestamps[id.value()] = store.safe_ts;
    }
  });
  return timestamps;
}

// ?scope=cluster, or ids of stores separated by commas. 0: a store has not reported yet.
Page MinResolvedTs(const PageCall& call) {
  const std::string scope = Parameter(call.request, "scope");
  std::map<uint64_t, uint64_t> stores = SafeTimestamps(call, /*leaders_only=*/false);
  const bool names_stores = !scope.empty() && scope != "cluster";
  if (names_stores) {
    std::map<uint64_t, uint64_t> named;
    for (const auto text : absl::StrSplit(scope, ',')) {
      uint64_t id = 0;
      if (!absl::SimpleAtoi(text, &id))
        return Say(400, "scope should be cluster, or store ids separated by commas");
      named[id] = stores.contains(id) ? stores[id] : kNoSafeTs;
    }
    stores = std::move(named);
  }
  uint64_t min = kNoSafeTs;
  for (const auto& [id, safe_ts] :
       names_stores ? stores : SafeTimestamps(call, /*leaders_only=*/true)) {
    min = std::min(min, safe_ts);
  }
  JsonWriter json;
  json.BeginObject().Key("is_real_time").Bool(true);
  json.AddUint64("min_resolved_ts", min == kNoSafeTs ? 0 : min);
  json.Key("persist_interval").String("5s").Key("stores_min_resolved_ts");
  if (scope.empty()) return Answer(json.Null().EndObject());
  json.BeginObject();
  for (const auto& [id, safe_ts] : stores) json.Key(absl::StrCat(id)).Number(safe_ts);
  json.EndObject().Key("stores_min_resolved_ts_str").BeginObject();
  for (const auto& [id, safe_ts] : stores) json.Key(absl::StrCat(id)).String(absl::StrCat(safe_ts));
  return Answer(json.EndObject().EndObject());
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
    json.BeginObject().Key("service_id").String(barrier.barrier_id());
    const int64_t expires =
        never ? std::numeric_limits<int64_t>::max() : barrier.expires_at_ms() / 1000;
    json.AddUint64("expired_at", static_cast<uint64_t>(expires));
    json.AddUint64("safe_point", barrier.barrier_ts()).EndObject();
  }
  json.EndArray();
  if (const meta::v1::GcBarrier* lowest = LowestBarrier(barriers, now_ms)) {
    json.AddUint64("min_service_gc_safe_point", lowest->barrier_ts());
  }
  json.AddUint64("gc_safe_point", MustRead(call.admin.reader().Gc()).gc_safe_point());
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

// Per second.
struct Rates {
  double bytes = 0;
  double keys = 0;
  double queries = 0;

  void Add(const Rates& other) {
    bytes += other.bytes;
    keys += other.keys;
    queries += other.queries;
  }
};

enum class Direction { kRead, kWrite };

Rates RatesOf(const RegionInfo& region, Direction direction) {
  const double seconds = std::max<double>(1, static_cast<double>(region.interval_seconds));
  const auto rate = [&](uint64_t read, uint64_t written) {
    return static_cast<double>(direction == Direction::kRead ? read : written) / seconds;
  };
  return {rate(region.bytes_read, region.bytes_written),
          rate(region.keys_read, region.keys_written),
          rate(region.read_queries, region.write_queries)};
}

// Sums the rates of the regions that each store leads, or of all that have a peer on it.
std::map<uint64_t, Rates> RatesByStore(const PageCall& call, Direction direction,
                                       bool leaders_only) {
  std::map<uint64_t, Rates> stores;
  for (const RegionPtr& region : call.state->cluster.ScanRegions({"", ""}, 0)) {
    for (const metapb::Peer& peer : region->meta.peers()) {
      if (leaders_only && peer.id() != region->leader.id()) continue;
      stores[peer.store_id()].Add(RatesOf(*region, direction));
    }
  }
  return stores;
}

struct HotRegion {
  RegionPtr region;
  Rates rates;
  int degree = 0;
};

void WriteHotRegion(const HotRegion& hot, const metapb::Peer& peer, JsonWriter& json) {
  json.BeginObject().Key("store_id").Number(peer.store_id()).Key("stores").BeginArray();
  for (const metapb::Peer& one : hot.region->meta.peers()) json.Number(one.store_id());
  json.EndArray().Key("is_leader").Bool(peer.id() == hot.region->leader.id());
  json.Key("is_learner").Bool(peer.role() == metapb::Learner);
  json.Key("region_id").Number(hot.region->meta.id()).Key("hot_degree").Signed(hot.degree);
  json.Key("flow_bytes").Real(hot.rates.bytes).Key("flow_keys").Real(hot.rates.keys);
  json.Key("flow_query").Real(hot.rates.queries);
  // Quiet reports until it is not hot any more.
  json.Key("anti_count").Signed(hot.degree - kHotReports + 1).EndObject();
}

// For each store its whole load, and the hot regions that have a peer there, or their leader.
void WriteHotStores(const std::vector<StoreId>& stores, const std::vector<HotRegion>& regions,
                    std::map<uint64_t, Rates> loads, bool leaders_only, JsonWriter& json) {
  json.BeginObject();
  for (const StoreId store : stores) {
    JsonWriter list;
    Rates sum;
    uint64_t count = 0;
    list.BeginArray();
    for (const HotRegion& hot : regions) {
      const metapb::Peer* const peer = hot.region->PeerOn(store);
      if (peer == nullptr || (leaders_only && peer->id() != hot.region->leader.id())) continue;
      WriteHotRegion(hot, *peer, list);
      sum.Add(hot.rates);
      ++count;
    }
    list.EndArray();
    const Rates& load = loads[store.value()];
    json.Key(absl::StrCat(store.value())).BeginObject();
    json.Key("store_bytes").Real(load.bytes).Key("store_keys").Real(load.keys);
    json.Key("store_query").Real(load.queries);
    json.Key("total_flow_bytes").Real(sum.bytes).Key("total_flow_keys").Real(sum.keys);
    json.Key("total_flow_query").Real(sum.queries).Key("regions_count").Number(count);
    json.Key("statistics").Json(list.text()).EndObject();
  }
  json.EndObject();
}

// ?store_id=, also several.
template <Direction direction>
Page HotRegions(const PageCall& call) {
  std::vector<StoreId> stores;
  for (const std::string& text : Parameters(call.request, "store_id")) {
    uint64_t id = 0;
    if (!absl::SimpleAtoi(text, &id)) return Say(400, "store_id is not a number");
    if (!call.state->cluster.GetStore(StoreId(id)))
      return Say(404, absl::StrCat("store ", id, " not found"));
    if (std::ranges::count(stores, StoreId(id)) == 0) stores.emplace_back(id);
  }
  const bool wants_all = stores.empty();
  std::vector<HotRegion> regions;
  call.state->cluster.WithView([&](const ClusterView& view) {
    for (const auto& [id, store] : view.stores) {
      if (wants_all && !store.IsTombstone()) stores.push_back(id);
    }
    for (const RegionId id : view.regions.hot()) {
      const RegionPtr region = view.regions.Find(id);
      const Rates rates = RatesOf(*region, direction);
      // It may be busy in the other direction.
      if (rates.bytes < kBusy.bytes && rates.keys < kBusy.keys) continue;
      regions.push_back({region, rates, view.regions.PastOf(id)->busy_reports});
    }
  });
  // All peers apply a write, but the reads that a leader reports are its own.
  const bool is_read = direction == Direction::kRead;
  JsonWriter json;
  json.BeginObject().Key("as_peer");
  WriteHotStores(stores, regions, RatesByStore(call, direction, is_read), is_read, json);
  json.Key("as_leader");
  WriteHotStores(stores, regions, RatesByStore(call, direction, true), true, json);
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
    const uint64_t total = (store.stats.*count)();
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
  for (const Direction direction : {Direction::kWrite, Direction::kRead}) {
    std::map<uint64_t, Rates> loads = RatesByStore(call, direction, /*leaders_only=*/true);
    json.Key(direction == Direction::kRead ? "query-read-rate" : "query-write-rate").BeginObject();
    for (const StoreInfo& store : stores) {
      if (store.IsTombstone()) continue;
      json.Key(absl::StrCat(store.meta.id())).Real(loads[store.meta.id()].queries);
    }
    json.EndObject();
  }
  json.EndObject();
  return Answer(json);
}

// No history is kept.
Page HotHistory(const PageCall&) { return http::Response{.body = R"({"history_hot_region":[]})"}; }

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
    {"GET", "/stats/region", &RegionStats, "start_key end_key count"},
    {"GET", "/min-resolved-ts", &MinResolvedTs, "scope"},
    {"GET", "/gc/safepoint", &SafePoints},
    {"DELETE", "/gc/safepoint/{service}", &DeleteSafePoint},
    {"GET", "/hotspot/regions/write", &HotRegions<Direction::kWrite>, "store_id..."},
    {"GET", "/hotspot/regions/read", &HotRegions<Direction::kRead>, "store_id..."},
    {"GET", "/hotspot/regions/history", &HotHistory},
    {"GET", "/hotspot/stores", &HotStores},
    {"DELETE", "/members/name/{name}", &RemoveMember},
    {"DELETE", "/members/id/{id:0-9}", &RemoveMember},
    {"POST", "/leader/resign", &ResignLeader},
    {"POST", "/leader/transfer/{name}", &TransferLeader},
};

}  // namespace

std::span<const LeaderRoute> ClusterRoutes() { return kClusterRoutes; }

}  // namespace flotilla::pd
