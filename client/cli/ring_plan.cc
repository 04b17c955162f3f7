#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "client/cli/ring.h"
#include "common/base/check.h"

namespace flotilla::cli {
namespace {

class RingPlanner {
 public:
  RingPlanner(const Ring& ring, const RingChange& change) {
    plan_.after = ring;
    std::vector<RingStore>& stores = plan_.after.stores;
    // First the new one, so that it gets what the other one had.
    if (change.added_weight) {
      RingStore store;
      store.id = kNewStore;
      store.weight = *change.added_weight;
      stores.push_back(store);
    }
    if (change.removed_store) {
      const uint64_t id = *change.removed_store;
      const size_t found = std::erase_if(stores, [id](const RingStore& s) { return s.id == id; });
      CHECK(found == 1) << "the ring has no store " << id;
    }
    CountStores(plan_.after);
    if (change.removed_store) Empty(*change.removed_store);
    if (change.added_weight) Fill(stores.back());
    CountStores(plan_.after);
  }

  RingPlan Take() { return std::move(plan_); }

 private:
  void Empty(uint64_t leaving) {
    for (RingPart& part : plan_.after.parts) {
      if (!part.IsOn(leaving)) continue;
      RingStore* emptiest = nullptr;
      for (RingStore& store : plan_.after.stores) {
        if (store.fair == 0 || part.IsOn(store.id)) continue;
        if (emptiest == nullptr || store.held / store.fair < emptiest->held / emptiest->fair) {
          emptiest = &store;
        }
      }
      if (emptiest == nullptr) {
        plan_.homeless += part.length();
        std::erase(part.stores, leaving);
      } else {
        emptiest->held += part.length();
        Move(part, leaving, emptiest->id);
      }
      if (part.leader == leaving) part.leader = part.stores.empty() ? 0 : part.stores.front();
    }
  }

  // Takes from whoever has most above its share.
  void Fill(RingStore& target) {
    std::map<uint64_t, size_t> next_part;
    std::vector<RingStore*> donors;
    for (RingStore& store : plan_.after.stores) {
      if (&store != &target) donors.push_back(&store);
    }
    while (!donors.empty() && target.held < target.fair) {
      const auto fullest = std::max_element(donors.begin(), donors.end(),
                                            [](const RingStore* a, const RingStore* b) {
                                              return a->held - a->fair < b->held - b->fair;
                                            });
      RingStore& donor = **fullest;
      RingPart* const part = NextPart(donor.id, target.id, next_part[donor.id]);
      // More than half a part too much would not be fairer than too little.
      if (part != nullptr && target.held + part->length() / 2 > target.fair) return;
      if (part == nullptr) {
        donors.erase(fullest);
        continue;
      }
      donor.held -= part->length();
      target.held += part->length();
      Move(*part, donor.id, target.id);
      if (part->leader == donor.id) part->leader = target.id;
    }
  }

  // From `next` on, the first part that `donor` can give to `target`; null: there is none.
  RingPart* NextPart(uint64_t donor, uint64_t target, size_t& next) {
    std::vector<RingPart>& parts = plan_.after.parts;
    while (next < parts.size()) {
      RingPart& part = parts[next];
      if (part.IsOn(donor) && !part.IsOn(target)) return &part;
      ++next;
    }
    return nullptr;
  }

  void Move(RingPart& part, uint64_t from, uint64_t to) {
    std::replace(part.stores.begin(), part.stores.end(), from, to);
    plan_.moved += part.length();
    plan_.moved_bytes += part.bytes;
  }

  RingPlan plan_;
};

}  // namespace

RingPlan PlanRing(const Ring& ring, const RingChange& change) {
  return RingPlanner(ring, change).Take();
}

}  // namespace flotilla::cli
