// A Location in a directory. Only the command needs it, so the stores do not have to share it.
#include <spdlog/fmt/fmt.h>

#include <utility>

#include "client/backup/location.h"
#include "common/base/status_macros.h"
#include "common/env/random.h"

namespace flotilla::backup {
namespace {

class Directory final : public Location {
 public:
  Directory(env::FileSystem* files, std::string root) : files_(*files), root_(std::move(root)) {}

  absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) override {
    const std::string whole = root_ + '/' + path;
    const std::string folder = env::ParentDir(whole);
    RETURN_IF_ERROR(files_.CreateDir(folder));
    // Two processes may write the same path.
    const std::string part = fmt::format("{}.{:x}.part", whole, env::Random::SystemSeed());
    absl::Status status = WriteAndSync(part, data);
    if (status.ok()) status = Publish(part, whole, if_exists);
    files_.Remove(part).IgnoreError();
    return status.ok() ? files_.SyncDir(folder) : status;
  }

  absl::StatusOr<std::string> Get(const std::string& path, uint64_t max_bytes) override {
    absl::StatusOr<std::string> data = env::ReadFile(files_, root_ + '/' + path, max_bytes);
    return absl::IsResourceExhausted(data.status()) ? absl::DataLossError(data.status().message())
                                                    : std::move(data);
  }

  absl::Status Delete(const std::string& path) override {
    const std::string whole = root_ + '/' + path;
    const absl::Status status = files_.Remove(whole);
    if (!status.ok()) return absl::IsNotFound(status) ? absl::OkStatus() : status;
    // A manifest must stay deleted when the files that it names are.
    RETURN_IF_ERROR(files_.SyncDir(env::ParentDir(whole)));
    // It fails while the folder has other files.
    files_.Remove(env::ParentDir(whole)).IgnoreError();
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<std::string>> Folders() override {
    absl::StatusOr<std::vector<std::string>> names = files_.List(root_);
    if (!absl::IsNotFound(names.status())) return names;
    return absl::NotFoundError(fmt::format("the directory {} does not exist", root_));
  }

  absl::StatusOr<Sizes> FilesIn(const std::string& folder) override {
    const absl::StatusOr<std::vector<std::string>> names = files_.List(root_ + '/' + folder);
    if (absl::IsNotFound(names.status())) return Sizes();
    RETURN_IF_ERROR(names.status());
    Sizes sizes;
    for (const std::string& name : *names) {
      const absl::StatusOr<uint64_t> size =
          files_.FileSize(fmt::format("{}/{}/{}", root_, folder, name));
      if (absl::IsNotFound(size.status())) continue;
      ASSIGN_OR_RETURN(sizes[name], size);
    }
    return sizes;
  }

 private:
  absl::Status WriteAndSync(const std::string& path, std::string_view data) {
    ASSIGN_OR_RETURN(const auto file, files_.NewWritableFile(path));
    RETURN_IF_ERROR(file->Append(data));
    return file->Sync();
  }

  absl::Status Publish(const std::string& part, const std::string& whole, IfExists if_exists) {
    if (if_exists == IfExists::kReplace) return files_.Rename(part, whole);
    if (files_.Link(part, whole).ok()) return absl::OkStatus();
    absl::Status taken = absl::AlreadyExistsError(whole + " exists");
    if (files_.Exists(whole)) return taken;
    // A file system without hard links needs a lock, because a process may pause after its check.
    const std::string lock_path = whole + ".lock";
    const absl::StatusOr<std::unique_ptr<env::FileLock>> lock = files_.Lock(lock_path);
    if (absl::IsUnavailable(lock.status())) return taken;
    absl::Status status = files_.Exists(whole) ? taken : files_.Rename(part, whole);
    if (files_.Exists(whole)) files_.Remove(lock_path).IgnoreError();
    return status;
  }

  env::FileSystem& files_;
  const std::string root_;
};

}  // namespace

std::unique_ptr<Location> OpenDirectory(env::FileSystem* files, std::string root) {
  return std::make_unique<Directory>(files, std::move(root));
}

}  // namespace flotilla::backup
