#include "common/env/posix_file_system.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/env/updatable_file.h"

namespace flotilla::env {
namespace {

constexpr unsigned kPrivateDir = 0700;
constexpr unsigned kSharedDir = 0755;

absl::Status ErrorOf(const char* what, const std::string& path, std::error_code error) {
  const std::string message = absl::StrFormat("%s %s: %s", what, path, error.message());
  switch (error.value()) {
    case ENOENT:
      return absl::NotFoundError(message);
    case EEXIST:
      return absl::AlreadyExistsError(message);
    case ENOSPC:
    case EDQUOT:
      return absl::ResourceExhaustedError(message);
    default:
      return absl::InternalError(message);
  }
}

absl::Status LastError(const char* what, const std::string& path) {
  return ErrorOf(what, path, std::error_code(errno, std::generic_category()));
}

class PosixWritableFile final : public WritableFile {
 public:
  PosixWritableFile(std::string path, int fd) : path_(std::move(path)), fd_(fd) {}

  absl::Status Append(std::string_view data) override {
    while (!data.empty()) {
      const ssize_t written = ::write(fd_.get(), data.data(), data.size());
      if (written < 0) {
        if (errno == EINTR) continue;
        return LastError("write", path_);
      }
      data.remove_prefix(static_cast<size_t>(written));
      length_ += written;
    }
    WriteBehind();
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (::fdatasync(fd_.get()) != 0) return LastError("sync", path_);
    return absl::OkStatus();
  }

 private:
  // Lets the disk begin. What a large file leaves until its sync holds up the syncs of all others.
  void WriteBehind() {
    constexpr off_t kPiece = 1 << 20;
    if (length_ - begun_ < kPiece) return;
    // Only a hint: Sync reports errors.
    ::sync_file_range(fd_.get(), begun_, length_ - begun_, SYNC_FILE_RANGE_WRITE);
    begun_ = length_;
  }

  const std::string path_;
  const FileDescriptor fd_;
  off_t length_ = 0;
  off_t begun_ = 0;
};

// As a ReadableFile it is open only for reading.
class PosixFile final : public UpdatableFile {
 public:
  PosixFile(std::string path, int fd) : path_(std::move(path)), fd_(fd) {}

  absl::Status ReadAt(uint64_t offset, size_t max_bytes, std::string& out) const override {
    out.resize(max_bytes);
    size_t have = 0;
    while (have < max_bytes) {
      const ssize_t got = ::pread(fd_.get(), out.data() + have, max_bytes - have,
                                  static_cast<off_t>(offset + have));
      if (got < 0) {
        if (errno == EINTR) continue;
        return LastError("read", path_);
      }
      if (got == 0) break;
      have += static_cast<size_t>(got);
    }
    out.resize(have);
    return absl::OkStatus();
  }

  absl::Status WriteAt(uint64_t offset, std::string_view data) override {
    while (!data.empty()) {
      const ssize_t written =
          ::pwrite(fd_.get(), data.data(), data.size(), static_cast<off_t>(offset));
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) return LastError("write", path_);
      data.remove_prefix(static_cast<size_t>(written));
      offset += static_cast<uint64_t>(written);
    }
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (::fdatasync(fd_.get()) != 0) return LastError("sync", path_);
    return absl::OkStatus();
  }

 private:
  const std::string path_;
  const FileDescriptor fd_;
};

class PosixFileLock final : public FileLock {
 public:
  explicit PosixFileLock(int fd) : fd_(fd) {}

 private:
  const FileDescriptor fd_;  // Closing it releases the lock.
};

}  // namespace

absl::Status PosixFileSystem::CreateDir(const std::string& path) {
  return CreateDir(path, kPrivateDir);
}

absl::Status PosixFileSystem::CreateDir(const std::string& path, unsigned mode) {
  if (path.empty() || path == "." || path == "/") return absl::OkStatus();
  if (::mkdir(path.c_str(), mode) == 0) return SyncDir(ParentDir(path));
  if (errno == EEXIST) {
    std::error_code error;
    if (std::filesystem::is_directory(path, error)) return absl::OkStatus();
    return absl::AlreadyExistsError(absl::StrFormat("%s exists and is not a directory", path));
  }
  if (errno != ENOENT) return LastError("create directory", path);
  // Others may have directories of their own there.
  RETURN_IF_ERROR(CreateDir(ParentDir(path), kSharedDir));
  if (::mkdir(path.c_str(), mode) != 0 && errno != EEXIST) {
    return LastError("create directory", path);
  }
  return SyncDir(ParentDir(path));
}

