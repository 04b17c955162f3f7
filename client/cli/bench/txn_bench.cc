#include "client/cli/bench/txn_bench.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "flotilla/client/scan_iterator.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

constexpr int64_t kOpeningBalance = 1000;
// Balances may be negative, so that every transfer writes. Larger numbers are other data.
constexpr int64_t kBalanceLimit = int64_t{1} << 40;

absl::StatusOr<int64_t> BalanceOf(const client::KeyValue& account) {
  int64_t balance = 0;
  // It ignores the padding.
  if (absl::SimpleAtoi(ToAbsl(account.value), &balance) && balance > -kBalanceLimit &&
      balance < kBalanceLimit) {
    return balance;
  }
  return absl::FailedPreconditionError(
      fmt::format("the key {} holds no balance; use another --key-prefix for bank",
                  toolkit::ToText(account.key)));
}

class TxnBenchClient final : public BenchClient {
 public:
  TxnBenchClient(client::TxnClient* client, TxnBenchOptions options)
      : client_(*client), options_(std::move(options)) {}

  void Start(BenchCall& call) override {
    if (call.operation == BenchOperation::kRead && (snapshot_ || options_.reads_latest)) {
      const auto finish = [&call](absl::StatusOr<Value> value) {
        call.counts.not_found = value.ok() && !value->has_value();
        call.Finish(value.status());
      };
      return snapshot_ ? snapshot_->GetAsync(call.key, {}, finish)
                       : client_.GetAsync(call.key, {}, finish);
    }
    client_.RunAsync(
        [this, &call](client::Transaction& txn, Done done) {
          ++call.counts.conflicts;
          Attempt(call, txn, std::move(done));
        },
        options_.txn,
        [&call](absl::StatusOr<client::CommitResult> commit) {
          // Every attempt was counted; the last one may have ended otherwise.
          if (call.counts.conflicts > 0 && !client::IsRetryable(commit.status()))
            --call.counts.conflicts;
          if (commit.ok()) call.counts.commit_mode = commit->mode;
          call.Finish(commit.status());
        });
  }

  absl::StatusOr<bool> IsEmpty(const client::Range& range) override {
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, client_.OpenSnapshot());
    ASSIGN_OR_RETURN(const Pairs found, snapshot.Scan(range, {.limit = 1, .key_only = true}));
    return found.empty();
  }
  absl::StatusOr<uint64_t> Count(const client::Range& range) override {
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, client_.OpenSnapshot());
    client::ScanIterator rows(snapshot, range, {.key_only = true});
    uint64_t count = 0;
    while (rows.Next()) ++count;
    RETURN_IF_ERROR(rows.status());
    return count;
  }
  absl::Status DeleteRange(const client::Range& range) override {
    return client_.DeleteRange(range);
  }
  void SetLoading(bool /*is_loading*/) override {}

  absl::Status Prepare() override {
    if (options_.bench.workload.is_snapshot) {
      ASSIGN_OR_RETURN(client::Snapshot snapshot,
                       client_.OpenSnapshot({.read_from = options_.read_from}));
      snapshot_.emplace(std::move(snapshot));
    }
    if (!is_bank()) return absl::OkStatus();
    ASSIGN_OR_RETURN(before_, Audit());
    if (before_.accounts == options_.bench.keys) return absl::OkStatus();
    return absl::FailedPreconditionError(
        fmt::format("{} of {} accounts exist; run without --no-load, or with another --key-prefix",
                    before_.accounts, options_.bench.keys));
  }

  absl::Status Verify(Json& json, std::string& text) override {
    if (!is_bank()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const Books after, Audit());
    json["sum_before"] = before_.sum;
    json["sum_after"] = after.sum;
    if (after.sum != before_.sum || after.accounts != before_.accounts) {
      return absl::DataLossError(
          fmt::format("{} accounts held {} before the run, {} hold {} after it", before_.accounts,
                      before_.sum, after.accounts, after.sum));
    }
    text += fmt::format("the sum of all balances is unchanged: {}\n", after.sum);
    return absl::OkStatus();
  }

 private:
  using Value = client::TxnClient::Value;
  using Pairs = client::Snapshot::Pairs;
  using Done = client::TxnClient::StatusCallback;

  struct Books {
    uint64_t accounts = 0;
    int64_t sum = 0;
  };

  bool is_bank() const { return options_.bench.workload.transfer > 0; }
  std::string BalanceText(int64_t balance) const {
    std::string text = std::to_string(balance);
    if (text.size() < options_.bench.value_size) text.resize(options_.bench.value_size, ' ');
    return text;
  }

  void Attempt(BenchCall& call, client::Transaction& txn, Done done) {
    switch (call.operation) {
      case BenchOperation::kRead:
        return txn.GetAsync(call.key, {},
                            [&call, done = std::move(done)](absl::StatusOr<Value> value) mutable {
                              call.counts.not_found = value.ok() && !value->has_value();
                              std::move(done)(value.status());
                            });
      case BenchOperation::kScan:
        return txn.ScanAsync({call.key, call.other_key}, {.limit = call.amount},
                             [&call, done = std::move(done)](absl::StatusOr<Pairs> pairs) mutable {
                               call.counts.rows = pairs.ok() ? pairs->size() : 0;
                               std::move(done)(pairs.status());
                             });
      case BenchOperation::kReadModifyWrite:
        return ReadToWrite(
            txn, {call.key},
            [&call, &txn, done = std::move(done)](absl::StatusOr<Pairs> pairs) mutable {
              std::move(done)(pairs.ok() ? txn.Put(call.key, call.value) : pairs.status());
            });
      case BenchOperation::kTransfer:
        return ReadToWrite(
            txn, {call.key, call.other_key},
            [this, &call, &txn, done = std::move(done)](absl::StatusOr<Pairs> pairs) mutable {
              std::move(done)(pairs.ok() ? Transfer(call, txn, *pairs) : pairs.status());
            });
      default:
        // Only the load of a bank writes without reading.
        return std::move(done)(is_bank() ? txn.Put(call.key, BalanceText(kOpeningBalance))
                                         : txn.Put(call.key, call.value));
    }
  }

  // An optimistic commit checks the keys that it writes, so these reads need no lock.
  void ReadToWrite(client::Transaction& txn, const std::vector<std::string>& keys,
                   client::TxnClient::Callback<Pairs> callback) const {
    if (options_.txn.mode == client::TxnMode::kOptimistic) {
      return txn.BatchGetAsync(keys, {}, std::move(callback));
    }
    txn.BatchGetForUpdateAsync(keys, {}, std::move(callback));
  }

  absl::Status Transfer(const BenchCall& call, client::Transaction& txn,
                        const Pairs& accounts) const {
    if (accounts.size() != 2) {
      return absl::NotFoundError(fmt::format("the account {} or {} is missing",
                                             toolkit::ToText(call.key),
                                             toolkit::ToText(call.other_key)));
    }
    const auto amount = static_cast<int64_t>(call.amount);
    for (const client::KeyValue& account : accounts) {
      ASSIGN_OR_RETURN(const int64_t balance, BalanceOf(account));
      RETURN_IF_ERROR(txn.Put(account.key,
                              BalanceText(balance + (account.key == call.key ? -amount : amount))));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Books> Audit() {
    const std::string& prefix = options_.bench.key_prefix;
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, client_.OpenSnapshot());
    client::ScanIterator rows(snapshot,
                              {BenchKey(prefix, 0), BenchKey(prefix, options_.bench.keys)});
    Books books;
    while (rows.Next()) {
      ASSIGN_OR_RETURN(const int64_t balance, BalanceOf(*rows));
      ++books.accounts;
      if (__builtin_add_overflow(books.sum, balance, &books.sum)) {
        return absl::OutOfRangeError("the sum of the balances exceeds 64 bits");
      }
    }
    RETURN_IF_ERROR(rows.status());
    return books;
  }

  client::TxnClient& client_;
  const TxnBenchOptions options_;
  std::optional<client::Snapshot> snapshot_;
  Books before_;
};

}  // namespace

