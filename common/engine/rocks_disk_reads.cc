#include "common/engine/rocks_disk_reads.h"

#include <fcntl.h>
#include <rocksdb/file_system.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <string>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "common/base/file_descriptor.h"
#include "common/base/units.h"
#include "common/engine/read_attempt.h"

namespace flotilla::engine {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// A block of this size holds a large value.
constexpr size_t kLargeBlockBytes = 256 * kKiB;

class WatchedFile final : public rocksdb::FSRandomAccessFile {
 public:
  WatchedFile(FileDescriptor file, std::string path)
      : file_(std::move(file)), path_(std::move(path)), has_blobs_(path_.ends_with(".blob")) {}
  ~WatchedFile() override { uses_.load(std::memory_order_acquire); }

  IOStatus Read(uint64_t offset, size_t size, const IOOptions&, rocksdb::Slice* result,
                char* scratch, IODebugContext*) const override {
    const absl::Cleanup used = [this] { NoteUse(); };
    *result = {scratch, 0};
    const bool may_wait = ReadAttempt::MayUseDisk();
    size_t done = !may_wait || DiskWait::IsWatched() ? ReadCached(offset, size, scratch) : 0;
    if (done < size) {
      if (!may_wait) return IOStatus::IOError(std::string(ReadAttempt::OnMiss().message()));
      // The size of a compressed blob says little about that of its value.
      const DiskWait wait(has_blobs_ || size >= kLargeBlockBytes);
      while (done < size) {
        const ssize_t got =
            ::pread(file_.get(), scratch + done, size - done, static_cast<off_t>(offset + done));
        if (got == 0) break;
        if (got < 0 && errno != EINTR) return ErrorAt(offset, errno);
        if (got > 0) done += static_cast<size_t>(got);
      }
    }
    *result = {scratch, done};
    return IOStatus::OK();
  }

  // The read that follows reports any error.
  IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions&, IODebugContext*) override {
    if (ReadAttempt::MayUseDisk()) ::readahead(file_.get(), static_cast<off_t>(offset), size);
    NoteUse();
    return IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    if (pattern == kRandom) ::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_RANDOM);
    if (pattern == kSequential) ::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_SEQUENTIAL);
    if (pattern == kNormal) ::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_NORMAL);
  }

  IOStatus InvalidateCache(size_t offset, size_t size) override {
    const int error = ::posix_fadvise(file_.get(), static_cast<off_t>(offset),
                                      static_cast<off_t>(size), POSIX_FADV_DONTNEED);
    return error == 0 ? IOStatus::OK() : ErrorAt(offset, error);
  }

 private:
  // RocksDB's reference counts order each use before the destructor, but ThreadSanitizer does not
  // see inside that library.
  void NoteUse() const { uses_.fetch_add(1, std::memory_order_release); }

  // Returns how much the page cache has. File systems without RWF_NOWAIT never have anything.
  size_t ReadCached(uint64_t offset, size_t size, char* to) const {
    const iovec buffer{to, size};
    const ssize_t got = ::preadv2(file_.get(), &buffer, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    return got < 0 ? 0 : static_cast<size_t>(got);
  }

  IOStatus ErrorAt(uint64_t offset, int error) const {
    return IOStatus::IOError(absl::StrCat("While reading at offset ", offset, " of ", path_),
                             std::generic_category().message(error));
  }

  const FileDescriptor file_;
  const std::string path_;
  const bool has_blobs_;
  mutable std::atomic<uint32_t> uses_{0};
};

class WatchedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  WatchedFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "flotilla.WatchedFileSystem"; }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext* debug) override {
    // Opening may wait for the disk, and a table whose first reads fail would be opened in vain.
    if (ReadAttempt::CurrentReach() == ReadAttempt::Reach::kPageCache)
      return IOStatus::IOError(std::string(ReadAttempt::OnMiss().message()));
    // The scrub asks for direct I/O, which RocksDB's own files implement.
    if (options.use_direct_reads)
      return target()->NewRandomAccessFile(path, options, result, debug);
    FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    // RocksDB then reports the error in the form that its callers look for.
    if (file.get() < 0) return FileSystemWrapper::NewRandomAccessFile(path, options, result, debug);
    *result = std::make_unique<WatchedFile>(std::move(file), path);
    return IOStatus::OK();
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> WatchDiskReads() {
  return rocksdb::NewCompositeEnv(std::make_shared<WatchedFileSystem>());
}

}  // namespace flotilla::engine
