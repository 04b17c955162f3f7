// The deletion of ranges whose keys have versions: transactional keys, and raw keys with history.
// Lifecycle:
//
//   1. The leader excludes the region's other commands, makes reads of the ranges wait, and takes a
//      timestamp from PD (kv/txn_scheduler.h). So no feed has passed it, and none does so too
//      early.
//   2. Apply, on every replica: deletes the keys, and records the erasures for feeds.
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

// `safe_points` may be null.
void Erase(engine::WriteBatch& batch, const engine::KvEngine& engine, const Erasures& erasures,
           const SafePoints* safe_points);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_ERASE_H_
