#include "client/cli/data/kv_keys.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/cli/option_values.h"
#include "client/sdk/range/range_calls.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/pdclient/waiter.h"

namespace flotilla::cli {
namespace {

absl::StatusOr<client::Snapshot> OpenSnapshotFor(client::TxnClient& client,
                                                 KeyView::Options options) {
  if (options.at == 0 && !options.is_long_lived) return client.OpenSnapshot();
  ASSIGN_OR_RETURN(const client::Timestamp now, client.CurrentTimestamp());
  if (options.at > now) {
    return absl::InvalidArgumentError(
        fmt::format("--at {} is in the future; the cluster's timestamp is {}", options.at, now));
  }
  // The client sets its GC barrier at once only for an explicit timestamp.
  return client.OpenSnapshot({.timestamp = options.at == 0 ? now : options.at});
}

absl::StatusOr<std::vector<client::RawClient::Value>> ValuesAt(
    const client::Snapshot& snapshot, const std::vector<std::string>& keys) {
  std::vector<client::RawClient::Value> values;
  if (keys.empty()) return values;
  ASSIGN_OR_RETURN(const client::Snapshot::Pairs pairs, snapshot.BatchGet(keys));
  for (const std::string& key : keys) {
    const auto pair = std::ranges::lower_bound(pairs, key, {}, &client::KeyValue::key);
    values.emplace_back();
    if (pair != pairs.end() && pair->key == key) values.back() = pair->value;
  }
  return values;
}

}  // namespace

void DeclareAtOption(CLI::App& app, client::Timestamp& timestamp) {
  AddAtOption(app, timestamp, "With --transactional: read the keys as of");
}

absl::StatusOr<KeyView> KeyView::Open(const CommandContext& context, Options options) {
  KeyView view;
  ASSIGN_OR_RETURN(view.raw_, context.session.raw());
  ASSIGN_OR_RETURN(view.data_sets_, context.session.data_sets());
  ASSIGN_OR_RETURN(view.regions_, context.regions());
  if (!context.transactional) return view;
  ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
  ASSIGN_OR_RETURN(client::Snapshot snapshot, OpenSnapshotFor(*client, options));
  view.snapshot_ = std::make_unique<const client::Snapshot>(std::move(snapshot));
  return view;
}

absl::StatusOr<client::RawClient::Value> KeyView::Get(const std::string& key) const {
  return snapshot_ ? snapshot_->Get(key) : raw_->Get(key);
}

absl::StatusOr<std::vector<client::RawClient::Value>> KeyView::GetAll(
    const std::vector<std::string>& keys) const {
  return snapshot_ ? ValuesAt(*snapshot_, keys) : raw_->GroupGet(keys);
}

client::ScanPager KeyView::Scan(const client::Range& range,
                                const client::ScanOptions& options) const {
  return snapshot_ ? client::ScanPager(*snapshot_, range, options)
                   : client::ScanPager(*raw_, range, options);
}

absl::StatusOr<std::unique_ptr<toolkit::RangeReader>> KeyView::Read(
    const client::Range& range, toolkit::RangeReader::Options options) const {
  ASSIGN_OR_RETURN(std::vector<client::Range> parts, toolkit::CutByRegions(*regions_, range));
  if (snapshot_)
    return std::make_unique<toolkit::RangeReader>(snapshot_.get(), std::move(parts), options);
  return std::make_unique<toolkit::RangeReader>(data_sets_, std::move(parts), options);
}

absl::StatusOr<client::RangeSums> KeyView::Sum(const client::Range& range, size_t scans) const {
  pdclient::Waiter<client::RangeSums> sums;
  if (snapshot_) {
    client::SumSnapshot(source(), {range.start, range.end}, scans, sums.callback());
  } else {
    data_sets_->SumAsync(range, {}, sums.callback());
  }
  return sums.Wait();
}

absl::StatusOr<client::RangeSums> KeyView::ReadAndSum(const client::Range& range,
                                                      size_t scans) const {
  ASSIGN_OR_RETURN(const std::unique_ptr<toolkit::RangeReader> reader,
                   Read(range, {.order = toolkit::RangeReader::Order::kAny, .scans = scans}));
  client::RangeSums sums;
  while (true) {
    ASSIGN_OR_RETURN(const client::TimedPairs pairs, reader->NextPage());
    if (pairs.empty()) return sums;
    for (const client::TimedPair& pair : pairs) sums += SumOf(pair);
  }
}

client::RangeSums KeyView::SumOf(const client::TimedPair& pair) const {
  if (!snapshot_) return data_sets_->SumOf(pair.key, pair.value);
  return client::SumOfPair(source().core->codec(), pair.key, pair.value);
}

void KeyView::AddTimestamp(Json& json) const {
  if (snapshot_) toolkit::AddUint64(json, "timestamp", snapshot_->timestamp());
}

void KeyView::ReportTimestamp(const Console& console, Json& json) const {
  AddTimestamp(json);
  if (snapshot_) console.err << "flotilla: read at timestamp " << snapshot_->timestamp() << '\n';
}

absl::StatusOr<client::GroupCasResult> WriteInTransaction(
    const CommandContext& context, const std::vector<client::GroupCondition>& conditions,
    const std::vector<client::GroupMutation>& mutations, Json& json) {
  ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
  std::vector<std::string> keys;
  keys.reserve(conditions.size());
  for (const client::GroupCondition& condition : conditions) keys.push_back(condition.key);
  client::GroupCasResult result;
  const auto attempt = [&](client::Transaction& txn) -> absl::Status {
    ASSIGN_OR_RETURN(result.current, ValuesAt(txn, keys));
    result.swapped =
        std::ranges::equal(result.current, conditions, {}, {}, &client::GroupCondition::expected);
    if (!result.swapped) return absl::OkStatus();
    for (const client::GroupMutation& one : mutations) {
      RETURN_IF_ERROR(one.value ? txn.Put(one.key, *one.value) : txn.Delete(one.key));
    }
    // The conditions must still hold at the commit, also on keys that are not written.
    return keys.empty() ? absl::OkStatus() : txn.Lock(keys);
  };
  client::CommitResult commit;
  RETURN_IF_ERROR(client->Run(attempt, {}, &commit));
  if (result.swapped) toolkit::AddUint64(json, "commit_ts", commit.commit_ts);
  return result;
}

absl::Status WithProgress(const absl::Status& status, std::string_view progress) {
  return errors::Reworded(status, fmt::format("{}; {}", FromAbsl(status.message()), progress));
}

}  // namespace flotilla::cli
