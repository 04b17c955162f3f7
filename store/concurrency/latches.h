// Mutual exclusion of the commands that write a key. Each key has a queue, and a command holds its
// latches when it is first in all of its queues. It enters them all in one step, so there is no
// deadlock. Keys are identified by 64-bit hashes: a collision only makes a command wait.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_CONCURRENCY_LATCHES_H_
#define FLOTILLA_STORE_CONCURRENCY_LATCHES_H_

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "common/base/ids.h"

namespace flotilla::store {

class Latches {
 public:
  struct Ticket;
  struct Place {
    uint64_t hash = 0;
    Ticket* ticket = nullptr;
    Place* before = nullptr;
    Place* behind = nullptr;
  };
  // One command's places in the queues. It is used once, and must not move until it is released.
  struct Ticket {
    RegionId region_id;
    absl::InlinedVector<Place, 2> places;
    // Queues in which it is not the first.
    size_t blocked = 0;
    bool is_exclusive = false;
  };

  // Each returns true if the ticket holds its latches now; otherwise a later Release returns it.
  bool Acquire(Ticket& ticket, RegionId region_id, std::span<const std::string> keys);
  // Ahead of all that wait for the key.
  bool AcquireNext(Ticket& ticket, RegionId region_id, const std::string& key);
  // Latches all keys of the region, after its earlier commands and before later ones.
  bool AcquireRegion(Ticket& ticket, RegionId region_id);

  // Leaves the queues, whether it holds the latches or waits. Appends the tickets that hold theirs
  // from now on.
  void Release(Ticket& ticket, std::vector<Ticket*>& holders);

  bool empty() const { return queues_.empty(); }

 private:
  struct Queue {
    Place* first = nullptr;
    Place* last = nullptr;
  };

  bool Enter(Ticket& ticket, bool ahead);

  absl::flat_hash_map<uint64_t, Queue> queues_;
  // The number of exclusive tickets, by region.
  absl::flat_hash_map<RegionId, size_t> exclusive_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONCURRENCY_LATCHES_H_
