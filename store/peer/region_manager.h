// All peers of a store: which groups exist, are being started or stopped, and which were removed
// permanently. Starts them at boot, for splits and for messages; destroys them.
//
// Thread-safe. One mutex around the table of groups; it is never held while the host or the engine
// is called.
#ifndef FLOTILLA_STORE_PEER_REGION_MANAGER_H_
#define FLOTILLA_STORE_PEER_REGION_MANAGER_H_

#include <atomic>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/errors/region_error.h"
#include "common/multiraft/host.h"
#include "common/net/transport.h"
#include "store/format/safe_points.h"
#include "store/operation/split.h"
#include "store/peer/member_finder.h"
#include "store/peer/region_peer.h"
#include "store/peer/snapshot_hub.h"
#include "store/peer/unknown_region.h"
#include "store/region/message_context.h"
#include "store/region/region_index.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

// All must outlive the manager.
struct RegionManagerDependencies {
  StoreId store_id;
  engine::KvEngine* engine = nullptr;
  const raftlog::LogEngine* log_engine = nullptr;
  const env::Clock* clock = nullptr;
  net::Transport* transport = nullptr;
  pdclient::PdClient* pd = nullptr;
  RegionIndex* index = nullptr;
  SnapshotHub* snapshots = nullptr;
  DiskRoom* room = nullptr;
  MemberFinder* members = nullptr;
  // May be null.
  HashSink* hashes = nullptr;
  // Null: all keys are raw.
  const KeyCodec* codec = nullptr;
};

class RegionManager final : public multiraft::Tenant {
 public:
  using HashReportSink = absl::AnyInvocable<void(RegionId, PeerId from, const HashReport&) const>;

  RegionManager(const RegionManagerDependencies& dependencies, const RegionPeerConfig& config);

  // Before anything else is called. All must outlive all calls. `load` splits regions that are hot;
  // null: they are not.
  void Connect(multiraft::Host* host, SplitChecker* split_checker, LoadSplitter* load);
  // Call before anything else, or never: sets the receiver of the hashes of replicas on other
  // stores.
  void SetHashReportSink(HashReportSink sink) { on_hash_report_ = std::move(sink); }
  // Call before Start, or never: the store's GC point follows what its replicas have collected.
  void SetSafePoints(SafePoints* safe_points) { safe_points_ = safe_points; }
  // The peers that bootstrap found. `tombstones` are of regions without a peer.
  void Start(const std::vector<PersistedRegion>& regions, std::vector<RegionState> tombstones);

  // Takes the region's peer down, runs `between` while its log and its data stand still, and starts
  // it again from what is there then. `between` runs on the log writer's thread. False, and nothing
  // happens: there is no such peer, or it is being started or stopped.
  // REQUIRES: the region is in the index.
  bool Restart(RegionId region_id, absl::AnyInvocable<void() &&> between);

  // Whatever comes from other stores.
  void OnEnvelope(net::Envelope envelope);
  // Heartbeats every region that is led here.
  void ReportAll();
  // Starts a leader transfer in every region led here that has another up-to-date voter. Returns
  // how many there are; the outcome shows in the next call, which counts as a further attempt and
  // picks other targets. From the first call on the store refuses leader transfers to it.
  size_t TransferLeadersAway(size_t attempt);

  // multiraft::Tenant.
  absl::Status GroupNotFound(RegionId region_id) const override;
  absl::Status Busy() const override;
  absl::Status Stalled(RegionId id) const override { return errors::NotLeader(id, nullptr); }
  void OnMessageToUnknownGroup(net::Envelope envelope) override;
  bool IsRoutine(std::string_view command) const override {
    return RegionPeer::IsRoutine(command, *peer_environment_.room);
  }

  RegionIndex& index() { return *deps_.index; }

