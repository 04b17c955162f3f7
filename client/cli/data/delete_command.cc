// `flotilla kv delete`: keys, a range, or all keys of one kind in a keyspace.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/left_out.h"
#include "client/cli/option_values.h"
#include "client/sdk/txn/engine.h"
#include "client/toolkit/table.h"
#include "common/base/request_sources.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// Deletes a range of transactional keys in key order, in transactions of a bounded size. Unlike
// TxnClient::DeleteRange it leaves older snapshots intact and respects the locks of others.
class TxnRangeDeleter {
 public:
  TxnRangeDeleter(const CommandContext* context, client::TxnClient* client, client::Range range)
      : context_(*context), client_(*client), rest_(std::move(range)) {}

  // The number of keys. An error says which keys were deleted before it.
  absl::StatusOr<uint64_t> Run() {
    // Ctrl-C takes effect between two transactions, when the progress is known.
    context_.processes.CatchInterrupts();
    ProgressBar progress(context_.console, context_.clock, "deleted", /*total=*/0);
    absl::Status status = FindEnd();
    while (status.ok() && !is_done_) {
      batch_.clear();
      status = context_.processes.Pause(env::Duration::zero()) ? absl::CancelledError("interrupted")
                                                               : DeleteBatch();
      progress.Update(deleted_, deleted_);
    }
    if (!status.ok()) return WithProgress(status, DescribeProgress(status));
    progress.Finish(deleted_);
    return deleted_;
  }

 private:
  static constexpr uint64_t kBatchKeys = 4096;
  static constexpr uint64_t kBatchBytes = 1 << 20;

  // Without this bound, a client that appends keys could keep the deletion running for ever.
  absl::Status FindEnd() {
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, client_.OpenSnapshot());
    ASSIGN_OR_RETURN(const client::Snapshot::Pairs last,
                     snapshot.Scan(rest_, {.limit = 1, .reverse = true, .key_only = true}));
    is_done_ = last.empty();
    if (!is_done_) rest_.end = last.front().key + '\0';
    return absl::OkStatus();
  }

  // The transaction reads the keys that it deletes, so the count is exact.
  absl::Status DeleteBatch() {
    RETURN_IF_ERROR(client_.Run([this](client::Transaction& txn) -> absl::Status {
      ASSIGN_OR_RETURN(
          batch_,
          txn.Scan(rest_, {.limit = kBatchKeys, .key_only = true, .max_bytes = kBatchBytes}));
      for (const client::KeyValue& row : batch_) RETURN_IF_ERROR(txn.Delete(row.key));
      return absl::OkStatus();
    }));
    deleted_ += batch_.size();
    if (!batch_.empty()) rest_.start = batch_.back().key + '\0';
    is_done_ = batch_.empty() || rest_.start == rest_.end;
    return absl::OkStatus();
  }

  std::string DescribeProgress(const absl::Status& failure) const {
    const Console& console = context_.console;
    std::vector<std::string> parts;
    if (deleted_ > 0) {
      parts.push_back(fmt::format("{}, up to and including {}", toolkit::Counted(deleted_, "key"),
                                  console.Text(rest_.start.substr(0, rest_.start.size() - 1))));
    }
    if (client::IsUndetermined(failure) && !batch_.empty()) {
      parts.push_back(
          fmt::format("all or none of the {} from {} to {}", toolkit::Counted(batch_.size(), "key"),
                      console.Text(batch_.front().key), console.Text(batch_.back().key)));
    }
    if (parts.empty()) return "no key was deleted";
    return fmt::format("deleted {}; run the command again to delete the rest",
                       fmt::join(parts, ", and "));
  }

  const CommandContext& context_;
  client::TxnClient& client_;
  client::Range rest_;
  client::Snapshot::Pairs batch_;  // The keys of the latest transaction.
  uint64_t deleted_ = 0;
  bool is_done_ = false;
};

class DeleteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("keys", keys_, "Keys");
    range_.Declare(app);
    start_ = app.get_option("--start");
    end_ = app.get_option("--end");
    app.add_flag("--all", all_, "Delete all raw keys of the keyspace, or all transactional ones");
    app.add_flag("--yes", yes_,
                 "Do not ask on a terminal before deleting all keys or a range with an open bound");
    hint_.Declare(app);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (keys_.empty() + !range_.is_given() + !all_ != 2) {
      return Misuse("kv delete needs keys, or a range, or --all, and only one of them");
    }
    Result result{{{"deleted", true}}, ""};
    RETURN_IF_ERROR(keys_.empty() ? DeleteRange(context, result) : DeleteKeys(context, result));
    return result;
  }

  absl::Status DeleteKeys(CommandContext& context, Result& result) const {
    std::vector<std::string> keys;
    for (const std::string& text : keys_) {
      ASSIGN_OR_RETURN(keys.emplace_back(), toolkit::FromText(text, context.console.form));
    }
    if (context.transactional) {
      std::vector<client::GroupMutation> deletions;
      deletions.reserve(keys.size());
      for (const std::string& key : keys) deletions.push_back(client::GroupMutation::Delete(key));
      RETURN_IF_ERROR(WriteInTransaction(context, {}, deletions, result.json).status());
    } else {
      ASSIGN_OR_RETURN(client::RawClient* const client, context.session.raw());
      const absl::Status status = client->BatchDelete(keys);
      if (!status.ok()) return keys.size() == 1 ? status : MaybePartial(status);
    }
    hint_.Report(context,
                 {.heading = "not deleted",
                  .keys = std::move(keys),
                  .is_quick = true,
                  .includes_other_keyspaces = false},
                 result.json);
    return absl::OkStatus();
  }

  absl::Status DeleteRange(CommandContext& context, Result& result) const {
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(context.console.form));
    if (!range.end.empty() && range.start > range.end) {
      return absl::InvalidArgumentError(
          "the range's start is greater than its end; keys are ordered by their bytes, and nothing "
          "was deleted");
    }
    const bool is_open = all_ || start_->empty() != end_->empty();
    if (is_open && context.console.in_is_terminal && !yes_) RETURN_IF_ERROR(Ask(context, range));
    std::optional<uint64_t> count;
    if (context.transactional) {
      ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
      // Stores cannot tell these transactions from others, which they do not audit.
      if (auto* const engine = static_cast<client::txn::Engine*>(client->engine())) {
        engine->core().set_request_source(kRangeDeletionSource);
      }
      ASSIGN_OR_RETURN(count, TxnRangeDeleter(&context, client, range).Run());
    } else {
      ASSIGN_OR_RETURN(client::RawClient* const client, context.session.raw());
      count = CountRaw(context, *client, range);
      RETURN_IF_ERROR(MaybePartial(client->DeleteRange(range)));
    }
    if (count) result.json["keys"] = *count;
    result.text = count ? fmt::format("deleted {}\n", toolkit::Counted(*count, "key"))
                        : "deleted the range; its keys could not be counted within --timeout\n";
    hint_.Report(context, {.heading = "not deleted", .range = range}, result.json);
    return absl::OkStatus();
  }

  absl::Status Ask(CommandContext& context, const client::Range& range) const {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(client::RawClient* const client, context.session.raw());
    std::string what = "transactional keys";
    if (!context.transactional) {
      const std::optional<uint64_t> count = CountRaw(context, *client, range);
      what = count ? toolkit::Counted(*count, "key") : "keys, too many to count,";
    }
    const client::ClientOptions& options = context.client_options;
    what += options.api_version == client::ApiVersion::kV1 ? " of API V1"
                                                           : " of the keyspace " + options.keyspace;
    if (!range.start.empty()) what += fmt::format(" from {} on", console.Text(range.start));
    if (!range.end.empty()) what += " before " + console.Text(range.end);
    return Confirm(console, /*yes=*/false, fmt::format("This deletes all {}.", what));
  }

  // Counting reads the whole range. If that takes too long, the range is still deleted.
  static std::optional<uint64_t> CountRaw(const CommandContext& context, client::RawClient& client,
                                          const client::Range& range) {
    const auto checksum = client.ComputeChecksum(range, {context.client_options.timeout});
    return checksum.ok() ? std::optional(checksum->keys) : std::nullopt;
  }

  // Each region deletes its raw keys by itself.
  static absl::Status MaybePartial(const absl::Status& status) {
    if (status.ok() || absl::IsInvalidArgument(status)) return status;
    return WithProgress(status, "some of the keys may be deleted; run the command again");
  }

  std::vector<std::string> keys_;
  RangeArguments range_;
  const CLI::Option* start_ = nullptr;
  const CLI::Option* end_ = nullptr;
  bool all_ = false;
  bool yes_ = false;
  LeftOutHint hint_;
};

}  // namespace

void DeclareDeleteCommand(CommandTree& tree, CLI::App& kv) {
  tree.Add<DeleteCommand>(kv, "delete", "Delete keys or a range");
}

}  // namespace flotilla::cli
