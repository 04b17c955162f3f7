// `flotilla sql`: runs SQL from its argument, from standard input, or typed at a terminal.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_replace.h"
#include "client/cli/command.h"
#include "client/cli/data/sql_output.h"
#include "client/cli/option_values.h"
#include "client/cli/terminal_lines.h"
#include "client/sql/connection.h"
#include "client/sql/dump.h"
#include "client/toolkit/text_lines.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::cli {
namespace {

constexpr char kSqlShellHelp[] =
    "SQL statements end with a semicolon. Tab completes the names of tables and columns.\n"
    "  .tables          list the tables and views\n"
    "  .schema [TABLE]  print their definitions\n"
    "  .dump            print the database as SQL\n"
    "  .quit            leave, as Ctrl-D does; an open transaction is rolled back\n";
constexpr char kOwnTables[] = "FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'";
constexpr int kChecksBetweenSignals = 100;

// Runs statements on one connection, and prints their results and errors.
class SqlShell {
 public:
  SqlShell(CommandContext& context, sql::DatabaseFile::Options options, bool is_csv)
      : context_(context), options_(std::move(options)), is_csv_(is_csv) {}

  absl::Status Open() {
    ASSIGN_OR_RETURN(connection_, sql::Connection::Open(options_));
    // Each attempt also waits for the lock itself, so this is about Writer::kLockWait in all.
    sqlite3_busy_timeout(connection_->get(), static_cast<int>(sql::Writer::kLockWait.count() / 2));
    return absl::OkStatus();
  }

  // Stops at the first error, and says in which line its statement begins.
  ExitCode RunScript(std::istream& source) {
    toolkit::TextLines lines(&source, {});
    ExitCode code = ExitCode::kOk;
    for (std::string line; code == ExitCode::kOk && !has_quit_ && lines.Next(line);) {
      if (pending_.empty()) first_line_ = lines.number();
      code = AddLine(line);
    }
    return lines.status().ok() ? EndScript(code) : context_.console.Fail(lines.status());
  }

  // The text stays as it is, also its line ends.
  ExitCode RunArgument(const std::string& text) {
    if (text.find('\n') != text.npos) first_line_ = 1;
    return EndScript(AddLine(text));
  }

  ExitCode EndScript(ExitCode code) {
    if (code == ExitCode::kOk) code = RunPending();
    if (code != ExitCode::kOk || !connection_->is_in_transaction()) return code;
    return context_.console.Fail(absl::FailedPreconditionError(
        "the last transaction was rolled back, because the input ends without COMMIT"));
  }

  ExitCode RunAtTerminal() {
    context_.console.out << ".quit or Ctrl-D leaves, .help lists the commands\n";
    TerminalLines lines("", [this](std::string_view, std::string_view) { return Names(); });
    for (std::string line; !has_quit_;) {
      const std::string& name = options_.database->name();
      lines.set_prompt(pending_.empty() ? name + (connection_->is_in_transaction() ? "*> " : "> ")
                                        : std::string(name.size() - 1, ' ') + "-> ");
      if (!lines.Next(line)) break;
      const SignalRestorer restorer;
      context_.processes.CatchInterrupts();
      // Asking for a signal takes a system call.
      connection_->StopWhen([this, checks = uint64_t{0}]() mutable {
        return ++checks % kChecksBetweenSignals == 0 && context_.processes.Pause({});
      });
      AddLine(line);
      connection_->StopWhen(nullptr);
    }
    if (connection_->is_in_transaction()) context_.console.err << "rolled back\n";
    return ExitCode::kOk;
  }

 private:
  ExitCode AddLine(const std::string& line) {
    if (line.find('\0') != line.npos) {
      return context_.console.Fail(
          Located(absl::InvalidArgumentError("SQL cannot contain a NUL"), 0));
    }
    const std::string_view text = Trimmed(line, " \t");
    if (pending_.empty() && text.empty()) return ExitCode::kOk;
    if (pending_.empty() && text.starts_with("--") && text.find('\n') == text.npos)
      return ExitCode::kOk;
    if (pending_.empty() && text.starts_with('.')) {
      const absl::Status status = RunDotCommand(Trimmed(text, "; "));
      return status.ok() ? ExitCode::kOk : context_.console.Fail(Located(status, 0));
    }
    pending_.append(line).append("\n");
    const bool is_complete = line.find(';') != line.npos && sqlite3_complete(pending_.c_str()) != 0;
    return is_complete ? RunPending() : ExitCode::kOk;
  }

