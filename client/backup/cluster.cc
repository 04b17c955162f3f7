#include "client/backup/cluster.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/sdk/keyspace_succession.h"
#include "client/sdk/optional_call.h"
#include "client/sdk/partitioning.h"
#include "common/backup/fence.h"
#include "common/base/history_keyspace.h"
#include "common/errors/errors.h"
#include "flotilla/gc.pb.h"
#include "flotilla/history.pb.h"

namespace flotilla::backup {
namespace {

constexpr char kGetJobs[] = "flotilla.backup.v1.BackupJobs/GetJobs";

using keyspacepb::KeyspaceMeta;

// Unlike a disabled keyspace, it can never be used again.
bool IsArchived(const KeyspaceMeta& keyspace) { return keyspace.state() >= keyspacepb::ARCHIVED; }

absl::Status ArchivedError(const std::string& keyspace) {
  return absl::FailedPreconditionError(fmt::format("the keyspace {} is archived", keyspace));
}

v1::Contents ContentsOf(const Scope& scope, bool has_keyspaces,
                        const std::vector<KeyspaceMeta>& keyspaces) {
  v1::Contents contents;
  const std::optional<std::string>& only = scope.keyspace;
  if (only.has_value()) contents.set_only(*only);
  if (only.value_or("").empty()) {
    v1::KeySet& plain = *contents.add_sets();
    plain.set_transactional(has_keyspaces || scope.is_transactional);
    for (const char* bounds : {"rs", "xy"}) {
      if (!has_keyspaces) break;
      v1::Part& none = *plain.add_parts();
      none.set_start(bounds, 1);
      none.set_end(bounds + 1, 1);
    }
  } else {
    contents.add_left_out("plain keys of API V1, which were not chosen");
  }
  size_t unchosen = 0;
  for (const KeyspaceMeta& keyspace : keyspaces) {
    contents.set_last_keyspace_number(
        std::max(contents.last_keyspace_number(), KeyspaceNumber(keyspace.id())));
    if (only.has_value() && *only != keyspace.name()) {
      ++unchosen;
    } else if (IsArchived(keyspace) && !only.has_value()) {
      contents.add_left_out(fmt::format("keyspace {}, which is archived", keyspace.name()));
    } else {
      v1::KeySet set;
      set.set_keyspace(keyspace.name());
      set.set_keyspace_id(keyspace.id());
      set.set_is_disabled(keyspace.state() == keyspacepb::DISABLED);
      *set.mutable_config() = keyspace.config();
      *contents.add_sets() = set;
      set.set_transactional(true);
      // Other clients than ours can use transactions also where raw keys are partitioned by hash.
      *contents.add_sets() = set;
    }
  }
  if (unchosen > 0) {
    contents.add_left_out(fmt::format("keyspaces that were not chosen: {}", unchosen));
  }
  return contents;
}

absl::Status CheckSameOrder(const KeyspaceMeta& present, const v1::KeySet& set) {
  KeyspaceMeta stored = present;
  *stored.mutable_config() = set.config();
  ASSIGN_OR_RETURN(const client::KeyCodec theirs, client::CodecOf(present));
  ASSIGN_OR_RETURN(const client::KeyCodec ours, client::CodecOf(stored));
  if (theirs.arcs() == ours.arcs() && theirs.group_separator() == ours.group_separator()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("keyspace {} has other arcs or groups than its original; delete it, or restore "
                  "under another name with --as",
                  set.keyspace()));
}

}  // namespace

bool HasFeed(const v1::KeySet& set, bool has_raw_history) {
  return set.transactional() || HasHistoryBit(set.keyspace_id()) ||
         (has_raw_history && !set.keyspace().empty());
}

TaskOr<uint64_t> Cluster::NewTimestamp(uint32_t count) {
  co_return co_await runtime_->Await<absl::StatusOr<uint64_t>>(
      [&](auto done) { pd().GetTimestamps(count, done); });
}

TaskOr<std::vector<metapb::Region>> Cluster::FencedRegions() {
  constexpr int kRegionsOfPage = 1024;
  std::vector<metapb::Region> fenced;
  for (KeyRange rest;;) {
    CO_ASSIGN_OR_RETURN(const std::vector<pdpb::Region> page,
                        co_await runtime_->Await<absl::StatusOr<std::vector<pdpb::Region>>>(
                            [&](auto done) { pd().ScanRegions(rest, kRegionsOfPage, done); }));
    for (const pdpb::Region& region : page) {
      if (IsFenced(region.region())) fenced.push_back(region.region());
    }
    if (page.empty() || page.back().region().end_key().empty()) co_return std::move(fenced);
    rest.start = page.back().region().end_key();
  }
}

TaskOr<size_t> Cluster::CountStores() {
  CO_ASSIGN_OR_RETURN(
      const std::vector<metapb::Store> stores,
      co_await runtime_->Await<absl::StatusOr<std::vector<metapb::Store>>>(
          [&](auto done) { pd().GetAllStores(/*exclude_tombstones=*/true, done); }));
  co_return stores.size();
}

StatusTask Cluster::Scatter(const std::vector<RegionId>& regions) {
  CO_RETURN_IF_ERROR(co_await runtime_->Await<absl::Status>(
      [&](auto done) { pd().ScatterRegions(regions, done); }));
  // Regions move fastest while they are empty, so writes wait for that, but only for half a minute.
  constexpr env::Duration kScatterPause = std::chrono::milliseconds(100);
  int pauses_left = 300;
  for (size_t next = 0; next < regions.size() && pauses_left > 0;) {
    pdpb::GetOperatorRequest request;
    request.set_region_id(regions[next].value());
    const auto op = co_await CallPd<pdpb::GetOperatorResponse>("pdpb.PD/GetOperator", request);
    if (!op.ok() && !absl::IsNotFound(op.status())) co_return op.status();
    if (op.ok() && op->status() == pdpb::RUNNING && op->kind() == "region") {
      --pauses_left;
      CO_RETURN_IF_ERROR(co_await runtime_->Sleep(kScatterPause));
    } else {
      ++next;
    }
  }
  co_return absl::OkStatus();
}

TaskOr<KeyspaceMeta> Cluster::FindKeyspace(const std::string& name) {
  auto keyspace = co_await runtime_->Await<absl::StatusOr<KeyspaceMeta>>(
      [&](auto done) { pd().LoadKeyspace(name, done); });
  if (!absl::IsNotFound(keyspace.status())) co_return std::move(keyspace);
  co_return absl::NotFoundError(fmt::format("there is no keyspace {}", name));
}

TaskOr<std::vector<KeyspaceMeta>> Cluster::ListKeyspaces() {
  for (std::vector<KeyspaceMeta> all;;) {
    const KeyspaceId first(all.empty() ? 0 : all.back().id() + 1);
    CO_ASSIGN_OR_RETURN(std::vector<KeyspaceMeta> page,
                        co_await runtime_->Await<absl::StatusOr<std::vector<KeyspaceMeta>>>(
                            [&](auto done) { pd().GetKeyspaces(first, done); }));
    if (page.empty()) co_return std::move(all);
    std::ranges::move(page, std::back_inserter(all));
  }
}

TaskOr<uint32_t> Cluster::LastKeyspaceNumber() {
  CO_ASSIGN_OR_RETURN(const client::Succession succession,
                      co_await runtime_->Await<absl::StatusOr<client::Succession>>(
                          [&](auto done) { client::AskSuccession(pd(), {}, done); }));
  co_return succession.last_keyspace_number();
}

StatusTask Cluster::CheckMayCall(const char* method) {
  co_return co_await runtime_->Await<absl::Status>(
      [&](auto done) { client::CheckMayCall(pd(), method, done); });
}

// PD lists keyspaces also if the stores serve API V1, so a store has to be asked.
TaskOr<bool> Cluster::HasKeyspaces() {
  if (has_keyspaces_.has_value()) co_return *has_keyspaces_;
  if (api_version_ == client::ApiVersion::kV2) {
    // Every role may call this. A user without one may lack the default keyspace.
    const absl::Status as_role = co_await CheckMayCall("flotilla.steering.v1.Steering/GetOptions");
    if (absl::IsPermissionDenied(as_role)) co_return has_keyspaces_.emplace(true);
    CO_RETURN_IF_ERROR(as_role);
  }
  v1::KeySet set;
  set.set_keyspace("DEFAULT");
  CO_ASSIGN_OR_RETURN(const ClusterKeys keys, co_await OpenByName(set));
  const std::vector<KeyRange> no_keys = {{"", std::string(1, '\0')}};
  const absl::StatusOr<bool> asked = co_await keys.HasRows(no_keys, /*timestamp=*/0);
  const bool is_v1 = api_version_ == client::ApiVersion::kV1 &&
                     errors::Is(asked.status(), errors::kApiVersionNotMatched);
  // A user may lack the default keyspace. If the options are wrong, its later reads fail.
  const bool is_users = api_version_ == client::ApiVersion::kV2 &&
                        errors::Is(asked.status(), errors::kPermissionDenied);
  if (!is_v1 && !is_users) CO_RETURN_IF_ERROR(asked.status());
  has_keyspaces_ = !is_v1;
  co_return !is_v1;
}

TaskOr<v1::Contents> Cluster::ListSets(const Scope& scope) {
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await HasKeyspaces());
  std::vector<KeyspaceMeta> keyspaces;
  if (has_keyspaces) {
    CO_ASSIGN_OR_RETURN(keyspaces, co_await ListKeyspaces());
  }
  const std::string only = scope.keyspace.value_or("");
  if (!only.empty() && std::ranges::count(keyspaces, only, &KeyspaceMeta::name) == 0) {
    co_return absl::NotFoundError(fmt::format("there is no keyspace {}", only));
  }
  for (const KeyspaceMeta& keyspace : keyspaces) {
    if (keyspace.name() == only && IsArchived(keyspace)) co_return ArchivedError(only);
  }
  v1::Contents contents = ContentsOf(scope, has_keyspaces, keyspaces);
  CO_ASSIGN_OR_RETURN(const bool can_switch, co_await CanSwitchHistory());
  contents.set_has_raw_history(can_switch);
  co_return std::move(contents);
}

