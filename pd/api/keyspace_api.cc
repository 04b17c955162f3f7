#include "pd/api/keyspace_api.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/bytes.h"
#include "common/base/history_keyspace.h"
#include "common/base/release.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/history_api.h"
#include "pd/gc/gc_rules.h"
#include "pd/keyspace/hash_ring.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/takeovers.h"

namespace flotilla::pd {
namespace {

void Answer(absl::StatusOr<std::optional<keyspacepb::KeyspaceMeta>> found, std::string_view what,
            keyspacepb::LoadKeyspaceResponse* response, rpc::Done done) {
  absl::Status status = found.status();
  if (status.ok() && !found->has_value()) {
    status = absl::NotFoundError(absl::StrCat("keyspace ", ToAbsl(what), " does not exist"));
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  *response->mutable_keyspace() = **std::move(found);
  std::move(done)(absl::OkStatus());
}

// API V3 names keyspaces by namespace, in fields that keyspacepb.proto does not declare. Without
// them the request would seem to be for the default keyspace. True: it was answered.
bool RefuseNamespace(const google::protobuf::Message& request, pdpb::ResponseHeader* header,
                     rpc::Done& done) {
  constexpr int kLastNamespaceField = 5;
  const auto& fields = request.GetReflection()->GetUnknownFields(request);
  for (int i = 0; i < fields.field_count(); ++i) {
    if (fields.field(i).number() > kLastNamespaceField) continue;
    FinishWithError(
        absl::InvalidArgumentError("namespaces of keyspaces (API V3) are not supported; "
                                   "use the keyspace's name or id"),
        header, std::move(done));
    return true;
  }
  return false;
}

absl::Status CheckConfig(const google::protobuf::Map<std::string, std::string>& config) {
  size_t bytes = 0;
  for (const auto& [key, value] : config) bytes += key.size() + value.size();
  if (config.size() <= kMaxKeyspaceConfigEntries && bytes <= kMaxKeyspaceConfigBytes) {
    RETURN_IF_ERROR(CheckGroupConfig({config.begin(), config.end()}));
    RETURN_IF_ERROR(CheckSharesSafePoints(config));
    return LayoutOf({config.begin(), config.end()}).status();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "keyspace configuration of ", config.size(), " entries and ", bytes,
      " bytes, the limits are ", kMaxKeyspaceConfigEntries, " and ", kMaxKeyspaceConfigBytes));
}

bool IsHashed(const google::protobuf::Map<std::string, std::string>& config) {
  return config.contains("partitioning") && config.at("partitioning") != "range";
}

absl::Status CheckHistory(const LeaderState& state,
                          const google::protobuf::Map<std::string, std::string>& config) {
  if (!config.contains(kHistoryEntry)) return absl::OkStatus();
  if (config.at(kHistoryEntry) != "true") {
    return absl::InvalidArgumentError("keyspace configuration: history is true, or is left out");
  }
  return IsHashed(config) ? CheckCanSwitchHistory(state) : absl::OkStatus();
}

// A new keyspace would take the writes that the others refuse, unless a mirror brings it back.
absl::Status CheckNotReplaced(const LeaderState& state, const MetaReader& reader) {
  const RegionPtr first = state.cluster.GetRegionByKey(KeyspaceBoundaries(KeyspaceId(0)).front());
  if (first == nullptr) return absl::OkStatus();
  const backup::v1::Fence fence = backup::FenceOf(first->meta);
  // The name of a mirror has its keyspace after a dash, if it covers only one.
  if (!backup::IsReplaced(fence) || absl::StrContains(fence.backup_id(), '-') ||
      !std::ranges::all_of(MustRead(reader.BackupJobs()).mirrors(),
                           &backup::v1::Mirror::is_promoted)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("this cluster is closed to writes since the promotion of cluster ",
                   fence.backup_id(), ": ", backup::kRemedyOfReplaced));
}

}  // namespace

void KeyspaceApi::LoadKeyspace(const keyspacepb::LoadKeyspaceRequest& request,
                               keyspacepb::LoadKeyspaceResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr || RefuseNamespace(request, response->mutable_header(), done)) return;
  // No name is the default keyspace's.
  const std::string name =
      request.name().empty() ? std::string(kDefaultKeyspaceName) : request.name();
  Answer(store_->reader().KeyspaceByName(name), absl::StrCat("\"", name, "\""), response,
         std::move(done));
}

void KeyspaceApi::LoadKeyspaceByID(const keyspacepb::LoadKeyspaceByIDRequest& request,
                                   keyspacepb::LoadKeyspaceResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr || RefuseNamespace(request, response->mutable_header(), done)) return;
  Answer(store_->reader().Keyspace(request.id()), absl::StrCat(request.id()), response,
         std::move(done));
}

void KeyspaceApi::GetAllKeyspaces(const keyspacepb::GetAllKeyspacesRequest& request,
                                  keyspacepb::GetAllKeyspacesResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr || RefuseNamespace(request, response->mutable_header(), done)) return;
  const size_t limit = request.limit() == 0
                           ? kMaxKeyspacesPerPage
                           : std::min<size_t>(request.limit(), kMaxKeyspacesPerPage);
  auto keyspaces = store_->reader().Keyspaces(request.start_id(), limit);
  if (!keyspaces.ok()) return std::move(done)(keyspaces.status());
  for (keyspacepb::KeyspaceMeta& keyspace : *keyspaces) {
    *response->add_keyspaces() = std::move(keyspace);
  }
  std::move(done)(absl::OkStatus());
}

