// Brings about the circumstances of a lasting fault (plan.h). Each function may let time pass.
#ifndef FLOTILLA_TESTS_SIM_FAULT_CIRCUMSTANCES_H_
#define FLOTILLA_TESTS_SIM_FAULT_CIRCUMSTANCES_H_

#include <memory>
#include <optional>
#include <string>

#include "tests/sim/fault/fault.h"
#include "tests/sim/fault/lasting_faults.h"

namespace flotilla::sim {

inline constexpr env::Duration kSetupPatience = std::chrono::seconds(60);

template <typename Response, typename Request>
absl::StatusOr<Response> CallPdAndWait(Cluster& cluster, const char* method,
                                       const Request& request) {
  const auto result = std::make_shared<std::optional<absl::StatusOr<Response>>>();
  cluster.clients().front()->pd().CallMethod<Request, Response>(
      method, request, [result](absl::StatusOr<Response> answer) { *result = std::move(answer); });
  Await(
      cluster, [&] { return result->has_value(); }, kSetupPatience);
  return result->value_or(absl::DeadlineExceededError(method));
}

absl::Status AddIdleRegions(Cluster& cluster);
// It spares the store `spared`, and has ended when this returns. Returns the host that it struck,
// if it was one.
std::string RunEarlierFault(Cluster& cluster, const StoreNode* spared, env::Random& random);
// Starts merges or a drain, so that the fault meets them on their way.
absl::Status BeginWork(Cluster& cluster, const StoreNode* spared, env::Random& random);
// Restarts another store as an administrator would: only if `store can-stop` agrees.
void MaybeRestartAnother(Cluster& cluster, const Victim& victim, env::Random& random);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_FAULT_CIRCUMSTANCES_H_
