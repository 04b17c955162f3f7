// `flotilla txn`: runs statements (txn_script.h) from a terminal, a file or standard input.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <fstream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/data/txn_arguments.h"
#include "client/cli/data/txn_script.h"
#include "client/cli/option_values.h"
#include "client/cli/terminal_lines.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/errors/errors.h"
#include "flotilla/client/scan_iterator.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

// The statement that an error names: for a key that exists its insert, although the commit failed.
const Statement& CauseOf(const absl::Status& status, const std::vector<Statement>& script,
                         const Statement& failed) {
  const std::optional<client::TxnError> error = client::TxnErrorOf(status);
  if (!error || error->kind != client::TxnError::Kind::kKeyExists) return failed;
  for (auto i = static_cast<size_t>(&failed - script.data()) + 1; i-- > 0;) {
    const Statement& one = script[i];
    if (one.kind == Statement::Kind::kInsert && one.arguments[0] == error->key) return one;
  }
  return failed;
}

// Executes statements that a StatementOrder has accepted, and prints their results. A statement
// outside of a transaction is a transaction of its own. Not thread-safe.
class StatementRunner {
 public:
  StatementRunner(const Console* console, client::TxnClient* client,
                  const client::TxnOptions& options)
      : console_(*console), client_(*client), options_(options) {}

  // `results`: for --json.
  absl::Status Run(const Statement& statement, JsonList& results) {
    results_ = &results;
    line_ = statement.line;
    if (statement.kind == Kind::kBegin) return Begin(statement);
    if (statement.EndsTransaction()) return End(statement.kind == Kind::kCommit);
    if (statement.snapshot || (!is_open_ && !statement.IsWrite())) {
      ASSIGN_OR_RETURN(
          const client::Snapshot snapshot,
          client_.OpenSnapshot(statement.snapshot.value_or(client::SnapshotOptions())));
      return Read(statement, snapshot);
    }
    if (is_open_) return RunInTransaction(statement);
    absl::Status status = Begin({});
    if (status.ok()) status = RunInTransaction(statement);
    if (status.ok()) return End(/*commits=*/true);
    Abandon();
    return status;
  }

  // Rolls back silently. Locks that cannot be released expire.
  void Abandon() {
    if (txn_) txn_->Rollback().IgnoreError();
    Close();
  }
  // Rolls back. The statements that follow fail, up to the end of the transaction.
  void Fail() {
    Abandon();
    is_open_ = true;
  }
  // Counts the commits of transactions that wrote or locked keys.
  uint64_t commits() const { return commits_; }

 private:
  using Kind = Statement::Kind;

  void Close() {
    is_open_ = false;
    txn_.reset();
    snapshot_.reset();
    savepoints_.clear();
  }

  Json Item(const char* statement) const {
    Json json = Json::object();
    if (line_ != 0) json["line"] = line_;
    json["statement"] = statement;
    return json;
  }
  void Emit(Json item, const std::string& text) {
    if (console_.json) return results_->Append(std::move(item));
    console_.out << text;
  }
  void EmitPair(Json item, const std::string& key, const std::string* value,
                const char* otherwise) {
    if (!console_.json) {
      console_.out << console_.Text(key) << (value ? "\t" + console_.Text(*value) : otherwise)
                   << '\n';
      return;
    }
    toolkit::AddBytes(item, "key", key, console_.form);
    if (value != nullptr) toolkit::AddBytes(item, "value", *value, console_.form);
    results_->Append(std::move(item));
  }

  absl::Status Begin(const Statement& statement) {
    // Also if it fails: the statements that follow must not commit one by one.
    is_open_ = true;
    if (statement.snapshot) {
      ASSIGN_OR_RETURN(client::Snapshot snapshot, client_.OpenSnapshot(*statement.snapshot));
      snapshot_.emplace(std::move(snapshot));
      return absl::OkStatus();
    }
    client::TxnOptions options = options_;
    options.mode = statement.mode.value_or(options.mode);
    ASSIGN_OR_RETURN(client::Transaction txn, client_.Begin(options));
    txn_.emplace(std::move(txn));
    return absl::OkStatus();
  }

  absl::Status End(bool commits) {
    if (commits) {
      const absl::Status status = Commit();
      Close();
      return status;
    }
    Abandon();
    Emit(Item("rollback"), "rolled back\n");
    return absl::OkStatus();
  }

