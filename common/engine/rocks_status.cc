#include "common/engine/rocks_status.h"

#include <memory>
#include <string>

#include "common/base/status_macros.h"

namespace flotilla::engine {

absl::Status FromRocks(std::string_view what, const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  std::string message(what);
  message.append(": ").append(status.ToString());
  if (status.IsCorruption()) return absl::DataLossError(message);
  if (status.IsNotFound()) return absl::NotFoundError(message);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(message);
  if (status.IsInvalidArgument()) return absl::InvalidArgumentError(message);
  // RocksDB has no code for a held lock. The word alone would also match "block" and many paths.
  const std::string_view state = status.getState() == nullptr ? "" : status.getState();
  if (status.IsIOError() &&
      (state.starts_with("While lock file") || state.starts_with("lock hold by"))) {
    return absl::UnavailableError(message);
  }
  return absl::InternalError(message);
}

absl::Status MakeDirectoryOutlive(rocksdb::Env* env, const std::string& path) {
  if (env == nullptr) env = rocksdb::Env::Default();
  RETURN_IF_ERROR(FromRocks("make the directory " + path, env->CreateDirIfMissing(path)));
  const size_t slash = path.rfind('/');
  const std::string parent = slash == path.npos ? "." : path.substr(0, slash + 1);
  std::unique_ptr<rocksdb::Directory> above;
  RETURN_IF_ERROR(FromRocks("open the directory " + parent, env->NewDirectory(parent, &above)));
  return FromRocks("sync the directory " + parent, above->Fsync());
}

}  // namespace flotilla::engine
