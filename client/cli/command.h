// A command of the command line: declares its arguments, then runs.
#ifndef FLOTILLA_CLIENT_CLI_COMMAND_H_
#define FLOTILLA_CLIENT_CLI_COMMAND_H_

#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/console.h"
#include "client/cli/local/process_control.h"
#include "client/sdk/admin.h"
#include "client/sdk/data_set.h"
#include "client/sdk/server_probe.h"
#include "client/sdk/session.h"
#include "common/env/clock.h"
#include "flotilla/client/raw_client.h"

namespace CLI {
class App;
}

namespace flotilla::client {
struct RangeSource;
}

namespace flotilla::cli {

// The cluster connection of one command or one shell.
using client::Session;
using client::SessionFactory;

// What a command may use while it runs.
struct CommandContext {
  Console& console;
  Session& session;
  const env::Clock& clock;
  // As the global options say.
  const client::ClientOptions& client_options;
  const SessionFactory& open_session;
  ProcessControl& processes;
  // Runs another command line in the same session; for the shell.
  std::function<ExitCode(const std::vector<std::string>&)> run;
  // --transactional. global_options.cc lists the global options that each command honours.
  bool transactional = false;
  // --keyspace was given.
  bool names_keyspace = false;
  std::function<std::optional<std::string>(const std::string&)> get_variable = nullptr;

  absl::StatusOr<client::RegionAdmin*> regions() const {
    return transactional ? session.txn_regions() : session.regions();
  }
  absl::StatusOr<client::RangeSource> range_source() const;
};

class Command {
 public:
  virtual ~Command() = default;
  // Adds its arguments to `app`; they are bound to members.
  virtual void Declare(CLI::App&) {}
  // Prints what it finds, as it goes.
  virtual ExitCode Run(CommandContext& context) = 0;
};

// What a command found or did: an object for programs (--json) and the same for people.
struct Result {
  Json json;  // Null: nothing is printed with --json.
  std::string text;
  ExitCode code = ExitCode::kOk;
  // A line on standard error, besides; empty: none.
  std::string complaint = {};
};

ExitCode Print(const Console& console, const Result& result);

// The command line is wrong, as `what` says.
Result Misuse(std::string what);

// Adds to `result` that --limit has cut its list.
void NoteLimit(Result& result, uint64_t limit);

struct Change {
  std::string name;
  std::string before;
  std::string after;
};

// `json` with the list "changes", and a line for each: "SUBJECT: NAME was BEFORE, is AFTER". What
// stays as it was is left out.
Result DescribeChanges(Json json, const std::string& subject, const std::vector<Change>& changes);

// A command that prints a result, or why there is none, at its end.
class ResultCommand : public Command {
 public:
  ExitCode Run(CommandContext& context) final;

 private:
  virtual absl::StatusOr<Result> Execute(CommandContext& context) = 0;
};

// All commands by the part of the command line that names them.
class CommandTree {
 public:
  // `root` must outlive the tree.
  explicit CommandTree(CLI::App& root) : root_(root) {}

  CLI::App& root() { return root_; }
  // A group of commands, such as "kv".
  CLI::App& AddGroup(CLI::App& parent, const std::string& name, const std::string& description);
  CLI::App& Add(CLI::App& parent, const std::string& name, const std::string& description,
                std::unique_ptr<Command> command);
  template <typename C, typename... Args>
  CLI::App& Add(CLI::App& parent, const std::string& name, const std::string& description,
                Args&&... args) {
    return Add(parent, name, description, std::make_unique<C>(std::forward<Args>(args)...));
  }

  // Returns the command that the parsed command line names; null if it names only a group.
  Command* Chosen();

 private:
  CLI::App& root_;
  std::map<const CLI::App*, std::unique_ptr<Command>> commands_;
};

// How long a command waits for what PD does in the background: --wait SECONDS, --no-wait. And for
// what a new leader of PD does not do at once.
class Patience {
 public:
  // True: it is done. An error ends the wait, except Unavailable and DeadlineExceeded, which
  // indicate a PD leader change.
  using Look = std::function<absl::StatusOr<bool>()>;

  // `seconds`: when --wait is not given.
  explicit Patience(double seconds) : seconds_(seconds) {}

  void Declare(CLI::App& app);
  bool is_none() const { return no_wait_; }

  // Polls until it is done. DeadlineExceeded with the message `unfinished` on a timeout; Cancelled
  // if the user interrupts it. PD continues in both cases. If PD was unreachable at the end, that
  // is reported instead.
  absl::Status Await(const CommandContext& context, std::string_view unfinished,
                     const Look& look) const;

 private:
  double seconds_;
  bool no_wait_ = false;
};

// How an option or an argument that names a file is to be declared: ->type_name(kFileType).
inline constexpr char kFileType[] = "FILE";

// Shows `lines`, an example each, below the help of a command.
void AddExamples(CLI::App& app, const std::vector<std::string>& lines);

// Each adds the commands of one subject.
void DeclareKvCommands(CommandTree& tree);
void DeclareGroupCommands(CommandTree& tree, CLI::App& kv);
void DeclareLoadCommand(CommandTree& tree, CLI::App& kv);
void DeclareDumpCommands(CommandTree& tree, CLI::App& kv);
void DeclareShellCommand(CommandTree& tree, CLI::App& kv);
void DeclareTxnCommand(CommandTree& tree);
void DeclareQueryCommand(CommandTree& tree);
void DeclareSqlCommand(CommandTree& tree);
void DeclareDbCommands(CommandTree& tree);
void DeclareBackupCommands(CommandTree& tree);
void DeclareFeedCommands(CommandTree& tree);
void DeclareLockCommands(CommandTree& tree);
void DeclareRegionCommands(CommandTree& tree);
void DeclareRepairCommands(CommandTree& tree, CLI::App& region);
void DeclareSplitCommand(CommandTree& tree, CLI::App& region);
void DeclareRegionSteering(CommandTree& tree, CLI::App& region);
void DeclareStoreCommands(CommandTree& tree);
void DeclareOperatorCommands(CommandTree& tree);
void DeclareSchedulerCommands(CommandTree& tree);
void DeclarePlacementCommands(CommandTree& tree);
void DeclareConfigCommands(CommandTree& tree);
void DeclarePdCommands(CommandTree& tree);
// REQUIRES: the commands of stores and PD are declared.
void DeclareRestartCommands(CommandTree& tree);
void DeclarePdRecoverCommand(CommandTree& tree, CLI::App& pd);
void DeclareRingCommand(CommandTree& tree);
void DeclareRecoverCommand(CommandTree& tree);
void DeclareKeyspaceCommands(CommandTree& tree);
void DeclareUserCommands(CommandTree& tree);
void DeclareGrantCommands(CommandTree& tree);
void DeclareTokenCommands(CommandTree& tree);
void DeclareEncryptionCommands(CommandTree& tree);
void DeclareQuotaCommands(CommandTree& tree, CLI::App& keyspace);
void DeclareGcCommands(CommandTree& tree);
void DeclareStatusCommand(CommandTree& tree);
void DeclareDebugCommands(CommandTree& tree);
void DeclareAuditCommand(CommandTree& tree);
void DeclareLocalClusterCommands(CommandTree& tree);
void DeclareCertCommand(CommandTree& tree);
void DeclareWebCommand(CommandTree& tree);
void DeclareBenchCommand(CommandTree& tree);
void DeclareCompletionCommand(CommandTree& tree);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_COMMAND_H_
