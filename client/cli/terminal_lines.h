// Lines that a person types: editing, completion, and a history that outlives the process. On the
// main thread.
#ifndef FLOTILLA_CLIENT_CLI_TERMINAL_LINES_H_
#define FLOTILLA_CLIENT_CLI_TERMINAL_LINES_H_

#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "client/cli/completion.h"

namespace flotilla::cli {

// One may be created while another exists, as `txn` does within `kv shell`.
class TerminalLines {
 public:
  // As ShellCompletion::Complete.
  using Completer =
      std::function<ShellCompletion::Candidates(std::string_view before, std::string_view word)>;

  TerminalLines(std::string prompt, Completer completer);
  ~TerminalLines();
  TerminalLines(const TerminalLines&) = delete;
  TerminalLines& operator=(const TerminalLines&) = delete;

  void set_prompt(std::string_view prompt) { prompt_ = prompt; }
  // False at the end of the input.
  bool Next(std::string& line);

 private:
  std::string prompt_;
  const Completer completer_;
  const Completer* const outer_;  // Null: this is the only one.
  std::string history_file_;
  // Readline returns a paste as one text. Its further lines go to whichever object reads next.
  std::deque<std::string> pasted_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_TERMINAL_LINES_H_
