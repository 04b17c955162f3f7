// Connects the snapshot pipeline (snapshot/service.h) to regions: what Raft asks of snapshots on
// one side, files and streams on the other.
//
//   leader    SnapshotFor -> builder (Unavailable meanwhile) ; Send -> sender -> ReportSnapshot
//   follower  receiver -> OnReceived -> RegionPeer::CheckSnapshot -> log reset with the record
//             "installing" -> Install (apply worker) -> record removed -> files forgotten
//
// Thread-safe; what may block runs on the stages of the service or on the apply worker.
#ifndef FLOTILLA_STORE_PEER_SNAPSHOT_HUB_H_
#define FLOTILLA_STORE_PEER_SNAPSHOT_HUB_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/engine/kv_engine.h"
#include "common/multiraft/peer_delegate.h"
#include "common/raft/types.h"
#include "store/peer/region_state_machine.h"
#include "store/region/region.h"
#include "store/region/region_index.h"
#include "store/region/region_storage.h"
#include "store/snapshot/service.h"

namespace flotilla::store {

// Reads what a snapshot must know of its region, as one view of the engine shows it.
absl::StatusOr<RegionInView> ReadRegionInView(const engine::KvEngine& engine,
                                              const engine::Snapshot& view, RegionId region_id);
// The members in a region's encoded state.
absl::StatusOr<raft::ConfState> ConfStateOf(std::string_view state);

class SnapshotHub final : public StateInstaller {
 public:
  // All must outlive the hub.
  SnapshotHub(engine::KvEngine* engine, const RegionIndex* index)
      : engine_(engine), index_(index) {}

  // Before anything else.
  void Connect(SnapshotService* service) { service_ = service; }

  // A complete snapshot arrived with this message: may the region's peer have it? May block on a
  // flush; runs on the receiver's stage.
  bool OnReceived(const net::Envelope& envelope);

  absl::StatusOr<raft::Snapshot> SnapshotFor(RegionId region_id, Index min_index);
  void Send(net::Envelope envelope);
  // Are the files of a received snapshot complete? Returns the region that it is of.
  absl::StatusOr<metapb::Region> ReceivedRegion(const raft::Snapshot& snapshot);
  // Received snapshots of the region up to `at` are installed, durably, and not needed any more.
  void ForgetReceived(RegionId region_id, Index at);

  // StateInstaller.
  absl::StatusOr<metapb::Region> Install(const raft::Snapshot& snapshot, PeerId self) override;

 private:
  absl::StatusOr<RegionState> ReceivedState(const raft::Snapshot& snapshot) const;
  // Has the region held the range since the last flush, and not changed its state?
  bool HoldsDurably(RegionId region_id, const KeyRange& range) const;

  engine::KvEngine* const engine_;
  const RegionIndex* const index_;
  SnapshotService* service_ = nullptr;
};

// Which snapshots a region's peer sends, and which it takes. A received one has its range reserved
// in the store's index from its check until it is installed, so that no other region comes there.
//
// Thread: the raft worker that owns the peer.
class PeerSnapshots {
 public:
  // `index` and `hub` must outlive it.
  PeerSnapshots(const PeerIdentity& self, RegionIndex* index, SnapshotHub* hub)
      : self_(self), index_(index), hub_(hub) {}

  // Stops sending snapshots from before `commit`. They have an earlier epoch, with other members or
  // another range, and their receivers would refuse them.
  void RaiseFloor(Index commit) { floor_ = commit; }
  absl::StatusOr<raft::Snapshot> ToSend(Index min_index) const;

  // May the received snapshot be installed? `region` is null while the peer has no state.
  absl::Status Check(const raft::Snapshot& snapshot, const Region* region);
  // Called when the log is reset to the snapshot. Returns the records to write with the reset.
  std::vector<std::pair<std::string, std::string>> OnTaken(const raft::Snapshot& snapshot);
  // Called once the snapshot at index `at` is installed durably.
  void OnInstalled(Index at, multiraft::PeerHandle& handle);

  // True if a snapshot has passed Check and is not installed yet.
  bool any() const { return reserved_; }
  // Releases the checked snapshot if Raft did not take it.
  void DropUntaken();
  // The peer stops and will not be destroyed.
  void OnStop();

 private:
  const PeerIdentity self_;
  RegionIndex* const index_;
  SnapshotHub* const hub_;
  Index floor_;
  bool reserved_ = false;
  bool taken_ = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_SNAPSHOT_HUB_H_