TaskOr<bool> Cluster::CanSwitchHistory() {
  if (can_switch_history_) co_return true;
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await HasKeyspaces());
  if (!has_keyspaces) co_return false;
  const history::v1::GetWishRequest request;
  const auto wish =
      co_await CallPd<history::v1::GetWishResponse>("flotilla.history.v1.History/GetWish", request);
  // This is PD of release 0.5.0, during a rolling upgrade.
  if (absl::IsUnimplemented(wish.status())) co_return false;
  CO_RETURN_IF_ERROR(wish.status());
  co_return can_switch_history_ = wish->is_available();
}

TaskOr<KeyspaceMeta> Cluster::SwitchHistory(std::string keyspace, bool is_on) {
  CO_ASSIGN_OR_RETURN(const bool can_switch, co_await CanSwitchHistory());
  if (!can_switch) {
    co_return absl::FailedPreconditionError(
        "history can be switched only in a cluster that has keyspaces and has finished its "
        "upgrade");
  }
  history::v1::SwitchRequest request;
  request.set_keyspace(std::move(keyspace));
  request.set_is_on(is_on);
  CO_ASSIGN_OR_RETURN(const auto response, co_await CallPd<history::v1::SwitchResponse>(
                                               "flotilla.history.v1.History/Switch", request));
  co_return response.keyspace();
}

