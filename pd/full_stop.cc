#include "pd/full_stop.h"

#include <filesystem>
#include <map>
#include <string>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/disk/database_mark.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/tls/guard.h"
#include "common/upgrade/running_servers.h"
#include "common/upgrade/upgrade.h"
#include "pd/member/last_state.h"
#include "pd/meta/cluster_version.h"
#include "pd/storage.h"

namespace flotilla::pd {
namespace {

// For calls before the member is put together.
struct EarlyNetwork {
  explicit EarlyNetwork(const PdConfig& config) : guard(config.security, tls::Role::kPd, &metrics) {
    loop.Start();
  }
  ~EarlyNetwork() { loop.Stop(); }

  env::SystemClock clock;
  metrics::Registry metrics;
  const tls::Guard guard;
  rpc::GrpcEventLoop loop{"pd-start", &clock};
  rpc::ChannelPool pool{{.identity = guard.identity}};
};

absl::Status CopyDatabases(env::FileSystem& files, const DataDir& dir, const std::string& copy) {
  namespace fs = std::filesystem;
  std::error_code error;
  uint64_t bytes = 0;
  for (const std::string& path : {dir.log_path(), dir.meta_path()}) {
    for (const fs::directory_entry& file : fs::recursive_directory_iterator(path, error)) {
      if (file.is_regular_file(error)) bytes += file.file_size(error);
    }
  }
  // The copy is migrated, and its log is applied.
  ASSIGN_OR_RETURN(const env::DiskSpace space, files.Space(dir.path()));
  RETURN_IF_ERROR(
      upgrade::CheckSpace("the migration of " + dir.path(), 3 * bytes + 8 * kMiB, space));
  RETURN_IF_ERROR(files.CreateDir(copy));
  fs::copy(dir.log_path(), copy + "/log", fs::copy_options::recursive, error);
  if (!error) fs::copy(dir.meta_path(), copy + "/meta", fs::copy_options::recursive, error);
  if (error) return absl::InternalError(absl::StrCat("copy to ", copy, ": ", error.message()));
  return disk::MarkDatabases(files, copy);
}

// Returns whether the data are from below the floor, and adds the servers that they know by their
// addresses. Some may only be in the log, and opening the engines changes them, so this reads a
// copy.
absl::StatusOr<bool> ReadOldCluster(env::FileSystem& files, const encryption::KeyStore& keys,
                                    const DataDir& dir, std::map<std::string, std::string>& names) {
  const std::string copy = dir.path() + "/preview.tmp";
  LOG_INFO("PD member: looking for running servers in a copy of its data, {}", copy);
  RETURN_IF_ERROR(files.RemoveAll(copy));
  const absl::Cleanup remove = [&] { files.RemoveAll(copy).IgnoreError(); };
  RETURN_IF_ERROR(CopyDatabases(files, dir, copy));
  ASSIGN_OR_RETURN(const Engines engines, OpenEnginesIn(files, keys, copy));
  // This fails for a member that has no state yet, or a damaged one, which its start then reports.
  ApplyWholeLog(*engines.meta, *engines.log).IgnoreError();
  const MetaReader reader(engines.meta.get());
  ASSIGN_OR_RETURN(const auto members, reader.Members());
  for (const auto& member : members) names[member.address()] = "PD member " + member.name();
  ASSIGN_OR_RETURN(const auto stores, reader.Stores());
  for (const metapb::Store& store : stores) {
    if (store.state() == metapb::Tombstone || store.physically_destroyed()) continue;
    names[store.address()] = absl::StrCat("store ", store.id());
  }
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, reader.Cluster());
  return cluster.cluster_id() != 0 && VersionOf(cluster) < kOldestClusterVersion;
}

}  // namespace

absl::Status CheckClusterToJoin(const PdConfig& config) {
  EarlyNetwork network(config);
  RETURN_IF_ERROR(network.guard.status());
  pdclient::GrpcPdClientOptions options;
  options.endpoints = config.join;
  pdclient::GrpcPdClient pd(options, &network.loop, &network.pool,
                            env::Random(env::Random::SystemSeed()));
  const absl::Status status = upgrade::AskClusterVersion(pd).status();
  network.loop.Stop();
  return absl::IsFailedPrecondition(status) ? status : absl::OkStatus();
}

absl::Status RequireFloor(env::FileSystem& files, const encryption::KeyStore& keys, DataDir& dir,
                          const PdConfig& config, const MemberList& configured) {
  if (dir.required() >= kOldestClusterVersion || !disk::IsMarked(files, dir.path())) {
    return dir.Require(files, kOldestClusterVersion);
  }
  std::map<std::string, std::string> names;
  for (const Member& member : configured.all()) names[member.address] = "PD member " + member.name;
  ASSIGN_OR_RETURN(const bool is_old, ReadOldCluster(files, keys, dir, names));
  if (!is_old) return dir.Require(files, kOldestClusterVersion);
  names.erase(configured.self().address);
  EarlyNetwork network(config);
  RETURN_IF_ERROR(network.guard.status());
  RETURN_IF_ERROR(upgrade::CheckAllStopped(names, network.loop, network.pool));
  // Only this release applies the command that raises the version after a full stop.
  return dir.Require(files, kNewestClusterVersion);
}

}  // namespace flotilla::pd
