#include "client/cli/completion.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/cli/command.h"
#include "client/toolkit/text_lines.h"
#include "common/base/check.h"

namespace flotilla::cli {
namespace {

// Parses "TEXT:{tsv,jsonl}", which is how CLI11 describes an option with a fixed set of values.
std::vector<std::string> ChoicesIn(const std::string& type) {
  const size_t open = type.find('{');
  const size_t close = type.find('}', open);
  if (open == type.npos || close == type.npos) return {};
  return absl::StrSplit(type.substr(open + 1, close - open - 1), ',', absl::SkipEmpty());
}

void Collect(const CLI::App& app, const std::string& path, std::vector<CommandWords>& out) {
  CommandWords one;
  one.path = path;
  for (const CLI::Option* option : app.get_options()) {
    // Hidden.
    if (option->get_group().empty()) continue;
    ArgumentWords words;
    words.takes_value = option->get_items_expected_max() > 0;
    const std::string type = option->get_type_name();
    words.is_file = type == kFileType;
    words.choices = ChoicesIn(type);
    if (option->get_positional()) one.arguments.push_back(words);
    for (const std::string& name : option->get_lnames()) {
      words.name = "--" + name;
      one.options.push_back(words);
    }
  }
  const auto children = app.get_subcommands([](const CLI::App*) { return true; });
  for (const CLI::App* child : children) one.commands.push_back(child->get_name());
  out.push_back(std::move(one));
  for (const CLI::App* child : children) {
    Collect(*child, path.empty() ? child->get_name() : path + " " + child->get_name(), out);
  }
}

// These commands belong to the whole program, and are out of place in a session with a cluster.
constexpr std::string_view kNotInTheShell[] = {"kv", "up", "down", "cert", "web", "completion"};

std::vector<std::string> NamesOf(const std::vector<ArgumentWords>& options) {
  std::vector<std::string> names;
  names.reserve(options.size());
  for (const ArgumentWords& option : options) names.push_back(option.name);
  return names;
}

ShellCompletion::Candidates ValuesOf(const ArgumentWords& argument) {
  return {argument.choices, argument.is_file};
}

// `flotilla completion`: a shell script that completes commands and options, written from the
// command tree itself.

std::string JoinWords(const std::vector<std::string>& words) { return absl::StrJoin(words, " "); }

// The words that may be the value of an argument, and whether names of files may be.
std::string BashValues(const ArgumentWords& argument) {
  return fmt::format("words=\"{}\" files={}", JoinWords(argument.choices),
                     argument.is_file ? 1 : 0);
}

// What may follow the command `one`: commands, options, and values of its first argument.
std::string BashWords(const CommandWords& one, const CommandWords& root) {
  const ArgumentWords first = one.arguments.empty() ? ArgumentWords() : one.arguments.front();
  return fmt::format("    \"{}\") words=\"{} {} {} {}\" files={} ;;\n", one.path,
                     JoinWords(one.commands), JoinWords(first.choices),
                     JoinWords(NamesOf(one.options)), JoinWords(NamesOf(root.options)),
                     first.is_file ? 1 : 0);
}

std::string BashScript(const std::vector<CommandWords>& completions) {
  std::string words;
  std::string values;
  std::string paths;
  for (const CommandWords& one : completions) {
    words += BashWords(one, completions.front());
    std::string path = one.path;
    std::replace(path.begin(), path.end(), ' ', '/');
    if (!path.empty()) paths += (paths.empty() ? "" : " ") + path;
    for (const ArgumentWords& option : one.options) {
      if (!option.takes_value) continue;
      // Options of the whole program may stand behind any command.
      values += fmt::format("    {}\":{}\") {} ;;\n", path.empty() ? "*" : "\"" + one.path + "\"",
                            option.name, BashValues(option));
    }
  }
  return fmt::format(
      "# Completion of flotilla for bash: source it, or put it into bash's completions directory.\n"
      "_flotilla() {{\n"
      "  local path=\"\" word words=\"\" files=0 i current=${{COMP_WORDS[COMP_CWORD]}}\n"
      "  local before=${{COMP_WORDS[COMP_CWORD-1]}}\n"
      "  # Bash takes the = of --name=value for a word.\n"
      "  [[ $current == = ]] && current=\"\"\n"
      "  [[ $before == = ]] && before=${{COMP_WORDS[COMP_CWORD-2]}}\n"
      "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
      "    word=${{COMP_WORDS[i]}}\n"
      "    case \" {0} \" in\n"
      "      *\" ${{path:+$path/}}$word \"*) path=\"${{path:+$path/}}$word\" ;;\n"
      "    esac\n"
      "  done\n"
      "  path=${{path//\\// }}\n"
      "  case $path in\n"
      "{1}"
      "  esac\n"
      "  case $path:$before in\n"
      "{2}"
      "  esac\n"
      "  COMPREPLY=($(compgen -W \"$words\" -- \"$current\"))\n"
      "  if [[ $files -eq 1 && $current != -* ]]; then\n"
      "    compopt -o filenames 2>/dev/null\n"
      "    COMPREPLY+=($(compgen -f -- \"$current\"))\n"
      "  fi\n"
      "}}\n"
      "complete -F _flotilla flotilla\n",
      paths, words, values);
}

std::string ZshScript(const std::vector<CommandWords>& completions) {
  return "#compdef flotilla\n"
         "# Completion of flotilla for zsh, by way of bash's.\n"
         "autoload -U +X bashcompinit && bashcompinit\n" +
         BashScript(completions);
}

std::string FishValues(const ArgumentWords& argument) {
  if (argument.is_file) return " -F";
  return argument.choices.empty() ? " -f" : fmt::format(" -f -a '{}'", JoinWords(argument.choices));
}

std::string FishScript(const std::vector<CommandWords>& completions) {
  std::string script =
      "# Completion of flotilla for fish: put it into ~/.config/fish/completions/flotilla.fish.\n"
      "function __flotilla_path\n"
      "  set -l path\n"
      "  for word in (commandline -opc)[2..-1]\n"
      "    string match -q -- '-*' $word; or set path $path $word\n"
      "  end\n"
      "  echo \"$path\"\n"
      "end\n"
      "function __flotilla_at\n"
      "  test (__flotilla_path) = \"$argv\"\n"
      "end\n"
      "complete -c flotilla -f\n";
  for (const CommandWords& one : completions) {
    const std::string condition = fmt::format("-n '__flotilla_at {}'", one.path);
    if (!one.commands.empty()) {
      script +=
          fmt::format("complete -c flotilla {} -a '{}'\n", condition, JoinWords(one.commands));
    }
    for (const ArgumentWords& argument : one.arguments) {
      script += fmt::format("complete -c flotilla {}{}\n", condition, FishValues(argument));
    }
    for (const ArgumentWords& option : one.options) {
      script += fmt::format("complete -c flotilla {} -l {}{}\n",
                            one.path.empty() ? std::string() : condition, option.name.substr(2),
                            option.takes_value ? " -r" + FishValues(option) : "");
    }
  }
  return script;
}

class CompletionCommand final : public ResultCommand {
 public:
  explicit CompletionCommand(CLI::App* root) : root_(root) {}

