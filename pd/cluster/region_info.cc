#include "pd/cluster/region_info.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::pd {

const metapb::Peer* RegionInfo::PeerOn(StoreId store) const {
  for (const metapb::Peer& peer : meta.peers()) {
    if (peer.store_id() == store.value()) return &peer;
  }
  return nullptr;
}

const metapb::Peer* RegionInfo::FindPeer(PeerId id) const {
  for (const metapb::Peer& peer : meta.peers()) {
    if (peer.id() == id.value()) return &peer;
  }
  return nullptr;
}

bool RegionInfo::IsPending(PeerId id) const {
  return std::ranges::count(pending_peers, id.value(), &metapb::Peer::id) > 0;
}

bool RegionInfo::IsDown(PeerId id) const {
  for (const pdpb::PeerStats& stats : down_peers) {
    if (stats.peer().id() == id.value()) return true;
  }
  return false;
}

uint64_t RegionInfo::DownSeconds(PeerId id) const {
  for (const pdpb::PeerStats& stats : down_peers) {
    if (stats.peer().id() == id.value()) return stats.down_seconds();
  }
  return 0;
}

bool RegionInfo::IsJoint() const {
  for (const metapb::Peer& peer : meta.peers()) {
    if (peer.role() != metapb::Voter && peer.role() != metapb::Learner) return true;
  }
  return false;
}

RegionPtr RegionFromHeartbeat(const pdpb::RegionHeartbeatRequest& request) {
  auto region = std::make_shared<RegionInfo>();
  region->meta = request.region();
  region->leader = request.leader();
  region->term = request.term();
  region->down_peers.assign(request.down_peers().begin(), request.down_peers().end());
  region->pending_peers.assign(request.pending_peers().begin(), request.pending_peers().end());
  region->approximate_bytes = request.approximate_size();
  region->approximate_keys = request.approximate_keys();
  region->bytes_written = request.bytes_written();
  region->bytes_read = request.bytes_read();
  region->keys_written = request.keys_written();
  region->keys_read = request.keys_read();
  const pdpb::QueryStats& queries = request.query_stats();
  region->read_queries = queries.get() + queries.scan();
  region->write_queries = queries.put();
  region->cpu_percent = request.cpu_usage();
  const pdpb::TimeInterval& interval = request.interval();
  if (interval.end_timestamp() > interval.start_timestamp()) {
    region->interval_seconds = interval.end_timestamp() - interval.start_timestamp();
  }
  return region;
}

RegionPtr RegionFromMeta(metapb::Region meta) {
  auto region = std::make_shared<RegionInfo>();
  region->meta = std::move(meta);
  return region;
}

std::string DescribeRegion(const metapb::Region& region) {
  return absl::StrCat("region ", region.id(), " [conf_ver ", region.region_epoch().conf_ver(),
                      ", version ", region.region_epoch().version(), "]");
}

}  // namespace flotilla::pd