TaskOr<bool> Cluster::AwaitHistory(const Scope& scope) {
  CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await ListSets(scope));
  if (!contents.has_raw_history()) co_return false;
  std::vector<uint32_t> ids;
  for (const v1::KeySet& set : contents.sets()) {
    if (!set.transactional()) ids.push_back(set.keyspace_id());
  }
  // A new keyspace inherits history from the region in which it is cut out.
  if (!scope.keyspace.has_value()) {
    CO_ASSIGN_OR_RETURN(const uint32_t last, co_await LastKeyspaceNumber());
    ids.push_back(last + 1);
  }
  const std::function<StatusTask(size_t)> await = [&](size_t i) -> StatusTask {
    const ClusterKeys keys(runtime_, key_sets_->Open(client::KeyCodec::V2(KeyspaceId(ids[i])),
                                                     /*is_transactional=*/false));
    const absl::Status status = co_await keys.AwaitHistory();
    // Keys that the caller copies will be refused again, and the others do not matter.
    const bool is_refused = errors::Is(status, errors::kPermissionDenied) ||
                            errors::Is(status, errors::kKeyspaceDeleted);
    co_return is_refused ? absl::OkStatus() : status;
  };
  CO_RETURN_IF_ERROR(co_await runtime_->ForEach(ids.size(), /*width=*/8, await));
  co_return true;
}

