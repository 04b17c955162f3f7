// What replicas hold once they have applied the same position of their region, while everything
// goes wrong.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_CHECK_APPLIED_STATES_H_
#define FLOTILLA_TESTS_SIM_CHECK_APPLIED_STATES_H_

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "store/region/region_index.h"
#include "tests/sim/check/check.h"

namespace flotilla::sim {

class AppliedStates final : public Check {
 public:
  void Look(Cluster& cluster) override;

 private:
  struct State {
    StoreId store;
    uint64_t hash = 0;
  };

  // A replica since its start or its last snapshot, which may have left data up to `bound`.
  struct Life {
    std::shared_ptr<const store::PublishedPeer> peer;
    uint64_t generation = 0;
    Index bound;
  };

  void LookAt(Cluster& cluster, StoreNode& node);
  // The last entry that the data have. None: they may have writes from after a deferred position.
  std::optional<Index> ExactIndex(Cluster& cluster, StoreNode& node, RegionId id, Index stored);

  uint64_t looks_ = 0;
  std::map<std::pair<RegionId, Index>, State> states_;
  std::map<std::pair<StoreId, RegionId>, Life> lives_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_CHECK_APPLIED_STATES_H_
