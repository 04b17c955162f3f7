#include "client/sdk/region_op.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/sdk/bounded_wait.h"
#include "common/base/bytes.h"
#include "common/errors/errors.h"
#include "common/rpc/method_binder.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {
namespace {

// API V1 requests name no keyspace.
constexpr uint32_t kNoKeyspace = 0xFFFFFFFF;
// While a follower names a leader that the client cannot reach.
constexpr env::Duration kElectionPoll = std::chrono::milliseconds(250);
constexpr uint32_t kHintsPerAttempt = 6;
// After this time without an answer of PD, the last known route or address is tried.
constexpr env::Duration kPdPatience = std::chrono::milliseconds(250);

// A follower may be cut from its leader, or far behind.
constexpr env::Duration kNearbyPatience = std::chrono::seconds(1);

template <typename Pointer>
absl::StatusOr<Pointer> LastKnown(Pointer known) {
  if (known == nullptr) return absl::DeadlineExceededError("PD has not answered");
  return known;
}

}  // namespace

env::Duration RegionOp::PatienceWithPd(bool has_fallback) const {
  const env::Duration left = budget_.deadline() - core_->clock().Now();
  return has_fallback ? std::min(kPdPatience, left / 2) : left;
}

void RegionOp::Start() {
  if (begins_step_) budget_.BeginStep(core_->clock());
  begins_step_ = false;
  if (core_->closing()) return Fail(absl::CancelledError("the client is closed"));
  if (RegionRef region = core_->locator().Find(position())) return OnLocated(std::move(region));
  Locator& locator = core_->locator();
  WaitAtMost<absl::StatusOr<RegionRef>>(
      core_->executor(),
      PatienceWithPd(locator.cache().CanRevive(position().key, position().before)),
      [&](auto done, const WaitEnded& ended) {
        locator.Load(position(), reach(), std::move(done), ended);
      },
      [this] { return LastKnown(core_->locator().Revive(position())); },
      [this](absl::StatusOr<RegionRef> region) { OnLocated(std::move(region)); });
}

void RegionOp::OnLocated(absl::StatusOr<RegionRef> region) {
  if (!region.ok()) {
    return RetryAfter(BackoffKind::kPd, env::Duration::zero(), region.status());
  }
  if (region_ != *region) failed_peers_ = 0;
  region_ = *std::move(region);
  // The zones of the stores come with their addresses.
  const bool lacks_zones = !core_->options().zone.empty() &&
                           !core_->locator().CanReviveStore(region_->target().store_id);
  target_ = lacks_zones ? region_->target() : ChooseTarget(*region_);
  if (auto store = lacks_zones ? nullptr : core_->locator().FindStore(target_.store_id))
    return OnConnected(std::move(store));
  using Connected = absl::StatusOr<std::shared_ptr<StoreConnection>>;
  Locator& locator = core_->locator();
  WaitAtMost<Connected>(
      core_->executor(), PatienceWithPd(locator.CanReviveStore(target_.store_id)),
      [&](auto done, const WaitEnded& ended) {
        locator.LoadStore(target_.store_id, std::move(done), ended);
      },
      [this] { return LastKnown(core_->locator().ReviveStore(target_.store_id)); },
      [this, lacks_zones](Connected store) {
        lacks_zones&& store.ok() ? OnLocated(region_) : OnConnected(std::move(store));
      });
}

void RegionOp::OnConnected(absl::StatusOr<std::shared_ptr<StoreConnection>> store) {
  if (!store.ok()) {
    // PD has removed the store, so the route is useless too.
    if (absl::IsNotFound(store.status())) ForgetRegion();
    return RetryAfter(BackoffKind::kPd, env::Duration::zero(), store.status());
  }
  store_ = *std::move(store);
  if (!core_->options().zone.empty()) MaybeTurnToZone();
  Attempt(*store_);
}

