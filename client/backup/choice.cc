#include "client/backup/choice.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::backup {
namespace {

// The ids of the complete backups that may be the cluster's, from the newest back. There is at
// least one. `incomplete` gets the newer ones.
absl::StatusOr<std::vector<std::string>> CandidatesOf(const Archive& archive,
                                                      std::optional<uint64_t> cluster_id,
                                                      std::vector<std::string>& incomplete) {
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  if (!cluster_id.has_value()) RETURN_IF_ERROR(CheckOneCluster(archive, backups));
  std::vector<std::string> ids;
  for (const Listed& one : backups) {
    const bool is_foreign =
        cluster_id && one.summary.ok() && one.summary->cluster_id() != *cluster_id;
    if (is_foreign) continue;
    if (one.is_complete) incomplete.clear();
    (one.is_complete ? ids : incomplete).push_back(one.id);
  }
  std::ranges::reverse(ids);
  if (!ids.empty()) return ids;
  return absl::NotFoundError(
      fmt::format("{} has no complete backup{}; see `flotilla backup list`", archive.name(),
                  cluster_id ? fmt::format(" of cluster {}", *cluster_id) : ""));
}

absl::StatusOr<Manifest> ReadCandidate(const Archive& archive, const std::string& id) {
  absl::StatusOr<Manifest> manifest = archive.Read(id);
  if (!absl::IsDataLoss(manifest.status())) return manifest;
  return absl::DataLossError(
      fmt::format("{}; give the id of another backup from `flotilla backup list`",
                  FromAbsl(manifest.status().message())));
}

}  // namespace

absl::Status CheckOneCluster(const Archive& archive, const std::vector<Listed>& backups) {
  std::map<uint64_t, std::string> newest;
  for (const Listed& one : backups) {
    if (one.is_complete && one.summary.ok()) newest[one.summary->cluster_id()] = one.id;
  }
  if (newest.size() <= 1) return absl::OkStatus();
  std::vector<std::string> choices;
  choices.reserve(newest.size());
  for (const auto& [cluster, id] : newest) {
    choices.push_back(fmt::format("--cluster {}, whose newest backup is {}", cluster, id));
  }
  return absl::FailedPreconditionError(fmt::format("{} has backups of {} clusters; choose {}",
                                                   archive.name(), newest.size(),
                                                   fmt::join(choices, ", or ")));
}

std::vector<std::string> UsableKeyspacesLeftOut(const v1::Contents& contents) {
  std::vector<std::string> phrases;
  for (const std::string& text : contents.left_out()) {
    if (text.ends_with(", which is not enabled")) phrases.push_back(text);
  }
  return phrases;
}

std::string ScopeText(const v1::Contents& contents) {
  return contents.only().empty() ? "the plain keys" : "keyspace " + contents.only();
}

absl::StatusOr<Manifest> NewestBackup(const Archive& archive, std::optional<uint64_t> cluster_id) {
  std::vector<std::string> incomplete;
  ASSIGN_OR_RETURN(const auto ids, CandidatesOf(archive, cluster_id, incomplete));
  return ReadCandidate(archive, ids.front());
}

absl::StatusOr<Manifest> BackupToRestore(const Archive& archive, std::optional<uint64_t> cluster_id,
                                         const std::optional<std::string>& keyspace,
                                         std::vector<std::string>& incomplete) {
  ASSIGN_OR_RETURN(const auto ids, CandidatesOf(archive, cluster_id, incomplete));
  ASSIGN_OR_RETURN(Manifest newest, ReadCandidate(archive, ids.front()));
  if (Covers(newest.contents, keyspace)) return newest;
  for (size_t i = 1; i < ids.size(); ++i) {
    absl::StatusOr<Manifest> older = ReadCandidate(archive, ids[i]);
    if (keyspace.has_value()) {
      if (!older.ok() || Covers(older->contents, keyspace)) return older;
      continue;
    }
    // One that is damaged, or has another key, is nothing that the command could mean.
    if (absl::IsDataLoss(older.status()) || absl::IsFailedPrecondition(older.status())) continue;
    RETURN_IF_ERROR(older.status());
    if (older->contents.has_only() && older->contents.only() == newest.contents.only()) continue;
    return absl::FailedPreconditionError(fmt::format(
        "the newest backup, {}, has only {}, but {} has {}; give the id of one, or --keyspace",
        ids.front(), ScopeText(newest.contents), ids[i],
        older->contents.has_only() ? ScopeText(older->contents) : "everything"));
  }
  return newest;
}

}  // namespace flotilla::backup
