// What can be configured of a store: one struct with the defaults, and its options.
#ifndef FLOTILLA_STORE_CONFIG_STORE_CONFIG_H_
#define FLOTILLA_STORE_CONFIG_STORE_CONFIG_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "common/config/connection_limits.h"
#include "common/config/encryption.h"
#include "common/config/live_store_options.h"
#include "common/config/option_set.h"
#include "common/config/security.h"

namespace flotilla::store {

struct StoreConfig {
  std::vector<std::string> pd = {"127.0.0.1:2379"};
  std::string listen = "127.0.0.1:20160";
  std::string advertise;  // Empty: `listen`.
  // What PD gives to clients and other stores; set by the check of the options.
  struct {
    std::string address;
    std::string status_address;
  } advertised;
  std::string status_address = "127.0.0.1:20180";
  std::string data_dir = "flotilla-store-data";
  uint64_t store_id = 0;  // 0: PD gives a new store one.
  std::vector<std::string> labels;

  config::ConnectionLimits server;
  config::Security security;
  config::Encryption encryption;

  // 0, here and where sizes of memory are set below: left to FitMemory
  // (store/config/memory_budget.h).
  struct {
    uint64_t budget_bytes = 0;
  } memory;

  // 0, here and for the numbers of threads below: left to FitThreads (store/config/cpu_budget.h).
  struct {
    int budget_cores = 0;
  } cpu;

  struct {
    uint64_t max_bytes = 0;
  } transport;

  struct {
    int api_version = 2;
    bool transactional = false;
    uint64_t block_cache_bytes = 0;
    uint64_t memtable_bytes = 0;
    uint64_t log_memtable_bytes = 0;
    uint64_t min_blob_bytes = 32ull << 10;
    uint64_t reserve_bytes = 512ull << 20;
    uint64_t max_scan_bytes = 0;
    uint64_t max_message_bytes = 2047ull << 20;
    int background_jobs = 0;
    int disk_reads = 0;
    int max_open_tables = 0;
  } storage;

  int plan_workers = 0;

  struct {
    size_t max_requests = 100'000;
    uint64_t max_bytes = 0;
    uint64_t min_write_bytes = 1 << 20;
    uint64_t max_write_bytes = 64ull << 20;
  } admission;

  struct {
    std::chrono::milliseconds tick{100};
    uint32_t election_ticks = 10;
    uint32_t heartbeat_ticks = 3;
    std::chrono::milliseconds rest_after{300};
    std::chrono::milliseconds max_gather{5};
    uint64_t max_entry_bytes = 8ull << 20;
    uint64_t entry_cache_bytes = 0;
    uint64_t max_queue_bytes = 0;
    uint64_t max_total_log_bytes = 0;  // 0: by the disk and the memory.
    int workers = 0;
    int apply_workers = 0;
    bool compression = true;
  } raft;

  // PD may change them while the store runs.
  config::LiveStoreOptions live;

  struct {
    std::string file;
    std::string format = "text";
  } log;
};

// The label "zone" for raft.compression. Empty: there is none, or the option is off.
std::string CompressionZone(const StoreConfig& config);

// Declares the options, which write to `config`; it must outlive the set.
void AddOptions(config::OptionSet& options, StoreConfig& config);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_STORE_CONFIG_H_
