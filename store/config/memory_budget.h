// The memory of a store and its shares; docs/internals/request_path.md has the table.
#ifndef FLOTILLA_STORE_CONFIG_MEMORY_BUDGET_H_
#define FLOTILLA_STORE_CONFIG_MEMORY_BUDGET_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/units.h"
#include "common/metrics/registry.h"
#include "store/config/store_config.h"

namespace flotilla::store {

// A restart replays up to a memtable of writes, which should take only a few seconds.
inline constexpr uint64_t kMaxDefaultMemtable = 128 * kMiB;

// A part of the budget: the option that sets it, and what it may take, which is a multiple of the
// option where several of the kind exist.
struct MemoryShare {
  std::string option;
  uint64_t bytes = 0;
};

// What the budget is shared among. REQUIRES: FitMemory.
std::vector<MemoryShare> MemorySharesOf(const StoreConfig& config);

// Fills in what is left to the budget (0), the budget itself included, which is a quarter of
// `limit_bytes` then. InvalidArgument, naming every share, when they do not fit.
absl::Status FitMemory(StoreConfig& config, uint64_t limit_bytes);

// The open files of the log engine, of snapshots, and of the store's own connections.
inline constexpr uint64_t kFilesBesidesTables = 1024;

// Fills in storage.max-open-tables if it is 0. REQUIRES: FitMemory.
void FitOpenTables(StoreConfig& config, uint64_t max_open_files);

// flotilla_memory_budget_bytes{share}.
void ReportShares(const StoreConfig& config, metrics::Registry& metrics);

// gRPC keeps a message until all of it is there. When its buffers are full it ends streams, those
// of Raft as well, so that on a small store, too, there must be room for what clients send at once.
uint64_t TransportBytesOf(const StoreConfig& config);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_MEMORY_BUDGET_H_
