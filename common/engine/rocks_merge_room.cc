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
              rocksdb::FileSystem* files, uint64_t keep_free, std::function<void()> free_space)
      : FSWritableFileOwnerWrapper(std::move(file)),
        path_(std::move(path)),
        files_(files),
        keep_free_(keep_free),
        free_space_(std::move(free_space)) {}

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
  bool HasRoom(const IOOptions& options, IODebugContext* debug) {
    uint64_t free = 0;
    return !files_->GetFreeSpace(path_, options, &free, debug).ok() || free >= keep_free_;
  }
  IOStatus CheckRoom(const IOOptions& options, IODebugContext* debug) {
    if (HasRoom(options, debug)) return IOStatus::OK();
    if (free_space_ != nullptr) free_space_();
    if (!IsMerge() || HasRoom(options, debug)) return IOStatus::OK();
    IOStatus full = IOStatus::NoSpace("compaction: free space is kept for the Raft log", path_);
    full.SetRetryable(true);  // As RocksDB's POSIX files say.
    return full;
  }

  const std::string path_;
  rocksdb::FileSystem* const files_;
  const uint64_t keep_free_;
  const std::function<void()> free_space_;
};

class LimitedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  LimitedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base, uint64_t keep_free,
                    std::function<void()> free_space)
      : FileSystemWrapper(base), keep_free_(keep_free), free_space_(std::move(free_space)) {}

  const char* Name() const override { return "flotilla.LimitedFileSystem"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, result, debug);
    if (status.ok() && (path.ends_with(".sst") || path.ends_with(".blob"))) {
      *result = std::make_unique<LimitedFile>(std::move(*result), path, target(), keep_free_,
                                              free_space_);
    }
    return status;
  }

 private:
  const uint64_t keep_free_;
  const std::function<void()> free_space_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> LimitMerges(rocksdb::Env* base, uint64_t keep_free,
                                          std::function<void()> free_space) {
  if (base == nullptr) base = rocksdb::Env::Default();
  return rocksdb::NewCompositeEnv(
      std::make_shared<LimitedFileSystem>(base->GetFileSystem(), keep_free, std::move(free_space)));
}

}  // namespace flotilla::engine
