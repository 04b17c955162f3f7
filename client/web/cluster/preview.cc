#include "client/web/cluster/preview.h"

#include <spdlog/fmt/fmt.h>

#include "client/toolkit/byte_text.h"
#include "client/toolkit/region_facts.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::web {
namespace {

using steering::v1::Step;
using steering::v1::StoreDetail;

const StoreDetail& DetailOf(const RegionToChange& facts, uint64_t store) {
  const auto found = facts.stores.find(store);
  return found == facts.stores.end() ? StoreDetail::default_instance() : found->second;
}

std::string ShiftText(const char* what, uint64_t store, uint64_t count, bool gains) {
  return fmt::format("Store {} then has {} instead of {}.", store,
                     toolkit::Counted(gains ? count + 1 : count - (count > 0 ? 1 : 0), what),
                     toolkit::WithCommas(count));
}

void WarnOfReplicas(const RegionToChange& facts, Preview& preview) {
  for (const metapb::Peer& peer : facts.region.region().peers()) {
    if (toolkit::IsDown(facts.region, peer.id())) {
      preview.warnings.push_back(fmt::format("The replica on store {} is down.", peer.store_id()));
    } else if (toolkit::HasPeer(facts.region.pending_peers(), peer.id())) {
      preview.warnings.push_back(
          fmt::format("The replica on store {} is catching up.", peer.store_id()));
    }
  }
}

void DescribeStep(const RegionToChange& facts, const Step& step, Preview& preview) {
  const uint64_t from = step.from_store();
  const uint64_t to = step.to_stores().empty() ? 0 : step.to_stores(0);
  const StoreDetail& source = DetailOf(facts, from);
  const StoreDetail& target = DetailOf(facts, to);
  const uint64_t bytes = facts.size.approximate_bytes();
  if (step.kind() == Step::ADD_LEARNER) {
    preview.effects.push_back(fmt::format(
        "Store {} receives a snapshot of about {} and catches up. The region keeps serving. {}", to,
        toolkit::HumanBytes(bytes), ShiftText("replica", to, target.peers(), true)));
    if (target.stats().capacity() > 0 && target.stats().available() <= bytes) {
      preview.warnings.push_back(fmt::format("Store {} has only {} free.", to,
                                             toolkit::HumanBytes(target.stats().available())));
    }
  } else if (step.kind() == Step::TRANSFER_LEADER) {
    preview.effects.push_back(fmt::format(
        "Store {} takes over the region's requests from store {}. That copies no data, and pauses "
        "writes for one election, usually a few milliseconds. {} {}",
        to, from, ShiftText("leader", from, source.leaders(), false),
        ShiftText("leader", to, target.leaders(), true)));
  } else if (step.kind() == Step::REMOVE_PEER) {
    preview.effects.push_back(fmt::format("Store {} deletes its replica. {}", from,
                                          ShiftText("replica", from, source.peers(), false)));
  }
}

}  // namespace

absl::StatusOr<Preview> PreviewOperator(const RegionToChange& facts, uint64_t target,
                                        const absl::StatusOr<steering::v1::Operator>& dry_run) {
  RETURN_IF_ERROR(dry_run.status());
  if (dry_run->steps().empty()) {
    return absl::FailedPreconditionError("nothing to do: the region is in that state already");
  }
  Preview preview;
  for (const Step& step : dry_run->step_details()) DescribeStep(facts, step, preview);
  preview.effects.emplace_back("PD's schedulers and placement rules may undo this later.");
  if (DetailOf(facts, target).settings().cordoned()) {
    preview.warnings.push_back(fmt::format("Store {} is cordoned.", target));
  }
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
