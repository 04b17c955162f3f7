// `flotilla sql`: runs SQL from its argument, from standard input, or typed at a terminal.
#include <CLI/App.hpp>
#include <memory>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/cli/sql/sql_shell.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

class SqlCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("sql", sql_, "Statements to run; default: those of standard input");
    app.add_option("--db", database_, "Database")->capture_default_str();
    app.add_flag("--csv", is_csv_, "Print rows as CSV");
    TakeTime(app.add_option("--ago", ago_seconds_,
                            "Read the database as it was this long ago, such as 5m"),
             0.001, 3e7)
        ->excludes(AddAtOption(app, at_, "Read the database as of"));
    AddExamples(app, {"sql 'CREATE TABLE notes(id INTEGER PRIMARY KEY, body TEXT)'",
                      "sql --db shop < schema.sql", "sql '.import prices.csv prices'",
                      "sql --ago 5m --csv 'SELECT * FROM notes'"});
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    if (is_csv_ && console.json)
      return Print(console, Misuse("--csv and --json exclude each other"));
    sql::PageCache cache;
    absl::StatusOr<sql::DatabaseFile::Options> options = Connect(context, cache);
    if (!options.ok()) return console.Fail(options.status());
    SqlShell shell(context, *std::move(options), &cache, is_csv_);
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
