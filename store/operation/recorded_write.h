// A write of raw keys with history whose old values each replica reads for itself, because they do
// not fit into an entry or belong to a range. Lifecycle:
//
//   Check      under latches and with a timestamp (kv/history_writer)
//   Apply      apply worker: records the changes, and applies the operations as a kWrite
//   OnApplied  nothing but the proposer's callback
#ifndef FLOTILLA_STORE_OPERATION_RECORDED_WRITE_H_
#define FLOTILLA_STORE_OPERATION_RECORDED_WRITE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/engine/kv_engine.h"
#include "common/multiraft/state_machine.h"
#include "store/format/safe_points.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// The command is so much larger than its kWrite. Entries may exceed their limit by that, so that
// history makes no write too large.
inline constexpr uint64_t kRecordedWriteBytes = sizeof(uint64_t);

// `write` is a whole kWrite. The result needs an entry of its own.
std::string EncodeRecordedWrite(std::string_view write, uint64_t timestamp);
// `safe_points` may be null.
multiraft::CommandResult ApplyRecordedWrite(multiraft::ApplyContext& context,
                                            const engine::KvEngine& engine, std::string_view body,
                                            PublishedPeer& peer, SafePoints* safe_points);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_RECORDED_WRITE_H_
