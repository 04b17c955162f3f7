// The option cpu.budget of stores and PD, and what both derive from it.
#ifndef FLOTILLA_COMMON_CONFIG_CPU_BUDGET_H_
#define FLOTILLA_COMMON_CONFIG_CPU_BUDGET_H_

#include <algorithm>

#include "common/config/option_set.h"

namespace flotilla::config {

// Declares the option. If it is 0, its check sets it to `usable_cores`.
inline void AddCpuBudget(OptionSet& options, int& cores, int usable_cores) {
  options.Add(
      &cores,
      ForUsers({"cpu.budget",
                "Cores that this process may keep busy; the numbers of its threads follow from it. "
                "0: those of the machine or its control group.",
                "cores"}),
      {0, 1024});
  options.AddCheck([&cores, usable_cores] {
    if (cores == 0) cores = usable_cores;
    return absl::OkStatus();
  });
}

// The threads that serve gRPC. On two cores, one serves more calls than two.
inline int RpcThreadsFor(int cores) { return std::clamp(cores * 3 / 4, 1, 48); }

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_CPU_BUDGET_H_
