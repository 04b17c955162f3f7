#include "store/kv/history_writer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/engine/cursor.h"
#include "common/errors/errors.h"
#include "store/format/raw_history.h"
#include "store/operation/erase.h"
#include "store/operation/group_swap.h"
#include "store/operation/recorded_write.h"
#include "store/operation/switch_history.h"
#include "store/operation/write.h"

namespace flotilla::store {

// A raw command, taken apart. The views point into the proposal.
struct HistoryWriter::Write {
  explicit Write(multiraft::Proposal proposed) : proposal(std::move(proposed)) {}

  // The command was built by this store a moment ago.
  void Parse() {
    std::string_view body = proposal.command;
    const CommandKind kind = TakeCommandHeader(body).value().kind;
    if (kind == CommandKind::kCompareAndSwap) {
      swap = DecodeCompareAndSwap(body).value();
      values[swap->key] = swap->remove ? "" : swap->replacement;
      keys.insert(swap->key);
      return;
    }
    if (kind == CommandKind::kGroupSwap) {
      group = DecodeGroupSwap(body).value();
      for (const GroupSwap::Condition& condition : group->conditions) keys.insert(condition.key);
      body = group->operations;
    } else if (kind != CommandKind::kWrite) {
      return;
    }
    while (!body.empty()) {
      const WriteOperation operation = TakeWriteOperation(body).value();
      if (operation.kind == WriteKind::kDeleteRange) {
        erased = KeyRange{std::string(operation.key), std::string(operation.value)};
      } else {
        values[operation.key] = operation.value;
      }
      keys.insert(operation.key);
    }
  }

