// Where backups are kept: a directory, or a prefix in a bucket of S3. A path is FOLDER/NAME.
//
// Thread-safe. All calls block, and retry what may pass. Errors name the file.
#ifndef FLOTILLA_CLIENT_BACKUP_LOCATION_H_
#define FLOTILLA_CLIENT_BACKUP_LOCATION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/env/file_system.h"

namespace flotilla::backup {

class Location {
 public:
  enum class IfExists { kReplace, kFail };
  // By name.
  using Sizes = std::map<std::string, uint64_t>;

  virtual ~Location() = default;

  // The file is durable, and never visible in part. AlreadyExists only with kFail.
  virtual absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) = 0;
  // NotFound: there is none. DataLoss: it has more than `max_bytes`.
  virtual absl::StatusOr<std::string> Get(const std::string& path, uint64_t max_bytes) = 0;
  // OK if there is none. A folder ends with its last file.
  virtual absl::Status Delete(const std::string& path) = 0;
  // NotFound: the directory does not exist.
  virtual absl::StatusOr<std::vector<std::string>> Folders() = 0;
  // Empty if there is no such folder.
  virtual absl::StatusOr<Sizes> FilesIn(const std::string& folder) = 0;
  // FailedPrecondition: of two processes that put the same path with kFail, both may succeed.
  virtual absl::Status CheckExclusiveWrites() { return absl::OkStatus(); }
  // The user wants the command to end. From now on no call waits for more than a few seconds.
  virtual void Interrupt() {}
};

// `files` must outlive it.
std::unique_ptr<Location> OpenDirectory(env::FileSystem* files, std::string root);

using GetVariable = std::function<std::optional<std::string>(const std::string&)>;
// `url` is s3://BUCKET/PREFIX. Credentials, region and endpoint come from the variables and files
// of AWS's tools, and never from an instance's metadata. `on_delay` is called on any thread when a
// request has been failing for a while. `files` must outlive the result.
absl::StatusOr<std::unique_ptr<Location>> OpenS3(std::string_view url, env::FileSystem* files,
                                                 const GetVariable& variable,
                                                 std::function<void(const std::string&)> on_delay);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOCATION_H_
