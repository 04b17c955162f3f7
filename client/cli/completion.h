// Completion of command lines, from the words of the command tree.
#ifndef FLOTILLA_CLIENT_CLI_COMPLETION_H_
#define FLOTILLA_CLIENT_CLI_COMPLETION_H_

#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
}

namespace flotilla::cli {

// An option, or an argument without a name.
struct ArgumentWords {
  std::string name;  // "--format"; empty for an argument.
  bool takes_value = true;
  bool is_file = false;
  // The values that are allowed; empty: any.
  std::vector<std::string> choices = {};
};

// What may follow one part of the command line.
struct CommandWords {
  std::string path;  // "kv get"; empty at the root.
  std::vector<std::string> commands;
  std::vector<ArgumentWords> options;
  std::vector<ArgumentWords> arguments;
};

// The root's come first, then those of each command below it.
std::vector<CommandWords> CollectCommandWords(const CLI::App& root);

// What Tab offers in `flotilla kv shell`: the shell's commands, their options and such values as
// are known; names of files only where a file is meant.
//
// Immutable.
class ShellCompletion {
 public:
  // All that may stand at a place; nothing when any word may.
  struct Candidates {
    std::vector<std::string> words;
    bool files = false;

    bool operator==(const Candidates&) const = default;
  };

  // `tree`: of the whole program. In the shell the commands below "kv" stand without it.
  explicit ShellCompletion(std::vector<CommandWords> tree);

  // For the word that begins with `word`, behind the text `before`.
  Candidates Complete(std::string_view before, std::string_view word) const;

  // The commands that may begin a line.
  const std::vector<std::string>& commands() const { return commands_; }
  bool IsKvCommand(std::string_view word) const;

 private:
  struct Place;

  const CommandWords* Find(std::string_view path) const;
  const ArgumentWords* FindOption(const CommandWords& command, std::string_view name) const;
  Place PlaceAfter(const std::vector<std::string>& words) const;

  const std::vector<CommandWords> tree_;
  std::vector<std::string> commands_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_COMPLETION_H_