void RegionOp::MaybeTurnToZone() {
  if (nearby_ != Nearby::kUntried || !MayReadNearby()) return;
  Locator& locator = core_->locator();
  const env::Instant now = core_->clock().Now();
  locator.MaybeRefreshZones(now);
  const auto is_near = [&](const PeerRoute& peer) {
    return locator.IsNear(peer.store_id, core_->options().zone, now);
  };
  const auto& peers = region_->route().peers;
  const auto* const near = std::ranges::find_if(peers, is_near);
  if (near == peers.end() || (is_near(target_) && target_ == region_->target())) return;
  nearby_ = Nearby::kAsked;
  target_ = *near;
  store_ = locator.ReviveStore(target_.store_id);
  mutable_context()->set_replica_read(!mutable_context()->stale_read());
}

bool RegionOp::LeaveNearReplica(const absl::Status& status) {
  mutable_context()->set_replica_read(false);
  const errorpb::Error* const error = status.ok() ? region_error() : nullptr;
  nearby_ = status.ok() && error == nullptr ? Nearby::kUntried : Nearby::kTried;
  if (nearby_ == Nearby::kUntried) return false;
  // These concern one region or one timestamp, and come at once.
  const bool is_harmless =
      error != nullptr && (error->has_epoch_not_match() || error->has_region_not_found() ||
                           error->has_data_is_not_ready());
  if (!is_harmless) core_->locator().AvoidForReads(target_.store_id, core_->clock().Now());
  if (error != nullptr && error->has_region_not_found()) ForgetRegion();
  Start();
  return true;
}

void RegionOp::Attempt(StoreConnection& store) {
  const env::Instant now = core_->clock().Now();
  if (now >= budget_.deadline())
    return Fail(absl::DeadlineExceededError("the timeout ended before the next request was sent"));
  FitTo(*region_);
  FillContext();
  core_->metrics().requests.Increment();
  if (maybe_applied_ && effect_ != Effect::kRead) core_->metrics().resent_writes.Increment();
  if (region_->TakeStandbyTurn(now)) core_->locator().OpenStores(region_->route());
  env::Instant deadline = std::min(budget_.deadline(), now + core_->options().request_timeout);
  if (nearby_ == Nearby::kAsked) deadline = now + std::min(kNearbyPatience, (deadline - now) / 2);
  // The store drops a request that has not started by then.
  rpc::LimitExecution(*mutable_context(), deadline - now);
  Send(store, deadline, [this](absl::Status status) { OnAnswer(std::move(status)); });
}

void RegionOp::FillContext() {
  kvrpcpb::Context& context = *mutable_context();
  context.set_region_id(region_->id().value());
  context.mutable_region_epoch()->set_conf_ver(region_->epoch().conf_ver);
  context.mutable_region_epoch()->set_version(region_->epoch().version);
  context.mutable_peer()->set_id(target_.id.value());
  context.mutable_peer()->set_store_id(target_.store_id.value());
  const KeyCodec& codec = core_->codec();
  context.set_api_version(codec.is_v2() ? kvrpcpb::V2 : kvrpcpb::V1);
  context.set_keyspace_id(codec.is_v2() ? codec.keyspace().value() : kNoKeyspace);
  context.set_cluster_id(core_->cluster_id());
  if (!core_->request_source().empty() && context.request_source().empty()) {
    context.set_request_source(core_->request_source());
  }
  context.clear_max_execution_duration_ms();
  if (budget_.retries() > 0) context.set_is_retry_request(true);
}

void RegionOp::OnAnswer(absl::Status status) {
  if (nearby_ == Nearby::kAsked && LeaveNearReplica(status)) return;
  if (!status.ok()) return OnRefused(ReactToRpcError(status));
  // Checked first: for clients that do not look there stores also return a region error.
  if (const std::string_view error = command_error(); !error.empty()) {
    if (AskForLess(error)) return Start();
    return Fail(errors::Refusal(fmt::format("store {} refused: ", target_.store_id), error));
  }
  if (const errorpb::Error* error = region_error()) return OnRefused(ReactTo(*error));
  const absl::StatusOr<bool> done = Accept();
  if (!done.ok()) return Fail(done.status());
  if (*done) return Finish(absl::OkStatus());
  begins_step_ = true;
  nearby_ = Nearby::kUntried;
  Start();
}

