#include "pd/schedule/schedule_config.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/status_macros.h"
#include "common/config/live_store_options.h"

namespace flotilla::pd {
namespace {

void AddPlacementOptions(config::OptionSet& options, ScheduleConfig& config) {
  options.Add(
      &config.replica.max_replicas,
      config::ForUsers({"schedule.max-replicas",
                        "Number of replicas per region, each on a different store.", "replicas"}),
      {1, 9});
  options.Add(
      &config.replica.location_labels,
      config::ForUsers(
          {"schedule.location-labels",
           "Store labels that describe locations, from the widest to the narrowest, such as "
           "zone, rack, host. Replicas are spread over them. Without any, those of these three "
           "apply "
           "in which the stores differ."}));
  options.Add(
      &config.replica.partners,
      {"schedule.store-partners",
       "Number of stores with which a store should share regions. With fewer, writes take less CPU "
       "and two failures rarely stop a region; with more, repairs are faster. 0: any number.",
       "stores"},
      {0, 10'000});
  options.Add(&config.store_down_after,
              {"schedule.max-store-down-time",
               "Time without heartbeats after which a store is considered lost and its replicas "
               "are recreated on other stores."},
              {std::chrono::minutes(1), std::chrono::hours(24 * 30)});
}

void AddBalanceOptions(config::OptionSet& options, ScheduleConfig& config) {
  options.Add(&config.balance_leaders,
              {"schedule.balance-leaders", "Spread the regions' leaders evenly over the stores."});
  options.Add(&config.leader_balance.tolerance_ratio,
              {"schedule.balance-leader-tolerance",
               "Tolerated difference in leaders between stores, as a share of the mean; at least 2 "
               "leaders."},
              {0.0, 1.0});
  options.Add(&config.balance_regions,
              {"schedule.balance-regions", "Spread the regions' data evenly over the stores."});
  options.Add(
      &config.region_balance.tolerance_ratio,
      {"schedule.balance-region-tolerance",
       "Tolerated difference in data between stores, as a share of the mean; at least 2 regions."},
      {0.0, 1.0});
  options.Add(&config.limits.manual_hold,
              {"schedule.manual-hold",
               "Time after a manual move or leader transfer during which balance and merges leave "
               "the region alone. Repairs, drains and placement rules do not."},
              {env::Duration(0), std::chrono::hours(24 * 30)});
}

void AddGcOptions(config::OptionSet& options, GcConfig& gc) {
  options.Add(&gc.automatic,
              {"gc.automatic",
               "Advance the safe points of transactional data automatically. false: only `flotilla "
               "gc run` or an external driver such as TiDB does."});
  options.Add(
      &gc.retention,
      config::ForUsers(
          {"gc.retention",
           "Time for which old versions of transactional keys stay readable, and the maximum "
           "age of a transaction that has no GC barrier and has stopped reading."}),
      {GcConfig::kMinRetention, GcConfig::kMaxRetention});
  options.Add(&gc.reader_limit,
              {"gc.reader-limit",
               "Time beyond gc.retention for which a snapshot is kept while a client reads it at "
               "least once per retention. 0: readers do not hold garbage collection back."},
              {env::Duration(0), GcConfig::kMaxRetention});
  options.Add(&gc.notice,
              {"gc.notice",
               "Time between an advance of the transaction safe point and the deletion of older "
               "versions. client-go needs more than 10 s to report ErrGCTooEarly."},
              {env::Duration(0), std::chrono::minutes(10)});
  options.Add(&gc.application_timeout,
              {"gc.application-timeout",
               "Time after the last call of an application that drives garbage collection with a "
               "longer retention, for which automatic GC yields to it. 0: it never yields."},
              {env::Duration(0), GcConfig::kMaxRetention});
  options.Add(&gc.lock_grace,
              {"gc.lock-grace",
               "Time after the TTL of a lock at which stores roll its transaction back, if no "
               "request is waiting for the lock."},
              {std::chrono::seconds(2), std::chrono::minutes(5)});
}

void AddMergeOptions(config::OptionSet& options, ScheduleConfig& config) {
  MergeConfig& merge = config.merge;
  options.Add(&merge.enabled, {"schedule.merge-regions", "Merge small regions with a neighbour."});
  options.AddSize(
      &merge.max_bytes,
      {"schedule.merge-max-size", "Size up to which a region counts as small and may be merged."},
      {0, kGiB});
  options.Add(&merge.max_keys,
              {"schedule.merge-max-keys",
               "Number of keys up to which a region counts as small and may be merged.", "keys"},
              {0, 100'000'000});
  options.AddSize(
      &merge.max_joined_bytes,
      {"schedule.merge-max-joined-size",
       "Maximum size of a merged region. Keep it well below the size at which stores split."},
      {0, 16 * kGiB});
  options.Add(&merge.max_joined_keys,
              {"schedule.merge-max-joined-keys",
               "Maximum number of keys in a merged region. Keep it well below the number at which "
               "stores split.",
               "keys"},
              {0, 1'000'000'000});
  options.Add(&merge.interval,
              {"schedule.merge-interval",
               "Time after a split, and after a change of the PD leader, during which regions are "
               "not merged."},
              {std::chrono::seconds(0), std::chrono::hours(24 * 30)});
  options.AddCheck([&merge]() -> absl::Status {
    if (merge.max_joined_bytes >= merge.max_bytes) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("schedule.merge-max-joined-size (", merge.max_joined_bytes,
                     " bytes) must not be below schedule.merge-max-size (", merge.max_bytes, ")"));
  });
}

constexpr uint32_t kMaxStoreLimit = 1'000'000;

// "4=30".
std::optional<std::pair<uint64_t, uint32_t>> ParseOwnLimit(const std::string& text) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(text, absl::MaxSplits('=', 1));
  uint64_t store = 0;
  uint32_t limit = 0;
  const bool fits = absl::SimpleAtoi(parts.first, &store) && store > 0 &&
                    absl::SimpleAtoi(parts.second, &limit) && limit > 0 && limit <= kMaxStoreLimit;
  if (!fits) return std::nullopt;
  return std::pair(store, limit);
}

void AddOwnLimits(config::OptionSet& options, std::vector<std::string>& own, const char* name,
                  const char* what) {
  options.Add(&own, {name, what});
  options.AddCheck([&own, name]() -> absl::Status {
    for (const std::string& text : own) {
      if (ParseOwnLimit(text).has_value()) continue;
      return absl::InvalidArgumentError(absl::StrCat(
          name, ": \"", text, "\" should be STORE=LIMIT, with a limit of 1 to ", kMaxStoreLimit));
    }
    return absl::OkStatus();
  });
}

void AddLimitOptions(config::OptionSet& options, OperatorLimits& limits) {
  const auto add = [&options](size_t& limit, const char* name, const char* what) {
    options.Add(&limit, {name, what, "regions"}, {1, 10'000});
  };
  add(limits.replica, "schedule.max-replica-operators",
      "Maximum number of concurrent operators that repair regions.");
  add(limits.leader, "schedule.max-leader-operators",
      "Maximum number of concurrent leader transfers. PD makes fewer if transfers take long.");
  add(limits.region, "schedule.max-region-operators",
      "Maximum number of regions whose replicas are moved concurrently, for balance or from a "
      "store that is being removed.");
  add(limits.merge, "schedule.max-merge-operators",
      "Maximum number of regions in concurrent merges; both regions of a pair count.");
  options.Add(
      &limits.store_adds,
      {"schedule.store-add-limit",
       "Maximum number of replicas of 64 MiB added to a store per minute; smaller ones count less.",
       "replicas"},
      {1, kMaxStoreLimit});
  options.Add(&limits.store_removals,
              {"schedule.store-remove-limit",
               "Maximum number of replicas of 64 MiB removed from a store per minute; smaller ones "
               "count less.",
               "replicas"},
              {1, kMaxStoreLimit});
  AddOwnLimits(options, limits.own_store_adds, "schedule.own-store-add-limits",
               "Limits for individual stores, as STORE=LIMIT such as 4=30, instead of "
               "schedule.store-add-limit.");
  AddOwnLimits(options, limits.own_store_removals, "schedule.own-store-remove-limits",
               "Limits for individual stores, as STORE=LIMIT such as 4=30, instead of "
               "schedule.store-remove-limit.");
}

}  // namespace

absl::btree_map<StoreId, uint32_t> OwnLimits(const std::vector<std::string>& own) {
  absl::btree_map<StoreId, uint32_t> limits;
  for (const std::string& text : own) {
    if (const auto limit = ParseOwnLimit(text))
      limits.emplace(StoreId(limit->first), limit->second);
  }
  return limits;
}

uint32_t StoreLimitOf(const std::vector<std::string>& own, StoreId store, uint32_t usual) {
  return OwnLimits(own).emplace(store, usual).first->second;
}

void AddScheduleOptions(config::OptionSet& options, ScheduleConfig& config) {
  AddPlacementOptions(options, config);
  AddBalanceOptions(options, config);
  AddMergeOptions(options, config);
  AddLimitOptions(options, config.limits);
  options.Add(&config.raise_cluster_version,
              {"schedule.raise-cluster-version",
               "Raise the cluster version once all servers run a newer release. From then on older "
               "releases cannot be started. false: a downgrade stays possible, and new log entries "
               "and formats are not used."});
  AddGcOptions(options, config.gc);
  options.AddCheck([&config]() -> absl::Status {
    const std::vector<std::string>& labels = config.replica.location_labels;
    if (labels.size() > size_t{kMaxLocationLabels}) {
      return absl::InvalidArgumentError(absl::StrCat("schedule.location-labels: ", labels.size(),
                                                     " labels, at most ", kMaxLocationLabels));
    }
    if (std::count(labels.begin(), labels.end(), "") == 0) return absl::OkStatus();
    return absl::InvalidArgumentError("schedule.location-labels: a label without a name");
  });
}

absl::StatusOr<ScheduleConfig> WithOptions(const ScheduleConfig& base, const OptionTexts& texts) {
  // Simulations run with values that no file may have.
  if (texts.empty()) return base;
  ScheduleConfig config = base;
  config::OptionSet options("flotilla-pd", "Scheduling.");
  AddScheduleOptions(options, config);
  for (const auto& [name, text] : texts) {
    RETURN_IF_ERROR(config::SetText(options, name, text));
  }
  RETURN_IF_ERROR(options.Check());
  return config;
}

}  // namespace flotilla::pd
