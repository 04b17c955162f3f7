// Drives a merge: the messages that a source or target peer sends, and what its leader proposes
// next. operation/merge.h has the steps.
//
// Each check starts from the region's own state and that of the neighbour's peer, so that crashes
// and changes of leaders need no handling; messages are repeated. Other stores report only what is
// irrevocable: that a replica is flushed, and that the source has yielded.
//
// Thread: the region's raft worker.
#ifndef FLOTILLA_STORE_PEER_MERGE_DRIVER_H_
#define FLOTILLA_STORE_PEER_MERGE_DRIVER_H_

#include <chrono>
#include <cstdint>
#include <set>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/tunable.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/multiraft/peer_delegate.h"
#include "store/operation/merge.h"
#include "store/peer/peer_report.h"
#include "store/region/region.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class RegionManager;

class MergeDriver {
 public:
  // Messages and proposals are repeated after this long.
  static constexpr env::Duration kRepeat = std::chrono::seconds(1);

  // What is pointed to must outlive the driver.
  struct Parts {
    const engine::KvEngine* engine = nullptr;
    const env::Clock* clock = nullptr;
    RegionManager* manager = nullptr;
    RegionIndex* index = nullptr;
    // If the source has not yielded by then, the merge is cancelled.
    const Tunable<env::Duration>* timeout = nullptr;
  };
  MergeDriver(const PeerIdentity& self, const Parts& parts) : self_(self), parts_(parts) {}

  // May this leader propose the kMerge with that version and body now? See
  // PeerDelegate::CheckProposal.
  absl::Status CheckProposal(const Region& region, uint64_t version, std::string_view body,
                             const FollowerWatch& followers,
                             const multiraft::PeerHandle& peer) const;

  // Does what can be done now. After each change of a region that takes part in a merge, and after
  // each tick. False: the source's peer has left its keys to the target, and is being stopped.
  [[nodiscard]] bool Advance(const Region& region, multiraft::PeerHandle& peer);
  // Accepts `source`, which may want to merge into this region.
  void MaybeAccept(const Region& region, RegionId source, multiraft::PeerHandle& peer);
  // A replica of this region, which is a source at that version, is flushed.
  void OnReady(PeerId replica, uint64_t version);
  // `source` has yielded to this region.
  void OnYielded(const Region& region, const metapb::Region& source, multiraft::PeerHandle& peer);

  // Does the target's peer on this store decide what happens to this region's keys here?
  bool WaitsForTarget(const Region& region) const;

 private:
  bool leads(const multiraft::PeerHandle& peer) const {
    return peer.node().role() == raft::Role::kLeader;
  }
  // Checks that the region may begin to merge into `target` now. Every replica must flush before
  // the keys are served again, so one that is down, stalled or behind would block the region.
  absl::Status CheckBeginning(const metapb::Region& target, const FollowerWatch& followers,
                              const multiraft::PeerHandle& peer) const;
  // Forgets messages sent at an earlier step, or to another leader.
  void Note(const Region& region, PeerId leader);
  bool IsTimeToSpeak();

  void AdvanceSource(const Region& region, multiraft::PeerHandle& peer);
  void AdvanceTarget(const Region& region, multiraft::PeerHandle& peer);
  bool LeaveToTarget(const Region& region);
  bool IsTargetAsChosen(const Region& region) const;
  // Is the source's prepare, or the choice of the target, durable on this store?
  bool IsFlushed(const Region& region) const;
  void TellReady(const Region& region, PeerId leader) const;
  bool AllReady(const Region& region) const;
  bool IsAccepted(const Region& region) const;
  bool HasTargetMovedOn(const Region& region) const;
  bool HasSourceComeBack(const Region& region) const;
  void Propose(MergeStep step, const Region& region, const metapb::Region& other,
               multiraft::PeerHandle& peer);

  const PeerIdentity self_;
  const Parts parts_;

  struct {
    uint64_t version = 0;
    MergeState::Phase phase = MergeState::Phase::kNone;
    PeerId leader;
  } noted_;
  env::Instant since_{};  // When the region was first seen at this version.
  bool flushed_ = false;  // At this version.
  env::Instant next_word_{};
  env::Instant next_proposal_{};
  // The source's replicas that have flushed, and the region version for which they reported it.
  std::set<PeerId> ready_;
  uint64_t ready_version_ = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_MERGE_DRIVER_H_
