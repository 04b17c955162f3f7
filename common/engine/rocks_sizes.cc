#include "common/engine/rocks_sizes.h"

#include <rocksdb/db.h>

#include <utility>

#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/engine/read_attempt.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

// Without the memtables, of which RocksDB would guess: 12.5 MiB where 0.5 were.
uint64_t TableBytesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                      const rocksdb::Range& range) {
  uint64_t bytes = 0;
  const rocksdb::Status status =
      db.GetApproximateSizes(rocksdb::SizeApproximationOptions(), family, &range, 1, &bytes);
  return status.ok() ? bytes : 0;
}

rocksdb::TablePropertiesCollection TablesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                                            const rocksdb::Range& range) {
  rocksdb::TablePropertiesCollection tables;
  const rocksdb::Status status = db.GetPropertiesOfTablesInRange(family, &range, 1, &tables);
  // A caller that may not wait for the disk knows that tables which are not open are left out.
  if (!status.ok() && !ReadAttempt::HasFailed()) {
    LOG_WARN("data engine: cannot read the sizes of tables: {}", status.ToString());
  }
  return tables;
}

uint64_t BlobBytes(const rocksdb::TablePropertiesCollection& tables, const rocksdb::Range& range) {
  uint64_t bytes = 0;
  for (const auto& [name, table] : tables) {
    const auto sizes = table->user_collected_properties.find(kBlobSizesProperty);
    if (sizes == table->user_collected_properties.end()) continue;
    bytes += BlobBytesIn(sizes->second, FromSlice(range.start), FromSlice(range.limit));
  }
  return bytes;
}

// What was written to the tables, as a multiple of what they take on disk.
double RawShare(const rocksdb::TablePropertiesCollection& tables) {
  double raw = 0;
  double stored = 0;
  for (const auto& [name, table] : tables) {
    raw += static_cast<double>(table->raw_key_size + table->raw_value_size);
    stored += static_cast<double>(table->data_size + table->index_size + table->filter_size);
  }
  return stored == 0 ? 1 : raw / stored;
}

bool HasBlobs(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  uint64_t files = 0;
  return db.GetIntProperty(family, rocksdb::DB::Properties::kNumBlobFiles, &files) && files > 0;
}

}  // namespace

// A type, the numbers of the file and of the place in it, the size, and the kind of compression.
uint64_t BlobBytesOf(std::string_view reference) {
  constexpr char kInFile = 1;
  if (reference.empty() || reference.front() != kInFile) return 0;
  reference.remove_prefix(1);
  uint64_t file = 0;
  uint64_t offset = 0;
  uint64_t bytes = 0;
  const bool whole = GetVarint64(reference, file) && GetVarint64(reference, offset) &&
                     GetVarint64(reference, bytes);
  return whole ? bytes : 0;
}

void BlobSizes::Add(std::string_view key, uint64_t bytes) {
  total_ += bytes;
  last_key_ = key;
  last_bytes_ = bytes;
  if (++values_since_ < values_a_sum_) return;
  values_since_ = 0;
  key_bytes_ += key.size();
  sums_.push_back({std::string(key), total_});
  if (sums_.size() >= kMaxSums || key_bytes_ >= kMaxTotalKeyBytes) DropEverySecond();
}

void BlobSizes::DropEverySecond() {
  std::vector<Sum> kept;
  key_bytes_ = 0;
  // The last one stays.
  for (size_t i = (sums_.size() + 1) % 2; i < sums_.size(); i += 2) {
    key_bytes_ += sums_[i].key.size();
    kept.push_back(std::move(sums_[i]));
  }
  sums_ = std::move(kept);
  values_a_sum_ *= 2;
}

std::string BlobSizes::Encode() const {
  std::string out;
  uint64_t before = 0;
  const auto add = [&](const std::string& key, uint64_t bytes) {
    PutLengthPrefixed(out, key);
    PutVarint64(out, bytes - before);
    before = bytes;
  };
  for (const Sum& sum : sums_) add(sum.key, sum.bytes);
  if (total_ > before) add(last_key_, total_);
  return out;
}

std::string BlobSizes::EncodeSample() const {
  std::string out;
  PutVarint64(out, last_bytes_);
  return out + last_key_;
}

BlobSample BlobSampleOf(std::string_view encoded) {
  uint64_t bytes = 0;
  if (!GetVarint64(encoded, bytes)) return {};
  return {encoded, bytes};
}

uint64_t BlobBytesIn(std::string_view encoded, std::string_view start, std::string_view end) {
  uint64_t in_range = 0;
  while (!encoded.empty()) {
    std::string_view key;
    uint64_t bytes = 0;
    if (!GetLengthPrefixed(encoded, key) || !GetVarint64(encoded, bytes)) return 0;
    if (key >= end) break;
    if (key >= start) in_range += bytes;
  }
  return in_range;
}

uint64_t StoredBytesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                       const rocksdb::Range& range) {
  const uint64_t in_tables = TableBytesIn(db, family, range);
  if (!HasBlobs(db, family)) return in_tables;
  return in_tables + BlobBytes(TablesIn(db, family, range), range);
}

uint64_t RawBytesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                    const rocksdb::Range& range, double blob_expansion) {
  const uint64_t in_tables = TableBytesIn(db, family, range);
  if (in_tables == 0 && !HasBlobs(db, family)) return 0;
  const rocksdb::TablePropertiesCollection tables = TablesIn(db, family, range);
  return static_cast<uint64_t>(static_cast<double>(in_tables) * RawShare(tables) +
                               static_cast<double>(BlobBytes(tables, range)) * blob_expansion);
}

double MeasureBlobExpansion(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  constexpr int kSamples = 16;
  if (!HasBlobs(db, family)) return 1;
  rocksdb::TablePropertiesCollection tables;
  if (!db.GetPropertiesOfAllTables(family, &tables).ok()) return 1;
  double raw = 0;
  double stored = 0;
  int samples = 0;
  for (const auto& [name, table] : tables) {
    const auto found = table->user_collected_properties.find(kBlobSampleProperty);
    if (found == table->user_collected_properties.end()) continue;
    const BlobSample sample = BlobSampleOf(found->second);
    rocksdb::PinnableSlice value;
    // It may have been replaced since, which is as good.
    if (sample.bytes == 0 || !db.Get({}, family, ToSlice(sample.key), &value).ok()) continue;
    raw += static_cast<double>(value.size());
    stored += static_cast<double>(sample.bytes);
    if (++samples == kSamples) break;
  }
  return stored == 0 ? 1 : raw / stored;
}

}  // namespace flotilla::engine
