// `flotilla backup` and `flotilla restore`.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "client/backup/create.h"
#include "client/backup/restore.h"
#include "client/cli/command.h"
#include "client/cli/kv_keys.h"
#include "client/cli/option_values.h"
#include "client/cli/terminal_lines.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/env/posix_file_system.h"

namespace flotilla::cli {
namespace {

using backup::Archive;
using backup::Manifest;
using toolkit::Counted;
using toolkit::HumanBytes;

std::string TimeOf(const backup::v1::Summary& summary) {
  return toolkit::UtcText(
      static_cast<int64_t>(summary.timestamp() >> pdclient::kTimestampLogicalBits));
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
  const auto& left_out = manifest.contents.left_out();
  result.json["left_out"] = std::vector<std::string>(left_out.begin(), left_out.end());
  for (const std::string& text : left_out) result.text += fmt::format("left out: {}\n", text);
  return result;
}

// A command on the backups of the location that its first argument names.
class ArchiveCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("location", location_, "A directory, or s3://BUCKET/PREFIX")
        ->required()
        ->check(NotEmpty())
        ->type_name(kFileType);
    DeclareMore(app);
  }

 protected:
  void DeclareId(CLI::App& app) {
    app.add_option("id", id_, "Id of the backup; default: the newest complete one")
        ->check(NotEmpty());
  }
  void DeclareKey(CLI::App& app,
                  const std::string& help = "File with the key of an encrypted backup") {
    app.add_option("--key-file", key_file_, help)->check(NotEmpty())->type_name(kFileType);
  }
  void DeclareConcurrency(CLI::App& app, int& threads) {
    app.add_option("--concurrency", threads, "Number of parts of about 8 MiB handled at a time")
        ->check(CLI::Range(1, 256))
        ->capture_default_str();
  }

  // With --api-version 1 only the plain keys are meant.
  static std::optional<std::string> ChosenKeyspace(const CommandContext& context) {
    if (context.client_options.api_version == client::ApiVersion::kV1) return "";
    return context.names_keyspace ? std::optional(context.client_options.keyspace) : std::nullopt;
  }

  // Calls `work(tick)`, with progress, until it ends or the user interrupts it.
  template <typename Work>
  static auto WithProgressBar(CommandContext& context, const char* what, uint64_t total,
                              const std::atomic<uint64_t>& rows, Work work) {
    const SignalRestorer restorer;
    context.processes.CatchInterrupts();
    ProgressBar bar(context.console, context.clock, what, total);
    auto result = work([&] {
      bar.Update(rows, rows);
      return context.processes.Pause({}) ? absl::CancelledError("interrupted") : absl::OkStatus();
    });
    if (result.ok()) bar.Finish(rows);
    return result;
  }

  std::string id_;

 private:
  virtual void DeclareMore(CLI::App& app) = 0;
  virtual absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) = 0;

  absl::StatusOr<Result> Execute(CommandContext& context) final {
    std::optional<backup::Cipher> cipher;
    if (!key_file_.empty()) {
      ASSIGN_OR_RETURN(std::string content, env::ReadFile(files_, key_file_, 4 * kKiB));
      ASSIGN_OR_RETURN(cipher, backup::Cipher::FromKeyFile(std::move(content)));
    }
    std::unique_ptr<backup::Location> location;
    if (location_.starts_with("s3://")) {
      ASSIGN_OR_RETURN(location, backup::OpenS3(location_, context.get_variable));
    } else if (location_.find("://") != location_.npos || location_.starts_with("s3:")) {
      return Misuse("a location is a directory, or s3://BUCKET/PREFIX");
    } else {
      location = backup::OpenDirectory(&files_, location_);
    }
    while (location_.size() > 1 && location_.ends_with('/')) location_.pop_back();
    return Use(context, Archive(location_, std::move(location), std::move(cipher)));
  }

  std::string location_;
  std::string key_file_;
  env::PosixFileSystem files_;
};

class CreateBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    auto* incremental =
        app.add_flag("--incremental", options_.is_incremental,
                     "Store only the differences from the newest backup there, if there is one");
    app.add_flag("--resume", options_.resumes, "Continue the newest unfinished backup there")
        ->excludes(incremental);
    DeclareKey(app, "Encrypt with the key in this file, such as of `openssl rand -hex 32`");
    DeclareConcurrency(app, options_.threads);
    AddExamples(app, {"backup create /mnt/backups", "backup create s3://bucket/prod --incremental",
                      "backup create /mnt/shop --keyspace shop --key-file backup.key"});
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    if (options_.resumes && context.names_keyspace) {
      return Misuse("--resume continues with the keyspaces that the backup began with");
    }
    options_.keyspace = ChosenKeyspace(context);
    options_.is_transactional = context.transactional;
    backup::Progress progress;
    const absl::StatusOr<Manifest> manifest =
        WithProgressBar(context, "saved", 0, progress.rows, [&](const backup::Tick& tick) {
          return backup::CreateBackup({context.open_session, context.client_options}, archive,
                                      options_, context.clock, progress, tick);
        });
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
  void DeclareMore(CLI::App&) override {}

  absl::StatusOr<Result> Use(CommandContext&, const Archive& archive) override {
    ASSIGN_OR_RETURN(const std::vector<backup::Listed> backups, archive.List());
    Result result{{{"backups", Json::array()}}, ""};
    toolkit::Table table({"ID", "TIME (UTC)", "STATE", "KIND", ">KEYS", ">STORED"});
    for (const auto& [id, is_complete, summary] : backups) {
      const bool is_unreadable = !summary.ok() && !absl::IsNotFound(summary.status());
      const char* const state = is_unreadable ? "unreadable"
                                : is_complete ? "complete"
                                              : "unfinished";
      Json json = summary.ok() ? SummaryJson(*summary) : Json{{"id", id}};
      json["state"] = state;
      if (summary.ok()) {
        table.AddRow({id, TimeOf(*summary), state,
                      std::string(summary->needs().empty() ? "full" : "incremental") +
                          (summary->key_id().empty() ? "" : ", encrypted"),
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
    return result;
  }
};

class ShowBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    DeclareKey(app);
  }

  absl::StatusOr<Result> Use(CommandContext&, const Archive& archive) override {
    ASSIGN_OR_RETURN(const Manifest manifest, archive.Read(id_));
    return Describe(manifest);
  }
};

class VerifyBackupCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    DeclareKey(app);
    DeclareConcurrency(app, threads_);
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    ASSIGN_OR_RETURN(const Manifest manifest, archive.Read(id_));
    std::atomic<uint64_t> rows{0};
    RETURN_IF_ERROR(WithProgressBar(
        context, "verified", manifest.summary.rows(), rows,
        [&](const backup::Tick& tick) { return archive.Verify(manifest, threads_, rows, tick); }));
    return Result{
        SummaryJson(manifest.summary),
        fmt::format("backup {} is intact: {}\n", manifest.summary.id(), Counted(rows, "key"))};
  }

  int threads_ = 8;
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

class RestoreCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    DeclareId(app);
    app.add_option("--as", options_.new_name, "With --keyspace: restore it under this name")
        ->check(NotEmpty());
    app.add_option("--prefix", prefix_, "With --keyspace: restore only the keys with this prefix")
        ->check(NotEmpty());
    app.add_flag("--replace", options_.replaces,
                 "First delete the keys that exist where it restores");
    app.add_flag("--yes", yes_, "With --replace: do not ask")->needs("--replace");
    app.add_flag("--cancel", cancels_, "End an interrupted restore that had the same arguments");
    DeclareKey(app);
    DeclareConcurrency(app, options_.threads);
    app.get_option("--cancel")->excludes("--concurrency");
    AddExamples(app,
                {"restore s3://bucket/prod", "restore /mnt/backups --keyspace shop --as old_shop",
                 "restore /mnt/backups --keyspace DEFAULT --prefix order/ --replace"});
  }

  absl::StatusOr<Result> Use(CommandContext& context, const Archive& archive) override {
    options_.keyspace = ChosenKeyspace(context);
    if (!options_.keyspace.has_value() && !(prefix_ + options_.new_name).empty()) {
      return Misuse("--as and --prefix need --keyspace; the default one is called DEFAULT");
    }
    ASSIGN_OR_RETURN(options_.prefix, toolkit::FromText(prefix_, context.console.form));
    ASSIGN_OR_RETURN(const Manifest manifest, archive.Read(id_));
    const std::string& id = manifest.summary.id();
    const backup::Cluster cluster{context.open_session, context.client_options};
    if (cancels_) {
      ASSIGN_OR_RETURN(const bool is_empty, backup::CancelRestore(cluster, manifest, options_));
      return Result{{{"id", id}, {"cancelled", true}, {"cleared", is_empty}},
                    fmt::format("cancelled the restore of backup {}; its ranges are {}\n", id,
                                is_empty ? "empty" : "as they were")};
    }
    if (options_.replaces) RETURN_IF_ERROR(Confirm(context.console, yes_, Warning(manifest)));
    backup::Progress progress;
    const absl::StatusOr<backup::Restored> restored =
        WithProgressBar(context, "restored", options_.keyspace ? 0 : manifest.summary.rows(),
                        progress.rows, [&](const backup::Tick& tick) {
                          return backup::Restore(cluster, archive, manifest, options_,
                                                 context.clock, progress, tick);
                        });
    if (restored.ok()) return Report(manifest, *restored, progress.rows);
    if (progress.backup_id.empty()) return restored.status();
    return WithProgress(
        restored.status(),
        fmt::format("the ranges of backup {} stay unavailable until the same command "
                    "continues the restore, or ends it with --cancel",
                    id));
  }

  std::string Warning(const Manifest& manifest) const {
    const std::string keyspace =
        options_.new_name.empty() ? options_.keyspace.value_or("") : options_.new_name;
    return fmt::format("The keys{} of {} will be replaced by those of {} UTC.",
                       prefix_.empty() ? "" : " with the prefix " + prefix_,
                       !keyspace.empty()   ? "keyspace " + keyspace
                       : options_.keyspace ? "API V1"
                                           : "all keyspaces in the backup",
                       TimeOf(manifest.summary));
  }

  static Result Report(const Manifest& manifest, const backup::Restored& restored, uint64_t rows) {
    Result result{{{"id", manifest.summary.id()}, {"time", TimeOf(manifest.summary)}},
                  fmt::format("restored backup {} of {} UTC", manifest.summary.id(),
                              TimeOf(manifest.summary))};
    if (restored.was_complete) {
      result.text += '\n';
      return result;
    }
    result.json.update({{"keys", rows}, {"expired", restored.expired}});
    result.text += fmt::format(": {}\n", Counted(rows, "key"));
    for (const auto& [name, count] : restored.sets) {
      if (count > 0) result.text += fmt::format("  {} {}\n", toolkit::WithCommas(count), name);
    }
    if (restored.expired > 0) {
      result.text +=
          fmt::format("left out: {} that expired since then\n", Counted(restored.expired, "key"));
    }
    return result;
  }

  backup::RestoreOptions options_;
  std::string prefix_;
  bool yes_ = false;
  bool cancels_ = false;
};

}  // namespace

void DeclareBackupCommands(CommandTree& tree) {
  CLI::App& group = tree.AddGroup(tree.root(), "backup", "Backups in a directory or in S3");
  tree.Add<CreateBackupCommand>(group, "create", "Back up all keys, or those of one keyspace");
  tree.Add<ListBackupsCommand>(group, "list", "List the backups of a location");
  tree.Add<ShowBackupCommand>(group, "show", "Show what a backup holds");
  tree.Add<VerifyBackupCommand>(group, "verify", "Read a backup and check it, without a cluster");
  tree.Add<DeleteBackupCommand>(group, "delete", "Delete a backup that no other one needs");
  tree.Add<RestoreCommand>(tree.root(), "restore", "Restore a backup, or a part of it");
}

}  // namespace flotilla::cli
