#include "common/engine/rocks_verify.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

using rocksdb::IOStatus;

uint64_t LittleEndian(std::string_view bytes) {
  uint64_t value = 0;
  for (size_t i = bytes.size(); i > 0; --i) value = value << 8 | static_cast<uint8_t>(bytes[i - 1]);
  return value;
}

// CRC-32C in the form that RocksDB stores: rotated, and increased by a constant.
class StoredCrc {
 public:
  explicit StoredCrc(std::string_view data = {}) { Add(data); }

  void Add(std::string_view data) { generator_->Update(data.data(), data.size()); }
  // Call it once.
  bool Matches(std::string_view stored) {
    generator_->Finalize();
    const std::string big_endian = generator_->GetChecksum();
    std::string_view rest = big_endian;
    uint32_t crc = 0;
    return GetBigEndian32(rest, crc) && std::rotr(crc, 15) + 0xa282ead8U == LittleEndian(stored);
  }

 private:
  const std::unique_ptr<rocksdb::FileChecksumGenerator> generator_ =
      rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
};

absl::Status DamageAt(const std::string& path, uint64_t offset) {
  return absl::DataLossError(absl::StrCat(path, " is damaged at or after offset ", offset));
}

// A record has a checksum (4 bytes), a length (2) and a type (1) before its data. The checksum
// covers the type and the data, but not the length.
constexpr size_t kRecordHeaderBytes = 7;

size_t SizeOfRecord(std::string_view record) {
  return kRecordHeaderBytes + LittleEndian(record.substr(4, 2));
}

bool IsOneRecord(std::string_view record) {
  return StoredCrc(record.substr(6)).Matches(record.substr(0, 4));
}

// RocksDB skips the rest of a block after a header without a length and a type.
bool BeginsUnwritten(std::string_view rest) {
  return rest.size() >= kRecordHeaderBytes && LittleEndian(rest.substr(4, 3)) == 0;
}

// Returns what follows the valid records at the beginning of `rest`.
std::string_view SkipRecords(std::string_view rest) {
  while (rest.size() >= kRecordHeaderBytes && SizeOfRecord(rest) <= rest.size() &&
         IsOneRecord(rest.substr(0, SizeOfRecord(rest)))) {
    rest.remove_prefix(SizeOfRecord(rest));
  }
  return rest;
}

absl::Status VerifyRecordFile(rocksdb::Env& env, const std::string& path) {
  std::unique_ptr<rocksdb::SequentialFile> file;
  const rocksdb::Status opened = env.NewSequentialFile(path, &file, rocksdb::EnvOptions());
  // An open database replaces these files, and a closed one reports a missing manifest itself.
  if (opened.IsPathNotFound()) return absl::OkStatus();
  RETURN_IF_ERROR(FromRocks("open " + path, opened));
  // The page cache would hide damage on the disk, and direct I/O does not suit a growing file.
  file->InvalidateCache(0, 0).PermitUncheckedError();
  std::string buffer(kRecordBlockBytes, '\0');
  for (uint64_t offset = 0;; offset += kRecordBlockBytes) {
    rocksdb::Slice block;
    RETURN_IF_ERROR(FromRocks("read " + path, file->Read(buffer.size(), &block, buffer.data())));
    if (!AreRecordsIntact(FromSlice(block))) return DamageAt(path, offset);
    if (block.size() < kRecordBlockBytes) return absl::OkStatus();
  }
}

