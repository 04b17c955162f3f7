// A store's bootstrap and identity: which cluster the data directory belongs to, which store it is,
// and the first region of a new cluster.
//
// Every step may be interrupted by a crash and is resumed by the next start:
//  1. The directory is locked, and is empty or has an identity.
//  2. PD gives a store id; it is made durable as the identity. A crash before: the id is lost.
//  3. If the cluster is new: the first region is written and flushed, with a mark; it is reported
//     to PD; the mark is removed. A store that finds the mark asks PD whether the region is the
//     cluster's first one, and deletes it if another store was faster.
// Blocks; called by main before any stage runs.
#ifndef FLOTILLA_STORE_DIRECTORY_BOOTSTRAP_H_
#define FLOTILLA_STORE_DIRECTORY_BOOTSTRAP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/release.h"
#include "common/engine/kv_engine.h"
#include "common/env/adjusted_clock.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/env/random.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "store/config/store_config.h"
#include "store/format/key_codec.h"
#include "store/heartbeat/rights_follower.h"
#include "store/heartbeat/usage_report.h"

namespace flotilla::store {

struct StoreIdentity {
  ClusterId cluster_id;
  StoreId store_id;
  ApiVersion api_version = ApiVersion::kV2;

  bool operator==(const StoreIdentity&) const = default;
};

// Creates the directory if need be and locks it until the result is destroyed. Unavailable when
// another process has it.
absl::StatusOr<std::unique_ptr<env::FileLock>> LockDataDir(env::FileSystem& files,
                                                           const std::string& dir);

// As it is written in `dir`; nullopt: it has none yet.
absl::StatusOr<std::optional<StoreIdentity>> ReadIdentity(const env::FileSystem& files,
                                                          const std::string& dir);

// FailedPrecondition: the store of `dir` has never registered, and a running store has another key
// format, so that this one would misread the replicas that it gets. Call it before the identity is
// written, and again once the cluster is bootstrapped, for stores that start together.
absl::Status CheckKeyFormat(const env::FileSystem& files, const std::string& dir,
                            pdclient::PdClient& pd, rpc::EventLoop& loop, rpc::ChannelPool& pool,
                            ApiVersion api_version);

// Returns when the store's directory of users is as PD has it.
absl::Status FetchRights(const RightsFollower& follower, pdclient::PdClient& pd);
// Likewise for the quotas.
absl::Status FetchQuotas(UsageReport& report, pdclient::PdClient& pd);

// The identity of the data in `dir`, made if the directory is empty. FailedPrecondition when it is
// another cluster's, of another API version, or not a store's at all; or of another store than
// `wanted`, 0 for any. A new store is `wanted` if PD has given out that id before.
absl::StatusOr<StoreIdentity> EnsureIdentity(env::FileSystem& files, const std::string& dir,
                                             pdclient::PdClient& pd, ApiVersion api_version,
                                             StoreId wanted = StoreId(0));

// Makes sure that the cluster has its first region. `self` is this store as PD shall know it.
absl::Status EnsureClusterBootstrapped(engine::KvEngine& engine, pdclient::PdClient& pd,
                                       const metapb::Store& self);

// Retries until PD answers. FailedPrecondition, with the remedy: the version is below the floor.
absl::StatusOr<Release> AwaitClusterVersion(pdclient::PdClient& pd);
// Retries upgrade::CheckPdIsUpgraded until PD answers.
absl::Status AwaitUpgradedPd(pdclient::PdClient& pd, const std::vector<std::string>& members,
                             rpc::EventLoop& loop, rpc::ChannelPool& pool);

// Calls of PD that start-up depends on: retried until PD answers.
absl::StatusOr<ClusterId> WaitForPd(pdclient::PdClient& pd);

// A store's start as PD knows it: where the store is, and that its data directory is the one with
// which it stopped and not an older copy of it.
//
//   GENERATION   in the data directory: the store's last start that PD has accepted, and what was
//                drawn for the next one, until PD has accepted that
//
// pd/meta/store_memory.h explains how PD handles interrupted starts. Blocks; called by main before
// any stage runs.
inline ApiVersion ApiVersionOf(const StoreConfig& config) {
  if (config.storage.api_version != 1) return ApiVersion::kV2;
  return config.storage.transactional ? ApiVersion::kV1Transactional : ApiVersion::kV1;
}

// The store as it registers.
metapb::Store DescribeSelf(const StoreConfig& config, StoreId store_id, const env::Clock& clock);

// What a data directory remembers of its store's starts.
struct Generation {
  uint64_t number = 0;
  // 0: no start was reported to PD since.
  uint64_t nonce = 0;

  bool operator==(const Generation&) const = default;
};

// All zero where none was written. DataLoss when it does not match its checksum.
absl::StatusOr<Generation> ReadGeneration(const env::FileSystem& files, const std::string& dir);

// Describes the data that a store starts with.
struct StartingData {
  env::FileSystem* files = nullptr;
  std::string dir;
  // The durable position of its log engine.
  uint64_t position = 0;
  // Registering sets it, if the servers have agreed on a time. May be null.
  env::AdjustedClock* agreed_time = nullptr;
};

// Registers this store with PD; returns the generation of this start. While PD receives its
// heartbeats from another address, waits until it may have moved (20 s). FailedPrecondition when PD
// refuses it: its address is another store's, it was removed from the cluster, another process
// still sends its heartbeats, or its data are an older copy of themselves.
absl::StatusOr<uint64_t> RegisterStore(const StartingData& data, pdclient::PdClient& pd,
                                       const metapb::Store& self, env::Random random);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_DIRECTORY_BOOTSTRAP_H_