  absl::Status RunDotCommand(std::string_view line) {
    const std::string_view command = line.substr(0, line.find(' '));
    const std::string_view table = Trimmed(line.substr(command.size()), " \"'");
    std::ostream& out = context_.console.out;
    const auto print = [&out](sqlite3_stmt* row) {
      out << sql::ColumnBytes(row, 0) << '\n';
      return absl::OkStatus();
    };
    if (line == ".quit" || line == ".exit") {
      has_quit_ = true;
    } else if (context_.console.json || is_csv_) {
      return absl::InvalidArgumentError("commands with a dot print neither JSON nor CSV");
    } else if (line == ".help") {
      out << kSqlShellHelp;
    } else if (line == ".tables") {
      return connection_->Execute(
          fmt::format("SELECT name {} AND type IN ('table', 'view') ORDER BY 1", kOwnTables),
          print);
    } else if (command == ".schema") {
      return connection_->Execute(
          fmt::format("SELECT sql || ';' {} AND '{}' COLLATE NOCASE IN ('', tbl_name)", kOwnTables,
                      absl::StrReplaceAll(ToAbsl(table), {{"'", "''"}})),
          print);
    } else if (line == ".dump") {
      return sql::Dump(*connection_, [&](std::string_view text) {
        return out << text ? absl::OkStatus() : context_.console.CheckOutput();
      });
    } else {
      return absl::InvalidArgumentError(
          fmt::format("there is no command {}; see .help", toolkit::ToText(line.substr(0, 100))));
    }
    return absl::OkStatus();
  }

  ExitCode RunPending() {
    const std::string script = std::exchange(pending_, "");
    for (const char* rest = script.c_str(); *rest != '\0';) {
      const char* const begin = rest;
      SqlOutput output(&context_.console, is_csv_);
      const bool was_in_transaction = connection_->is_in_transaction();
      absl::Status status = RunStatement(rest, output);
      // An import has replaced the database since the last statement, and this one has not run.
      if (connection_->file().is_replaced()) {
        status.Update(absl::AbortedError("the database was replaced"));
        const absl::Status reopened = Open();
        if (reopened.ok() && !was_in_transaction) status = RunStatement(rest = begin, output);
      }
      if (status.ok()) continue;
      if (was_in_transaction && !connection_->is_in_transaction() &&
          !client::IsUndetermined(status)) {
        status = errors::Reworded(
            status, fmt::format("{}; the transaction was rolled back", FromAbsl(status.message())));
      }
      const char* const first_word = begin + std::strspn(begin, " \t\n");
      return output.Fail(Located(status, std::count(script.c_str(), first_word, '\n')));
    }
    return ExitCode::kOk;
  }

  absl::Status RunStatement(const char*& rest, SqlOutput& output) {
    sqlite3* const db = connection_->get();
    ASSIGN_OR_RETURN(const sql::Statement statement, connection_->Prepare(rest));
    if (statement == nullptr) return absl::OkStatus();
    if (sqlite3_bind_parameter_count(statement.get()) > 0) {
      return absl::InvalidArgumentError("the statement has a parameter, which would be NULL here");
    }
    const int64_t changes_before = sqlite3_total_changes64(db);
    for (;;) {
      ASSIGN_OR_RETURN(const bool has_row, connection_->Step(statement.get()));
      if (!has_row) break;
      RETURN_IF_ERROR(output.AddRow(statement.get()));
    }
    if (sqlite3_column_count(statement.get()) > 0) {
      output.End(statement.get());
    } else if (sqlite3_total_changes64(db) == changes_before) {
      output.EndWithChanges(0, 0);
    } else {
      output.EndWithChanges(sqlite3_changes64(db), sqlite3_last_insert_rowid(db));
    }
    return absl::OkStatus();
  }

