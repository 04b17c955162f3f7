// What came of a simulation, and what it took.
#ifndef FLOTILLA_TESTS_PD_SCALE_REPORT_H_
#define FLOTILLA_TESTS_PD_SCALE_REPORT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/env/clock.h"
#include "tests/pd/scale/fleet.h"
#include "tests/pd/scale/plan.h"

namespace flotilla::pd {

// The store that has least and the one that has most, where 1 is what is due to a store by its
// weight.
struct Spread {
  double min = 1;
  double max = 1;
};
struct Balance {
  Spread leaders;
  Spread replicas;
  Spread bytes;

  // Is no store further than a tenth from what is due to it?
  bool IsEven() const;
  bool HasEvenLeaders() const;
};

struct OperatorTally {
  uint64_t done = 0;
  uint64_t given_up = 0;
};

// Durations are virtual, and counted from the event, unless they are said to be processor time.
struct Outcome {
  // When it was even for good; nullopt: it was not at the end.
  std::optional<env::Duration> even_after;
  // The same of the leaders alone.
  std::optional<env::Duration> leaders_even_after;
  // When the last operator ended before the rest.
  env::Duration worked_for{0};
  // False: operators were under way until the end.
  bool came_to_rest = false;
  // In the five minutes after that: 0, or something goes back and forth.
  uint64_t operators_at_rest = 0;
  Balance balance;
  std::map<std::string, OperatorTally> operators;
  // Replicas with data that were made, and those of them on stores that had been there before.
  uint64_t replicas_made = 0;
  uint64_t made_on_old_stores = 0;
  Fleet::Health health;
};

struct Cost {
  // Processor time of a new leader until it answers, and until it has heard of all regions.
  env::Duration begin{0};
  env::Duration first_reports{0};
  // Processor time for each second of the run, as shares of one core.
  double region_reports = 0;
  double store_reports = 0;
  double scheduling = 0;
  double region_reports_a_second = 0;
  // Memory of what the leader knows of stores and regions.
  uint64_t view_bytes = 0;
  // What a member is sent that comes late, and the processor time to make it.
  uint64_t snapshot_bytes = 0;
  env::Duration snapshot{0};
};

struct Report {
  Plan plan;
  // At the end.
  uint64_t regions = 0;
  // From the event to the end.
  env::Duration simulated{0};
  Outcome outcome;
  Cost cost;

  // At rest, even, and every region as it should be: true means that PD did all that it promises.
  bool IsWell() const;
  std::string Text() const;
  std::string Json() const;
};

std::string_view ScenarioName(Scenario scenario);

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_REPORT_H_
