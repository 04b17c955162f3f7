// A member's data directory: locked for one process, and bound permanently to one member.
//
//   LOCK       held while the process lives
//   IDENTITY   the member that owns the data
//   log/       the Raft log
//   meta/      the replicated metadata
#ifndef FLOTILLA_PD_DATA_DIR_H_
#define FLOTILLA_PD_DATA_DIR_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "common/base/release.h"
#include "common/env/file_system.h"
#include "pd/meta/member.h"

namespace flotilla::pd {

class DataDir {
 public:
  // Creates the directory, or takes an existing one. `configured`: the members by this process'
  // options. `joins_as`: the id of a new directory's member when it joins a cluster that exists; 0:
  // it founds one. Unavailable: another process has the directory. FailedPrecondition: it belongs
  // to another member, or needs a later release than this program's.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(env::FileSystem& files,
                                                       const std::string& path,
                                                       const MemberList& configured,
                                                       PeerId joins_as = PeerId());

  // Binds an existing directory to the member as one that joined later, with the member's id.
  static absl::Status Rename(env::FileSystem& files, const std::string& path, const Member& member);

  // From now on the directory needs this release or a later one: an older one would skip entries of
  // the log. Does nothing when it needs it already.
  absl::Status Require(env::FileSystem& files, Release release);
  // The oldest release that may be started with it. Nothing: it has not recorded one.
  std::optional<Release> required() const { return required_; }

  // The id under which the member joined a cluster; 0: it was there from the beginning.
  PeerId joined_as() const { return joined_as_; }
  // FailedPrecondition: the directory was made for a cluster of other founders. That is checked
  // until the cluster is founded; later the cluster's own member list is valid.
  absl::Status CheckFounders(const MemberList& configured) const;

  const std::string& path() const { return path_; }
  std::string log_path() const { return path_ + "/log"; }
  std::string meta_path() const { return path_ + "/meta"; }

 private:
  DataDir(std::string path, std::unique_ptr<env::FileLock> lock)
      : path_(std::move(path)), lock_(std::move(lock)) {}

  // Parses the contents of IDENTITY.
  absl::Status Read(const std::string& identity, const std::string& member);
  absl::Status TakeRelease(absl::string_view& name);

  std::string identity_path() const { return path_ + "/IDENTITY"; }

  const std::string path_;
  const std::unique_ptr<env::FileLock> lock_;
  std::string member_;
  std::optional<Release> required_;
  std::string founders_;  // Their names; empty when the member joined later.
  PeerId joined_as_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_DATA_DIR_H_
