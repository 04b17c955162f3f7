#include "client/cli/cli.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>
#include <iterator>
#include <memory>
#include <sstream>

#include "absl/strings/numbers.h"
#include "client/cli/command.h"
#include "client/cli/global_options.h"
#include "client/cli/help.h"
#include "client/cli/option_values.h"
#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/env/adjusted_clock.h"
#include "common/pdclient/waiter.h"

namespace flotilla::cli {
namespace {

constexpr char kVersion[] = "flotilla " FLOTILLA_VERSION;
constexpr char kFooter[] =
    "Keys and values on the command line are text in which \\\\ \\n \\r \\t \\0 and \\xHH stand "
    "for\n"
    "bytes. JSON is taken literally; with --literal, all text is. With --hex they are\n"
    "hexadecimal digits. Arguments after -- are not options, even with a leading dash.\n"
    "\n"
    "Exit codes: 0 success, 1 failed, 2 wrong usage, 3 not found, 4 cluster not reached in time,\n"
    "5 undetermined (a write may or may not have taken effect), 6 not swapped or key exists,\n"
    "7 unhealthy, 8 mismatch, 9 conflict (a transaction had no effect and may be retried).";

// Keeps CLI11 from reading more into an argument than the user wrote: it takes [a,b] for a list of
// two, ++ for the end of a command, and the next argument for the value of an empty --name=.
//
// A guarded argument ends in a NUL, which no argument of a process can hold, so that it looks like
// none of them; the NUL is gone when the argument's option gets it.
std::string GuardArgument(std::string argument) {
  const bool is_empty_option = argument.starts_with("--") && argument.ends_with('=');
  if (argument.ends_with(']') || argument == "++" || is_empty_option) argument += '\0';
  return argument;
}

// Removes the guard bytes from an argument, or from a message that quotes arguments.
std::string RemoveGuards(std::string text) {
  std::erase(text, '\0');
  return text;
}

// An unset shell variable yields an empty value, which must not select a default. These take keys,
// values or arguments of another program, which are checked where they are used. An empty
// --groups-claim removes the claim.
constexpr std::string_view kMayBeEmpty[] = {"key",       "keys",         "value",
                                            "surplus",   "--put",        "--expect",
                                            "--pd-flag", "--store-flag", "--groups-claim"};

// CLI11 reads -1 as the greatest unsigned number, also a number that is too large, and 010 as 8.
template <typename Number>
std::string ReadDecimal(std::string& text) {
  Number number = 0;
  if (!absl::SimpleAtoi(text, &number)) {
    if (text.empty()) return "the value is empty";
    return fmt::format("'{}' is not a whole number{}", text,
                       std::is_signed_v<Number> ? " of 64 bits" : " from 0 to 2^64-1");
  }
  text = std::to_string(number);
  return "";
}

// Adds what holds for the values of all options of `app` and of the commands below it. A transform
// runs before the earlier ones, a check after them.
void AddCommonRules(CLI::App& app) {
  for (CLI::Option* const option : app.get_options()) {
    if (option->get_items_expected_max() == 0) continue;
    const std::string type = option->get_type_name();
    if (type.starts_with("UINT")) option->transform(CLI::Validator(ReadDecimal<uint64_t>, ""));
    if (type.starts_with("INT")) option->transform(CLI::Validator(ReadDecimal<int64_t>, ""));
    option->transform(RemoveGuards);
    if (std::ranges::count(kMayBeEmpty, option->get_name()) == 0) option->check(NotEmpty());
  }
  for (CLI::App* const command : app.get_subcommands(nullptr)) AddCommonRules(*command);
}

void DeclareAll(CommandTree& tree) {
  DeclareLocalClusterCommands(tree);
  DeclareCertCommand(tree);
  DeclareStatusCommand(tree);
  DeclareDebugCommands(tree);
  DeclareAuditCommand(tree);
  DeclareWebCommand(tree);
  DeclareKvCommands(tree);
  DeclareTxnCommand(tree);
  DeclareQueryCommand(tree);
  DeclareSqlCommand(tree);
  DeclareDbCommands(tree);
  DeclareBackupCommands(tree);
  DeclareFeedCommands(tree);
  DeclareLockCommands(tree);
  DeclareRegionCommands(tree);
  DeclareStoreCommands(tree);
  DeclareOperatorCommands(tree);
  DeclareSchedulerCommands(tree);
  DeclarePlacementCommands(tree);
  DeclareConfigCommands(tree);
  DeclarePdCommands(tree);
  DeclareRestartCommands(tree);
  DeclareKeyspaceCommands(tree);
  DeclareUserCommands(tree);
  DeclareGrantCommands(tree);
  DeclareTokenCommands(tree);
  DeclareEncryptionCommands(tree);
  DeclareGcCommands(tree);
  DeclareRingCommand(tree);
  DeclareRecoverCommand(tree);
  DeclareBenchCommand(tree);
  DeclareCompletionCommand(tree);
  DeclareHelpCommand(tree);
}

// Returns a new timestamp.
absl::StatusOr<uint64_t> SetToClusterTime(Session& session, env::AdjustedClock& clock) {
  ASSIGN_OR_RETURN(client::Admin* const admin, session.admin());
  pdclient::Waiter<uint64_t> timestamp;
  admin->pd().GetTimestamps(1, timestamp.callback());
  ASSIGN_OR_RETURN(const uint64_t now, timestamp.Wait());
  clock.Set(client::UnixTimeOf(now).count(), clock.Now());
  return now;
}

// `session` is opened by the first line that names a command and kept for the next ones; the shell
// runs many with the same options.
ExitCode RunCheckedLine(const std::vector<std::string>& arguments,
                        const CliEnvironment& environment, const GlobalOptions& defaults,
                        std::unique_ptr<Session>& session);

// The exit code for a parse error or a request for help.
ExitCode OnParseError(const CLI::App& app, const CLI::ParseError& error, const Console& console) {
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::RequiredError)) {
    // CLI11's message about a missing command does not help if the command is misspelt.
    const std::vector<std::string> unknown = app.remaining(/*recurse=*/true);
    if (!unknown.empty()) {
      const CLI::App* parent = &app;
      while (!parent->get_subcommands().empty()) parent = parent->get_subcommands().front();
      return Print(console, Misuse(NoSuchCommand(*parent, RemoveGuards(unknown.front()))));
    }
  }
  std::ostringstream message;
  const bool is_help = app.exit(error, console.out, message) == 0;
  console.err << Abridged(RemoveGuards(message.str()));
  return is_help ? ExitCode::kOk : ExitCode::kUsage;
}