// Reads a file in aligned pieces, as direct I/O requires, and keeps the last one.
class PieceReader {
 public:
  PieceReader(std::string path, uint64_t size_bytes, absl::FunctionRef<bool(uint64_t)> on_read)
      : path_(std::move(path)), size_(size_bytes), on_read_(on_read) {}

  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }
  // The first error of Read.
  const absl::Status& status() const { return status_; }

  absl::Status Open(rocksdb::FileSystem& files) {
    rocksdb::FileOptions options;
    const IOStatus opened = files.NewRandomAccessFile(path_, options, &buffered_, nullptr);
    if (opened.IsPathNotFound()) return absl::NotFoundError(path_ + " is missing");
    if (opened.IsCorruption()) return absl::DataLossError(opened.ToString());
    if (!opened.ok()) return absl::UnavailableError(opened.ToString());
    options.use_direct_reads = true;
    const IOStatus direct = files.NewRandomAccessFile(path_, options, &direct_, nullptr);
    // The header of an encrypted file may be intact only in the page cache.
    if (direct.IsCorruption()) return absl::DataLossError(direct.ToString());
    if (!direct.ok()) GiveUpDirectReads();
    return absl::OkStatus();
  }

  // Passes `bytes` bytes from `offset` on to `take`, in parts.
  absl::Status Read(uint64_t offset, uint64_t bytes,
                    absl::FunctionRef<void(std::string_view)> take) {
    if (offset > size_ || bytes > size_ - offset) status_.Update(DamageAt(path_, offset));
    while (status_.ok() && bytes > 0) {
      const uint64_t start = offset - offset % kPieceBytes;
      if (start != start_) status_ = Load(start);
      if (!status_.ok()) break;
      const std::string_view part = FromSlice(piece_).substr(offset - start, bytes);
      take(part);
      offset += part.size();
      bytes -= part.size();
    }
    return status_;
  }
  absl::StatusOr<std::string> Read(uint64_t offset, uint64_t bytes) {
    std::string data;
    RETURN_IF_ERROR(Read(offset, bytes, [&](std::string_view part) { data.append(part); }));
    return data;
  }

 private:
  static constexpr size_t kPieceBytes = 256 * kKiB;
  struct alignas(4096) Buffer {
    char bytes[kPieceBytes];
  };

  // The cause may be a bad sector, which a cached copy must not hide.
  void GiveUpDirectReads() {
    direct_.reset();
    buffered_->InvalidateCache(0, 0).PermitUncheckedError();
  }

  absl::Status Load(uint64_t start) {
    const auto read = [&](const rocksdb::FSRandomAccessFile& file) {
      return file.Read(start, kPieceBytes, rocksdb::IOOptions(), &piece_, buffer_->bytes, nullptr);
    };
    // Some file systems refuse direct I/O only when the file is read.
    if (direct_ != nullptr && !read(*direct_).ok()) GiveUpDirectReads();
    if (direct_ == nullptr) {
      if (const IOStatus status = read(*buffered_); !status.ok()) {
        return absl::InternalError(status.ToString());
      }
    }
    if (piece_.size() != std::min<uint64_t>(kPieceBytes, size_ - start)) {
      return absl::DataLossError(absl::StrCat(path_, " is not ", size_, " bytes long"));
    }
    start_ = start;
    return on_read_(piece_.size()) ? absl::OkStatus() : absl::CancelledError(path_);
  }

  const std::string path_;
  const uint64_t size_;
  const absl::FunctionRef<bool(uint64_t)> on_read_;
  const std::unique_ptr<Buffer> buffer_ = std::make_unique<Buffer>();
  std::unique_ptr<rocksdb::FSRandomAccessFile> buffered_;
  std::unique_ptr<rocksdb::FSRandomAccessFile> direct_;  // Null: not supported.
  uint64_t start_ = UINT64_MAX;
  rocksdb::Slice piece_;
  absl::Status status_;
};

