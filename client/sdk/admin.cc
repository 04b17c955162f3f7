#include "client/sdk/admin.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <string>
#include <utility>

#include "absl/types/span.h"
#include "client/sdk/core.h"
#include "client/sdk/pd_call.h"
#include "client/sdk/range/range_calls.h"
#include "client/sdk/region_op.h"
#include "client/sdk/txn/await.h"
#include "common/base/abridged.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/detours.h"
#include "flotilla/client/internal/undetermined.h"
#include "flotilla/recovery.pb.h"

namespace flotilla::client {
namespace {

using pdclient::PdClient;
using pdclient::Waiter;

// Calls a method of `pd` and waits for its T.
template <typename T, typename Method, typename... Args>
absl::StatusOr<T> WaitForPd(PdClient* pd, Method method, Args&&... args) {
  Waiter<T> waiter;
  (pd->*method)(std::forward<Args>(args)..., waiter.callback());
  return waiter.Wait();
}

constexpr int kRegionsPerPage = 1000;
// A store splits at up to 512 keys in one step. This smaller number finishes well within
// ClientOptions::request_timeout, even on a busy machine.
constexpr size_t kSplitKeysPerRequest = 128;
// Consecutive requests without a response.
constexpr int kMaxUnansweredSplits = 3;
// PD learns of new regions shortly after a split. Until then it may have none for their keys.
constexpr env::Duration kSplitReportTime = std::chrono::milliseconds(200);
constexpr int kMaxSplitReportTimes = 50;

template <typename Response, typename Request>
absl::StatusOr<Response> CallMembership(PdClient* pd, const std::string& method, Request request) {
  return CallPd<Response>(pd, "flotilla.membership.v1.Membership/" + method, std::move(request));
}

void AfterSplitReports(Core* core, pdclient::StatusCallback done) {
  core->executor().PostAfter(
      kSplitReportTime, [done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
}

absl::StatusOr<std::vector<pdpb::Region>> RegionsOf(pdclient::PdClient* pd, KeyRange range,
                                                    size_t limit) {
  std::vector<pdpb::Region> regions;
  while (true) {
    Waiter<std::vector<pdpb::Region>> waiter;
    pd->ScanRegions(range, kRegionsPerPage, waiter.callback());
    ASSIGN_OR_RETURN(std::vector<pdpb::Region> page, waiter.Wait());
    for (pdpb::Region& region : page) {
      regions.push_back(std::move(region));
      if (regions.size() == limit) return regions;
    }
    if (page.size() < kRegionsPerPage || regions.back().region().end_key().empty()) return regions;
    range.start = regions.back().region().end_key();
    if (range.IsEmpty()) return regions;
  }
}

// The regions that a request made, and how many of its keys it served.
struct SplitParts {
  size_t keys = 0;
  std::vector<metapb::Region> regions;
};

// Splits the region that holds the first of some keys at all of them that it holds.
class SplitOp final : public TypedRegionOp<&methods::kSplitRegion> {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<SplitParts>) &&>;

  // `keys`: request keys in order, at least one. They must outlive it.
  SplitOp(OperationScope scope, RetryBudget budget, absl::Span<const std::string> keys, Done done)
      // A delayed duplicate carries a stale epoch and is rejected.
      : TypedRegionOp(scope.core(), Effect::kRepeatableWrite, budget),
        scope_(scope),
        keys_(keys),
        done_(std::move(done)) {
    // Plain keys stay plain in region metadata; all others are encoded by the store.
    request_.set_is_raw_kv(!scope.core()->codec().encodes_region_keys());
  }

 private:
  Locator::Position position() const override { return {keys_.front()}; }
  void FitTo(const CachedRegion& region) override {
    const std::string& end = region.range().end;
    request_.clear_split_keys();
    for (const std::string& key : keys_) {
      if (!end.empty() && key >= end) break;
      request_.add_split_keys(key);
    }
  }
  absl::StatusOr<bool> Accept() override { return true; }
  void Finish(absl::Status status) override {
    const OperationScope scope = scope_;
    scope.Record(status);
    SplitParts parts{static_cast<size_t>(request_.split_keys_size()),
                     {response_.regions().begin(), response_.regions().end()}};
    std::move(done_)(ValueUnless(status, std::move(parts)));
    delete this;
    scope.End();
  }

  const OperationScope scope_;
  const absl::Span<const std::string> keys_;
  Done done_;
};

void StartSplit(Core* core, absl::Span<const std::string> keys, SplitOp::Done done) {
  if (absl::Status status = core->BeginOperation(); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  (new SplitOp(OperationScope(core, Operation::kSplit), core->BudgetFor({}),
               keys.first(std::min(keys.size(), kSplitKeysPerRequest)), std::move(done)))
      ->Start();
}

// `keys` are request keys in order.
Task<absl::StatusOr<std::vector<metapb::Region>>> SplitAt(Core* core, PdClient* pd,
                                                          std::vector<std::string> keys) {
  using txn::Await;
  const KeyCodec& codec = core->codec();
  std::vector<metapb::Region> regions;
  int unanswered = 0;
  int unknown = 0;  // Consecutive "no region" responses from PD.
  for (absl::Span<const std::string> rest = keys; !rest.empty();) {
    const KeyRange from{codec.ToRegionKey(rest.front()), ""};
    const auto holder =
        co_await Await<absl::StatusOr<pdpb::Region>>(&PdClient::GetRegion, pd, from.start);
    if (absl::IsNotFound(holder.status()) && unknown++ < kMaxSplitReportTimes) {
      (co_await Await<absl::Status>(&AfterSplitReports, core)).IgnoreError();
      continue;
    }
    CO_RETURN_IF_ERROR(holder.status());
    unknown = 0;
    if (holder->region().start_key() == from.start) {
      rest.remove_prefix(1);
      continue;
    }
    auto parts = co_await Await<absl::StatusOr<SplitParts>>(&StartSplit, core, rest);
    if (internal::IsUndetermined(parts.status()) && unanswered++ < kMaxUnansweredSplits) {
      (co_await Await<absl::Status>(&AfterSplitReports, core)).IgnoreError();
      const int most = kSplitKeysPerRequest;
      auto made = co_await Await<absl::StatusOr<std::vector<pdpb::Region>>>(&PdClient::ScanRegions,
                                                                            pd, from, most);
      CO_RETURN_IF_ERROR(made.status());
      for (pdpb::Region& one : *made) {
        if (rest.empty() || one.region().start_key() != codec.ToRegionKey(rest.front())) break;
        regions.push_back(std::move(*one.mutable_region()));
        rest.remove_prefix(1);
      }
      continue;
    }
    CO_RETURN_IF_ERROR(parts.status());
    unanswered = 0;
    rest.remove_prefix(parts->keys);
    // This request may have cut what the one before left on the right.
    if (!regions.empty() &&
        std::ranges::count(parts->regions, regions.back().id(), &metapb::Region::id) > 0) {
      regions.pop_back();
    }
    std::ranges::move(parts->regions, std::back_inserter(regions));
  }
  co_return regions;
}

}  // namespace

using membership::v1::MemberDetail;

absl::StatusOr<membership::v1::GetMembersResponse> PdMembers::Describe() {
  return CallMembership<membership::v1::GetMembersResponse>(pd_, "GetMembers",
                                                            membership::v1::GetMembersRequest());
}

absl::StatusOr<std::vector<MemberDetail>> PdMembers::List() {
  ASSIGN_OR_RETURN(const membership::v1::GetMembersResponse response, Describe());
  return std::vector<MemberDetail>(response.members().begin(), response.members().end());
}

absl::StatusOr<MemberDetail> PdMembers::Find(std::string_view name_or_id) {
  ASSIGN_OR_RETURN(const std::vector<MemberDetail> members, List());
  const MemberDetail* found = nullptr;
  for (const MemberDetail& one : members) {
    if (one.member().name() != name_or_id && std::to_string(one.member().id()) != name_or_id) {
      continue;
    }
    if (found != nullptr) {
      return absl::InvalidArgumentError(
          fmt::format("{} is the name of one member and the id of another one", name_or_id));
    }
    found = &one;
  }
  if (found != nullptr) return *found;
  std::string names;
  for (const MemberDetail& one : members)
    names += (names.empty() ? "" : ", ") + one.member().name();
  return absl::NotFoundError(fmt::format("PD has no member {}; it has {}", name_or_id, names));
}

absl::Status PdMembers::Remove(uint64_t id) {
  membership::v1::RemoveMemberRequest request;
  request.set_member_id(id);
  return CallMembership<membership::v1::RemoveMemberResponse>(pd_, "RemoveMember",
                                                              std::move(request))
      .status();
}

absl::Status PdMembers::TransferLeader(uint64_t id) {
  membership::v1::TransferLeaderRequest request;
  request.set_member_id(id);
  return CallMembership<membership::v1::TransferLeaderResponse>(pd_, "TransferLeader",
                                                                std::move(request))
      .status();
}

absl::StatusOr<pdpb::GetMembersResponse> Admin::Members() {
  return WaitForPd<pdpb::GetMembersResponse>(pd_, &PdClient::GetMembers);
}

absl::StatusOr<std::vector<metapb::Store>> Admin::Stores() {
  auto stores = WaitForPd<std::vector<metapb::Store>>(pd_, &PdClient::GetAllStores,
                                                      /*exclude_tombstones=*/true);
  if (const auto detours = pd_->detours(); detours && stores.ok()) detours->SetStores(*stores);
  return stores;
}

absl::StatusOr<std::vector<metapb::Store>> Admin::AllStores() {
  return WaitForPd<std::vector<metapb::Store>>(pd_, &PdClient::GetAllStores,
                                               /*exclude_tombstones=*/false);
}

absl::StatusOr<metapb::Store> Admin::StoreById(StoreId id) {
  return WaitForPd<metapb::Store>(pd_, &PdClient::GetStore, id);
}

absl::StatusOr<uint64_t> Admin::DeclareLost(StoreId id) {
  return WaitForPd<uint64_t>(pd_, &PdClient::DeclareLost, id);
}

absl::Status Admin::GiveUpStores(const std::set<StoreId>& ids, bool check_only) {
  recovery::v1::GiveUpStoresRequest request;
  for (const StoreId id : ids) request.add_store_ids(id.value());
  request.set_check_only(check_only);
  const char* const method = "flotilla.recovery.v1.StoreLoss/GiveUpStores";
  return CallPd<recovery::v1::GiveUpStoresResponse>(pd_, method, std::move(request)).status();
}

absl::StatusOr<uint64_t> Admin::NewIds(uint32_t count) {
  return WaitForPd<uint64_t>(pd_, &PdClient::AllocIds, count);
}

absl::StatusOr<std::vector<pdpb::Region>> Admin::Regions(KeyRange range, size_t limit) {
  return RegionsOf(pd_, std::move(range), limit);
}

absl::StatusOr<pdpb::Region> Admin::RegionById(RegionId id) {
  return WaitForPd<pdpb::Region>(pd_, &PdClient::GetRegionById, id);
}

absl::StatusOr<bool> Admin::DropKnown(std::vector<metapb::Region>& parts) {
  if (parts.empty()) return true;
  ASSIGN_OR_RETURN(const std::vector<pdpb::Region> known,
                   Regions({parts.front().start_key(), parts.back().end_key()}));
  std::map<uint64_t, uint64_t> versions;
  for (const pdpb::Region& one : known) {
    versions[one.region().id()] = one.region().region_epoch().version();
  }
  std::erase_if(parts, [&](const metapb::Region& part) {
    return versions[part.id()] >= part.region_epoch().version();
  });
  return parts.empty();
}

absl::StatusOr<pdpb::Region> Admin::RegionBefore(std::string_view region_key) {
  return WaitForPd<pdpb::Region>(pd_, &PdClient::GetPrevRegion, region_key);
}

absl::StatusOr<std::vector<repair::v1::RegionCheck>> Admin::Checks() {
  return WaitForPd<std::vector<repair::v1::RegionCheck>>(pd_, &PdClient::GetChecks);
}

absl::StatusOr<repair::v1::RebuildReplicaResponse> Admin::Rebuild(RegionId region, StoreId store) {
  return WaitForPd<repair::v1::RebuildReplicaResponse>(pd_, &PdClient::RebuildReplica, region,
                                                       store);
}

absl::StatusOr<std::vector<keyspacepb::KeyspaceMeta>> Admin::Keyspaces() {
  std::vector<keyspacepb::KeyspaceMeta> keyspaces;
  while (true) {
    const uint32_t first = keyspaces.empty() ? 0 : keyspaces.back().id() + 1;
    Waiter<std::vector<keyspacepb::KeyspaceMeta>> waiter;
    pd_->GetKeyspaces(KeyspaceId(first), waiter.callback());
    ASSIGN_OR_RETURN(std::vector<keyspacepb::KeyspaceMeta> page, waiter.Wait());
    if (page.empty()) return keyspaces;
    std::move(page.begin(), page.end(), std::back_inserter(keyspaces));
  }
}

absl::StatusOr<keyspacepb::KeyspaceMeta> Admin::KeyspaceByName(std::string_view name) {
  // PD would return the default keyspace, as the public protocol demands.
  if (name.empty()) return absl::InvalidArgumentError("the name of the keyspace is empty");
  absl::StatusOr<keyspacepb::KeyspaceMeta> keyspace =
      WaitForPd<keyspacepb::KeyspaceMeta>(pd_, &PdClient::LoadKeyspace, name);
  if (!absl::IsNotFound(keyspace.status())) return keyspace;
  return absl::NotFoundError(fmt::format("there is no keyspace {}", Abridged(name)));
}

absl::StatusOr<keyspacepb::KeyspaceMeta> Admin::CreateKeyspace(
    std::string_view name, const std::map<std::string, std::string>& config) {
  return WaitForPd<keyspacepb::KeyspaceMeta>(pd_, &PdClient::CreateKeyspace, name, config);
}

absl::StatusOr<keyspace::v1::DeleteKeyspaceResponse> Admin::DeleteKeyspace(std::string_view name) {
  keyspace::v1::DeleteKeyspaceRequest request;
  request.set_name(std::string(name));
  return CallPd<keyspace::v1::DeleteKeyspaceResponse>(
      pd_, "flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace", std::move(request));
}

absl::StatusOr<std::vector<StoreId>> Admin::StoresWithDeletedKeys(uint64_t version) {
  keyspace::v1::GetDeletionRequest request;
  request.set_version(version);
  ASSIGN_OR_RETURN(const auto response,
                   CallPd<keyspace::v1::GetDeletionResponse>(
                       pd_, "flotilla.keyspace.v1.KeyspaceAdmin/GetDeletion", std::move(request)));
  return std::vector<StoreId>(response.waiting_stores().begin(), response.waiting_stores().end());
}

absl::StatusOr<std::vector<audit::v1::Entry>> Admin::AuditLog(size_t limit) {
  ASSIGN_OR_RETURN(const auto log, AuditLog(limit, 0, /*with_writes=*/false));
  return std::vector(log.entries().begin(), log.entries().end());
}

absl::StatusOr<audit::v1::GetEntriesResponse> Admin::AuditLog(size_t limit, uint64_t after_id,
                                                              bool with_writes) {
  audit::v1::GetEntriesRequest request;
  request.set_after_id(after_id);
  request.set_with_writes(with_writes);
  audit::v1::GetEntriesResponse log;
  for (bool is_first = true;; is_first = false) {
    const auto count = static_cast<size_t>(log.entries_size());
    if (limit > 0)
      request.set_limit(static_cast<uint32_t>(std::min<size_t>(limit - count, UINT32_MAX)));
    ASSIGN_OR_RETURN(auto page, CallPd<audit::v1::GetEntriesResponse>(
                                    pd_, "flotilla.audit.v1.AuditLog/GetEntries", request));
    if (is_first) log.set_last_id(page.last_id());
    log.set_dropped_id(page.dropped_id());
    if (page.entries().empty()) return log;
    request.set_before_id(page.entries().rbegin()->id());
    for (audit::v1::Entry& entry : *page.mutable_entries()) *log.add_entries() = std::move(entry);
    const bool is_full = limit > 0 && static_cast<size_t>(log.entries_size()) >= limit;
    if (is_full || request.before_id() - 1 <= after_id) return log;
  }
}

absl::StatusOr<usage::v1::GetUsageResponse> Admin::Usage() {
  return CallPd<usage::v1::GetUsageResponse>(pd_, "flotilla.usage.v1.Usage/GetUsage",
                                             usage::v1::GetUsageRequest());
}

absl::StatusOr<pdpb::Region> RegionAdmin::HolderOf(std::string_view request_key) {
  return WaitForPd<pdpb::Region>(pd_, &PdClient::GetRegion, codec().ToRegionKey(request_key));
}

absl::StatusOr<pdpb::Region> RegionAdmin::RegionOf(std::string_view user_key) {
  return HolderOf(codec().ToRequestKey(user_key));
}

absl::StatusOr<std::vector<std::string>> RegionAdmin::BordersIn(const KeyRange& range) {
  // On a ring every arc has keys of the range.
  const KeyRange keys = codec().is_hashed() ? codec().WholeRange() : codec().ToRequestRange(range);
  ASSIGN_OR_RETURN(const std::vector<pdpb::Region> regions,
                   RegionsOf(pd_, codec().ToRegionRange(keys), /*limit=*/0));
  std::vector<std::string> borders;
  for (const pdpb::Region& region : regions) {
    ASSIGN_OR_RETURN(const KeyRange bounds,
                     codec().ToRequestBounds({region.region().start_key(), ""}));
    if (!keys.Contains(bounds.start)) continue;
    ASSIGN_OR_RETURN(const KeyCodec::Place place, codec().PlaceOf(bounds.start));
    if (place.user_key > range.start && range.Contains(place.user_key)) {
      borders.emplace_back(place.user_key);
    }
  }
  std::sort(borders.begin(), borders.end());
  borders.erase(std::unique(borders.begin(), borders.end()), borders.end());
  return borders;
}

absl::StatusOr<std::vector<metapb::Region>> RegionAdmin::Split(
    const std::vector<std::string>& user_keys) {
  std::vector<std::string> keys;
  keys.reserve(user_keys.size());
  for (const std::string& user_key : user_keys) keys.push_back(codec().ToRequestKey(user_key));
  Waiter<std::vector<metapb::Region>> waiter;
  SplitAsync(std::move(keys), waiter.callback());
  return waiter.Wait();
}

void RegionAdmin::SplitAsync(std::vector<std::string> request_keys,
                             pdclient::Callback<std::vector<metapb::Region>> done) {
  std::ranges::sort(request_keys);
  request_keys.erase(std::unique(request_keys.begin(), request_keys.end()), request_keys.end());
  txn::Spawn(SplitAt(core_, pd_, std::move(request_keys)), std::move(done));
}

absl::StatusOr<std::vector<Checksum>> RegionAdmin::Count(const std::vector<KeyRange>& ranges) {
  std::vector<Checksum> counts;
  std::deque<Waiter<Checksum>> waiters;
  absl::Status status;
  for (size_t next = 0; next < ranges.size() || !waiters.empty();) {
    if (status.ok() && next < ranges.size() && waiters.size() < core_->options().batch_parallel) {
      status = StartCount(ranges[next++], waiters.emplace_back().callback());
      if (!status.ok()) waiters.pop_back();
      continue;
    }
    if (waiters.empty()) break;
    absl::StatusOr<Checksum> count = waiters.front().Wait();
    waiters.pop_front();
    status.Update(count.status());
    if (count.ok()) counts.push_back(*count);
  }
  if (!status.ok()) return status;
  return counts;
}

absl::Status RegionAdmin::StartCount(const KeyRange& range, pdclient::Callback<Checksum> done) {
  RETURN_IF_ERROR(core_->BeginOperation());
  auto on_done = [done = std::move(done)](const absl::Status& status, Checksum checksum) mutable {
    std::move(done)(ValueUnless(status, checksum));
  };
  ChecksumRawRanges({{core_, Operation::kChecksum}, std::move(on_done)}, {range}, /*timeout=*/{});
  return absl::OkStatus();
}

}  // namespace flotilla::client
