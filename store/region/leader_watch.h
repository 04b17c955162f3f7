// Gives periodic work the regions led by this store that it has to look at: at first all of them,
// and then those that have changed. A leader also counts as changed whenever it reports to PD.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_REGION_LEADER_WATCH_H_
#define FLOTILLA_STORE_REGION_LEADER_WATCH_H_

#include <memory>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class LeaderWatch {
 public:
  enum class Interest { kViews, kViewsAndWrites };
  struct Change {
    RegionId region_id;
    // Null: the region was led here at an earlier Take, and is not any more.
    RegionViewPtr view;
  };

  // `index` must outlive the calls.
  LeaderWatch(const RegionIndex* index, Interest interest)
      : index_(index), list_(index->changes().Subscribe(interest == Interest::kViewsAndWrites)) {}

  // In the order of ids.
  std::vector<Change> Take();
  // These add to the next Take.
  void LookAgain(RegionId region_id) { index_->changes().Add(*list_, region_id); }
  void LookAtAll() { index_->changes().AddAll(*list_); }

 private:
  void PassOnWrites();

  const RegionIndex* index_;
  std::shared_ptr<RegionChanges::List> list_;
  absl::flat_hash_set<RegionId> led_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_LEADER_WATCH_H_