void RegionOp::OnRefused(Reaction reaction) {
  core_->metrics().OnRefusal(reaction.arm);
  if (reaction.maybe_applied) maybe_applied_ = true;
  const bool must_stop = maybe_applied_ && effect_ == Effect::kOnceWrite;
  Repair(reaction);
  if (must_stop || !reaction.retry) return Fail(std::move(reaction.error));
  RetryAfter(reaction.backoff, reaction.min_wait, std::move(reaction.error));
}

void RegionOp::Repair(Reaction& reaction) {
  Locator& locator = core_->locator();
  switch (reaction.repair) {
    case Reaction::Repair::kNone:
      return;
    case Reaction::Repair::kSwitchLeader:
      if (!FollowsHintTo(reaction.leader.store_id)) {
        reaction.backoff = BackoffKind::kStoreUnavailable;
        reaction.min_wait = kElectionPoll;
      } else if (!region_->SwitchTo(reaction.leader.id)) {
        ForgetRegion();
      }
      return;
    case Reaction::Repair::kNextPeer:
      if (reaction.backoff == BackoffKind::kStoreUnavailable) {
        locator.ForgetStore(target_.store_id);
        if (unreachable_ != target_.store_id) hints_to_unreachable_ = 0;
        unreachable_ = target_.store_id;
      }
      region_->SwitchFrom(target_.id);
      if (++failed_peers_ >= region_->route().peers.size()) ForgetRegion();
      return;
    case Reaction::Repair::kReplace: {
      // A store that has not applied the change that PD reported is behind, perhaps for good. The
      // next peer names the leader.
      for (const RegionRoute& known : reaction.regions) {
        if (known.id == region_->id() && known.epoch.IsOlderThan(region_->epoch())) {
          reaction.backoff = BackoffKind::kRegionMiss;
          region_->SwitchFrom(target_.id);
          return;
        }
      }
      locator.cache().Invalidate(*region_);
      locator.Learn(std::move(reaction.regions), target_.store_id);
      return;
    }
    case Reaction::Repair::kForget:
      return ForgetRegion();
    case Reaction::Repair::kStore:
      locator.ForgetStore(target_.store_id);
      return ForgetRegion();
  }
}

// Followers name a failed leader until their election timeout ends. The first hint is followed,
// because only the connection may have broken. After that most are not: each attempt costs a call
// to PD and a new connection, and thousands of clients would delay the election.
bool RegionOp::FollowsHintTo(StoreId store) {
  return store != unreachable_ || hints_to_unreachable_++ % kHintsPerAttempt == 0 ||
         core_->locator().HasDetour(store);
}

void RegionOp::ForgetRegion() {
  core_->locator().cache().Invalidate(*region_);
  failed_peers_ = 0;
}

void RegionOp::RetryAfter(BackoffKind kind, env::Duration min_wait, absl::Status error) {
  if (core_->closing()) return Fail(absl::CancelledError("the client is closed"));
  if (absl::IsPermissionDenied(error) || errors::Is(error, errors::kClusterVersionTooOld)) {
    return Fail(std::move(error));
  }
  const auto wait = budget_.Next(kind, core_->jitter(), core_->clock().Now(), min_wait);
  if (!wait) {
    const std::string text =
        fmt::format("gave up after {} retries; the last refusal was {}", budget_.retries(),
                    error.ToString(absl::StatusToStringMode::kWithNoExtraData));
    return Fail(budget_.waits_used_up() ? absl::UnavailableError(text)
                                        : absl::DeadlineExceededError(text));
  }
  core_->metrics().OnBackoff(kind, *wait);
  core_->executor().PostAfter(*wait, [this] { Start(); });
}

void RegionOp::Fail(absl::Status error) {
  if (maybe_applied_ && effect_ != Effect::kRead && !internal::IsUndetermined(error)) {
    error = internal::Undetermined(
        fmt::format("the write may or may not have taken effect: {}", FromAbsl(error.message())));
  }
  Finish(std::move(error));
}

}  // namespace flotilla::client
