#include "client/cli/cli.h"

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>
#include <iterator>
#include <memory>
#include <sstream>

#include "absl/strings/str_split.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "common/base/bytes.h"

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
// two, and ++ for the end of a command.
//
// A guarded argument ends in a NUL, which no argument of a process can hold, so that it looks like
// neither; the NUL is gone when the argument's option gets it.
std::string GuardArgument(std::string argument) {
  if (argument.ends_with(']') || argument == "++") argument += '\0';
  return argument;
}

// Of an argument, or of a message that quotes some.
std::string RemoveGuards(std::string text) {
  std::erase(text, '\0');
  return text;
}

// The options of `app` and of all commands below it take guarded arguments.
void TakeGuardedArguments(CLI::App& app) {
  for (CLI::Option* const option : app.get_options()) {
    if (option->get_items_expected_max() > 0) option->transform(RemoveGuards);
  }
  for (CLI::App* const command : app.get_subcommands(nullptr)) TakeGuardedArguments(*command);
}

// The options of the whole program.
struct GlobalOptions {
  std::string pd;
  std::string ca;
  std::string cert;
  std::string key;
  std::string keyspace = "DEFAULT";
  int api_version = 2;
  bool transactional = false;
  bool unary = false;
  double timeout_seconds = 20;
  bool json = false;
  bool hex = false;
  bool literal = false;
  bool progress = false;

  void Declare(CLI::App& app) {
    app.add_option("--pd", pd,
                   "Addresses of PD members, host:port[,host:port]; default: FLOTILLA_PD, else "
                   "127.0.0.1:2379");
    app.add_option(
        "--tls-ca", ca,
        "For TLS: PEM file of the authority of the servers' certificates; default: FLOTILLA_CA");
    app.add_option("--tls-cert", cert,
                   "For TLS: PEM file of your certificate; default: FLOTILLA_CERT");
    app.add_option("--tls-key", key,
                   "For TLS: PEM file of your certificate's private key; default: FLOTILLA_KEY");
    app.add_option("--keyspace", keyspace, "Keyspace")->capture_default_str();
    app.add_option("--api-version", api_version,
                   "API version of the cluster: 1 for plain keys, 2 for keyspaces")
        ->check(CLI::IsMember({1, 2}))
        ->capture_default_str();
    app.add_flag("--transactional", transactional,
                 "Keys are transactional, not raw: those of region commands and placement rules, "
                 "and with --api-version 1 those of a new cluster");
    app.add_flag("--unary", unary, "Send one RPC per request instead of using batch streams");
    TakeTime(app.add_option("--timeout", timeout_seconds,
                            "Timeout of an operation; for scan, checksum and dump, of each region"),
             0.001)
        ->capture_default_str();
    app.add_flag("--json", json, "Print JSON instead of text");
    auto* digits = app.add_flag("--hex", hex, "Read and print keys and values in hexadecimal");
    app.add_flag("--literal", literal, "Read and print keys and values literally, without escapes")
        ->excludes(digits);
    app.add_flag("--progress", progress, "Show progress even if standard error is not a terminal");
  }

  client::ClientOptions ToClientOptions(const CliEnvironment& environment) const {
    const auto given = [&environment](const std::string& flag, const char* variable) {
      return flag.empty() ? environment.get_variable(variable).value_or("") : flag;
    };
    client::ClientOptions options;
    options.tls = {given(ca, "FLOTILLA_CA"), given(cert, "FLOTILLA_CERT"),
                   given(key, "FLOTILLA_KEY")};
    const std::string addresses = given(pd, "FLOTILLA_PD");
    if (!addresses.empty()) {
      options.pd_addresses = absl::StrSplit(addresses, ',', absl::SkipEmpty());
    }
    options.keyspace = keyspace;
    options.api_version = api_version == 1 ? client::ApiVersion::kV1 : client::ApiVersion::kV2;
    options.transport = unary ? client::Transport::kUnary : client::Transport::kBatch;
    options.timeout = ToMillis(timeout_seconds);
    options.connect_timeout = std::min(options.timeout, options.connect_timeout);
    return options;
  }
};

void DeclareAll(CommandTree& tree) {
  DeclareLocalClusterCommands(tree);
  DeclareCertCommand(tree);
  DeclareStatusCommands(tree);
  DeclareWebCommand(tree);
  DeclareKvCommands(tree);
  DeclareTxnCommand(tree);
  DeclareLockCommands(tree);
  DeclareRegionCommands(tree);
  DeclareStoreCommands(tree);
  DeclareOperatorCommands(tree);
  DeclareSchedulerCommands(tree);
  DeclarePlacementCommands(tree);
  DeclareConfigCommands(tree);
  DeclarePdCommands(tree);
  DeclareKeyspaceCommands(tree);
  DeclareGcCommands(tree);
  DeclareRingCommand(tree);
  DeclareRecoverCommand(tree);
  DeclareBenchCommand(tree);
  DeclareCompletionCommand(tree);
}

// `session` is opened by the first line that names a command and kept for the next ones; the shell
// runs many with the same options.
ExitCode RunCheckedLine(const std::vector<std::string>& arguments,
                        const CliEnvironment& environment, const GlobalOptions& defaults,
                        std::unique_ptr<Session>& session);

// The help of every command, each under its name.
void PrintAllHelp(const CLI::App& app, const std::string& path, std::ostream& out) {
  out << app.help(path) << '\n';
  const std::string below = path.empty() ? app.get_name() : path + " " + app.get_name();
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    PrintAllHelp(*command, below, out);
  }
}

// The exit code for a parse error or a request for help.
ExitCode OnParseError(const CLI::App& app, const CLI::ParseError& error, const Console& console) {
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::RequiredError)) {
    // CLI11's message about a missing command does not help if the command is misspelt.
    const std::vector<std::string> unknown = app.remaining(/*recurse=*/true);
    if (!unknown.empty()) {
      console.err << "flotilla: there is no command '" << RemoveGuards(unknown.front())
                  << "'; see flotilla --help\n";
      return ExitCode::kUsage;
    }
  }
  std::ostringstream message;
  const bool is_help = app.exit(error, console.out, message) == 0;
  console.err << RemoveGuards(message.str());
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
  CommandTree tree(app);
  DeclareAll(tree);
  TakeGuardedArguments(app);

  Console console = environment.console;
  // CLI11 takes the arguments from the last to the first.
  std::vector<std::string> reversed;
  std::transform(arguments.rbegin(), arguments.rend(), std::back_inserter(reversed), GuardArgument);
  try {
    app.parse(reversed);
  } catch (const CLI::CallForAllHelp&) {
    PrintAllHelp(app, "", console.out);
    return ExitCode::kOk;
  } catch (const CLI::ParseError& error) {
    return OnParseError(app, error, console);
  }
  console.json = global.json;
  if (global.hex) console.form = ByteForm::kHex;
  if (global.literal) console.form = ByteForm::kLiteral;
  console.force_progress = global.progress;
  // no-color.org
  console.has_colour =
      console.out_is_terminal && environment.get_variable("NO_COLOR").value_or("").empty();
  Command* command = tree.Chosen();
  if (command == nullptr) {
    console.err << app.help();
    return ExitCode::kUsage;
  }
  const client::ClientOptions client_options = global.ToClientOptions(environment);
  if (session == nullptr) session = environment.open_session(client_options);
  CommandContext context{console,
                         *session,
                         environment.clock,
                         client_options,
                         environment.open_session,
                         environment.processes,
                         [&](const std::vector<std::string>& line) {
                           return RunCheckedLine(line, environment, global, session);
                         },
                         global.transactional};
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
