// A change of which raw keys of a region have history. Lifecycle:
//
//   1. The leader finds that the region differs from PD's wish (heartbeat/history_switch.h).
//   2. Apply: the region's version grows, so that no write takes effect that was admitted under the
//      earlier state.
//   3. OnApplied: as after a change of the fence.
//   4. If more keys are recorded now, the leader fetches a timestamp, and a second entry makes it
//      the beginning of their history.
#ifndef FLOTILLA_STORE_OPERATION_SWITCH_HISTORY_H_
#define FLOTILLA_STORE_OPERATION_SWITCH_HISTORY_H_

#include <string>
#include <string_view>

#include "common/multiraft/state_machine.h"
#include "store/format/key_codec.h"
#include "store/region/region_index.h"

namespace flotilla::store {

std::string EncodeSwitchHistory(uint64_t version, const backup::HistoryState& state);
// Replaces `region`, whose peer here is `self`.
multiraft::CommandResult ApplySwitchHistory(multiraft::ApplyContext& context, PeerId self,
                                            std::string_view body, Region& region,
                                            PublishedPeer& peer);

// Whether the region records the changes of this request key or engine key.
bool HasHistory(const KeyCodec& codec, const Region& region, std::string_view key);
// NoHistory or HistoryLost, unless the region has all changes after the timestamp of the raw keys
// in the keyspace of `key`.
absl::Status CheckHistory(const KeyCodec& codec, const Region& region, std::string_view key,
                          uint64_t after);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_SWITCH_HISTORY_H_
