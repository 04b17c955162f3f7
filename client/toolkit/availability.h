// Which data is unavailable. A failed check or a region without a leader does not prove that at
// once: the network may have failed only here, and elections are normal. So the verdict follows
// from successive observations of the cluster.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_TOOLKIT_AVAILABILITY_H_
#define FLOTILLA_CLIENT_TOOLKIT_AVAILABILITY_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/key_spaces.h"
#include "common/env/clock.h"
#include "flotilla/inspection.pb.h"

namespace flotilla::toolkit {

class OutageWatch {
 public:
  // An election takes one or two seconds, and now and then a second round.
  static constexpr env::Duration kLongestElection = std::chrono::seconds(3);

  void OnLoad(uint64_t store, const absl::StatusOr<inspection::v1::GetLoadResponse>& load);
  // Sets `failing_ms` of the stores and `leaderless`. PD was asked for `state` at `asked_at`.
  void Observe(ClusterState& state, env::Instant asked_at, env::Instant now);
  // False: later observations may change the verdict, even if the cluster stays as it is.
  bool is_settled() const { return is_settled_; }
  // The regions that the next summary has to list singly: a store knows no leader of them.
  RegionScope NextScope() const;

 private:
  bool LacksLeader(const pdpb::Region& region, const std::set<uint64_t>& running) const;

  // By store: the regions of which it knows no leader. Only stores that have answered.
  std::map<uint64_t, std::set<uint64_t>> reports_;
  // By store, and by region.
  std::map<uint64_t, env::Instant> failing_since_;
  std::map<uint64_t, env::Instant> leaderless_since_;
  bool is_settled_ = true;
};

// The regions that serve no reads or writes, in key order.
struct Outage {
  static constexpr size_t kMaxRanges = 50;

  size_t regions() const { return no_quorum.size() + no_leader.size(); }

  std::vector<uint64_t> no_quorum;
  // The leaderless regions that have a quorum of running stores.
  std::vector<uint64_t> no_leader;
  // The stores that are down and hold a voter of these regions.
  std::set<uint64_t> stores;
  // The first of their keys; neighbouring regions are joined.
  std::vector<KeySpaces::Range> ranges;
  bool has_more_ranges = false;
};

Outage FindOutage(const ClusterState& state, const KeySpaces& spaces);
// {"no_quorum", "no_leader", "stores", "ranges": [{"keyspace", "transactional", "from"?, "to"?,
// "text"}], "more_ranges"}
Json OutageToJson(const Outage& outage);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_AVAILABILITY_H_
