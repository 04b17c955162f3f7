// What all servers report of their encryption at rest, for the commands and the console.
#ifndef FLOTILLA_CLIENT_TOOLKIT_ENCRYPTION_REPORT_H_
#define FLOTILLA_CLIENT_TOOLKIT_ENCRYPTION_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/sdk/server_probe.h"
#include "client/sdk/session.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "flotilla/encryption.pb.h"

namespace flotilla::toolkit {

struct ServerEncryption {
  // "store 4" or "PD member pd-1".
  std::string name;
  std::string address;
  absl::StatusOr<encryption::v1::Status> status;
};
using EncryptionReport = std::vector<ServerEncryption>;

// The part of a cluster's state that the following functions need.
absl::StatusOr<ClusterState> LoadServersAndBackups(client::Admin& admin);

// Both ask all servers of `state` at once, and wait. Those that `state` knows to be down are not
// asked.
EncryptionReport GetEncryption(client::ServerProbe& probe, const ClusterState& state,
                               bool measures);
EncryptionReport ChangeEncryption(client::ServerProbe& probe, const ClusterState& state,
                                  encryption::v1::ChangeRequest::Action action);

// True if any server that answers encrypts its new files. Every caller may ask this.
absl::StatusOr<bool> IsEncrypted(client::Session& session);

// "off", "waiting", "on" or "turning off".
const char* StateText(const encryption::v1::Status& status);
// What `flotilla encryption retire` would rewrite.
uint64_t BytesToRetire(const encryption::v1::Status& status);

// Where data are less protected than the operator may think, a sentence each. A pure function.
std::vector<std::string> EncryptionWarnings(const EncryptionReport& report,
                                            const ClusterState& state);
Json EncryptionToJson(const EncryptionReport& report, const ClusterState& state);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_ENCRYPTION_REPORT_H_
