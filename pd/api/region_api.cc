#include "pd/api/region_api.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/base/key_text.h"
#include "common/base/status_macros.h"
#include "common/pdclient/majority.h"
#include "pd/api/visible_regions.h"
#include "pd/schedule/placement/placement_rules.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/ring_plan.h"

namespace flotilla::pd {
namespace {

template <typename Response>
void FillRegion(const RegionInfo& region, Response* response) {
  *response->mutable_region() = region.meta;
  if (region.HasLeader()) *response->mutable_leader() = region.leader;
  response->mutable_down_peers()->Assign(region.down_peers.begin(), region.down_peers.end());
  response->mutable_pending_peers()->Assign(region.pending_peers.begin(),
                                            region.pending_peers.end());
}

void AnswerRegion(const RegionPtr& region, pdpb::GetRegionResponse* response, rpc::Done done) {
  if (region != nullptr) FillRegion(*region, response);
  std::move(done)(absl::OkStatus());
}

// 0: all regions.
size_t ScanLimit(int32_t asked) { return asked <= 0 ? 0 : static_cast<size_t>(asked); }

absl::Status CheckRange(const KeyRange& range) {
  if (range.end.empty() || range.start <= range.end) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("invalid key range: start key ", QuotedKey(range.start),
                   " is greater than end key ", QuotedKey(range.end)));
}

// In the order of keys, with ranges joined that overlap or touch. Empty ones are left out.
absl::StatusOr<std::vector<KeyRange>> MergedRanges(const pdpb::BatchScanRegionsRequest& request) {
  std::vector<KeyRange> ranges;
  for (const pdpb::KeyRange& asked : request.ranges()) {
    ranges.push_back({asked.start_key(), asked.end_key()});
    RETURN_IF_ERROR(CheckRange(ranges.back()));
    if (ranges.back().IsEmpty()) ranges.pop_back();
  }
  std::sort(ranges.begin(), ranges.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  std::vector<KeyRange> merged;
  for (KeyRange& range : ranges) {
    if (merged.empty() || (!merged.back().end.empty() && merged.back().end < range.start)) {
      merged.push_back(std::move(range));
    } else if (!merged.back().end.empty() && (range.end.empty() || range.end > merged.back().end)) {
      merged.back().end = std::move(range.end);
    }
  }
  return merged;
}

// Empty when `regions` cover `range` without a gap; otherwise the first key that is missing. A scan
// that was cut by its limit covers as far as it goes.
std::optional<std::string> FirstGap(const KeyRange& range, const std::vector<RegionPtr>& regions,
                                    bool cut) {
  std::string covered = range.start;
  for (const RegionPtr& region : regions) {
    if (region->start() > covered) return covered;
    if (region->end().empty()) return std::nullopt;
    covered = region->end();
  }
  if (cut || (!range.end.empty() && covered >= range.end)) return std::nullopt;
  return covered;
}

void FillSize(const ScheduleView& view, const RegionInfo& region, steering::v1::RegionSize* size) {
  size->set_wanted_voters(VotersOf(view.directives.rules.At(region.start())));
  for (std::string& text : ViolationsOf(view, region)) size->add_violations(std::move(text));
  size->set_region_id(region.id().value());
  size->set_approximate_bytes(region.approximate_bytes);
  size->set_approximate_keys(region.approximate_keys);
  if (region.interval_seconds == 0) return;
  const auto rate = [&region](uint64_t count) {
    return static_cast<double>(count) / static_cast<double>(region.interval_seconds);
  };
  size->set_written_bytes_per_second(rate(region.bytes_written));
  size->set_written_keys_per_second(rate(region.keys_written));
  size->set_read_bytes_per_second(rate(region.bytes_read));
  size->set_read_keys_per_second(rate(region.keys_read));
}

// What a summary needs of a store.
struct StoreTraits {
  bool is_missed = true;
  bool is_doubtful = false;
  // The hashes of its host, node and zone; 0: it lacks that label.
  std::array<size_t, 3> places = {};
};
using TraitsOfStores = absl::flat_hash_map<uint64_t, StoreTraits>;

TraitsOfStores TraitsOf(const Cluster& cluster, const summary::v1::GetRegionsRequest& request) {
  const std::array<std::string, 3> labels = {"host", "node", "zone"};
  TraitsOfStores all;
  cluster.WithView([&](const ClusterView& view) {
    for (const auto& [id, store] : view.stores) {
      StoreTraits& traits = all[id.value()];
      traits.is_missed = !store.IsAlive(view.now) || store.IsUnreachable(view.now);
      for (size_t i = 0; i < labels.size(); ++i) {
        const std::string_view place = store.Label(labels[i]);
        if (!place.empty()) traits.places[i] = std::hash<std::string_view>()(place);
      }
    }
  });
  for (const uint64_t id : request.doubtful_stores()) all[id].is_doubtful = true;
  return all;
}

// See RegionGroup in summary.proto.
std::string KindOf(const ScheduleView& view, const RegionInfo& region, TraitsOfStores& stores) {
  absl::InlinedVector<std::pair<int, uint64_t>, 5> peers;
  std::array<size_t, 3> shared = {};
  for (const metapb::Peer& peer : region.meta.peers()) {
    const PeerId id(peer.id());
    const StoreTraits& store = stores[peer.store_id()];
    for (size_t i = 0; i < shared.size(); ++i)
      shared[i] = peers.empty() || shared[i] == store.places[i] ? store.places[i] : 0;
    const int lag = 2 * region.IsDown(id) + region.IsPending(id);
    const bool is_named = lag > 0 || store.is_missed || store.is_doubtful;
    peers.emplace_back(8 * peer.role() + 4 * (peer.id() == region.leader.id()) + lag,
                       is_named ? peer.store_id() : 0);
  }
  std::ranges::sort(peers);
  std::string kind = absl::StrCat(VotersOf(view.directives.rules.At(region.start())));
  const auto append = [&kind](int mark, uint64_t number) {
    kind += static_cast<char>(mark);
    if (number != 0) absl::StrAppend(&kind, number);
  };
  for (const auto& [state, store] : peers) append('A' + state, store);
  for (const size_t place : shared) append('/', place);
  for (const std::string& text : ViolationsOf(view, region)) kind += text;
  if (!backup::IsFenced(region.meta)) return kind;
  const backup::v1::Fence fence = backup::FenceOf(region.meta);
  return absl::StrCat(kind, " fence ", static_cast<int>(fence.phase()), fence.backup_id());
}

}  // namespace

void RegionApi::GetRegion(const pdpb::GetRegionRequest& request, pdpb::GetRegionResponse* response,
                          rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  AnswerRegion(visible.GetRegionByKey(request.region_key()), response, std::move(call.done));
}

void RegionApi::GetPrevRegion(const pdpb::GetRegionRequest& request,
                              pdpb::GetRegionResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  AnswerRegion(visible.GetPreviousRegion(request.region_key()), response, std::move(call.done));
}

void RegionApi::GetRegionByID(const pdpb::GetRegionByIDRequest& request,
                              pdpb::GetRegionResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  AnswerRegion(visible.GetRegion(RegionId(request.region_id())), response, std::move(call.done));
}

void RegionApi::QueryRegion(const pdpb::QueryRegionRequest& request,
                            pdpb::QueryRegionResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  const auto add = [response](const RegionPtr& region) -> uint64_t {
    if (region == nullptr) return 0;
    const uint64_t id = region->meta.id();
    auto& regions = *response->mutable_regions_by_id();
    if (!regions.contains(id)) FillRegion(*region, &regions[id]);
    return id;
  };
  for (const std::string& key : request.keys()) {
    response->add_key_id_map(add(visible.GetRegionByKey(key)));
  }
  for (const std::string& key : request.prev_keys()) {
    response->add_prev_key_id_map(add(visible.GetPreviousRegion(key)));
  }
  for (const uint64_t id : request.ids()) add(visible.GetRegion(RegionId(id)));
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::ScanRegions(const pdpb::ScanRegionsRequest& request,
                            pdpb::ScanRegionsResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  const KeyRange range{request.start_key(), request.end_key()};
  if (const absl::Status status = CheckRange(range); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(call.done));
  }
  std::vector<RegionPtr> regions;
  if (!range.IsEmpty()) regions = visible.ScanRegions(range, ScanLimit(request.limit()));
  for (const RegionPtr& region : regions) {
    // Older clients read the two lists side by side: an unknown leader is an empty peer.
    *response->add_region_metas() = region->meta;
    *response->add_leaders() = region->leader;
    FillRegion(*region, response->add_regions());
  }
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::BatchScanRegions(const pdpb::BatchScanRegionsRequest& request,
                                 pdpb::BatchScanRegionsResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  const absl::StatusOr<std::vector<KeyRange>> ranges = MergedRanges(request);
  if (!ranges.ok()) {
    return FinishWithError(ranges.status(), response->mutable_header(), std::move(call.done));
  }
  const size_t limit = ScanLimit(request.limit());
  RegionId last;
  for (const KeyRange& range : *ranges) {
    const size_t room = limit - static_cast<size_t>(response->regions_size());
    if (limit != 0 && room == 0) break;
    // The first region may be the one in which the last range ended, and one more than the limit
    // shows that the range continues.
    std::vector<RegionPtr> regions = visible.ScanRegions(range, limit == 0 ? 0 : room + 2);
    const size_t shared = !regions.empty() && regions.front()->id() == last ? 1 : 0;
    const bool cut = limit != 0 && regions.size() > room + shared;
    if (cut) regions.resize(room + shared);
    const std::optional<std::string> gap = FirstGap(range, regions, cut);
    if (gap.has_value() && request.contain_all_key_range()) {
      response->clear_regions();
      SetHeaderError(response->mutable_header(), pdpb::REGIONS_NOT_CONTAIN_ALL_KEY_RANGE,
                     absl::StrCat("no region is known for key ", QuotedKey(*gap)));
      break;
    }
    for (size_t i = shared; i < regions.size(); ++i) {
      FillRegion(*regions[i], response->add_regions());
    }
    if (!regions.empty()) last = regions.back()->id();
  }
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::GetRegionSizes(const steering::v1::GetRegionSizesRequest& request,
                               steering::v1::GetRegionSizesResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  const KeyRange range{request.start_key(), request.end_key()};
  std::vector<RegionPtr> regions;
  if (!range.IsEmpty()) regions = visible.ScanRegions(range, kSizesPerPage);
  state->coordinator->LookAtEach(regions, [&](const ScheduleView& view, const RegionInfo& region) {
    if (!region.HasLeader() || VisibleRegions::IsStandIn(region)) return;
    FillSize(view, region, response->add_regions());
  });
  if (regions.size() == kSizesPerPage) response->set_next_key(regions.back()->end());
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::GetSummary(const summary::v1::GetRegionsRequest& request,
                           summary::v1::GetRegionsResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  const std::vector<RegionPtr> regions =
      visible.ScanRegions({request.start_key(), ""}, kSummarizedPerPage);
  TraitsOfStores stores = TraitsOf(state->cluster, request);
  const absl::flat_hash_set<uint64_t> wanted(request.wanted_regions().begin(),
                                             request.wanted_regions().end());
  absl::flat_hash_map<std::string, summary::v1::RegionGroup*> groups;
  const std::string* covered = &request.start_key();
  state->coordinator->LookAtEach(regions, [&](const ScheduleView& view, const RegionInfo& region) {
    if (region.start() > *std::exchange(covered, &region.end()))
      response->add_after_gaps(region.meta.id());
    const auto runs = [&](const metapb::Peer& peer) { return !stores[peer.store_id()].is_missed; };
    const bool is_single = wanted.contains(region.meta.id()) || VisibleRegions::IsStandIn(region) ||
                           (request.wants_unavailable() && !HasMajority(region.meta, runs));
    const std::string kind = is_single ? "" : KindOf(view, region, stores);
    summary::v1::RegionGroup*& group = groups[kind];
    if (group == nullptr || is_single) {
      group = response->add_groups();
      group->set_kind(kind);
      FillRegion(region, group->mutable_example());
      if (region.HasLeader() && !VisibleRegions::IsStandIn(region))
        FillSize(view, region, group->mutable_size());
    }
    group->set_count(group->count() + 1);
    if (VisibleRegions::IsStandIn(region)) return;
    response->set_approximate_bytes(response->approximate_bytes() + region.approximate_bytes);
    response->set_approximate_keys(response->approximate_keys() + region.approximate_keys);
  });
  if (regions.size() == kSummarizedPerPage) {
    response->set_next_key(*covered);
  } else if (regions.empty() || !covered->empty()) {
    response->add_after_gaps(0);
  }
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::GetHotKeys(const steering::v1::GetHotKeysRequest& request,
                           steering::v1::GetHotKeysResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterWithRegions(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  const VisibleRegions visible(&state->cluster, call.caller.get());
  for (registry::v1::HotKey& key : state->hot_keys.Get()) {
    if (visible.Shows(key.key())) *response->add_keys() = std::move(key);
  }
  std::move(call.done)(absl::OkStatus());
}

void RegionApi::GetRingPlan(const steering::v1::GetRingPlanRequest& request,
                            steering::v1::GetRingPlanResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto plan = PlanRing(state->cluster, *state->directives.Get(), request);
  if (!plan.ok())
    return FinishWithError(plan.status(), response->mutable_header(), std::move(done));
  response->MergeFrom(*plan);
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
