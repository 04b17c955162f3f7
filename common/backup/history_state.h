// Which raw keys of a region have history, and since when. It lies in the region's metadata
// (region_field.h), and changes only with its version (store/operation/switch_history.h).
//
// Pure functions.
#ifndef FLOTILLA_COMMON_BACKUP_HISTORY_STATE_H_
#define FLOTILLA_COMMON_BACKUP_HISTORY_STATE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tikv/metapb.pb.h"

namespace flotilla::backup {

struct HistoryState {
  // The numbers are stored.
  enum class Mode : uint8_t {
    // The id of a key's keyspace decides (common/base/history_keyspace.h).
    kById = 0,
    kOn = 1,
    kOff = 2,
  };
  // Changes are recorded already, but the timestamp of their beginning has yet to be fetched.
  static constexpr uint64_t kPending = UINT64_MAX;

  Mode mode = Mode::kById;
  // Keys without the history bit have all their changes after this timestamp.
  uint64_t on_since = 0;
  // No key has all its changes before this timestamp, because the mode was kOff.
  uint64_t resumed_at = 0;
  // Any raw key may have records of changes.
  bool was_switched = false;

  bool is_pending() const { return on_since == kPending || resumed_at == kPending; }
  bool Records(bool has_bit) const { return mode == Mode::kById ? has_bit : mode == Mode::kOn; }
  uint64_t Since(bool has_bit) const { return std::max(resumed_at, has_bit ? 0 : on_since); }

  // The state after a change of the mode. It is pending if more keys are recorded.
  HistoryState SwitchedTo(Mode wanted) const;
  // The state that is no longer pending. `timestamp` must have been fetched after this one was
  // applied, so that it follows every write that was not recorded.
  HistoryState BegunAt(uint64_t timestamp) const;
};

std::string EncodeHistoryState(const HistoryState& state);
// None: the bytes are malformed.
std::optional<HistoryState> DecodeHistoryState(std::string_view bytes);

HistoryState HistoryOf(const metapb::Region& region);
void SetHistory(metapb::Region& region, const HistoryState& state);
bool HistoriesAllowMerge(const metapb::Region& a, const metapb::Region& b);
// The target of a merge has history only since both regions had it.
void JoinHistories(metapb::Region& target, const metapb::Region& source);

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_HISTORY_STATE_H_
