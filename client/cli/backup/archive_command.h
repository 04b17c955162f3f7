// What the commands on a location of backups have in common.
#ifndef FLOTILLA_CLIENT_CLI_BACKUP_ARCHIVE_COMMAND_H_
#define FLOTILLA_CLIENT_CLI_BACKUP_ARCHIVE_COMMAND_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/backup/archive.h"
#include "client/backup/cluster.h"
#include "client/backup/thread_runtime.h"
#include "client/cli/command.h"
#include "client/cli/terminal_lines.h"
#include "common/env/posix_file_system.h"

namespace flotilla::cli {

// `files` must outlive it. An empty `key_file`: there is no key.
absl::StatusOr<std::unique_ptr<backup::Archive>> OpenArchive(const CommandContext& context,
                                                             env::FileSystem* files,
                                                             std::string location,
                                                             const std::string& key_file);
// InvalidArgument: it looks like a URL of another kind.
absl::Status CheckLocation(const std::string& location);

// With --api-version 1 only the plain keys are meant.
backup::Scope ScopeOf(const CommandContext& context);
// Prints to standard error, but not the same text twice in a row.
backup::Notice NoticesOn(const Console& console);
backup::ThreadRuntime RuntimeOf(const CommandContext& context, size_t threads);
// Reaches PD. `session` and `runtime` must outlive the result.
absl::StatusOr<backup::Cluster> Connect(client::Session& session, backup::Runtime& runtime,
                                        client::ApiVersion api_version);
absl::StatusOr<backup::Cluster> Connect(CommandContext& context, backup::Runtime& runtime);

// FailedPrecondition: the cluster is encrypted, so a backup without a key must be asked for.
absl::Status CheckNeedsNoKey(CommandContext& context);

// Runs `task`, with progress, until it ends or the user interrupts it.
template <typename T>
T WithProgressBar(CommandContext& context, backup::ThreadRuntime& runtime,
                  const backup::Archive& archive, const char* what, uint64_t total,
                  const uint64_t& rows, client::Task<T> task) {
  const SignalRestorer restorer;
  context.processes.CatchInterrupts();
  ProgressBar bar(context.console, context.clock, what, total);
  T result = runtime.Run(std::move(task), [&] {
    bar.Update(rows, rows);
    if (!context.processes.Pause({})) return absl::OkStatus();
    archive.location().Interrupt();
    return absl::CancelledError("interrupted");
  });
  if (result.ok()) bar.Finish(rows);
  return result;
}

// A command on the backups of the location that its first argument names.
class ArchiveCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final;

 protected:
  // The id of a backup, or --cluster.
  void DeclareId(CLI::App& app);
  // The backup that they name.
  absl::StatusOr<backup::Manifest> ReadChosen(const backup::Archive& archive) const;
  void DeclareKey(CLI::App& app,
                  const std::string& help = "File with the key of an encrypted backup");
  // For a command that writes: --key-file, or --unencrypted.
  void DeclareEncryption(CLI::App& app, const std::string& help);
  bool lacks_key_choice() const { return key_file_.empty() && !allows_unencrypted_; }
  static void DeclareConcurrency(CLI::App& app, size_t& concurrency);

  // For a command that makes the argument optional.
  virtual absl::StatusOr<Result> WithoutLocation(CommandContext&) {
    return Misuse("location is required");
  }

  std::string location_;
  std::string key_file_;
  bool allows_unencrypted_ = false;
  std::string id_;
  std::optional<uint64_t> cluster_id_;

 private:
  virtual void DeclareMore(CLI::App& app) = 0;
  virtual absl::StatusOr<Result> Use(CommandContext& context, const backup::Archive& archive) = 0;

  absl::StatusOr<Result> Execute(CommandContext& context) final;

  env::PosixFileSystem files_;
};

// `flotilla backup log` and `flotilla backup schedule`.
void DeclareBackupJobCommands(CommandTree& tree, CLI::App& backup);
void DeclareRestoreCommand(CommandTree& tree);
void DeclareMirrorCommands(CommandTree& tree);

// Names the parts of a cluster (common/backup/inventory.h) that the command does not carry over.
void AddNotCarried(const std::vector<std::string>& parts, Result& result);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_BACKUP_ARCHIVE_COMMAND_H_
