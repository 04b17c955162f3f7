// Get, BatchGet and Scan: what a read at a version sees.
#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/commands.h"
#include "store/txn/scan.h"

namespace flotilla::store::txn {
namespace {

// Moves a row into a GetResponse or KvPair.
template <typename Out>
void MoveRow(const ReadRules& rules, Row& row, Out* out) {
  if (row.IsBlocked()) return DescribeBlock(rules, row, out->mutable_error());
  if (rules.need_commit_ts) out->set_commit_ts(row.commit_ts);
  if (!rules.key_only) out->set_value(std::move(row.value));
}

// False: the key does not exist, and `out` is unchanged.
template <typename Out>
absl::StatusOr<bool> LoadKey(Reader& reader, const ReadRules& rules, KeyState& state, Out* out) {
  RETURN_IF_ERROR(rules.checks_locks ? reader.Load(state) : reader.LoadNewest(state));
  Row row;
  ASSIGN_OR_RETURN(const bool found, ReadRow(reader, rules, state, row));
  if (found) MoveRow(rules, row, out);
  return found;
}

// Needs no snapshot, because it follows the way that a version takes: lock, newest record, history.
template <typename Out>
absl::StatusOr<bool> ReadKey(const engine::KvEngine& engine, const ReadRules& rules,
                             KeyState& state, Out* out) {
  const auto read = [&](const engine::Snapshot* snapshot) -> absl::StatusOr<bool> {
    Reader reader(engine, snapshot);
    return LoadKey(reader, rules, state, out);
  };
  absl::StatusOr<bool> found = read(nullptr);
  if (!absl::IsDataLoss(found.status())) return found;
  // The version may have been overwritten and collected between two look-ups.
  return read(engine.NewSnapshot().get());
}

uint64_t BytesOfPair(const kvrpcpb::KvPair& pair) {
  return pair.key().size() + pair.value().size() +
         (pair.has_error() ? pair.error().ByteSizeLong() : 0);
}

}  // namespace

ReadRules RulesOf(const kvrpcpb::Context& context, Timestamp version, bool key_only) {
  const auto list = [](const auto& field) {
    return std::span<const Timestamp>(field.data(), static_cast<size_t>(field.size()));
  };
  return {.version = version,
          .checks_locks = context.isolation_level() != kvrpcpb::RC,
          .checks_newer = context.isolation_level() == kvrpcpb::RCCheckTS,
          .resolved = list(context.resolved_locks()),
          .committed = list(context.committed_locks()),
          .key_only = key_only};
}

void DescribeBlock(const ReadRules& rules, const Row& row, kvrpcpb::KeyError* error) {
  if (!rules.checks_newer) return FillLockInfo(row.key, *row.lock, error->mutable_locked());
  Conflict conflict{
      .reason = kvrpcpb::WriteConflict::RcCheckTs, .key = row.key, .start_ts = rules.version};
  if (row.lock != nullptr) {
    conflict.primary = row.lock->primary;
    conflict.other_start_ts = row.lock->start_ts;
  } else {
    conflict.other_start_ts = row.newer->start_ts;
    conflict.other_commit_ts = row.newer->commit_ts;
  }
  SetConflict(conflict, error);
}

absl::Status Get(const engine::KvEngine& engine, const kvrpcpb::GetRequest& request,
                 kvrpcpb::GetResponse* response) {
  ReadRules rules = RulesOf(request.context(), request.version());
  rules.need_commit_ts = request.need_commit_ts();
  KeyState state(request.key());
  ASSIGN_OR_RETURN(const bool found, ReadKey(engine, rules, state, response));
  response->set_not_found(!found);
  return absl::OkStatus();
}

absl::Status BatchGet(const engine::KvEngine& engine, const kvrpcpb::BatchGetRequest& request,
                      const ReadLimits& limits, kvrpcpb::BatchGetResponse* response) {
  ReadRules rules = RulesOf(request.context(), request.version());
  rules.need_commit_ts = request.need_commit_ts();
  // At the maximum timestamp, only a snapshot makes all keys show the same moment.
  const auto snapshot =
      rules.version == kMaxTimestamp && request.keys_size() > 1 ? engine.NewSnapshot() : nullptr;
  Reader reader(engine, snapshot.get());
  KeyState state;
  response->clear_pairs();
  uint64_t bytes = 0;
  for (const std::string& key : request.keys()) {
    state.Reset(key);
    kvrpcpb::KvPair* pair = response->add_pairs();
    const absl::StatusOr<bool> found = snapshot == nullptr ? ReadKey(engine, rules, state, pair)
                                                           : LoadKey(reader, rules, state, pair);
    absl::Status status = found.status();
    if (found.ok() && *found) {
      pair->set_key(key);
      bytes += BytesOfPair(*pair);
      status = CheckResponseBytes(bytes, limits);
    } else {
      response->mutable_pairs()->RemoveLast();
    }
    if (!status.ok()) {
      response->clear_pairs();
      return status;
    }
  }
  return absl::OkStatus();
}

absl::Status Scan(Cursor& cursor, engine::Budget& budget, const kvrpcpb::ScanRequest& request,
                  const ReadLimits& limits, ScanProgress& progress,
                  kvrpcpb::ScanResponse* response) {
  while (static_cast<uint32_t>(response->pairs_size()) < request.limit()) {
    ASSIGN_OR_RETURN(Row* const row, cursor.Next(budget));
    if (row == nullptr) break;
    if (!row->IsBlocked() && progress.rows++ % std::max(request.sample_step(), 1U) != 0) continue;
    kvrpcpb::KvPair* const pair = response->add_pairs();
    pair->mutable_key()->assign(row->key);
    MoveRow(cursor.rules(), *row, pair);
    progress.bytes += BytesOfPair(*pair);
    RETURN_IF_ERROR(CheckResponseBytes(progress.bytes, limits));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store::txn
