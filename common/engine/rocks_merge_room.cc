#include "common/engine/rocks_merge_room.h"

#include <rocksdb/file_system.h>

#include <string>
#include <utility>

namespace flotilla::engine {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// RocksDB writes compaction output at low priority and flush output at high priority.
class LimitedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  LimitedFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path,
              rocksdb::FileSystem* files, uint64_t keep_free)
      : FSWritableFileOwnerWrapper(std::move(file)),
        path_(std::move(path)),
        files_(files),
        keep_free_(keep_free) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    const IOStatus room = CheckRoom(options, debug);
    return room.ok() ? FSWritableFileOwnerWrapper::Append(data, options, debug) : room;
  }
  IOStatus Append(const Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& info, IODebugContext* debug) override {
    const IOStatus room = CheckRoom(options, debug);
    return room.ok() ? FSWritableFileOwnerWrapper::Append(data, options, info, debug) : room;
  }
  // It would reserve the size of the whole compaction input, even if most of it is deleted.
  void PrepareWrite(size_t offset, size_t length, const IOOptions& options,
                    IODebugContext* debug) override {
    if (!IsMerge()) FSWritableFileOwnerWrapper::PrepareWrite(offset, length, options, debug);
  }

 private:
  bool IsMerge() { return GetIOPriority() == rocksdb::Env::IO_LOW; }
  IOStatus CheckRoom(const IOOptions& options, IODebugContext* debug) {
    uint64_t free = 0;
    if (!IsMerge() || !files_->GetFreeSpace(path_, options, &free, debug).ok() ||
        free >= keep_free_) {
      return IOStatus::OK();
    }
    IOStatus full = IOStatus::NoSpace("compaction: free space is kept for the Raft log", path_);
    full.SetRetryable(true);  // As RocksDB's POSIX files say.
    return full;
  }

  const std::string path_;
  rocksdb::FileSystem* const files_;
  const uint64_t keep_free_;
};

class LimitedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  LimitedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base, uint64_t keep_free)
      : FileSystemWrapper(base), keep_free_(keep_free) {}

  const char* Name() const override { return "flotilla.LimitedFileSystem"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, result, debug);
    if (status.ok() && (path.ends_with(".sst") || path.ends_with(".blob"))) {
      *result = std::make_unique<LimitedFile>(std::move(*result), path, target(), keep_free_);
    }
    return status;
  }

 private:
  const uint64_t keep_free_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> LimitMerges(rocksdb::Env* base, uint64_t keep_free) {
  if (base == nullptr) base = rocksdb::Env::Default();
  return rocksdb::NewCompositeEnv(
      std::make_shared<LimitedFileSystem>(base->GetFileSystem(), keep_free));
}

}  // namespace flotilla::engine
