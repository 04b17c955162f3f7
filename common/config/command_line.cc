#include "common/config/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <map>

namespace flotilla::config {
namespace {

constexpr std::array<std::string_view, 7> kReserved = {
    "config", "check-config", "print-config", "version", "help", "help-all", "h"};

// Declares the options. `given` keeps the texts, at stable addresses.
void Declare(CLI::App& app, const std::vector<Option>& options,
             std::map<std::string, std::string>& given) {
  for (const Option& option : options) {
    CLI::Option* flag = app.add_option("--" + option.name, given[option.name]);
    flag->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
    // --verbose means --verbose=true.
    if (option.kind == Kind::kBool) flag->expected(0, 1);
  }
}

// CLI11 takes the next argument for the value of an empty --name=, and an empty value of a switch
// for none. It is given a NUL in place of an empty value, which no argument of a process can hold.
std::vector<std::string> GuardedInReverse(int argc, const char* const* argv) {
  std::vector<std::string> arguments;
  for (int i = argc - 1; i > 0; --i) {
    std::string& text = arguments.emplace_back(argv[i]);
    if (text.empty() || (text.starts_with("--") && text.ends_with('='))) text += '\0';
  }
  return arguments;
}

std::string Unguarded(std::string text) {
  std::erase(text, '\0');
  return text;
}

}  // namespace

bool IsReservedFlag(std::string_view name) {
  return std::find(kReserved.begin(), kReserved.end(), name) != kReserved.end();
}

absl::StatusOr<CommandLine> ReadCommandLine(const std::vector<Option>& options, int argc,
                                            const char* const* argv) {
  CLI::App app;
  app.set_help_flag();
  CommandLine line;
  bool help = false, help_all = false, version = false, check = false, print = false;
  app.add_flag("-h,--help", help);
  app.add_flag("--help-all", help_all);
  app.add_flag("--version", version);
  app.add_flag("--check-config", check);
  app.add_flag("--print-config", print);
  app.add_option("--config", line.config_file);
  std::map<std::string, std::string> given;
  Declare(app, options, given);
  try {
    app.parse(GuardedInReverse(argc, argv));
  } catch (const CLI::ParseError& error) {
    return absl::InvalidArgumentError(error.what());
  }
  line.config_file = Unguarded(line.config_file);
  if (app.count("--config") > 0 && line.config_file.empty()) {
    return absl::InvalidArgumentError("--config: the name of a file is missing");
  }
  for (const Option& option : options) {
    const CLI::Option* flag = app.get_option("--" + option.name);
    if (flag->count() == 0) continue;
    const bool bare = option.kind == Kind::kBool && given[option.name].empty();
    line.flags.emplace_back(option.name, bare ? "true" : Unguarded(given[option.name]));
    if (option.kind == Kind::kStringList && flag->count() > 1) {
      line.warnings.push_back("--" + option.name +
                              " is repeated, and only the last one counts: separate the items of "
                              "a list with commas");
    }
  }
  if (print) line.action = Action::kPrintConfig;
  if (check) line.action = Action::kCheckConfig;
  if (version) line.action = Action::kVersion;
  if (help) line.action = Action::kHelp;
  if (help_all) line.action = Action::kHelpAll;
  return line;
}

bool AsksForVersion(const OptionSet& options, int argc, const char* const* argv) {
  const absl::StatusOr<CommandLine> line = ReadCommandLine(options.options(), argc, argv);
  return line.ok() && line->action == Action::kVersion;
}

}  // namespace flotilla::config
