#include "client/backup/log_choice.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>

#include "client/backup/choice.h"
#include "client/backup/log_writer.h"
#include "client/toolkit/time_text.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::backup {
namespace {

using toolkit::TimestampText;

bool CanBeContinued(const Listed& backup, const v1::SegmentHeader& log) {
  return backup.is_complete && backup.summary.ok() && CanContinue(log, *backup.summary);
}

absl::Status NotReached(const Archive& archive, const std::vector<Log>& logs, uint64_t timestamp) {
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  std::vector<std::string> spans;
  for (const Log& log : logs) {
    ASSIGN_OR_RETURN(const Reach reach, ReachOf(archive, log, backups));
    if (!reach.has_value()) continue;
    spans.push_back(
        fmt::format("from {} to {}", TimestampText(reach->first), LastTimeText(reach->second)));
  }
  if (spans.empty()) {
    return absl::NotFoundError(fmt::format(
        "{} has no continuous log that reaches past a backup; `flotilla backup log` keeps one",
        archive.name()));
  }
  return absl::OutOfRangeError(
      fmt::format("no log of these keys {}; {} has logs {}",
                  timestamp == kLatest ? "has a backup" : "reaches " + TimestampText(timestamp),
                  archive.name(), fmt::join(spans, ", and ")));
}

std::optional<std::string> OnlyOf(const v1::SegmentBody& body) {
  return body.has_only() ? std::optional(body.only()) : std::nullopt;
}

// The logs of the cluster that the options mean.
absl::StatusOr<std::vector<Log>> LogsFor(const Archive& archive, const RestoreOptions& options,
                                         std::vector<UnreadableLog>& unreadable) {
  ASSIGN_OR_RETURN(std::vector<Log> logs, ListLogs(archive, &unreadable));
  if (options.cluster_id.has_value()) {
    std::erase_if(logs,
                  [&](const Log& log) { return log.last.cluster_id() != options.cluster_id; });
    return logs;
  }
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  RETURN_IF_ERROR(CheckOneCluster(archive, backups));
  return logs;
}

absl::Status DamagedAfter(uint64_t end, const absl::Status& damage) {
  return absl::DataLossError(
      fmt::format("{}; the last time before that is --at {}", FromAbsl(damage.message()), end));
}

// DataLoss: a log that has `keyspace` (as in Scope) is intact up to a timestamp from `first` to
// `last`, and damaged beyond it.
absl::Status CheckEnds(const Archive& archive, const std::vector<Log>& logs,
                       const std::optional<std::string>& keyspace, uint64_t first, uint64_t last) {
  for (const Log& log : logs) {
    const uint64_t end = log.last.resolved();
    if (log.damage.ok() || end < first || end > last) continue;
    const absl::StatusOr<Segment> intact = ReadSegment(archive, log.segments.back());
    const bool has_other_keys =
        intact.ok() && intact->body.has_only() && intact->body.only() != keyspace;
    if (!has_other_keys) return DamagedAfter(end, log.damage);
  }
  return absl::OkStatus();
}

// DataLoss: an unreadable log has taken over from the chosen one. Only the backup with which it
// began still shows which keys it has.
absl::Status CheckNoSuccessor(const Archive& archive, const ChosenLog& chosen,
                              const std::optional<std::string>& keyspace,
                              const std::vector<UnreadableLog>& unreadable) {
  if (unreadable.empty() || unreadable.back().last.after < chosen.until) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  for (const Listed& backup : backups) {
    if (!CanBeContinued(backup, chosen.log.last) || backup.summary->timestamp() <= chosen.until)
      continue;
    const std::string& maker = backup.summary->schedule();
    if (maker == ScheduleOfLog({}) || maker == ScheduleOfLog({keyspace}))
      return DamagedAfter(chosen.until, unreadable.back().damage);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ChosenLog> ChooseLog(const Archive& archive, uint64_t timestamp,
                                    const RestoreOptions& options, const std::string& before,
                                    std::vector<UnreadableLog>& unreadable) {
  ASSIGN_OR_RETURN(const std::vector<Log> logs, LogsFor(archive, options, unreadable));
  const std::optional<std::string>& keyspace = options.keyspace;
  std::vector<ChosenLog> all;
  // The logs of an earlier key matter only if the newer ones do not suffice.
  const auto is_superseded = [&](uint64_t until) {
    return std::ranges::any_of(all, [&](const ChosenLog& one) {
      return one.until >= until && (keyspace.has_value() || !one.only.has_value());
    });
  };
  for (auto newest = logs.rbegin(); newest != logs.rend(); ++newest) {
    const Log& log = *newest;
    const uint64_t until = timestamp == kLatest ? log.last.resolved() : timestamp;
    if (log.last.start() >= until || log.last.resolved() < until) continue;
    if (!archive.CanRead(log.last.key_id()) && is_superseded(until)) continue;
    ASSIGN_OR_RETURN(const Segment last, ReadSegment(archive, log.segments.back()));
    const auto only = OnlyOf(last.body);
    if (only.has_value() && keyspace.value_or(*only) != *only) continue;
    absl::StatusOr<Manifest> base =
        FindBase(archive, log.last, only ? only : keyspace, until, before);
    if (absl::IsNotFound(base.status())) continue;
    RETURN_IF_ERROR(base.status());
    all.insert(all.begin(), {log, until, only, *std::move(base)});
  }
  if (all.empty()) {
    RETURN_IF_ERROR(
        CheckEnds(archive, logs, keyspace, 0, timestamp == kLatest ? UINT64_MAX : timestamp - 1));
    if (!unreadable.empty()) return unreadable.back().damage;
    return NotReached(archive, logs, timestamp);
  }
  const auto is_partial = [](const ChosenLog& one) { return one.only.has_value(); };
  if (!keyspace.has_value() && !std::ranges::all_of(all, is_partial))
    std::erase_if(all, is_partial);
  const auto best = std::ranges::max_element(all, {}, &ChosenLog::until);
  if (timestamp == kLatest) {
    const std::optional<std::string>& wanted = keyspace ? keyspace : best->only;
    RETURN_IF_ERROR(CheckEnds(archive, logs, wanted, best->until, UINT64_MAX));
    RETURN_IF_ERROR(CheckNoSuccessor(archive, *best, wanted, unreadable));
  }
  for (const ChosenLog& other : all) {
    if (keyspace.has_value() || other.only == best->only) continue;
    return absl::FailedPreconditionError(
        fmt::format("both {} and {} reach that time; choose one with --keyspace",
                    best->log.last.log(), other.log.last.log()));
  }
  return std::move(*best);
}

bool CanContinue(const v1::SegmentHeader& log, const v1::Summary& backup) {
  return backup.finished() != 0 && backup.cluster_id() == log.cluster_id() &&
         backup.key_id() == log.key_id() && backup.timestamp() >= log.start();
}

absl::StatusOr<Manifest> FindBase(const Archive& archive, const v1::SegmentHeader& log,
                                  const std::optional<std::string>& keyspace, uint64_t until,
                                  const std::string& before) {
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  for (auto backup = backups.rbegin(); backup != backups.rend(); ++backup) {
    if (!CanBeContinued(*backup, log) || backup->summary->finished() > until) continue;
    if (!before.empty() && backup->id >= before) continue;
    ASSIGN_OR_RETURN(Manifest manifest, archive.Read(backup->id));
    if (Covers(manifest.contents, keyspace)) return manifest;
  }
  return absl::NotFoundError("the log has no backup");
}

absl::StatusOr<Reach> ReachOf(const Archive& archive, const Log& log,
                              const std::vector<Listed>& backups) {
  ASSIGN_OR_RETURN(const uint64_t unbroken_since, UnbrokenSince(archive, log));
  std::optional<Segment> last;
  if (archive.CanRead(log.last.key_id())) {
    ASSIGN_OR_RETURN(last, ReadSegment(archive, log.segments.back()));
  }
  for (const Listed& backup : backups) {
    if (!CanBeContinued(backup, log.last) || backup.summary->timestamp() < unbroken_since ||
        backup.summary->finished() > log.last.resolved()) {
      continue;
    }
    if (last.has_value()) {
      ASSIGN_OR_RETURN(const Manifest manifest, archive.Read(backup.id));
      if (!Covers(manifest.contents, OnlyOf(last->body))) continue;
      const absl::Status files = archive.CheckFiles(manifest);
      if (absl::IsDataLoss(files)) continue;
      RETURN_IF_ERROR(files);
    }
    return std::pair(backup.summary->finished(), log.last.resolved());
  }
  return std::nullopt;
}

std::string LastTimeText(uint64_t timestamp) {
  return TimestampText(
      std::max<uint64_t>(client::TimestampAt(client::UnixTimeOf(timestamp + 1)), 1) - 1);
}

}  // namespace flotilla::backup
