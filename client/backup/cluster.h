// What backups and restores ask about a whole cluster. All calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_H_

#include <memory>
#include <optional>
#include <string>

#include "client/sdk/session.h"
#include "flotilla/backup_manifest.pb.h"

namespace flotilla::backup {

// How sessions are opened. `open_session` must outlive it.
struct Cluster {
  const client::SessionFactory& open_session;
  client::ClientOptions options;
};

absl::StatusOr<uint64_t> NewTimestamp(client::Admin& admin);

// False: the stores serve API V1.
absl::StatusOr<bool> HasKeyspaces(const Cluster& cluster);

// The options of a client for that keyspace; empty: for the plain keys.
client::ClientOptions OptionsFor(const Cluster& cluster, const std::string& keyspace);

// Which keys a command works on.
struct Scope {
  // Unset: everything. Empty: the plain keys.
  std::optional<std::string> keyspace;
  // With API V1: the plain keys are transactional.
  bool is_transactional = false;
};

// The sets of keys that the cluster has now. The only parts are those that can have no keys.
absl::StatusOr<v1::Contents> ListSets(client::Admin& admin, const Scope& scope, bool has_keyspaces);
// Transactional keys, and raw keys with history.
bool HasFeed(const v1::KeySet& set);
// Creates the set's keyspace with its config, if `creates` and there is none. FailedPrecondition:
// the keyspace of that name orders its keys differently.
absl::Status PrepareKeyspace(client::Admin& admin, const v1::KeySet& set, bool creates);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
