#include "tests/pd/scale/uneven_plan.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/env/random.h"

namespace flotilla::pd {
namespace {

using Event = UnevenPlan::Event;

// Most faults need few stores, and large clusters take long.
std::vector<int> DrawZones(env::Random& random) {
  const uint64_t size = random.Uniform(100);
  const uint64_t stores = size < 80   ? random.Between(3, 24)
                          : size < 99 ? random.Between(25, 60)
                                      : random.Between(61, 500);
  std::vector<int> zones(std::min(stores, random.Uniform(2) == 0 ? 3 : random.Between(1, 5)), 1);
  for (size_t i = zones.size(); i < stores; ++i) ++zones[random.Uniform(zones.size())];
  return zones;
}

void DrawDisks(UnevenPlan& plan, env::Random& random) {
  std::map<uint64_t, uint64_t> used;
  for (const UnevenPlan::Region& region : plan.regions) {
    for (const uint64_t store : region.stores) used[store] += region.bytes;
  }
  const uint64_t least_percent = random.Between(20, 75);
  for (const auto& [store, bytes] : used)
    plan.stores[store - 1].capacity = bytes * 100 / random.Between(least_percent, 89);
}

// Every region keeps its majority, also once repairs have put two of its replicas into a zone.
std::vector<uint64_t> DrawVictims(const UnevenPlan& plan, size_t zones, env::Random& random) {
  const uint64_t first = random.Between(1, plan.first_stores);
  std::vector<uint64_t> victims = {first};
  if (zones < 3 || plan.schedule.replica.max_replicas > 3 || random.Uniform(2) == 0) return victims;
  for (uint64_t id = 1; id <= plan.first_stores; ++id) {
    if (id != first && plan.StoreAt(id).zone == plan.StoreAt(first).zone) victims.push_back(id);
  }
  return victims;
}

void DrawEvents(UnevenPlan& plan, size_t zones, env::Random& random) {
  const auto when = [&] { return static_cast<int>(random.Uniform(120)); };
  const uint64_t many = 1 + plan.first_stores / 8;
  for (uint64_t joins = random.Uniform(3); joins > 0; --joins) {
    const int second = when();
    for (uint64_t i = random.Between(1, many); i > 0; --i)
      plan.Join(second, UnevenPlan::Store(plan.StoreAt(random.Between(1, plan.first_stores))));
  }
  for (uint64_t drains = random.Uniform(3); drains > 0; --drains) {
    // The first store of each zone stays, so that no drain has to give up a zone.
    const uint64_t id = random.Between(2, plan.first_stores);
    if (plan.StoreAt(id).zone == plan.StoreAt(id - 1).zone)
      plan.events.push_back({when(), Event::kDrain, id});
  }
  if (random.Uniform(2) == 0) return;
  const int second = when();
  const int absence = random.Uniform(2) == 0 ? 0 : 30 + when();
  for (const uint64_t id : DrawVictims(plan, zones, random)) {
    plan.events.push_back({second, Event::kLoss, id});
    if (absence > 0) plan.events.push_back({second + absence, Event::kReturn, id});
  }
}

}  // namespace

UnevenPlan UnevenPlan::OfZones(const std::vector<int>& sizes) {
  UnevenPlan plan;
  plan.schedule.replica.location_labels = {"zone", "host"};
  plan.schedule.store_down_after = std::chrono::minutes(1);
  plan.schedule.merge.enabled = false;
  // A round of the patrol then takes as long as in a much larger cluster.
  plan.schedule.patrol_batch = 8;
  for (size_t zone = 0; zone < sizes.size(); ++zone)
    plan.stores.insert(plan.stores.end(), sizes[zone], {.zone = zone});
  plan.first_stores = plan.stores.size();
  return plan;
}

UnevenPlan UnevenPlan::Draw(uint64_t seed) {
  env::Random random = env::Random(seed).Fork("plan");
  const auto one_in = [&](uint64_t n) { return random.Uniform(n) == 0; };
  const std::vector<int> zones = DrawZones(random);
  UnevenPlan plan = OfZones(zones);
  plan.seed = seed;
  plan.has_late_statistics = one_in(2);
  const size_t stores = plan.stores.size();
  if (stores >= 7 && one_in(5)) plan.schedule.replica.max_replicas = 5;
  const size_t count = stores * random.Between(10, stores > 24 ? 20 : 40);
  if (one_in(4)) plan.arcs = static_cast<uint32_t>(std::min<size_t>(count / 2, 4096));
  if (stores >= 9 && one_in(4)) plan.ssd_regions = count / 4;
  const bool has_weights = one_in(3);
  const bool has_limits = one_in(3);
  OperatorLimits& limits = plan.schedule.limits;
  for (size_t i = 0; i < stores; ++i) {
    Store& store = plan.stores[i];
    if (has_weights) store.weight = static_cast<double>(random.Between(1, 4)) / 2;
    store.has_ssd = i % 2 == 0 || store.zone != plan.stores[i - 1].zone;
    if (has_limits && one_in(5)) limits.own_store_adds.push_back(absl::StrCat(i + 1, "=20"));
    if (has_limits && one_in(5)) limits.own_store_removals.push_back(absl::StrCat(i + 1, "=20"));
  }
  plan.LayOut(count);
  for (size_t hot = one_in(4) ? stores / 2 : 0; hot > 0; --hot)
    plan.regions[random.Uniform(count)].is_hot = true;
  if (one_in(2)) DrawDisks(plan, random);
  DrawEvents(plan, zones.size(), random);
  return plan;
}

void UnevenPlan::LayOut(size_t count) {
  env::Random random = env::Random(seed).Fork("layout");
  regions.resize(count);
  std::vector<uint64_t> used(first_stores + 1);
  for (size_t i = 0; i < count; ++i) {
    // Each ring is balanced by itself.
    if (i + arcs == count) std::ranges::fill(used, 0);
    Region& region = regions[i];
    region.bytes = (IsArc(i) ? 64 : random.Between(32, 96)) * kMiB;
    std::multiset<uint64_t> zones;
    while (region.stores.size() < schedule.replica.max_replicas) {
      std::tuple<size_t, double, uint64_t> best{SIZE_MAX, 0, 0};
      for (uint64_t id = 1; id <= first_stores; ++id) {
        const Store& store = StoreAt(id);
        if (std::ranges::count(region.stores, id) > 0 || (NeedsSsd(i) && !store.has_ssd)) continue;
        const auto bytes = static_cast<double>(used[id] + random.Uniform(region.bytes));
        best = std::min(best, {zones.count(store.zone), bytes / store.weight, id});
      }
      const uint64_t id = region.stores.emplace_back(std::get<2>(best));
      zones.insert(StoreAt(id).zone);
      used[id] += region.bytes;
    }
    std::swap(region.stores[0], region.stores[random.Uniform(region.stores.size())]);
  }
}

void UnevenPlan::Join(int second, const Store& store) {
  stores.push_back(store);
  events.push_back({second, Event::kJoin, stores.size()});
}

std::string UnevenPlan::Describe() const {
  std::vector<int> zones(StoreAt(first_stores).zone + 1);
  for (size_t i = 0; i < first_stores; ++i) ++zones[stores[i].zone];
  std::map<Event::Kind, int> counts;
  for (const Event& event : events) ++counts[event.kind];
  return absl::StrCat("zones of ", absl::StrJoin(zones, "+"), ", ", regions.size(), " regions x ",
                      schedule.replica.max_replicas, " (", arcs, " hashed, ", ssd_regions,
                      " on SSDs), ", counts[Event::kJoin], " join, ", counts[Event::kDrain],
                      " drain, ", counts[Event::kLoss], " fail, ", counts[Event::kReturn],
                      " return");
}

}  // namespace flotilla::pd
