#include "pd/core_options.h"

#include "common/base/units.h"
#include "common/rpc/process.h"

namespace flotilla::pd {

// The metadata of a large cluster are some megabytes.
engine::RocksKvOptions MetaEngineOptions() {
  engine::RocksKvOptions options;
  options.block_cache_bytes = 32 * kMiB;
  options.memtable_bytes = 8 * kMiB;
  options.total_memtable_bytes = 16 * kMiB;
  return options;
}

ReplicaOptions MakeReplicaOptions(const PdConfig& config) {
  ReplicaOptions options;
  options.host.tick_interval = config.raft.tick;
  options.host.election_timeout_ticks = config.raft.election_ticks;
  options.host.heartbeat_ticks = config.raft.heartbeat_ticks;
  options.host.leader_priority = config.leader_priority;
  options.host.max_log_entries = config.raft.max_log_entries;
  options.host.slow_after = config.log.slow_requests;
  options.host.entry_cache_bytes = 16 * kMiB;
  options.schedule = config.schedule;
  return options;
}

rpc::ServerOptions ServerOptionsOf(const PdConfig& config, const tls::Guard& guard,
                                   const rpc::FurtherLoops& loops) {
  // Tables of a few megabytes of metadata, the log, our own connections.
  constexpr size_t kOtherFiles = 1024;
  rpc::ServerOptions options;
  options.listen_address = config.listen;
  options.name = "pd";
  options.further_loops = loops.all();
  options.guard = guard;
  options.slow_after = config.log.slow_requests;
  options.max_receive_bytes = kMaxMetadataBytes;
  options.max_parsing_bytes = kMaxMetadataBytes / 2;
  options.max_connections = rpc::FitConnections(config.server.max_connections, kOtherFiles);
  options.max_connections_per_address = config.server.max_connections_per_address;
  // Its requests are small, and thousands of clients may connect at once.
  options.probes_bandwidth = false;
  options.max_streams = 2 * options.max_connections;
  return options;
}

}  // namespace flotilla::pd