  absl::Status Located(const absl::Status& status, uint64_t lines_further) const {
    if (first_line_ == 0) return status;
    return errors::Reworded(status, fmt::format("line {}: {}", first_line_ + lines_further,
                                                FromAbsl(status.message())));
  }

  ShellCompletion::Candidates Names() {
    ShellCompletion::Candidates names{{".tables", ".schema", ".dump", ".help", ".quit"}};
    // Without the cluster, Tab offers no names, and the next statement reports the error.
    connection_
        ->Execute(fmt::format("WITH t AS (SELECT name, type {}) SELECT name FROM t UNION SELECT "
                              "c.name FROM t, pragma_table_info(t.name) c WHERE t.type = 'table'",
                              kOwnTables),
                  [&names](sqlite3_stmt* row) {
                    names.words.push_back(toolkit::ToText(sql::ColumnBytes(row, 0)));
                    return absl::OkStatus();
                  })
        .IgnoreError();
    return names;
  }

  CommandContext& context_;
  const sql::DatabaseFile::Options options_;
  const bool is_csv_;
  std::unique_ptr<sql::Connection> connection_;
  // The lines of a statement that is not complete yet, and the number of the first, or zero.
  std::string pending_;
  uint64_t first_line_ = 0;
  bool has_quit_ = false;
};

class SqlCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("sql", sql_, "Statements to run; default: those of standard input")
        ->check(NotEmpty());
    app.add_option("--db", database_, "Database")->capture_default_str();
    app.add_flag("--csv", is_csv_, "Print rows as CSV");
    TakeTime(app.add_option("--ago", ago_seconds_,
                            "Read the database as it was this long ago, such as 5m"),
             0.001, 3e7)
        ->excludes(AddAtOption(app, at_, "Read the database as of"));
    AddExamples(app, {"sql 'CREATE TABLE notes(id INTEGER PRIMARY KEY, body TEXT)'",
                      "sql --db shop < schema.sql", "sql --ago 5m --csv 'SELECT * FROM notes'"});
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    if (is_csv_ && console.json)
      return Print(console, Misuse("--csv and --json exclude each other"));
    sql::PageCache cache;
    absl::StatusOr<sql::DatabaseFile::Options> options = Connect(context, cache);
    if (!options.ok()) return console.Fail(options.status());
    SqlShell shell(context, *std::move(options), is_csv_);
    if (const absl::Status status = shell.Open(); !status.ok()) return console.Fail(status);
    if (sql_.empty() || sql_ == "-") {
      return console.in_is_terminal ? shell.RunAtTerminal() : shell.RunScript(console.in);
    }
    return shell.RunArgument(sql_);
  }

 private:
  absl::StatusOr<sql::DatabaseFile::Options> Connect(CommandContext& context,
                                                     sql::PageCache& cache) const {
    RETURN_IF_ERROR(CheckDatabaseName(database_));
    sql::DatabaseFile::Options options{.database =
                                           std::make_shared<sql::Database>(database_, &cache)};
    ASSIGN_OR_RETURN(options.client, context.session.transactions());
    ASSIGN_OR_RETURN(
        client::Snapshot snapshot,
        options.client->OpenSnapshot({.timestamp = at_, .staleness = ToMillis(ago_seconds_)}));
    const auto first = std::make_shared<const client::Snapshot>(std::move(snapshot));
    // Even a statement without a table should report a misspelt database.
    ASSIGN_OR_RETURN(const sql::View view, options.database->Read(first));
    RETURN_IF_ERROR(view.CheckExists());
    if (ago_seconds_ > 0 || at_ != 0) options.past = first;
    return options;
  }

  std::string sql_;
  std::string database_ = sql::kDefaultDatabase;
  bool is_csv_ = false;
  double ago_seconds_ = 0;
  client::Timestamp at_ = 0;
};

}  // namespace

void DeclareSqlCommand(CommandTree& tree) {
  tree.Add<SqlCommand>(tree.root(), "sql", "Run SQL on a database, or open a shell for it");
}

}  // namespace flotilla::cli