StatusTask Cluster::PrepareKeyspace(const v1::KeySet& set, bool creates) {
  if (set.keyspace().empty()) co_return absl::OkStatus();
  absl::StatusOr<KeyspaceMeta> keyspace = co_await FindKeyspace(set.keyspace());
  if (absl::IsNotFound(keyspace.status())) {
    if (!creates) co_return absl::OkStatus();
    const std::map<std::string, std::string> config(set.config().begin(), set.config().end());
    keyspace = co_await runtime_->Await<absl::StatusOr<KeyspaceMeta>>(
        [&](auto done) { pd().CreateKeyspace(set.keyspace(), config, done); });
    if (keyspace.ok() && set.is_disabled()) co_return co_await SetDisabled(keyspace->id(), true);
    // The keyspace's other key set may have created it meanwhile.
    if (!absl::IsAlreadyExists(keyspace.status())) co_return keyspace.status();
    keyspace = co_await FindKeyspace(set.keyspace());
  }
  CO_RETURN_IF_ERROR(keyspace.status());
  CO_RETURN_IF_ERROR(CheckSameOrder(*keyspace, set));
  if (!creates || !set.config().contains(kHistoryEntry) ||
      keyspace->config().contains(kHistoryEntry)) {
    co_return absl::OkStatus();
  }
  CO_ASSIGN_OR_RETURN(const bool can_switch, co_await CanSwitchHistory());
  if (can_switch) keyspace = co_await SwitchHistory(set.keyspace(), /*is_on=*/true);
  co_return keyspace.status();
}

StatusTask Cluster::SetDisabled(uint32_t keyspace_id, bool is_disabled) {
  keyspacepb::UpdateKeyspaceStateRequest request;
  request.set_id(keyspace_id);
  request.set_state(is_disabled ? keyspacepb::DISABLED : keyspacepb::ENABLED);
  const auto response = co_await CallPd<keyspacepb::UpdateKeyspaceStateResponse>(
      "keyspacepb.Keyspace/UpdateKeyspaceState", request);
  co_return response.status();
}

TaskOr<ClusterKeys> Cluster::OpenByName(const v1::KeySet& set) {
  client::KeyCodec codec = set.transactional() ? client::KeyCodec::TxnV1() : client::KeyCodec::V1();
  if (!set.keyspace().empty()) {
    CO_ASSIGN_OR_RETURN(const KeyspaceMeta keyspace, co_await FindKeyspace(set.keyspace()));
    if (IsArchived(keyspace)) co_return ArchivedError(set.keyspace());
    CO_ASSIGN_OR_RETURN(codec, client::CodecOf(keyspace));
    if (set.transactional()) codec = client::KeyCodec::TxnV2(codec.keyspace());
  }
  co_return ClusterKeys(runtime_, key_sets_->Open(std::move(codec), set.transactional()));
}

ClusterKeys Cluster::WithoutRing(const ClusterKeys& keys) {
  if (!keys.codec().is_hashed()) return keys;
  return {runtime_, key_sets_->Open(client::KeyCodec::V2(keys.codec().keyspace(), /*arcs=*/1,
                                                         keys.codec().group_separator()),
                                    /*is_transactional=*/false)};
}

absl::StatusOr<ClusterKeys> Cluster::OpenLike(const v1::KeySet& set) {
  KeyspaceMeta keyspace;
  *keyspace.mutable_config() = set.config();
  ASSIGN_OR_RETURN(client::KeyCodec codec, client::CodecOf(keyspace));
  if (set.transactional()) codec = client::KeyCodec::TxnV2(codec.keyspace());
  return ClusterKeys(runtime_, key_sets_->Open(std::move(codec), set.transactional()));
}

ClusterKeys Cluster::OpenRegions() {
  return {runtime_, key_sets_->Open(client::KeyCodec::V1(), /*is_transactional=*/false),
          /*is_for_regions=*/true};
}

