#include "pd/schedule/placement/store_choice.h"

#include <chrono>
#include <utility>

#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

// With at least twice this many stores, a subset is tried first: one of the emptiest is good
// enough, and a lost store leaves many regions that need another one.
constexpr size_t kManyStores = 256;

// Hashes `value`, so that patterns in ids do not show in the subsets.
uint64_t Mix(uint64_t value) {
  value *= 0x9E3779B97F4A7C15;
  return value ^ value >> 32;
}

// About one store in `divisor`. Each region has parts of its own and another one every minute:
// zones often follow each other in the order of ids, and what one part misses another one has.
class Part {
 public:
  Part(const ScheduleView& view, const RegionInfo& region, size_t divisor)
      : divisor_(divisor),
        salt_(Mix(Mix(region.meta.id()) +
                  static_cast<uint64_t>(view.now().time_since_epoch() / std::chrono::minutes(1)))) {
  }
  bool Has(StoreId store) const {
    return divisor_ <= 1 || Mix(salt_ + store.value()) % divisor_ == 0;
  }

 private:
  const size_t divisor_;
  const uint64_t salt_;
};

std::optional<StoreId> PickFrom(const ScheduleView& view, const ReplicaWish& wish, const Part& part,
                                Refusals* refusals) {
  std::optional<StoreId> best;
  std::pair<double, double> best_rank;
  for (const auto& [id, store] : view.cluster.stores) {
    if (!part.Has(id)) continue;
    if (const std::string_view why = WhyNotThere(view, wish, store); !why.empty()) {
      if (refusals != nullptr) refusals->Add(why);
      continue;
    }
    const std::pair rank(IsolationFrom(view, wish.rule, store, wish.beside),
                         -RegionScore(view, store));
    if (best.has_value() && rank <= best_rank) continue;
    best = id;
    best_rank = rank;
  }
  return best;
}

}  // namespace

std::string_view WhyNotThere(const ScheduleView& view, const ReplicaWish& wish,
                             const StoreInfo& store) {
  if (wish.region.PeerOn(store.id()) != nullptr) return "holding a replica already";
  const std::string_view why = WhyNoReplica(view, store, wish.region.approximate_bytes);
  if (!why.empty()) return why;
  if (!Matches(store, wish.rule)) return "excluded by the placement rule";
  return SharesIsolation(view, wish.rule, store, wish.beside) ? "too close to another replica" : "";
}

std::optional<StoreId> PickStore(const ScheduleView& view, const ReplicaWish& wish,
                                 Refusals* refusals) {
  const size_t divisor = view.cluster.stores.size() / kManyStores;
  if (divisor > 1) {
    const Part part(view, wish.region, divisor);
    if (const auto store = PickFrom(view, wish, part, nullptr)) return store;
  }
  return PickFrom(view, wish, Part(view, wish.region, 1), refusals);
}

}  // namespace flotilla::pd
