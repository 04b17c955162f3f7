#include "pd/core_options.h"

#include "common/base/units.h"

namespace flotilla::pd {

// The metadata of a large cluster are some megabytes.
engine::RocksKvOptions MetaEngineOptions() {
  engine::RocksKvOptions options;
  options.block_cache_bytes = 32 * kMiB;
  options.memtable_bytes = 8 * kMiB;
  options.total_memtable_bytes = 16 * kMiB;
  return options;
}

raftlog::MigratingLogOptions LogEngineOptions() {
  raftlog::MigratingLogOptions options;
  options.rocks.memtable_bytes = 8 * kMiB;
  options.rocks.block_cache_bytes = 8 * kMiB;
  options.segments.segment_bytes = 4 * kMiB;
  options.may_migrate = [] { return false; };
  return options;
}

ReplicaOptions MakeReplicaOptions(const PdConfig& config) {
  ReplicaOptions options;
  options.host.tick_interval = config.raft.tick;
  options.host.election_timeout_ticks = config.raft.election_ticks;
  options.host.heartbeat_ticks = config.raft.heartbeat_ticks;
  options.host.max_log_entries = config.raft.max_log_entries;
  options.host.slow_after = config.log.slow_requests;
  options.host.entry_cache_bytes = 16 * kMiB;
  options.schedule = config.schedule;
  return options;
}

}  // namespace flotilla::pd
