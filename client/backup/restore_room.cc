#include "client/backup/restore_room.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/backup/archive.h"
#include "client/toolkit/table.h"

namespace flotilla::backup {
namespace {

struct Occupied {
  // The most bytes that one replica of these regions takes.
  uint64_t bytes = 0;
  // The fewest voters that the placement rules want for one of them.
  uint64_t replicas = UINT64_MAX;
};

StatusTask AddRegions(Cluster& cluster, const KeyRange& range, Occupied& occupied) {
  steering::v1::GetRegionSizesRequest request;
  request.set_start_key(range.start);
  request.set_end_key(range.end);
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto sizes,
                        co_await cluster.CallPd<steering::v1::GetRegionSizesResponse>(
                            "flotilla.steering.v1.Steering/GetRegionSizes", request));
    for (const steering::v1::RegionSize& size : sizes.regions()) {
      occupied.bytes += size.approximate_bytes();
      occupied.replicas = std::min<uint64_t>(occupied.replicas, size.wanted_voters());
    }
    if (sizes.next_key() <= request.start_key()) co_return absl::OkStatus();
    request.set_start_key(sizes.next_key());
  }
}

}  // namespace

StatusTask CheckSpace(Cluster& cluster, const std::vector<Target>& targets, bool replaces) {
  uint64_t needed = 0;
  uint64_t freed = 0;
  Occupied occupied;
  for (const Target& target : targets) {
    needed += LeastBytesOf(target);
    if (target.ranges.empty()) continue;
    const client::KeyCodec& codec = target.keys->codec();
    const KeyRange whole = codec.WholeRange();
    const std::string& end = target.ranges.back().end;
    const KeyRange range = codec.ToRegionRange(
        {whole.start + target.ranges.front().start, end.empty() ? whole.end : whole.start + end});
    occupied.bytes = 0;
    CO_RETURN_IF_ERROR(co_await AddRegions(cluster, range, occupied));
    if (replaces && !target.is_absent) freed += occupied.bytes;
  }
  if (needed <= freed) co_return absl::OkStatus();
  needed -= freed;
  const steering::v1::GetStoresRequest request;
  CO_ASSIGN_OR_RETURN(const auto stores, co_await cluster.CallPd<steering::v1::GetStoresResponse>(
                                             "flotilla.steering.v1.Steering/GetStores", request));
  uint64_t usable = 0;
  for (const steering::v1::StoreDetail& store : stores.stores()) {
    // A store holds at most one replica of a row. One that has not reported may have any space.
    usable += store.stats().capacity() == 0 ? needed : std::min(needed, store.stats().available());
  }
  const uint64_t replicas = std::min<uint64_t>(occupied.replicas, stores.stores().size());
  if (usable >= needed * replicas) co_return absl::OkStatus();
  co_return absl::ResourceExhaustedError(fmt::format(
      "the restore needs at least {} more for {}, but the stores have room for {}, and nothing was "
      "restored; add stores or disks, or choose less with --keyspace",
      toolkit::HumanBytes(needed * replicas), toolkit::Counted(replicas, "replica"),
      toolkit::HumanBytes(usable)));
}

client::Task<ImportLimits> AskLimits(Cluster& cluster) {
  ImportLimits limits;
  const ClusterKeys::OnPiece<v1::FenceResponse> note = [&](auto& piece) -> StatusTask {
    const v1::FenceResponse& told = piece.response;
    if (told.max_entry_bytes() != 0) limits = {told.max_entry_bytes(), told.max_table_bytes()};
    co_return absl::OkStatus();
  };
  const ClusterKeys regions = cluster.OpenRegions();
  const std::vector<KeyRange> first = {{"", std::string(1, '\0')}};
  const std::optional<v1::Fence> no_change;
  (co_await regions.ChangeFences(first, no_change, v1::Fence::NONE, note)).IgnoreError();
  co_return limits;
}

absl::Status CheckSizes(const Target& target, const std::vector<Row>& rows, uint64_t limit) {
  for (const Row& row : rows) {
    const uint64_t bytes = row.key.size() + row.value.size();
    const auto has_row = [&](const KeyRange& range) { return range.Contains(row.key); };
    if (bytes <= limit || std::ranges::none_of(target.ranges, has_row)) continue;
    return absl::FailedPreconditionError(fmt::format(
        "one of the {} has {} bytes with its value, and nothing was restored; raise the "
        "stores' raft.max-entry, which is {}",
        NameOf(target.set), bytes, limit));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::backup
