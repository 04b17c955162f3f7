#include "store/peer/peer_report.h"

#include <algorithm>
#include <chrono>

namespace flotilla::store {
namespace {

constexpr size_t kFullReplication = 3;

}  // namespace

bool IsUnderReplicated(const Region& region) {
  const auto voters =
      std::count_if(region.meta().peers().begin(), region.meta().peers().end(),
                    [](const metapb::Peer& peer) { return peer.role() == metapb::Voter; });
  return static_cast<size_t>(voters) < kFullReplication ||
         static_cast<int>(voters) != region.meta().peers_size();
}

bool FollowerWatch::Update(const raft::NodeStatus& status, env::Instant now) {
  std::set<PeerId> pending;
  std::set<PeerId> down;
  for (const auto& [peer, progress] : status.progress) {
    if (peer == status.id) continue;
    heard_.try_emplace(peer, now);
    if (IsDown(peer, now)) down.insert(peer);
    const bool far_behind = progress.match + kPendingLag < status.last_index;
    if (progress.match == Index(0) || progress.state == raft::ProgressState::kSnapshot ||
        far_behind) {
      pending.insert(peer);
    }
  }
  absl::erase_if(heard_, [&](const auto& entry) { return !status.progress.contains(entry.first); });
  const bool changed = pending != pending_ || down != down_;
  pending_ = std::move(pending);
  down_ = std::move(down);
  return changed;
}

bool FollowerWatch::IsSettled(const multiraft::PeerHandle& handle) const {
  return std::ranges::all_of(heard_, [&](const auto& follower) {
    const PeerId peer = follower.first;
    return handle.IsAbsent(peer) ? down_.contains(peer)
                                 : !down_.contains(peer) && !pending_.contains(peer);
  });
}

void FollowerWatch::Clear() { *this = FollowerWatch(); }

bool FollowerWatch::IsDown(PeerId peer, env::Instant now) const {
  const auto it = heard_.find(peer);
  return it != heard_.end() && now - it->second >= kDownAfter;
}

TrafficMark MarkTraffic(const PeerTraffic& traffic, const env::Clock& clock) {
  return {.bytes_written = traffic.bytes_written.load(),
          .keys_written = traffic.keys_written.load(),
          .bytes_read = traffic.bytes_read.load(),
          .keys_read = traffic.AllKeysRead(),
          .gets = traffic.keys_read.load(),
          .scans = traffic.scans.load(),
          .scan_cpu_ns = traffic.scan_cpu_ns.load(),
          .wall_seconds = clock.WallMillis() / 1000};
}

pdpb::RegionHeartbeatRequest MakeReport(const RegionView& view, Term term,
                                        const FollowerWatch& followers, const env::Clock& clock,
                                        TrafficMark& mark) {
  pdpb::RegionHeartbeatRequest report;
  *report.mutable_region() = view.region.meta();
  *report.mutable_leader() = view.self;
  report.set_term(term.value());
  const env::Instant now = clock.Now();
  for (const auto& [peer, since] : followers.heard()) {
    const metapb::Peer* meta = view.region.FindPeer(peer);
    if (meta == nullptr || !followers.IsDown(peer, now)) continue;
    auto* down = report.add_down_peers();
    *down->mutable_peer() = *meta;
    down->set_down_seconds(std::chrono::duration_cast<std::chrono::seconds>(now - since).count());
  }
  for (const PeerId peer : followers.pending()) {
    if (const metapb::Peer* meta = view.region.FindPeer(peer)) *report.add_pending_peers() = *meta;
  }

  const TrafficMark present = MarkTraffic(view.peer->traffic, clock);
  report.set_bytes_written(present.bytes_written - mark.bytes_written);
  report.set_keys_written(present.keys_written - mark.keys_written);
  report.set_bytes_read(present.bytes_read - mark.bytes_read);
  report.set_keys_read(present.keys_read - mark.keys_read);
  report.mutable_query_stats()->set_get(present.gets - mark.gets);
  report.mutable_query_stats()->set_scan(present.scans - mark.scans);
  report.mutable_query_stats()->set_put(present.keys_written - mark.keys_written);
  if (const int64_t seconds = present.wall_seconds - mark.wall_seconds; seconds > 0) {
    const uint64_t cpu_ns = present.scan_cpu_ns - mark.scan_cpu_ns;
    report.set_cpu_usage(100 * cpu_ns / (static_cast<uint64_t>(seconds) * 1'000'000'000));
  }
  report.mutable_interval()->set_start_timestamp(static_cast<uint64_t>(mark.wall_seconds));
  report.mutable_interval()->set_end_timestamp(static_cast<uint64_t>(present.wall_seconds));
  report.set_approximate_size(view.peer->approximate_bytes.load());
  report.set_approximate_keys(view.peer->approximate_keys.load());
  mark = present;
  return report;
}

}  // namespace flotilla::store
