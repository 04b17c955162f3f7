#include "pd/http/forms.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/units.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {

std::string HexKey(const std::string& key) {
  return absl::AsciiStrToUpper(absl::BytesToHexString(key));
}

std::string LowerHexKey(const std::string& key) { return absl::BytesToHexString(key); }

std::string TimeText(int64_t wall_ms) {
  const auto seconds = static_cast<std::time_t>(wall_ms / 1000);
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(seconds), wall_ms % 1000);
}

std::string DurationText(int64_t seconds) {
  return fmt::format("{}h{}m{}s", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

namespace {

// "1.797TiB": four digits and the largest unit that leaves something before the point.
std::string SizeText(uint64_t bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return fmt::format("{:.4g}{}", value, kUnits[unit]);
}

void WritePeer(const metapb::Peer& peer, JsonWriter& json) {
  json.BeginObject().Key("id").Number(peer.id()).Key("store_id").Number(peer.store_id());
  if (peer.role() != metapb::Voter) json.Key("role").Number(peer.role());
  json.Key("role_name").String(metapb::PeerRole_Name(peer.role()));
  if (peer.role() == metapb::Learner) json.Key("is_learner").Bool(true);
  json.EndObject();
}

void WriteStoreMeta(const StoreInfo& store, env::Instant now, JsonWriter& json) {
  json.BeginObject().Key("id").Number(store.meta.id()).Key("address").String(store.meta.address());
  json.Key("state").Number(store.meta.state());
  json.Key("labels").BeginArray();
  for (const auto& [name, value] : store.labels) {
    json.BeginObject().Key("key").String(name).Key("value").String(value).EndObject();
  }
  json.EndArray().Key("version").String(store.meta.version());
  json.Key("status_address").String(store.meta.status_address());
  json.Key("git_hash").String(store.meta.git_hash());
  json.Key("start_timestamp").Signed(store.meta.start_timestamp());
  json.Key("deploy_path").String(store.meta.deploy_path());
  json.AddUint64("last_heartbeat", static_cast<uint64_t>(store.last_heartbeat_wall_ms) * 1'000'000);
  json.Key("node_state").Number(store.meta.node_state());
  json.Key("state_name").String(StateName(store, now)).EndObject();
}

}  // namespace

const char* StateName(const StoreInfo& store, env::Instant now) {
  if (store.meta.state() == metapb::Tombstone) return "Tombstone";
  if (store.meta.physically_destroyed()) return "Lost";
  if (store.meta.state() == metapb::Offline) return "Offline";
  if (store.IsLost(now)) return "Down";
  return store.IsDisconnected(now) ? "Disconnected" : "Up";
}

void WriteRegion(const RegionInfo& region, JsonWriter& json) {
  json.BeginObject().Key("id").Number(region.meta.id());
  json.Key("start_key").String(HexKey(region.start()));
  json.Key("end_key").String(HexKey(region.end()));
  json.Key("epoch").BeginObject().Key("conf_ver").Number(region.conf_ver());
  json.Key("version").Number(region.version()).EndObject();
  json.Key("peers").BeginArray();
  for (const metapb::Peer& peer : region.meta.peers()) WritePeer(peer, json);
  json.EndArray();
  if (region.HasLeader()) {
    json.Key("leader");
    WritePeer(region.leader, json);
  }
  json.Key("down_peers").BeginArray();
  for (const pdpb::PeerStats& down : region.down_peers) {
    json.BeginObject().Key("down_seconds").Number(down.down_seconds()).Key("peer");
    WritePeer(down.peer(), json);
    json.EndObject();
  }
  json.EndArray().Key("pending_peers").BeginArray();
  for (const metapb::Peer& peer : region.pending_peers) WritePeer(peer, json);
  json.EndArray();
  json.Key("cpu_usage").Number(region.cpu_percent);
  json.Key("written_bytes").Number(region.bytes_written);
  json.Key("read_bytes").Number(region.bytes_read);
  json.Key("written_keys").Number(region.keys_written);
  json.Key("read_keys").Number(region.keys_read);
  json.Key("approximate_size").Number(region.approximate_bytes / kMiB);
  json.Key("approximate_keys").Number(region.approximate_keys);
  json.EndObject();
}

void WriteRegions(const std::vector<RegionPtr>& regions, JsonWriter& json) {
  json.BeginObject().Key("count").Number(regions.size()).Key("regions").BeginArray();
  for (const RegionPtr& region : regions) WriteRegion(*region, json);
  json.EndArray().EndObject();
}

void WriteStore(const ScheduleView& view, const StoreInfo& store, JsonWriter& json) {
  const StoreRegions& regions = view.cluster.regions.On(store.id());
  json.BeginObject().Key("store");
  WriteStoreMeta(store, view.now(), json);
  json.Key("status").BeginObject();
  json.Key("capacity").String(SizeText(store.stats.capacity()));
  json.Key("available").String(SizeText(store.stats.available()));
  json.Key("used_size").String(SizeText(store.stats.used_size()));
  json.Key("leader_count").Number(regions.led.size());
  json.Key("leader_weight").Real(store.settings.leader_weight);
  json.Key("leader_score").Real(LeaderScore(view, store));
  json.Key("leader_size").Number(regions.led_bytes / kMiB);
  json.Key("region_count").Number(regions.led.size() + regions.followed.size());
  json.Key("region_weight").Real(store.settings.region_weight);
  json.Key("region_score").Real(RegionScore(view, store));
  json.Key("region_size").Number(regions.bytes / kMiB);
  json.Key("slow_score").Number(store.stats.slow_score());
  const int64_t start = store.meta.start_timestamp();
  json.Key("start_ts").String(TimeText(start * 1000));
  if (store.last_heartbeat_wall_ms > 0) {
    json.Key("last_heartbeat_ts").String(TimeText(store.last_heartbeat_wall_ms));
  }
  json.Key("uptime");
  json.String(DurationText(std::max<int64_t>(0, view.cluster.wall_ms / 1000 - start)));
  json.EndObject().EndObject();
}

std::string OperatorText(const OperatorRecord& record) {
  std::string text = fmt::format("{} {{", record.desc);
  for (size_t i = 0; i < record.steps.size(); ++i) {
    absl::StrAppend(&text, i == 0 ? "" : ", ", record.steps[i]);
  }
  return text + fmt::format("}} (kind:{}, region:{}, step:{} of {}, createAt:{}, reason:{})",
                            KindName(record.kind), record.region_id, record.steps_done + 1,
                            record.steps.size(), TimeText(record.began_at_ms), record.purpose);
}

void WriteOperator(const OperatorRecord& record, JsonWriter& json) {
  json.BeginObject().Key("region_id").Number(record.region_id.value());
  json.Key("desc").String(record.desc).Key("kind").String(KindName(record.kind));
  json.Key("status").String(pdpb::OperatorStatus_Name(record.status));
  json.Key("purpose").String(record.purpose).Key("reason").String(record.reason);
  json.Key("steps").BeginArray();
  for (const std::string& step : record.steps) json.String(step);
  json.EndArray().Key("steps_done").Number(record.steps_done);
  json.Key("began_at").String(TimeText(record.began_at_ms));
  if (record.ended_at_ms > 0) json.Key("ended_at").String(TimeText(record.ended_at_ms));
  json.EndObject();
}

}  // namespace flotilla::pd
