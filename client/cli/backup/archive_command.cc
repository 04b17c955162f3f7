#include "client/cli/backup/archive_command.h"

#include <CLI/App.hpp>
#include <cstdio>
#include <optional>
#include <utility>

#include "client/backup/choice.h"
#include "client/cli/option_values.h"
#include "client/toolkit/encryption_report.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/crypt/ciphers.h"
#include "spdlog/fmt/ranges.h"

namespace flotilla::cli {

absl::Status CheckLocation(const std::string& location) {
  const bool is_url = location.find("://") != location.npos || location.starts_with("s3:");
  if (!is_url || location.starts_with("s3://")) return absl::OkStatus();
  return absl::InvalidArgumentError("a location is a directory, or s3://BUCKET/PREFIX");
}

absl::StatusOr<std::unique_ptr<backup::Archive>> OpenArchive(const CommandContext& context,
                                                             env::FileSystem* files,
                                                             std::string location,
                                                             const std::string& key_file) {
  RETURN_IF_ERROR(CheckLocation(location));
  std::optional<backup::Cipher> cipher;
  if (!key_file.empty()) {
    ASSIGN_OR_RETURN(std::string content, env::ReadFile(*files, key_file, crypt::kMaxKeyFileBytes));
    ASSIGN_OR_RETURN(cipher, backup::Cipher::FromKeyFile(std::move(content)));
  }
  std::unique_ptr<backup::Location> opened;
  if (location.starts_with("s3://")) {
    // It is called on any thread, which the console's streams do not allow.
    const auto on_delay = [](const std::string& text) {
      std::fputs(("flotilla: " + text + '\n').c_str(), stderr);
    };
    ASSIGN_OR_RETURN(opened, backup::OpenS3(location, files, context.get_variable, on_delay));
  } else {
    opened = backup::OpenDirectory(files, location);
  }
  while (location.size() > 1 && location.ends_with('/')) location.pop_back();
  return std::make_unique<backup::Archive>(location, std::move(opened), std::move(cipher));
}

backup::Scope ScopeOf(const CommandContext& context) {
  backup::Scope scope{std::nullopt, context.transactional};
  if (context.names_keyspace) scope.keyspace = context.client_options.keyspace;
  if (context.client_options.api_version == client::ApiVersion::kV1) scope.keyspace = "";
  return scope;
}

backup::Notice NoticesOn(const Console& console) {
  return [&console, last = std::string()](const std::string& text) mutable {
    if (std::exchange(last, text) != text) console.err << "flotilla: " << text << '\n';
  };
}

backup::ThreadRuntime RuntimeOf(const CommandContext& context, size_t threads) {
  return {&context.clock, static_cast<int>(threads), NoticesOn(context.console)};
}

absl::StatusOr<backup::Cluster> Connect(client::Session& session, backup::Runtime& runtime,
                                        client::ApiVersion api_version) {
  ASSIGN_OR_RETURN(client::KeySets* const key_sets, session.key_sets());
  return backup::Cluster(&runtime, key_sets, api_version);
}

absl::StatusOr<backup::Cluster> Connect(CommandContext& context, backup::Runtime& runtime) {
  return Connect(context.session, runtime, context.client_options.api_version);
}

absl::Status CheckNeedsNoKey(CommandContext& context) {
  ASSIGN_OR_RETURN(const bool is_encrypted, toolkit::IsEncrypted(context.session));
  if (!is_encrypted) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the cluster is encrypted, but its backups would not be: give --key-file with a key from "
      "`openssl rand -hex 32`, or ask for plain ones with --unencrypted");
}

void ArchiveCommand::Declare(CLI::App& app) {
  app.add_option("location", location_, "A directory, or s3://BUCKET/PREFIX")
      ->required()
      ->type_name(kFileType);
  DeclareMore(app);
}

void ArchiveCommand::DeclareId(CLI::App& app) {
  app.add_option("id", id_, "Id of the backup; default: the newest complete one");
  app.add_option_function<uint64_t>(
         "--cluster", [this](uint64_t id) { cluster_id_ = id; },
         "Id of the cluster whose backups are meant, if the location has those of several")
      ->type_name("ID")
      ->excludes("id");
}

absl::StatusOr<backup::Manifest> ArchiveCommand::ReadChosen(const backup::Archive& archive) const {
  return id_.empty() ? backup::NewestBackup(archive, cluster_id_) : archive.Read(id_);
}

void ArchiveCommand::DeclareKey(CLI::App& app, const std::string& help) {
  app.add_option("--key-file", key_file_, help)->type_name(kFileType);
}

void ArchiveCommand::DeclareEncryption(CLI::App& app, const std::string& help) {
  DeclareKey(app, help);
  app.add_flag("--unencrypted", allows_unencrypted_, "Use no key, even if the cluster is encrypted")
      ->excludes("--key-file");
}

void ArchiveCommand::DeclareConcurrency(CLI::App& app, size_t& concurrency) {
  app.add_option("--concurrency", concurrency, "Number of parts of about 8 MiB handled at a time")
      ->check(CLI::Range(1, 256))
      ->capture_default_str();
}

absl::StatusOr<Result> ArchiveCommand::Execute(CommandContext& context) {
  if (location_.empty()) return WithoutLocation(context);
  if (const absl::Status status = CheckLocation(location_); !status.ok()) {
    return Misuse(std::string(status.message()));
  }
  ASSIGN_OR_RETURN(const auto archive, OpenArchive(context, &files_, location_, key_file_));
  return Use(context, *archive);
}

void AddNotCarried(const std::vector<std::string>& parts, Result& result) {
  result.json["not_carried"] = parts;
  result.text += FormatLine("not carried over: {}", fmt::join(parts, ", "));
}

}  // namespace flotilla::cli
