// What `flotilla status` notes of a cluster that may be healthy: hot keys, quotas, mixed releases.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <vector>

#include "client/sdk/partitioning.h"
#include "client/sdk/pd_call.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "client/toolkit/tidb_keys.h"
#include "common/base/release.h"
#include "common/base/status_macros.h"
#include "flotilla/auth.pb.h"

namespace flotilla::toolkit {
namespace {

// Fills in the user's key, and the keyspace that has it.
void FindOwner(const std::vector<keyspacepb::KeyspaceMeta>& keyspaces,
               const std::string& region_key, HotKey& key) {
  key.user_key = region_key;
  for (const keyspacepb::KeyspaceMeta& keyspace : keyspaces) {
    const auto codec = client::CodecOf(keyspace);
    if (!codec.ok()) continue;
    for (const client::KeyCodec& mode : {*codec, client::KeyCodec::TxnV2(codec->keyspace())}) {
      const auto bounds = mode.ToRequestBounds({region_key, ""});
      if (!bounds.ok() || !mode.WholeRange().Contains(bounds->start)) continue;
      const auto user_key = mode.ToUserKey(bounds->start);
      if (!user_key.ok()) continue;
      key.keyspace = keyspace.name();
      key.user_key = std::string(*user_key);
      return;
    }
  }
  // A transactional key of API V1.
  const auto bounds = client::KeyCodec::TxnV1().ToRequestBounds({region_key, ""});
  if (bounds.ok()) key.user_key = bounds->start;
}

constexpr std::string_view kOption = "schedule.raise-cluster-version";
constexpr size_t kMaxServersNamed = 5;

void AddDetourNotes(const ClusterState& state, std::vector<std::string>& notes) {
  std::map<std::string, std::vector<std::string>> by_proxy;
  for (const auto& [address, proxy] : state.detours) by_proxy[proxy].push_back(address);
  for (auto& [proxy, addresses] : by_proxy) {
    const char* const more = addresses.size() > kMaxServersNamed ? " and others" : "";
    addresses.resize(std::min(addresses.size(), kMaxServersNamed));
    notes.push_back(fmt::format("this host reaches {}{} only through {}",
                                fmt::join(addresses, ", "), more, proxy));
  }
}

struct Server {
  std::string name;
  Release release;
};

// Returns the servers that may still take part and whose release is known.
std::vector<Server> ServersOf(const ClusterState& state) {
  std::vector<Server> servers;
  for (const MemberState& member : state.members) {
    const auto release = Release::Parse(member.release);
    if (!release.has_value()) continue;
    servers.push_back({fmt::format("PD member {}", member.member.name()), *release});
  }
  for (const StoreState& store : state.stores) {
    const auto release = Release::Parse(store.store.git_hash());
    const bool is_gone =
        store.store.physically_destroyed() || store.store.state() == metapb::StoreState::Tombstone;
    if (is_gone || !release.has_value()) continue;
    servers.push_back(
        {fmt::format("store {} at {}", store.store.id(), store.store.address()), *release});
  }
  return servers;
}

// Returns the newest release that a server runs, and at least the oldest supported one.
Release NewestOf(const std::vector<Server>& servers) {
  Release newest = kOldestClusterVersion;
  for (const Server& server : servers) newest = std::max(newest, server.release);
  return newest;
}

Release VersionOf(const ClusterState& state) {
  return Release::Parse(state.version).value_or(kOldestClusterVersion);
}

bool IsHeld(client::Admin& admin) {
  const auto options = admin.steering().Options();
  return options.ok() && std::any_of(options->begin(), options->end(), [](const auto& option) {
           return option.name() == kOption && option.value() == "false";
         });
}

}  // namespace

absl::StatusOr<std::vector<HotKey>> LoadHotKeys(client::Admin& admin) {
  std::vector<HotKey> keys;
  const absl::StatusOr<std::vector<registry::v1::HotKey>> reports = admin.steering().HotKeys();
  // Keys are data of users, which certificates of stores and PD members may not read.
  if (absl::IsPermissionDenied(reports.status())) return keys;
  if (!reports.ok()) return reports.status();
  if (reports->empty()) return keys;
  ASSIGN_OR_RETURN(const std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin.Keyspaces());
  for (const registry::v1::HotKey& report : *reports) {
    HotKey key;
    FindOwner(keyspaces, report.key(), key);
    key.region_id = report.region_id();
    key.requests_per_second = report.requests_per_second();
    key.bytes_per_second = report.bytes_per_second();
    keys.push_back(std::move(key));
  }
  return keys;
}

std::string Describe(const HotKey& key) {
  const auto whole = [](double value) { return static_cast<uint64_t>(std::llround(value)); };
  return fmt::format(
      "the key {}{} is hot: about {} requests and {} a second. A split of region {} does not "
      "spread one key: cache it in the clients, or write it as several keys",
      KeyText(key.user_key), key.keyspace.empty() ? "" : " of keyspace " + key.keyspace,
      WithCommas(whole(key.requests_per_second)), HumanBytes(whole(key.bytes_per_second)),
      key.region_id);
}

Json HotKeysToJson(const std::vector<HotKey>& keys) {
  Json list = Json::array();
  for (const HotKey& key : keys) {
    Json& one = list.emplace_back(Json::object());
    AddBytes(one, "key", key.user_key);
    if (!key.keyspace.empty()) one["keyspace"] = key.keyspace;
    one["region"] = key.region_id;
    one["requests_per_second"] = key.requests_per_second;
    one["bytes_per_second"] = key.bytes_per_second;
  }
  return list;
}

std::vector<std::string> LoadQuotaNotes(client::Admin& admin) {
  std::vector<std::string> notes;
  const absl::StatusOr<usage::v1::GetUsageResponse> usage = admin.Usage();
  if (!usage.ok()) return notes;
  for (const usage::v1::KeyspaceUsage& row : usage->keyspaces()) {
    const uint64_t quota = row.quota().size_bytes();
    const uint64_t bytes = row.size().bytes() + row.size().unmeasured_bytes();
    if (quota == 0 || bytes < quota - quota / 10) continue;
    notes.push_back(
        fmt::format("keyspace {} has {} of its quota of {}{}: delete data, or raise it with "
                    "`flotilla quota set`",
                    row.name(), HumanBytes(bytes), HumanBytes(quota),
                    bytes < quota ? "" : ", and takes no new data"));
  }
  return notes;
}

std::vector<std::string> LoadCredentialNotes(client::Admin& admin) {
  std::vector<std::string> notes;
  const auto status = client::CallPd<auth::v1::GetStatusResponse>(
      &admin.pd(), "flotilla.auth.v1.Auth/GetStatus", auth::v1::GetStatusRequest());
  if (!status.ok()) return notes;
  for (const auth::v1::Principal& user : status->expiring()) {
    for (const auth::v1::Certificate& last : user.certificates()) {
      notes.push_back(
          fmt::format("the certificate {} of user {} expires at {} UTC: renew it with `flotilla "
                      "cert --user` or your own authority, or revoke it if it is not needed",
                      last.serial(), user.name(), UtcText(last.expires_at() * 1000)));
    }
  }
  if (const uint64_t more = status->expiring_users() - notes.size(); more > 0) {
    notes.push_back(fmt::format("the certificates of {} expire next", Counted(more, "more user")));
  }
  for (const auto& fetch : status->fetches()) {
    if (fetch.error().empty()) continue;
    notes.push_back(fmt::format(
        "PD cannot fetch the keys of the issuer {}, so JWTs with a new key are refused: {}",
        fetch.issuer(), fetch.error()));
  }
  return notes;
}

absl::Status LoadReleases(client::Admin& admin, ClusterState& state) {
  ASSIGN_OR_RETURN(const auto details, admin.pd_members().Describe());
  state.version = details.cluster_version();
  for (const membership::v1::MemberDetail& one : details.members()) {
    for (MemberState& member : state.members) {
      if (member.member.member_id() != one.member().id()) continue;
      member.release = one.member().version();
    }
  }
  const bool may_rise = VersionOf(state) < NewestOf(ServersOf(state)).Line();
  state.is_version_held = may_rise && IsHeld(admin);
  return absl::OkStatus();
}

std::vector<std::string> DescribeSharedLocations(const ClusterState& state) {
  std::map<uint64_t, std::map<std::string, std::string>> labels;
  for (const StoreState& store : state.stores) labels[store.store.id()] = LabelsOf(store.detail);
  std::vector<std::string> notes;
  for (const char* const label : {"host", "node", "zone"}) {
    std::set<std::string> places;
    size_t regions = 0;
    bool has_others = false;
    for (const pdpb::Region& region : state.regions) {
      std::map<std::string, std::set<uint64_t>> stores_by_place;
      for (const metapb::Peer& peer : region.region().peers())
        stores_by_place[labels[peer.store_id()][label]].insert(peer.store_id());
      for (const auto& [place, stores] : stores_by_place) {
        if (place.empty() || stores.size() < 2 || !HasQuorum(region.region(), stores)) continue;
        regions += state.CountLike(region.region().id());
        places.insert(ToText(place));
        has_others |= stores_by_place.size() > 1;
      }
    }
    if (regions == 0) continue;
    notes.push_back(fmt::format(
        "{} replicas of {} share one {} ({}), so its failure stops them: run stores in others, and "
        "if schedule.location-labels is set, list the label in it",
        has_others ? "most" : "all", Counted(regions, "region"), label, fmt::join(places, ", ")));
  }
  return notes;
}

std::vector<Problem> FindOutdatedServers(const ClusterState& state) {
  std::vector<Problem> problems;
  const Release version = VersionOf(state);
  for (const Server& server : ServersOf(state)) {
    if (server.release >= version) continue;
    problems.push_back({Problem::Kind::kMixedVersions,
                        fmt::format("{} gets no data, because it last started with release {}: "
                                    "restart it with release {} or later",
                                    server.name, server.release.ToString(), version.ToString())});
  }
  return problems;
}

std::string DescribeUpgrade(const ClusterState& state) {
  const std::vector<Server> servers = ServersOf(state);
  const Release newest = NewestOf(servers);
  std::string older;
  size_t count = 0;
  for (const Server& server : servers) {
    if (server.release == newest || ++count > kMaxServersNamed) continue;
    older +=
        fmt::format("{}{} ({})", count > 1 ? ", " : "", server.name, server.release.ToString());
  }
  if (count > kMaxServersNamed) older += fmt::format(" and {} more", count - kMaxServersNamed);
  const std::string version = VersionOf(state).ToString();
  const bool may_rise = VersionOf(state) < newest.Line();
  if (count > 0) {
    std::string text = fmt::format("servers older than {}: {}", newest.ToString(), older);
    if (!may_rise) return text;
    return text + fmt::format("; the cluster's version stays {} until they are upgraded{}", version,
                              state.is_version_held ? fmt::format(" and {} is true", kOption) : "");
  }
  if (!state.is_version_held) {
    // Else it is about to be raised.
    const auto down = std::find_if(state.members.begin(), state.members.end(),
                                   [](const MemberState& member) { return !member.health.ok(); });
    if (!may_rise || down == state.members.end()) return "";
    return fmt::format("the cluster's version stays {} until PD member {} runs or is removed",
                       version, down->member.name());
  }
  return fmt::format(
      "the cluster's version is held at {}: a downgrade is possible, and what needs the log "
      "entries and formats of {} is off. `flotilla config set {}=true` completes the upgrade",
      version, newest.Line().ToString(), kOption);
}

std::vector<std::string> FindNotes(const ClusterState& state) {
  std::vector<std::string> notes;
  AddDetourNotes(state, notes);
  for (const auto& note : state.health.placement()) notes.push_back(note.text());
  for (const auto& finding : state.health.findings()) {
    if (!finding.is_failure()) notes.push_back(finding.text());
  }
  if (state.health.omitted() > 0)
    notes.push_back(fmt::format("PD has {} about servers and links",
                                Counted(state.health.omitted(), "more finding")));
  for (const HotKey& key : state.hot_keys) {
    notes.push_back(Describe(key));
    for (const pdpb::Region& region : state.regions) {
      if (region.region().id() != key.region_id || region.leader().store_id() == 0) continue;
      notes.back() += fmt::format(". Store {} leads that region", region.leader().store_id());
      const auto figures = state.figures.find(key.region_id);
      if (figures == state.figures.end()) continue;
      const double reads = figures->second.read_keys_per_second();
      const double writes = figures->second.written_keys_per_second();
      // The region's last heartbeat may be older than its load.
      if (reads + writes <= key.requests_per_second / 10) continue;
      notes.back() += fmt::format(", whose load is {:.0f}% reads", 100 * reads / (reads + writes));
    }
  }
  for (const auto* more :
       {&state.gc_notes, &state.quota_notes, &state.credential_notes, &state.encryption_notes}) {
    notes.insert(notes.end(), more->begin(), more->end());
  }
  std::ranges::move(DescribeSharedLocations(state), std::back_inserter(notes));
  if (state.backups) std::ranges::move(BackupNotes(*state.backups), std::back_inserter(notes));
  if (std::string upgrade = DescribeUpgrade(state); !upgrade.empty()) {
    notes.push_back(std::move(upgrade));
  }
  return notes;
}

}  // namespace flotilla::toolkit
