// A keyspace's ring as PD knows it: what lies where.
//
// Lengths are in arcs: a store that holds one of an arc's two regions holds half an arc.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_RING_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_RING_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/admin.h"
#include "client/sdk/key_codec.h"
#include "flotilla/steering.pb.h"

namespace flotilla::cli {

// A region's stretch of the ring.
struct RingPart {
  double length() const { return end - begin; }
  bool IsOn(uint64_t store) const;

  uint64_t region = 0;
  double begin = 0;
  double end = 0;
  uint64_t leader = 0;           // A store; 0: PD knows none.
  std::vector<uint64_t> stores;  // The leader's first.
  uint64_t keys = 0;
  uint64_t bytes = 0;
};

struct RingStore {
  uint64_t id = 0;
  double weight = 1;
  // Gets replicas: it serves and is not cordoned.
  bool is_open = true;
  // What it has of this ring.
  double held = 0;
  double led = 0;
  uint64_t keys = 0;
  uint64_t bytes = 0;
  // What it would hold if all were as the weights say.
  double fair = 0;
};

struct Ring {
  // Replicas of all arcs together.
  double replicas() const;

  std::string keyspace;
  KeyspaceId keyspace_id;
  uint32_t arcs = 0;
  std::vector<RingPart> parts;    // In order, without gaps.
  std::vector<RingStore> stores;  // By id.
  bool has_sizes = false;         // PD reported keys and bytes ...
  uint64_t unheard = 0;           // ... except for this many parts, not yet reported to it.
};

// What PD reports about a keyspace.
struct RingSources {
  client::KeyCodec codec;
  std::vector<pdpb::Region> regions;
  std::vector<steering::v1::StoreDetail> stores;
  std::vector<steering::v1::RegionSize> sizes;
};

Ring MakeRing(std::string keyspace, const RingSources& sources);
// FailedPrecondition when the keyspace is partitioned by range. `counting`: of this keyspace; the
// stores count keys and bytes then, which reads all data. Null: PD's estimates are used.
absl::StatusOr<Ring> LoadRing(client::Admin& admin, std::string_view keyspace,
                              client::RegionAdmin* counting);

// Recomputes what each store holds and its fair share.
void CountStores(Ring& ring);

// What another store, or one less, would move on a ring, as PD plans it.

// The id of the store that is not there yet.
inline constexpr uint64_t kNewStore = ~uint64_t{0};

struct RingChange {
  std::optional<double> added_weight;
  std::optional<uint64_t> removed_store;
};

struct RingPlan {
  Ring after;
  // How much moves, in the unit of ring.replicas().
  double moved = 0;
  uint64_t moved_bytes = 0;
  // For which no store is left.
  double homeless = 0;
};

// The ring after PD's moves. Those of regions that it does not have are ignored.
RingPlan ApplyPlan(const Ring& ring, const RingChange& change,
                   const steering::v1::GetRingPlanResponse& planned);
absl::StatusOr<RingPlan> LoadPlan(client::Admin& admin, const Ring& ring, const RingChange& change);

// A ring as a drawing of letters, as high as a small terminal: each store is a letter. Around it
// go, from the outside in, the leaders (capital letters) and the other replicas (small ones) of the
// arcs, beginning at the top and clockwise.

// The letter of a store; those beyond the 26th begin again with A.
char LetterOf(const Ring& ring, uint64_t store);

// Lines with their ends. `has_colour`: escape sequences of terminals tell the stores apart too.
std::string DrawRing(const Ring& ring, bool has_colour);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_RING_H_
