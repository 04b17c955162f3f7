// Asks PD and the servers for the state of a cluster (cluster_health.h).
#include <algorithm>
#include <map>

#include "client/sdk/backup_jobs.h"
#include "client/sdk/pd_call.h"
#include "client/toolkit/ask_each.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/encryption_report.h"
#include "client/toolkit/gc_notes.h"
#include "common/base/status_macros.h"
#include "common/pdclient/leader_finder.h"
#include "common/rpc/detours.h"
#include "flotilla/summary.pb.h"

namespace flotilla::toolkit {
namespace {

void CheckAllServers(client::ServerProbe& probe, ClusterState& state) {
  std::vector<std::string> addresses;
  addresses.reserve(state.members.size() + state.stores.size());
  for (const MemberState& member : state.members) addresses.push_back(member.address);
  for (const StoreState& store : state.stores) addresses.push_back(store.store.address());
  const auto answers = AskEach<absl::Status>(addresses, [&](const std::string& address, auto done) {
    probe.CheckHealthAsync(address, std::move(done));
  });
  auto answer = answers.begin();
  for (MemberState& member : state.members) member.health = *answer++;
  for (StoreState& store : state.stores) store.health = *answer++;
  NoteTakenAddresses(state);
}

absl::Status LoadAllRegions(client::Admin& admin, ClusterState& state) {
  ASSIGN_OR_RETURN(state.regions, admin.Regions({}));
  ASSIGN_OR_RETURN(state.figures, LoadFigures(admin, {}));
  std::map<uint64_t, uint64_t> peers;
  std::map<uint64_t, uint64_t> leaders;
  for (const pdpb::Region& region : state.regions) {
    for (const metapb::Peer& peer : region.region().peers()) ++peers[peer.store_id()];
    ++leaders[region.leader().store_id()];
  }
  for (StoreState& store : state.stores) {
    store.peers = peers[store.store.id()];
    store.leaders = leaders[store.store.id()];
  }
  return absl::OkStatus();
}

absl::Status LoadSummary(client::Admin& admin, const RegionScope& scope, ClusterState& state) {
  summary::v1::GetRegionsRequest request;
  request.set_wants_unavailable(scope.stopping.empty());
  request.mutable_wanted_regions()->Add(scope.regions.begin(), scope.regions.end());
  for (const HotKey& key : state.hot_keys) request.add_wanted_regions(key.region_id);
  for (StoreState& one : state.stores) {
    one.peers = one.detail.peers();
    one.leaders = one.detail.leaders();
    const bool stops = std::ranges::any_of(
        scope.stopping, [&](const std::string& name) { return one.IsNamed(name); });
    const bool fails = std::ranges::any_of(state.health.findings(), [&](const auto& finding) {
      return finding.is_failure() &&
             (finding.store_id() == one.store.id() || finding.other_store_id() == one.store.id());
    });
    if (stops || fails || !one.health.ok()) request.add_doubtful_stores(one.store.id());
  }
  std::map<std::string, uint64_t> examples;
  RegionSummary& all = state.summary.emplace();
  for (bool has_more = true; has_more;) {
    ASSIGN_OR_RETURN(const auto page,
                     client::CallPd<summary::v1::GetRegionsResponse>(
                         &admin.pd(), "flotilla.summary.v1.Summary/GetRegions", request));
    for (const summary::v1::RegionGroup& group : page.groups()) {
      const uint64_t id = group.example().region().id();
      const uint64_t example =
          group.kind().empty() ? id : examples.try_emplace(group.kind(), id).first->second;
      all.counts[example] += group.count();
      all.regions += group.count();
      if (example != id) continue;
      state.regions.push_back(group.example());
      if (group.has_size()) state.figures[id] = group.size();
    }
    all.bytes += page.approximate_bytes();
    all.keys += page.approximate_keys();
    all.after_gaps.insert(all.after_gaps.end(), page.after_gaps().begin(), page.after_gaps().end());
    has_more = page.next_key() > request.start_key();
    request.set_start_key(page.next_key());
  }
  return absl::OkStatus();
}

// Adds all that LoadServers leaves out.
absl::Status LoadRest(client::Admin& admin, const RegionScope& scope, ClusterState& state) {
  ASSIGN_OR_RETURN(state.hot_keys, LoadHotKeys(admin));
  uint64_t replicas = 0;
  for (const StoreState& store : state.stores) replicas += store.detail.peers();
  RETURN_IF_ERROR(replicas > scope.max_replicas ? LoadSummary(admin, scope, state)
                                                : LoadAllRegions(admin, state));
  ASSIGN_OR_RETURN(state.checks, LoadChecks(admin));
  state.gc_notes = LoadGcNotes(admin);
  state.quota_notes = LoadQuotaNotes(admin);
  state.credential_notes = LoadCredentialNotes(admin);
  if (auto jobs = client::GetBackupJobs(admin.pd()); jobs.ok()) state.backups = *std::move(jobs);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ClusterState> LoadServers(client::Admin& admin) {
  ClusterState state;
  state.cluster_id = admin.cluster_id();
  ASSIGN_OR_RETURN(const pdpb::GetMembersResponse members, admin.Members());
  for (const pdpb::Member& member : members.members()) {
    MemberState one{member, "", "", member.member_id() == members.leader().member_id(), {}};
    if (member.client_urls_size() > 0) one.address = pdclient::StripScheme(member.client_urls(0));
    state.members.push_back(std::move(one));
  }
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> stores, admin.Stores());
  ASSIGN_OR_RETURN(const auto details,
                   ById(admin.steering().Stores(&state.health),
                        [](const auto& detail) { return detail.store().id(); }));
  for (const metapb::Store& store : stores) {
    const auto detail = details.find(store.id());
    // It has become a tombstone between the two calls.
    if (detail == details.end()) continue;
    StoreState& one = state.stores.emplace_back();
    one.detail = detail->second;
    one.store = one.detail.store();
    one.stats = one.detail.stats();
    one.silent_ms = one.detail.silent_ms();
  }
  if (const auto detours = admin.pd().detours()) state.detours = detours->All();
  RETURN_IF_ERROR(LoadReleases(admin, state));
  return state;
}

absl::StatusOr<ClusterState> LoadClusterState(client::Admin& admin, const RegionScope& scope) {
  ASSIGN_OR_RETURN(ClusterState state, LoadServers(admin));
  RETURN_IF_ERROR(LoadRest(admin, scope, state));
  return state;
}

absl::StatusOr<ClusterState> CollectClusterState(client::Session& session,
                                                 const RegionScope& scope) {
  ASSIGN_OR_RETURN(client::Admin* const admin, session.admin());
  ASSIGN_OR_RETURN(ClusterState state, LoadServers(*admin));
  ASSIGN_OR_RETURN(const auto seen, admin->pd_members().Describe());
  CheckAllServers(session.probe(), state);
  RETURN_IF_ERROR(LoadRest(*admin, scope, state));
  if (const auto detours = admin->pd().detours()) state.detours = detours->All();
  for (MemberState& member : state.members) {
    for (const membership::v1::MemberDetail& one : seen.members()) {
      if (one.member().id() != member.member.member_id() || one.is_leader() || one.answers())
        continue;
      member.health.Update(absl::UnavailableError("it runs, but does not answer the leader"));
    }
  }
  state.encryption_notes =
      EncryptionWarnings(GetEncryption(session.probe(), state, /*measures=*/false), state);
  return state;
}

}  // namespace flotilla::toolkit
