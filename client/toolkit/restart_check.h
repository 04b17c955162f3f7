// Which servers can stop without an outage, and what stands in the way of an upgrade or the way
// back.
#ifndef FLOTILLA_CLIENT_TOOLKIT_RESTART_CHECK_H_
#define FLOTILLA_CLIENT_TOOLKIT_RESTART_CHECK_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "flotilla/membership.pb.h"

namespace flotilla::toolkit {

// Each function returns its objections as sentences. None: go ahead.
using Objections = std::vector<std::string>;

// Under load, some replica is always a little behind. So this takes successive states, and counts
// only the replicas that have lagged in all recent ones.
class StoreStopCheck {
 public:
  // Five seconds, at the pace of `can-stop --wait`.
  static constexpr uint64_t kRecentStates = 10;

  void Observe(const ClusterState& state);
  // Would a region that has a voter on these stores be without a majority? REQUIRES: `state` was
  // the last one to be observed.
  Objections Check(const ClusterState& state, const std::set<uint64_t>& stopping) const;

 private:
  uint64_t states_ = 0;
  // By the id of a peer, the number of the first state in which it no longer counts as caught up.
  std::map<uint64_t, uint64_t> well_until_;
  std::set<uint64_t> lagging_;
};

Objections CheckMemberStop(const membership::v1::GetMembersResponse& members,
                           const liveness::v1::HealthReport& health, uint64_t stopping);

// Can all servers be restarted with another release, one after the other?
Objections CheckUpgrade(const ClusterState& state, const StoreStopCheck& stores,
                        const membership::v1::GetMembersResponse& members);

struct WayBack {
  // The oldest release that the servers may run; empty: none before the newest that runs.
  std::string release;
  Objections objections;
  // PD raises the cluster version as soon as the last server runs a new release.
  bool closes_by_itself = false;
};
WayBack CheckWayBack(const ClusterState& state, const std::vector<steering::v1::Option>& options);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_RESTART_CHECK_H_
