#include "common/engine/rocks_metrics.h"

#include <rocksdb/db.h>

#include <utility>

namespace flotilla::engine {
namespace {

using Properties = rocksdb::DB::Properties;

struct Figure {
  const char* name;
  const char* help;
  const std::string* property;
  // Add up what each column family has; else it is one for the whole database.
  bool by_family;
};

const Figure kFigures[] = {
    {"flotilla_engine_memtable_bytes", "Size of the memtables in bytes",
     &Properties::kCurSizeAllMemTables, true},
    {"flotilla_engine_memtables_waiting", "Immutable memtables that wait for a flush",
     &Properties::kNumImmutableMemTable, true},
    {"flotilla_engine_table_bytes", "Size of the table files (SST) in bytes",
     &Properties::kLiveSstFilesSize, true},
    {"flotilla_engine_blob_bytes", "Size of the blob files, which hold large values, in bytes",
     &Properties::kLiveBlobFileSize, true},
    {"flotilla_engine_blob_garbage_bytes", "Bytes of deleted and replaced values in blob files",
     &Properties::kLiveBlobFileGarbageSize, true},
    {"flotilla_engine_pending_compaction_bytes",
     "Estimated bytes that compactions still have to rewrite",
     &Properties::kEstimatePendingCompactionBytes, true},
    {"flotilla_engine_running_flushes", "Running flushes", &Properties::kNumRunningFlushes, false},
    {"flotilla_engine_running_compactions", "Running compactions",
     &Properties::kNumRunningCompactions, false},
    {"flotilla_engine_writes_stopped",
     "1: writes are stopped until flushes or compactions catch up", &Properties::kIsWriteStopped,
     false},
    {"flotilla_engine_block_cache_bytes", "Size of the block cache's contents in bytes",
     &Properties::kBlockCacheUsage, false},
};

void AddCounters(const RocksStatistics& statistics, const metrics::Labels& labels,
                 metrics::Samples& samples) {
  samples.AddCounter("flotilla_engine_block_cache_hits_total", "Block cache hits",
                     static_cast<double>(statistics.cache_hits()), labels);
  samples.AddCounter("flotilla_engine_block_cache_misses_total",
                     "Block cache misses: blocks read from tables",
                     static_cast<double>(statistics.cache_misses()), labels);
  samples.AddCounter("flotilla_engine_stall_seconds_total",
                     "Time for which RocksDB slowed down or stopped writes",
                     static_cast<double>(statistics.stall_micros()) / 1e6, labels);
}

}  // namespace

void DescribeWithoutRocksDb(const std::string& engine, uint64_t file_bytes,
                            metrics::Samples& samples) {
  const metrics::Labels labels = {{"engine", engine}};
  for (const Figure& figure : kFigures) {
    const uint64_t value = figure.property == &Properties::kLiveSstFilesSize ? file_bytes : 0;
    samples.AddGauge(figure.name, figure.help, static_cast<double>(value), labels);
  }
  AddCounters(RocksStatistics(), labels, samples);
}

RocksMetrics::RocksMetrics(std::string engine, metrics::Registry* registry, rocksdb::DB* db,
                           std::shared_ptr<const RocksStatistics> statistics)
    : labels_({{"engine", std::move(engine)}}),
      db_(db),
      statistics_(std::move(statistics)),
      source_(registry, [this](metrics::Samples& samples) { Describe(samples); }) {}

void RocksMetrics::Describe(metrics::Samples& samples) const {
  for (const Figure& figure : kFigures) {
    uint64_t value = 0;
    const bool known = figure.by_family ? db_->GetAggregatedIntProperty(*figure.property, &value)
                                        : db_->GetIntProperty(*figure.property, &value);
    if (known) samples.AddGauge(figure.name, figure.help, static_cast<double>(value), labels_);
  }
  AddCounters(*statistics_, labels_, samples);
}

}  // namespace flotilla::engine
