// What the console explains beyond the reports of PD: causes and remedies of problems, and what
// scheduling waits for. Pure functions.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_

#include <string>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "client/web/cluster/pd_reader.h"

namespace flotilla::web {

// The beginning of a command that reaches the cluster through any of these members of PD.
std::string ProgramFor(const std::vector<std::string>& pd_addresses);

// What the suggested commands depend on.
struct Deployment {
  // The beginning of commands for this cluster, such as "flotilla --pd host:2379".
  std::string program = "flotilla";
  // The directory of the `flotilla up` that runs the servers. Empty: systemd is assumed.
  std::string local_cluster = {};
};

// {"text", "critical", "cause", "remedy", "command"?, "link"?: {"label", "href"}, "regions",
// "unavailable": it is the cause of an outage, "store"}.
// Commands hold no names or keys from the cluster, so they are safe to paste in a shell.
toolkit::Json ProblemToJson(const toolkit::Problem& problem, const toolkit::ClusterState& state,
                            const Deployment& deployment);

// The running operators, each with "blocker" if its step waits for a store that does not answer.
toolkit::Json RunningOperatorsToJson(const PdReport& report);

// PD keeps no queue: it creates an operator when that may start. This is the work that it reports
// to have ahead.
// [{"what", "why", "blocker", "count", "partial": there may be more, "regions": the first few}]
toolkit::Json PlannedWorkToJson(const PdReport& report);

// A sentence on what is missing or outdated in that list. Empty: nothing is.
std::string PlanNote(const PdReport& report);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_ADVICE_H_
