#include "store/config/store_config.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/config/cpu_budget.h"
#include "common/config/own_address.h"
#include "common/env/process.h"
#include "common/rpc/process.h"
#include "store/config/cpu_budget.h"
#include "store/config/log_budget.h"
#include "store/config/memory_budget.h"

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;

constexpr int kStatusPort = 20180;

void AddAddresses(config::OptionSet& options, StoreConfig& config) {
  using config::AddressUse;
  options.AddAddresses(
      &config.pd,
      config::ForUsers(
          {"pd", "Addresses of PD members, host:port. One reachable member is enough."}),
      {AddressUse::kConnect, config::kPdPort});
  options.AddAddress(
      &config.listen,
      config::ForUsers({"listen", "Address to listen on for clients and other stores."}),
      {AddressUse::kListen, config::kStorePort});
  options.AddAddress(
      &config.advertise,
      config::ForUsers(
          {"advertise",
           "Address that PD returns to clients and other stores. Empty: `listen`, or an "
           "address of this machine if that is 0.0.0.0 or [::]."}),
      {AddressUse::kAdvertise});
  options.AddAddress(
      &config.status_address,
      config::ForUsers({"status-address",
                        "Address of the HTTP server: /metrics, /health, /ready, /status, /config, "
                        "/debug/regions, /log-level. Empty: none."}),
      {AddressUse::kListen, kStatusPort});
  options.AddCheck([&config]() -> absl::Status {
    if (config.listen.empty()) return absl::InvalidArgumentError("listen must not be empty");
    ASSIGN_OR_RETURN(
        config.advertised.address,
        config::AdvertisedAddress(config.listen, config.advertise, config::OwnAddresses()));
    config.advertised.status_address =
        config::WithHostOf(config.advertised.address, config.status_address);
    return absl::OkStatus();
  });
  options.AddNote([&config] {
    return config::DescribeAdvertised(config.listen, config.advertise, config.advertised.address);
  });
  options.Add(&config.data_dir,
              config::ForUsers(
                  {"data-dir", "Directory of this store's data; created if it does not exist."}));
  options.Add(
      &config.store_id,
      {"store-id",
       "Expected store id of the data directory. A new store takes this id, which PD must have "
       "allocated before, as `flotilla up` does. 0: PD allocates an id for a new store."});
  options.Add(
      &config.labels,
      config::ForUsers({"labels", "Location of the store for placement rules, as key=value."}));
  options.Add(&config.raft.compression,
              {"raft.compression",
               "Compress Raft messages between stores whose labels have different zones."});
}

constexpr char kLeftToBudget[] = " 0: a share of memory.budget.";

// A size of memory that may be left to the budget.
void AddShare(config::OptionSet& options, uint64_t* bytes, const std::string& name,
              const std::string& description, uint64_t min, uint64_t max) {
  options.AddSize(bytes, {name, description + kLeftToBudget}, {0, max});
  options.AddCheck([bytes, name, min]() -> absl::Status {
    if (*bytes == 0 || *bytes >= min) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(name, ": ", *bytes, " bytes are less than ", min,
                                                   "; 0 leaves it to memory.budget"));
  });
}

// REQUIRES: all options that take shares of it are there.
void AddMemory(config::OptionSet& options, StoreConfig& config) {
  options.AddSize(&config.memory.budget_bytes,
                  config::ForUsers(
                      {"memory.budget",
                       "Memory limit of this process, shared by caches, memtables and queues. 0: a "
                       "quarter of the memory of the machine or its control group."}),
                  {0, 64 * 1024 * kGiB});
  options.Add(
      &config.storage.max_open_tables,
      {"storage.max-open-tables",
       "Table and blob files that stay open; reading another one costs several disk reads. "
       "0: 1,024 for each GiB of memory.budget as far as `ulimit -n` allows, at least 4,096.",
       "files"},
      {0, 1 << 20});
  options.AddCheck([&config] {
    absl::Status status = FitMemory(config, env::MemoryLimitBytes());
    FitOpenTables(config, rpc::MaxOpenFiles());
    return status;
  });
}

// REQUIRES: both budgets are there.
void AddThreads(config::OptionSet& options, StoreConfig& config) {
  options.Add(
      &config.storage.background_jobs,
      {"storage.background-jobs",
       "Threads for flushes and compactions. 0: half of cpu.budget, at least 2.", "threads"},
      {0, 64});
  options.Add(&config.storage.disk_reads,
              {"storage.disk-reads",
               "Gets and transactional commands that may wait for the disk at once; each takes a "
               "thread. 0: 16 for each core of cpu.budget, from 64 to 256.",
               "threads"},
              {0, 1024});
  options.AddCheck([&config] {
    FitThreads(config);
    return absl::OkStatus();
  });
}

