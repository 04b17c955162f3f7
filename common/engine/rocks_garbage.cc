#include "common/engine/rocks_garbage.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/engine/rocks_sizes.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

using Properties = rocksdb::DB::Properties;

// The sizes of at most this many ranges are looked up for one table, at some microseconds each. The
// other ranges are assumed to have the same average size.
constexpr uint64_t kMaxLookups = 1000;
// A merge rewrites the table and what overlaps it one level below: up to a share that the garbage
// is worth, because without the mark the same work would be done later, when the level is full.
constexpr uint64_t kMaxBytesPerGarbageByte = 4;

}  // namespace

// Watches one table while it is written. Runs on a RocksDB thread that holds none of its locks.
class RocksGarbage::Collector final : public rocksdb::TablePropertiesCollector {
 public:
  Collector(const RocksGarbage* garbage, ColumnFamily cf) : garbage_(garbage), cf_(cf) {}

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber /*number*/,
                             uint64_t file_size) override {
    file_size_ = file_size;
    if (type == rocksdb::kEntryDelete || type == rocksdb::kEntrySingleDelete) {
      ++keys_;
    } else if (type == rocksdb::kEntryRangeDeletion && ++ranges_ <= kMaxLookups) {
      in_ranges_ += garbage_->InRange(cf_, key, value);
    } else if (type == rocksdb::kEntryBlobIndex) {
      blobs_.Add(FromSlice(key), BlobBytesOf(FromSlice(value)));
    }
    return rocksdb::Status::OK();
  }
  bool NeedCompact() const override {
    const uint64_t looked_up = std::clamp<uint64_t>(ranges_, 1, kMaxLookups);
    const uint64_t bytes =
        in_ranges_ / looked_up * std::max<uint64_t>(ranges_, 1) + garbage_->OfKeys(cf_, keys_);
    return bytes >= garbage_->worth_a_merge_ && bytes >= file_size_ / kMaxBytesPerGarbageByte;
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::string sizes = blobs_.Encode();
    if (!sizes.empty()) {
      properties->emplace(kBlobSizesProperty, std::move(sizes));
      properties->emplace(kBlobSampleProperty, blobs_.EncodeSample());
    }
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return garbage_->Name(); }

 private:
  const RocksGarbage* const garbage_;
  const ColumnFamily cf_;
  uint64_t file_size_ = 0;
  uint64_t keys_ = 0;
  uint64_t ranges_ = 0;
  uint64_t in_ranges_ = 0;
  BlobSizes blobs_;
};

void RocksGarbage::Attach(rocksdb::DB* db, const Handles& handles) {
  handles_ = handles;
  db_.store(db);
  Refresh();
}

void RocksGarbage::Refresh() {
  rocksdb::DB* const db = db_.load();
  if (db == nullptr) return;
  for (size_t family = 0; family < handles_.size(); ++family) {
    // Deleted keys are not counted any more, but their bytes are until they are merged away.
    uint64_t keys = 0;
    uint64_t bytes = 0;
    uint64_t blob_bytes = 0;
    const bool known =
        db->GetIntProperty(handles_[family], Properties::kEstimateNumKeys, &keys) &&
        db->GetIntProperty(handles_[family], Properties::kTotalSstFilesSize, &bytes) &&
        db->GetIntProperty(handles_[family], Properties::kLiveBlobFileSize, &blob_bytes);
    if (known && keys > 0) bytes_a_key_[family].store((bytes + blob_bytes) / keys);
  }
}

uint64_t RocksGarbage::InRange(ColumnFamily cf, const rocksdb::Slice& start,
                               const rocksdb::Slice& end) const {
  rocksdb::DB* const db = db_.load();
  if (db == nullptr) return 0;
  return StoredBytesIn(*db, handles_[static_cast<size_t>(cf)], {start, end});
}

bool RocksGarbage::Add(uint64_t bytes, uint64_t ranges) {
  const uint64_t all_bytes = unflushed_.fetch_add(bytes) + bytes;
  const uint64_t all_ranges = unflushed_ranges_.fetch_add(ranges) + ranges;
  if (all_bytes < worth_a_flush_ && all_ranges < kMaxUnflushedRanges) return false;
  OnFlush();
  return true;
}

rocksdb::TablePropertiesCollector* RocksGarbage::CreateTablePropertiesCollector(Context context) {
  // They were made in this order, and never another one.
  CHECK_LT(context.column_family_id, kColumnFamilyCount);
  return new Collector(this, static_cast<ColumnFamily>(context.column_family_id));
}

}  // namespace flotilla::engine
