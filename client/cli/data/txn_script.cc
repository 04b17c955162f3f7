#include "client/cli/data/txn_script.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "client/cli/option_values.h"
#include "client/toolkit/text_lines.h"
#include "client/toolkit/time_text.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::cli {
namespace {

using StatementKind = Statement::Kind;

// The whole script is held in memory.
constexpr uint64_t kMaxScriptBytes = 256 << 20;
constexpr size_t kMaxStatements = 2'000'000;
constexpr double kMaxAgoSeconds = 365.0 * 86400;

struct StatementSyntax {
  std::string_view name;
  StatementKind kind;
  std::string_view usage;
  // Separated by spaces. Statements without options take any word as an argument.
  std::string_view options = {};
};

constexpr StatementSyntax kStatementSyntax[] = {
    {"begin", StatementKind::kBegin, "[optimistic | pessimistic | --at WHEN | --ago TIME]",
     "--at --ago"},
    {"get", StatementKind::kGet, "KEY... [--for-update | --at WHEN | --ago TIME]",
     "--for-update --at --ago"},
    {"scan", StatementKind::kScan,
     "[--start KEY] [--end KEY] [--prefix KEY] [--limit N] [--reverse] [--keys-only] [--at "
     "TIMESTAMP | --ago TIME]",
     "--start --end --prefix --limit --reverse --keys-only --at --ago"},
    {"put", StatementKind::kPut, "KEY VALUE"},
    {"insert", StatementKind::kInsert, "KEY VALUE"},
    {"delete", StatementKind::kDelete, "KEY...", "--"},
    {"savepoint", StatementKind::kSavepoint, "NAME"},
    {"rollback", StatementKind::kRollback, "[to NAME]"},
    {"commit", StatementKind::kCommit, ""},
    {"help", StatementKind::kHelp, ""},
    {"exit", StatementKind::kExit, ""},
};

bool IsKeyword(std::string_view word, std::string_view keyword) {
  return absl::EqualsIgnoreCase(ToAbsl(word), ToAbsl(keyword));
}

const StatementSyntax* FindSyntax(std::string_view name) {
  for (const StatementSyntax& syntax : kStatementSyntax) {
    if (IsKeyword(IsKeyword(name, "quit") ? "exit" : name, syntax.name)) return &syntax;
  }
  return nullptr;
}

std::vector<std::string> OptionNamesOf(const StatementSyntax& syntax) {
  return absl::StrSplit(ToAbsl(syntax.options), ' ', absl::SkipEmpty());
}

std::string UsageOf(const StatementSyntax& syntax) {
  return fmt::format("{}{}{}", syntax.name, syntax.usage.empty() ? "" : " ", syntax.usage);
}

std::string ShownWord(std::string_view word) {
  constexpr size_t kShown = 40;
  return fmt::format("'{}{}'", toolkit::ToText(word.substr(0, kShown)),
                     word.size() > kShown ? "..." : "");
}

// Makes a statement of the words of one line.
class StatementParser {
 public:
  StatementParser(const StatementSyntax* syntax, toolkit::ByteForm form)
      : syntax_(*syntax), form_(form), statement_{.kind = syntax->kind} {}

  absl::StatusOr<Statement> Parse(std::vector<std::string> words) && {
    RETURN_IF_ERROR(SortWords(std::move(words)));
    RETURN_IF_ERROR(ReadSnapshot());
    RETURN_IF_ERROR(ReadArguments());
    return std::move(statement_);
  }

 private:
  absl::Status Wrong(std::string_view what) const {
    return absl::InvalidArgumentError(fmt::format("{}; usage: {}", what, UsageOf(syntax_)));
  }