StatusTask Cluster::Isolate(const ClusterKeys& keys, const std::vector<KeyRange>& ranges) {
  // PD may be cutting at the same keys, and a store refuses a key at which its region begins.
  constexpr int kAttempts = 4;
  constexpr env::Duration kPause = std::chrono::milliseconds(250);
  std::optional<ClusterKeys> splitter = keys;
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await HasKeyspaces());
  if (has_keyspaces && !keys.codec().is_v2()) {
    // Stores refuse the borders 'r' and 'x' from a client of plain keys.
    v1::KeySet any;
    any.set_keyspace("DEFAULT");
    CO_ASSIGN_OR_RETURN(splitter, co_await OpenByName(any));
  }
  const std::vector<std::string> borders = keys.BordersOf(ranges);
  for (int attempt = 1;; ++attempt) {
    const auto regions = co_await splitter->Split(borders);
    if (regions.ok() || attempt == kAttempts) co_return regions.status();
    CO_RETURN_IF_ERROR(co_await runtime_->Sleep(kPause));
  }
}

TaskOr<ClusterKeys> Cluster::OpenListed(const v1::KeySet& set) {
  CO_ASSIGN_OR_RETURN(ClusterKeys keys, co_await OpenByName(set));
  if (set.keyspace().empty() || keys.codec().keyspace().value() == set.keyspace_id()) {
    co_return std::move(keys);
  }
  co_return absl::NotFoundError(
      fmt::format("keyspace {} was deleted, and another one has its name now", set.keyspace()));
}

StatusTask Cluster::SetBarrier(std::string name, uint64_t timestamp, std::chrono::seconds ttl,
                               Scope scope) {
  const auto fill = [&](auto& request) {
    request.set_barrier_id(name);
    request.set_barrier_ts(timestamp);
    request.set_ttl_seconds(ttl.count());
  };
  CO_ASSIGN_OR_RETURN(const bool can_switch, co_await CanSwitchHistory());
  if (can_switch && scope.keyspace != "") {
    history::v1::HoldRequest hold;
    fill(hold);
    hold.set_keyspace(scope.keyspace.value_or(""));
    const auto held =
        co_await CallPd<history::v1::HoldResponse>("flotilla.history.v1.History/Hold", hold);
    co_return held.status();
  }
  pdpb::SetGCBarrierRequest request;
  fill(request);
  const auto response =
      co_await CallPd<pdpb::SetGCBarrierResponse>("pdpb.PD/SetGCBarrier", request);
  co_return response.status();
}

StatusTask Cluster::DeleteBarrier(std::string name) {
  pdpb::DeleteGCBarrierRequest request;
  request.set_barrier_id(name);
  CO_ASSIGN_OR_RETURN(const auto response, co_await CallPd<pdpb::DeleteGCBarrierResponse>(
                                               "pdpb.PD/DeleteGCBarrier", request));
  if (response.has_deleted_barrier_info()) co_return absl::OkStatus();
  co_return absl::NotFoundError("there is no GC barrier " + name);
}

TaskOr<uint64_t> Cluster::SafePoint() {
  const gc::v1::GetStatusRequest request;
  CO_ASSIGN_OR_RETURN(const auto status, co_await CallPd<gc::v1::GetStatusResponse>(
                                             "flotilla.gc.v1.GcAdmin/GetStatus", request));
  co_return status.txn_safe_point();
}

StatusTask Cluster::LearnTime() {
  const v1::GetJobsRequest request;
  CO_ASSIGN_OR_RETURN(const auto pd, co_await CallPd<v1::GetJobsResponse>(kGetJobs, request));
  // Without a majority, the clock of PD's leader is no better than this one.
  if (pd.agreed_ms() != 0) runtime_->SetWallTime(pd.agreed_ms());
  co_return absl::OkStatus();
}

TaskOr<v1::Jobs> Cluster::GetJobs() {
  const v1::GetJobsRequest request;
  CO_ASSIGN_OR_RETURN(const auto response, co_await CallPd<v1::GetJobsResponse>(kGetJobs, request));
  co_return response.jobs();
}

StatusTask Cluster::ChangeJobs(const v1::JobsChange& change) {
  const char* const method = change.has_record_backup()
                                 ? "flotilla.backup.v1.BackupJobs/RecordBackup"
                                 : "flotilla.backup.v1.BackupJobs/ChangeJobs";
  if (change.has_record_backup()) {
    CO_RETURN_IF_ERROR(co_await CheckMayCall(method));
  }
  v1::ChangeJobsRequest request;
  *request.mutable_change() = change;
  const auto response = co_await CallPd<v1::ChangeJobsResponse>(method, request);
  co_return response.status();
}

}  // namespace flotilla::backup
