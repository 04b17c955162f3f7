#include "store/config/log_budget.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/multiraft/log_truncation.h"
#include "store/config/memory_budget.h"

namespace flotilla::store {
namespace {

uint64_t TotalLogBytesOf(const StoreConfig& config) {
  const uint64_t given = config.raft.max_total_log_bytes;
  return given != 0 ? given : multiraft::HostConfig().max_total_log_bytes;
}

}  // namespace

raftlog::SegmentLogOptions LogOptionsOf(const StoreConfig& config) {
  raftlog::SegmentLogOptions log;
  // Each segment is an open file, so the largest logs must fit into a few hundred.
  log.segment_bytes = std::max(std::min(config.storage.log_memtable_bytes, 8 * kMiB),
                               std::min(TotalLogBytesOf(config) / 128, kGiB));
  return log;
}

void FitLogLimits(const StoreConfig& config, multiraft::HostConfig& host) {
  host.max_total_log_bytes = TotalLogBytesOf(config);
  host.max_replay_bytes = config.storage.memtable_bytes;
  // If another process fills the disk, the next flush must fit into the reserve.
  if (const uint64_t reserve = config.storage.reserve_bytes; reserve != 0) {
    host.max_replay_bytes = std::min(host.max_replay_bytes, reserve / 4);
  }
  if (config.raft.max_total_log_bytes != 0) return;
  // The segments may take twice as much. Each is an open file, and a start reads them all.
  host.max_grown_log_bytes = 256 * LogOptionsOf(config).segment_bytes;
  // The index takes 24 bytes for an entry, in vectors that double. It gets 4 % of the memory.
  host.max_grown_log_entries = config.memory.budget_bytes / 25 / 48;
}

std::string DescribeUnusedMemtable(const StoreConfig& config) {
  const uint64_t memtable = config.storage.memtable_bytes;
  multiraft::HostConfig host;
  FitLogLimits(config, host);
  const uint64_t flushed_at =
      multiraft::ReplayLimit(host, {.preferred_bytes = memtable}, UINT64_MAX);
  if (memtable <= std::max(flushed_at, kMaxDefaultMemtable)) return "";
  return fmt::format(
      "storage.memtable is {} MiB, but flushes start after {} MiB of log; to use it, set "
      "storage.reserve to {} MiB and raft.max-total-log to {} MiB or more",
      memtable / kMiB, flushed_at / kMiB, (4 * memtable + kMiB - 1) / kMiB,
      (memtable / 2 * 3 + kMiB - 1) / kMiB);
}

}  // namespace flotilla::store
