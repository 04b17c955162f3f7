#include "common/config/live_store_options.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/base/units.h"

namespace flotilla::config {

namespace {

using std::chrono::milliseconds;

// Regions with less than half of these limits may be merged, and would be split again at once.
constexpr uint64_t kMinHotRequests = 2000;
constexpr uint64_t kMinHotBytes = 2 * kMiB;
constexpr uint32_t kMinHotCpuPercent = 10;

void AddLoadSplit(OptionSet& options, LiveStoreOptions& live) {
  options.Add(&live.hot_requests,
              {"split.hot-requests",
               "Requests per second above which a region is hot. After ten seconds it is split, if "
               "that helps (split.busy-cpu). 0: no limit; else at least 2000.",
               "requests"},
              {0, 1'000'000'000});
  options.AddSize(&live.hot_bytes,
                  {"split.hot-bytes",
                   "Bytes read and written per second above which a region is hot, as with "
                   "split.hot-requests. 0: no limit; else at least 2MiB."},
                  {0, 1024 * kGiB});
  options.Add(&live.hot_cpu_percent,
              {"split.hot-cpu",
               "Share of a CPU core used by scans above which a region is hot, as with "
               "split.hot-requests. 0: no limit; else at least 10.",
               "percent"},
              {0, 100'000});
  options.AddCheck([&live]() -> absl::Status {
    const auto check = [](const char* name, uint64_t value, uint64_t min) {
      if (value == 0 || value >= min) return absl::OkStatus();
      return absl::InvalidArgumentError(
          absl::StrCat(name, ": ", value, " is less than ", min, "; 0 is no limit"));
    };
    absl::Status status = check("split.hot-requests", live.hot_requests, kMinHotRequests);
    status.Update(check("split.hot-bytes", live.hot_bytes, kMinHotBytes));
    status.Update(check("split.hot-cpu", live.hot_cpu_percent, kMinHotCpuPercent));
    return status;
  });
  options.Add(&live.busy_cpu_percent,
              {"split.busy-cpu",
               "Share of a CPU core that a store's busiest thread must need before hot regions are "
               "split; another store must also have a spare core. 0: they are split in any case.",
               "percent"},
              {0, 100});
}

void AddRequests(OptionSet& options, LiveStoreOptions& live) {
  options.Add(&live.slow_requests,
              {"log.slow-requests",
               "Requests slower than this are logged with their time by stage, at most one in five "
               "seconds. 0: none."},
              {milliseconds(0), milliseconds(3'600'000)});
  options.Add(&live.serves_queries,
              {"query.enabled",
               "Run the SQL of map/reduce queries, in the background. If false, queries "
               "that reach this store fail."});
  options.Add(&live.write_delay,
              {"admission.write-delay",
               "Target latency of writes under overload. When even the fastest write takes longer, "
               "fewer are in progress at a time and the others wait for their turn. A write is "
               "refused with ServerIsBusy only if it would wait too long for its client."},
              {milliseconds(5), milliseconds(10'000)});
  options.Add(&live.shared_delay,
              {"admission.shared-delay",
               "While several keyspaces use the store, fewer writes are in progress at a time if "
               "they wait longer than this for threads. Syncs do not count. More gives a flood "
               "more throughput. 0: keyspaces get no fair shares."},
              {milliseconds(0), milliseconds(10'000)});
  options.AddSize(&live.max_import_bytes,
                  {"import.max-bytes",
                   "Maximum disk space for pairs that TiDB has sent and not ingested yet. It sends "
                   "up to a region for each of its import workers."},
                  {kMiB, 64 * 1024 * kGiB});
}

void AddSizesAndScrub(OptionSet& options, LiveStoreOptions& live) {
  options.AddSize(&live.split_bytes,
                  {"region-split-size",
                   "Target size of regions. A region that exceeds one and a half times this size "
                   "is split into pieces of this size."},
                  {4 * kKiB, 64 * kGiB});
  options.Add(&live.split_keys,
              {"region-split-keys",
               "Target number of keys per region. A region that exceeds one and a half times this "
               "number is split.",
               "keys"},
              {2, 1'000'000'000'000});
  options.Add(&live.scrub_interval,
              {"scrub.interval",
               "How often all tables and blob files are read to verify their checksums. Damage "
               "stops the store. 0: never."},
              {milliseconds(0), milliseconds(std::chrono::days(365))});
  options.AddSize(&live.scrub_bytes_per_second,
                  {"scrub.bytes-per-second",
                   "Rate at which the scrub reads. It must suffice to read the store's data within "
                   "scrub.interval."},
                  {64 * kKiB, 16 * kGiB});
}

void AddReplication(OptionSet& options, LiveStoreOptions& live) {
  options.AddSize(&live.max_log_bytes,
                  {"raft.max-log",
                   "Size of Raft log entries kept per region for slow followers. A follower that "
                   "is further behind gets a snapshot; meanwhile the log may be four times as "
                   "large, within raft.max-total-log. 0: three quarters of region-split-size, at "
                   "least 64 MiB."},
                  {0, 16 * kGiB});
  options.AddCheck([&live]() -> absl::Status {
    if (live.max_log_bytes == 0 || live.max_log_bytes >= kMiB) return absl::OkStatus();
    return absl::InvalidArgumentError("raft.max-log must be 0 or at least 1 MiB");
  });
  options.Add(&live.max_log_entries,
              {"raft.max-log-entries",
               "Number of Raft log entries kept per region for slow followers.", "entries"},
              {128, 100'000'000});
  options.Add(
      &live.region_heartbeat_interval,
      {"region-heartbeat-interval",
       "Interval of a region leader's heartbeats to PD. Changes are reported immediately, and a "
       "healthy region without requests waits up to 64 intervals."},
      {milliseconds(100), milliseconds(600'000)});
  options.Add(&live.merge_timeout,
              {"region-merge-timeout",
               "Maximum duration of a region merge, during which the source region is unavailable. "
               "After this time the merge is cancelled."},
              {milliseconds(500), milliseconds(60'000)});
  options.AddSize(&live.max_snapshot_bytes,
                  {"snapshot.max-bytes", "Maximum disk space for region snapshots."},
                  {64 * kMiB, 64 * 1024 * kGiB});
  options.Add(
      &live.consistency_timeout,
      {"consistency-check.timeout",
       "Timeout of a consistency check; replicas that have not answered by then are not compared."},
      {milliseconds(1000), milliseconds(3'600'000)});
}

void AddLogAndBackground(OptionSet& options, LiveStoreOptions& live) {
  options.Add(&live.log_level, ForUsers({"log.level", "Minimum level of log lines."}),
              {"trace", "debug", "info", "warning", "error"});
  options.AddSize(&live.snapshot_bytes_per_second,
                  {"snapshot.bytes-per-second",
                   "Maximum bytes of snapshots sent by this store per second. While the p99 "
                   "latency of its clients is higher than usual it sends less, but not below 32MiB "
                   "unless this limit is lower."},
                  {64 * kKiB, 64 * kGiB});
  options.Add(&live.consistency_interval,
              {"consistency-check.interval",
               "Approximate interval at which a leader compares the replicas of each region. 0: "
               "only on request."},
              {milliseconds(0), milliseconds(365LL * 24 * 3'600'000)});
  options.AddSize(&live.consistency_bytes_per_second,
                  {"consistency-check.bytes-per-second",
                   "Maximum bytes that this store reads per second to compare replicas."},
                  {64 * kKiB, 64 * kGiB});
}

}  // namespace

void AddLiveStoreOptions(OptionSet& options, LiveStoreOptions& live) {
  AddLogAndBackground(options, live);
  AddLoadSplit(options, live);
  AddSizesAndScrub(options, live);
  AddRequests(options, live);
  AddReplication(options, live);
}

absl::Status SetText(const OptionSet& options, const std::string& name, const std::string& text) {
  const auto it = std::ranges::find(options.options(), name, &Option::name);
  if (it == options.options().end()) {
    return absl::NotFoundError(absl::StrCat("there is no option ", name));
  }
  const absl::StatusOr<Value> value = ParseValue(it->kind, text);
  absl::Status status = value.status();
  if (status.ok()) status = it->CheckValue(*value);
  if (status.ok()) status = it->set(*value);
  if (status.ok()) return status;
  return absl::InvalidArgumentError(absl::StrCat(name, ": ", status.message()));
}

}  // namespace flotilla::config
