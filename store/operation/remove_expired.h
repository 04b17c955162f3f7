// The removal of expired keys. Lifecycle:
//
//   1. The sweeper of the leader's store (expiry/expiry_sweeper.h) finds a range of which a good
//      share has expired, and proposes the command with a time that its clock has passed. The range
//      holds only raw keys (KeyCodec::RawPartOf): transactional records have another format.
//   2. Check, on the leader's raft worker: the region's version, as for a write.
//   3. Apply, on every replica: reads the range and deletes the keys that had expired at that time.
//
// So which keys are left is a function of the log, as it is for every other write: replicas hold
// the same at each entry, however far each has flushed and compacted, and their hashes and
// snapshots need not know of expiry. A key that an earlier entry has made permanent stays, also
// when a crash took that entry's effect away and both are applied again. Compactions then drop what
// is deleted. A compaction filter that dropped expired values by itself would have none of this.
#ifndef FLOTILLA_STORE_OPERATION_REMOVE_EXPIRED_H_
#define FLOTILLA_STORE_OPERATION_REMOVE_EXPIRED_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/state_machine.h"
#include "store/region/region_index.h"

namespace flotilla::store {

struct RemoveExpired {
  // Milliseconds since the Unix epoch: what expires later stays.
  uint64_t until_ms = 0;
  // A non-empty range of engine keys within the region. Applying the command reads all of it.
  KeyRange range;
};

std::string EncodeRemoveExpired(uint64_t version, const RemoveExpired& command);
// `body` follows the header.
absl::StatusOr<RemoveExpired> DecodeRemoveExpired(std::string_view body);

// REQUIRES: the command has an entry of its own. The payload of the result is RemovedKeys.
multiraft::CommandResult ApplyRemoveExpired(multiraft::ApplyContext& context,
                                            const engine::KvEngine& engine,
                                            const RemoveExpired& command, PeerTraffic& traffic);

// How many keys were removed, of a result's payload.
absl::StatusOr<uint64_t> RemovedKeys(std::string_view payload);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_REMOVE_EXPIRED_H_
