#include "common/backup/history_state.h"

#include "common/backup/region_field.h"
#include "common/base/coding.h"

namespace flotilla::backup {

HistoryState HistoryState::SwitchedTo(Mode wanted) const {
  return {.mode = wanted,
          .on_since = wanted == Mode::kOn ? kPending : 0,
          .resumed_at = wanted == Mode::kOff ? 0
                        : mode == Mode::kOff ? kPending
                                             : resumed_at,
          .was_switched = true};
}

HistoryState HistoryState::BegunAt(uint64_t timestamp) const {
  HistoryState begun = *this;
  if (on_since == kPending) begun.on_since = timestamp;
  if (resumed_at == kPending) begun.resumed_at = timestamp;
  return begun;
}

std::string EncodeHistoryState(const HistoryState& state) {
  std::string bytes;
  PutVarint64(bytes, static_cast<uint64_t>(state.mode));
  PutVarint64(bytes, state.on_since);
  PutVarint64(bytes, state.resumed_at);
  return bytes;
}

std::optional<HistoryState> DecodeHistoryState(std::string_view bytes) {
  HistoryState state{.was_switched = true};
  uint64_t mode = 0;
  if (!GetVarint64(bytes, mode) || mode > static_cast<uint64_t>(HistoryState::Mode::kOff) ||
      !GetVarint64(bytes, state.on_since) || !GetVarint64(bytes, state.resumed_at)) {
    return std::nullopt;
  }
  state.mode = static_cast<HistoryState::Mode>(mode);
  return state;
}

HistoryState HistoryOf(const metapb::Region& region) {
  const std::string* const bytes = FindField(region, RegionField::kHistory);
  return bytes == nullptr ? HistoryState() : DecodeHistoryState(*bytes).value_or(HistoryState());
}

void SetHistory(metapb::Region& region, const HistoryState& state) {
  SetField(region, RegionField::kHistory, state.was_switched ? EncodeHistoryState(state) : "");
}

bool HistoriesAllowMerge(const metapb::Region& a, const metapb::Region& b) {
  const HistoryState first = HistoryOf(a);
  const HistoryState second = HistoryOf(b);
  if (first.mode != second.mode || first.is_pending() || second.is_pending()) return false;
  // No border ends the default keyspace. Its history must not be cut short by a neighbour's, which
  // is left of a deleted keyspace.
  const auto is_of_default = [](const metapb::Region& region) {
    return region.start_key() < std::string_view("r\0\0\1", 4);
  };
  return is_of_default(a) == is_of_default(b) || first.on_since == second.on_since;
}

void JoinHistories(metapb::Region& target, const metapb::Region& source) {
  HistoryState joined = HistoryOf(target);
  const HistoryState other = HistoryOf(source);
  joined.on_since = std::max(joined.on_since, other.on_since);
  joined.resumed_at = std::max(joined.resumed_at, other.resumed_at);
  joined.was_switched |= other.was_switched;
  SetHistory(target, joined);
}

}  // namespace flotilla::backup
