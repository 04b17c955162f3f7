// Estimates of what ranges take, with the values that are in blob files.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_SIZES_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_SIZES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
struct Range;
}  // namespace rocksdb

namespace flotilla::engine {

// The size, as compressed, in a reference of RocksDB's to a blob. 0: it is none.
uint64_t BlobBytesOf(std::string_view reference);

// Where the keys of a table lie whose values are in blob files: a property of the table, written
// with it, from which the bytes of a range are estimated. RocksDB's own estimates count references
// only, which are some 20 bytes each.
//
// Sums the values up in the order of their keys, and keeps some of the sums. Not thread-safe.
class BlobSizes {
 public:
  static constexpr size_t kMaxSums = 1024;
  static constexpr size_t kMaxTotalKeyBytes = 64 << 10;

  void Add(std::string_view key, uint64_t bytes);
  // Empty: no value is in a blob file.
  std::string Encode() const;
  // The last value that was added: its size and its key, for BlobSampleOf.
  std::string EncodeSample() const;

 private:
  struct Sum {
    std::string key;
    uint64_t bytes;  // Up to the key, its own value included.
  };

  void DropEverySecond();

  std::vector<Sum> sums_;
  size_t key_bytes_ = 0;
  uint64_t values_a_sum_ = 1;
  uint64_t values_since_ = 0;
  std::string last_key_;
  uint64_t last_bytes_ = 0;
  uint64_t total_ = 0;
};

struct BlobSample {
  std::string_view key;
  uint64_t bytes = 0;  // 0: it was no sample.
};
BlobSample BlobSampleOf(std::string_view encoded);

// The bytes of the values from `start` to before `end`, by an encoded BlobSizes; exact to the
// distance of two sums. 0 when the encoding is empty or not one.
uint64_t BlobBytesIn(std::string_view encoded, std::string_view start, std::string_view end);

// The property of a table that has its BlobSizes.
inline constexpr char kBlobSizesProperty[] = "flotilla.blobs";
// And the one with a sample of them.
inline constexpr char kBlobSampleProperty[] = "flotilla.blob-sample";

// About what the keys and values of `range` take in files, as compressed.
uint64_t StoredBytesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                       const rocksdb::Range& range);
// The same before compression. RocksDB knows the sizes of values in blob files only as compressed:
// they count `blob_expansion` times as much.
uint64_t RawBytesIn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                    const rocksdb::Range& range, double blob_expansion);
// How much larger values in blob files are before compression, by some that are read.
double MeasureBlobExpansion(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_SIZES_H_
