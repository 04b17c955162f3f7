// What PD knows about one region, as its leader reported it last. Never changed once made, so that
// readers share it.
#ifndef FLOTILLA_PD_CLUSTER_REGION_INFO_H_
#define FLOTILLA_PD_CLUSTER_REGION_INFO_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "tikv/metapb.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

struct RegionInfo {
  metapb::Region meta;
  // Without id: not known to this leadership yet.
  metapb::Peer leader;
  uint64_t term = 0;
  std::vector<pdpb::PeerStats> down_peers;
  std::vector<metapb::Peer> pending_peers;
  uint64_t approximate_bytes = 0;
  uint64_t approximate_keys = 0;
  uint64_t bytes_written = 0;
  uint64_t bytes_read = 0;
  uint64_t keys_written = 0;
  uint64_t keys_read = 0;
  uint64_t read_queries = 0;
  uint64_t write_queries = 0;
  // 100 is one whole core.
  uint64_t cpu_percent = 0;
  // The time over which the seven figures above were measured; 0: not known.
  uint64_t interval_seconds = 0;

  RegionId id() const { return RegionId(meta.id()); }
  const std::string& start() const { return meta.start_key(); }
  const std::string& end() const { return meta.end_key(); }
  uint64_t version() const { return meta.region_epoch().version(); }
  uint64_t conf_ver() const { return meta.region_epoch().conf_ver(); }
  bool HasLeader() const { return leader.id() != 0; }
  StoreId leader_store() const { return StoreId(leader.store_id()); }

  // True when `key` lies in it and is not its start: where it can be split.
  bool CanSplitAt(std::string_view key) const {
    return key > start() && (end().empty() || key < end());
  }
  // Null when there is none.
  const metapb::Peer* PeerOn(StoreId store) const;
  const metapb::Peer* FindPeer(PeerId peer) const;
  bool IsPending(PeerId peer) const;
  bool IsDown(PeerId peer) const;
  // For how long the leader has received nothing from the peer, as it reported; 0: the peer
  // responds.
  uint64_t DownSeconds(PeerId peer) const;
  // In a joint configuration: a peer is being added or removed.
  bool IsJoint() const;
};

using RegionPtr = std::shared_ptr<const RegionInfo>;

// REQUIRES: the request names a region.
RegionPtr RegionFromHeartbeat(const pdpb::RegionHeartbeatRequest& request);
// As stored: without a leader.
RegionPtr RegionFromMeta(metapb::Region meta);

// Whether the peer is a voter once the region has left its joint configuration.
inline bool WillVote(const metapb::Peer& peer) {
  return peer.role() == metapb::Voter || peer.role() == metapb::IncomingVoter;
}

// Does moving a region of that size cost no more than moving an empty one? Such moves have a limit
// of their own, by store: new keyspaces make thousands of them.
inline bool IsNearlyEmpty(uint64_t region_bytes) { return region_bytes < kMiB; }

// "region 7 [conf_ver 1, version 3]", for messages.
std::string DescribeRegion(const metapb::Region& region);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_REGION_INFO_H_