void AddStorage(config::OptionSet& options, StoreConfig& config) {
  options.Add(&config.storage.api_version,
              config::ForUsers(
                  {"api-version",
                   "Key format: 2 supports keyspaces, 1 is for clients that support only plain raw "
                   "keys. It must be the same on all stores and cannot be changed later."}),
              {1, 2});
  options.AddAlias("api-version", {"storage.api-version",
                                   "Alias of api-version, read by the tests of TiKV's clients."});
  options.Add(
      &config.storage.transactional,
      config::ForUsers(
          {"transactional",
           "With api-version 1: the cluster holds transactional keys instead of raw keys. It "
           "must be the same on all stores and cannot be changed later."}));
  options.AddCheck([&config] {
    if (!config.storage.transactional || config.storage.api_version == 1) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "transactional requires api-version 1; API version 2 serves transactions without it");
  });
  AddShare(options, &config.storage.block_cache_bytes, "storage.block-cache",
           "Size of the data engine's block cache, which holds uncompressed blocks.", kMiB,
           1024 * kGiB);
  AddShare(options, &config.storage.memtable_bytes, "storage.memtable",
           "Largest memtable of the data engine; above 16 MiB, memtables grow with the data. With "
           "those that are being flushed it uses up to three times as much. Above 128 MiB, also "
           "raise storage.reserve and raft.max-total-log.",
           64 * kKiB, 4 * kGiB);
  options.AddWarning([&config] { return DescribeUnusedMemtable(config); });
  AddShare(options, &config.storage.log_memtable_bytes, "storage.log-memtable",
           "Size of the Raft log's segment files, up to 8 MiB. A segment has at least 1/128 of "
           "raft.max-total-log.",
           64 * kKiB, 4 * kGiB);
  options.AddSize(&config.storage.min_blob_bytes,
                  {"storage.min-blob",
                   "Values of this size or larger are stored in blob files, which compactions do "
                   "not rewrite. 0: none."},
                  {0, kGiB});
  options.AddSize(
      &config.storage.reserve_bytes,
      {"storage.reserve",
       "Disk space kept in reserve. With less of it free, writes that add data are refused; reads, "
       "deletions and replication from other leaders continue. 0: none."},
      {0, 1024 * kGiB});
  AddShare(options, &config.storage.max_scan_bytes, "storage.max-scan",
           "Maximum response size of one read, keys and values. Larger reads are refused, never "
           "truncated. Should be larger than a region.",
           kMiB, kGiB);
  options.Add(&config.plan_workers,
              {"coprocessor.workers",
               "Cores for TiDB's long statements. 0: half of cpu.budget, and at most one for each "
               "GiB of memory.budget.",
               "threads"},
              {0, 64});
  options.AddSize(
      &config.storage.max_message_bytes,
      {"storage.max-message",
       "Maximum size of a received gRPC message; at least raft.max-entry plus 16 MiB. Clients "
       "retry a refused message for a minute. Memory is limited by admission.max-bytes."},
      {kMiB, 2047 * kMiB});
}

void AddAdmission(config::OptionSet& options, StoreConfig& config) {
  options.Add(
      &config.admission.max_requests,
      {"admission.max-requests",
       "Maximum number of client requests in flight; more are refused with ServerIsBusy. One "
       "stream may use a quarter of it; beyond that the store stops reading the stream.",
       "requests"},
      {64, 10'000'000});
  AddShare(options, &config.admission.max_bytes, "admission.max-bytes",
           "Maximum bytes of client requests and responses in flight; more are refused with "
           "ServerIsBusy.",
           kMiB, 256 * kGiB);
  options.AddSize(&config.admission.min_write_bytes,
                  {"admission.min-writes",
                   "Lower bound of the adaptive limit on writes in progress: what one sync of a "
                   "slow disk should cover. Each write counts its keys and values plus 512 bytes. "
                   "It takes precedence over the upper bounds. admission.shared-delay can lower "
                   "the limit to a quarter of it."},
                  {64 * kKiB, kGiB});
  options.AddSize(&config.admission.max_write_bytes,
                  {"admission.max-writes",
                   "Upper bound of the adaptive limit on writes in progress; at most 1/24 of "
                   "raft.max-queues and a quarter of storage.reserve."},
                  {64 * kKiB, 16 * kGiB});
  options.AddCheck([&config]() -> absl::Status {
    const uint64_t min = config.admission.min_write_bytes;
    const uint64_t max = config.admission.max_write_bytes;
    if (min <= max) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("admission.min-writes (", min,
                                                   " bytes) must not be more than "
                                                   "admission.max-writes (",
                                                   max, " bytes)"));
  });
}

absl::Status CheckTotalLog(const StoreConfig& config) {
  if (config.raft.max_total_log_bytes != 0 && config.raft.max_total_log_bytes < 4 * kMiB) {
    return absl::InvalidArgumentError("raft.max-total-log must be 0 or at least 4 MiB");
  }
  return absl::OkStatus();
}

