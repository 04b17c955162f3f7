// The deletion of transactional records that no read needs any more. Lifecycle:
//
//   1. The collector of the leader's store (gc/collector.h) finds them, and proposes their deletion
//      with its safe point while it holds their latches.
//   2. Check, on the leader's raft worker: the region's version, as for a write.
//   3. Apply, on every replica: raises the store's GC safe point, and writes it with the deletions.
//
// So whichever replica leads later refuses what is too old, also without PD. The point belongs to
// the store, not to the region: splits and merges keep it, and a snapshot carries that of its
// sender (peer/snapshot_hub.h). It is not part of the replicated state or its hash.
#ifndef FLOTILLA_STORE_OPERATION_COLLECT_H_
#define FLOTILLA_STORE_OPERATION_COLLECT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "store/format/safe_points.h"
#include "store/txn/commands.h"

namespace flotilla::store {

struct Collect {
  GcPoint safe_point;
  // As the body of a kWrite, without deletions of ranges.
  std::string_view operations;
};

std::string EncodeCollect(uint64_t version, const GcPoint& safe_point, const txn::Writes& writes);
// `body` follows the header.
absl::StatusOr<Collect> DecodeCollect(std::string_view body);

// `safe_points` may be null. The deletions do not count as the region's traffic: they must not get
// it split for load.
void ApplyCollect(engine::WriteBatch& batch, const engine::KvEngine& engine, const Collect& command,
                  SafePoints* safe_points);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_COLLECT_H_
