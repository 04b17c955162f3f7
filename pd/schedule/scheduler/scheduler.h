// What all schedulers are: a name, a sentence, and a pure function of a view and a seed that
// decides what to do now, or says why nothing.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/random.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

struct Decision {
  std::vector<Operator> operators;
  // Why there are none.
  std::string why;

  static Decision Of(Operator op) { return {.operators = {std::move(op)}, .why = ""}; }
  static Decision Nothing(std::string why) { return {.operators = {}, .why = std::move(why)}; }
};

struct Scheduler {
  std::string_view name;
  // What it does, in a sentence.
  std::string_view description;
  // False: only after it was resumed, for tests.
  bool is_usual = true;
  // It is asked while there is room for another operator of this kind.
  OperatorKind kind = OperatorKind::kLeader;
  Decision (*schedule)(const ScheduleView& view, env::Random& random) = nullptr;
  // It transfers leaders, as many as the stores' windows allow (transfer_windows.h). Others make a
  // few operators and pause.
  bool is_bulk = false;
};

// In the order in which they are asked.
std::span<const Scheduler> AllSchedulers();

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_SCHEDULER_H_