  absl::Status SortWords(std::vector<std::string> words) {
    const bool has_dashes = statement_.IsWrite() && words.size() == 4 && words[1] == "--";
    bool takes_options = has_dashes || !syntax_.options.empty();
    for (size_t i = 1; i < words.size(); ++i) {
      if (!takes_options || !words[i].starts_with("--")) {
        plain_.push_back(std::move(words[i]));
        continue;
      }
      if (words[i] == "--") {
        // Else the words of a comment as in SQL would be keys to delete.
        if (!plain_.empty()) return Wrong("-- belongs before the first key; comments start with #");
        takes_options = false;
        continue;
      }
      const size_t sign = words[i].find('=');
      const std::string name = words[i].substr(0, sign);
      if (name == "--" || !absl::c_linear_search(OptionNamesOf(syntax_), name)) {
        return Wrong("there is no option " + ShownWord(name));
      }
      const bool is_flag = name == "--for-update" || name == "--reverse" || name == "--keys-only";
      std::string value;
      if (sign != std::string::npos) {
        if (is_flag) return Wrong(name + " takes no value");
        value = words[i].substr(sign + 1);
      } else if (!is_flag) {
        if (++i == words.size()) return Wrong(name + " needs a value");
        value = words[i];
      }
      if (!is_flag && value.empty()) return Wrong(name + " is empty; for the default, omit it");
      if (!options_.emplace(name, std::move(value)).second) return Wrong(name + " is given twice");
    }
    // As in SQL. Reading the keys "for" and "update" instead would silently take no lock.
    const size_t count = plain_.size();
    if (syntax_.kind == StatementKind::kGet && takes_options && count > 2 &&
        IsKeyword(plain_[count - 2], "for") && IsKeyword(plain_[count - 1], "update")) {
      plain_.resize(count - 2);
      options_["--for-update"];
    }
    return absl::OkStatus();
  }

  absl::Status ReadSnapshot() {
    if (options_.count("--at") + options_.count("--ago") + options_.count("--for-update") > 1) {
      return Wrong("the options exclude each other");
    }
    statement_.for_update = options_.contains("--for-update");
    client::SnapshotOptions snapshot;
    if (options_.contains("--at")) {
      // An age counts from the cluster's time.
      if (const auto age = toolkit::ParseAge(options_["--at"])) {
        snapshot.staleness = std::chrono::ceil<std::chrono::milliseconds>(*age);
      } else {
        ASSIGN_OR_RETURN(snapshot.timestamp, ParseTimestamp(options_["--at"]));
      }
      statement_.snapshot = snapshot;
    } else if (options_.contains("--ago")) {
      ASSIGN_OR_RETURN(const double seconds, config::ParseSeconds(options_["--ago"]));
      if (seconds > kMaxAgoSeconds) return Wrong("--ago is limited to 365d");
      snapshot.staleness = ToMillis(seconds);
      statement_.snapshot = snapshot;
    }
    return absl::OkStatus();
  }

  absl::Status Expect(size_t min, size_t max) const {
    if (plain_.size() < min)
      return Wrong("an argument is missing (a # starts a comment unless it is quoted)");
    if (plain_.size() <= max) return absl::OkStatus();
    return Wrong(fmt::format("unexpected {}{}", ShownWord(plain_[max]),
                             statement_.IsWrite() ? " (quote text that has spaces)" : ""));
  }

  absl::Status ReadArguments() {
    switch (syntax_.kind) {
      case StatementKind::kBegin:
        return ReadMode();
      case StatementKind::kGet:
      case StatementKind::kDelete:
        RETURN_IF_ERROR(Expect(1, SIZE_MAX));
        return ReadBytes(plain_.size());
      case StatementKind::kPut:
      case StatementKind::kInsert:
        RETURN_IF_ERROR(Expect(2, 2));
        return ReadBytes(1);
      case StatementKind::kScan:
        return ReadScan();
      case StatementKind::kSavepoint:
        statement_.arguments = plain_;
        return Expect(1, 1);
      case StatementKind::kRollback:
        if (plain_.empty() || !IsKeyword(plain_[0], "to")) return Expect(0, 0);
        if (plain_.size() == 3 && IsKeyword(plain_[1], "savepoint")) plain_.erase(plain_.begin());
        statement_.kind = StatementKind::kRollbackTo;
        statement_.arguments = {plain_.back()};
        return Expect(2, 2);
      default:
        return Expect(0, 0);
    }
  }

  absl::Status ReadMode() {
    if (plain_.empty() || statement_.snapshot) return Expect(0, 0);
    if (IsKeyword(plain_[0], "optimistic")) statement_.mode = client::TxnMode::kOptimistic;
    if (IsKeyword(plain_[0], "pessimistic")) statement_.mode = client::TxnMode::kPessimistic;
    return Expect(0, statement_.mode ? 1 : 0);
  }

