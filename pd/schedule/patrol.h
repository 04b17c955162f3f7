// Chooses the regions that the checkers look at. A region that needs nothing is not looked at again
// until something changes that a checker reads:
//  - If it or a neighbour has reported news, it is listed until it needs nothing again.
//  - If it waits for a certain time, it is listed then.
//  - If a store or a directive has changed, or a pause has ended, a round takes all regions.
//
// Rounds go through the regions by id. Each region is held once, so their number bounds the lists.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_SCHEDULE_PATROL_H_
#define FLOTILLA_PD_SCHEDULE_PATROL_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "pd/cluster/cluster.h"

namespace flotilla::pd {

class Patrol {
 public:
  struct Place {
    RegionId after;
    // So many rounds take all regions, beginning with the present one.
    int whole_rounds = 1;
  };

  // Every region will be looked at once more.
  void CheckAll() { place_.whole_rounds = is_between_rounds() ? 1 : 2; }
  // `checker` must outlive the patrol.
  void SetPaused(std::string_view checker, bool is_paused);
  bool IsPaused(std::string_view checker) const { return paused_.contains(checker); }
  // Also notices what time alone has changed of the stores.
  void Follow(const ClusterView& cluster, const Cluster::News& news);
  // Returns at most `limit` regions. A listed one stays so until OnChecked says otherwise.
  std::vector<RegionPtr> Next(const ClusterView& cluster, size_t limit);
  // The region is to be looked at from `again` on. None: it needs nothing.
  void OnChecked(RegionId region, std::optional<env::Instant> again, env::Instant now);

  bool is_between_rounds() const { return place_.after == RegionId(); }
  Place place() const { return place_; }
  void ReturnTo(Place place) { place_ = place; }

 private:
  void List(RegionId region);
  void EndWait(RegionId region);

  Place place_;
  std::vector<uint64_t> standings_;
  absl::btree_set<std::string_view> paused_;
  absl::btree_set<RegionId> listed_;
  // These two have the same regions, and none of them is listed.
  absl::btree_map<RegionId, env::Instant> waits_;
  absl::btree_set<std::pair<env::Instant, RegionId>> waits_by_time_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PATROL_H_
