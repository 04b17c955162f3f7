#include "store/operation/group_swap.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/format/command.h"
#include "store/format/value_format.h"
#include "store/operation/write.h"

namespace flotilla::store {
namespace {

absl::Status MalformedGroupSwap() {
  return absl::DataLossError("malformed group compare-and-swap");
}

void PutOptionalValue(std::string& out, std::optional<std::string_view> value) {
  PutVarint64(out, value ? 1 : 0);
  if (value) PutLengthPrefixed(out, *value);
}

bool GetOptionalValue(std::string_view& in, std::optional<std::string_view>& value) {
  uint64_t is_there = 0;
  if (!GetVarint64(in, is_there) || is_there > 1) return false;
  return is_there == 0 || GetLengthPrefixed(in, value.emplace());
}

}  // namespace

std::string EncodeGroupSwap(uint64_t version, const GroupSwap& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kGroupSwap, version});
  PutVarint64(out, command.now_ms);
  PutVarint64(out, command.conditions.size());
  for (const GroupSwap::Condition& condition : command.conditions) {
    PutLengthPrefixed(out, condition.key);
    PutOptionalValue(out, condition.expected);
  }
  out.append(command.operations);
  return out;
}

absl::StatusOr<GroupSwap> DecodeGroupSwap(std::string_view body) {
  GroupSwap command;
  uint64_t count = 0;
  if (!GetVarint64(body, command.now_ms) || !GetVarint64(body, count)) return MalformedGroupSwap();
  for (uint64_t i = 0; i < count; ++i) {
    GroupSwap::Condition& condition = command.conditions.emplace_back();
    if (!GetLengthPrefixed(body, condition.key) || !GetOptionalValue(body, condition.expected)) {
      return MalformedGroupSwap();
    }
  }
  command.operations = body;
  while (!body.empty()) RETURN_IF_ERROR(TakeWriteOperation(body).status());
  return command;
}

absl::StatusOr<GroupSwapOutcome> DecodeGroupSwapOutcome(std::string_view payload) {
  // Without conditions it cannot fail, so no values mean success.
  GroupSwapOutcome outcome{.swapped = payload.empty(), .current = {}};
  while (!payload.empty()) {
    if (!GetOptionalValue(payload, outcome.current.emplace_back())) return MalformedGroupSwap();
  }
  return outcome;
}

absl::StatusOr<std::optional<multiraft::CommandResult>> RefusalOf(const engine::KvEngine& engine,
                                                                  const GroupSwap& command,
                                                                  PublishedPeer& peer) {
  multiraft::CommandResult refusal;
  bool holds = true;
  std::string stored;
  for (const GroupSwap::Condition& condition : command.conditions) {
    stored.clear();
    ASSIGN_OR_RETURN(const bool found,
                     engine.GetTo(engine::ColumnFamily::kDefault, condition.key, stored));
    peer.traffic.CountGet(condition.key, condition.key.size() + stored.size());
    std::optional<std::string_view> current;
    if (found) {
      const auto value = ParseStoredValue(stored);
      CHECK_OK(value.status());
      if (!value->ExpiredAt(static_cast<int64_t>(command.now_ms))) current = value->value;
    }
    holds = holds && current == condition.expected;
    PutOptionalValue(refusal.payload, current);
    if (holds || refusal.payload.size() <= kMaxGroupOutcomeBytes) continue;
    refusal.payload.clear();
    refusal.status = errors::kAnswerTooLarge.Status(
        "a condition does not hold, so nothing was written; the current values "
        "take more than ",
        kMaxGroupOutcomeBytes, " bytes, so read them separately");
    break;
  }
  if (holds) return std::nullopt;
  return refusal;
}

multiraft::CommandResult ApplyGroupSwap(multiraft::ApplyContext& context,
                                        const engine::KvEngine& engine, const GroupSwap& command,
                                        PublishedPeer& peer) {
  // Entries before this one may wait in the batch.
  context.WriteOut();
  auto refusal = RefusalOf(engine, command, peer);
  CHECK_OK(refusal.status());
  if (refusal->has_value()) return **std::move(refusal);
  return ApplyWrite(context, command.operations, peer);
}

}  // namespace flotilla::store
