// The options of transactions that `flotilla txn` and `flotilla bench` share.
#ifndef FLOTILLA_CLIENT_CLI_DATA_TXN_ARGUMENTS_H_
#define FLOTILLA_CLIENT_CLI_DATA_TXN_ARGUMENTS_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "flotilla/client/txn_types.h"

namespace CLI {
class App;
}

namespace flotilla::cli {

// As --commit-mode takes it.
std::string_view CommitModeName(client::CommitMode mode);

class TxnArguments {
 public:
  void Declare(CLI::App& app);
  // InvalidArgument: one option cancels the effect of another.
  absl::Status Check() const;
  client::TxnOptions Read() const;
  // Whether an option is set that only affects transactions that write.
  bool has_write_options() const { return pessimistic_ || causal_ || commit_mode_ != "auto"; }

  bool operator==(const TxnArguments&) const = default;

 private:
  bool pessimistic_ = false;
  bool causal_ = false;
  std::string commit_mode_ = "auto";
  double lock_wait_seconds_ = 10;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_TXN_ARGUMENTS_H_