  // The first `keys` arguments are keys.
  absl::Status ReadBytes(size_t keys) {
    for (size_t i = 0; i < plain_.size(); ++i) {
      ASSIGN_OR_RETURN(std::string bytes, toolkit::FromText(plain_[i], form_));
      if (i < keys && (bytes.empty() || bytes.size() > client::kMaxKeyBytes)) {
        return absl::InvalidArgumentError(fmt::format("the key has {} bytes; keys have 1 to {}",
                                                      bytes.size(), client::kMaxKeyBytes));
      }
      statement_.arguments.push_back(std::move(bytes));
    }
    return absl::OkStatus();
  }

  absl::Status ReadScan() {
    RETURN_IF_ERROR(Expect(0, 0));
    client::Range range;
    if (options_.contains("--prefix")) {
      if (options_.contains("--start") || options_.contains("--end")) {
        return Wrong("--prefix excludes --start and --end");
      }
      ASSIGN_OR_RETURN(const std::string prefix, toolkit::FromText(options_["--prefix"], form_));
      range = client::PrefixRange(prefix);
    } else {
      ASSIGN_OR_RETURN(range.start, toolkit::FromText(options_["--start"], form_));
      ASSIGN_OR_RETURN(range.end, toolkit::FromText(options_["--end"], form_));
    }
    if (!range.end.empty() && range.start > range.end) {
      return absl::InvalidArgumentError(
          "--start is greater than --end; it is the lower bound also with --reverse");
    }
    statement_.arguments = {std::move(range.start), std::move(range.end)};
    client::ScanOptions& scan = statement_.scan;
    if (options_.contains("--limit") &&
        (!absl::SimpleAtoi(options_["--limit"], &scan.limit) || scan.limit > INT64_MAX)) {
      return Wrong(ShownWord(options_["--limit"]) + " is not a number of rows");
    }
    scan.reverse = options_.contains("--reverse");
    scan.key_only = options_.contains("--keys-only");
    return absl::OkStatus();
  }

  const StatementSyntax& syntax_;
  const toolkit::ByteForm form_;
  Statement statement_;
  std::vector<std::string> plain_;
  std::map<std::string, std::string> options_;
};

absl::Status ScriptError(uint64_t line, std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("line {}: {}", line, what));
}

// A script without `begin` is one transaction.
absl::Status EncloseScript(std::vector<Statement>& script) {
  const auto is_begin = [](const Statement& one) { return one.kind == StatementKind::kBegin; };
  if (script.empty() || absl::c_any_of(script, is_begin)) return absl::OkStatus();
  const auto end =
      absl::c_find_if(script, [](const Statement& one) { return one.EndsTransaction(); });
  if (end == script.end()) {
    script.push_back({.kind = StatementKind::kCommit});
  } else if (end + 1 != script.end()) {
    return ScriptError((end + 1)->line,
                       fmt::format("a script without begin is one transaction, which ended on line "
                                   "{}; for several, start each with begin",
                                   end->line));
  }
  script.insert(script.begin(), Statement{.kind = StatementKind::kBegin});
  return absl::OkStatus();
}

}  // namespace

std::string StatementHelp() {
  std::string text;
  for (const StatementSyntax& syntax : kStatementSyntax) text += "  " + UsageOf(syntax) + "\n";
  return text;
}

std::vector<std::string> CompleteStatement(std::string_view before) {
  const absl::StatusOr<std::vector<std::string>> words = toolkit::SplitWords(before);
  std::vector<std::string> candidates;
  if (!words.ok()) return candidates;
  if (words->empty()) {
    for (const StatementSyntax& syntax : kStatementSyntax) candidates.emplace_back(syntax.name);
    return candidates;
  }
  const StatementSyntax* const syntax = FindSyntax(words->front());
  if (syntax == nullptr || syntax->kind == StatementKind::kDelete) return candidates;
  candidates = OptionNamesOf(*syntax);
  if (words->size() > 1) return candidates;
  if (syntax->kind == StatementKind::kRollback) candidates.emplace_back("to");
  if (syntax->kind == StatementKind::kBegin)
    candidates.insert(candidates.end(), {"optimistic", "pessimistic"});
  return candidates;
}

