#include "client/web/cluster/preview.h"

#include <spdlog/fmt/fmt.h>

#include "client/toolkit/byte_text.h"
#include "client/toolkit/region_facts.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::web {
namespace {

using steering::v1::StoreDetail;

absl::StatusOr<const StoreDetail*> FindStore(const RegionToChange& facts, uint64_t id) {
  const auto found = facts.stores.find(id);
  if (found != facts.stores.end()) return &found->second;
  return absl::NotFoundError(fmt::format("there is no store {}", id));
}

absl::StatusOr<const StoreDetail*> FindTarget(const RegionToChange& facts, uint64_t id) {
  ASSIGN_OR_RETURN(const StoreDetail* const store, FindStore(facts, id));
  if (store->state() == "up") return store;
  return absl::FailedPreconditionError(fmt::format("store {} is {}", id, store->state()));
}

std::string ShiftText(const char* what, uint64_t store, uint64_t count, bool gains) {
  return fmt::format("Store {} then has {} instead of {}.", store,
                     toolkit::Counted(gains ? count + 1 : count - (count > 0 ? 1 : 0), what),
                     toolkit::WithCommas(count));
}

void WarnOfReplicas(const RegionToChange& facts, Preview& preview) {
  for (const metapb::Peer& peer : facts.region.region().peers()) {
    const auto store = facts.stores.find(peer.store_id());
    if (toolkit::IsDown(facts.region, peer.id()) ||
        (store != facts.stores.end() && store->second.state() == "unreachable")) {
      preview.warnings.push_back(fmt::format("The replica on store {} is down.", peer.store_id()));
    } else if (toolkit::HasPeer(facts.region.pending_peers(), peer.id())) {
      preview.warnings.push_back(
          fmt::format("The replica on store {} is catching up.", peer.store_id()));
    }
  }
}

void WarnOfTarget(const StoreDetail& target, Preview& preview) {
  if (!target.settings().cordoned()) return;
  preview.warnings.push_back(fmt::format("Store {} is cordoned.", target.store().id()));
}

}  // namespace

absl::StatusOr<Preview> PreviewMove(const RegionToChange& facts, uint64_t from, uint64_t to) {
  const uint64_t id = facts.region.region().id();
  if (toolkit::PeerOn(facts.region, from) == nullptr) {
    return absl::FailedPreconditionError(
        fmt::format("region {} has no replica on store {}", id, from));
  }
  if (toolkit::PeerOn(facts.region, to) != nullptr) {
    return absl::FailedPreconditionError(
        fmt::format("region {} has a replica on store {} already", id, to));
  }
  ASSIGN_OR_RETURN(const StoreDetail* const source, FindStore(facts, from));
  ASSIGN_OR_RETURN(const StoreDetail* const target, FindTarget(facts, to));
  const uint64_t bytes = facts.size.approximate_bytes();
  if (target->stats().capacity() > 0 && target->stats().available() <= bytes) {
    return absl::FailedPreconditionError(
        fmt::format("store {} has {} free, and the region has about {}", to,
                    toolkit::HumanBytes(target->stats().available()), toolkit::HumanBytes(bytes)));
  }
  Preview preview;
  preview.effects.push_back(fmt::format(
      "Store {} receives a snapshot of about {} and catches up. The region keeps serving.", to,
      toolkit::HumanBytes(bytes)));
  if (facts.region.leader().store_id() == from) {
    preview.effects.push_back(
        fmt::format("Store {} transfers the leadership; writes pause for a moment.", from));
  }
  preview.effects.push_back(fmt::format("Store {} deletes its replica.", from));
  preview.effects.push_back(ShiftText("replica", from, source->peers(), false) + " " +
                            ShiftText("replica", to, target->peers(), true));
  preview.effects.emplace_back("PD's schedulers and placement rules may move it again later.");
  WarnOfTarget(*target, preview);
  WarnOfReplicas(facts, preview);
  return preview;
}

absl::StatusOr<Preview> PreviewTransfer(const RegionToChange& facts, uint64_t to) {
  const uint64_t id = facts.region.region().id();
  const uint64_t from = facts.region.leader().store_id();
  const metapb::Peer* const peer = toolkit::PeerOn(facts.region, to);
  if (peer == nullptr || peer->role() != metapb::Voter) {
    return absl::FailedPreconditionError(fmt::format("region {} has no voter on store {}", id, to));
  }
  if (from == to) {
    return absl::FailedPreconditionError(fmt::format("store {} leads region {} already", to, id));
  }
  if (from == 0) {
    return absl::FailedPreconditionError(fmt::format("PD knows no leader of region {}", id));
  }
  ASSIGN_OR_RETURN(const StoreDetail* const source, FindStore(facts, from));
  ASSIGN_OR_RETURN(const StoreDetail* const target, FindTarget(facts, to));
  Preview preview;
  preview.effects = {
      fmt::format("Store {} takes over the region's requests from store {}. No data is copied.", to,
                  from),
      "Writes pause for one election, usually a few milliseconds.",
      ShiftText("leader", from, source->leaders(), false) + " " +
          ShiftText("leader", to, target->leaders(), true),
      "PD's schedulers may move the leader again later."};
  WarnOfTarget(*target, preview);
  WarnOfReplicas(facts, preview);
  return preview;
}

absl::StatusOr<Preview> PreviewSplit(const RegionToChange& facts, std::string_view user_key,
                                     std::string_view boundary, uint64_t holder) {
  const metapb::Region& meta = facts.region.region();
  if (holder != meta.id()) {
    return absl::FailedPreconditionError(
        fmt::format("the key is in region {}, not in region {}", holder, meta.id()));
  }
  if (boundary == meta.start_key()) {
    return absl::FailedPreconditionError(
        fmt::format("region {} begins at this key already", meta.id()));
  }
  Preview preview;
  preview.effects = {
      fmt::format("Region {} becomes two: the keys before \"{}\", and the keys from there on.",
                  meta.id(), toolkit::ToText(user_key)),
      fmt::format("Both stay on the same stores and share about {}. No data is copied.",
                  toolkit::HumanBytes(facts.size.approximate_bytes())),
      "PD merges small regions again after schedule.merge-interval."};
  WarnOfReplicas(facts, preview);
  return preview;
}

}  // namespace flotilla::web
