// The commands of the SQL shell that begin with a dot, and its completion.
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "client/cli/sql/csv_import.h"
#include "client/cli/sql/sql_shell.h"
#include "client/sql/dump.h"
#include "client/sql/literal.h"
#include "client/toolkit/text_lines.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr int kMaxReadDepth = 25;
constexpr std::pair<const char*, SqlMode> kModes[] = {
    {"table", SqlMode::kTable}, {"column", SqlMode::kTable}, {"csv", SqlMode::kCsv},
    {"list", SqlMode::kList},   {"tabs", SqlMode::kTabs},    {"line", SqlMode::kLine},
    {"json", SqlMode::kJson}};

std::string PatternIn(const std::vector<std::string>& arguments) {
  return sql::TextLiteral(arguments.empty() ? "%" : arguments[0]);
}

absl::Status SetSwitch(const std::string& word, bool& value) {
  const std::string lower = absl::AsciiStrToLower(word);
  if (absl::SimpleAtob(lower == "on" ? "1" : lower == "off" ? "0" : lower, &value)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("write on or off");
}

// Readline offers only what begins as `word` does, so the candidates take over its case.
void Offer(std::string_view name, std::string_view word, std::vector<std::string>& candidates) {
  const std::string_view typed = word.substr(word.find_last_of("(,.'\"") + 1);
  if (!absl::StartsWithIgnoreCase(ToAbsl(name), ToAbsl(typed))) return;
  candidates.push_back(fmt::format("{}{}", word, name.substr(typed.size())));
}

}  // namespace

struct SqlShell::DotCommand {
  enum Kind { kQuiet, kPrints, kTakesFile };

  std::string_view name;
  std::string_view arguments;
  size_t least;
  size_t most;
  Kind kind;
  absl::Status (SqlShell::*run)(const Words&);
  std::string_view help;
};

const std::vector<SqlShell::DotCommand>& SqlShell::DotCommands() {
  using enum DotCommand::Kind;
  static const std::vector<DotCommand> commands = {
      {".tables", "[PATTERN]", 0, 1, kPrints, &SqlShell::Tables, "list the tables and views"},
      {".indexes", "[TABLE]", 0, 1, kPrints, &SqlShell::Indexes, "list the indexes"},
      {".schema", "[TABLE]", 0, 1, kPrints, &SqlShell::Schema, "print the definitions"},
      {".databases", "", 0, 0, kPrints, &SqlShell::Databases,
       "list this database, and those of ATTACH 'NAME' AS other"},
      {".dump", "[TABLE...]", 0, SIZE_MAX, kPrints, &SqlShell::Dump, "print the database as SQL"},
      {".read", "FILE", 1, 1, kTakesFile, &SqlShell::Read, "run a script, up to its first error"},
      {".import", "[--[no-]header] [--skip LINES] [--decimal .|,] [--encoding NAME] FILE TABLE", 2,
       10, kTakesFile, &SqlShell::Import, "add the rows of a CSV file"},
      {".mode", "[table|csv|list|tabs|line|json]", 0, 1, kPrints, &SqlShell::Mode,
       "choose the form of results"},
      {".headers", "on|off", 1, 1, kPrints, &SqlShell::Headers,
       "name the columns in csv, list and tabs"},
      {".output", "[FILE]", 0, 1, kTakesFile, &SqlShell::Output,
       "send results to a file, or to the screen again"},
      {".once", "FILE", 1, 1, kTakesFile, &SqlShell::Once, "send the next result to a file"},
      {".timer", "on|off", 1, 1, kQuiet, &SqlShell::Timer, "show how long statements take"},
      {".help", "", 0, 0, kPrints, &SqlShell::Help, "print this"},
      {".quit", "", 0, 0, kQuiet, &SqlShell::Quit,
       "leave, as Ctrl-D does; an open transaction is rolled back"},
      {".exit", "", 0, 0, kQuiet, &SqlShell::Quit, "the same"}};
  return commands;
}

ExitCode SqlShell::RunDotCommand(const Input& input, std::string_view line) {
  const auto run = [&]() -> absl::Status {
    RETURN_IF_ERROR(sql::CheckScript(line));
    ASSIGN_OR_RETURN(Words words, toolkit::SplitWords(Trimmed(line, "; ")));
    // As in sqlite3, the beginning of a name is enough.
    const auto is_meant = [&](const DotCommand& one) { return one.name.starts_with(words[0]); };
    if (std::ranges::count_if(DotCommands(), is_meant) != 1) {
      return absl::InvalidArgumentError(fmt::format("there is no command {}; see .help",
                                                    toolkit::ToText(words[0].substr(0, 100))));
    }
    const DotCommand& command = *std::ranges::find_if(DotCommands(), is_meant);
    words.erase(words.begin());
    if (words.size() < command.least || words.size() > command.most) {
      return absl::InvalidArgumentError(
          fmt::format("usage: {} {}", command.name, command.arguments));
    }
    if (has_fixed_format_ && command.kind == DotCommand::kPrints) {
      return absl::InvalidArgumentError(
          fmt::format("{} cannot be used with --json or --csv", command.name));
    }
    const std::optional<std::string> home =
        context_.get_variable ? context_.get_variable("HOME") : std::nullopt;
    for (std::string& word : words) {
      if (command.kind == DotCommand::kTakesFile && home && word.starts_with("~/"))
        word.replace(0, 1, *home);
    }
    return OnCurrentDatabase([&] { return (this->*command.run)(words); });
  };
  absl::Status status = run();
  status.Update(FinishOutput());
  const ExitCode code = std::exchange(read_code_, ExitCode::kOk);
  return status.ok() ? code : context_.console.Fail(Located(input, status, 0));
}

