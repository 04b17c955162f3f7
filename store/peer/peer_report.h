// A leader's report of its region to PD, and the state that it needs.
#ifndef FLOTILLA_STORE_PEER_PEER_REPORT_H_
#define FLOTILLA_STORE_PEER_PEER_REPORT_H_

#include <set>

#include "absl/container/btree_map.h"
#include "common/env/clock.h"
#include "common/multiraft/peer_delegate.h"
#include "common/raft/raw_node.h"
#include "store/region/region_index.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::store {

// Has the region fewer voters than it should, or members that are to become voters? It is then
// reported to PD more often.
bool IsUnderReplicated(const Region& region);

// Which followers do not respond to their leader, since when, and which are far behind.
//
// Thread: the leader's raft worker.
class FollowerWatch {
 public:
  // Followers that are silent for longer count as down.
  static constexpr env::Duration kDownAfter = std::chrono::seconds(5);
  // Followers with more entries to come count as pending.
  static constexpr uint64_t kPendingLag = 100;

  // A message came from the peer.
  void Heard(PeerId peer, env::Instant now) { heard_.insert_or_assign(peer, now); }
  // The group hibernates: followers that responded before count as responsive, unless they are
  // absent.
  void AllHeard(env::Instant now, const multiraft::PeerHandle& handle) {
    for (auto& [peer, at] : heard_) {
      if (!handle.IsAbsent(peer)) at = now;
    }
  }
  // True if time alone will not change the last Update: the followers are well, or absent and known
  // to be down.
  bool IsSettled(const multiraft::PeerHandle& handle) const;
  // True if no follower was pending or down at the last Update.
  bool AllWell() const { return pending_.empty() && down_.empty(); }
  // Looks at the followers. True when the set of down or of pending ones changed.
  bool Update(const raft::NodeStatus& status, env::Instant now);
  void Clear();

  const std::set<PeerId>& pending() const { return pending_; }
  // When each follower last responded, or was first checked.
  const absl::btree_map<PeerId, env::Instant>& heard() const { return heard_; }
  bool IsDown(PeerId peer, env::Instant now) const;

 private:
  absl::btree_map<PeerId, env::Instant> heard_;
  std::set<PeerId> pending_;
  std::set<PeerId> down_;
};

// Traffic since the last report.
struct TrafficMark {
  uint64_t bytes_written = 0;
  uint64_t keys_written = 0;
  uint64_t bytes_read = 0;
  uint64_t keys_read = 0;
  uint64_t gets = 0;
  uint64_t scans = 0;
  uint64_t scan_cpu_ns = 0;
  int64_t wall_seconds = 0;
};
TrafficMark MarkTraffic(const PeerTraffic& traffic, const env::Clock& clock);

// The report of the region that `view`'s peer leads in `term`. Moves `mark` to now.
pdpb::RegionHeartbeatRequest MakeReport(const RegionView& view, Term term,
                                        const FollowerWatch& followers, const env::Clock& clock,
                                        TrafficMark& mark);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_PEER_REPORT_H_
