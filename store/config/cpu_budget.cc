#include "store/config/cpu_budget.h"

#include <algorithm>

#include "common/base/units.h"

namespace flotilla::store {
namespace {

constexpr int kMaxThreads = 64;
// A lane of long reads has so many threads for each core, most of which wait for the disk.
constexpr int kThreadsPerCore = 8;

// Half of the cores stay free for short requests. Each of the others may build one large answer.
int CoresForLongReads(const StoreConfig& config) {
  const auto affordable = static_cast<int>(config.memory.budget_bytes / kGiB);
  return std::clamp(std::min(config.cpu.budget_cores / 2, affordable), 1, kMaxThreads);
}

ReadPoolSize::Lane LaneOf(int cores) {
  return {cores, std::max(cores, std::clamp(cores * kThreadsPerCore, 16, kMaxThreads))};
}

}  // namespace

void FitThreads(StoreConfig& config) {
  const int cores = config.cpu.budget_cores;
  const auto fill_in = [](int& option, int value) {
    if (option == 0) option = value;
  };
  // Each worker has its part of the queues, which should hold some large entries.
  const auto by_queues = static_cast<int>(config.raft.max_queue_bytes / (32 * kMiB));
  const int workers = std::clamp(std::min(cores / 4, by_queues), 1, 16);
  fill_in(config.raft.workers, workers);
  fill_in(config.raft.apply_workers, workers);
  fill_in(config.plan_workers, CoresForLongReads(config));
  fill_in(config.storage.background_jobs, std::clamp(cores / 2, 2, 16));
  fill_in(config.storage.disk_reads, std::clamp(16 * cores, 64, 256));
}

ReadPoolSize ReadPoolSizeOf(const StoreConfig& config) {
  const int disk_reads = config.storage.disk_reads;
  const uint64_t large_values = config.admission.max_bytes / config.raft.max_entry_bytes;
  return {.keys = {std::min(config.cpu.budget_cores, disk_reads), disk_reads},
          .scans = LaneOf(CoresForLongReads(config)),
          .plans = LaneOf(config.plan_workers),
          .piece_threads = CoresForLongReads(config),
          .large_waits = static_cast<int>(std::clamp<uint64_t>(large_values, 1, disk_reads))};
}

}  // namespace flotilla::store
