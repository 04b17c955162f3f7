// The statements of `flotilla txn`: their syntax, and the order in which they may follow each
// other. Nothing here reaches the cluster. Not thread-safe.
#ifndef FLOTILLA_CLIENT_CLI_DATA_TXN_SCRIPT_H_
#define FLOTILLA_CLIENT_CLI_DATA_TXN_SCRIPT_H_

#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/toolkit/byte_text.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::cli {

struct Statement {
  enum class Kind {
    kBegin,
    kGet,
    kScan,
    kPut,
    kInsert,
    kDelete,
    kSavepoint,
    kRollbackTo,
    kCommit,
    kRollback,
    kHelp,
    kExit
  };

  bool IsWrite() const {
    return kind == Kind::kPut || kind == Kind::kInsert || kind == Kind::kDelete;
  }
  bool EndsTransaction() const { return kind == Kind::kCommit || kind == Kind::kRollback; }

  Kind kind = Kind::kBegin;
  // Zero: typed at a terminal, or the begin or commit that a script implies.
  uint64_t line = 0;
  // get and delete take keys, put and insert a key and a value, scan a start and an end. A
  // savepoint takes its name.
  std::vector<std::string> arguments{};
  // The mode that begin names. If it is unset, the command line decides.
  std::optional<client::TxnMode> mode{};
  // Set if begin, get or scan has --at or --ago.
  std::optional<client::SnapshotOptions> snapshot{};
  client::ScanOptions scan{.limit = 100};
  bool for_update = false;
};

// A line for each statement.
std::string StatementHelp();
// The words that may follow `before` on a line.
std::vector<std::string> CompleteStatement(std::string_view before);

// None: a blank line or a comment. InvalidArgument says what is wrong.
absl::StatusOr<std::optional<Statement>> ParseStatement(std::string_view line,
                                                        toolkit::ByteForm form);

// Also if the rest cannot be parsed.
bool StartsWithBegin(std::string_view line);

// Follows a sequence of statements.
class StatementOrder {
 public:
  // InvalidArgument: the statement cannot come next; the state is unchanged then.
  absl::Status Accept(const Statement& statement);

  bool is_open() const { return begin_.has_value(); }
  // REQUIRES: is_open().
  const Statement& begin() const { return *begin_; }

 private:
  std::optional<Statement> begin_;
  std::vector<std::string> savepoints_;
};

// A whole script, in a valid order, without help and exit. If it has no `begin`, it is enclosed in
// one transaction. Errors name the line.
absl::StatusOr<std::vector<Statement>> ParseTxnScript(std::istream* source, toolkit::ByteForm form);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_TXN_SCRIPT_H_
