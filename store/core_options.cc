#include "store/core_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "common/multiraft/log_truncation.h"
#include "common/rpc/process.h"
#include "store/config/cpu_budget.h"
#include "store/config/log_budget.h"
#include "store/config/memory_budget.h"

namespace flotilla::store {
namespace {

multiraft::HostConfig HostConfigOf(const StoreConfig& config) {
  multiraft::HostConfig host;
  host.raft_workers = config.raft.workers;
  host.apply_workers = config.raft.apply_workers;
  host.tick_interval = config.raft.tick;
  host.election_timeout_ticks = config.raft.election_ticks;
  host.heartbeat_ticks = config.raft.heartbeat_ticks;
  // Rounded up: 0 is never.
  host.hibernate_after_ticks = static_cast<uint32_t>(
      (config.raft.rest_after + config.raft.tick - std::chrono::milliseconds(1)) /
      config.raft.tick);
  host.max_gather_time = config.raft.max_gather;
  host.slow_after = config.live.slow_requests;
  host.max_entry_bytes = config.raft.max_entry_bytes;
  FitLogLimits(config, host);
  host.entry_cache_bytes = config.raft.entry_cache_bytes;
  // Half of it is for what waits to be applied, a quarter for the log's disk: leaders on other
  // stores may fill both to twice their limits. The rest is for messages: those that a worker has
  // taken, and as many that wait.
  const uint64_t eighth = config.raft.max_queue_bytes / 8;
  host.max_apply_queue_bytes = 2 * eighth;
  host.max_log_queue_bytes = eighth;
  host.max_catch_up_bytes = std::min(host.max_catch_up_bytes, eighth / 2);
  // One large entry must not make a worker drop the heartbeats behind it.
  host.max_received_bytes =
      std::max(eighth / config.raft.workers, std::min(eighth, config.raft.max_entry_bytes));
  return host;
}

WriteLimits WriteLimitsOf(const StoreConfig& config, const multiraft::HostConfig& host) {
  WriteLimits limits;
  limits.min_bytes = config.admission.min_write_bytes;
  // A log's queue also has the entries of leaders elsewhere, about as many from each. When it is
  // full it refuses, while writes beyond this limit wait.
  constexpr uint64_t kLeaders = 3;
  uint64_t max = std::min(host.max_log_queue_bytes / kLeaders, config.admission.max_write_bytes);
  // Writes in progress when the disk fills up are still written to the log: all leaders' writes
  // together must fit into the reserve.
  if (config.storage.reserve_bytes > 0) {
    max = std::min(max, config.storage.reserve_bytes / (kLeaders + 1));
  }
  limits.max_bytes = std::max(max, limits.min_bytes);
  limits.max_waiting_bytes = std::min(limits.max_waiting_bytes, config.admission.max_bytes);
  limits.max_waiting_bytes_of_flow =
      std::min(limits.max_waiting_bytes_of_flow, config.admission.max_bytes / 8 * 3);
  limits.max_waiting_of_flow = config.admission.max_requests / 8 * 3;
  return limits;
}

}  // namespace

StoreCoreOptions CoreOptionsOf(const StoreConfig& config) {
  StoreCoreOptions options;
  options.host = HostConfigOf(config);
  options.kv = {.max_entry_bytes = config.raft.max_entry_bytes,
                .max_scan_bytes = config.storage.max_scan_bytes};
  options.reads = ReadPoolSizeOf(config);
  options.query.heap_bytes *= options.reads.piece_threads;
  options.in_flight = {.requests = config.admission.max_requests,
                       .bytes = config.admission.max_bytes};
  options.writes = WriteLimitsOf(config, options.host);
  options.snapshot.registry.root = absl::StrCat(config.data_dir, "/snapshot");
  options.consistency.kept_dir = absl::StrCat(config.data_dir, "/quarantine");
  options.import_dir = absl::StrCat(config.data_dir, "/import");
  return options;
}

void BindLiveOptions(LiveOptions& live, StoreCoreOptions& options) {
  using Live = config::LiveStoreOptions;
  live.Bind(&Live::LogBytesPerRegion, options.host.max_log_bytes);
  live.Bind(&Live::max_log_entries, options.host.max_log_entries);
  live.Bind(&Live::region_heartbeat_interval, options.peer.heartbeat_interval);
  live.Bind(&Live::merge_timeout, options.peer.merge_timeout);
  live.Bind(&Live::serves_queries, options.query.is_enabled);
  live.Bind(&Live::write_delay, options.writes.delay);
  live.Bind(&Live::shared_delay, options.shared_delay);
  live.Bind(&Live::max_import_bytes, options.max_import_bytes);
  live.Bind(&Live::max_snapshot_bytes, options.snapshot.registry.max_bytes);
  live.Bind(&Live::snapshot_bytes_per_second, options.snapshot.sender.bytes_per_second);
  live.Bind(&Live::consistency_interval, options.consistency.interval);
  live.Bind(&Live::consistency_bytes_per_second, options.consistency.bytes_per_second);
  live.Bind(&Live::consistency_timeout, options.consistency.timeout);
  live.Bind(&Live::split_bytes, options.split.region_bytes);
  live.Bind(&Live::split_keys, options.split.region_keys);
  live.Bind([](const Live& now) { return SplitLimits::StepOf(now.split_bytes); },
            options.peer.check_after_bytes);
  live.Bind([](const Live& now) { return SplitLimits::StepOf(now.split_keys); },
            options.peer.check_after_keys);
}

rpc::ServerOptions ServerOptionsOf(const StoreConfig& config, const tls::Guard& guard,
                                   const auth::Directory* users, rpc::InFlight* in_flight,
                                   const rpc::FurtherLoops& loops) {
  rpc::ServerOptions options;
  options.listen_address = config.listen;
  options.name = "store";
  options.further_loops = loops.all();
  options.guard = guard;
  options.users = users;
  options.slow_after = config.live.slow_requests;
  options.max_connections = rpc::FitConnections(
      config.server.max_connections,
      static_cast<size_t>(config.storage.max_open_tables) + kFilesBesidesTables);
  options.max_connections_per_address = config.server.max_connections_per_address;
  // Each client has one; those of other stores must find room as well.
  options.max_streams = 2 * options.max_connections;
  // The largest write always fits, also where a client sends it along with others.
  options.max_receive_bytes =
      std::max(config.storage.max_message_bytes, config.raft.max_entry_bytes + 16 * kMiB);
  options.max_parsing_bytes = in_flight->max_parsing_bytes();
  options.transport_memory_bytes = TransportBytesOf(config);
  return options;
}

engine::RocksKvOptions DataOptionsOf(const StoreConfig& config) {
  engine::RocksKvOptions data;
  data.block_cache_bytes = config.storage.block_cache_bytes;
  // A region has about 300 bytes, in up to nine tables.
  data.meta_cache_bytes = std::min(data.block_cache_bytes / 16, 64 * kMiB);
  data.block_cache_bytes -= data.meta_cache_bytes;
  data.has_partitions = false;
  data.max_open_files = config.storage.max_open_tables;
  // With little data, a write costs 13 % less CPU with memtables of 16 MiB than with 64 MiB.
  data.memtable_bytes = std::min(config.storage.memtable_bytes, 16 * kMiB);
  data.max_memtable_bytes = config.storage.memtable_bytes;
  data.total_memtable_bytes = 3 * config.storage.memtable_bytes;
  data.background_jobs = config.storage.background_jobs;
  data.subcompactions = std::max(1, data.background_jobs / 2);
  data.min_blob_bytes = config.storage.min_blob_bytes;
  data.garbage_bytes = std::min(data.garbage_bytes, data.memtable_bytes);
  // As much as a critical disk has: the log engine writes into it.
  data.keep_free_bytes = config.storage.reserve_bytes / 4;
  return data;
}

}  // namespace flotilla::store
