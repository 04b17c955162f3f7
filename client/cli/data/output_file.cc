#include "client/cli/data/output_file.h"

#include <fcntl.h>
#include <spdlog/fmt/fmt.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace flotilla::cli {
namespace {

constexpr mode_t kNewFile = 0666;  // Less the umask.
constexpr int kMaxLinks = 40;      // As the system follows them.

absl::Status Failed(const std::string& path) {
  const int error = errno;
  return absl::FailedPreconditionError(
      fmt::format("cannot write {}: {}", path, std::generic_category().message(error)));
}

// Where the file is, behind symbolic links; also where it is not there yet.
std::string Resolve(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::path file = path;
  for (int links = 0; links < kMaxLinks && fs::is_symlink(file, error); ++links) {
    // An absolute one replaces the directory.
    file = file.parent_path() / fs::read_symlink(file, error);
  }
  const fs::path resolved = fs::weakly_canonical(file, error);
  return error ? path : resolved.string();
}

// A name for a file that this process, or another one, has open.
bool IsOpenFile(std::string_view path) {
  return path.starts_with("/dev/fd/") || path.starts_with("/dev/std") || path.starts_with("/proc/");
}

// False: another process writes it, or has just put it into place.
bool LockFile(int file, const std::string& path) {
  struct stat opened {};
  struct stat named {};
  return flock(file, LOCK_EX | LOCK_NB) == 0 && fstat(file, &opened) == 0 &&
         stat(path.c_str(), &named) == 0 && opened.st_ino == named.st_ino;
}

void KeepOwnerAndMode(int file, const struct stat& old) {
  // Only root may change the owner of a file.
  [[maybe_unused]] const int not_allowed = fchown(file, old.st_uid, old.st_gid);
  fchmod(file, old.st_mode & 07777);
}

void SyncDirectoryOf(const std::string& path) {
  const std::string directory = std::filesystem::path(path).parent_path();
  const int handle = open(directory.empty() ? "." : directory.c_str(), O_RDONLY | O_DIRECTORY);
  if (handle < 0) return;
  fsync(handle);
  close(handle);
}

}  // namespace

absl::StatusOr<std::unique_ptr<OutputFile>> OutputFile::Open(const std::string& path) {
  struct stat old {};
  const bool exists = stat(path.c_str(), &old) == 0;
  // A rename would replace what is protected.
  if (exists && faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) != 0) return Failed(path);
  if (!exists || (S_ISREG(old.st_mode) && !IsOpenFile(path))) {
    const std::string target = Resolve(path);
    const std::string part = target + ".part";
    const int file = open(part.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, kNewFile);
    if (file >= 0 && !LockFile(file, part)) {
      close(file);
      return absl::FailedPreconditionError(
          fmt::format("cannot write {}: another process is writing {}", path, part));
    }
    if (file >= 0) {
      if (exists) KeepOwnerAndMode(file, old);
      return std::unique_ptr<OutputFile>(new OutputFile(target, part, file));
    }
    if (!exists) return Failed(path);
  }
  const int file = open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (file < 0) return Failed(path);
  return std::unique_ptr<OutputFile>(new OutputFile(path, "", file));
}

OutputFile::~OutputFile() {
  if (!part_path_.empty() && !is_committed_) unlink(part_path_.c_str());
  close(file_);
}

absl::Status OutputFile::Write(std::string_view data) {
  // What an earlier run left; a device has no length.
  if (!std::exchange(is_begun_, true) && ftruncate(file_, 0) != 0 && errno != EINVAL) {
    return Failed(path_);
  }
  while (!data.empty()) {
    const ssize_t written = write(file_, data.data(), data.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return Failed(path_);
    data.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status OutputFile::Commit() {
  if (absl::Status status = Write(""); !status.ok()) return status;
  if (fsync(file_) != 0 && errno != EINVAL && errno != EROFS) return Failed(path_);
  if (!part_path_.empty()) {
    if (rename(part_path_.c_str(), path_.c_str()) != 0) return Failed(path_);
    SyncDirectoryOf(path_);
  }
  is_committed_ = true;
  return absl::OkStatus();
}

}  // namespace flotilla::cli