  absl::Status Commit() {
    if (!txn_ && !snapshot_)
      return absl::FailedPreconditionError("the transaction has failed; nothing was written");
    client::CommitResult commit;
    if (txn_) {
      ASSIGN_OR_RETURN(commit, txn_->Commit());
    } else {
      commit.start_ts = snapshot_->timestamp();
    }
    Json item = Item("commit");
    toolkit::AddUint64(item, "start_ts", commit.start_ts);
    if (commit.commit_ts == 0) {
      Emit(std::move(item), fmt::format("read at {}, nothing to commit\n", commit.start_ts));
      return absl::OkStatus();
    }
    ++commits_;
    const std::string mode(CommitModeName(commit.mode));
    toolkit::AddUint64(item, "commit_ts", commit.commit_ts);
    item["mode"] = mode;
    Emit(std::move(item), fmt::format("committed at {} ({})\n", commit.commit_ts, mode));
    return absl::OkStatus();
  }

  absl::Status RunInTransaction(const Statement& statement) {
    if (snapshot_) return Read(statement, *snapshot_);
    if (!txn_) return absl::FailedPreconditionError("the transaction has failed; enter rollback");
    const std::vector<std::string>& arguments = statement.arguments;
    switch (statement.kind) {
      case Kind::kPut:
        return txn_->Put(arguments[0], arguments[1]);
      case Kind::kInsert:
        return txn_->Insert(arguments[0], arguments[1]);
      case Kind::kDelete:
        for (const std::string& key : arguments) RETURN_IF_ERROR(txn_->Delete(key));
        return absl::OkStatus();
      case Kind::kSavepoint: {
        ASSIGN_OR_RETURN(const client::Savepoint savepoint, txn_->SetSavepoint());
        savepoints_.emplace_back(arguments[0], savepoint);
        return absl::OkStatus();
      }
      case Kind::kRollbackTo:
        while (!savepoints_.empty() && savepoints_.back().first != arguments[0])
          savepoints_.pop_back();
        // Setting it has failed, and so has the transaction: it reports why.
        return txn_->RollbackTo(savepoints_.empty() ? client::Savepoint()
                                                    : savepoints_.back().second);
      default:
        return Read(statement, *txn_);
    }
  }

  absl::Status Read(const Statement& statement, const client::Snapshot& source) {
    if (statement.kind == Kind::kScan) return Scan(statement, source);
    const std::vector<std::string>& keys = statement.arguments;
    ASSIGN_OR_RETURN(const client::Snapshot::Pairs pairs,
                     statement.for_update ? txn_->BatchGetForUpdate(keys) : source.BatchGet(keys));
    for (const std::string& key : keys) {
      const auto pair =
          std::partition_point(pairs.begin(), pairs.end(),
                               [&key](const client::KeyValue& one) { return one.key < key; });
      const bool is_found = pair != pairs.end() && pair->key == key;
      Json item = Item("get");
      item["found"] = is_found;
      EmitPair(std::move(item), key, is_found ? &pair->value : nullptr, " (not found)");
    }
    return absl::OkStatus();
  }

  absl::Status Scan(const Statement& statement, const client::Snapshot& source) {
    const uint64_t limit = statement.scan.limit;
    client::ScanOptions options = statement.scan;
    // One extra row shows whether there are more.
    if (limit != 0) ++options.limit;
    client::ScanIterator rows(source, {statement.arguments[0], statement.arguments[1]}, options);
    for (uint64_t count = 0; console_.out && rows.Next(); ++count) {
      if (limit == 0 || count < limit) {
        EmitPair(Item("scan"), rows->key, options.key_only ? nullptr : &rows->value, "");
        continue;
      }
      Json item = Item("scan");
      item["more"] = true;
      Emit(std::move(item), "");
      console_.err << fmt::format("flotilla: there are more rows than --limit {}\n", limit);
    }
    return rows.status();
  }

  const Console& console_;
  client::TxnClient& client_;
  const client::TxnOptions options_;
  // The current statement's result list and line number.
  JsonList* results_ = nullptr;
  uint64_t line_ = 0;
  // Between begin and its end, at most one of the two is set.
  bool is_open_ = false;
  std::optional<client::Transaction> txn_;
  std::optional<client::Snapshot> snapshot_;
  std::vector<std::pair<std::string, client::Savepoint>> savepoints_;
  uint64_t commits_ = 0;
};

class TxnCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("file", file_, "Script; - or none: standard input, interactive on a terminal")
        ->type_name(kFileType);
    arguments_.Declare(app);
    app.add_flag("--check", check_, "Only check the script; needs no cluster");
    app.footer("Statements, one a line; a script without begin is one transaction:\n" +
               StatementHelp());
    AddExamples(
        app, {"txn", "txn transfer.txn --pessimistic", "txn <<< 'scan --prefix user/ --ago 5m'"});
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    if (const absl::Status status = arguments_.Check(); !status.ok()) {
      return Print(console, Misuse(std::string(FromAbsl(status.message()))));
    }
    if (file_.empty() && console.in_is_terminal && !check_) return Interact(context);
    const absl::StatusOr<std::vector<Statement>> script = ReadScript(console);
    if (!script.ok()) return console.Fail(script.status());
    if (script->empty()) console.err << "flotilla: " << origin() << "there are no statements\n";
    if (check_) return Print(console, {{{"valid", true}}, "the script is valid\n"});
    const absl::StatusOr<client::TxnClient*> client = context.session.transactions();
    if (!client.ok()) return console.Fail(client.status());
    StatementRunner runner(&console, *client, arguments_.Read());
    JsonList results(&console, "results");
    for (const Statement& statement : *script) {
      const absl::Status status = runner.Run(statement, results);
      // RunCli reports output that could not be written. Nothing is committed after it.
      const bool is_written = statement.IsWrite() || console.CheckOutput().ok();
      if (status.ok() && is_written) continue;
      runner.Abandon();
      if (status.ok()) return ExitCode::kFailed;
      return results.Fail(Locate(status, CauseOf(status, *script, statement), runner.commits()));
    }
    if (console.json) results.End(Json::object());
    return ExitCode::kOk;
  }

 private:
  bool has_file() const { return !file_.empty() && file_ != "-"; }
  std::string origin() const { return has_file() ? file_ + ": " : ""; }

  absl::StatusOr<std::vector<Statement>> ReadScript(const Console& console) const {
    std::ifstream file;
    if (has_file()) {
      RETURN_IF_ERROR(CheckReadable(file_));
      file.open(file_, std::ios::binary);
      if (!file) return absl::FailedPreconditionError(file_ + " cannot be opened");
    }
    auto script = ParseTxnScript(has_file() ? &file : &console.in, console.form);
    if (script.ok()) return script;
    return errors::Reworded(script.status(), fmt::format("{}{}; nothing was run", origin(),
                                                         FromAbsl(script.status().message())));
  }

  absl::Status Locate(const absl::Status& status, const Statement& statement,
                      uint64_t commits) const {
    std::string place = fmt::format("line {}", statement.line);
    if (statement.line == 0) place = statement.EndsTransaction() ? "commit" : "begin";
    return errors::Reworded(
        status, fmt::format("{}{}: {}{}", origin(), place, FromAbsl(status.message()),
                            commits == 0 ? ""
                                         : fmt::format("; the script had committed {} before",
                                                       toolkit::Counted(commits, "transaction"))));
  }

  ExitCode Interact(CommandContext& context) const {
    const Console& console = context.console;
    const absl::StatusOr<client::TxnClient*> client = context.session.transactions();
    if (!client.ok()) return console.Fail(client.status());
    console.out << "exit or Ctrl-D quits, help lists the statements; outside of begin ... commit, "
                   "each write commits at once\n"
                << std::flush;
    TerminalLines lines("txn> ", [](std::string_view before, std::string_view) {
      return ShellCompletion::Candidates{CompleteStatement(before)};
    });
    StatementRunner runner(&console, *client, arguments_.Read());
    StatementOrder order;
    for (std::string line; lines.Next(line);) {
      const absl::StatusOr<std::optional<Statement>> parsed = ParseStatement(line, console.form);
      if (parsed.ok() && !parsed->has_value()) continue;
      if (parsed.ok() && (*parsed)->kind == Statement::Kind::kExit) break;
      JsonList results(&console, "results");
      absl::Status status = parsed.ok() ? order.Accept(**parsed) : parsed.status();
      // The lines that follow may have been pasted with it, and must not commit without it.
      if (!status.ok() && (order.is_open() || StartsWithBegin(line))) {
        if (!order.is_open()) order.Accept({.kind = Statement::Kind::kBegin}).IgnoreError();
        runner.Fail();
      }
      if (status.ok() && (*parsed)->kind == Statement::Kind::kHelp) {
        console.out << StatementHelp();
      } else {
        if (status.ok()) status = runner.Run(**parsed, results);
        if (!status.ok()) results.Fail(status);
        if (status.ok() && console.json) results.End(Json::object());
      }
      console.out << std::flush;
      lines.set_prompt(order.is_open() ? "txn*> " : "txn> ");
    }
    runner.Abandon();
    if (order.is_open()) console.err << "flotilla: the open transaction was rolled back\n";
    return ExitCode::kOk;
  }

  std::string file_;
  TxnArguments arguments_;
  bool check_ = false;
};

}  // namespace

void DeclareTxnCommand(CommandTree& tree) {
  tree.Add<TxnCommand>(tree.root(), "txn", "Run transactions, interactively or from a script");
}

}  // namespace flotilla::cli