  multiraft::Proposal proposal;
  RegionViewPtr view;
  std::set<std::string_view> keys;
  // The stored form of each key's last value; empty: it is deleted.
  std::map<std::string_view, std::string_view> values;
  std::optional<KeyRange> erased;
  std::optional<CompareAndSwap> swap;
  std::optional<GroupSwap> group;
  // As the command would have had it from apply.
  std::string payload;
};

bool HistoryWriter::Takes(const kvrpcpb::Context& context, const RegionView& view,
                          multiraft::Proposal& proposal, Call& call) {
  const KeyCodec& codec = *store_.codec;
  if (!view.region.history().Records(codec.MayHaveHistoryBit(view.region.range()))) [[likely]]
    return false;
  auto write = std::make_shared<Write>(std::move(proposal));
  write->Parse();
  // Until PD has cut it, a region has the keys of several keyspaces.
  if (std::ranges::none_of(write->keys,
                           [&](auto key) { return HasHistory(codec, view.region, key); })) {
    proposal = std::move(write->proposal);
    return false;
  }
  // This shares the view, which costs less than a copy.
  absl::StatusOr<RegionViewPtr> shared = store_.reader->Admit(context, Access::kAny);
  if (shared.ok()) {
    write->view = *std::move(shared);
    Run(context, call, write);
  } else {
    std::move(write->proposal.callback)(shared.status());
  }
  return true;
}

void HistoryWriter::Run(const kvrpcpb::Context& context, Call& call,
                        const std::shared_ptr<Write>& write) {
  TxnCommand command;
  command.context = &context;
  command.view = write->view;
  command.ticket = &call.ticket;
  command.demand = call.charge.demand;
  // The deletion of a key copies its value into the history.
  command.demand.uses_reserve = !write->erased;
  // The search of a range belongs on the pool of reads. Keys with history never become tables.
  command.demand.is_bulk = write->erased.has_value();
  command.takes_timestamp = true;
  command.erased = write->erased;
  if (!write->erased) command.keys.assign(write->keys.begin(), write->keys.end());
  command.decide = [this, write](std::optional<txn::Timestamp> timestamp, TxnDecision& decision) {
    return Decide(*write, timestamp.value(), decision);
  };
  command.done = [write](absl::Status status) {
    multiraft::ProposalCallback callback = std::move(write->proposal.callback);
    if (!status.ok()) return std::move(callback)(std::move(status));
    std::move(callback)(multiraft::Applied{{}, std::move(write->payload)});
  };
  parts_.scheduler->Run(std::move(command));
}

absl::Status HistoryWriter::Decide(Write& write, txn::Timestamp timestamp,
                                   TxnDecision& decision) const {
  const engine::KvEngine& engine = *store_.engine;
  if (write.erased) return DecideErasure(write, timestamp, decision);
  std::string before;
  if (write.swap) {
    ASSIGN_OR_RETURN(const CompareAndSwapOutcome outcome, Compare(engine, *write.swap, before));
    write.payload = EncodeOutcome(outcome);
    if (!outcome.swapped) return absl::OkStatus();
  }
  if (write.group) {
    ASSIGN_OR_RETURN(auto refusal, RefusalOf(engine, *write.group, *write.view->peer));
    if (refusal.has_value()) {
      write.payload = std::move(refusal->payload);
      return refusal->status;
    }
  }
  return DecideValues(write, timestamp, decision);
}

// A small range keeps its values, so that frequent deletions do not keep a backup from finding a
// state that existed. A large one must stay cheap, and so must any deletion on a full disk.
absl::Status HistoryWriter::DecideErasure(const Write& write, txn::Timestamp timestamp,
                                          TxnDecision& decision) const {
  const KeyRange& range = write.erased.value();
  const Region& region = write.view->region;
  decision.command = EncodeErase(region.version(), {{Erasure::Kind::kValues, timestamp, range}});
  if (!MayRecordAtApply() || !parts_.room->AllHaveRoom()) return absl::OkStatus();
  engine::Cursor rows(*store_.engine, engine::ColumnFamily::kDefault, {nullptr, range, false});
  engine::Budget small(/*max_records=*/10'000, /*max_bytes=*/4 * kMiB);
  const absl::Status status =
      engine::ForEach(rows, small, [](const engine::Cursor::Record&) { return absl::OkStatus(); });
  if (engine::IsPaused(status)) return absl::OkStatus();
  decision.command = EncodeRecordedWrite(write.proposal.command, timestamp);
  decision.copies_values = true;
  return status;
}

absl::Status HistoryWriter::DecideValues(const Write& write, txn::Timestamp timestamp,
                                         TxnDecision& decision) const {
  using engine::ColumnFamily;
  const Region& region = write.view->region;
  const auto add = [](WriteCommand& command, std::string_view key, std::string_view after) {
    after.empty() ? command.Delete(ColumnFamily::kDefault, key)
                  : command.Put(ColumnFamily::kDefault, key, after);
  };
  WriteCommand command(region.version(), 3 * write.proposal.command.size());
  std::string before;
  for (const auto& [key, after] : write.values) {
    if (command.ByteSize() > parts_.max_entry_bytes) break;
    before.clear();
    ASSIGN_OR_RETURN(const bool found, store_.engine->GetTo(ColumnFamily::kDefault, key, before));
    if (!found && after.empty()) continue;
    add(command, key, after);
    if (!HasHistory(*store_.codec, region, key)) continue;
    command.Put(ColumnFamily::kWrite, RawChangeKey(key, timestamp), EncodeRawChange(after, before));
  }
  if (command.ByteSize() <= parts_.max_entry_bytes) {
    decision.command = std::move(command).Take();
    return absl::OkStatus();
  }
  if (!MayRecordAtApply()) {
    return errors::kHistoryTooLarge.Status(
        "with their history, the new and the old values of this write exceed ",
        parts_.max_entry_bytes, " bytes (raft.max-entry); write fewer keys at once");
  }
  WriteCommand plain(region.version(), write.proposal.command.size());
  for (const auto& [key, after] : write.values) add(plain, key, after);
  decision.command = EncodeRecordedWrite(std::move(plain).Take(), timestamp);
  decision.copies_values = true;
  return absl::OkStatus();
}

}  // namespace flotilla::store