  // --- For peers, on raft workers ---------------------------------------------------------------
  // True when that peer, or a later one of the region on this store, was removed permanently.
  bool IsTombstone(RegionId region_id, PeerId peer);
  // Shows the pieces in the index and starts the children's peers. `parent` is the view before the
  // split.
  void OnSplitApplied(const SplitEffect& effect, const RegionView& parent, bool is_leader);
  // Starts the group of a new region that is in the index already; its state is in the engine.
  void StartChild(const RegionViewPtr& child, bool campaign);
  // Stops the group permanently. `region` is the last state known; `removed_at` is the entry that
  // removed the peer, if the state machine applied it and deleted the data itself.
  void DestroyPeer(const Region& region, PeerId self, std::optional<raft::EntryId> removed_at);
  // A peer that never got a state was notified that it is not a member. `region` may have only an
  // id.
  void DestroyUninitialized(const metapb::Region& region, PeerId self);
  // This store is about to stop, and transfers its leaderships.
  bool is_leaving() const { return is_leaving_.load(std::memory_order_relaxed); }
  // Notifies another store that `removed` is no longer a member of `region`.
  void TellRemoved(StoreId store, const metapb::Region& region, PeerId removed);
  void SendToStore(net::Envelope envelope);

  // --- For the sweeper of tombstones ------------------------------------------------------------
  size_t tombstone_count();
  // In the order of their regions' ids, until they have `max_bytes`. It leaves out those without a
  // range, and those whose region has a peer here again.
  std::vector<RegionState> ListTombstones(RegionId after, size_t max_bytes);
  // Nothing happens if the region has had another peer here meanwhile.
  void DropTombstone(RegionId region_id, PeerId peer);
  // Their messages create no peers. None: any store may be one.
  void SetRetiredStores(std::optional<std::set<StoreId>> stores);

  // --- For merges (operation/merge.h) -----------------------------------------------------------
  // Starts a flush, so that what was written so far becomes durable soon.
  void StartFlush();
  // The merge of `region` with `by` has advanced: its peer here checks for the next step.
  void MergeMoved(RegionId region, RegionId by);
  // Notifies the target's peers, on all stores, that the source has yielded.
  void TellYielded(const Region& source);
  // The source's range is the target's here, durably: stops the source's peer permanently and
  // leaves its keys alone.
  void BurySource(const Region& source, PeerId self);

 private:
  // A peer that was created by a message has no state until a snapshot arrives.
  enum class Life { kMadeByMessage, kRunning, kStopping };
  struct Group {
    PeerId peer;
    Life life = Life::kRunning;
  };
  struct WaitingChild {
    RegionViewPtr view;
    bool campaign = false;
  };

  // Deletes what a replayed split wrote of a child that is a tombstone.
  void DropReplayedPeer(const Region& child);
  void StartAgain(RegionId region_id);
  void AddGroup(const RegionViewPtr& view, raft::EntryId applied, bool campaign);
  std::unique_ptr<multiraft::StateMachine> MakeStateMachine(
      const PeerIdentity& self, std::optional<Region> region,
      std::shared_ptr<PublishedPeer> published) const;
  void AddUninitialized(RegionId region_id, PeerId peer);
  void StepPendingVotes(RegionId region_id);
  // Passes on to `target`'s peer that the region `source` has yielded to it.
  void OnYielded(RegionId target, metapb::Region source);
  // The group is gone from the host and from the log. Starts the child that waited for that.
  void OnRemoved(RegionId region_id, std::optional<RegionState> tombstone);
  // Deletes what the engine holds of a peer whose group is gone, and releases its range; keys that
  // a neighbour has absorbed are kept.
  void ForgetState(RegionId region_id, PeerId self);
  void Stop(RegionId region_id, const RegionState& tombstone,
            absl::AnyInvocable<void() &&> before_free);

  const RegionManagerDependencies deps_;
  RegionPeerEnvironment peer_environment_;
  multiraft::Host* host_ = nullptr;
  HashReportSink on_hash_report_;
  SafePoints* safe_points_ = nullptr;
  std::atomic<bool> is_leaving_{false};
  OrphanedLogs orphaned_logs_{deps_.log_engine};

  Mutex mutex_;
  std::map<RegionId, Group> groups_ ABSL_GUARDED_BY(mutex_);
  std::map<RegionId, RegionState> tombstones_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::set<StoreId>> retired_stores_ ABSL_GUARDED_BY(mutex_) = std::set<StoreId>();
  // Children whose uninitialized peers must be destroyed first.
  std::map<RegionId, WaitingChild> waiting_ ABSL_GUARDED_BY(mutex_);
  PendingVotes votes_ ABSL_GUARDED_BY(mutex_);
  env::Instant next_flush_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_REGION_MANAGER_H_