void KeyspaceApi::UpdateKeyspaceState(const keyspacepb::UpdateKeyspaceStateRequest& request,
                                      keyspacepb::UpdateKeyspaceStateResponse* response,
                                      rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr || RefuseNamespace(request, response->mutable_header(), done)) return;
  meta::v1::Command command;
  command.mutable_update_keyspace_state()->set_id(request.id());
  command.mutable_update_keyspace_state()->set_state(request.state());
  const auto before = store_->reader().Keyspace(request.id());
  if (before.ok() && before->has_value()) {
    *command.mutable_audit() =
        AuditNote(request.header(), "change", absl::StrCat("keyspace ", (*before)->name()))
            .Add("state", keyspacepb::KeyspaceState_Name((*before)->state()),
                 keyspacepb::KeyspaceState_Name(request.state()))
            .Take();
  }
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(done), [response](const meta::v1::Result& result) {
                *response->mutable_keyspace() = result.keyspace();
              });
}

void KeyspaceApi::CreateKeyspace(const keyspace::v1::CreateKeyspaceRequest& request,
                                 keyspace::v1::CreateKeyspaceResponse* response, rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status = CheckKeyspaceName(request.name());
  if (status.ok()) status = CheckConfig(request.config());
  if (status.ok()) status = CheckHistory(*state, request.config());
  if (status.ok()) status = CheckNotReplaced(*state, store_->reader());
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  command.mutable_create_keyspace()->set_name(request.name());
  *command.mutable_create_keyspace()->mutable_config() = request.config();
  // A client of release 0.5.0 takes a keyspace with the bit for one that is partitioned by range.
  command.mutable_create_keyspace()->set_has_history(request.config().contains(kHistoryEntry) &&
                                                     !IsHashed(request.config()));
  AuditNote note(request.header(), "create", absl::StrCat("keyspace ", request.name()));
  note.Add("keyspace", "", request.name());
  for (const auto& [name, value] : request.config()) note.Add(name, "", value);
  *command.mutable_audit() = note.Take();
  auto on_result = [state, response](const meta::v1::Result& result) {
    state->coordinator->splits().AddBorders(state->directive_source.AddKeyspace(result.keyspace()));
    state->directive_source.Refresh();
    *response->mutable_keyspace() = result.keyspace();
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

void KeyspaceApi::DeleteKeyspace(const keyspace::v1::DeleteKeyspaceRequest& request,
                                 keyspace::v1::DeleteKeyspaceResponse* response, rpc::Done done) {
  auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto keyspace = store_->reader().KeyspaceByName(request.name());
  if (!keyspace.ok()) return std::move(done)(keyspace.status());
  absl::Status status;
  if (!keyspace->has_value()) {
    status = absl::NotFoundError(absl::StrCat("keyspace \"", request.name(), "\" does not exist"));
  } else if ((*keyspace)->id() == 0) {
    status = absl::InvalidArgumentError(
        absl::StrCat("keyspace ", request.name(), " is the default one and cannot be deleted"));
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  command.mutable_delete_keyspace()->set_id((*keyspace)->id());
  command.mutable_delete_keyspace()->set_remembers_name(true);
  command.mutable_delete_keyspace()->set_compacts_records(state->version.load() >=
                                                          kNewestClusterVersion);
  *command.mutable_audit() =
      AuditNote(request.header(), "delete", absl::StrCat("keyspace ", request.name()))
          .Add("keyspace", absl::StrCat(request.name(), " with id ", (*keyspace)->id()), "")
          .Take();
  auto on_result = [this, state, response](const meta::v1::Result& result) {
    state->coordinator->splits().RemoveBorders(
        state->directive_source.RemoveKeyspace(result.keyspace()));
    state->directive_source.Refresh();
    *response->mutable_keyspace() = result.keyspace();
    const auto deleted = store_->reader().DeletedKeyspaces();
    if (deleted.ok()) response->set_version(deleted->version());
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

void KeyspaceApi::GetDeletion(const keyspace::v1::GetDeletionRequest& request,
                              keyspace::v1::GetDeletionResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  for (const StoreInfo& store : state->cluster.Stores()) {
    if (store.IsTombstone() || store.meta.physically_destroyed()) continue;
    if (store.purged_version < request.version()) response->add_waiting_stores(store.meta.id());
  }
  std::move(done)(absl::OkStatus());
}

void KeyspaceApi::GetSuccession(const keyspace::v1::GetSuccessionRequest& request,
                                keyspace::v1::GetSuccessionResponse* response, rpc::Done done) {
  if (guard_->Enter(request.header(), response->mutable_header(), done) == nullptr) return;
  const meta::v1::ClusterMeta cluster = MustRead(store_->reader().Cluster());
  response->set_founded_ms(cluster.created_at_ms());
  response->set_last_keyspace_number(cluster.next_keyspace_id() - 1);
  std::optional<std::string> name;
  if (request.keys() == request.PLAIN) name = "";
  const auto keyspace = MustRead(store_->reader().Keyspace(request.id()));
  if (request.keys() == request.OF_KEYSPACE && keyspace.has_value()) {
    name = keyspace->name();
    const auto succession = MustRead(store_->reader().Succession(keyspace->name()));
    if (succession.has_value()) response->set_since_ms(succession->since_ms());
    // A recovery of PD may have lost an earlier keyspace of this name.
    if (keyspace->created_at() >= cluster.recovered_at_ms() / 1000) {
      response->set_since_ms(std::max(response->since_ms(), cluster.recovered_at_ms()));
    }
  }
  DescribeTakeovers(MustRead(store_->reader().BackupJobs()), name, *response);
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
