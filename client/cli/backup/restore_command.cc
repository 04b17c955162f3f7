// `flotilla restore`.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "client/backup/choice.h"
#include "client/backup/replay.h"
#include "client/backup/restore_fences.h"
#include "client/backup/restore_rights.h"
#include "client/backup/settings.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/backup/fence.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

std::string TimeOf(const backup::Manifest& manifest) {
  return toolkit::UtcText(client::UnixTimeOf(manifest.summary.timestamp()).count());
}

class RestoreCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    app.add_option(
           "--at", at_,
           fmt::format("Restore from a continuous log, as of `latest`, {}", toolkit::kTimeForms))
        ->type_name(kTimeType)
        ->excludes("id");
    app.add_option("--as", options_.new_name, "With --keyspace: restore it under this name");
    app.add_option("--prefix", prefix_, "With --keyspace: restore only the keys with this prefix");
    app.add_flag("--replace", options_.replaces,
                 "First delete the keys that exist where it restores");
    app.add_flag("--yes", yes_, "With --replace, or --cancel without a location: do not ask");
    app.add_flag(
        "--cancel", cancels_,
        "End an interrupted restore that had the same arguments, or without a location any");
    app.get_option("location")->required(false);
    app.add_flag("--settings", applies_settings_,
                 "Also set the backup's options, placement rules, schedules, quotas and users")
        ->excludes("--cancel");
    app.add_flag("--only-settings", has_no_keys_, "Set these, and restore no keys")
        ->excludes("--cancel", "--settings", "--replace", "--as", "--prefix");
    app.add_flag("--partial", options_.allows_partial,
                 "Restore even if the backup or log lacks some keys")
        ->excludes("--cancel", "--only-settings");
    app.add_flag("--keep-rights", keeps_rights_,
                 "Leave this cluster's rights as they are, even if it admits more clients than the "
                 "backup's did")
        ->excludes("--cancel");
    app.add_flag(
           "--readmit", readmits_,
           "With --settings or --only-settings: also bring back the users, grants and issuers "
           "that were removed after the backup")
        ->excludes("--keep-rights");
    app_ = &app;
    DeclareKey(app);
    DeclareConcurrency(app, options_.concurrency);
    app.get_option("--cancel")->excludes("--concurrency");
    AddExamples(app,
                {"restore s3://bucket/prod", "restore s3://bucket/prod --at '2027-01-05 14:03:20'",
                 "restore /mnt/backups --keyspace shop --as old_shop",
                 "restore /mnt/backups --keyspace DEFAULT --prefix order/ --replace"});
  }

  absl::StatusOr<Result> WithoutLocation(CommandContext& context) override {
    if (!cancels_) return Misuse("location is required");
    if (app_->parse_order().size() > (yes_ ? 2u : 1u) || ScopeOf(context).keyspace.has_value()) {
      return Misuse("without a location, --cancel ends any restore, and takes only --yes");
    }
    backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/0);
    ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
    ASSIGN_OR_RETURN(std::vector<backup::Fenced> restores,
                     runtime.Run(backup::ListFenced(cluster)));
    std::erase_if(restores, [](const auto& one) { return backup::IsOfMirror(one.fence.phase()); });
    if (restores.empty()) return absl::NotFoundError("no restore is under way");
    if (restores.size() > 1) {
      RETURN_IF_ERROR(Confirm(context.console, yes_,
                              fmt::format("All {} restores will be cancelled.", restores.size())));
    }
    Result result{{{"restores", Json::array()}}, ""};
    for (const backup::Fenced& restore : restores) {
      ASSIGN_OR_RETURN(const backup::Outcome outcome,
                       runtime.Run(backup::EndRestore(cluster, restore)));
      const char* const ranges = outcome == backup::Outcome::kEmpty      ? "empty"
                                 : outcome == backup::Outcome::kRestored ? "restored"
                                                                         : "as they were";
      result.json["restores"].push_back({{"id", restore.fence.backup_id()}, {"ranges", ranges}});
      result.text += fmt::format("ended the restore of backup {}; its ranges are {}\n",
                                 restore.fence.backup_id(), ranges);
    }
    return result;
  }

  absl::StatusOr<Result> Use(CommandContext& context, const backup::Archive& archive) override {
    if (yes_ && !options_.replaces) return Misuse("--yes requires --replace");
    if (readmits_ && !with_settings())
      return Misuse("--readmit requires --settings or --only-settings");
    options_.cluster_id = cluster_id_;
    options_.keyspace = ScopeOf(context).keyspace;
    if (!options_.keyspace.has_value() && !(prefix_ + options_.new_name).empty()) {
      return Misuse("--as and --prefix need --keyspace; the default one is called DEFAULT");
    }
    if (options_.keyspace.has_value() && with_settings()) {
      return Misuse(
          "settings are the whole cluster's: apply them with --only-settings and no --keyspace");
    }
    ASSIGN_OR_RETURN(options_.prefix, toolkit::FromText(prefix_, context.console.form));
    uint64_t at = backup::kLatest;
    if (!at_.empty() && at_ != "latest") {
      const auto time = toolkit::ParseTime(at_, context.clock.WallMillis(), toolkit::LocalZone());
      if (!time.ok()) return Misuse("--at: " + std::string(time.status().message()));
      at = *time;
    }
    const size_t threads =
        std::max<size_t>(options_.concurrency, at_.empty() ? 0 : backup::kSegmentsAtOnce);
    backup::ThreadRuntime runtime = RuntimeOf(context, threads);
    absl::StatusOr<backup::Original> chosen = Choose(context, runtime, archive, at);
    if (!chosen.ok() && cancels_) {
      return WithProgress(chosen.status(), "`flotilla restore --cancel` needs no backup");
    }
    ASSIGN_OR_RETURN(backup::Original original, std::move(chosen));
    const backup::Manifest& manifest = original.manifest;
    if (with_settings() && !manifest.contents.has_settings()) {
      return absl::FailedPreconditionError(fmt::format(
          "backup {} has no settings; restore it without --settings and --only-settings",
          manifest.summary.id()));
    }
    ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
    if (cancels_) {
      ASSIGN_OR_RETURN(const bool is_empty,
                       runtime.Run(backup::CancelRestore(cluster, original, options_)));
      const std::string& id = manifest.summary.id();
      return Result{{{"id", id}, {"cancelled", true}, {"cleared", is_empty}},
                    fmt::format("cancelled the restore of backup {}; its ranges are {}\n", id,
                                is_empty ? "empty" : "as they were")};
    }
    return Restore(context, runtime, cluster, archive, original);
  }

  bool with_settings() const { return applies_settings_ || has_no_keys_; }

  absl::StatusOr<Result> Restore(CommandContext& context, backup::ThreadRuntime& runtime,
                                 backup::Cluster& cluster, const backup::Archive& archive,
                                 backup::Original& original) {
    const backup::Manifest& manifest = original.manifest;
    if (!has_no_keys_) RETURN_IF_ERROR(backup::CheckComplete(original, options_));
    if (!keeps_rights_) {
      const backup::RightsOptions wanted{!has_no_keys_, with_settings(), readmits_};
      ASSIGN_OR_RETURN(rights_,
                       runtime.Run(backup::PlanRights(cluster, archive, manifest, wanted)));
      if (!has_no_keys_)
        RETURN_IF_ERROR(runtime.Run(backup::CheckStaysDisabled(cluster, manifest, options_)));
    }
    if (has_no_keys_) {
      rights_outcome_ = runtime.Run(backup::ApplyRights(cluster, rights_, applied_));
      return Finish(runtime, cluster, manifest, {{{"id", manifest.summary.id()}}, ""});
    }
    if (options_.replaces) RETURN_IF_ERROR(Confirm(context.console, yes_, Warning(manifest)));
    options_.before_keys = [this, &cluster] { return CloseKeys(cluster); };
    backup::Progress progress;
    const absl::StatusOr<backup::Restored> restored =
        WithProgressBar(context, runtime, archive, "restored",
                        options_.keyspace || !at_.empty() ? 0 : manifest.summary.rows(),
                        progress.rows, backup::Restore(cluster, original, options_, progress));
    if (restored.ok()) {
      Result result = Report(manifest, *restored, progress.rows);
      if (at_.empty() && id_.empty()) NoteLaterLog(archive, manifest, result);
      return Finish(runtime, cluster, manifest, std::move(result));
    }
    if (progress.backup_id.empty()) return restored.status();
    return WithProgress(
        restored.status(),
        fmt::format("the ranges of backup {} stay unavailable until the same command{} "
                    "continues the restore, or ends it with --cancel",
                    progress.backup_id, at_.empty() ? "" : " with " + original.id));
  }

  static void NoteLaterLog(const backup::Archive& archive, const backup::Manifest& manifest,
                           Result& result) {
    uint64_t end = 0;
    for (const backup::Log& log : backup::ListLogs(archive).value_or(std::vector<backup::Log>())) {
      if (log.last.cluster_id() != manifest.summary.cluster_id()) continue;
      end = std::max(end, log.last.resolved());
    }
    if (end <= manifest.summary.timestamp()) return;
    result.json["log_until"] = toolkit::TimestampText(end);
    result.text += FormatLine("left out: the log's changes until {}, which --at latest restores",
                              toolkit::TimestampText(end));
  }

  backup::StatusTask CloseKeys(backup::Cluster& cluster) {
    rights_outcome_ = co_await backup::ApplyRights(cluster, rights_, applied_);
    // A missing grant opens nothing.
    co_return absl::IsNotFound(rights_outcome_) ? absl::OkStatus() : rights_outcome_;
  }

  // Completes `result`, and applies the other settings if that was asked for.
  Result Finish(backup::ThreadRuntime& runtime, backup::Cluster& cluster,
                const backup::Manifest& manifest, Result result) {
    if (!incomplete_.empty()) result.json["newer_without_manifest"] = incomplete_;
    absl::Status status;
    if (with_settings())
      status = runtime.Run(backup::ApplySettings(cluster, manifest.contents, applied_));
    result.json["settings"] = applied_;
    for (const std::string& setting : applied_) result.text += FormatLine("set {}", setting);
    std::vector<std::string> failures;
    if (!status.ok())
      failures.push_back(std::string(status.message()) + "; --only-settings tries again");
    if (!rights_outcome_.ok()) {
      failures.push_back(std::string(rights_outcome_.message()) +
                         "; --only-settings --readmit tries again");
    }
    result.complaint = fmt::format("{}", fmt::join(failures, "\n"));
    if (!failures.empty()) result.code = ExitCode::kFailed;
    if (with_settings() && applied_.empty() && failures.empty())
      result.text += "no setting had to change\n";
    AddNotCarried(backup::NotCarriedBy(manifest.contents, with_settings(), !keeps_rights_), result);
    AddWarnings(manifest, cluster.id(), result);
    return result;
  }

  void AddWarnings(const backup::Manifest& manifest, uint64_t cluster_id, Result& result) const {
    std::vector<std::string> warnings;
    if (!keeps_rights_ && manifest.summary.cluster_id() != cluster_id &&
        manifest.contents.settings().rights().head().version() != 0) {
      warnings.emplace_back(
          "repeat the revocations and the deletions of users that came after the location's last "
          "backup or log");
    }
    for (const backup::v1::KeySet& set : manifest.contents.sets()) {
      const bool is_restored =
          !has_no_keys_ && options_.keyspace.value_or(set.keyspace()) == set.keyspace();
      if (!is_restored || !set.is_disabled() || !set.transactional()) continue;
      warnings.push_back(fmt::format("keyspace {} was disabled, and so is its copy{}",
                                     set.keyspace(),
                                     keeps_rights_ || manifest.summary.cluster_id() == cluster_id
                                         ? " if this restore has created it"
                                         : ""));
    }
    result.json["warnings"] = warnings;
    for (const std::string& text : warnings) result.text += FormatLine("warning: {}", text);
  }

  absl::StatusOr<backup::Original> Choose(CommandContext& context, backup::ThreadRuntime& runtime,
                                          const backup::Archive& archive, uint64_t at) {
    // A running log is so far behind at most.
    constexpr int64_t kLogLagMs = 15'000;
    if (at_.empty()) {
      ASSIGN_OR_RETURN(backup::Manifest manifest,
                       id_.empty() ? backup::BackupToRestore(archive, cluster_id_,
                                                             options_.keyspace, incomplete_)
                                   : archive.Read(id_));
      for (const std::string& id : incomplete_) {
        if (cancels_ || !absl::IsNotFound(archive.ReadUnfinished(id).status())) continue;
        return absl::DataLossError(fmt::format(
            "backup {} is newer than {}, but has lost its manifest; delete it, or give the id of "
            "another backup",
            id, manifest.summary.id()));
      }
      if (!incomplete_.empty()) {
        runtime.Notify(fmt::format("backup {} is newer than {}, but unfinished", incomplete_.back(),
                                   manifest.summary.id()));
      }
      return backup::Original::Of(archive, manifest, options_);
    }
    const auto age_ms = [&](uint64_t timestamp) {
      return context.clock.WallMillis() - client::UnixTimeOf(timestamp).count();
    };
    for (uint64_t end = 0; std::abs(age_ms(at)) < kLogLagMs;) {
      ASSIGN_OR_RETURN(const std::vector<backup::Log> logs, backup::ListLogs(archive));
      for (const backup::Log& log : logs) end = std::max(end, log.last.resolved());
      if (end >= at || age_ms(end) >= 2 * kLogLagMs) break;
      context.processes.Pause(std::chrono::milliseconds(500));
    }
    StatusLine line(context.console);
    std::atomic<uint64_t> segments = 0;
    return runtime.Run(
        backup::Replay(runtime, archive, at, options_, segments),
        [&, shown = uint64_t{0}]() mutable {
          if (std::exchange(shown, segments) == segments) return absl::OkStatus();
          line.Show(fmt::format("read {} of the log", toolkit::Counted(shown, "segment")));
          return absl::OkStatus();
        });
  }

  std::string Warning(const backup::Manifest& manifest) const {
    const std::string keyspace =
        options_.new_name.empty() ? options_.keyspace.value_or("") : options_.new_name;
    return fmt::format("The keys{} of {} will be replaced by those of {} UTC, from backup {}.",
                       prefix_.empty() ? "" : " with the prefix " + prefix_,
                       !keyspace.empty()   ? "keyspace " + keyspace
                       : options_.keyspace ? "API V1"
                                           : "all keyspaces in the backup",
                       TimeOf(manifest), manifest.summary.id());
  }

  // What a user who has asked for everything does not get.
  std::vector<std::string> LeftOutOf(const backup::Manifest& manifest) const {
    const backup::v1::Contents& contents = manifest.contents;
    if (options_.keyspace.has_value()) return {};
    if (contents.has_only()) {
      return {fmt::format("all but {}, which alone was backed up", backup::ScopeText(contents))};
    }
    if (!at_.empty()) return {};
    return {contents.left_out().begin(), contents.left_out().end()};
  }

  Result Report(const backup::Manifest& manifest, const backup::Restored& restored,
                uint64_t rows) const {
    Result result{{{"id", manifest.summary.id()}, {"time", TimeOf(manifest)}},
                  fmt::format("restored backup {} {}of {}", manifest.summary.id(),
                              at_.empty() ? "" : "and its log as ",
                              at_.empty() ? TimeOf(manifest) + " UTC"
                                          : toolkit::TimestampText(manifest.summary.timestamp()))};
    toolkit::AddUint64(result.json, "cluster_id", manifest.summary.cluster_id());
    if (restored.was_complete) {
      result.text += '\n';
      return result;
    }
    result.json.update({{"keys", rows}, {"expired", restored.expired}});
    result.text += fmt::format(": {}\n", toolkit::Counted(rows, "key"));
    for (const auto& [name, count] : restored.sets) {
      if (count > 0) result.text += fmt::format("  {} {}\n", toolkit::WithCommas(count), name);
    }
    if (!at_.empty()) {
      const auto& remarks = manifest.contents.left_out();
      result.json["not_of_that_time"] = std::vector<std::string>(remarks.begin(), remarks.end());
      for (const std::string& text : remarks)
        result.text += FormatLine("not of that time: {}", text);
    }
    const std::vector<std::string> lacking = LeftOutOf(manifest);
    result.json["left_out"] = lacking;
    for (const std::string& text : lacking) result.text += FormatLine("left out: {}", text);
    if (restored.expired > 0) {
      result.text += fmt::format("left out: {} that expired since then\n",
                                 toolkit::Counted(restored.expired, "key"));
    }
    return result;
  }

  backup::RestoreOptions options_;
  std::string prefix_;
  std::string at_;
  // The backups without a manifest that are newer than the chosen one.
  std::vector<std::string> incomplete_;
  bool yes_ = false;
  bool cancels_ = false;
  bool applies_settings_ = false;
  bool has_no_keys_ = false;
  bool keeps_rights_ = false;
  bool readmits_ = false;
  // What the cluster gets before the keys, and how that has ended.
  auth::v1::State rights_;
  absl::Status rights_outcome_;
  // A phrase for each setting that has changed.
  std::vector<std::string> applied_;
  const CLI::App* app_ = nullptr;
};

}  // namespace

void DeclareRestoreCommand(CommandTree& tree) {
  tree.Add<RestoreCommand>(tree.root(), "restore",
                           "Restore a backup or a point in time, or a part of it");
}

}  // namespace flotilla::cli
