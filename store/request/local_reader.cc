#include "store/request/local_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "store/format/command.h"
#include "store/operation/quarantine.h"
#include "tikv/errorpb.pb.h"

namespace flotilla::store {
namespace {

// For requests without a deadline: no client waits longer.
constexpr env::Duration kDefaultDeadline = std::chrono::seconds(60);
constexpr uint64_t kTimeBackoffMs = 100;

absl::Status DataIsNotReady(const RegionView& view) {
  errorpb::Error error;
  error.set_message("stale reads need resolved timestamps, which raw keys do not have");
  error.mutable_data_is_not_ready()->set_region_id(view.region.id().value());
  error.mutable_data_is_not_ready()->set_peer_id(view.self.id());
  return errors::FromRegionError(error);
}

absl::Status CheckFence(const Region& region, const std::string& source, Access access) {
  using Fence = backup::v1::Fence;
  const Fence fence = backup::FenceOf(region.meta());
  const bool is_mirrored = backup::IsOfMirror(fence.phase());
  if (is_mirrored && source == backup::SourceOfMirror(fence.writer())) return absl::OkStatus();
  if (access == Access::kRead && (!region.is_fenced() || fence.phase() == Fence::STANDBY)) {
    return absl::OkStatus();
  }
  if (source.starts_with(backup::kMirrorSource)) {
    return errors::kMirrorEnded.Status("region ", region.id().value(),
                                       " is no longer this process's standby");
  }
  if (backup::IsReplaced(fence) && access == Access::kWrite) {
    return errors::kStandby.Status("cluster ", fence.backup_id(),
                                   " was promoted, and takes the writes of these keys now; ",
                                   backup::kRemedyOfReplaced);
  }
  if (is_mirrored && access == Access::kWrite) {
    return errors::kStandby.Status("these keys are a standby of cluster ", fence.backup_id(),
                                   ", and take no writes until `flotilla mirror promote`");
  }
  // Clients of the public protocol know this error, and report it without retries.
  errorpb::Error error;
  error.set_message(
      is_mirrored
          ? absl::StrCat("region ", region.id().value(), " is not completely copied from cluster ",
                         fence.backup_id(), " by `flotilla mirror`; see `flotilla status`")
          : absl::StrCat("region ", region.id().value(), " is being restored from backup ",
                         fence.backup_id(), "; if `flotilla restore` has stopped, run it again"));
  error.mutable_flashbackinprogress()->set_region_id(region.id().value());
  return errors::FromRegionError(error);
}

}  // namespace

LocalReader::LocalReader(StoreId store_id, const RegionIndex* index,
                         multiraft::Replicator* replicator, const env::Clock* clock,
                         const env::AdjustedClock* agreed_time)
    : store_id_(store_id),
      index_(index),
      replicator_(replicator),
      clock_(clock),
      agreed_time_(agreed_time) {}

absl::StatusOr<RegionViewPtr> LocalReader::Admit(const kvrpcpb::Context& context,
                                                 Access access) const {
  if (context.peer().store_id() != store_id_.value()) [[unlikely]] {
    return errors::StoreNotMatch(StoreId(context.peer().store_id()), store_id_);
  }
  // By its own clock, the store might take live keys for expired ones.
  if (agreed_time_ != nullptr && !agreed_time_->is_set()) [[unlikely]] {
    return errors::ServerIsBusy("the store has just started, and waits for the cluster's time",
                                kTimeBackoffMs);
  }
  const RegionId region_id(context.region_id());
  RegionViewPtr view = index_->Find(region_id);
  if (view == nullptr) [[unlikely]]
    return errors::RegionNotFound(region_id);
  if (context.peer().id() != view->self.id()) [[unlikely]] {
    return errors::MismatchPeerId(PeerId(context.peer().id()), PeerId(view->self.id()));
  }
  // The client saw a leader of a much older term.
  if (context.term() != 0 && view->peer->term.load() > context.term() + 1) [[unlikely]] {
    return errors::StaleCommand();
  }
  // A write reaches the raft worker anyway, but a read under the lease does not.
  std::atomic<bool>& is_watched = view->peer->traffic.is_watched;
  if (access != Access::kWrite && !is_watched.load(std::memory_order_relaxed) &&
      !is_watched.exchange(true)) [[unlikely]] {
    replicator_->NoteUse(region_id);
  }
  const uint64_t version = context.region_epoch().version();
  if (version == view->region.version()) [[likely]] {
    if (view->region.has_quarantined()) [[unlikely]]
      RETURN_IF_ERROR(CheckNotQuarantined(*view));
    const std::string& source = context.request_source();
    if (access != Access::kAny &&
        (view->region.is_fenced() || source.starts_with(backup::kMirrorSource))) [[unlikely]] {
      RETURN_IF_ERROR(CheckFence(view->region, source, access));
    }
    return view;
  }
  return errors::EpochNotMatch(absl::StrCat("region ", context.region_id(), " is at version ",
                                            view->region.version(), ", the request at ", version),
                               index_->WithSiblings(*view));
}

env::Duration LocalReader::TimeOf(const kvrpcpb::Context& context) {
  return TimeOf(context.max_execution_duration_ms());
}

env::Duration LocalReader::TimeOf(uint64_t max_execution_duration_ms) {
  if (max_execution_duration_ms == 0) return kDefaultDeadline;
  constexpr uint64_t kMax = kDefaultDeadline / std::chrono::milliseconds(1);
  return std::chrono::milliseconds(std::min(max_execution_duration_ms, kMax));
}

env::Instant LocalReader::DeadlineOf(const kvrpcpb::Context& context) const {
  return clock_->Now() + TimeOf(context);
}

bool LocalReader::IsSettled(const RegionView& view) {
  return view.peer->applied_version.load() == view.region.version();
}

absl::StatusOr<ReadPermit> LocalReader::PermitNow(const kvrpcpb::Context& context) const {
  ASSIGN_OR_RETURN(RegionViewPtr view, Admit(context, Access::kAny));
  return ReadPermit::ForReplica(std::move(view));
}

void LocalReader::AskGroup(const kvrpcpb::Context& context, RegionViewPtr view, Ticket* ticket,
                           ServeLater serve) {
  if (context.stale_read()) {
    std::move(serve)(DataIsNotReady(*view));
    return;
  }
  const PublishedPeer& peer = *view->peer;
  const bool leads = peer.leader.load() == view->self.id();
  if (!leads && !context.replica_read()) {
    const metapb::Peer* leader = view->region.FindPeer(PeerId(peer.leader.load()));
    std::move(serve)(errors::NotLeader(view->region.id(), leader));
    return;
  }
  if (leads && !IsSettled(*view)) {
    ReadBehindProposals(context, std::move(view), std::move(serve));
    return;
  }
  multiraft::ReadRequest request;
  request.deadline = DeadlineOf(context);
  request.epoch_version = view->region.version();
  request.callback = [this, &context, ticket,
                      serve = std::move(serve)](absl::Status status) mutable {
    EndStage(ticket, Ticket::kReadIndex, clock_->Now());
    if (status.ok()) {
      std::move(serve)(PermitNow(context));
    } else {
      std::move(serve)(std::move(status));
    }
  };
  replicator_->Read(view->region.id(), std::move(request));
}

void LocalReader::ReadBehindProposals(const kvrpcpb::Context& context, RegionViewPtr view,
                                      ServeLater serve) {
  // A write without operations: the version has changed, which refuses the command and returns the
  // new regions to the client.
  multiraft::Proposal proposal;
  proposal.command = WriteCommand(view->region.version(), 0).Take();
  proposal.deadline = DeadlineOf(context);
  proposal.epoch_version = view->region.version();
  proposal.callback = [this, &context, serve = std::move(serve)](
                          absl::StatusOr<multiraft::Applied> applied) mutable {
    if (applied.ok()) {
      std::move(serve)(PermitNow(context));
    } else if (errors::IsUndetermined(applied.status())) {
      // It wrote nothing: the client may simply ask again.
      std::move(serve)(errors::StaleCommand());
    } else {
      std::move(serve)(std::move(applied).status());
    }
  };
  replicator_->Propose(view->region.id(), std::move(proposal));
}

}  // namespace flotilla::store
