// The part of RocksKvEngine that writes ranges to table files, and takes such files in.
#include <rocksdb/db.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/sst_file_writer.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

// After so many bytes RocksKvOptions::on_exported is called.
constexpr uint64_t kExportedPiece = 16 * kKiB;

// Gives RocksDB a checksum that covers every byte written to a file (but for the padding of
// block_align, which is off).
class FileDigest final : public rocksdb::FileChecksumGenFactory {
 public:
  uint64_t value() const { return stream_.Digest(); }

  std::unique_ptr<rocksdb::FileChecksumGenerator> CreateFileChecksumGenerator(
      const rocksdb::FileChecksumGenContext& /*context*/) override {
    return std::make_unique<Generator>(&stream_);
  }
  const char* Name() const override { return "XXH3"; }

 private:
  class Generator final : public rocksdb::FileChecksumGenerator {
   public:
    explicit Generator(Xxh3Stream* stream) : stream_(stream) {}
    void Update(const char* data, size_t size) override { stream_->Add({data, size}); }
    void Finalize() override {}
    std::string GetChecksum() const override { return std::to_string(stream_->Digest()); }
    const char* Name() const override { return "XXH3"; }

   private:
    Xxh3Stream* const stream_;
  };

  Xxh3Stream stream_;
};

}  // namespace

absl::StatusOr<TableFile> RocksKvEngine::ExportRange(const Snapshot& snapshot, ColumnFamily cf,
                                                     const KeyRange& range, const std::string& path,
                                                     uint64_t max_bytes) const {
  TableFile table{.cf = cf, .path = path, .size_bytes = 0, .key_count = 0};
  ReadOptions read;
  read.snapshot = &snapshot;
  read.bounds = range;
  read.fill_cache = false;
  const std::unique_ptr<Iterator> it = NewIterator(cf, read);
  it->SeekToFirst();
  if (!it->Valid()) {
    RETURN_IF_ERROR(it->status());
    return table;
  }
  rocksdb::Options options(rocksdb::DBOptions(), db_->GetOptions(handle(cf)));
  const auto digest = std::make_shared<FileDigest>();
  options.file_checksum_gen_factory = digest;
  options.table_properties_collector_factories.clear();
  rocksdb::EnvOptions file_options;
  // As MakeDbOptions: a large file's sync holds up those of the log.
  file_options.bytes_per_sync = kMiB;
  // Written in pieces as small as those that on_exported paces.
  file_options.writable_file_max_buffer_size = kExportedPiece;
  rocksdb::SstFileWriter writer(file_options, options, handle(cf),
                                /*invalidate_page_cache=*/false);
  const std::string what = "data engine: export to " + path;
  RETURN_IF_ERROR(FromRocks(what, writer.Open(path)));
  uint64_t written = 0;
  for (; it->Valid(); it->Next()) {
    RETURN_IF_ERROR(FromRocks(what, writer.Put(ToSlice(it->key()), ToSlice(it->value()))));
    ++table.key_count;
    written += it->key().size() + it->value().size();
    if (writer.FileSize() > max_bytes) break;  // Refused below.
    if (on_exported_ != nullptr && written >= kExportedPiece) {
      on_exported_(std::exchange(written, 0));
    }
  }
  RETURN_IF_ERROR(it->status());
  rocksdb::ExternalSstFileInfo info;
  RETURN_IF_ERROR(FromRocks(what, writer.Finish(&info)));
  if (info.file_size > max_bytes) {
    return absl::ResourceExhaustedError(
        absl::StrCat(what, ": it has more than ", max_bytes, " bytes"));
  }
  table.size_bytes = info.file_size;
  table.checksum = digest->value();
  return table;
}

absl::Status RocksKvEngine::IngestFiles(const std::vector<TableFile>& files) {
  // RocksDB unlinks what it moves, and an installation must be repeatable: it gets second names.
  bool linked = true;
  std::vector<std::string> links;
  for (const TableFile& file : files) {
    const std::string link = file.path + ".ingest";
    ::unlink(link.c_str());
    linked = linked && ::link(file.path.c_str(), link.c_str()) == 0;
    links.push_back(link);
  }
  std::vector<rocksdb::IngestExternalFileArg> arguments;
  for (const ColumnFamily cf : kDataColumnFamilies) {
    rocksdb::IngestExternalFileArg argument;
    argument.column_family = handle(cf);
    argument.options.move_files = linked;
    argument.options.failed_move_fall_back_to_copy = true;
    argument.options.verify_checksums_before_ingest =
        !std::all_of(files.begin(), files.end(), [](const auto& file) { return file.is_verified; });
    // The number of a file's keys stays in the manifest: the file keeps its checksum.
    argument.options.write_global_seqno = false;
    for (size_t i = 0; i < files.size(); ++i) {
      CHECK(files[i].cf != ColumnFamily::kMeta) << files[i].path << ": cannot ingest metadata";
      if (files[i].cf == cf) argument.external_files.push_back(linked ? links[i] : files[i].path);
    }
    if (!argument.external_files.empty()) arguments.push_back(std::move(argument));
  }
  rocksdb::Status status;
  if (!arguments.empty()) status = db_->IngestExternalFiles(arguments);
  for (const std::string& link : links) ::unlink(link.c_str());
  return FromRocks("data engine: ingest " + std::to_string(files.size()) + " files", status);
}

}  // namespace flotilla::engine
