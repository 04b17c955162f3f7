// The deletions of ranges, which leave no versions, kept for feeds and older snapshots until
// garbage collection passes them. They are records of the store, not of a region: splits and merges
// need not touch them, and a snapshot carries those of its range (peer/snapshot_hub.h). They are no
// part of a region's hash.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REGION_ERASURES_H_
#define FLOTILLA_STORE_REGION_ERASURES_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"

namespace flotilla::store {

struct Erasure {
  // The numbers are stored.
  enum class Kind : uint8_t {
    // The values of raw keys are gone, and their history stays.
    kValues = 1,
    // All versions are gone, and the caller has declared that no snapshot needs them. Stored
    // entries and records may also have it for KvDeleteRange, or for a deleted keyspace.
    kDestroyed = 2,
    // All versions are gone, by KvDeleteRange or a restore.
    kAllVersions = 3,
    // Anything may have happened to the range up to the timestamp.
    kUnknown = 4,
    // As kValues, but the history has the values too.
    kRecordedValues = 5,
  };
  Kind kind = Kind::kAllVersions;
  uint64_t timestamp = 0;
  // Of engine keys.
  KeyRange range;

  bool keeps_history() const { return kind == Kind::kValues || kind == Kind::kRecordedValues; }
  bool operator==(const Erasure&) const = default;
};
using Erasures = std::vector<Erasure>;

std::string EncodeErasures(const Erasures& erasures);
// DataLoss if they are malformed.
absl::StatusOr<Erasures> DecodeErasures(std::string_view bytes);

void PutErasure(engine::WriteBatch& batch, const Erasure& erasure);
// Those with a timestamp above `after` that overlap `range`, clipped to it, the oldest first. Null
// `view`: the latest state.
absl::StatusOr<Erasures> LoadErasures(const engine::KvEngine& engine, const KeyRange& range,
                                      uint64_t after, const engine::Snapshot* view = nullptr);
// All of `range`, or its newest ones behind one of the kind kUnknown if they are many.
absl::StatusOr<Erasures> ErasuresForSnapshot(const engine::KvEngine& engine, const KeyRange& range,
                                             const engine::Snapshot& view);
absl::Status ForgetErasures(engine::WriteBatch& batch, const engine::KvEngine& engine,
                            uint64_t up_to);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_ERASURES_H_