void AddRaft(config::OptionSet& options, StoreConfig& config) {
  options.Add(&config.raft.tick, {"raft.tick", "Duration of a Raft tick."},
              {milliseconds(10), milliseconds(10'000)});
  options.Add(&config.raft.election_ticks,
              {"raft.election-ticks",
               "Election timeout: a follower campaigns after one to two times as many ticks "
               "without a leader.",
               "ticks"},
              {3, 1000});
  options.Add(&config.raft.heartbeat_ticks,
              {"raft.heartbeat-ticks", "Heartbeat interval of Raft leaders, in ticks.", "ticks"},
              {1, 100});
  options.Add(&config.raft.rest_after,
              {"raft.rest-after",
               "A region whose replicas have kept up for this time hibernates: they exchange no "
               "heartbeats until one falls behind, the region changes, or one of their stores is "
               "lost. 0: never."},
              {milliseconds(0), milliseconds(24 * 3'600'000)});
  options.Add(&config.raft.max_gather,
              {"raft.max-gather",
               "Longest time that writes to several busy regions wait for each other, to share "
               "messages and syncs. Under light load none waits. 0: none ever does."},
              {milliseconds(0), milliseconds(100)});
  options.AddSize(&config.raft.max_entry_bytes,
                  {"raft.max-entry", "Maximum size of a Raft log entry, and so of a write."},
                  {64 * kKiB, 256 * kMiB});
  AddShare(options, &config.raft.entry_cache_bytes, "raft.entry-cache",
           "Size of the cache of recent Raft log entries, read for apply and replication.",
           64 * kKiB, 256 * kGiB);
  AddShare(options, &config.raft.max_queue_bytes, "raft.max-queues",
           "Size of the queues of Raft log entries: received, to be written to the log, and to be "
           "applied.",
           kMiB, 256 * kGiB);
  options.AddSize(&config.raft.max_total_log_bytes,
                  {"raft.max-total-log",
                   "Total size of Raft log entries kept for slow followers, all regions. 0: a "
                   "twentieth of the disk, from 192 MiB to 2 GiB; less if it fills up. "
                   "docs/internals/log_format.md has the maximum size of the log directory."},
                  {0, 1024 * kGiB});
  options.AddCheck([&config] { return CheckTotalLog(config); });
  options.Add(&config.raft.workers,
              {"raft.workers",
               "Threads that run the Raft groups. 0: a quarter of cpu.budget, and at most one for "
               "each 32MiB of raft.max-queues.",
               "threads"},
              {0, 64});
  options.Add(
      &config.raft.apply_workers,
      {"raft.apply-workers",
       "Threads that apply committed entries. 0: as the default of raft.workers.", "threads"},
      {0, 64});
  options.AddCheck([&config]() -> absl::Status {
    if (config.raft.heartbeat_ticks * 2 < config.raft.election_ticks) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "raft.election-ticks (", config.raft.election_ticks,
        ") must be more than twice raft.heartbeat-ticks (", config.raft.heartbeat_ticks, ")"));
  });
}

// "zone = east" is the label zone, not another one.
absl::Status TidyLabels(std::vector<std::string>& labels) {
  for (std::string& label : labels) {
    const absl::string_view text = label;
    const size_t equals = text.find('=');
    const absl::string_view name = absl::StripAsciiWhitespace(text.substr(0, equals));
    if (equals == text.npos || name.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("labels: \"", label, "\" is not key=value"));
    }
    label = absl::StrCat(name, "=", absl::StripAsciiWhitespace(text.substr(equals + 1)));
  }
  return absl::OkStatus();
}

}  // namespace

void AddOptions(config::OptionSet& options, StoreConfig& config) {
  AddAddresses(options, config);
  config::AddConnectionLimits(options, config.server);
  config::AddSecurity(options, config.security,
                      {{"listen", &config.listen}, {"status-address", &config.status_address}});
  config::AddEncryption(options, config.encryption);
  AddShare(options, &config.transport.max_bytes, "server.max-transport",
           "Maximum memory for the buffers of all connections. Close to the limit reads wait and "
           "new connections are refused. At least 256 MiB or half of memory.budget are allowed, so "
           "that large messages fit.",
           kMiB, 256 * kGiB);
  AddStorage(options, config);
  AddAdmission(options, config);
  AddRaft(options, config);
  config::AddCpuBudget(options, config.cpu.budget_cores, env::UsableCores());
  AddMemory(options, config);
  AddThreads(options, config);
  config::AddLiveStoreOptions(options, config.live);
  options.Add(&config.log.file, {"log.file", "File to log to. Empty: standard error."});
  options.Add(&config.log.format,
              {"log.format", "Form of log lines: json writes one object for each."},
              {"text", "json"});
  options.AddCheck([&config]() -> absl::Status {
    if (config.pd.empty()) return absl::InvalidArgumentError("pd: an address is required");
    if (config.data_dir.empty()) return absl::InvalidArgumentError("data-dir must not be empty");
    return TidyLabels(config.labels);
  });
}

std::string CompressionZone(const StoreConfig& config) {
  constexpr std::string_view kZone = "zone=";
  for (const std::string& label : config.labels) {
    if (config.raft.compression && label.starts_with(kZone)) return label.substr(kZone.size());
  }
  return "";
}

}  // namespace flotilla::store
