#include "client/backup/cluster.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/backup/archive.h"
#include "client/backup/cluster_keys.h"
#include "client/sdk/partitioning.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/pdclient/waiter.h"

namespace flotilla::backup {

absl::StatusOr<uint64_t> NewTimestamp(client::Admin& admin) {
  pdclient::Waiter<pdclient::Timestamp> waiter;
  admin.pd().GetTimestamps(1, waiter.callback());
  return waiter.Wait();
}

// PD lists keyspaces also if the stores serve API V1, so a store has to be asked.
absl::StatusOr<bool> HasKeyspaces(const Cluster& cluster) {
  ASSIGN_OR_RETURN(const auto keys, ClusterKeys::Open(cluster, "DEFAULT", false, 0));
  const absl::Status status = keys->Sum({"", std::string(1, '\0')}, 0, 0, true).status();
  if (cluster.options.api_version == client::ApiVersion::kV1 &&
      errors::Is(status, errors::kApiVersionNotMatched)) {
    return false;
  }
  RETURN_IF_ERROR(status);
  return true;
}

client::ClientOptions OptionsFor(const Cluster& cluster, const std::string& keyspace) {
  client::ClientOptions options = cluster.options;
  options.api_version = keyspace.empty() ? client::ApiVersion::kV1 : client::ApiVersion::kV2;
  if (!keyspace.empty()) options.keyspace = keyspace;
  return options;
}

absl::StatusOr<v1::Contents> ListSets(client::Admin& admin, const Scope& scope,
                                      bool has_keyspaces) {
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
    RETURN_IF_ERROR(admin.KeyspaceByName(*only).status());
    contents.add_left_out("plain keys of API V1, which were not chosen");
  }
  if (!has_keyspaces) return contents;
  ASSIGN_OR_RETURN(const std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin.Keyspaces());
  size_t unchosen = 0;
  for (const keyspacepb::KeyspaceMeta& keyspace : keyspaces) {
    contents.set_last_keyspace_number(
        std::max(contents.last_keyspace_number(), KeyspaceNumber(keyspace.id())));
    if (only.has_value() && *only != keyspace.name()) {
      ++unchosen;
    } else if (keyspace.state() != keyspacepb::ENABLED && !only.has_value()) {
      contents.add_left_out(fmt::format("keyspace {}, which is not enabled", keyspace.name()));
    } else {
      v1::KeySet set;
      set.set_keyspace(keyspace.name());
      set.set_keyspace_id(keyspace.id());
      *set.mutable_config() = keyspace.config();
      *contents.add_sets() = set;
      set.set_transactional(true);
      if (ArcBytesOf(set) == 0) *contents.add_sets() = set;
    }
  }
  if (unchosen > 0) {
    contents.add_left_out(fmt::format("keyspaces that were not chosen: {}", unchosen));
  }
  return contents;
}

bool HasFeed(const v1::KeySet& set) { return set.transactional() || HasHistory(set.keyspace_id()); }

absl::Status PrepareKeyspace(client::Admin& admin, const v1::KeySet& set, bool creates) {
  if (set.keyspace().empty()) return absl::OkStatus();
  const absl::StatusOr<keyspacepb::KeyspaceMeta> present = admin.KeyspaceByName(set.keyspace());
  if (absl::IsNotFound(present.status())) {
    if (!creates) return absl::OkStatus();
    return admin.CreateKeyspace(set.keyspace(), {set.config().begin(), set.config().end()})
        .status();
  }
  ASSIGN_OR_RETURN(keyspacepb::KeyspaceMeta stored, present);
  *stored.mutable_config() = set.config();
  ASSIGN_OR_RETURN(const client::KeyCodec theirs, client::CodecOf(*present));
  ASSIGN_OR_RETURN(const client::KeyCodec ours, client::CodecOf(stored));
  if (theirs.arcs() == ours.arcs() && theirs.group_separator() == ours.group_separator()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("keyspace {} has other arcs or groups than its original; delete it, or restore "
                  "under another name with --as",
                  set.keyspace()));
}

}  // namespace flotilla::backup
