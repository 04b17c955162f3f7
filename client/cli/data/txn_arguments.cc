#include "client/cli/data/txn_arguments.h"

#include <CLI/CLI.hpp>
#include <iterator>
#include <vector>

#include "client/cli/option_values.h"

namespace flotilla::cli {
namespace {

// In the order of client::CommitMode.
constexpr std::string_view kCommitModeNames[] = {"auto", "2pc", "async", "1pc"};
static_assert(static_cast<size_t>(client::CommitMode::kOnePhase) + 1 ==
              std::size(kCommitModeNames));

}  // namespace

std::string_view CommitModeName(client::CommitMode mode) {
  return kCommitModeNames[static_cast<size_t>(mode)];
}

void TxnArguments::Declare(CLI::App& app) {
  app.add_flag("--pessimistic", pessimistic_,
               "Transactions lock keys when they read them for update, and wait for other locks");
  const std::vector<std::string> modes(std::begin(kCommitModeNames), std::end(kCommitModeNames));
  app.add_option("--commit-mode", commit_mode_,
                 "How transactions commit; a mode that is not possible falls back to 2pc")
      ->check(CLI::IsMember(modes))
      ->capture_default_str();
  app.add_flag("--causal", causal_,
               "Causal consistency: saves a request to PD before a 1pc or async commit");
  TakeTime(app.add_option("--lock-wait", lock_wait_seconds_,
                          "Maximum time to wait for the lock of another transaction"),
           0, 86400)
      ->capture_default_str();
}

absl::Status TxnArguments::Check() const {
  if (!causal_ || commit_mode_ != "2pc") return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--causal does not apply to --commit-mode 2pc, which always gets its timestamp from PD");
}

client::TxnOptions TxnArguments::Read() const {
  client::TxnOptions options;
  if (pessimistic_) options.mode = client::TxnMode::kPessimistic;
  for (size_t i = 0; i < std::size(kCommitModeNames); ++i) {
    if (kCommitModeNames[i] == commit_mode_)
      options.commit_mode = static_cast<client::CommitMode>(i);
  }
  options.causal_consistency = causal_;
  options.lock_wait_timeout = ToMillis(lock_wait_seconds_);
  return options;
}

}  // namespace flotilla::cli