void TxnBenchArguments::Declare(CLI::App& app, BenchOptions& bench) {
  txn_.Declare(app);
  app.add_option("--versions", bench.versions,
                 "Number of versions of each transactional key that the load writes")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  app.add_flag(
      "--latest", latest_,
      "Read the newest version of a transactional key in one request, without a timestamp");
  app.add_option("--read-from", read_from_,
                 "Replicas that the workload snapshot reads from; default: leader")
      ->check(CLI::IsMember({"leader", "follower", "any"}));
}

absl::Status TxnBenchArguments::Check(const BenchOptions& bench, bool is_transactional) const {
  if (!is_transactional && (txn_ != TxnArguments() || latest_ || bench.versions != 1)) {
    return absl::InvalidArgumentError(
        "--pessimistic, --commit-mode, --causal, --lock-wait, --versions and --latest need "
        "--transactional");
  }
  if (!read_from_.empty() && !bench.workload.is_snapshot) {
    return absl::InvalidArgumentError("--read-from needs --workload snapshot");
  }
  if (latest_ && bench.workload.NeedsTransactions()) {
    return absl::InvalidArgumentError("--latest does not apply to the workloads bank and snapshot");
  }
  const Workload& workload = bench.workload;
  if (latest_ && workload.read == 0) {
    return absl::InvalidArgumentError("--latest needs a workload that reads single keys");
  }
  if (txn_.has_write_options() && workload.read + workload.scan == 100) {
    return absl::InvalidArgumentError(
        "--pessimistic, --commit-mode and --causal need a workload that writes");
  }
  if (bench.workload.transfer > 0 && bench.keys < 2) {
    return absl::InvalidArgumentError("the workload bank needs --keys 2 or more");
  }
  return txn_.Check();
}

TxnBenchOptions TxnBenchArguments::Read(const BenchOptions& bench) const {
  TxnBenchOptions options{.bench = bench, .txn = txn_.Read(), .reads_latest = latest_};
  if (read_from_ == "follower") options.read_from = client::ReadFrom::kFollower;
  if (read_from_ == "any") options.read_from = client::ReadFrom::kAnyReplica;
  return options;
}

std::unique_ptr<BenchClient> MakeTxnBenchClient(client::TxnClient* client,
                                                TxnBenchOptions options) {
  return std::make_unique<TxnBenchClient>(client, std::move(options));
}

void DescribeCommits(const BenchResult& result, Result& report) {
  using client::CommitMode;
  uint64_t commits = 0;
  Json modes = Json::object();
  std::vector<std::string> parts;
  for (const CommitMode mode : {CommitMode::kOnePhase, CommitMode::kAsync, CommitMode::kTwoPhase}) {
    const uint64_t count = result.commits[static_cast<size_t>(mode)];
    commits += count;
    modes[std::string(CommitModeName(mode))] = count;
    parts.push_back(fmt::format("{} {}", CommitModeName(mode), toolkit::WithCommas(count)));
  }
  report.json["transactional"] = true;
  report.json["commits"] = commits;
  report.json["conflicts"] = result.conflicts;
  report.json["commit_modes"] = std::move(modes);
  report.text += fmt::format("commits {} ({}), conflicts {}\n", toolkit::WithCommas(commits),
                             fmt::join(parts, "; "), toolkit::WithCommas(result.conflicts));
}

}  // namespace flotilla::cli
