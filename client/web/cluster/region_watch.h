// What is known of one region that a page shows: PD's view of it, its operators, and the Raft state
// that each replica reports.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_REGION_WATCH_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_REGION_WATCH_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/toolkit/json.h"
#include "client/web/cluster/region_table.h"
#include "flotilla/inspection.pb.h"
#include "flotilla/steering.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::web {

class RegionWatch {
 public:
  using Report = inspection::v1::GetReplicaResponse;

  // If PD fails, its last answers stay, unless the region no longer exists.
  void OnRegion(absl::StatusOr<pdpb::Region> region);
  void OnOperators(absl::StatusOr<steering::v1::GetOperatorsResponse> operators);
  void OnReplica(uint64_t store, absl::StatusOr<Report> report);

  // The stores to ask now: those of its replicas with no call in flight. Each needs an OnReplica.
  std::vector<uint64_t> TakeStoresToAsk();
  bool has_region() const { return region_.has_value(); }
  // The calls to all stores have ended.
  bool is_complete() const;

  toolkit::Json ToJson(const KeySpaces& spaces) const;

 private:
  struct Replica {
    bool is_asked = false;
    absl::StatusOr<Report> report = absl::UnavailableError("no answer yet");
    // Messages a second by type, between the last two reports.
    std::map<std::string, double> rates;
  };

  // Returns the report of the leader with the highest term; null if no replica claims to lead.
  const Report* FindLeader() const;
  toolkit::Json ReplicaToJson(const metapb::Peer& peer, const Report* leader) const;

  std::optional<pdpb::Region> region_;
  absl::Status pd_status_;
  steering::v1::GetOperatorsResponse operators_;
  // By store.
  std::map<uint64_t, Replica> replicas_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_REGION_WATCH_H_
