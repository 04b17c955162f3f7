// Keyspaces that are partitioned by hash: their raw keys lie on a ring of equal arcs, each of which
// is a range of keys, `r`, the keyspace's id and the arc's number in 2 bytes.
//
// Pure.
#ifndef FLOTILLA_PD_KEYSPACE_HASH_RING_H_
#define FLOTILLA_PD_KEYSPACE_HASH_RING_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"

namespace flotilla::pd {

inline constexpr uint32_t kMinArcs = 2;
inline constexpr uint32_t kMaxArcs = 4096;
inline constexpr uint32_t kDefaultArcs = 64;
// As schedule.max-replicas.
inline constexpr uint32_t kMaxReplicas = 9;

// What a keyspace's configuration says of its place: `partitioning` (range, hash or hash-group),
// `arcs`, `replicas`. Other keys are the clients' own.
struct KeyspaceLayout {
  uint32_t arcs = 0;      // 0: partitioned by range.
  uint32_t replicas = 0;  // 0: as everywhere.
};

// InvalidArgument: a value is none or breaks its limit.
absl::StatusOr<KeyspaceLayout> LayoutOf(const std::map<std::string, std::string>& config);

// The keyspace whose raw keys a region that begins there holds; nullopt: it begins elsewhere.
std::optional<KeyspaceId> KeyspaceAt(std::string_view start);

struct HashRing {
  KeyspaceId keyspace;
  uint32_t arcs = 0;

  // As region boundaries.
  KeyRange range() const;
  // Where arcs 1 to the last one begin; the first one begins with the keyspace.
  std::vector<std::string> Borders() const;
  // The arc in which a region that begins at `start` begins. REQUIRES: it lies in range().
  uint32_t ArcAt(std::string_view start) const;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_KEYSPACE_HASH_RING_H_
