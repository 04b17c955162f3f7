#include "client/backup/promotion.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/backup/archive.h"
#include "client/backup/mirror.h"
#include "client/backup/restore_fences.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/checksum.h"
#include "common/errors/errors.h"

namespace flotilla::backup {
namespace {

Scope ScopeOfMirror(const std::string& name) {
  const size_t dash = name.find('-');
  return dash == name.npos ? Scope() : Scope{name.substr(dash + 1)};
}

v1::Fence FenceOfMirror(const std::string& name) {
  v1::Fence fence;
  fence.set_backup_id(name);
  fence.set_restore_id(Xxh3(name));
  return fence;
}

// Keys that are a standby already, of whichever cluster, keep their fences.
StatusTask CloseSet(Cluster& source, const v1::KeySet& set, const std::optional<v1::Fence>& fence) {
  CO_ASSIGN_OR_RETURN(const ClusterKeys listed, co_await source.OpenListed(set));
  const ClusterKeys keys = source.WithoutRing(listed);
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await source.HasKeyspaces());
  const std::vector<KeyRange> ranges = RangesOf(set, has_keyspaces);
  bool is_open = false;
  const ClusterKeys::OnPiece<v1::FenceResponse> note = [&](auto& piece) -> StatusTask {
    is_open |= !IsOfMirror(piece.response.fence().phase());
    co_return absl::OkStatus();
  };
  const std::optional<v1::Fence> no_change;
  CO_RETURN_IF_ERROR(co_await keys.ChangeFences(ranges, no_change, v1::Fence::NONE, note));
  if (!is_open) co_return absl::OkStatus();
  co_return co_await FenceAlone(source, keys, ranges, fence);
}

}  // namespace

TaskOr<v1::Mirror> LoadMirror(Cluster& target, const std::string& name) {
  CO_ASSIGN_OR_RETURN(const v1::Jobs jobs, co_await target.GetJobs());
  const auto found = std::ranges::find(jobs.mirrors(), name, &v1::Mirror::name);
  co_return found == jobs.mirrors().end() ? v1::Mirror() : *found;
}

TaskOr<v1::Fence> NewWriter(Cluster& target, const std::string& name) {
  v1::Fence fence = FenceOfMirror(name);
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await target.NewTimestamp());
  fence.set_writer(now);
  co_return fence;
}

StatusTask FenceAlone(Cluster& cluster, const ClusterKeys& keys,
                      const std::vector<KeyRange>& ranges, const std::optional<v1::Fence>& fence) {
  // PD may merge a region with its neighbour between the split and the fence.
  constexpr int kAttempts = 3;
  absl::Status fenced;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    CO_RETURN_IF_ERROR(co_await cluster.Isolate(keys, ranges));
    fenced = co_await keys.ChangeFences(ranges, fence, fence->phase());
    if (!errors::Is(fenced, errors::kInvalidFence)) break;
  }
  co_return fenced;
}

TaskOr<std::optional<size_t>> LiftStandby(Cluster& target, const std::string& name,
                                          bool lifts_all) {
  CO_ASSIGN_OR_RETURN(std::optional<v1::Fence> wanted, co_await NewWriter(target, name));
  CO_ASSIGN_OR_RETURN(const std::vector<Fenced> all, co_await ListFenced(target));
  const auto standby = std::ranges::find(all, wanted->restore_id(),
                                         [](const Fenced& one) { return one.fence.restore_id(); });
  if (standby == all.end()) co_return std::optional<size_t>();
  std::map<v1::Fence::Phase, std::vector<KeyRange>> phases;
  const ClusterKeys::OnPiece<v1::FenceResponse> note = [&](auto& piece) -> StatusTask {
    phases[piece.response.fence().phase()].push_back(piece.range);
    co_return absl::OkStatus();
  };
  const ClusterKeys regions = target.OpenRegions();
  const std::optional<v1::Fence> no_change;
  CO_RETURN_IF_ERROR(
      co_await regions.ChangeFences(standby->regions, no_change, v1::Fence::NONE, note));
  const size_t kept = lifts_all ? 0 : std::exchange(phases[v1::Fence::COPYING], {}).size();
  // The first step shuts the mirror out, and the second waits for its last transaction.
  for (const bool lifts : {false, false, true}) {
    for (const v1::Fence::Phase phase : {v1::Fence::COPYING, v1::Fence::STANDBY}) {
      std::ranges::sort(phases[phase], {}, &KeyRange::start);
      wanted->set_phase(lifts ? v1::Fence::NONE : phase);
      CO_RETURN_IF_ERROR(co_await regions.ChangeFences(phases[phase], wanted, phase));
    }
  }
  if (kept == 0) CO_RETURN_IF_ERROR(co_await AwaitLifted(target, *wanted));
  co_return std::optional(kept);
}

TaskOr<bool> CloseSource(Cluster& source, uint64_t target_id, const v1::Mirror& promoted) {
  Scope scope = ScopeOfMirror(promoted.name());
  if (NameOfMirror(source.id(), scope) != promoted.name()) {
    co_return absl::NotFoundError(fmt::format("cluster {} has answered instead", source.id()));
  }
  // With API V1, a mirror has a set only if the keys are transactional.
  scope.is_transactional = !promoted.sets().empty();
  // The source need not keep changes any more, nor show a lag.
  (co_await ForgetInSource(source, target_id, scope)).IgnoreError();
  CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await source.ListSets(scope));
  std::optional<v1::Fence> fence = FenceOfMirror(NameOfMirror(target_id, scope));
  fence->set_phase(v1::Fence::STANDBY);
  CO_ASSIGN_OR_RETURN(const v1::Jobs jobs, co_await source.GetJobs());
  bool has_closed = false;
  // A set that cannot be closed is no reason to leave the others open.
  absl::Status failure;
  const std::function<StatusTask(size_t)> close = [&](size_t i) -> StatusTask {
    const v1::KeySet& set = contents.sets(static_cast<int>(i));
    // Both timestamps are the source's.
    const auto is_later = [&](const v1::Takeover& one) {
      return one.timestamp() > promoted.position() &&
             (!one.has_keyspace() || one.keyspace() == set.keyspace());
    };
    if (!HasFeed(set, contents.has_raw_history()) ||
        std::ranges::any_of(jobs.takeovers(), is_later))
      co_return absl::OkStatus();
    has_closed = true;
    const absl::Status closed = co_await CloseSet(source, set, fence);
    if (!absl::IsNotFound(closed)) failure.Update(closed);
    co_return absl::OkStatus();
  };
  CO_RETURN_IF_ERROR(co_await source.runtime().ForEach(contents.sets_size(), /*width=*/8, close));
  CO_RETURN_IF_ERROR(failure);
  co_return has_closed;
}

TaskOr<bool> IsClosedSource(Cluster& cluster, const std::string& name) {
  CO_ASSIGN_OR_RETURN(const std::vector<metapb::Region> regions, co_await cluster.FencedRegions());
  bool is_closed = false;
  for (const metapb::Region& region : regions) {
    const v1::Fence fence = FenceOf(region);
    if (fence.backup_id() != name) continue;
    if (!IsReplaced(fence)) co_return false;
    is_closed = true;
  }
  co_return is_closed;
}

StatusTask TakeBack(Cluster& source, const std::string& name) {
  v1::JobsChange change;
  v1::Takeover& takeover = *change.mutable_record_takeover();
  if (const Scope scope = ScopeOfMirror(name); scope.keyspace)
    takeover.set_keyspace(*scope.keyspace);
  co_return co_await source.ChangeJobs(change);
}

}  // namespace flotilla::backup
