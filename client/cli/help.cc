#include "client/cli/help.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>
#include <numeric>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"

namespace flotilla::cli {
namespace {

constexpr size_t kColumns = 100;
constexpr size_t kMaxSuggestions = 3;

// A test checks that it names every command.
constexpr char kOverview[] = R"(Flotilla: a sharded, replicated key-value cluster
Usage: flotilla [OPTIONS] COMMAND

Cluster     up, down      Start or stop a whole cluster on this machine
            status        Show the servers, and any problems
            web           Serve the console and the HTTP API
Keys        kv            Get, put, scan, delete, load and dump keys
            txn, lock     Run transactions; list and resolve their locks
            keyspace      Create and delete keyspaces; also: quota, ring
Regions     region        List, split, move and merge regions
            store         List, label, drain and remove stores
            placement     Set the number and places of replicas
            pd            Manage the placement driver; also: scheduler, operator
Data        query, sql    Filter and sum keys in the stores; run SQL; also: db
            watch, feed   Follow the changes of keys
            backup        Back up to a directory or S3; also: restore, mirror
Security    cert, user    Create certificates and users; also: group, token, issuer
            grant         Give rights on keys; also: revoke, access, audit, encryption
Upkeep      config        Change options at runtime; also: upgrade, gc
            debug         Find out why a cluster is slow or fails; also: bench, recover

Options:
  --pd HOST:PORT          Addresses of PD; default: FLOTILLA_PD, else 127.0.0.1:2379
  --keyspace NAME         Keyspace of the commands on keys
  --transactional         Select transactional keys instead of raw keys
  --json                  Print JSON instead of text

Examples:
  flotilla up --data /var/tmp/flotilla --detach
  flotilla kv put greeting hello
  flotilla region split --id 7
  flotilla region move 7 --from 1 --to 4

`flotilla help COMMAND` explains a command, and `flotilla completion` completes them in a shell.
`flotilla help options` has all options, such as those for TLS, the escapes and the exit codes.
)";

std::string Wrap(const std::string& text, size_t columns) {
  std::string wrapped;
  size_t line = 0;
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    if (!wrapped.empty()) {
      const bool fits = wrapped.size() - line + 1 + word.size() <= columns;
      wrapped += fits ? ' ' : '\n';
      if (!fits) line = wrapped.size();
    }
    wrapped.append(word.data(), word.size());
  }
  return wrapped;
}

class PageFormatter : public CLI::Formatter {
 public:
  // CLI11 2.5 changed its layout, and wraps our footers again.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    const std::string usage = make_usage(app, "");
    const std::string footer = app->get_footer();
    const std::string page =
        fmt::format("{}Usage: {}{}\n{}{}{}\n", make_description(app), name,
                    Trimmed(usage, "\n").substr(std::string_view("Usage:").size()),
                    make_positionals(app), make_groups(app, mode), make_subcommands(app, mode));
    return absl::StrReplaceAll(page, {{"\nOPTIONS:", "\nOptions:"},
                                      {"\nPOSITIONALS:", "\nPositionals:"},
                                      {"\nSUBCOMMANDS:", "\nSubcommands:"}}) +
           (footer.empty() ? "" : footer + "\n");
  }
  std::string make_description(const CLI::App* app) const override {
    return Wrap(app->get_description(), kColumns) + "\n";
  }
  std::string make_option(const CLI::Option* option, bool is_positional) const override {
    std::string term = make_option_name(option, is_positional) + make_option_opts(option);
    // CLI11 lists these last, in the order of their addresses.
    constexpr std::string_view kExcludes = " Excludes: ";
    if (const size_t at = term.find(kExcludes); at != term.npos) {
      const std::set<std::string> names = absl::StrSplit(term.substr(at + kExcludes.size()), ' ');
      term = fmt::format("{}{}{}", term.substr(0, at), kExcludes, fmt::join(names, " "));
    }
    return Entry(term, make_option_desc(option));
  }
  std::string make_subcommand(const CLI::App* command) const override {
    return Entry(command->get_display_name(true), command->get_description());
  }

 private:
  // Two spaces follow a term, so that the generators of the manual can tell it from its text.
  std::string Entry(const std::string& term, const std::string& text) const {
    const size_t indent = get_column_width();
    std::string entry = "  " + term;
    for (const absl::string_view line : absl::StrSplit(Wrap(text, kColumns - indent), '\n')) {
      if (line.empty()) continue;
      entry += entry.size() + 2 <= indent ? std::string(indent - entry.size(), ' ')
                                          : "\n" + std::string(indent, ' ');
      entry.append(line.data(), line.size());
    }
    return entry + "\n";
  }
};

