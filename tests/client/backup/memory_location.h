// A location in a map, whose deletions fail after a given number, and a runtime to read it on.
#ifndef FLOTILLA_TESTS_CLIENT_BACKUP_MEMORY_LOCATION_H_
#define FLOTILLA_TESTS_CLIENT_BACKUP_MEMORY_LOCATION_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/backup/location.h"
#include "client/backup/thread_runtime.h"

namespace flotilla::backup {

using Files = std::map<std::string, std::string>;

// Runs the task that `make(runtime)` returns, all on this thread.
template <typename Make>
auto RunInline(Make make) {
  const env::SystemClock clock;
  ThreadRuntime runtime(&clock, /*threads=*/0);
  return runtime.Run(make(runtime));
}

// Not thread-safe.
class MemoryLocation final : public Location {
 public:
  MemoryLocation(Files* files, int* deletions_left) : files_(*files), left_(*deletions_left) {}

  absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) override {
    if (if_exists == IfExists::kFail && files_.contains(path))
      return absl::AlreadyExistsError(path);
    files_[path] = data;
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Get(const std::string& path, uint64_t) override {
    if (!files_.contains(path)) return absl::NotFoundError(path);
    return files_.at(path);
  }
  absl::Status Delete(const std::string& path) override {
    if (left_-- <= 0) return absl::UnavailableError("down");
    files_.erase(path);
    return absl::OkStatus();
  }
  absl::StatusOr<std::vector<std::string>> Folders() override {
    std::set<std::string> folders;
    for (const auto& [path, data] : files_) folders.insert(path.substr(0, path.find('/')));
    return std::vector(folders.begin(), folders.end());
  }
  absl::StatusOr<Sizes> FilesIn(const std::string& folder) override {
    Sizes sizes;
    for (const auto& [path, data] : files_) {
      if (path.starts_with(folder + '/')) sizes[path.substr(folder.size() + 1)] = data.size();
    }
    return sizes;
  }

 private:
  Files& files_;
  int& left_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_TESTS_CLIENT_BACKUP_MEMORY_LOCATION_H_
