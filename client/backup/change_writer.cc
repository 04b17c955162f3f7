#include "client/backup/change_writer.h"

#include "absl/cleanup/cleanup.h"
#include "client/sdk/txn/committer.h"
#include "client/sdk/txn/release.h"
#include "common/base/key_group.h"
#include "common/errors/errors.h"

namespace flotilla::backup {
namespace {

namespace txn = client::txn;
using feed::v1::Event;

// The rows as a part of the transaction.
absl::StatusOr<txn::CommitPlan> PlanOf(const txn::TxnIdentity& identity,
                                       const client::KeyCodec& codec,
                                       const std::vector<Row>& rows) {
  const auto owner = std::make_shared<std::pair<txn::TxnIdentity, txn::WriteBuffer>>(
      identity, txn::WriteBuffer(UINT64_MAX));
  for (const Row& row : rows) {
    auto value = row.is_deleted ? std::nullopt : std::optional<std::string>(row.value);
    RETURN_IF_ERROR(
        owner->second.Set(codec.ToRequestKey(row.key), std::move(value), /*must_not_exist=*/false));
  }
  txn::CommitPlan plan{&owner->first, {}, owner};
  for (const txn::WriteBuffer::Item& item : owner->second.items()) plan.items.push_back(&item);
  return plan;
}

client::GroupMutation MutationOf(const Row& row, int64_t now_ms) {
  const int64_t left_ms = static_cast<int64_t>(row.expire_at_ms) - now_ms;
  if (row.is_deleted || (row.expire_at_ms != 0 && left_ms <= 0)) {
    return client::GroupMutation::Delete(std::string(row.key));
  }
  const std::chrono::seconds ttl(row.expire_at_ms == 0 ? 0 : (left_ms + 999) / 1000);
  return client::GroupMutation::Put(std::string(row.key), std::string(row.value), ttl);
}

}  // namespace

void ChangeWriter::Add(Event event) {
  bytes_ += txn::WriteBuffer::kEntryBytes + event.key().size() + event.value().size();
  added_.push_back(std::move(event));
}

StatusTask ChangeWriter::Spill() {
  if (added_.empty()) co_return absl::OkStatus();
  const std::vector<Event> events = std::exchange(added_, {});
  co_return co_await runtime_.Offload([&] {
    for (const Event& event : events) RETURN_IF_ERROR(changes_->Add(0, event));
    return absl::OkStatus();
  });
}

StatusTask ChangeWriter::DeleteRange(const Event& event) {
  const std::vector<KeyRange> ranges = {{event.key(), event.end_key()}};
  CO_RETURN_IF_ERROR(co_await Spill());
  CO_RETURN_IF_ERROR(
      co_await runtime_.Offload([&] { return changes_->Drop(0, ranges[0], event.timestamp()); }));
  const client::RangeSource source = keys_.client().source();
  CO_ASSIGN_OR_RETURN(const uint64_t now,
                      co_await runtime_.Await<absl::StatusOr<uint64_t>>(
                          [&](auto done) { source.core->locator().pd().GetTimestamps(1, done); }));
  const ClusterKeys::OnPiece<v1::ExportResponse> add = [&](auto& piece) -> StatusTask {
    if (piece.response.rows().empty()) co_return absl::OkStatus();
    CO_ASSIGN_OR_RETURN(const std::string bytes, Decompress(piece.response.rows()));
    CO_ASSIGN_OR_RETURN(const std::vector<Row> rows, DecodeRows(bytes));
    Event deletion;
    deletion.set_kind(Event::DELETE);
    deletion.set_timestamp(event.timestamp());
    for (const Row& row : rows) {
      deletion.set_key(std::string(row.key));
      Add(deletion);
    }
    co_return co_await Spill();
  };
  co_return co_await keys_.Export(ranges, now, /*has_history=*/false, /*concurrency=*/1, add);
}

StatusTask ChangeWriter::Erase(const KeyRange& range) const {
  client::KeySetClient& keys = keys_.client();
  const client::Range user_range{range.start, range.end};
  co_return co_await runtime_.Await<absl::Status>([&](auto done) {
    if (keys.raw) return keys.raw->client.DeleteRangeAsync(user_range, {}, done);
    keys.transactions->client().DeleteRangeAsync(user_range, {}, done);
  });
}

TaskOr<ChangeWriter::Page> ChangeWriter::ReadPage(const std::string& start) {
  Page page;
  // A page grows by up to so much, so that it ends with a whole group.
  constexpr size_t kMaxGroupBytes = 16 << 20;
  size_t bytes = 0;
  std::string group;
  const std::function<bool(const Row&)> add = [&](const Row& row) {
    bytes += txn::WriteBuffer::kEntryBytes + row.key.size() + row.value.size();
    const size_t limit = page_bytes_ + (GroupOfRow(row) == group ? kMaxGroupBytes : 0);
    group = GroupOfRow(row);
    if (bytes > limit && !page.rows.empty()) page.next = std::string(row.key);
    if (!page.next.has_value()) PutRow(page.rows, row);
    return !page.next.has_value();
  };
  CO_RETURN_IF_ERROR(co_await runtime_.Offload([&] {
    return changes_->Visit(0, {start, ""}, add);
  }));
  co_return std::move(page);
}

StatusTask ChangeWriter::ForEachPage(std::optional<std::string> start, const OnPage& on_page) {
  while (start.has_value()) {
    CO_RETURN_IF_ERROR(runtime_.status());
    CO_ASSIGN_OR_RETURN(const Page page, co_await ReadPage(*start));
    CO_ASSIGN_OR_RETURN(const std::vector<Row> rows, DecodeRows(page.rows));
    CO_RETURN_IF_ERROR(co_await on_page(rows));
    start = page.next;
  }
  co_return absl::OkStatus();
}

StatusTask ChangeWriter::Flush(bool keeps_groups) {
  if (bytes_ == 0) co_return absl::OkStatus();
  CO_RETURN_IF_ERROR(co_await Spill());
  const OnPage write_raw = [&](const std::vector<Row>& rows) {
    return keeps_groups ? WriteGroups(rows) : WriteRaw(rows);
  };
  StatusTask write = keys_.client().raw ? ForEachPage("", write_raw) : Commit();
  CO_RETURN_IF_ERROR(co_await std::move(write));
  bytes_ = 0;
  co_return co_await runtime_.Offload([this] { return changes_->Drop(0, {}, INT64_MAX); });
}

// All pages are prewritten, and then the first one is committed like a transaction of its own. It
// has the primary key, so that commits the others too.
StatusTask ChangeWriter::Commit() {
  txn::Engine& engine = *keys_.client().transactions;
  txn::Services* const services = &engine.services();
  CO_ASSIGN_OR_RETURN(const Page first, co_await ReadPage(std::string()));
  CO_ASSIGN_OR_RETURN(const std::vector<Row> first_rows, DecodeRows(first.rows));
  if (first_rows.empty()) co_return absl::OkStatus();
  txn::TxnIdentity identity{.primary = keys_.codec().ToRequestKey(first_rows.front().key)};
  if (first.next.has_value()) identity.options.commit_mode = client::CommitMode::kTwoPhase;
  identity.began = services->Now();
  CO_ASSIGN_OR_RETURN(identity.start_ts,
                      co_await runtime_.Await<absl::StatusOr<uint64_t>>([&](auto done) {
                        services->GetTimestamp(services->BackgroundBudget(), done);
                      }));
  const txn::Keeper::Hold hold = engine.keeper().Add(identity, {});
  const absl::Cleanup release = [&] { engine.keeper().Remove(hold); };
  engine.keeper().SetPrimary(hold, identity.primary);
  const OnPage prewrite = [&](const std::vector<Row>& rows) -> StatusTask {
    CO_ASSIGN_OR_RETURN(const txn::CommitPlan plan, PlanOf(identity, keys_.codec(), rows));
    const txn::PrewriteOptions options{.min_commit_ts = identity.start_ts + 1};
    const txn::Prewritten prewritten = co_await runtime_.Await<txn::Prewritten>([&](auto done) {
      txn::Prewrite(services, plan, options, services->BackgroundBudget(), done);
    });
    co_return prewritten.status;
  };
  // After a failure the locks expire, and the next attempt or the stores remove them.
  if (first.next.has_value()) CO_RETURN_IF_ERROR(co_await ForEachPage(std::string(), prewrite));
  CO_ASSIGN_OR_RETURN(const txn::CommitPlan plan, PlanOf(identity, keys_.codec(), first_rows));
  CO_ASSIGN_OR_RETURN(const client::CommitResult result,
                      co_await runtime_.Await<absl::StatusOr<client::CommitResult>>(
                          [&](auto done) { txn::CommitTransaction(services, plan, {}, done); }));
  const OnPage commit = [&](const std::vector<Row>& rows) -> StatusTask {
    CO_ASSIGN_OR_RETURN(const txn::CommitPlan rest, PlanOf(identity, keys_.codec(), rows));
    co_return co_await runtime_.Await<absl::Status>([&](auto done) {
      txn::CommitKeys(services, {identity.start_ts, rest.keys(), services->BackgroundBudget()},
                      result.commit_ts, done);
    });
  };
  (co_await ForEachPage(first.next, commit)).IgnoreError();
  co_return absl::OkStatus();
}

std::string_view ChangeWriter::GroupOfRow(const Row& row) const {
  const size_t arc = std::min(arc_bytes_, row.key.size());
  const std::string_view group = GroupOf(row.key.substr(arc), keys_.codec().group_separator());
  return row.key.substr(0, arc + group.size());
}

StatusTask ChangeWriter::WriteGroups(const std::vector<Row>& rows) const {
  constexpr size_t kGroupsAtOnce = 64;
  // These are alone in their groups, or their group's changes exceed one operation.
  std::vector<Row> others;
  std::vector<std::vector<Row>> groups;
  for (auto first = rows.begin(); first != rows.end();) {
    const auto end = std::find_if(
        first, rows.end(), [&](const Row& row) { return GroupOfRow(row) != GroupOfRow(*first); });
    const auto count = static_cast<size_t>(end - first);
    std::vector<Row>& place =
        count == 1 || count > kMaxGroupOperationKeys ? others : groups.emplace_back();
    place.insert(place.end(), first, end);
    first = end;
  }
  client::RawClientImpl& raw = keys_.client().raw->client;
  const std::function<StatusTask(size_t)> write = [&](size_t i) -> StatusTask {
    const int64_t now_ms = runtime_.clock().WallMillis();
    std::vector<client::GroupMutation> mutations;
    for (const Row& row : groups[i]) mutations.push_back(MutationOf(row, now_ms));
    const auto written = co_await runtime_.Await<absl::StatusOr<client::GroupCasResult>>(
        [&](auto done) { raw.GroupCompareAndSwapAsync({}, std::move(mutations), {}, done); });
    if (!errors::Is(written.status(), errors::kRaftEntryTooLarge) &&
        !errors::Is(written.status(), errors::kHistoryTooLarge)) {
      co_return written.status();
    }
    others.insert(others.end(), groups[i].begin(), groups[i].end());
    co_return absl::OkStatus();
  };
  CO_RETURN_IF_ERROR(co_await runtime_.ForEach(groups.size(), kGroupsAtOnce, write));
  co_return co_await WriteRaw(others);
}

StatusTask ChangeWriter::WriteRaw(const std::vector<Row>& rows) const {
  const int64_t now_ms = runtime_.clock().WallMillis();
  client::TimedPairs puts;
  std::vector<std::string> deletes;
  for (const Row& row : rows) {
    client::GroupMutation one = MutationOf(row, now_ms);
    if (one.value.has_value()) {
      puts.push_back(
          {std::move(one.key), *std::move(one.value), static_cast<uint64_t>(one.ttl.count())});
    } else {
      deletes.push_back(std::move(one.key));
    }
  }
  client::RawClientImpl& raw = keys_.client().raw->client;
  CO_RETURN_IF_ERROR(co_await runtime_.Await<absl::Status>(
      [&](auto done) { raw.BatchPutTimedAsync(std::move(puts), {}, done); }));
  co_return co_await runtime_.Await<absl::Status>(
      [&](auto done) { raw.BatchDeleteAsync(std::move(deletes), {}, done); });
}

}  // namespace flotilla::backup