// Lets RocksDB read a table through a PieceReader, even if a compaction deletes the table
// meanwhile.
class OpenTableFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit OpenTableFiles(PieceReader* reader)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), reader_(reader) {}

  const char* Name() const override { return "flotilla.OpenTableFiles"; }
  IOStatus GetFileSize(const std::string& /*path*/, const rocksdb::IOOptions& /*options*/,
                       uint64_t* size, rocksdb::IODebugContext* /*debug*/) override {
    *size = reader_->size();
    return IOStatus::OK();
  }
  IOStatus NewRandomAccessFile(const std::string& /*path*/, const rocksdb::FileOptions& /*options*/,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               rocksdb::IODebugContext* /*debug*/) override {
    *result = std::make_unique<Table>(reader_);
    return IOStatus::OK();
  }

 private:
  class Table final : public rocksdb::FSRandomAccessFile {
   public:
    explicit Table(PieceReader* reader) : reader_(reader) {}

    IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& /*options*/,
                  rocksdb::Slice* result, char* scratch,
                  rocksdb::IODebugContext* /*debug*/) const override {
      // RocksDB reads ahead, also beyond the end.
      const uint64_t start = std::min(offset, reader_->size());
      size_t copied = 0;
      const absl::Status status = reader_->Read(
          start, std::min<uint64_t>(bytes, reader_->size() - start),
          [&](std::string_view part) { copied += part.copy(scratch + copied, part.size()); });
      *result = rocksdb::Slice(scratch, copied);
      return status.ok() ? IOStatus::OK() : IOStatus::IOError(status.ToString());
    }

   private:
    PieceReader* const reader_;
  };

  PieceReader* const reader_;
};

absl::Status VerifyTable(PieceReader& reader) {
  const auto env = rocksdb::NewCompositeEnv(std::make_shared<OpenTableFiles>(&reader));
  // VerifyChecksum skips the partitions of a filter. Open reads them, but only if it has a filter
  // policy and a cache to offer them to.
  rocksdb::BlockBasedTableOptions layout;
  layout.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  layout.block_cache = rocksdb::NewLRUCache(/*capacity=*/0, /*num_shard_bits=*/0);
  rocksdb::Options options;
  options.env = env.get();
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(layout));
  rocksdb::SstFileReader table(options);
  rocksdb::Status status = table.Open(reader.path());
  if (status.ok()) status = table.VerifyChecksum();
  RETURN_IF_ERROR(reader.status());
  if (status.ok()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(reader.path(), " is damaged: ", status.ToString()));
}

// RocksDB has no function that verifies a blob file. Its format is a header, records and a footer.
constexpr uint64_t kBlobMagic = 0x248f37;
constexpr size_t kBlobHeaderBytes = 30;
constexpr size_t kBlobRecordHeaderBytes = 32;
constexpr size_t kBlobFooterBytes = 32;

// The header has no checksum: magic number, version, column family (4 bytes each), flags,
// compression (1 each) and expiry times (16), which only another kind of blob file uses.
bool IsBlobHeader(std::string_view header, uint32_t family_id) {
  const auto compression = static_cast<rocksdb::CompressionType>(header[13]);
  return LittleEndian(header.substr(0, 4)) == kBlobMagic &&
         LittleEndian(header.substr(4, 4)) == 1 && LittleEndian(header.substr(8, 4)) == family_id &&
         header[12] == 0 &&
         (compression == rocksdb::kNoCompression || compression == rocksdb::kLZ4Compression ||
          compression == rocksdb::kZSTD) &&
         header.find_first_not_of('\0', 14) == std::string_view::npos;
}

// A record has the sizes of its key and value and an expiry time (8 bytes each), their checksum and
// that of the key and value (4 each), and then the key and value. Returns where the record ends.
absl::StatusOr<uint64_t> VerifyBlobRecord(PieceReader& reader, uint64_t offset) {
  ASSIGN_OR_RETURN(const std::string bytes, reader.Read(offset, kBlobRecordHeaderBytes));
  const std::string_view header = bytes;
  if (!StoredCrc(header.substr(0, 24)).Matches(header.substr(24, 4))) {
    return DamageAt(reader.path(), offset);
  }
  const uint64_t start = offset + kBlobRecordHeaderBytes;
  const uint64_t size = LittleEndian(header.substr(0, 8)) + LittleEndian(header.substr(8, 8));
  StoredCrc crc;
  RETURN_IF_ERROR(reader.Read(start, size, [&](std::string_view part) { crc.Add(part); }));
  if (!crc.Matches(header.substr(28, 4))) return DamageAt(reader.path(), offset);
  return start + size;
}