absl::StatusOr<std::optional<Statement>> ParseStatement(std::string_view line,
                                                        toolkit::ByteForm form) {
  ASSIGN_OR_RETURN(std::vector<std::string> words,
                   toolkit::SplitWords(line, toolkit::Syntax::kScript));
  if (words.empty()) return std::optional<Statement>();
  const StatementSyntax* const syntax = FindSyntax(words.front());
  if (syntax == nullptr) {
    return absl::InvalidArgumentError(fmt::format("there is no statement {}; the statements are {}",
                                                  ShownWord(words.front()),
                                                  fmt::join(CompleteStatement(""), ", ")));
  }
  ASSIGN_OR_RETURN(Statement statement, StatementParser(syntax, form).Parse(std::move(words)));
  return std::optional<Statement>(std::move(statement));
}

bool StartsWithBegin(std::string_view line) {
  return absl::StartsWithIgnoreCase(absl::StripLeadingAsciiWhitespace(ToAbsl(line)), "begin");
}

absl::Status StatementOrder::Accept(const Statement& statement) {
  const StatementKind kind = statement.kind;
  const bool names_savepoint =
      kind == StatementKind::kSavepoint || kind == StatementKind::kRollbackTo;
  if (!begin_) {
    if (kind == StatementKind::kBegin) begin_ = statement;
    if (!names_savepoint && !statement.EndsTransaction() && !statement.for_update)
      return absl::OkStatus();
    return absl::InvalidArgumentError("no transaction is open; start one with begin");
  }
  if (kind == StatementKind::kBegin) {
    return absl::InvalidArgumentError(
        "a transaction is open; end it with commit or rollback first");
  }
  if (begin_->snapshot && (statement.IsWrite() || statement.for_update || names_savepoint)) {
    return absl::InvalidArgumentError("a transaction that began with --at or --ago can only read");
  }
  if (kind == StatementKind::kSavepoint) savepoints_.push_back(statement.arguments[0]);
  if (kind == StatementKind::kRollbackTo) {
    const auto found = std::find(savepoints_.rbegin(), savepoints_.rend(), statement.arguments[0]);
    if (found == savepoints_.rend()) {
      return absl::InvalidArgumentError("there is no savepoint " +
                                        ShownWord(statement.arguments[0]));
    }
    savepoints_.erase(found.base(), savepoints_.end());
  }
  if (statement.EndsTransaction()) {
    begin_.reset();
    savepoints_.clear();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Statement>> ParseTxnScript(std::istream* source,
                                                      toolkit::ByteForm form) {
  toolkit::TextLines lines(source, {});
  std::vector<Statement> script;
  for (std::string line; lines.Next(line);) {
    if (lines.source_bytes() > kMaxScriptBytes || script.size() == kMaxStatements) {
      return lines.Error(fmt::format("a script is limited to {} MiB and {} statements; split it",
                                     kMaxScriptBytes >> 20, kMaxStatements));
    }
    absl::StatusOr<std::optional<Statement>> parsed = ParseStatement(line, form);
    if (!parsed.ok()) return lines.Error(FromAbsl(parsed.status().message()));
    if (!parsed->has_value()) continue;
    Statement& statement = script.emplace_back(**std::move(parsed));
    statement.line = lines.number();
    // Whether an exit commits what came before would be a guess.
    if (statement.kind == StatementKind::kHelp || statement.kind == StatementKind::kExit) {
      return lines.Error("help and exit are only for the terminal; remove the line");
    }
  }
  RETURN_IF_ERROR(lines.status());
  RETURN_IF_ERROR(EncloseScript(script));
  StatementOrder order;
  for (const Statement& statement : script) {
    const absl::Status status = order.Accept(statement);
    if (!status.ok()) return ScriptError(statement.line, FromAbsl(status.message()));
  }
  if (!order.is_open()) return script;
  return ScriptError(order.begin().line, "this transaction has no commit or rollback");
}

}  // namespace flotilla::cli
