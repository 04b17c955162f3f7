// Runs a plan: PD's own code against simulated stores in virtual time, until nothing is left to do,
// and then for five minutes more, in which nothing may move.
//
// PD is all there but Raft, RocksDB and gRPC: each region's heartbeat is parsed, taken into the
// cluster's view and answered, the coordinator ticks ten times a second, and its checkers and
// schedulers decide. Stores report, and carry out what they are told, as fast as their network
// allows.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_PD_SCALE_SIMULATION_H_
#define FLOTILLA_TESTS_PD_SCALE_SIMULATION_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/env/clock.h"
#include "tests/pd/scale/fleet.h"
#include "tests/pd/scale/lone_leader.h"
#include "tests/pd/scale/plan.h"
#include "tests/pd/scale/report.h"

namespace flotilla::pd {

// User and system time of this process so far.
env::Duration ProcessorTime();

class Meter {
 public:
  // Runs `work` and adds the time that it takes to that of `part`, a literal.
  void Run(std::string_view part, absl::FunctionRef<void()> work) {
    const env::Duration before = ProcessorTime();
    work();
    parts_[part] += ProcessorTime() - before;
  }
  env::Duration of(std::string_view part) const {
    const auto it = parts_.find(part);
    return it == parts_.end() ? env::Duration(0) : it->second;
  }

 private:
  std::map<std::string_view, env::Duration> parts_;
};

class Simulation {
 public:
  // Hears once a simulated minute how far it has come.
  using Watch = absl::AnyInvocable<void(std::string_view)>;

  // REQUIRES: plan.Check() is OK. Regions are not merged, whatever the plan says.
  explicit Simulation(const Plan& plan, Watch watch = nullptr);

  // Once.
  Report Run();

 private:
  // --- The beginning ----------------------------------------------------------------------------
  void SaveMetadata();
  void SaveStores();
  // Where regions begin, in order, and those of them with data.
  struct Start {
    std::string key;
    bool has_data = true;
  };
  std::vector<Start> Starts();
  std::vector<Start> ArcStarts();
  void SaveRegions(const std::vector<Start>& starts);
  void BeginToLead();

  // --- What happens -----------------------------------------------------------------------------
  void Happen();
  void CreateRings();
  void Step();
  void Grow();
  // Counts PD's processor time for `part`.
  void DeliverReports(std::string_view part);
  // Until PD had nothing to do for a while; false: the time is over.
  bool RunUntilRest();
  void WatchRest();
  // How long PD may take to find out what there is to do.
  env::Duration Patience() const;

  // --- What is measured -------------------------------------------------------------------------
  void CountOperators();
  uint64_t OperatorsSoFar() const;
  Balance Measure() const;
  void FollowBalance();
  void Tell();
  void Finish();

  const Plan plan_;
  Watch watch_;
  env::Random random_;
  Meter meter_;
  LoneLeader leader_;
  Fleet fleet_;
  const std::shared_ptr<Instructions> instructions_;
  Report report_;
  env::Instant event_;  // When it happened.
  env::Instant busy_;   // When an operator was under way last.
  std::optional<env::Instant> even_since_;
  std::optional<env::Instant> leaders_even_since_;
  env::Instant grows_until_;
  double growth_due_ = 0;  // Regions.
  uint64_t region_reports_ = 0;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_SIMULATION_H_
