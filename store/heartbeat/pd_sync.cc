#include "store/heartbeat/pd_sync.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "store/format/key_codec.h"
#include "store/operation/fence.h"
#include "store/operation/purge.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

// While the store catches up, has keys to delete, or PD waits for garbage collection.
constexpr env::Duration kBusyInterval = std::chrono::seconds(1);

}  // namespace

void PdSync::Poll() {
  const keyspace::v1::DeletedKeyspaces deleted = parts_.codec->deleted_keyspaces().Get();
  // Each time: a write that was let in before the deletion may still come.
  const bool is_clean = Purge(deleted);
  if (is_clean) purged_version_ = deleted.version();
  if (!is_clean || !catch_up_.is_done()) PollWithin(kBusyInterval);
  Ask(deleted.version());
}

bool PdSync::Purge(const keyspace::v1::DeletedKeyspaces& deleted) {
  // There, all keys are the users' own, whatever they look like.
  if (parts_.codec->version() != ApiVersion::kV2) return true;
  bool is_clean = true;
  for (const auto& ids : deleted.ranges()) {
    const bool has_no_raw = PurgeRange(parts_.codec->RangeOfKeyspaces(ids.first(), ids.last()));
    const bool has_no_txn = PurgeRange(parts_.codec->TxnRangeOfKeyspaces(ids.first(), ids.last()));
    is_clean = is_clean && has_no_raw && has_no_txn;
  }
  return is_clean;
}

bool PdSync::PurgeRange(const KeyRange& keys) {
  bool is_clean = true;
  for (const RegionViewPtr& view : parts_.index->Overlapping(keys)) {
    const KeyRange range = view->region.Clip(keys);
    multiraft::Proposal proposal;
    // A purge goes first, so that no replica shows the half-written rows behind a fence.
    proposal.command =
        !range.IsEmpty() && HoldsData(parts_.engine, range)
            ? EncodePurge(view->region.version(), {parts_.codec->deleted_keyspaces().Get(), range})
            : LiftingOf(view->region, keys);
    if (proposal.command.empty()) continue;
    is_clean = false;
    proposal.deadline = parts_.clock->Now() + multiraft::kOwnProposalTimeout;
    proposal.epoch_version = view->region.version();
    // Followers are refused; what fails is tried again.
    proposal.callback = [](const absl::StatusOr<multiraft::Applied>&) {};
    parts_.replicator->Propose(view->region.id(), std::move(proposal));
  }
  return is_clean;
}

void PdSync::Ask(uint64_t refused_version) {
  registry::v1::SyncRequest request;
  request.set_store_id(parts_.store_id.value());
  request.set_refused_version(refused_version);
  request.set_purged_version(purged_version_);
  request.set_is_catching_up(!catch_up_.is_done());
  if (parts_.hot_keys) {
    for (registry::v1::HotKey& key : parts_.hot_keys()) *request.add_hot_keys() = std::move(key);
  }
  if (parts_.lacks_cpu) request.set_lacks_cpu(parts_.lacks_cpu());
  if (parts_.safe_ts) request.set_safe_ts(parts_.safe_ts());
  if (parts_.gc_report) *request.mutable_gc() = parts_.gc_report();
  parts_.pd->CallMethod<registry::v1::SyncRequest, registry::v1::SyncResponse>(
      "flotilla.registry.v1.StoreRegistry/Sync", std::move(request),
      OnAnswer(std::bind_front(&PdSync::Follow, this)));
}

void PdSync::FollowVersion(const std::string& text) {
  const std::optional<Release> version = Release::Parse(text);
  if (!version.has_value() || !parts_.cluster_version->Raise(*version)) return;
  LOG_INFO("store {}: cluster version is now {}", parts_.store_id, version->ToString());
}

void PdSync::Follow(const absl::StatusOr<registry::v1::SyncResponse>& answer) {
  if (!answer.ok()) return;
  const auto& lagging = answer->lagging_regions();
  catch_up_.OnReport(polled_at(), {lagging.data(), static_cast<size_t>(lagging.size())});
  FollowVersion(answer->cluster_version());
  if (answer->has_deleted()) {
    LOG_INFO("store {}: refusing requests for deleted keyspaces, as of version {} of their list",
             parts_.store_id, answer->deleted().version());
    parts_.codec->deleted_keyspaces().Set(answer->deleted());
    // Their keys go at once.
    PollWithin(env::Duration::zero());
  }
  if (parts_.on_gc_orders && parts_.on_gc_orders(answer->gc())) PollWithin(kBusyInterval);
  if (parts_.on_others_lack_cpu) parts_.on_others_lack_cpu(answer->others_lack_cpu());
  if (parts_.on_options) parts_.on_options({answer->options().begin(), answer->options().end()});
}

}  // namespace flotilla::store
