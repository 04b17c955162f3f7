#include "common/engine/rocks_metrics.h"

#include <rocksdb/db.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/engine/compaction_priority.h"
#include "common/engine/rocks_status.h"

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
    // The metadata have a cache of their own. RocksDB counts a shared one only once.
    {"flotilla_engine_block_cache_bytes", "Size of the block cache's contents in bytes",
     &Properties::kBlockCacheUsage, true},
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

std::string NameOf(rocksdb::BackgroundErrorReason reason) {
  using Reason = rocksdb::BackgroundErrorReason;
  switch (reason) {
    case Reason::kFlush:
    case Reason::kFlushNoWAL:
      return "a flush failed";
    case Reason::kCompaction:
      return "a compaction failed";
    case Reason::kWriteCallback:
    case Reason::kMemTable:
      return "a write failed";
    case Reason::kManifestWrite:
    case Reason::kManifestWriteNoWAL:
      return "a write of the manifest failed";
    default:
      return "background work failed";
  }
}

// The one error that RocksDB calls soft for files of a POSIX system.
bool IsCompactionWithoutSpace(rocksdb::BackgroundErrorReason reason,
                              const rocksdb::Status& status) {
  return reason == rocksdb::BackgroundErrorReason::kCompaction && status.IsNoSpace() &&
         status.severity() == rocksdb::Status::Severity::kSoftError;
}

}  // namespace

RocksMetrics::RocksMetrics(metrics::Registry* registry, rocksdb::DB* db,
                           std::shared_ptr<const RocksStatistics> statistics)
    : db_(db),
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

RocksListener::RocksListener(metrics::Registry* metrics, env::FailStop* fail_stop)
    : fail_stop_(fail_stop) {
  if (metrics == nullptr) return;
  const auto counter = [&](const std::string& by) {
    return &metrics->AddCounter("flotilla_engine_table_written_bytes_total",
                                "Bytes written to tables and blob files by flushes and compactions",
                                {{"engine", "data"}, {"by", by}});
  };
  flushed_ = counter("flush");
  compacted_ = counter("compaction");
  without_space_ = &metrics->AddCounter("flotilla_engine_compactions_without_space_total",
                                        "Compactions retried after ENOSPC", {{"engine", "data"}});
}

RocksListener::~RocksListener() { ForgetWriteStalls(this); }

void RocksListener::OnCompactionBegin(rocksdb::DB* /*db*/,
                                      const rocksdb::CompactionJobInfo& /*info*/) {
  AdoptCompactionThread();
}

void RocksListener::OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) {
  NoteWriteStall(this, info.cf_name, info.condition.cur != rocksdb::WriteStallCondition::kNormal);
}

void RocksListener::OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) {
  if (!info.status.ok()) return;
  const bool flush = info.reason == rocksdb::TableFileCreationReason::kFlush;
  metrics::Counter* const counter = flush ? flushed_ : compacted_;
  if (counter != nullptr) counter->Increment(static_cast<double>(info.file_size));
}

void RocksListener::OnBlobFileCreated(const rocksdb::BlobFileCreationInfo& info) {
  if (!info.status.ok()) return;
  const bool flush = info.reason == rocksdb::BlobFileCreationReason::kFlush;
  metrics::Counter* const counter = flush ? flushed_ : compacted_;
  if (counter != nullptr) counter->Increment(static_cast<double>(info.total_blob_bytes));
}

void RocksListener::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                      rocksdb::Status* status) {
  // The database is being closed, which breaks its work off. Nothing is lost: what a flush did not
  // write is in the log.
  if (status->IsShutdownInProgress()) return;
  if (IsCompactionWithoutSpace(reason, *status)) {
    LOG_WARN("data engine: no disk space for a compaction, retrying: {}", status->ToString());
    if (without_space_ != nullptr) without_space_->Increment();
    // Nothing is lost: the input tables still exist, and RocksDB retries the compaction a second
    // later. If this remained the database's error, every atomic flush that ends before RocksDB
    // clears it would fail with it, and a failed flush is fatal.
    *status = rocksdb::Status::OK();
    return;
  }
  env::StopForDisk(fail_stop_, FromRocks(absl::StrCat("data engine: ", NameOf(reason)), *status));
}

}  // namespace flotilla::engine
