// What the console explains beyond the reports of PD: causes and remedies of problems, and what
// scheduling waits for. Pure functions.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_

#include <string>
#include <string_view>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "client/web/cluster/pd_reader.h"

namespace flotilla::web {

// The beginning of a command that reaches the cluster through any of these members of PD.
std::string ProgramFor(const std::vector<std::string>& pd_addresses);

// {"text", "critical", "cause", "remedy", "command"?, "link"?: {"label", "href"}, "regions"}.
// Commands begin with `program`, and hold no names or keys, so they are safe to paste in a shell.
cli::Json ProblemToJson(const cli::Problem& problem, std::string_view program);

// The running operators, each with "blocker" if its step waits for a store that does not answer.
cli::Json RunningOperatorsToJson(const PdReport& report);

// PD keeps no queue: its replica checker creates an operator when it may start. This is the work
// that the checker has ahead: [{"what", "why", "blocker", "count", "regions": the first few}].
cli::Json PlannedWorkToJson(const PdReport& report);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_
