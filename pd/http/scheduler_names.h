// Schedulers and checkers under the reference PD's names, and what its tools do with them.
#ifndef FLOTILLA_PD_HTTP_SCHEDULER_NAMES_H_
#define FLOTILLA_PD_HTTP_SCHEDULER_NAMES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pd/http/page.h"

namespace flotilla::pd {

// There, a scheduler that users create for single stores; here, a leader weight of 0.
inline constexpr char kEvictLeaderScheduler[] = "evict-leader-scheduler";

// "balance-leader-scheduler" and "balance-leader". Both take either form.
std::string TheirName(const std::string& name);
std::string OurName(const std::string& name);
// Ours for "merge", "replica" ...; empty: there is none.
std::string CheckerNamed(std::string_view name);

struct SchedulerState {
  // Theirs.
  std::string name;
  // normal, paused or disabled.
  std::string status;
  std::string diagnosis;
};
// Without those that are for tests and were never turned on.
std::vector<SchedulerState> SchedulersOf(const PageCall& call);

// `name`: ours. nullopt resumes it, 0 turns it off indefinitely.
absl::Status SwitchScheduler(const PageCall& call, const std::string& name,
                             std::optional<uint64_t> pause_seconds);

absl::Status EvictLeadersOf(const PageCall& call, StoreId store);
// `name`: kEvictLeaderScheduler, or that with "-" and the id of a store. NotFound: none is evicted.
absl::Status StopEvictingLeaders(const PageCall& call, std::string_view name);

// What `/scheduler-config/NAME/list` shows.
http::Response DescribeScheduler(const PageCall& call, const std::string& name);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_SCHEDULER_NAMES_H_