  void Declare(CLI::App& app) override {
    app.add_option("shell", shell_, "bash, zsh or fish")
        ->required()
        ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext&) override {
    const std::vector<CommandWords> completions = CollectCommandWords(*root_);
    const std::string script = shell_ == "bash"  ? BashScript(completions)
                               : shell_ == "zsh" ? ZshScript(completions)
                                                 : FishScript(completions);
    return Result{{{"shell", shell_}, {"script", script}}, script};
  }

  CLI::App* const root_;
  std::string shell_;
};

}  // namespace

std::vector<CommandWords> CollectCommandWords(const CLI::App& root) {
  std::vector<CommandWords> words;
  Collect(root, "", words);
  return words;
}

// Where a word stands.
struct ShellCompletion::Place {
  const CommandWords* command;
  // Not null: it is the value of this option.
  const ArgumentWords* option = nullptr;
  size_t arguments_before = 0;
};

ShellCompletion::ShellCompletion(std::vector<CommandWords> tree) : tree_(std::move(tree)) {
  CHECK(!tree_.empty());
  if (const CommandWords* kv = Find("kv")) commands_ = kv->commands;
  std::erase(commands_, "shell");
  for (const std::string& command : tree_.front().commands) {
    if (!absl::c_linear_search(kNotInTheShell, command)) commands_.push_back(command);
  }
  commands_.insert(commands_.end(), {"help", "exit"});
}

bool ShellCompletion::IsKvCommand(std::string_view word) const {
  const CommandWords* const kv = Find("kv");
  return kv != nullptr && absl::c_linear_search(kv->commands, word);
}

const CommandWords* ShellCompletion::Find(std::string_view path) const {
  for (const CommandWords& one : tree_) {
    if (one.path == path) return &one;
  }
  return nullptr;
}

const ArgumentWords* ShellCompletion::FindOption(const CommandWords& command,
                                                 std::string_view name) const {
  for (const CommandWords* place : {&command, &tree_.front()}) {
    for (const ArgumentWords& option : place->options) {
      if (option.name == name) return &option;
    }
  }
  return nullptr;
}

ShellCompletion::Place ShellCompletion::PlaceAfter(const std::vector<std::string>& words) const {
  Place place{&tree_.front()};
  for (const std::string& word : words) {
    if (place.option != nullptr) {
      place.option = nullptr;
    } else if (word.starts_with("--")) {
      const ArgumentWords* const option = FindOption(*place.command, word);
      if (option != nullptr && option->takes_value) place.option = option;
    } else if (place.arguments_before == 0 && place.command->path.empty() && IsKvCommand(word)) {
      place.command = Find("kv " + word);
    } else if (place.arguments_before == 0 &&
               absl::c_linear_search(place.command->commands, word)) {
      const std::string& path = place.command->path;
      place.command = Find(path.empty() ? word : absl::StrCat(path, " ", word));
    } else {
      ++place.arguments_before;
    }
  }
  return place;
}

ShellCompletion::Candidates ShellCompletion::Complete(std::string_view before,
                                                      std::string_view word) const {
  std::string text(before);
  // An option's value behind = is what it is behind a space.
  if (!text.empty() && text.back() == '=') text.back() = ' ';
  const auto words = toolkit::SplitWords(text);
  // No completion inside an open quote.
  if (!words.ok()) return {};
  const Place place = PlaceAfter(*words);
  const CommandWords& command = *place.command;
  if (place.option != nullptr) return ValuesOf(*place.option);
  const bool is_root = command.path.empty();
  if (word.starts_with("-")) {
    Candidates options{NamesOf(command.options)};
    if (!is_root) {
      for (std::string& name : NamesOf(tree_.front().options)) {
        if (!absl::c_linear_search(options.words, name)) options.words.push_back(std::move(name));
      }
    }
    return options;
  }
  if (is_root) return {place.arguments_before == 0 ? commands_ : std::vector<std::string>()};
  if (!command.commands.empty()) return {command.commands};
  if (place.arguments_before < command.arguments.size()) {
    return ValuesOf(command.arguments[place.arguments_before]);
  }
  if (command.arguments.empty()) return {NamesOf(command.options)};
  return {};
}

void DeclareCompletionCommand(CommandTree& tree) {
  tree.Add<CompletionCommand>(tree.root(), "completion", "Print a completion script for a shell",
                              &tree.root());
}

}  // namespace flotilla::cli
