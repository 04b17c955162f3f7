#include "client/cli/recovery.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// For one answer of a store. One that does not answer in time is asked again with the next look.
constexpr env::Duration kAnswerLimit = std::chrono::seconds(5);
// A store syncs its log for each.
constexpr int kRevivalsInOneCall = 200;

void ToProto(const KeyRange& range, pdpb::KeyRange* out) {
  out->set_start_key(range.start);
  out->set_end_key(range.end);
}

}  // namespace

absl::Status Recovery::GiveUpStores(bool check_only) {
  ASSIGN_OR_RETURN(client::Admin* const pd, admin());
  std::set<StoreId> ids;
  for (const uint64_t id : lost_) ids.insert(StoreId(id));
  return pd->GiveUpStores(ids, check_only);
}

absl::Status Recovery::FindStores(client::Admin& pd) {
  ASSIGN_OR_RETURN(const std::vector<steering::v1::StoreDetail> stores, pd.steering().Stores());
  stores_.clear();
  for (const steering::v1::StoreDetail& store : stores) {
    const uint64_t id = store.store().id();
    if (store.store().physically_destroyed()) lost_.insert(id);
    if (!lost_.contains(id)) stores_[id] = {id, store.store().address(), store.peers()};
  }
  return absl::OkStatus();
}

absl::StatusOr<RecoveryPlan> Recovery::Look() {
  ASSIGN_OR_RETURN(client::Admin* const pd, admin());
  RETURN_IF_ERROR(FindStores(*pd));
  RecoveryView view;
  ASSIGN_OR_RETURN(view.regions, pd->Regions({}));
  view.lost = lost_;
  // Those that PD does not know may be there all the same.
  for (const pdpb::Region& region : view.regions) {
    for (const metapb::Peer& peer : region.region().peers()) {
      const uint64_t store = peer.store_id();
      if (!stores_.contains(store) && !lost_.contains(store)) view.silent.insert(store);
    }
  }
  const std::vector<KeyRange> ranges = RangesInDoubt(view.regions, lost_);
  if (!ranges.empty()) {
    for (const auto& [id, store] : stores_) {
      const absl::Status answered = Survey(store, ranges, view.survivors);
      if (absl::IsUnavailable(answered) || absl::IsDeadlineExceeded(answered)) {
        view.silent.insert(id);
      } else {
        RETURN_IF_ERROR(answered);
      }
    }
  }
  return MakeRecoveryPlan(view);
}

absl::Status Recovery::Survey(const Store& store, std::vector<KeyRange> ranges,
                              std::vector<Survivor>& survivors) {
  ASSIGN_OR_RETURN(client::Admin* const pd, admin());
  while (!ranges.empty()) {
    recovery::v1::SurveyRequest request;
    request.set_cluster_id(pd->cluster_id());
    for (const KeyRange& range : ranges) ToProto(range, request.add_ranges());
    ASSIGN_OR_RETURN(const recovery::v1::SurveyResponse response,
                     context_.session.probe().Survey(store.address, request, kAnswerLimit));
    for (const recovery::v1::Replica& replica : response.replicas()) {
      // Without a region: it has just gone.
      if (replica.region().id() != 0) survivors.push_back({store.id, replica});
    }
    const std::string& more_from = response.more_from();
    if (more_from.empty()) break;
    std::erase_if(ranges, [&more_from](const KeyRange& range) {
      return !range.end.empty() && range.end <= more_from;
    });
    if (!ranges.empty()) ranges[0].start = std::max(ranges[0].start, more_from);
  }
  return absl::OkStatus();
}

void Recovery::Revive(const RecoveryPlan& plan) {
  refusals_.clear();
  std::map<uint64_t, std::vector<recovery::v1::ReviveRequest>> requests;  // By store.
  for (const RegionPlan& region : plan.regions) {
    if (region.step != RecoveryStep::kRevive) continue;
    auto& of_store = requests[region.survivors.front().store];
    if (of_store.empty() || of_store.back().revivals_size() >= kRevivalsInOneCall) {
      of_store.emplace_back();
      for (const uint64_t id : lost_) of_store.back().add_lost_store_ids(id);
    }
    *of_store.back().add_revivals() = region.revival;
  }
  const auto pd = admin();
  if (!pd.ok()) return;
  for (auto& [store, of_store] : requests) {
    for (recovery::v1::ReviveRequest& request : of_store) {
      request.set_cluster_id((*pd)->cluster_id());
      const auto response =
          context_.session.probe().Revive(stores_[store].address, request, 6 * kAnswerLimit);
      if (response.ok()) {
        for (const auto& refusal : response->refusals()) {
          refusals_[refusal.region_id()] = refusal.reason();
        }
        continue;
      }
      for (const recovery::v1::Revival& revival : request.revivals()) {
        refusals_[revival.region_id()] = std::string(FromAbsl(response.status().message()));
      }
    }
  }
}

void Recovery::Create(const RecoveryPlan& plan) {
  const auto pd = admin();
  if (!pd.ok() || stores_.empty()) return;
  for (const RegionPlan& region : plan.regions) {
    if (region.step != RecoveryStep::kCreate) continue;
    const auto id = (*pd)->NewIds(2);
    if (!id.ok()) return;
    const auto by_peers = [](const auto& a, const auto& b) {
      return a.second.peers < b.second.peers;
    };
    Store& store = std::min_element(stores_.begin(), stores_.end(), by_peers)->second;
    recovery::v1::CreateEmptyRequest request;
    request.set_cluster_id((*pd)->cluster_id());
    metapb::Region& meta = *request.mutable_region();
    meta.set_id(*id);
    meta.set_start_key(region.range.start);
    meta.set_end_key(region.range.end);
    meta.mutable_region_epoch()->set_conf_ver(1);
    meta.mutable_region_epoch()->set_version(region.version);
    metapb::Peer& peer = *meta.add_peers();
    peer.set_id(*id + 1);
    peer.set_store_id(store.id);
    ++store.peers;
    const absl::Status created =
        context_.session.probe().CreateEmpty(store.address, request, kAnswerLimit);
    if (!created.ok()) refusals_[0] = std::string(FromAbsl(created.message()));
  }
}

}  // namespace flotilla::cli
