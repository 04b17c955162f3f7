// Judges PD's moves by what is true of a fleet. It shares no code with the schedulers.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_PD_SCALE_PLACEMENT_CHECK_H_
#define FLOTILLA_TESTS_PD_SCALE_PLACEMENT_CHECK_H_

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/status/status.h"
#include "tests/pd/scale/fleet.h"
#include "tests/pd/scale/uneven_plan.h"

namespace flotilla::pd {

// Region i of a plan has the id kFirstPlannedRegion + i.
inline constexpr uint64_t kFirstPlannedRegion = 1000;

class PlacementCheck {
 public:
  // Both must outlive it.
  PlacementCheck(const UnevenPlan* plan, const Fleet* fleet);

  void OnEvent(const UnevenPlan::Event& event, env::Instant now);
  // PD has changed the members of a region.
  absl::Status OnChange(const metapb::Region& before, env::Instant now);

  // Fails if one more move would repair, drain or isolate a region, or improve the balance.
  absl::Status CheckSettled() const;
  absl::Status CheckCopies() const;

  int copies() const { return copies_; }
  // A copy is futile if, before the next event, its store gives a replica to one that could have
  // taken the copy. Repairs, better isolation and the moves of hot regions cannot wait for a store
  // that lacks data, so they never are.
  int futile_copies() const;
  // The pairs of stores that share a region.
  size_t CountPairs() const;

 private:
  struct Store {
    bool is_present = false;
    bool is_draining = false;
    bool has_failed = false;
    env::Instant present_since;
  };
  struct Turnover {
    // For each replica that came, the stores to which it could have gone instead.
    std::vector<std::vector<bool>> gained;
    std::vector<uint64_t> given_to;
  };
  // The amounts are indexed by the ids of stores.
  using Amounts = std::vector<double>;

  bool IsUsable(uint64_t store) const {
    return stores_[store].is_present && !stores_[store].is_draining;
  }
  // The share of the disk that would be free with so many more bytes.
  double FreeShare(uint64_t store, uint64_t more) const;
  bool MayTake(const metapb::Region& region, uint64_t store) const;
  // How many fewer voters share the replica's zone if it moves.
  int IsolationGain(const metapb::Region& region, uint64_t from, uint64_t to) const;
  absl::Status OnMove(const metapb::Region& before, uint64_t from, uint64_t to);
  bool Improves(const Amounts& amounts, double cost, uint64_t from, uint64_t to) const;
  absl::Status CheckReplica(const Fleet::Region& region, uint64_t from, const Amounts& amounts,
                            double cost) const;

  const UnevenPlan* const plan_;
  const Fleet* const fleet_;
  std::vector<Store> stores_;
  // When each region began its latest move.
  std::map<uint64_t, env::Instant> copied_at_;
  int copies_ = 0;
  std::set<env::Instant> events_;
  // By the number of events before the move began, by store, and by whether the regions are arcs,
  // which have their own balance.
  std::map<std::tuple<ptrdiff_t, uint64_t, bool>, Turnover> turnovers_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_PLACEMENT_CHECK_H_
