#include "client/cli/terminal_lines.h"

#include <readline/history.h>
#include <readline/readline.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"

namespace flotilla::cli {
namespace {

constexpr int kHistoryLines = 1000;
constexpr char kWordBreaks[] = " \t\n=";

// Readline's hooks are plain, process-wide functions, so their state is global. Not null while a
// TerminalLines exists.
const TerminalLines::Completer* terminal_completion = nullptr;
// Points to the pasted lines of the outermost TerminalLines.
std::deque<std::string>* pasted_lines = nullptr;

// In the form that readline takes over and frees: what all matches begin with, then each of them.
char** ToReadline(const std::vector<std::string>& matches) {
  if (matches.empty()) return nullptr;
  std::string common = matches.front();
  for (const std::string& match : matches) {
    const auto [end, ignored] =
        std::mismatch(common.begin(), common.end(), match.begin(), match.end());
    common.erase(end, common.end());
  }
  // One match is all that they have in common.
  const size_t listed = matches.size() == 1 ? 0 : matches.size();
  auto** const list = static_cast<char**>(std::calloc(listed + 2, sizeof(char*)));
  list[0] = strdup(common.c_str());
  for (size_t i = 0; i < listed; ++i) list[i + 1] = strdup(matches[i].c_str());
  return list;
}

char** CompleteWord(const char* word, int start, int /*end*/) {
  // Readline would offer names of files otherwise.
  rl_attempted_completion_over = 1;
  ShellCompletion::Candidates candidates =
      (*terminal_completion)({rl_line_buffer, static_cast<size_t>(start)}, word);
  if (candidates.files) return rl_completion_matches(word, rl_filename_completion_function);
  std::erase_if(candidates.words,
                [word](const std::string& candidate) { return !candidate.starts_with(word); });
  return ToReadline(candidates.words);
}

}  // namespace

TerminalLines::TerminalLines(std::string prompt, Completer completer)
    : prompt_(std::move(prompt)),
      completer_(std::move(completer)),
      outer_(std::exchange(terminal_completion, &completer_)) {
  if (outer_ != nullptr) return;
  pasted_lines = &pasted_;
  rl_attempted_completion_function = CompleteWord;
  rl_completer_word_break_characters = kWordBreaks;
  using_history();
  stifle_history(kHistoryLines);
  if (const char* home = std::getenv("HOME")) {
    history_file_ = std::string(home) + "/.flotilla_history";
    read_history(history_file_.c_str());
  }
}

TerminalLines::~TerminalLines() {
  terminal_completion = outer_;
  if (outer_ == nullptr) {
    rl_attempted_completion_function = nullptr;
    pasted_lines = nullptr;
  }
  if (!history_file_.empty()) write_history(history_file_.c_str());
}

bool TerminalLines::Next(std::string& line) {
  std::deque<std::string>& lines = *pasted_lines;
  if (lines.empty()) {
    const std::unique_ptr<char, decltype(&std::free)> typed(readline(prompt_.c_str()), &std::free);
    if (typed == nullptr) return false;
    for (const auto one : absl::StrSplit(typed.get(), absl::ByAnyChar("\r\n")))
      lines.emplace_back(one);
  }
  line = std::move(lines.front());
  lines.pop_front();
  if (!line.empty()) add_history(line.c_str());
  return true;
}

}  // namespace flotilla::cli
