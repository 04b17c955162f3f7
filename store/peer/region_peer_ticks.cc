// The part of RegionPeer that acts by the clock, and reports to PD. See region_peer.h.
#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "common/multiraft/transferee.h"
#include "store/peer/member_finder.h"
#include "store/peer/region_manager.h"
#include "store/peer/region_peer.h"
#include "store/region/message_context.h"

namespace flotilla::store {
namespace {

// Between heartbeats to PD while the region has fewer voters than it should: at first, and in the
// long run.
constexpr env::Duration kShortHeartbeatInterval = std::chrono::seconds(2);
constexpr env::Duration kLongHeartbeatInterval = std::chrono::seconds(10);
// A report without news only repeats one that may have been lost. Each makes the next wait so many
// times longer, up to so many intervals.
constexpr uint32_t kStretchFactor = 8;
constexpr uint32_t kLongestStretch = 64;
// PD lets a busy region cool down with each report (pd/cluster/region_past.h).
constexpr uint32_t kReportsToCool = 10;
// How often a leader looks at its followers and its growth.
constexpr env::Duration kInspectInterval = std::chrono::seconds(1);
// A region with a steady trickle of requests is inspected less and less often, up to this interval.
// Each inspection finds it out of the CPU's cache, and would cost as much as the requests.
constexpr env::Duration kLongestInspectInterval = std::chrono::seconds(4);
constexpr uint64_t kRequestsOfTrickle = 8;  // In each kInspectInterval.
// The size of a region whose measurement takes longer goes with its next report.
constexpr env::Duration kMeasurementTime = std::chrono::seconds(10);

env::Duration LongIntervalOf(const RegionPeerConfig& config) {
  return std::min(kLongHeartbeatInterval, *config.heartbeat_interval);
}

uint64_t CountRequests(const PeerTraffic& traffic) {
  return traffic.keys_written.load() + traffic.keys_read.load() + traffic.scans.load();
}

}  // namespace

bool RegionPeer::MayHibernate() const {
  return view_ != nullptr && !destroying_ && !snapshots_.any() && !view_->region.merge().any() &&
         !view_->region.has_quarantined() && env_.room->AllHaveRoom();
}

void RegionPeer::OnTick() {
  if (destroying_) return;
  published_->log.Show(handle_->node().commit(), handle_->applied());
  // Raft hands over a snapshot that it has accepted only at the end of the round, after this tick.
  const raft::RawNode& node = handle_->node();
  if (!node.HasReady() || node.commit() <= handle_->applied()) snapshots_.DropUntaken();
  AdvanceMerge();
  if (destroying_) return;
  if (leads() && MustYield()) TransferAway(env_.clock->Now().time_since_epoch() / kInspectInterval);
  const env::Instant now = now_ = env_.clock->Now();
  if (handle_->hibernated()) HearMembers();
  if (leads()) SawLeader(now);
  if (now >= inspection_.next) Inspect(now);
  if (!leads() || now < report_.next) return;
  const env::Duration longest = LongIntervalOf(env_.config);
  if (report_.interval < longest) report_.interval = std::min(2 * report_.interval, longest);
  SendReport(/*is_routine=*/report_.interval > kLongHeartbeatInterval);
}

env::Instant RegionPeer::NextTick() const {
  if (!leads()) return env::Instant::max();
  const PeerTraffic& traffic = published_->traffic;
  const bool needs_inspection = inspection_.is_needed || traffic.range_deleted.load() ||
                                CountRequests(traffic) != inspection_.requests ||
                                !followers_.IsSettled(*handle_);
  return needs_inspection ? std::min(report_.next, inspection_.next) : report_.next;
}

bool RegionPeer::WouldWriteAdvanceTick() const { return leads() && NextTick() > inspection_.next; }

void RegionPeer::HearMembers() {
  now_ = env_.clock->Now();
  SawLeader(now_);
  followers_.AllHeard(now_, *handle_);
}

void RegionPeer::Inspect(env::Instant now) {
  inspection_.next = now + kInspectInterval;
  if (!leads()) {
    load_.Reset(published_->traffic);
    return AskForMembership(now);
  }
  // Its log may hold a snapshot, and it may lead, before the snapshot is installed.
  if (view_ == nullptr) return;
  InspectFollowers(now);
  growth_.SetLimits({*env_.config.check_after_bytes, *env_.config.check_after_keys});
  if (growth_.ShouldMeasure(*published_)) Measure();
  if (growth_.IsNews(published_->approximate_bytes.load())) Report();
  if (env_.load != nullptr && load_.Inspect(view_, now, *env_.load)) SendReport();
  // The inspection after the last request is needed too, because a region is measured when its
  // writes have stopped.
  const uint64_t requests = CountRequests(published_->traffic);
  const uint64_t recent = requests - std::exchange(inspection_.requests, requests);
  if (recent > 0) ExpectNews(now, load_.is_watching() ? kReportsToCool : 1);
  const bool is_urgent = load_.is_watching() || !followers_.IsSettled(*handle_);
  inspection_.is_needed = recent > 0 || is_urgent || now < inspection_.awaits_size_until;
  const auto intervals = static_cast<uint64_t>(inspection_.interval / kInspectInterval);
  const bool trickles =
      recent > 0 && recent <= kRequestsOfTrickle * intervals && !is_urgent && handle_->hibernated();
  inspection_.interval =
      trickles ? std::min(2 * inspection_.interval, kLongestInspectInterval) : kInspectInterval;
  inspection_.next = now + inspection_.interval;
  published_->traffic.is_watched = inspection_.is_needed;
}

void RegionPeer::InspectFollowers(env::Instant now) {
  if (view_->region.meta().peers_size() == 1) return;
  // A follower that lags wakes the group.
  if (handle_->hibernated() && followers_.AllWell() && followers_.IsSettled(*handle_)) return;
  if (followers_.Update(handle_->node().Status(), now)) Report();
}

void RegionPeer::Measure() {
  published_->awaits_measurement = true;
  env_.split_checker->Check(view_);
  inspection_.is_needed = true;
  const env::Instant now = env_.clock->Now();
  inspection_.awaits_size_until = now + kMeasurementTime;
  ExpectNews(now);
}

void RegionPeer::ExpectNews(env::Instant now, uint32_t reports) {
  report_.unstretched = std::max(report_.unstretched, reports);
  if (std::exchange(report_.stretch, 1) == 1) return;
  report_.next = std::min(report_.next, now + report_.interval);
  // PD derives rates from the time that a report covers, and nothing has happened until just now.
  const int64_t began = (env_.clock->WallMillis() - env::Millis(kInspectInterval)) / 1000;
  report_.traffic.wall_seconds = std::max(report_.traffic.wall_seconds, began);
}

void RegionPeer::AskForMembership(env::Instant now) {
  if (now - leaderless_.since < env_.config.leader_missing_timeout) return;
  leaderless_.since = now;
  std::map<PeerId, StoreId> others = learnt_stores_;
  if (view_ != nullptr) {
    for (const metapb::Peer& peer : view_->region.meta().peers()) {
      if (peer.id() != self_.peer_id.value()) others[PeerId(peer.id())] = StoreId(peer.store_id());
    }
  }
  for (const auto& [peer, store] : others) {
    env_.manager->SendToStore(AskWhetherMember(self_, peer, store));
  }
  // The known members may all have been removed too, so also ask PD.
  if (std::exchange(leaderless_.has_asked, true)) env_.members->Ask(self_);
}

void RegionPeer::SawLeader(env::Instant now) { leaderless_ = {.since = now}; }

void RegionPeer::Report() {
  if (!leads() || view_ == nullptr) return;
  report_.interval = *env_.config.heartbeat_interval;
  if (IsUnderReplicated(view_->region))
    report_.interval = std::min(report_.interval, kShortHeartbeatInterval);
  ExpectNews(env_.clock->Now());
  SendReport();
}

void RegionPeer::SendReport(bool is_routine) {
  if (view_ == nullptr || destroying_) return;
  const env::Instant now = env_.clock->Now();
  env_.index->NoteChange(self_.region_id);
  if (handle_->hibernated()) HearMembers();
  followers_.Update(handle_->node().Status(), now);
  // Placement rules may ask for few voters or for learners, so those are no news in the long run.
  const bool has_news = report_.unstretched > 0 || published_->awaits_measurement ||
                        !followers_.AllWell() || report_.interval < LongIntervalOf(env_.config);
  if (report_.unstretched > 0) --report_.unstretched;
  report_.stretch = has_news ? 1 : std::min(kStretchFactor * report_.stretch, kLongestStretch);
  report_.next = now + report_.stretch * report_.interval;
  growth_.OnReported(published_->approximate_bytes.load());
  // With the term in which it became the leader: the node may have learned of a later one
  // meanwhile.
  auto report = MakeReport(*view_, term_, followers_, *env_.clock, report_.traffic);
  if (is_routine) return env_.pd->SendRoutineHeartbeat(std::move(report));
  env_.pd->SendRegionHeartbeat(std::move(report));
}

void RegionPeer::TransferAway(size_t attempt) {
  if (!leads() || destroying_ || handle_->node().lead_transferee() != PeerId()) return;
  const std::optional<PeerId> target = multiraft::BestTransferee(handle_->node().Status(), attempt);
  if (target.has_value()) handle_->TransferLeadership(*target);
}

}  // namespace flotilla::store
