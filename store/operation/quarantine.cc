#include "store/operation/quarantine.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "common/pdclient/quarantine.h"
#include "store/format/command.h"
#include "store/operation/fence.h"
#include "tikv/errorpb.pb.h"

namespace flotilla::store {

bool MaybeProposeQuarantine(const RegionView& view, const Difference& difference,
                            multiraft::Replicator& replicator, const env::Clock& clock) {
  if (!view.IsLedHere()) return false;
  const metapb::Region& meta = view.region.meta();
  multiraft::Proposal proposal;
  PutCommandHeader(proposal.command, {CommandKind::kQuarantine, view.region.version()});
  bool changes = false;
  for (const metapb::Peer& peer : meta.peers()) {
    const bool stays = IsQuarantined(peer) && HasTrustedVoter(meta);
    const bool is_marked =
        !difference.stores.empty() &&
        (!difference.is_decided || stays || difference.stores.contains(StoreId(peer.store_id())));
    if (is_marked) PutVarint64(proposal.command, peer.id());
    changes |= is_marked != IsQuarantined(peer);
  }
  if (!changes) return false;
  proposal.own_entry = true;
  proposal.deadline = clock.Now() + multiraft::kOwnProposalTimeout;
  proposal.epoch_version = view.region.version();
  proposal.callback = [](const absl::StatusOr<multiraft::Applied>&) {};
  replicator.Propose(view.region.id(), std::move(proposal));
  return true;
}

multiraft::CommandResult ApplyQuarantine(multiraft::ApplyContext& context,
                                         const engine::KvEngine& engine, std::string_view body,
                                         const PeerIdentity& self, Region& region,
                                         PublishedPeer& peer, HashSink* sink) {
  if (absl::Status status = region.CheckNotMerging(); !status.ok()) return {status, {}, nullptr};
  std::set<uint64_t> marked;
  for (uint64_t id = 0; !body.empty(); marked.insert(id)) {
    CHECK(GetVarint64(body, id)) << "malformed quarantine command";
  }
  metapb::Region meta = region.meta();
  for (metapb::Peer& member : *meta.mutable_peers()) {
    const bool is_marked = marked.contains(member.id());
    if (member.id() == self.peer_id.value() && is_marked && !IsQuarantined(member)) {
      LOG_ERROR("region {} peer {}: quarantined, because replicas differ", self.region_id,
                self.peer_id);
      // The view outlives the replica, which PD may remove at once.
      ApplyComputeHash(context, engine, {}, {self, region}, sink);
    }
    SetQuarantined(member, is_marked);
  }
  region = Region(std::move(meta));
  // Setting the same fence again raises the version, and writes the region's state.
  return ApplyFence(context, self.peer_id, {backup::FenceOf(region.meta()), {}}, region, peer,
                    /*safe_points=*/nullptr);
}

bool DecidesQuarantine(std::string_view command) {
  return command.starts_with(static_cast<char>(CommandKind::kComputeHash)) ||
         command.starts_with(static_cast<char>(CommandKind::kQuarantine));
}

absl::Status CheckNotQuarantined(const RegionView& view) {
  const Region& region = view.region;
  if (!region.has_quarantined() || !IsQuarantined(view.self)) return absl::OkStatus();
  if (HasTrustedVoter(region.meta())) {
    const metapb::Peer* leader = region.FindPeer(PeerId(view.peer->leader.load()));
    return errors::NotLeader(region.id(),
                             leader == nullptr || IsQuarantined(*leader) ? nullptr : leader);
  }
  errorpb::Error error;
  error.set_message(absl::StrCat("the replicas of region ", region.id().value(),
                                 " differ, and no majority agrees; see `flotilla status`"));
  error.mutable_recoveryinprogress()->set_region_id(region.id().value());
  return errors::FromRegionError(error);
}

}  // namespace flotilla::store