class OverviewFormatter final : public PageFormatter {
 public:
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    if (app->get_parent() == nullptr) return kOverview;
    return PageFormatter::make_help(app, std::move(name), mode);
  }
};

std::vector<const CLI::App*> CommandsOf(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

std::string PathOf(const CLI::App& app) {
  return app.get_parent() == nullptr ? app.get_name()
                                     : PathOf(*app.get_parent()) + " " + app.get_name();
}

// For the root, it is the page of `flotilla help options`.
std::string PageOf(const CLI::App& app) {
  return PageFormatter().make_help(&app, PathOf(app), CLI::AppFormatMode::Normal);
}

// The edits that turn one word into the other; swapping two neighbours counts as one.
size_t EditDistance(const std::string& a, const std::string& b) {
  std::vector<std::vector<size_t>> edits(a.size() + 1, std::vector<size_t>(b.size() + 1));
  std::iota(edits[0].begin(), edits[0].end(), 0);
  for (size_t i = 1; i <= a.size(); ++i) {
    edits[i][0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      edits[i][j] = std::min(
          {edits[i - 1][j] + 1, edits[i][j - 1] + 1, edits[i - 1][j - 1] + (a[i - 1] != b[j - 1])});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        edits[i][j] = std::min(edits[i][j], edits[i - 2][j - 2] + 1);
      }
    }
  }
  return edits.back().back();
}

// Adds the commands below `parent` that resemble `word`, with a rank; the lowest is the best.
void Suggest(const CLI::App& parent, const std::string& word, size_t depth,
             std::vector<std::pair<size_t, std::string>>& found) {
  for (const CLI::App* command : CommandsOf(parent)) {
    const std::string& name = command->get_name();
    const bool is_start = word.size() >= 3 && name.starts_with(word);
    const size_t edits = is_start ? name != word : EditDistance(word, name);
    if (edits <= (word.size() + 1) / 4) {
      found.emplace_back(2 * edits + (depth > 0), "`" + PathOf(*command) + "`");
    }
    Suggest(*command, word, depth + 1, found);
  }
}

class HelpCommand final : public Command {
 public:
  explicit HelpCommand(const CLI::App* root) : root_(root) {}

  void Declare(CLI::App& app) override {
    // Otherwise CLI11 would run the commands that are named.
    app.prefix_command()->fallthrough(false);
    app_ = &app;
    AddExamples(app, {"help region split", "help options"});
  }
  ExitCode Run(CommandContext& context) override {
    const std::vector<std::string> words = app_->remaining();
    const CLI::App* app = root_;
    if (words != std::vector<std::string>{"options"}) {
      for (const std::string& word : words) {
        const std::vector<const CLI::App*> commands = CommandsOf(*app);
        const auto named = std::ranges::find_if(
            commands, [&word](const CLI::App* command) { return command->check_name(word); });
        if (named == commands.end())
          return Print(context.console, Misuse(NoSuchCommand(*app, word)));
        app = *named;
      }
    }
    context.console.out << (words.empty() ? kOverview : PageOf(*app));
    return ExitCode::kOk;
  }

 private:
  const CLI::App* const root_;
  const CLI::App* app_ = nullptr;
};

}  // namespace

void UseOwnHelp(CLI::App& root) { root.formatter(std::make_shared<OverviewFormatter>()); }

void DeclareHelpCommand(CommandTree& tree) {
  tree.Add<HelpCommand>(tree.root(), "help", "Explain a command, or the options of all",
                        &tree.root());
}

std::string AllHelp(const CLI::App& root) {
  std::string text = PageOf(root) + '\n';
  for (const CLI::App* command : CommandsOf(root)) text += AllHelp(*command);
  return text;
}

std::string NoSuchCommand(const CLI::App& parent, const std::string& word) {
  constexpr size_t kLongestWord = 32;
  std::vector<std::pair<size_t, std::string>> found;
  if (word.size() <= kLongestWord) Suggest(parent, absl::AsciiStrToLower(word), 0, found);
  std::ranges::stable_sort(found, {}, [](const auto& one) { return one.first; });
  std::vector<std::string> best;
  for (const auto& [rank, path] : found) {
    if (rank == found.front().first && best.size() < kMaxSuggestions) best.push_back(path);
  }
  const std::string text = fmt::format("there is no command '{}'; ", word);
  if (best.empty()) return fmt::format("{}see {} --help", text, PathOf(parent));
  return fmt::format("{}did you mean {}?", text, fmt::join(best, " or "));
}

}  // namespace flotilla::cli
