// A region's peer on its raft worker: checks before proposals, reactions to the effects of applied
// commands, and notifications.
//
// Thread: the raft worker that owns the group; all state is its own. What others must see is in the
// RegionView and PublishedPeer.
#ifndef FLOTILLA_STORE_PEER_REGION_PEER_H_
#define FLOTILLA_STORE_PEER_REGION_PEER_H_

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/multiraft/peer_delegate.h"
#include "common/pdclient/pd_client.h"
#include "common/pdclient/quarantine.h"
#include "store/operation/conf_change.h"
#include "store/operation/merge.h"
#include "store/peer/merge_driver.h"
#include "store/peer/peer_report.h"
#include "store/peer/region_state_machine.h"
#include "store/peer/snapshot_hub.h"
#include "store/peer/split_watch.h"
#include "store/region/disk_room.h"
#include "store/region/region_index.h"
#include "store/split/split_checker.h"

namespace flotilla::store {

class MemberFinder;
class RegionManager;
class SnapshotHub;

struct RegionPeerConfig {
  // A heartbeat to PD at least so often, and on every change at once.
  Tunable<env::Duration> heartbeat_interval = config::LiveStoreOptions().region_heartbeat_interval;
  // A peer without a leader for so long asks whether it is still a member: first the members that
  // it knows, and after the same time again also those that PD returns.
  env::Duration leader_missing_timeout = std::chrono::seconds(10);
  // If a merge into a neighbour has not reached its yield step by then, it is cancelled.
  Tunable<env::Duration> merge_timeout = config::LiveStoreOptions().merge_timeout;
  // After this much is written, a region is measured, and split if it is too large (GrowthWatch).
  Tunable<uint64_t> check_after_bytes = 6 << 20;
  Tunable<uint64_t> check_after_keys = 60'000;
};

// What all peers of a store share; outlives them.
struct RegionPeerEnvironment {
  RegionPeerConfig config;
  const engine::KvEngine* engine = nullptr;
  const env::Clock* clock = nullptr;
  pdclient::PdClient* pd = nullptr;
  RegionIndex* index = nullptr;
  RegionManager* manager = nullptr;
  SnapshotHub* snapshots = nullptr;
  DiskRoom* room = nullptr;
  MemberFinder* members = nullptr;
  SplitChecker* split_checker = nullptr;
  // Null: regions are not split by their load.
  LoadSplitter* load = nullptr;
};

class RegionPeer final : public multiraft::PeerDelegate {
 public:
  // `view` is null for a peer that waits for its first snapshot.
  RegionPeer(PeerIdentity self, RegionViewPtr view, std::shared_ptr<PublishedPeer> published,
             const RegionPeerEnvironment& environment);

  // As Tenant::IsRoutine. It follows CheckProposal, AcceptMessage and OutlivesSnapshots.
  static bool IsRoutine(std::string_view command, DiskRoom& room);

  void OnStart(multiraft::PeerHandle* handle) override;
  absl::Status CheckProposal(const multiraft::Proposal& proposal) override;
  absl::Status NotLeader(PeerId leader) const override;
  bool AcceptMessage(const net::Envelope& envelope) override;
  // Stores that stop together would transfer leaderships in circles, and one that stops alone could
  // not answer requests that it accepted at the last moment.
  bool MayLead() const override;
  bool AddressMessage(net::Envelope& envelope) override;
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index) override;
  bool SendSnapshot(net::Envelope& envelope) override;
  absl::Status CheckSnapshot(const raft::Snapshot& snapshot) override;
  std::vector<std::pair<std::string, std::string>> SnapshotRecords(
      const raft::Snapshot& snapshot) override;
  bool OutlivesSnapshots(std::string_view command) const override;
  Index FlushedApplied() const override;
  void OnRoleChange(const raft::SoftState& state, Term term) override;
  void OnLeaderReady(Term term) override;
  void OnApplied(std::unique_ptr<multiraft::AppliedEffect> effect) override;
  void OnConfChanged(const raft::ConfState& conf_state) override;
  bool MayHibernate() const override;
  void OnWake() override { HearMembers(); }
  void OnTick() override;
  env::Instant NextTick() const override;
  bool WouldWriteAdvanceTick() const override;
  void OnStop() override;

