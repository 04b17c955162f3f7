// The deletion of the keys of deleted keyspaces. No replica may lose them before its store refuses
// requests for them, or it would report them as absent. So the entry has PD's list. Lifecycle:
//
//   1. The leader's store gets the list from PD, and finds such keys (heartbeat/pd_sync.h).
//   2. Apply, on every replica: the store adopts the list, and records it for restarts and
//      snapshots. The region's version grows, so that requests which were admitted before fail.
//   3. OnApplied: as after a change of the fence.
#ifndef FLOTILLA_STORE_OPERATION_PURGE_H_
#define FLOTILLA_STORE_OPERATION_PURGE_H_

#include <string>
#include <string_view>

#include "common/multiraft/state_machine.h"
#include "flotilla/keyspace.pb.h"
#include "store/format/key_codec.h"
#include "store/region/region_index.h"

namespace flotilla::store {

struct PurgeCommand {
  keyspace::v1::DeletedKeyspaces deleted;
  // Of engine keys in the region.
  KeyRange range;
};

std::string EncodePurge(uint64_t version, const PurgeCommand& command);
absl::StatusOr<PurgeCommand> DecodePurge(std::string_view body);

// Replaces `region`, whose peer here is `self`. REQUIRES: the store has adopted the list.
multiraft::CommandResult ApplyPurge(multiraft::ApplyContext& context,
                                    const engine::KvEngine& engine, PeerId self,
                                    const PurgeCommand& command, Region& region,
                                    PublishedPeer& peer);
// After a start or a snapshot, it adopts the list that the engine records. `codec` may be null.
absl::Status AdoptDeletedKeyspaces(const engine::KvEngine& engine, const KeyCodec* codec);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_PURGE_H_
