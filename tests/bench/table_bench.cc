// What a get from tables costs, by their layout and by the kind and size of the block cache
// (docs/internals/storage_engine.md). The files are in the page cache, so it reports CPU time and
// counts the reads that a disk would get.
//
// usage: table_bench DIRECTORY [KEYS]
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/engine/rocks_options.h"
#include "common/env/clock.h"
#include "common/env/random.h"

namespace flotilla::engine {
namespace {

constexpr uint64_t kGets = 64'000;
constexpr uint64_t kEntryBytes = 200;

struct Layout {
  uint64_t block_kib;
  const char* compression;
  uint64_t partition_kib;  // Of filters and indexes; 0: they are whole.
};

void Must(const rocksdb::Status& status) { CHECK(status.ok()) << status.ToString(); }

std::string KeyOf(uint64_t number) { return absl::StrFormat("user%012d", number); }

// A record that zstd shrinks to about a third.
std::string ValueOf(env::Random& random) {
  return absl::StrFormat(
      R"({"id":"%016x%016x","owner":%010d,"state":"%s","created":"2026-%02d-%02dT%02d:%02d:00Z",)"
      R"("amount":%06d,"token":"%016x%016x","note":""})",
      random.Next(), random.Next(), random.Uniform(1'000'000'000),
      random.Uniform(2) == 0 ? "open" : "paid", 1 + random.Uniform(12), 1 + random.Uniform(28),
      random.Uniform(24), random.Uniform(60), random.Uniform(1'000'000), random.Next(),
      random.Next());
}

std::unique_ptr<rocksdb::DB> Open(const std::string& path, const Layout& layout,
                                  std::shared_ptr<rocksdb::Cache> cache) {
  RocksKvOptions ours;
  ours.bottommost_compression = layout.compression;
  rocksdb::Options options(MakeDbOptions(ours), MakeColumnFamilyOptions(ours));
  options.disable_auto_compactions = true;
  auto table = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  table.block_cache = std::move(cache);
  table.block_size = layout.block_kib * kKiB;
  if (layout.partition_kib > 0) {
    table.partition_filters = table.decouple_partitioned_filters = true;
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.metadata_block_size = layout.partition_kib * kKiB;
  } else {
    table.partition_filters = false;
    table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
  }
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::DB* db = nullptr;
  Must(rocksdb::DB::Open(options, path, &db));
  return std::unique_ptr<rocksdb::DB>(db);
}

// All keys are in the last level, and every tenth has a newer value in the level above.
void Load(const std::string& path, const Layout& layout, uint64_t keys) {
  Must(rocksdb::DestroyDB(path, {}));
  const auto db = Open(path, layout, rocksdb::NewLRUCache(8 * kMiB));
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  env::Random random(1);
  for (const int level : {6, 5}) {
    for (uint64_t i = 0; i < keys; i += level == 6 ? 1 : 10) {
      Must(db->Put(unlogged, KeyOf(i), ValueOf(random)));
    }
    Must(db->Flush({}));
    rocksdb::ColumnFamilyMetaData files;
    db->GetColumnFamilyMetaData(&files);
    std::vector<std::string> names;
    for (const auto& file : files.levels[0].files) names.push_back(file.name);
    rocksdb::CompactionOptions compaction;
    compaction.output_file_size_limit = db->GetOptions().target_file_size_base;
    const env::Duration start = env::ThreadCpuTime();
    Must(db->CompactFiles(compaction, names, level));
    if (level == 5) break;
    const double micros = env::Seconds(env::ThreadCpuTime() - start) * 1e6;
    db->GetColumnFamilyMetaData(&files);
    absl::PrintF("blocks %d KiB, %s, partitions %d KiB: %.1f bytes and %.2f us to compact a key\n",
                 layout.block_kib, layout.compression, layout.partition_kib,
                 static_cast<double>(files.size) / static_cast<double>(keys),
                 micros / static_cast<double>(keys));
  }
}

// Reads random keys, `batch` at a time, and describes the cost of one.
std::string Read(rocksdb::DB& db, env::Random& random, uint64_t keys, size_t batch) {
  std::vector<std::string> names(kGets);
  for (std::string& name : names) name = KeyOf(random.Uniform(keys));
  const std::vector<rocksdb::Slice> slices(names.begin(), names.end());
  std::vector<rocksdb::PinnableSlice> values(batch);
  std::vector<rocksdb::Status> statuses(batch);
  rocksdb::get_perf_context()->Reset();
  const env::Duration start = env::ThreadCpuTime();
  for (size_t i = 0; i < kGets; i += batch) {
    if (batch == 1) {
      statuses[0] = db.Get({}, db.DefaultColumnFamily(), slices[i], values.data());
    } else {
      db.MultiGet({}, db.DefaultColumnFamily(), batch, &slices[i], values.data(), statuses.data());
    }
    std::ranges::for_each(statuses, Must);
    for (rocksdb::PinnableSlice& value : values) value.Reset();
  }
  const rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  return absl::StrFormat(
      "%5.2f us %4.2f reads %5d bytes", env::Seconds(env::ThreadCpuTime() - start) * 1e6 / kGets,
      static_cast<double>(counts.block_read_count) / kGets, counts.block_read_byte / kGets);
}

void Measure(const std::string& path, const Layout& layout, uint64_t keys) {
  Load(path, layout, keys);
  for (const double data_by_cache : {0.5, 10.0, 30.0, 100.0}) {
    const auto bytes = static_cast<size_t>(static_cast<double>(keys * kEntryBytes) / data_by_cache);
    for (const bool is_lru : {true, false}) {
      const auto db = Open(path, layout,
                           is_lru ? rocksdb::NewLRUCache(bytes, 0)
                                  : rocksdb::HyperClockCacheOptions(bytes, 0, 0).MakeSharedCache());
      env::Random random(2);
      if (data_by_cache < 1) {
        const std::unique_ptr<rocksdb::Iterator> it(db->NewIterator({}));
        for (it->SeekToFirst(); it->Valid();) it->Next();
      }
      Read(*db, random, keys, 1);
      const std::string get = Read(*db, random, keys, 1);
      absl::PrintF("  data %5.1f x cache, %-5s Get %s, MultiGet of 32 %s\n", data_by_cache,
                   is_lru ? "LRU" : "clock", get, Read(*db, random, keys, 32));
    }
  }
  Must(rocksdb::DestroyDB(path, {}));
}

}  // namespace
}  // namespace flotilla::engine

int main(int argc, char** argv) {
  using flotilla::engine::Layout;
  CHECK_GE(argc, 2) << "usage: table_bench DIRECTORY [KEYS]";
  const uint64_t keys = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 600'000;
  for (const Layout& layout :
       {Layout{8, "zstd", 16}, Layout{8, "zstd", 0}, Layout{8, "zstd", 4}, Layout{16, "zstd", 0},
        Layout{4, "zstd", 16}, Layout{8, "lz4", 16}}) {
    flotilla::engine::Measure(std::string(argv[1]) + "/flotilla_table_bench", layout, keys);
  }
}