absl::Status VerifyBlobFile(PieceReader& reader, uint32_t family_id) {
  ASSIGN_OR_RETURN(const std::string header, reader.Read(0, kBlobHeaderBytes));
  if (!IsBlobHeader(header, family_id)) return DamageAt(reader.path(), 0);
  uint64_t offset = kBlobHeaderBytes;
  while (offset + kBlobFooterBytes < reader.size()) {
    ASSIGN_OR_RETURN(offset, VerifyBlobRecord(reader, offset));
  }
  // The footer ends with its checksum.
  ASSIGN_OR_RETURN(const std::string footer, reader.Read(offset, kBlobFooterBytes));
  if (StoredCrc(footer.substr(0, 28)).Matches(footer.substr(28))) return absl::OkStatus();
  return DamageAt(reader.path(), offset);
}

}  // namespace

bool AreRecordsIntact(std::string_view block) {
  const std::string_view rest = SkipRecords(block);
  // A block is padded where no header fits. Zeros are also what a power loss leaves of a write that
  // was not synced, even if later pages of that write have survived.
  if (rest.size() < kRecordHeaderBytes || BeginsUnwritten(rest)) return true;
  if (block.size() == kRecordBlockBytes || SizeOfRecord(rest) <= rest.size()) return false;
  // The record reaches beyond the end of the file. Its write was not interrupted if the record is
  // complete with another length, or if complete records follow it up to the end.
  if (IsOneRecord(rest)) return false;
  for (size_t next = kRecordHeaderBytes; next < rest.size(); ++next) {
    if (SkipRecords(rest.substr(next)).empty()) return false;
  }
  return true;
}

void RestoreUnwrittenHeader(std::string_view stored, char* decrypted) {
  // Zeros within a valid record are ciphertext.
  const size_t end = stored.size() - SkipRecords({decrypted, stored.size()}).size();
  if (BeginsUnwritten(stored.substr(end))) std::fill_n(decrypted + end, kRecordHeaderBytes, '\0');
}

absl::Status VerifyRecordFiles(rocksdb::Env* env, const std::string& dir) {
  if (env == nullptr) env = rocksdb::Env::Default();
  std::vector<std::string> names;
  RETURN_IF_ERROR(FromRocks("list " + dir, env->GetChildren(dir, &names)));
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(dir, "/", name);
    if (name.ends_with(".log")) RETURN_IF_ERROR(VerifyRecordFile(*env, path));
    if (name != "CURRENT") continue;
    std::string manifest;
    RETURN_IF_ERROR(FromRocks("read " + path, rocksdb::ReadFileToString(env, path, &manifest)));
    absl::StripTrailingAsciiWhitespace(&manifest);
    if (std::ranges::find(names, manifest) == names.end()) continue;
    RETURN_IF_ERROR(VerifyRecordFile(*env, absl::StrCat(dir, "/", manifest)));
  }
  return absl::OkStatus();
}

std::string DataFile::Name() const {
  return absl::StrFormat("%06d.%s", number, is_blob ? "blob" : "sst");
}

void ListDataFiles(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                   std::vector<DataFile>& files) {
  rocksdb::ColumnFamilyMetaData described;
  db.GetColumnFamilyMetaData(family, &described);
  for (const rocksdb::LevelMetaData& level : described.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      files.push_back({table.file_number, table.size, family->GetID(), /*is_blob=*/false});
    }
  }
  for (const rocksdb::BlobMetaData& blobs : described.blob_files) {
    files.push_back(
        {blobs.blob_file_number, blobs.blob_file_size, family->GetID(), /*is_blob=*/true});
  }
}

absl::Status VerifyDataFile(rocksdb::DB& db, const DataFile& file,
                            absl::FunctionRef<bool(uint64_t bytes)> on_read) {
  PieceReader reader(absl::StrCat(db.GetName(), "/", file.Name()), file.size_bytes, on_read);
  RETURN_IF_ERROR(reader.Open(*db.GetEnv()->GetFileSystem()));
  return file.is_blob ? VerifyBlobFile(reader, file.family_id) : VerifyTable(reader);
}

}  // namespace flotilla::engine
