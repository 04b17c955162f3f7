#include "client/backup/cluster.h"

#include <spdlog/fmt/fmt.h>

#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "client/backup/archive.h"
#include "client/backup/cluster_keys.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"
#include "tikv/global_config.pb.h"

namespace flotilla::backup {
namespace {

constexpr char kReplacedPath[] = "/flotilla/replaced/";

template <typename Response, typename Request>
absl::StatusOr<Response> CallPd(client::Admin& admin, std::string_view method, Request request) {
  request.set_config_path(kReplacedPath);
  pdclient::Waiter<Response> waiter;
  admin.pd().CallMethod<Request, Response>(method, std::move(request), waiter.callback());
  return waiter.Wait();
}

}  // namespace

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
      absl::StrContains(status.message(), "ApiVersionNotMatched")) {
    return false;
  }
  RETURN_IF_ERROR(status);
  return true;
}

absl::Status NoteReplacement(client::Admin& admin, const std::string& keyspace) {
  ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(admin));
  pdpb::StoreGlobalConfigRequest request;
  pdpb::GlobalConfigItem& item = *request.add_changes();
  item.set_name("keyspace:" + keyspace);
  item.set_payload(std::to_string(now));
  return CallPd<pdpb::StoreGlobalConfigResponse>(admin, "pdpb.PD/StoreGlobalConfig", request)
      .status();
}

absl::Status CheckNotReplaced(client::Admin& admin, const v1::Contents& contents,
                              uint64_t timestamp) {
  ASSIGN_OR_RETURN(const auto response,
                   CallPd<pdpb::LoadGlobalConfigResponse>(admin, "pdpb.PD/LoadGlobalConfig",
                                                          pdpb::LoadGlobalConfigRequest()));
  std::map<std::string, uint64_t> replaced;
  for (const pdpb::GlobalConfigItem& item : response.items()) {
    if (!absl::SimpleAtoi(item.payload(), &replaced[item.name()])) {
      return absl::DataLossError(fmt::format("PD's key {} is not a timestamp", item.name()));
    }
  }
  for (const v1::KeySet& set : contents.sets()) {
    const uint64_t time = replaced[fmt::format("{}keyspace:{}", kReplacedPath, set.keyspace())];
    if (!set.transactional() || time < timestamp) continue;
    return absl::FailedPreconditionError(fmt::format(
        "a restore has replaced the {} since the backup began; delete it, and create a new one",
        NameOf(set)));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::backup
