#include "store/config/memory_budget.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/base/units.h"
#include "common/config/value.h"

namespace flotilla::store {
namespace {

// The default budget is a quarter of a machine, because other processes run on it too.
constexpr uint64_t kPartOfMachine = 4;
constexpr uint64_t kMinBudget = 256 * kMiB;
// Where the limit cannot be read.
constexpr uint64_t kUnknownLimit = 4 * kGiB;
// This part of the budget is for all that has no share: code, stacks, table readers, the allocator.
constexpr uint64_t kRestPercent = 10;

// Memtables of one engine that exist at once: one being written, the others on their way to disk.
constexpr uint64_t kMemtables = 3;

uint64_t PercentOf(uint64_t bytes, uint64_t percent) { return bytes / 100 * percent; }

// `percent` of the budget, within limits, in whole MiB.
void FillIn(uint64_t& option, uint64_t budget, uint64_t percent, uint64_t min, uint64_t max) {
  if (option != 0) return;
  option = std::clamp(PercentOf(budget, percent) / kMiB * kMiB, min, max);
}

// For messages: in whole MiB if it is at least one.
std::string Size(uint64_t bytes) {
  const uint64_t shown = bytes < kMiB ? bytes : (bytes + kMiB - 1) / kMiB * kMiB;
  return config::FormatSize(static_cast<int64_t>(shown));
}

}  // namespace

std::vector<MemoryShare> MemorySharesOf(const StoreConfig& config) {
  return {{"storage.block-cache", config.storage.block_cache_bytes},
          {"storage.memtable", kMemtables * config.storage.memtable_bytes},
          {"raft.entry-cache", config.raft.entry_cache_bytes},
          {"raft.max-queues", config.raft.max_queue_bytes},
          {"admission.max-bytes", config.admission.max_bytes},
          {"server.max-transport", config.transport.max_bytes}};
}

absl::Status FitMemory(StoreConfig& config, uint64_t limit_bytes) {
  uint64_t& budget = config.memory.budget_bytes;
  if (budget == 0) {
    const uint64_t limit = limit_bytes == 0 ? kUnknownLimit : limit_bytes;
    budget = std::max(limit / kPartOfMachine / kMiB * kMiB, kMinBudget);
  }
  FillIn(config.storage.log_memtable_bytes, budget, 2, 3 * kMiB, 8 * kMiB);
  FillIn(config.storage.block_cache_bytes, budget, 35, kMiB, 1024 * kGiB);
  FillIn(config.raft.entry_cache_bytes, budget, 8, kMiB, 256 * kMiB);
  FillIn(config.raft.max_queue_bytes, budget, 10, 8 * kMiB, 1 * kGiB);
  FillIn(config.admission.max_bytes, budget, 8, 8 * kMiB, 1 * kGiB);
  FillIn(config.transport.max_bytes, budget, 10, 16 * kMiB, 1 * kGiB);
  // An answer exists twice while it is serialized. It has no share, because it is rare and brief.
  if (config.storage.max_scan_bytes == 0) {
    config.storage.max_scan_bytes = std::clamp(budget / 4, 16 * kMiB, 256 * kMiB);
  }

  // The memtables come last, and yield to shares that are set.
  uint64_t spare = budget - PercentOf(budget, kRestPercent);
  for (const MemoryShare& share : MemorySharesOf(config)) spare -= std::min(spare, share.bytes);
  FillIn(config.storage.memtable_bytes, budget, 3, 4 * kMiB,
         std::clamp(spare / kMemtables / kMiB * kMiB, 4 * kMiB, kMaxDefaultMemtable));

  uint64_t sum = PercentOf(budget, kRestPercent);
  std::string parts;
  for (const MemoryShare& share : MemorySharesOf(config)) {
    sum += share.bytes;
    absl::StrAppend(&parts, share.option, " takes ", Size(share.bytes), ", ");
  }
  if (sum <= budget) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("memory.budget (", Size(budget), ") is too small: ", parts, "and ", kRestPercent,
                   " % of it are for the rest, together ", Size(sum),
                   "; raise it, or lower some of them (0: a share of the budget)"));
}

void FitOpenTables(StoreConfig& config, uint64_t max_open_files) {
  if (config.storage.max_open_tables != 0) return;
  // An open table takes some tens of KiB. With tables of 64 MiB, this covers 64 times the budget.
  const uint64_t by_memory = config.memory.budget_bytes / kMiB;
  const uint64_t for_others = config.server.max_connections + kFilesBesidesTables;
  const uint64_t by_limit = max_open_files - std::min(max_open_files, for_others);
  config.storage.max_open_tables =
      static_cast<int>(std::clamp<uint64_t>(std::min(by_memory, by_limit), 4096, 1 << 20));
}

void ReportShares(const StoreConfig& config, metrics::Registry& metrics) {
  const auto report = [&metrics](const std::string& share, uint64_t bytes) {
    metrics
        .AddGauge("flotilla_memory_budget_bytes",
                  "Memory limit in bytes, for each part of the process and all together",
                  {{"share", share}})
        .Set(static_cast<double>(bytes));
  };
  report("all", config.memory.budget_bytes);
  for (const MemoryShare& share : MemorySharesOf(config)) report(share.option, share.bytes);
}

uint64_t TransportBytesOf(const StoreConfig& config) {
  constexpr uint64_t kLargeMessage = 256 * kMiB;
  return std::max(config.transport.max_bytes,
                  std::min(kLargeMessage, config.memory.budget_bytes / 2));
}

}  // namespace flotilla::store