  // Another store reports that this peer was removed.
  void OnRemovedNotice(const metapb::Region& region, PeerId removed);
  // Another peer, on `store`, asks whether it is still a member.
  void OnMembershipQuestion(PeerId peer, StoreId store);
  // See MergeDriver.
  void OnMergeMoved(RegionId by);
  void OnMergeReady(PeerId replica, uint64_t version) { merge_.OnReady(replica, version); }
  void OnYielded(const metapb::Region& source) {
    if (!destroying_ && view_ != nullptr) merge_.OnYielded(view_->region, source, *handle_);
  }
  // Heartbeats now if this peer leads.
  void Report();
  void ReportLeadership();
  // Offers leadership to another voter, if this peer leads: see BestTransferee.
  void TransferAway(size_t attempt);

 private:
  uint64_t conf_ver() const { return addresses_.epoch.conf_ver; }
  bool leads() const { return role_ == raft::Role::kLeader; }
  // A split that the log has yet to replay may have made a child before the crash, which has voted
  // and acknowledged entries. Only the replay restores its state, so this peer must stay till then.
  bool is_replaying() const { return handle_->applied() < replay_end_; }
  // This replica is quarantined, and another one can serve.
  bool MustYield() const {
    return view_ != nullptr && view_->region.has_quarantined() && IsQuarantined(view_->self) &&
           HasTrustedVoter(view_->region.meta());
  }
  void Publish(Region region);
  void OnAppliedLate(const multiraft::AppliedEffect& effect);
  void OnMembersChanged(const ConfChangeEffect& change);
  void OnMergeStep(const MergeEffect& effect);
  void AdvanceMerge();
  // Publishes the region after it has absorbed the ranges of others.
  void PublishJoined(const Region& region);
  void TellRemoved(StoreId store, PeerId removed);
  void OnInstalled(const Region& region, Index at);
  void SendReport(bool is_routine = false);
  // Something has happened to the region that its next reports should tell.
  void ExpectNews(env::Instant now, uint32_t reports = 1);
  void InspectFollowers(env::Instant now);
  void Inspect(env::Instant now);
  void Measure();
  // During hibernation, the sessions between the stores show which members are alive.
  void HearMembers();
  void AskForMembership(env::Instant now);
  void SawLeader(env::Instant now);

  const PeerIdentity self_;
  const RegionPeerEnvironment& env_;
  const std::shared_ptr<PublishedPeer> published_;

  RegionViewPtr view_;
  multiraft::PeerHandle* handle_ = nullptr;
  raft::Role role_ = raft::Role::kFollower;
  bool destroying_ = false;
  // A copy from the view. While the peer has no state, it only has the conf_ver of its leader's
  // messages.
  RegionAddresses addresses_;
  struct {
    env::Instant next{};
    env::Duration interval{};
    uint64_t requests = 0;  // As of the last one.
    bool is_needed = true;  // Also without further requests.
    env::Instant awaits_size_until{};
  } inspection_;
  struct {
    env::Duration interval{};
    env::Instant next{};
    // So many further reports are followed by a single interval.
    uint32_t unstretched = 0;
    uint32_t stretch = 1;  // The intervals after the last report.
    TrafficMark traffic;   // The traffic that has been reported so far.
  } report_;
  Bytes range_hint_;  // Encoded for messages to peers that may not exist yet.
  Term term_;
  // Stores of peers that are not yet, or not any more, in the region's metadata.
  std::map<PeerId, StoreId> learnt_stores_;
  Index replay_end_;
  PeerSnapshots snapshots_;
  FollowerWatch followers_;
  MergeDriver merge_;
  GrowthWatch growth_;
  LoadWatch load_;
  env::Instant now_{};  // As of the last tick.
  struct {
    env::Instant since{};
    bool has_asked = false;  // The known members were asked meanwhile.
  } leaderless_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_REGION_PEER_H_
