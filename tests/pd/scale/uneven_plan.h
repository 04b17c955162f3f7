// An uneven cluster and what happens to it, as a seed or a test chooses them.
#ifndef FLOTILLA_TESTS_PD_SCALE_UNEVEN_PLAN_H_
#define FLOTILLA_TESTS_PD_SCALE_UNEVEN_PLAN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "pd/schedule/schedule_config.h"

namespace flotilla::pd {

struct UnevenPlan {
  struct Store {
    uint64_t zone = 0;
    double weight = 1;
    uint64_t capacity = 4096 * kGiB;
    bool has_ssd = true;
  };
  struct Region {
    std::vector<uint64_t> stores;
    uint64_t bytes = 0;
    bool is_hot = false;
  };
  struct Event {
    enum Kind { kJoin, kDrain, kLoss, kReturn };
    int second = 0;
    Kind kind = kJoin;
    uint64_t store = 0;
  };

  static UnevenPlan Draw(uint64_t seed);
  // Zones with these numbers of equal stores, and no regions yet.
  static UnevenPlan OfZones(const std::vector<int>& sizes);

  // Spreads the regions as evenly as isolation allows, over random sets of the stores so far.
  void LayOut(size_t count);
  void Join(int second, const Store& store);

  const Store& StoreAt(uint64_t id) const { return stores[id - 1]; }
  // Regions are numbered from 0, in the order of their keys.
  bool NeedsSsd(size_t region) const { return region < ssd_regions; }
  bool IsArc(size_t region) const { return region + arcs >= regions.size(); }
  std::string Describe() const;

  uint64_t seed = 1;
  ScheduleConfig schedule;
  // The ids begin at 1. The stores that join come last.
  std::vector<Store> stores;
  size_t first_stores = 0;
  std::vector<Region> regions;
  size_t ssd_regions = 0;
  uint32_t arcs = 0;
  bool has_late_statistics = false;
  // Schedulers that are off by default.
  std::vector<std::string> resumed;
  std::vector<Event> events;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_UNEVEN_PLAN_H_
