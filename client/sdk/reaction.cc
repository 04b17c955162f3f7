#include "client/sdk/reaction.h"

#include <spdlog/fmt/fmt.h>

#include <string>
#include <utility>

#include "client/sdk/store_rpc.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {
namespace {

using Repair = Reaction::Repair;

PeerRoute ToPeer(const metapb::Peer& peer) {
  return {PeerId(peer.id()), StoreId(peer.store_id()), peer.role() != metapb::PeerRole::Learner};
}

// Arms after which the client asks again, and that carry nothing else for it to learn.
struct PlainArm {
  const errors::Error* arm;
  Repair repair;
  BackoffKind backoff;
};
constexpr PlainArm kPlainArms[] = {
    {&errors::kRegionNotFound, Repair::kForget, BackoffKind::kRegionMiss},
    {&errors::kKeyNotInRegion, Repair::kForget, BackoffKind::kRegionMiss},
    {&errors::kMismatchPeerId, Repair::kForget, BackoffKind::kRegionMiss},
    {&errors::kBucketVersionNotMatch, Repair::kForget, BackoffKind::kRegionMiss},
    {&errors::kStoreNotMatch, Repair::kStore, BackoffKind::kRegionMiss},
    {&errors::kStaleCommand, Repair::kNone, BackoffKind::kNone},
    {&errors::kMaxTimestampNotSynced, Repair::kNone, BackoffKind::kNotReady},
    {&errors::kProposalInMergingMode, Repair::kNone, BackoffKind::kNotReady},
    {&errors::kRecoveryInProgress, Repair::kNone, BackoffKind::kRecovery},
    {&errors::kDataIsNotReady, Repair::kNextPeer, BackoffKind::kNone},
    {&errors::kRegionNotInitialized, Repair::kNextPeer, BackoffKind::kRegionInitializing},
    {&errors::kIsWitness, Repair::kNextPeer, BackoffKind::kRecovery},
};

Reaction Retry(const char* arm, Repair repair, BackoffKind backoff, const errorpb::Error& error,
               std::string detail = "") {
  Reaction reaction;
  reaction.arm = arm;
  reaction.repair = repair;
  reaction.backoff = backoff;
  if (detail.empty()) detail = error.message();
  reaction.error = absl::UnavailableError(fmt::format("{}: {}", arm, detail));
  return reaction;
}

Reaction Fail(const char* arm, absl::Status error) {
  Reaction reaction;
  reaction.retry = false;
  reaction.arm = arm;
  reaction.error = std::move(error);
  return reaction;
}

Reaction ReactToNotLeader(const errorpb::Error& error) {
  const errorpb::NotLeader& not_leader = error.not_leader();
  if (!not_leader.has_leader() || not_leader.leader().id() == 0) {
    return Retry(errors::kNotLeader.name, Repair::kNextPeer, BackoffKind::kNoLeader, error,
                 fmt::format("region {} has no known leader", not_leader.region_id()));
  }
  Reaction reaction =
      Retry(errors::kNotLeader.name, Repair::kSwitchLeader, BackoffKind::kNone, error,
            fmt::format("region {} is led by store {}", not_leader.region_id(),
                        not_leader.leader().store_id()));
  reaction.leader = ToPeer(not_leader.leader());
  return reaction;
}

Reaction ReactToEpochNotMatch(const errorpb::Error& error) {
  Reaction reaction =
      Retry(errors::kEpochNotMatch.name, Repair::kReplace, BackoffKind::kNone, error);
  for (const metapb::Region& region : error.epoch_not_match().current_regions()) {
    reaction.regions.push_back(ToRoute(region, nullptr));
  }
  if (reaction.regions.empty()) reaction.backoff = BackoffKind::kRegionMiss;
  return reaction;
}

Reaction ReactToBusy(const errorpb::Error& error) {
  const errorpb::ServerIsBusy& busy = error.server_is_busy();
  Reaction reaction = Retry(errors::kServerIsBusy.name, Repair::kNone, BackoffKind::kServerBusy,
                            error, busy.reason());
  const uint64_t wait_ms = std::max<uint64_t>(busy.backoff_ms(), busy.estimated_wait_ms());
  reaction.min_wait = std::chrono::milliseconds(wait_ms);
  return reaction;
}

Reaction ReactToMessage(const errorpb::Error& error) {
  Reaction reaction = Retry("message", Repair::kNextPeer, BackoffKind::kRegionMiss, error);
  // The store gave up on a request that it may have proposed.
  reaction.maybe_applied = errors::Mentions(error.message(), errors::kDeadlineWords);
  return reaction;
}

Reaction ReactToFinalArm(const errorpb::Error& error) {
  if (errors::Is(error.message(), errors::kPermissionDenied) ||
      errors::Is(error.message(), errors::kQuotaExceeded)) {
    return Fail("request_fault", errors::Refusal("", error.message()));
  }
  // Without a size it stands for any fault of the request (errors::RequestFault).
  if (error.has_raft_entry_too_large() && error.raft_entry_too_large().entry_size() == 0) {
    return Fail("request_fault", errors::Named(errors::NameIn(error.message()),
                                               absl::InvalidArgumentError(error.message())));
  }
  if (error.has_raft_entry_too_large()) {
    const std::string text =
        fmt::format("the write is {} bytes, more than the store's entry limit: {}",
                    error.raft_entry_too_large().entry_size(), error.message());
    const char* const arm = errors::kRaftEntryTooLarge.name;
    return Fail(arm, errors::Named(arm, absl::InvalidArgumentError(text)));
  }
  if (error.has_undetermined_result()) {
    Reaction reaction = Fail(errors::kUndeterminedResult.name,
                             internal::Undetermined(error.undetermined_result().message()));
    reaction.maybe_applied = true;
    return reaction;
  }
  const errors::Error& arm = error.has_flashbackinprogress() ? errors::kFlashbackInProgress
                                                             : errors::kFlashbackNotPrepared;
  return Fail(arm.name,
              errors::Named(arm.name, absl::FailedPreconditionError(arm.Text(error.message()))));
}

}  // namespace

