// The scheduling settings, with the defaults: the options schedule.* and gc.* of PD's
// configuration, which may also be changed while the cluster runs, and what only tests change.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULE_CONFIG_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULE_CONFIG_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "common/base/units.h"
#include "common/config/option_set.h"
#include "common/env/clock.h"
#include "pd/cluster/store_info.h"

namespace flotilla::pd {

inline constexpr int kMaxLocationLabels = 8;

struct ReplicaConfig {
  uint32_t max_replicas = 3;
  // New replicas that one store may be receiving at a time, and those of nearly empty regions.
  int max_adding_per_store = 8;
  int max_adding_empty_per_store = 32;
  // Snapshots that may wait in one store to be sent.
  int max_sending_per_store = 16;
  // The number of partners beyond which moves avoid new ones. 0: partners do not matter.
  uint32_t partners = 4;
  // From the widest to the narrowest.
  std::vector<std::string> location_labels;
};

struct LeaderBalanceConfig {
  // Leaders by which two stores may differ: less than 2 would move leaders back and forth.
  int tolerance = 2;
  // And as a share of the mean, so that many regions are not shuffled for little.
  double tolerance_ratio = 0.05;
  // Regions looked at for one that can be moved.
  size_t attempts = 64;
};

struct RegionBalanceConfig {
  // Share of the mean by which two stores may differ.
  double tolerance_ratio = 0.03;
  // Regions of a store looked at for one that can be moved.
  size_t attempts = 16;
};

struct MergeConfig {
  bool enabled = true;
  // A region that has no more than this of either is merged into a neighbour ...
  uint64_t max_bytes = 20 * kMiB;
  uint64_t max_keys = 200'000;
  // ... if both together have no more than this: well below the size at which stores split.
  uint64_t max_joined_bytes = 64 * kMiB;
  uint64_t max_joined_keys = 640'000;
  // The minimum time since the region got its range, or since PD's leader was elected.
  env::Duration interval = std::chrono::hours(1);
};

struct OperatorLimits {
  size_t replica = 2048;
  // An upper bound; the stores' windows usually allow fewer (TransferWindows).
  size_t leader = 1024;
  size_t split = 64;
  size_t region = 2048;
  size_t merge = 16;
  // Replicas of 64 MiB that a store may get, and lose, in a minute; smaller ones count less.
  uint32_t store_adds = 120;
  uint32_t store_removals = 240;
  // For single stores instead of the two above: "4=30" is 30 replicas of 64 MiB for store 4.
  std::vector<std::string> own_store_adds = {};
  std::vector<std::string> own_store_removals = {};
  // An instruction without effect is resent after this long.
  env::Duration resend_after = std::chrono::seconds(2);
  // For so long after an administrator has changed a region, balance leaves it alone.
  env::Duration manual_hold = std::chrono::minutes(10);
  // Finished operators that are remembered.
  size_t history = 1000;
};

struct GcConfig {
  static constexpr env::Duration kMinRetention = std::chrono::seconds(10);
  static constexpr env::Duration kMaxRetention = std::chrono::hours(24 * 3650);

  bool automatic = true;
  env::Duration retention = std::chrono::minutes(10);
  env::Duration reader_limit = std::chrono::hours(24);
  // client-go reads the safe point every 10 s.
  env::Duration notice = std::chrono::seconds(15);
  env::Duration application_timeout = std::chrono::hours(24);
  env::Duration lock_grace = std::chrono::seconds(45);
};

struct ScheduleConfig {
  ReplicaConfig replica;
  LeaderBalanceConfig leader_balance;
  RegionBalanceConfig region_balance;
  MergeConfig merge;
  OperatorLimits limits;
  GcConfig gc;
  // Time without heartbeats after which a store is considered lost.
  env::Duration store_down_after = kStoreDownAfter;
  // False: leaders stay where elections put them.
  bool balance_leaders = true;
  // False: healthy, correctly placed replicas are not moved.
  bool balance_regions = true;
  // False: the cluster's version stays as it is (pd/meta/cluster_version.h).
  bool raise_cluster_version = true;
  env::Duration tick_interval = std::chrono::milliseconds(100);
  // Interval between calls of each scheduler.
  env::Duration balance_interval = std::chrono::milliseconds(500);
  // Regions looked at in one tick.
  size_t patrol_batch = 256;
};

// Parses limits such as "4=30".
absl::btree_map<StoreId, uint32_t> OwnLimits(const std::vector<std::string>& own);
// The limit of `store`: its own among `own`, else `usual`.
uint32_t StoreLimitOf(const std::vector<std::string>& own, StoreId store, uint32_t usual);

// Declares the options schedule.* and gc.*. `config` must outlive `options`.
void AddScheduleOptions(config::OptionSet& options, ScheduleConfig& config);

// By name, written as in the configuration file.
using OptionTexts = absl::btree_map<std::string, std::string>;

// `base` with these options over it. NotFound: there is no option of that name. InvalidArgument: a
// value is none, breaks its limit, or does not fit the others. REQUIRES: there are no texts, or
// `base` is within the limits.
absl::StatusOr<ScheduleConfig> WithOptions(const ScheduleConfig& base, const OptionTexts& texts);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULE_CONFIG_H_
