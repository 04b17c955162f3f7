// Metrics and events of an open RocksDB. Its own statistics are read when metrics are requested.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_METRICS_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_METRICS_H_

#include <rocksdb/listener.h>
#include <rocksdb/statistics.h>

#include <atomic>
#include <cstdint>
#include <memory>

#include "common/env/fail_stop.h"
#include "common/metrics/registry.h"

namespace rocksdb {
class DB;
}

namespace flotilla::engine {

// The few statistics that RocksDB has nowhere else. It calls this for each of its counters, about a
// hundred, on every read and write: ignoring one costs a comparison.
class RocksStatistics final : public rocksdb::Statistics {
 public:
  RocksStatistics() { set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers); }

  uint64_t cache_hits() const { return cache_hits_.load(std::memory_order_relaxed); }
  uint64_t cache_misses() const { return cache_misses_.load(std::memory_order_relaxed); }
  // Time that writers spent in write stalls.
  uint64_t stall_micros() const { return stall_micros_.load(std::memory_order_relaxed); }

  const char* Name() const override { return "FlotillaStatistics"; }
  void recordTick(uint32_t ticker, uint64_t count) override {
    if (ticker == rocksdb::BLOCK_CACHE_HIT) {
      cache_hits_.fetch_add(count, std::memory_order_relaxed);
    } else if (ticker == rocksdb::BLOCK_CACHE_MISS) {
      cache_misses_.fetch_add(count, std::memory_order_relaxed);
    } else if (ticker == rocksdb::STALL_MICROS) {
      stall_micros_.fetch_add(count, std::memory_order_relaxed);
    }
  }
  bool HistEnabledForType(uint32_t) const override { return false; }
  void recordInHistogram(uint32_t, uint64_t) override {}
  void histogramData(uint32_t, rocksdb::HistogramData* const) const override {}
  uint64_t getTickerCount(uint32_t) const override { return 0; }
  void setTickerCount(uint32_t, uint64_t) override {}
  uint64_t getAndResetTickerCount(uint32_t) override { return 0; }

 private:
  std::atomic<uint64_t> cache_hits_{0};
  std::atomic<uint64_t> cache_misses_{0};
  std::atomic<uint64_t> stall_micros_{0};
};

class RocksMetrics {
 public:
  // `db` must be open, and stay so until this is gone.
  RocksMetrics(metrics::Registry* registry, rocksdb::DB* db,
               std::shared_ptr<const RocksStatistics> statistics);

 private:
  void Describe(metrics::Samples& samples) const;

  const metrics::Labels labels_ = {{"engine", "data"}};
  rocksdb::DB* const db_;
  const std::shared_ptr<const RocksStatistics> statistics_;
  const metrics::Source source_;
};

// Receives RocksDB's events of background work, on its threads: counts the bytes written to tables,
// and stops the process when the disk fails. A compaction that gets ENOSPC is not a failure: it is
// retried.
//
// Thread-safe. The engine derives from it what else it listens to.
class RocksListener : public rocksdb::EventListener {
 public:
  // `metrics` may be null; without `fail_stop` the process aborts when the disk fails.
  RocksListener(metrics::Registry* metrics, env::FailStop* fail_stop);
  ~RocksListener() override;

  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) override;
  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) override;
  void OnBlobFileCreated(const rocksdb::BlobFileCreationInfo& info) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override;

 private:
  env::FailStop* const fail_stop_;
  metrics::Counter* flushed_ = nullptr;
  metrics::Counter* compacted_ = nullptr;
  metrics::Counter* without_space_ = nullptr;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_METRICS_H_