RegionRoute ToRoute(const metapb::Region& region, const metapb::Peer* leader) {
  RegionRoute route;
  route.id = RegionId(region.id());
  route.epoch = {region.region_epoch().conf_ver(), region.region_epoch().version()};
  route.range = {region.start_key(), region.end_key()};
  for (const metapb::Peer& peer : region.peers()) route.peers.push_back(ToPeer(peer));
  if (leader != nullptr) route.leader = PeerId(leader->id());
  return route;
}

Reaction ReactToRegionError(const errorpb::Error& error) {
  if (error.has_not_leader()) return ReactToNotLeader(error);
  if (error.has_epoch_not_match()) return ReactToEpochNotMatch(error);
  if (error.has_server_is_busy()) return ReactToBusy(error);
  if (error.has_raft_entry_too_large() || error.has_undetermined_result() ||
      error.has_flashbackinprogress() || error.has_flashbacknotprepared()) {
    return ReactToFinalArm(error);
  }
  if (error.has_read_index_not_ready()) {
    return Retry(errors::kReadIndexNotReady.name, Repair::kNone, BackoffKind::kNotReady, error,
                 error.read_index_not_ready().reason());
  }
  if (error.has_disk_full()) {
    return Retry(errors::kDiskFull.name, Repair::kNone, BackoffKind::kDiskFull, error,
                 error.disk_full().reason());
  }
  const std::string_view name = errors::KindName(errors::KindOf(error));
  for (const auto& [arm, repair, backoff] : kPlainArms) {
    if (name == arm->name) return Retry(arm->name, repair, backoff, error);
  }
  return ReactToMessage(error);
}

Reaction ReactToRpcError(const absl::Status& status) {
  Reaction reaction;
  reaction.arm = "rpc";
  reaction.error = status;
  reaction.maybe_applied = !rpc::WasNotExecuted(status);
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kUnknown:
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kInternal:
    case absl::StatusCode::kDeadlineExceeded:
      reaction.repair = Repair::kNextPeer;
      reaction.backoff = BackoffKind::kStoreUnavailable;
      return reaction;
    case absl::StatusCode::kResourceExhausted:
      // A reply that was too large for us may belong to a write that was done.
      reaction.retry = false;
      return reaction;
    default:
      // The server read the request and refused it.
      reaction.retry = false;
      reaction.maybe_applied = false;
      return reaction;
  }
}

}  // namespace flotilla::client