absl::Status SqlShell::Print(const std::string& query) {
  return connection_->Execute(query, [this](sqlite3_stmt* row) {
    console().out << console().Harmless(sql::ColumnBytes(row, 0)) << '\n';
    return absl::OkStatus();
  });
}

absl::Status SqlShell::Help(const Words& /*arguments*/) {
  constexpr size_t kWidth = 18;
  console().out << "SQL statements end with a semicolon. Tab completes names, and Ctrl-C stops.\n";
  for (const DotCommand& command : DotCommands()) {
    std::string usage = fmt::format("{} {}", command.name, command.arguments);
    if (usage.size() > kWidth) usage += "\n" + std::string(kWidth + 2, ' ');
    console().out << fmt::format("  {:{}} {}\n", usage, kWidth, command.help);
  }
  return absl::OkStatus();
}

absl::Status SqlShell::Quit(const Words& /*arguments*/) {
  has_quit_ = true;
  return absl::OkStatus();
}

absl::Status SqlShell::Tables(const Words& arguments) {
  return Print(fmt::format(
      "SELECT iif(schema IN ('main', 'temp'), '', schema || '.') || name FROM pragma_table_list "
      "WHERE name NOT GLOB 'sqlite_*' AND name LIKE {} ORDER BY 1",
      PatternIn(arguments)));
}

absl::Status SqlShell::Indexes(const Words& arguments) {
  return Print(fmt::format(
      "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name LIKE {} ORDER BY 1",
      PatternIn(arguments)));
}

absl::Status SqlShell::Schema(const Words& arguments) {
  std::string database = "main", table = arguments.empty() ? "%" : arguments[0];
  const size_t dot = table.find('.');
  if (dot != table.npos &&
      sqlite3_db_readonly(connection_->get(), table.substr(0, dot).c_str()) >= 0) {
    database = table.substr(0, dot);
    table.erase(0, dot + 1);
  }
  return Print(fmt::format(
      "SELECT sql || ';' FROM {}.sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND tbl_name LIKE {}",
      sql::QuoteName(database), sql::TextLiteral(table)));
}

absl::Status SqlShell::Databases(const Words& /*arguments*/) {
  return Print(fmt::format("SELECT name || ': ' || iif(seq, file, {}) FROM pragma_database_list",
                           sql::TextLiteral(options_.database->name())));
}

absl::Status SqlShell::Dump(const Words& arguments) {
  const auto write = [this](std::string_view text) {
    return console().out << console().Harmless(text) ? absl::OkStatus() : console().CheckOutput();
  };
  return sql::Dump(*connection_, write, arguments);
}

absl::Status SqlShell::Import(const Words& arguments) {
  CsvImport import;
  Words names;
  for (auto word = arguments.begin(); word != arguments.end(); ++word) {
    const std::string_view option = word->starts_with('-') ? Trimmed(*word, "-") : "";
    const bool has_value = word + 1 != arguments.end();
    if (option.empty()) {
      names.push_back(*word);
    } else if (option == "encoding" && has_value) {
      import.encoding = *++word;
    } else if (option == "decimal" && has_value && (word[1] == "." || word[1] == ",")) {
      import.decimal = (++word)->front();
    } else if ((option == "header" || option == "no-header") &&
               import.header == toolkit::HeaderRow::kInferred) {
      import.header =
          option == "header" ? toolkit::HeaderRow::kPresent : toolkit::HeaderRow::kAbsent;
    } else if (option != "csv" && !(option == "skip" && has_value &&
                                    absl::SimpleAtoi(*++word, &import.skipped_lines))) {
      return absl::InvalidArgumentError(
          "the options of .import are --csv, --header or --no-header, --skip LINES, --decimal . or "
          ", and --encoding NAME");
    }
  }
  if (names.size() != 2) return absl::InvalidArgumentError(".import needs a file and a table");
  import.path = names[0];
  import.table = names[1];
  ASSIGN_OR_RETURN(const Imported imported, ImportCsv(*connection_, import));
  for (const std::string& note : imported.notes) context_.console.err << note << '\n';
  SqlOutput(&console(), format_).EndWithChanges(static_cast<int64_t>(imported.rows), 0);
  return absl::OkStatus();
}

