// `flotilla db`: lists, creates and drops SQL databases, and moves SQLite files in and out.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/cli/data/output_file.h"
#include "client/cli/option_values.h"
#include "client/sql/catalog.h"
#include "client/sql/local_copy.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

class ListDatabasesCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
    ASSIGN_OR_RETURN(const std::vector<sql::Listed> databases, sql::ListDatabases(*client));
    Result result{{{"databases", Json::array()}}, ""};
    toolkit::Table table({"NAME", ">SIZE", ">COMMITS"});
    for (const auto& [name, head] : databases) {
      if (head.ok()) {
        result.json["databases"].push_back(
            {{"name", name}, {"bytes", head->file_bytes}, {"commits", head->version}});
        table.AddRow(
            {name, toolkit::HumanBytes(head->file_bytes), toolkit::WithCommas(head->version)});
        continue;
      }
      const std::string error(head.status().message());
      result.json["databases"].push_back({{"name", name}, {"error", error}});
      table.AddRow({name, "?", "?"});
      result.code = ExitCode::kMismatch;
      result.complaint = fmt::format("database {}: {}", name, error);
    }
    result.text = table.Take();
    return result;
  }
};

// A command on the database that its first argument names.
class DatabaseCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("name", name_, "Name of the database")->required();
    DeclareMore(app);
  }

 protected:
  using Target = std::shared_ptr<sql::Database>;

  const std::string& name() const { return name_; }

 private:
  virtual void DeclareMore(CLI::App& app) = 0;
  virtual absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::TxnClient& client,
                                           const Target& database) = 0;

  absl::StatusOr<Result> Execute(CommandContext& context) final {
    RETURN_IF_ERROR(CheckDatabaseName(name_));
    ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
    // No page is read twice.
    sql::PageCache cache(/*max_bytes=*/0);
    return ExecuteOn(context, *client, std::make_shared<sql::Database>(name_, &cache));
  }

  std::string name_;
};

class CreateDatabaseCommand final : public DatabaseCommand {
  void DeclareMore(CLI::App& app) override { AddExamples(app, {"db create shop"}); }

  absl::StatusOr<Result> ExecuteOn(CommandContext&, client::TxnClient& client,
                                   const Target& database) override {
    RETURN_IF_ERROR(sql::CreateDatabase(client, database));
    return Result{{{"created", name()}}, fmt::format("database {}: created\n", name())};
  }
};

class DropDatabaseCommand final : public DatabaseCommand {
  void DeclareMore(CLI::App& app) override {
    app.add_flag("--yes", yes_, "Do not ask for confirmation");
    AddExamples(app, {"db drop shop --yes"});
  }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::TxnClient& client,
                                   const Target& database) override {
    RETURN_IF_ERROR(Confirm(context.console, yes_,
                            fmt::format("Database {} will be deleted permanently.", name())));
    RETURN_IF_ERROR(sql::DropDatabase(client, database));
    return Result{{{"dropped", name()}}, fmt::format("database {}: dropped\n", name())};
  }

  bool yes_ = false;
};

class ImportDatabaseCommand final : public DatabaseCommand {
  void DeclareMore(CLI::App& app) override {
    app.add_option("file", path_, "SQLite file; other programs may have it open")
        ->type_name(kFileType)
        ->required();
    app.add_flag("--replace", replaces_, "Replace the database if it is not empty");
    AddExamples(app, {"db import shop shop.db"});
  }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::TxnClient& client,
                                   const Target& database) override {
    ASSIGN_OR_RETURN(sql::LocalCopy copy, sql::LocalCopy::Of(path_));
    RETURN_IF_ERROR(copy.Check());
    ProgressBar progress(context.console, context.clock, "pages imported", copy.size());
    const absl::Status status = sql::ImportDatabase(
        client, database, copy.size(),
        [&](uint64_t offset, std::span<char> out) {
          progress.Update(offset, sql::PagesOf(offset));
          return copy.Read(offset, out);
        },
        replaces_ ? sql::IfExists::kReplace : sql::IfExists::kFail);
    if (absl::IsAlreadyExists(status)) {
      return absl::AlreadyExistsError(
          fmt::format("{}: --replace overwrites it", FromAbsl(status.message())));
    }
    RETURN_IF_ERROR(status);
    progress.Finish(sql::PagesOf(copy.size()));
    return Result{
        {{"imported", name()}, {"bytes", copy.size()}},
        fmt::format("database {}: imported {}\n", name(), toolkit::HumanBytes(copy.size()))};
  }

  std::string path_;
  bool replaces_ = false;
};

class ExportDatabaseCommand final : public DatabaseCommand {
  void DeclareMore(CLI::App& app) override {
    app.add_option("file", path_, "SQLite file, replaced once the export is complete")
        ->type_name(kFileType)
        ->required();
    TakeTime(app.add_option("--ago", ago_seconds_,
                            "Export the database as it was this long ago, such as 5m"),
             0.001, 3e7)
        ->excludes(AddAtOption(app, at_, "Export the database as of"));
    AddExamples(app, {"db export shop shop.db"});
  }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::TxnClient& client,
                                   const Target& database) override {
    for (const char* suffix : {"-wal", "-journal"}) {
      std::error_code absent;
      if (std::filesystem::file_size(path_ + suffix, absent) == 0 || absent) continue;
      return absl::FailedPreconditionError(
          fmt::format("SQLite would apply {}{} to the exported file and damage it: close the "
                      "programs that use it and delete it, or choose another name",
                      path_, suffix));
    }
    ASSIGN_OR_RETURN(sql::View view, database->Read(client, {.timestamp = at_,
                                                             .staleness = ToMillis(ago_seconds_)}));
    RETURN_IF_ERROR(view.CheckExists());
    const bool is_piped = path_ == "-" || path_ == "/dev/stdout";
    if (is_piped && (context.console.json || context.console.out_is_terminal)) {
      return Misuse("standard output cannot take the file at a terminal or with --json");
    }
    std::unique_ptr<OutputFile> file;
    if (!is_piped) {
      ASSIGN_OR_RETURN(file, OutputFile::Open(path_));
    }
    ProgressBar progress(context.console, context.clock, "pages exported", view.head().file_bytes);
    uint64_t bytes = 0;
    RETURN_IF_ERROR(sql::ExportDatabase(std::move(view), [&](std::string_view piece) {
      bytes += piece.size();
      progress.Update(bytes, sql::PagesOf(bytes));
      if (file != nullptr) return file->Write(piece);
      context.console.out << piece;
      return context.console.CheckOutput();
    }));
    if (file != nullptr) RETURN_IF_ERROR(file->Commit());
    progress.Finish(sql::PagesOf(bytes));
    if (is_piped) return Result{};
    return Result{{{"exported", name()}, {"bytes", bytes}},
                  fmt::format("database {}: exported {}\n", name(), toolkit::HumanBytes(bytes))};
  }

  std::string path_;
  double ago_seconds_ = 0;
  client::Timestamp at_ = 0;
};

}  // namespace

void DeclareDbCommands(CommandTree& tree) {
  CLI::App& db = tree.AddGroup(tree.root(), "db", "Manage the SQL databases");
  tree.Add<ListDatabasesCommand>(db, "list", "List the databases of the keyspace");
  tree.Add<CreateDatabaseCommand>(db, "create", "Create an empty database");
  tree.Add<DropDatabaseCommand>(db, "drop", "Delete a database");
  tree.Add<ImportDatabaseCommand>(db, "import", "Make a SQLite file a database");
  tree.Add<ExportDatabaseCommand>(db, "export", "Write a snapshot of a database as a SQLite file");
}

}  // namespace flotilla::cli