absl::Status PosixFileSystem::CloseDirsToOthers(const std::string& dir) {
  using std::filesystem::perms;
  ASSIGN_OR_RETURN(const std::vector<std::string> names, List(dir));
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(dir, "/", name);
    std::error_code error;
    const std::filesystem::file_status status = std::filesystem::symlink_status(path, error);
    if (error || status.type() != std::filesystem::file_type::directory) continue;
    if ((status.permissions() & perms::others_all) == perms::none) continue;
    std::filesystem::permissions(path, perms::others_all, std::filesystem::perm_options::remove,
                                 error);
    if (error) return ErrorOf("change the mode of", path, error);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> PosixFileSystem::List(const std::string& dir) const {
  std::vector<std::string> names;
  std::error_code error;
  std::filesystem::directory_iterator it(dir, error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    names.push_back(it->path().filename().string());
  }
  if (error) return ErrorOf("list", dir, error);
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<std::unique_ptr<WritableFile>> PosixFileSystem::NewWritableFile(
    const std::string& path) {
  const int fd = ::open(path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0644);
  if (fd < 0) return LastError("create", path);
  return std::make_unique<PosixWritableFile>(path, fd);
}

absl::StatusOr<std::unique_ptr<ReadableFile>> PosixFileSystem::NewReadableFile(
    const std::string& path) const {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return LastError("open", path);
  return std::make_unique<PosixFile>(path, fd);
}

absl::StatusOr<std::unique_ptr<UpdatableFile>> OpenUpdatableFile(const std::string& path) {
  const int fd = ::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644);
  if (fd < 0) return LastError("open", path);
  return std::make_unique<PosixFile>(path, fd);
}

absl::Status PosixFileSystem::Link(const std::string& from, const std::string& to) {
  if (::link(from.c_str(), to.c_str()) != 0) return LastError("link", from + " to " + to);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::Rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return LastError("rename", from + " to " + to);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::Remove(const std::string& path) {
  if (::remove(path.c_str()) != 0) return LastError("remove", path);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::RemoveAll(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (error) return ErrorOf("remove", path, error);
  return absl::OkStatus();
}

bool PosixFileSystem::Exists(const std::string& path) const {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

absl::StatusOr<uint64_t> PosixFileSystem::FileSize(const std::string& path) const {
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  if (error) return ErrorOf("size of", path, error);
  return size;
}

absl::StatusOr<DiskSpace> PosixFileSystem::Space(const std::string& path) const {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(path, error);
  if (error) return ErrorOf("space of", path, error);
  return DiskSpace{space.capacity, space.available};
}

absl::Status PosixFileSystem::Allocate(const std::string& path, uint64_t bytes) {
  const FileDescriptor fd(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  if (!fd.valid()) return LastError("create", path);
  // The system call itself: where the disk cannot do it, the library's function would write zeros.
  absl::Status status;
  struct stat allocated = {};
  if (::fallocate(fd.get(), 0, 0, static_cast<off_t>(bytes)) != 0 && errno != EOPNOTSUPP &&
      errno != ENOSYS) {
    status = LastError("allocate", path);
  } else if (::fstat(fd.get(), &allocated) != 0) {
    status = LastError("stat", path);
  } else if (static_cast<uint64_t>(allocated.st_blocks) * S_BLKSIZE >= bytes) {
    return absl::OkStatus();
  } else {
    // ZFS reports success, but only sets the size of a sparse file.
    status = absl::UnimplementedError("allocate " + path + ": unsupported by the file system");
  }
  ::unlink(path.c_str());
  return status;
}

absl::Status PosixFileSystem::SyncDir(const std::string& dir) {
  const FileDescriptor fd(::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return LastError("open directory", dir);
  if (::fsync(fd.get()) != 0) return LastError("sync directory", dir);
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<FileLock>> PosixFileSystem::Lock(const std::string& path) {
  const int fd = ::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644);
  if (fd < 0) return LastError("open", path);
  auto lock = std::make_unique<PosixFileLock>(fd);
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return LastError("lock", path);
    return absl::UnavailableError(
        absl::StrFormat("%s is locked: another process uses its directory", path));
  }
  return lock;
}

}  // namespace flotilla::env
