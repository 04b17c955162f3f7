// The deletion of ranges whose keys have versions: transactional keys, and raw keys with history.
// Lifecycle:
//
//   1. The leader excludes the region's other commands, and checks that no transaction depends on
//      the keys (resolve/erasure_check.h).
//   2. It makes reads of the ranges wait, and takes a timestamp from PD. So no feed has passed it,
//      and none does so too early.
//   3. Apply, on every replica: deletes the keys, and records the erasures for feeds and for the
//      readers of older snapshots.
#ifndef FLOTILLA_STORE_OPERATION_ERASE_H_
#define FLOTILLA_STORE_OPERATION_ERASE_H_

#include <cstdint>
#include <string>

#include "common/engine/kv_engine.h"
#include "store/format/safe_points.h"
#include "store/region/erasures.h"

namespace flotilla::store {

// Its body is that of EncodeErasures.
std::string EncodeErase(uint64_t version, const Erasures& erasures);

// The command that records that a recovery at `timestamp` may have lost writes to the engine range.
// It deletes nothing, and applies at any version of the region.
std::string EncodeRecordLoss(const KeyRange& range, uint64_t timestamp);

// `safe_points` may be null in both.
void Erase(engine::WriteBatch& batch, const engine::KvEngine& engine, const Erasures& erasures,
           SafePoints* safe_points);
// After a start or a snapshot, it raises the safe points to what the engine records for `range`.
absl::Status LoadSafePoints(const engine::KvEngine& engine, const KeyRange& range,
                            SafePoints* safe_points);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_ERASE_H_
