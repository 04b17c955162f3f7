#include "pd/api/heartbeat_api.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"

namespace flotilla::pd {
namespace {

constexpr char kName[] = "flotilla_pd_region_heartbeats_total";
constexpr char kHelp[] = "Region heartbeats received, by result";
constexpr int kMaxPeers = 64;
// The limit of timestamps is saved through the same log, so regions must not fill it.
constexpr size_t kMaxSavesInFlight = 8;
constexpr size_t kMaxWaitingSaveBytes = 256 << 10;

absl::Status CheckReport(const pdpb::RegionHeartbeatRequest& request) {
  const metapb::Region& region = request.region();
  if (region.id() == 0) return absl::InvalidArgumentError("region heartbeat without a region");
  if (region.peers_size() == 0 || region.peers_size() > kMaxPeers) {
    return absl::InvalidArgumentError(
        absl::StrCat(DescribeRegion(region), " has ", region.peers_size(), " peers"));
  }
  if (!region.end_key().empty() && region.start_key() >= region.end_key()) {
    return absl::InvalidArgumentError(
        absl::StrCat(DescribeRegion(region), " ends before it starts"));
  }
  for (const metapb::Peer& peer : region.peers()) {
    if (peer.id() == request.leader().id() && peer.store_id() == request.leader().store_id()) {
      return absl::OkStatus();
    }
  }
  return absl::InvalidArgumentError(
      absl::StrCat(DescribeRegion(region), " is not led by one of its peers"));
}

// An unused region may not report again for a long time. The lock keeps what is read here from
// being saved after a newer report.
void AddPostponed(const Cluster& cluster, RegionSaves& saves)
    ABSL_EXCLUSIVE_LOCKS_REQUIRED(saves.mutex) {
  constexpr size_t kMaxRegions = 1000;
  if (!saves.waiting.put().empty()) return;
  for (const RegionPtr& region : cluster.Unsaved(kMaxRegions)) {
    if (saves.waiting_bytes >= kMaxWaitingSaveBytes) break;
    saves.waiting_bytes += region->meta.ByteSizeLong();
    *saves.waiting.add_put() = region->meta;
  }
}

void SaveWaitingRegions(MetaStore* store, const std::shared_ptr<LeaderState>& state) {
  meta::v1::Command command;
  {
    RegionSaves& saves = state->saves;
    MutexLock lock(saves.mutex);
    if (saves.in_flight == kMaxSavesInFlight || saves.waiting.put().empty()) return;
    ++saves.in_flight;
    saves.waiting_bytes = 0;
    command.mutable_update_regions()->Swap(&saves.waiting);
  }
  auto done = [store, state,
               update = command.update_regions()](const absl::StatusOr<meta::v1::Result>& result) {
    std::vector<RegionId> deleted;
    for (const uint64_t id : update.removed()) deleted.emplace_back(id);
    if (result.ok()) {
      for (const metapb::Region& region : update.put())
        state->cluster.OnRegionSaved(region, std::exchange(deleted, {}));
    } else {
      // The regions' next heartbeats try again, and so does the next save that succeeds.
      state->cluster.OnNotDeleted(deleted);
    }
    {
      MutexLock lock(state->saves.mutex);
      if (--state->saves.in_flight == 0 && result.ok()) AddPostponed(state->cluster, state->saves);
    }
    SaveWaitingRegions(store, state);
  };
  store->Propose(state->term, std::move(command), std::move(done));
}

}  // namespace

HeartbeatApi::HeartbeatApi(const RequestGuard* guard, MetaStore* store, metrics::Registry* metrics)
    : guard_(guard),
      store_(store),
      accepted_(metrics->AddCounter(kName, kHelp, {{"result", "accepted"}})),
      stale_(metrics->AddCounter(kName, kHelp, {{"result", "stale"}})),
      malformed_(metrics->AddCounter(kName, kHelp, {{"result", "malformed"}})),
      postponed_saves_(metrics->AddCounter("flotilla_pd_region_saves_postponed_total",
                                           "Changed regions that are stored later, "
                                           "because too many were waiting")) {}

void HeartbeatApi::OnOpened(const std::shared_ptr<HeartbeatSink>& sink) {
  const std::shared_ptr<LeaderState> state = guard_->leadership().Current();
  if (state == nullptr) return sink->Close(NotLeaderStatus());
  state->streams.Add(sink);
  // The loading may have ended just before.
  sink->Wake();
}

bool HeartbeatApi::IsLoadingRegions() const {
  const std::shared_ptr<LeaderState> state = guard_->leadership().Current();
  return state != nullptr && !state->has_regions;
}

absl::Status HeartbeatApi::OnHeartbeat(const pdpb::RegionHeartbeatRequest& request,
                                       const std::shared_ptr<HeartbeatSink>& sink) {
  const std::shared_ptr<LeaderState> state = guard_->leadership().Current();
  if (state == nullptr) return NotLeaderStatus();
  absl::Status status = guard_->CheckClusterId(*state, request.header());
  status.Update(CheckHasRegions(*state));
  if (!status.ok()) return status;
  if (!state->bootstrapped) return absl::FailedPreconditionError("cluster is not bootstrapped");
  // The first message of a stream may be for its store alone, without a region.
  if (request.leader().store_id() != 0) {
    state->streams.Bind(StoreId(request.leader().store_id()), sink);
  }
  if (status = CheckReport(request); !status.ok()) {
    malformed_.Increment();
    LOG_WARN("PD leader: ignored a region heartbeat: {}", status.ToString());
    return absl::OkStatus();
  }
  const RegionPtr region = RegionFromHeartbeat(request);
  const absl::StatusOr<Cluster::RegionUpdate> update = state->cluster.PutRegion(region);
  if (!update.ok()) {
    stale_.Increment();
    LOG_DEBUG("PD leader: ignored a region heartbeat: {}", update.status().ToString());
    return absl::OkStatus();
  }
  accepted_.Increment();
  for (const RegionId removed : update->removed) {
    state->operators.OnRegionGone(removed, *region);
    state->checks.Forget(removed);
  }
  if (update->must_save) Save(state, region->meta, update->to_delete);
  state->coordinator->Push(*region);
  return absl::OkStatus();
}

void HeartbeatApi::Save(const std::shared_ptr<LeaderState>& state, const metapb::Region& region,
                        const std::vector<RegionId>& to_delete) {
  {
    RegionSaves& saves = state->saves;
    MutexLock lock(saves.mutex);
    if (saves.waiting_bytes >= kMaxWaitingSaveBytes) {
      postponed_saves_.Increment();
      return state->cluster.OnNotDeleted(to_delete);
    }
    saves.waiting_bytes += region.ByteSizeLong();
    *saves.waiting.add_put() = region;
    for (const RegionId id : to_delete) saves.waiting.add_removed(id.value());
  }
  SaveWaitingRegions(store_, state);
}

}  // namespace flotilla::pd
