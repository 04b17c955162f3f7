// `flotilla backup`, without its logs and schedules.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "client/backup/choice.h"
#include "client/backup/create.h"
#include "client/backup/replay.h"
#include "client/backup/settings.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using backup::Archive;
using backup::Manifest;
using toolkit::Counted;
using toolkit::HumanBytes;

std::string TimeOf(const backup::v1::Summary& summary) {
  return toolkit::UtcText(client::UnixTimeOf(summary.timestamp()).count());
}

Json SummaryJson(const backup::v1::Summary& summary) {
  Json json{{"id", summary.id()},
            {"time", TimeOf(summary)},
            {"keys", summary.rows()},
            {"bytes", summary.bytes()},
            {"stored_bytes", summary.stored_bytes()},
            {"encrypted", !summary.key_id().empty()},
            {"needs", std::vector<std::string>(summary.needs().begin(), summary.needs().end())}};
  toolkit::AddUint64(json, "timestamp", summary.timestamp());
  toolkit::AddUint64(json, "cluster_id", summary.cluster_id());
  return json;
}

Result Describe(const Manifest& manifest) {
  const backup::v1::Summary& summary = manifest.summary;
  Result result{SummaryJson(summary), ""};
  toolkit::Table table({"KEYSPACE", "KIND", ">KEYS", ">SIZE", "CHECKSUM"});
  result.json["sets"] = Json::array();
  for (const backup::v1::KeySet& set : manifest.contents.sets()) {
    const backup::v1::Sums sums = backup::SumsOf(set);
    const std::string checksum = fmt::format("{:016x}", sums.hash());
    result.json["sets"].push_back(
        {{"keyspace", set.keyspace().empty() ? Json() : Json(set.keyspace())},
         {"transactional", set.transactional()},
         {"keys", sums.rows()},
         {"bytes", sums.bytes()},
         {"checksum", checksum}});
    table.AddRow({set.keyspace().empty() ? "(plain keys)" : set.keyspace(),
                  set.transactional() ? "transactional" : "raw", toolkit::WithCommas(sums.rows()),
                  HumanBytes(sums.bytes()), checksum});
  }
  result.text =
      fmt::format("backup {} of {} UTC: {}, {} stored{}\n{}", summary.id(), TimeOf(summary),
                  Counted(summary.rows(), "key"), HumanBytes(summary.stored_bytes()),
                  summary.key_id().empty() ? "" : ", encrypted", table.Take());
  for (const std::string& id : summary.needs()) result.text += fmt::format("needs backup {}\n", id);
  if (const backup::v1::Settings& settings = manifest.contents.settings();
      manifest.contents.has_settings()) {
    // The backup of one keyspace has only the names of users, which no restore creates.
    const int principals = manifest.contents.has_only() ? 0 : settings.rights().principals_size();
    result.json["settings"] = {{"options", settings.options_size()},
                               {"rules", settings.rules_size()},
                               {"schedules", settings.schedules_size()},
                               {"quotas", settings.quotas_size()},
                               {"users_and_groups", principals}};
    if (principals > 0) {
      result.text += FormatLine("users and groups: {}; `flotilla restore --settings` creates them",
                                principals);
    }
  }
  const auto& left_out = manifest.contents.left_out();
  result.json["left_out"] = std::vector<std::string>(left_out.begin(), left_out.end());
  for (const std::string& text : left_out) result.text += FormatLine("left out: {}", text);
  AddNotCarried(backup::NotCarriedBy(manifest.contents, /*with_settings=*/true), result);
  return result;
}

void AddUnreadable(const std::vector<backup::UnreadableLog>& logs, Result& result) {
  for (const backup::UnreadableLog& log : logs) {
    result.complaint = std::string(log.damage.message());
    result.code = ExitCode::kMismatch;
    result.json["unreadable_logs"].push_back({{"name", log.last.log}, {"error", result.complaint}});
    result.text += fmt::format("{} has no intact segment\n", log.last.log);
  }
}

class CreateBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    auto* incremental =
        app.add_flag("--incremental", options_.is_incremental,
                     "Store only the differences from the newest backup there, if there is one");
    app.add_flag("--resume", options_.resumes, "Continue the newest unfinished backup there")
        ->excludes(incremental);
    DeclareEncryption(app, "Encrypt with the key in this file, such as of `openssl rand -hex 32`");
    DeclareConcurrency(app, options_.concurrency);
    AddExamples(app, {"backup create /mnt/backups", "backup create s3://bucket/prod --incremental",
                      "backup create /mnt/shop --keyspace shop --key-file backup.key"});
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    if (options_.resumes && context.names_keyspace) {
      return Misuse("--resume continues with the keyspaces that the backup began with");
    }
    options_.scope = ScopeOf(context);
    backup::ThreadRuntime runtime = RuntimeOf(context, options_.concurrency);
    ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
    if (lacks_key_choice()) RETURN_IF_ERROR(CheckNeedsNoKey(context));
    backup::Progress progress;
    const absl::StatusOr<Manifest> manifest =
        WithProgressBar(context, runtime, archive, "saved", 0, progress.rows,
                        backup::CreateBackup(cluster, archive, options_, progress));
    if (manifest.ok()) return Describe(*manifest);
    if (progress.backup_id.empty()) return manifest.status();
    return WithProgress(
        manifest.status(),
        fmt::format("backup {} is unfinished: --resume continues it within an hour, "
                    "and `flotilla backup delete` removes it",
                    progress.backup_id));
  }

  backup::CreateOptions options_;
};

class ListBackupsCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareKey(app, "File with the key, so that the backups of an encrypted log are checked too");
  }

  absl::StatusOr<Result> Use(CommandContext&, const Archive& archive) override {
    ASSIGN_OR_RETURN(const std::vector<backup::Listed> backups, archive.List());
    Result result{{{"backups", Json::array()}}, ""};
    const bool names_clusters = !backup::CheckOneCluster(archive, backups).ok();
    toolkit::Table table({"ID", "TIME (UTC)", "STATE", "KIND", ">KEYS", ">STORED"});
    for (const auto& [id, is_complete, summary] : backups) {
      const bool is_unreadable = !summary.ok() && !absl::IsNotFound(summary.status());
      const char* const state = is_unreadable ? "unreadable"
                                : is_complete ? "complete"
                                              : "unfinished";
      Json json = summary.ok() ? SummaryJson(*summary) : Json{{"id", id}};
      json["state"] = state;
      if (summary.ok()) {
        table.AddRow(
            {id, TimeOf(*summary), state,
             std::string(summary->needs().empty() ? "full" : "incremental") +
                 (summary->key_id().empty() ? "" : ", encrypted") +
                 (names_clusters ? fmt::format(", of cluster {}", summary->cluster_id()) : ""),
             toolkit::WithCommas(summary->rows()), HumanBytes(summary->stored_bytes())});
      } else {
        table.AddRow({id, "", state, "", "", ""});
      }
      if (is_unreadable) {
        json["error"] = result.complaint = std::string(summary.status().message());
        result.code = ExitCode::kMismatch;
      }
      result.json["backups"].push_back(std::move(json));
    }
    result.text = table.Take();
    RETURN_IF_ERROR(AddLogs(archive, backups, names_clusters, result));
    return result;
  }

  // REQUIRES: `missing` are the log's first missing segments.
  static backup::Log PartBefore(const backup::v1::Gap& missing, backup::Log log) {
    const auto last = std::ranges::adjacent_find(
        log.segments, [](const auto& a, const auto& b) { return a.number + 1 != b.number; });
    log.segments.erase(last + 1, log.segments.end());
    log.last.set_resolved(missing.first() - 1);
    return log;
  }

  static void AddGaps(const backup::Gaps& gaps, const backup::Reach& reach, Json& log,
                      std::string& text) {
    log["gaps"] = Json::array();
    const auto add = [&](const backup::v1::Gap& gap, const char* reason) {
      const std::string from = toolkit::TimestampText(gap.first());
      const std::string to = toolkit::TimestampText(gap.last());
      Json json{{"from", from}, {"to", to}, {"reason", reason}};
      toolkit::AddUint64(json, "from_timestamp", gap.first());
      toolkit::AddUint64(json, "to_timestamp", gap.last());
      log["gaps"].push_back(std::move(json));
      text += FormatLine("  but it has a gap from {} to {}: {}", from, to, reason);
    };
    for (const backup::v1::Gap& gap : gaps.missing) add(gap, "segments are missing");
    if (!reach.has_value()) return;
    for (const backup::v1::Gap& gap : gaps.erased) {
      if (gap.last() >= reach->first) add(gap, "a range was erased before the log had read it");
    }
    if (gaps.unknown_until < reach->first) return;
    const std::string until = toolkit::TimestampText(gaps.unknown_until);
    log["gaps_unknown_until"] = until;
    text += fmt::format("  gaps before {} are not listed\n", until);
  }

  static absl::Status AddLogs(const Archive& archive, const std::vector<backup::Listed>& backups,
                              bool names_clusters, Result& result) {
    std::vector<backup::UnreadableLog> unreadable;
    const absl::StatusOr<std::vector<backup::Log>> logs = backup::ListLogs(archive, &unreadable);
    if (absl::IsUnavailable(logs.status())) return logs.status();
    const auto complain = [&result](const absl::Status& status) {
      if (status.ok()) return;
      result.complaint = std::string(status.message());
      result.code = ExitCode::kMismatch;
    };
    complain(logs.status());
    result.json["logs"] = Json::array();
    for (const backup::Log& log : logs.value_or(std::vector<backup::Log>())) {
      Json json{{"name", log.last.log()}};
      toolkit::AddUint64(json, "cluster_id", log.last.cluster_id());
      absl::StatusOr<backup::Reach> found = backup::ReachOf(archive, log, backups);
      const absl::StatusOr<backup::Gaps> gaps = backup::ListGaps(archive, log);
      absl::Status damage = log.damage;
      damage.Update(gaps.status());
      if (found.ok() && !found->has_value() && gaps.ok() && !gaps->missing.empty()) {
        damage.Update(archive.Damaged(log.last.log(), "segments are missing; make a new backup"));
        found = backup::ReachOf(archive, PartBefore(gaps->missing.front(), log), backups);
      }
      if (!damage.ok()) json["error"] = std::string(damage.message());
      if (archive.cipher()) complain(archive.CheckKey(log.last.log(), log.last.key_id()));
      complain(damage);
      complain(found.status());
      result.text += log.last.log();
      if (names_clusters) result.text += fmt::format(" of cluster {}", log.last.cluster_id());
      if (const backup::Reach reach = found.value_or(std::nullopt)) {
        const std::string from = toolkit::TimestampText(reach->first);
        const std::string to = backup::LastTimeText(reach->second);
        json.update({{"from", from}, {"to", to}});
        toolkit::AddUint64(json, "from_timestamp", reach->first);
        toolkit::AddUint64(json, "to_timestamp", reach->second);
        result.text += fmt::format(" restores any time from {} to {}\n", from, to);
      } else {
        result.text += " has no backup to continue\n";
      }
      if (gaps.ok()) AddGaps(*gaps, found.value_or(std::nullopt), json, result.text);
      result.json["logs"].push_back(std::move(json));
    }
    AddUnreadable(unreadable, result);
    return absl::OkStatus();
  }
};

class ShowBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    DeclareKey(app);
  }

  absl::StatusOr<Result> Use(CommandContext&, const Archive& archive) override {
    ASSIGN_OR_RETURN(const Manifest manifest, ReadChosen(archive));
    return Describe(manifest);
  }
};

class VerifyBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    DeclareKey(app);
    DeclareConcurrency(app, concurrency_);
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    ASSIGN_OR_RETURN(const Manifest manifest, ReadChosen(archive));
    backup::ThreadRuntime runtime =
        RuntimeOf(context, std::max<size_t>(concurrency_, backup::kSegmentsAtOnce));
    uint64_t rows = 0;
    RETURN_IF_ERROR(WithProgressBar(context, runtime, archive, "verified", manifest.summary.rows(),
                                    rows, archive.Verify(runtime, manifest, concurrency_, rows)));
    Result result{
        SummaryJson(manifest.summary),
        fmt::format("backup {} is intact: {}\n", manifest.summary.id(), Counted(rows, "key"))};
    std::vector<backup::UnreadableLog> unreadable;
    ASSIGN_OR_RETURN(const std::vector<backup::Log> logs, backup::ListLogs(archive, &unreadable));
    AddUnreadable(unreadable, result);
    for (const backup::Log& log : logs) {
      if (!backup::CanContinue(log.last, manifest.summary)) continue;
      RETURN_IF_ERROR(log.damage);
      const uint64_t end = log.last.resolved();
      if (end < manifest.summary.finished()) continue;
      RETURN_IF_ERROR(runtime.Run(
          backup::VisitSegments(runtime, archive, log, manifest.summary.timestamp(), end,
                                [](backup::Segment&) { return absl::OkStatus(); })));
      result.json["logs"].push_back({{"name", log.last.log()}, {"to", backup::LastTimeText(end)}});
      result.text +=
          fmt::format("{} is intact from there to {}\n", log.last.log(), backup::LastTimeText(end));
    }
    return result;
  }

  size_t concurrency_ = 8;
};

class DeleteBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    app.add_option("id", id_, "Id of the backup")->required();
    app.add_flag("--yes", yes_, "Do not ask");
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    RETURN_IF_ERROR(archive.CheckDeletable(id_));
    ASSIGN_OR_RETURN(const std::vector<backup::Listed> backups, archive.List());
    RETURN_IF_ERROR(
        Confirm(context.console, yes_, fmt::format("Backup {} will be deleted permanently.", id_)));
    RETURN_IF_ERROR(archive.Delete(id_));
    RETURN_IF_ERROR(backup::PruneLogs(archive));
    Result result{{{"id", id_}}, fmt::format("deleted backup {}\n", id_)};
    const auto deleted = std::ranges::find(backups, id_, &backup::Listed::id);
    if (deleted == backups.end() || deleted->is_complete || !deleted->summary.ok()) return result;
    const absl::StatusOr<client::Admin*> admin = context.session.admin();
    const absl::Status status =
        admin.ok() ? (*admin)->gc().DeleteBarrier(backup::BarrierOf(id_)).status() : admin.status();
    if (!status.ok() && !absl::IsNotFound(status)) {
      result.complaint = "its GC barrier expires within an hour: " + std::string(status.message());
    }
    return result;
  }

  bool yes_ = false;
};

}  // namespace

void DeclareBackupCommands(CommandTree& tree) {
  CLI::App& group = tree.AddGroup(tree.root(), "backup", "Backups in a directory or in S3");
  tree.Add<CreateBackupCommand>(group, "create", "Back up all keys, or those of one keyspace");
  tree.Add<ListBackupsCommand>(group, "list", "List the backups of a location");
  tree.Add<ShowBackupCommand>(group, "show", "Show what a backup holds");
  tree.Add<VerifyBackupCommand>(group, "verify",
                                "Check a backup and the log after it, without a cluster");
  tree.Add<DeleteBackupCommand>(group, "delete", "Delete a backup that no other one needs");
  DeclareBackupJobCommands(tree, group);
  DeclareRestoreCommand(tree);
}

}  // namespace flotilla::cli