ExitCode RunLine(const std::vector<std::string>& arguments, const CliEnvironment& environment,
                 const GlobalOptions& defaults, std::unique_ptr<Session>& session) {
  CLI::App app("Flotilla: a sharded, replicated key-value cluster", "flotilla");
  GlobalOptions global = defaults;
  global.Declare(app);
  app.set_version_flag("--version", kVersion, "Print the version");
  app.set_help_all_flag("--help-all", "Print the help of all commands");
  app.footer(kFooter);
  app.require_subcommand(1);
  UseOwnHelp(app);
  CommandTree tree(app);
  DeclareAll(tree);
  AddCommonRules(app);

  Console console = environment.console;
  // CLI11 takes the arguments from the last to the first.
  std::vector<std::string> reversed;
  std::transform(arguments.rbegin(), arguments.rend(), std::back_inserter(reversed), GuardArgument);
  try {
    app.parse(reversed);
  } catch (const CLI::CallForAllHelp&) {
    console.out << AllHelp(app);
    return ExitCode::kOk;
  } catch (const CLI::ParseError& error) {
    return OnParseError(app, error, console);
  }
  console.json = global.json;
  // A line of a shell overrides the shell's own option.
  if (app.count("--hex") > 0) global.literal = false;
  if (global.hex) console.form = toolkit::ByteForm::kHex;
  if (global.literal) console.form = toolkit::ByteForm::kLiteral;
  console.force_progress = global.progress;
  // no-color.org
  console.has_colour =
      console.out_is_terminal && environment.get_variable("NO_COLOR").value_or("").empty();
  Command* command = tree.Chosen();
  if (command == nullptr) {
    console.err << app.help();
    return ExitCode::kUsage;
  }
  if (const absl::Status status = global.Check(app, environment); !status.ok()) {
    return Print(console, Misuse(std::string(FromAbsl(status.message()))));
  }
  client::ClientOptions client_options = global.ToClientOptions(environment);
  // These two work on the cluster in their directory, whatever else runs on this machine.
  const bool has_own_cluster = app.got_subcommand("up") || app.got_subcommand("down");
  if (environment.add_credentials && !has_own_cluster) environment.add_credentials(client_options);
  // A line of a shell that names another keyspace or cluster cannot use the shell's session.
  std::unique_ptr<Session> own_session;
  std::unique_ptr<Session>& used =
      session != nullptr && HasSessionOptions(app) ? own_session : session;
  if (used == nullptr) used = environment.open_session(client_options);
  env::AdjustedClock clock(&environment.clock);
  const absl::Status dated = CountAgesFrom(app, [&] { return SetToClusterTime(*used, clock); });
  if (!dated.ok()) return console.Explain(dated);
  CommandContext context{console,
                         *used,
                         clock,
                         client_options,
                         environment.open_session,
                         environment.processes,
                         [&](const std::vector<std::string>& line) {
                           return RunCheckedLine(line, environment, global, used);
                         },
                         global.transactional,
                         app.count("--keyspace") > 0,
                         environment.get_variable};
  return command->Run(context);
}

// If the output could not be written, the command fails whatever its result.
ExitCode RunCheckedLine(const std::vector<std::string>& arguments,
                        const CliEnvironment& environment, const GlobalOptions& defaults,
                        std::unique_ptr<Session>& session) {
  const ExitCode code = RunLine(arguments, environment, defaults, session);
  const absl::Status written = environment.console.CheckOutput();
  if (written.ok()) return code;
  environment.console.err << "flotilla: " << FromAbsl(written.message()) << '\n';
  // The next line of a shell is judged by itself.
  environment.console.out.clear();
  return code == ExitCode::kOk ? ExitCode::kFailed : code;
}

}  // namespace

ExitCode RunCli(const std::vector<std::string>& arguments, const CliEnvironment& environment) {
  std::unique_ptr<Session> session;
  return RunCheckedLine(arguments, environment, GlobalOptions(), session);
}

}  // namespace flotilla::cli
