#include "common/disk/database_mark.h"

#include "absl/strings/str_cat.h"

namespace flotilla::disk {
namespace {

constexpr char kMark[] = "/COMPLETE";

}  // namespace

bool IsMarked(const env::FileSystem& files, const std::string& dir) {
  return files.Exists(dir + kMark);
}

absl::Status CheckDatabases(const env::FileSystem& files, const std::string& dir,
                            const std::vector<std::string>& databases, const std::string& way_out) {
  if (!IsMarked(files, dir)) return absl::OkStatus();
  for (const std::string& name : databases) {
    const std::string path = absl::StrCat(dir, "/", name);
    // RocksDB's file that names all others, or the folder of a Raft log.
    if (files.Exists(path + "/CURRENT") || files.Exists(path + "/segments")) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "data directory ", dir, " has lost its database ", path,
        ". Without it this process could contradict its earlier votes and acknowledgements. ",
        way_out));
  }
  return absl::OkStatus();
}

absl::Status MarkDatabases(env::FileSystem& files, const std::string& dir) {
  if (IsMarked(files, dir)) return absl::OkStatus();
  return env::WriteFileAtomically(files, dir + kMark,
                                  "the databases of this directory were made\n");
}

}  // namespace flotilla::disk
