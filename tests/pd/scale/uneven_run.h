// Runs PD's coordinator against the fleet of an uneven plan in virtual time, and checks each move.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_PD_SCALE_UNEVEN_RUN_H_
#define FLOTILLA_TESTS_PD_SCALE_UNEVEN_RUN_H_

#include <memory>

#include "pd/schedule/coordinator.h"
#include "tests/pd/scale/placement_check.h"

namespace flotilla::pd {

class UnevenRun {
 public:
  explicit UnevenRun(UnevenPlan plan);

  // Both return the first violation.
  absl::Status RunFor(env::Duration duration);
  absl::Status RunToRest();

  // From the plan's second 0 to the last change of a region's members.
  env::Duration moved_for() const { return moved_at_ - begin_; }
  const Fleet& fleet() const { return fleet_; }
  const PlacementCheck& check() const { return check_; }
  Coordinator& coordinator() { return coordinator_; }

 private:
  void AddRegions();
  void Register(uint64_t id);
  void Apply(const UnevenPlan::Event& event);
  absl::Status Step();

  const UnevenPlan plan_;
  env::ManualClock clock_;
  // By then PD has a report of each store.
  const env::Instant begin_ = clock_.Now() + kStoreReportInterval + kFleetStep;
  Cluster cluster_{&clock_};
  OperatorController operators_{&clock_, plan_.schedule.limits};
  HeartbeatStreams streams_;
  DirectiveBoard board_{plan_.schedule};
  Coordinator coordinator_;
  Fleet fleet_{1, {}, nullptr};
  PlacementCheck check_{&plan_, &fleet_};
  const std::shared_ptr<Instructions> instructions_ = std::make_shared<Instructions>();
  uint64_t next_id_ = 100'000'000;
  env::Instant busy_at_ = begin_;
  env::Instant moved_at_ = begin_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_UNEVEN_RUN_H_
