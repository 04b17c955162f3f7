#include "common/engine/rocks_options.h"

#include <malloc.h>
#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/memory_allocator.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

#include <memory>

#include "common/base/check.h"
#include "common/engine/block_pool.h"

namespace flotilla::engine {
namespace {

class PooledBlocks final : public rocksdb::MemoryAllocator {
 public:
  const char* Name() const override { return "flotilla.PooledBlocks"; }
  void* Allocate(size_t bytes) override { return pool_.Allocate(bytes); }
  void Deallocate(void* block) override { pool_.Free(block); }
  // The cache counts this for a block.
  size_t UsableSize(void* block, size_t /*bytes*/) const override {
    return malloc_usable_size(block);
  }

 private:
  BlockPool pool_;
};

std::shared_ptr<rocksdb::Cache> NewBlockCache(uint64_t bytes) {
  // The clock cache crashes if it has no room for an entry.
  if (bytes < kMiB) return rocksdb::NewLRUCache(bytes);
  // Its lookups take no lock, and its table grows with the number of entries.
  rocksdb::HyperClockCacheOptions options(bytes, /*estimated_entry_charge=*/0);
  options.memory_allocator = std::make_shared<PooledBlocks>();
  return options.MakeSharedCache();
}

// The configuration has checked the name.
rocksdb::CompressionType CompressionOf(const std::string& name) {
  if (name == "none") return rocksdb::kNoCompression;
  if (name == "lz4") return rocksdb::kLZ4Compression;
  CHECK(name == "zstd") << "unknown compression " << name;
  return rocksdb::kZSTD;
}

}  // namespace

rocksdb::DBOptions MakeDbOptions(const RocksKvOptions& options) {
  rocksdb::DBOptions db;
  if (options.env != nullptr) db.env = options.env;
  db.create_if_missing = true;
  db.create_missing_column_families = true;
  // There is no write-ahead log: a flush takes all column families at one point, so that what a
  // crash leaves is a prefix of the writes.
  db.atomic_flush = true;
  // What is not flushed is replayed from the Raft log; flushing it here would only make exits slow.
  // An orderly stop calls Flush.
  db.avoid_flush_during_shutdown = true;
  db.paranoid_checks = true;
  // Otherwise the last reader of an obsolete table deletes it, and waits for the disk.
  db.avoid_unnecessary_blocking_io = true;
  db.db_write_buffer_size = options.total_memtable_bytes;
  db.max_background_jobs = options.background_jobs;
  db.max_subcompactions = static_cast<uint32_t>(options.subcompactions);
  db.max_open_files = options.max_open_files;
  db.bytes_per_sync = kMiB;
  db.keep_log_file_num = 4;
  db.max_log_file_size = 16 * kMiB;
  db.max_manifest_file_size = 16 * kMiB;
  db.stats_dump_period_sec = 600;
  return db;
}

rocksdb::ColumnFamilyOptions MakeColumnFamilyOptions(const RocksKvOptions& options) {
  rocksdb::BlockBasedTableOptions table;
  // docs/internals/storage_engine.md has the measurements behind the cache and the sizes.
  table.block_cache = NewBlockCache(options.block_cache_bytes);
  table.block_size = 8 * kKiB;
  // A miss reads one partition instead of a table's whole filter or index. Smaller partitions are
  // used too rarely to stay in the cache.
  if (options.has_partitions) {
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
  }
  table.decouple_partitioned_filters = true;
  table.metadata_block_size = 16 * kKiB;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  // 10 bits a key let 1 % of the lookups of absent keys through.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10, false));
  table.checksum = rocksdb::kXXH3;
  // Its checksums also cover the position of a block.
  table.format_version = 6;

  rocksdb::ColumnFamilyOptions family;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  family.write_buffer_size = options.memtable_bytes;
  family.max_write_buffer_number = 4;
  // Lookups of absent keys skip the memtable as they skip tables.
  family.memtable_prefix_bloom_size_ratio = 0.02;
  family.memtable_whole_key_filtering = true;
  family.compression = CompressionOf(options.compression);
  family.bottommost_compression = CompressionOf(options.bottommost_compression);
  // zstd's fastest level takes half of the time and a few percent more space.
  family.bottommost_compression_opts.enabled = true;
  family.bottommost_compression_opts.level = 1;
  family.level_compaction_dynamic_level_bytes = true;
  // Flushes begin as small as a segment of the Raft log. With RocksDB's defaults, every four of
  // them would be merged with a level of up to 256 MiB.
  family.level0_file_num_compaction_trigger = kLevel0Tables;
  family.max_bytes_for_level_base = options.first_level_bytes;
  family.target_file_size_base = options.table_file_bytes;
  family.force_consistency_checks = true;
  // RocksDB's own garbage collection rewrites a share of all blob files with each compaction,
  // however little of them is garbage: space_reclaimer.h starts it when it is worth it.
  family.enable_blob_files = options.min_blob_bytes > 0;
  family.min_blob_size = options.min_blob_bytes;
  family.blob_file_size = options.table_file_bytes;
  family.blob_compression_type = family.bottommost_compression;
  return family;
}

void AdaptToMeta(const RocksKvOptions& options, rocksdb::ColumnFamilyOptions& family) {
  // Region states are small, and PD's metadata are read as a whole.
  family.enable_blob_files = false;
  if (options.meta_cache_bytes == 0) return;
  auto table = *family.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  table.block_cache = rocksdb::NewLRUCache(options.meta_cache_bytes);
  table.cache_index_and_filter_blocks = false;
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
  table.partition_filters = false;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  // This check reads each new table through the cache, before the table is used.
  family.paranoid_file_checks = true;
}

}  // namespace flotilla::engine