absl::Status SqlShell::Read(const Words& arguments) {
  if (read_depth_ == kMaxReadDepth) {
    return absl::InvalidArgumentError(
        fmt::format("scripts can read scripts {} deep", kMaxReadDepth));
  }
  RETURN_IF_ERROR(CheckReadable(arguments[0]));
  std::ifstream file(arguments[0], std::ios::binary);
  const bool was_in_transaction = connection_->is_in_transaction();
  // `.once` holds for the whole script.
  const int commands_to_file = std::exchange(commands_to_file_, 0);
  ++read_depth_;
  read_code_ = RunLines(file, {.file = arguments[0]});
  --read_depth_;
  commands_to_file_ = commands_to_file;
  if (was_in_transaction || !connection_->is_in_transaction()) return absl::OkStatus();
  // Otherwise the next COMMIT would keep half of a dump.
  RETURN_IF_ERROR(connection_->Execute("ROLLBACK"));
  return absl::FailedPreconditionError(fmt::format(
      "{} has not reached its COMMIT, so its transaction was rolled back", arguments[0]));
}

absl::Status SqlShell::Mode(const Words& arguments) {
  for (const auto& [name, mode] : kModes) {
    if (arguments.empty() ? mode != format_.mode : arguments[0] != name) continue;
    if (arguments.empty()) console().out << "current output mode: " << name << '\n';
    format_.mode = mode;
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("the modes are table, csv, list, tabs, line and json");
}

absl::Status SqlShell::Headers(const Words& arguments) {
  return SetSwitch(arguments[0], format_.has_header);
}

absl::Status SqlShell::Timer(const Words& arguments) {
  return SetSwitch(arguments[0], shows_time_);
}

absl::Status SqlShell::Output(const Words& arguments) {
  redirected_.reset();
  commands_to_file_ = 0;
  file_ = {};
  if (arguments.empty() || arguments[0] == "stdout") return absl::OkStatus();
  if (arguments[0].starts_with('|') || arguments[0].starts_with('-')) {
    return absl::InvalidArgumentError("results can go to a file, but not to a program");
  }
  file_.open(arguments[0], std::ios::binary);
  if (!file_) {
    return absl::FailedPreconditionError(
        fmt::format("cannot write {}: {}", arguments[0], std::generic_category().message(errno)));
  }
  const Console& screen = context_.console;
  redirected_.emplace(Console{.in = screen.in,
                              .out = file_,
                              .err = screen.err,
                              .in_is_terminal = screen.in_is_terminal,
                              .json = screen.json});
  return absl::OkStatus();
}

absl::Status SqlShell::Once(const Words& arguments) {
  RETURN_IF_ERROR(Output(arguments));
  // This command is the first of the two.
  commands_to_file_ = 2;
  return absl::OkStatus();
}

ShellCompletion::Candidates SqlShell::Complete(std::string_view before, std::string_view word) {
  ShellCompletion::Candidates names;
  const Words words = toolkit::SplitWords(before).value_or(Words{"'"});
  for (const DotCommand& command : DotCommands()) {
    if (words.empty() && word.starts_with('.')) names.words.emplace_back(command.name);
    if (words.empty() || words[0] != command.name) continue;
    if (command.arguments == "on|off") return {{"on", "off"}};
    const bool wants_table =
        command.name == ".import" && words.size() > 1 && CheckReadable(words.back()).ok();
    if (command.kind == DotCommand::kTakesFile && !wants_table) return {.words = {}, .files = true};
    if (command.name != ".mode") continue;
    for (const auto& [name, mode] : kModes) names.words.emplace_back(name);
  }
  if (!names.words.empty()) return names;
  // Without the cluster, Tab offers no names, and the next statement reports the error.
  connection_
      ->Execute(
          "WITH t AS MATERIALIZED (SELECT * FROM pragma_table_list WHERE name NOT GLOB "
          "'sqlite_*') SELECT name FROM t UNION SELECT c.name FROM t, "
          "pragma_table_info(t.name, t.schema) c WHERE t.type = 'table'",
          [&](sqlite3_stmt* row) {
            Offer(toolkit::ToText(sql::ColumnBytes(row, 0)), word, names.words);
            return absl::OkStatus();
          })
      .IgnoreError();
  // The user's own names go first, so that a short word completes to one of them.
  if (!names.words.empty() || word.empty()) return names;
  for (int i = 0; i < sqlite3_keyword_count(); ++i) {
    const char* text = nullptr;
    int size = 0;
    sqlite3_keyword_name(i, &text, &size);
    std::string keyword(text, size);
    if (absl::ascii_islower(word.back())) absl::AsciiStrToLower(&keyword);
    Offer(keyword, word, names.words);
  }
  return names;
}

}  // namespace flotilla::cli
