// A file that is replaced atomically: the old one stays until the new one is complete on disk.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_CLI_DATA_OUTPUT_FILE_H_
#define FLOTILLA_CLIENT_CLI_DATA_OUTPUT_FILE_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace flotilla::cli {

class OutputFile {
 public:
  // Writes to PATH.part, which Commit renames; a symbolic link stays one. A device or a pipe, and a
  // file in a directory that takes no new one, are written in place. Errors name the file.
  static absl::StatusOr<std::unique_ptr<OutputFile>> Open(const std::string& path);
  // Removes PATH.part unless it was committed.
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  absl::Status Write(std::string_view data);
  // Syncs it and puts it into place. Call once, at the end.
  absl::Status Commit();

 private:
  OutputFile(std::string path, std::string part_path, int file)
      : path_(std::move(path)), part_path_(std::move(part_path)), file_(file) {}

  const std::string path_;
  const std::string part_path_;  // Empty: the file is written in place.
  const int file_;
  bool is_begun_ = false;
  bool is_committed_ = false;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_OUTPUT_FILE_H_
