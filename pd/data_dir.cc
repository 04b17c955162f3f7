#include "pd/data_dir.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/option_set.h"

namespace flotilla::pd {
namespace {

constexpr uint64_t kMaxIdentityBytes = 64 << 10;
constexpr char kReleaseBegin[] = " of release ";
constexpr char kReleaseEnd[] = " or later";

// Addresses are not part of it: a member may move.
std::string NamesOf(const MemberList& members) {
  std::vector<std::string> names;
  for (const Member& member : members.all()) names.push_back(member.name);
  std::sort(names.begin(), names.end());
  return absl::StrJoin(names, ",");
}

// Two lines identify the directory's owner: "member NAME", and "of NAME,NAME,NAME", the founders,
// or "joined ID". After the name may stand the release that the data need, " of release 0.6.0 or
// later". A program that does not know these words takes them for a part of the name, and refuses
// the directory with a message that has them.
std::string IdentityOf(const MemberList& configured, PeerId joins_as) {
  return absl::StrCat("format 1\nmember ", configured.self().name, "\n",
                      joins_as == PeerId() ? absl::StrCat("of ", NamesOf(configured))
                                           : absl::StrCat("joined ", joins_as.value()),
                      "\n");
}

}  // namespace

absl::Status DataDir::Require(env::FileSystem& files, Release release) {
  if (release <= required_) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string identity,
                   env::ReadFile(files, identity_path(), kMaxIdentityBytes));
  std::vector<std::string> lines = absl::StrSplit(identity, '\n');
  lines[1] = absl::StrCat("member ", member_, kReleaseBegin, release.ToString(), kReleaseEnd);
  RETURN_IF_ERROR(env::WriteFileAtomically(files, identity_path(), absl::StrJoin(lines, "\n")));
  required_ = release;
  return absl::OkStatus();
}

// Takes the release off the end of `name`.
absl::Status DataDir::TakeRelease(absl::string_view& name) {
  const size_t begin = name.rfind(kReleaseBegin);
  absl::string_view text = name.substr(std::min(begin, name.size()));
  if (!absl::ConsumePrefix(&text, kReleaseBegin) || !absl::ConsumeSuffix(&text, kReleaseEnd)) {
    return absl::OkStatus();
  }
  const std::optional<Release> required = Release::Parse(FromAbsl(text));
  if (!required.has_value()) return absl::OkStatus();
  name = name.substr(0, begin);
  required_ = *required;
  if (Release::Parse(config::ProductVersion()) >= required_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("data directory ", path_, " of member ", name, " needs release ", text,
                   " or later, because the cluster's version was raised to it; this is release ",
                   ToAbsl(config::ProductVersion())));
}

absl::Status DataDir::Read(const std::string& identity, const std::string& member) {
  const std::vector<std::string> lines = absl::StrSplit(identity, '\n');
  absl::string_view name;
  absl::string_view rest;
  if (lines.size() == 4 && lines[0] == "format 1") {
    name = lines[1];
    rest = lines[2];
  }
  uint64_t id = 0;
  if (!absl::ConsumePrefix(&name, "member ")) {
    return absl::DataLossError(absl::StrCat("data directory ", path_, ": IDENTITY is malformed"));
  }
  if (absl::ConsumePrefix(&rest, "of ")) {
    founders_ = std::string(rest);
  } else if (absl::ConsumePrefix(&rest, "joined ") && absl::SimpleAtoi(rest, &id) && id != 0) {
    joined_as_ = PeerId(id);
  } else {
    return absl::DataLossError(absl::StrCat("data directory ", path_, ": IDENTITY is malformed"));
  }
  RETURN_IF_ERROR(TakeRelease(name));
  member_ = member;
  if (FromAbsl(name) == member) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("data directory ", path_, " belongs to member ",
                                                    name, ", this is member ", member));
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(env::FileSystem& files,
                                                       const std::string& path,
                                                       const MemberList& configured,
                                                       PeerId joins_as) {
  RETURN_IF_ERROR(files.CreateDir(path));
  absl::StatusOr<std::unique_ptr<env::FileLock>> lock = files.Lock(path + "/LOCK");
  if (absl::IsUnavailable(lock.status())) {
    return absl::UnavailableError(
        absl::StrCat("data directory ", path, " is in use by another process"));
  }
  RETURN_IF_ERROR(lock.status());
  std::unique_ptr<DataDir> dir(new DataDir(path, *std::move(lock)));

  if (!files.Exists(dir->identity_path())) {
    if (files.Exists(dir->log_path()) || files.Exists(dir->meta_path())) {
      return absl::FailedPreconditionError(
          absl::StrCat("data directory ", path,
                       " holds data, but has no file IDENTITY, so its member is unknown"));
    }
    RETURN_IF_ERROR(
        env::WriteFileAtomically(files, dir->identity_path(), IdentityOf(configured, joins_as)));
  }
  ASSIGN_OR_RETURN(const std::string identity,
                   env::ReadFile(files, dir->identity_path(), kMaxIdentityBytes));
  RETURN_IF_ERROR(dir->Read(identity, configured.self().name));
  return dir;
}

absl::Status DataDir::Rename(env::FileSystem& files, const std::string& path,
                             const Member& member) {
  return env::WriteFileAtomically(files, path + "/IDENTITY",
                                  IdentityOf(MemberList({member}, member.name), member.id));
}

absl::Status DataDir::CheckFounders(const MemberList& configured) const {
  const std::string names = NamesOf(configured);
  if (joined_as_ != PeerId() || founders_ == names) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("data directory ", path_,
                                                    " was created for a new cluster of ", founders_,
                                                    ", initial-cluster names ", names));
}

}  // namespace flotilla::pd
