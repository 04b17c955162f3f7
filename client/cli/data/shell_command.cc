// `flotilla kv shell`: one command line after another in one session.
#include <CLI/App.hpp>
#include <iostream>
#include <string>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/completion.h"
#include "client/cli/terminal_lines.h"
#include "client/toolkit/text_lines.h"

namespace flotilla::cli {
namespace {

constexpr char kPrompt[] = "flotilla> ";
constexpr char kHelp[] =
    "get KEY, put KEY VALUE, delete KEY..., scan, cas, ttl, load, dump, checksum as after\n"
    "`flotilla kv`; status, region, store, keyspace, bench as after `flotilla`; exit.\n"
    "Words may be quoted with ' or \". `COMMAND --help` explains a command.\n";

class ShellCommand final : public Command {
 public:
  // `root`: of all commands.
  explicit ShellCommand(const CLI::App* root) : root_(root) {}

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    const ShellCompletion completion(CollectCommandWords(*root_));
    if (console.in_is_terminal) {
      console.out << "exit or Ctrl-D quits, help lists the commands\n";
      TerminalLines lines(kPrompt, [&completion](std::string_view before, std::string_view word) {
        return completion.Complete(before, word);
      });
      RunLines(context, completion, lines);
      // A script that failed anywhere failed; a person has seen the messages.
      return ExitCode::kOk;
    }
    // Takes no more than its lines: `put KEY -` reads the value behind its own.
    toolkit::TextLines lines(&console.in, {.chunk_bytes = 1});
    const ExitCode worst = RunLines(context, completion, lines);
    return lines.status().ok() ? worst : console.Fail(lines.status());
  }

 private:
  // Returns the code of the first line that failed.
  template <typename Lines>
  static ExitCode RunLines(CommandContext& context, const ShellCompletion& completion,
                           Lines& lines) {
    const Console& console = context.console;
    ExitCode last = ExitCode::kOk;
    ExitCode worst = ExitCode::kOk;
    for (std::string line; lines.Next(line);) {
      absl::StatusOr<std::vector<std::string>> words = toolkit::SplitWords(line);
      if (!words.ok()) {
        last = console.Fail(words.status());
      } else if (words->empty() || words->front().starts_with('#')) {
        continue;
      } else if (words->front() == "exit" || words->front() == "quit") {
        break;
      } else if (words->front() == "help") {
        console.out << kHelp;
        continue;
      } else if (*words == std::vector<std::string>{"shell"} ||
                 *words == std::vector<std::string>{"kv", "shell"}) {
        console.err << "flotilla: this is a shell already\n";
        last = ExitCode::kUsage;
      } else {
        if (completion.IsKvCommand(words->front())) words->insert(words->begin(), "kv");
        const SignalRestorer restorer;
        last = context.run(*words);
      }
      if (worst == ExitCode::kOk) worst = last;
    }
    return worst;
  }

  const CLI::App* const root_;
};

}  // namespace

void DeclareShellCommand(CommandTree& tree, CLI::App& kv) {
  tree.Add<ShellCommand>(kv, "shell", "Read commands from the terminal or from standard input",
                         &tree.root());
}

}  // namespace flotilla::cli
