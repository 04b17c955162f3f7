#include "pd/api/gc_api.h"

#include <algorithm>
#include <limits>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/barrier_change.h"
#include "pd/gc/gc_rules.h"
#include "pd/leader/gc_driver.h"
#include "pd/leader/gc_status.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

// The scope of clients that use no keyspace.
constexpr uint32_t kNullKeyspace = 0xFFFFFFFF;

enum class ScopeUse { kRead, kBarrier, kAdvance };

// NotFound: the scope names a keyspace that does not exist. InvalidArgument: the request is meant
// for one keyspace, but would affect all.
template <typename Request>
absl::Status CheckScope(const MetaStore& store, const Request& request, ScopeUse use) {
  const pdpb::KeyspaceScope& scope = request.keyspace_scope();
  // An empty scope is keyspace 0: some of TiKV's clients do not send a zero.
  if (!request.has_keyspace_scope() || scope.keyspace_id() == kNullKeyspace)
    return absl::OkStatus();
  if (!scope.GetReflection()->GetUnknownFields(scope).empty()) {
    return absl::InvalidArgumentError("a keyspace scope is supported only as a keyspace id");
  }
  const auto keyspace = MustRead(store.reader().Keyspace(scope.keyspace_id()));
  if (!keyspace.has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace ", scope.keyspace_id(), " does not exist"));
  }
  // A stored keyspace may ask for keyspace-level GC, although new ones cannot. Its clients expect
  // barriers with names of their own.
  const bool shares_barriers = CheckSharesSafePoints(keyspace->config()).ok();
  if (use == ScopeUse::kRead || (use == ScopeUse::kBarrier && shares_barriers)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "keyspace-level GC (gc_management_type=keyspace_level) is not supported: keyspace ",
      keyspace->name(),
      " shares its safe points and barriers with all others. Send the request without a keyspace "
      "if it is meant for all of them"));
}

template <typename Request>
constexpr ScopeUse kScopeUseOf = std::is_same_v<Request, pdpb::SetGCBarrierRequest> ||
                                         std::is_same_v<Request, pdpb::DeleteGCBarrierRequest>
                                     ? ScopeUse::kBarrier
                                     : ScopeUse::kAdvance;

// The service that holds the transaction safe point where it is: a barrier just there, else GC.
void DescribeLowestService(const MetaStore& store, const auth::Caller* caller, int64_t now_ms,
                           pdpb::UpdateServiceGCSafePointResponse* response) {
  const MetaReader reader = store.reader();
  const meta::v1::GcState state = MustRead(reader.Gc());
  response->set_service_id(kGcWorker);
  response->set_ttl(std::numeric_limits<int64_t>::max());
  const uint64_t point = TxnPointIn(state, KeyspacesHeldBy(reader, caller));
  response->set_min_safe_point(point);
  for (const meta::v1::GcBarrier& barrier : AllBarriers(reader)) {
    if (IsBarrierExpired(barrier, now_ms) || barrier.barrier_ts() > point) continue;
    if (barrier.barrier_ts() < point && !barrier.keyspaces().empty()) continue;
    const std::string name = BarrierNameFor(reader, caller, barrier, now_ms);
    if (name.empty()) continue;
    response->set_service_id(name);
    response->set_ttl(BarrierTtlSeconds(barrier, now_ms));
    return;
  }
}

// Automatic GC may have passed TiDB's target before TiDB registered. TiDB then takes any answer but
// its own target for a failure, although everything up to that target may be collected.
bool EndsRoundOfTidb(const MetaReader& reader, uint64_t target) {
  if (MustRead(reader.Gc()).tidb_since_ms() == 0) return false;
  const auto announced = MustRead(reader.Etcd(kEtcdSafePointKey));
  return announced.has_value() && announced->value() == absl::StrCat(target);
}

// Leaves a user the safe points of its keyspaces: the rest has keys and addresses of others.
void HideOthers(const MetaReader& reader, const auth::Caller& user,
                gc::v1::GetStatusResponse& status) {
  status.clear_unresolved();
  status.clear_reader();
  status.clear_application();
  const meta::v1::GcState state = MustRead(reader.Gc());
  const std::vector<uint32_t> keyspaces = KeyspacesHeldBy(reader, &user);
  status.set_txn_safe_point(TxnPointIn(state, keyspaces));
  status.set_gc_safe_point(std::min(state.gc_safe_point(), status.txn_safe_point()));
  status.clear_holds();
  for (const gc::v1::Hold& hold : state.holds()) {
    if (std::ranges::binary_search(keyspaces, hold.keyspace_id())) *status.add_holds() = hold;
  }
}

// Leaves the barriers that the caller may see, under the names by which it knows them.
void NameBarriers(const MetaReader& reader, const auth::Caller& caller, int64_t now_ms,
                  gc::v1::GetStatusResponse& status) {
  const gc::v1::GetStatusResponse all = status;
  status.clear_barriers();
  status.clear_barrier_callers();
  for (pdpb::GCBarrierInfo info : all.barriers()) {
    // Those of TiDB's servers are not stored as barriers.
    auto stored = MustRead(reader.Barrier(info.barrier_id())).value_or(meta::v1::GcBarrier());
    stored.set_barrier_id(info.barrier_id());
    const std::string name = BarrierNameFor(reader, &caller, stored, now_ms);
    if (name.empty()) continue;
    if (!stored.caller().empty()) (*status.mutable_barrier_callers())[name] = stored.caller();
    info.set_barrier_id(name);
    *status.add_barriers() = std::move(info);
  }
}

absl::Status CheckRun(const gc::v1::RunRequest& request) {
  const auto min_ms = static_cast<uint64_t>(env::Millis(GcConfig::kMinRetention));
  const auto max_ms = static_cast<uint64_t>(env::Millis(GcConfig::kMaxRetention));
  const uint64_t retention_ms = request.retention_ms();
  if (retention_ms == 0 || (retention_ms >= min_ms && retention_ms <= max_ms)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat("a retention of ", retention_ms, " ms, should be ",
                                                 min_ms / 1000, " to ", max_ms / 1000, " s"));
}

struct RunPlan {
  env::Duration retention{0};
  GcPoint target;
  // What keeps the target older than the operator may expect, in words.
  std::string blocker;
};

RunPlan PlanRun(const LeaderState& state, const meta::v1::GcState& points,
                const gc::v1::RunRequest& request) {
  const GcConfig config = state.directives.Get()->config.gc;
  const meta::v1::GcApplication& application = points.application();
  RunPlan plan;
  plan.retention = config.retention;
  if (request.resume()) return plan;
  if (request.retention_ms() != 0) {
    plan.retention = std::chrono::milliseconds(static_cast<int64_t>(request.retention_ms()));
  } else if (points.tidb_since_ms() != 0) {
    plan.blocker = "TiDB, which collects garbage itself (tidb_gc_life_time)";
    return plan;
  } else if (YieldMillis(state, config, application) != 0) {
    plan.retention = std::max<env::Duration>(config.retention,
                                             std::chrono::milliseconds(application.retention_ms()));
    plan.blocker = absl::StrCat("the retention of ", application.retention_ms() / 1000,
                                " s of the application at ", application.caller());
  }
  if (!ReadersDelay(state, config).has_value()) {
    plan.blocker = "stores that have not reported their readers to this PD leader; retry in 20 s";
    return plan;
  }
  const GcTarget target = FindGcTarget(state, config, plan.retention);
  plan.target = target.point;
  if (target.reader.has_value()) {
    plan.blocker =
        absl::StrCat("a reader of timestamp ", target.reader->timestamp(), " on store ",
                     target.reader->store_id(), target.reader->caller().empty() ? "" : ", from ",
                     target.reader->caller());
  }
  return plan;
}

}  // namespace

absl::Status CheckTimeIsConfirmed(const LeaderState& state) {
  const bool is_outvoted =
      state.clocks != nullptr && state.clocks->outcome() == ClockVote::Outcome::kOutvoted;
  if (!is_outvoted && !state.tso->IsAwaitingClock()) return absl::OkStatus();
  return absl::UnavailableError("PD's leader is comparing its clock with those of other servers");
}

std::string CallerText(const pdpb::RequestHeader& header) {
  return absl::StrCat(header.caller_id(), header.caller_id().empty() ? "" : " at ",
                      header.caller_component());
}

absl::Status CheckSafePoint(const MetaStore& store, const env::Clock& clock, uint64_t timestamp) {
  const int64_t handed_out_ms = MustRead(store.reader().Cluster()).tso_limit_ms();
  return CheckNotAhead(timestamp, std::max(clock.WallMillis(), handed_out_ms));
}

void GcApi::GetGCState(const pdpb::GetGCStateRequest& request, pdpb::GetGCStateResponse* response,
                       rpc::Admitted call) {
  rpc::Done& done = call.done;
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (absl::Status status = CheckScope(*store_, request, ScopeUse::kRead); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  const MetaReader reader = store_->reader();
  const meta::v1::GcState gc = MustRead(reader.Gc());
  pdpb::GCState* answer = response->mutable_gc_state();
  *answer->mutable_keyspace_scope() = request.keyspace_scope();
  answer->set_is_keyspace_level_gc(false);
  answer->set_txn_safe_point(request.has_keyspace_scope()
                                 ? TxnPointOf(gc).Of(request.keyspace_scope().keyspace_id())
                                 : TxnPointIn(gc, KeyspacesHeldBy(reader, call.caller.get())));
  answer->set_gc_safe_point(std::min(gc.gc_safe_point(), answer->txn_safe_point()));
  if (!request.exclude_gc_barriers()) {
    const int64_t now_ms = clock_->WallMillis();
    for (const meta::v1::GcBarrier& barrier : MustRead(reader.Barriers())) {
      const std::string name = BarrierNameFor(reader, call.caller.get(), barrier, now_ms);
      if (IsBarrierExpired(barrier, now_ms) || name.empty()) continue;
      pdpb::GCBarrierInfo* const info = answer->add_gc_barriers();
      DescribeBarrier(barrier, now_ms, info);
      info->set_barrier_id(name);
    }
  }
  // There are no barriers beyond those of the one shared pair of safe points.
  if (request.include_global_gc_barriers()) response->mutable_global_gc_barriers();
  std::move(done)(absl::OkStatus());
}

template <typename Request, typename Response, typename Fill, typename Describe>
void GcApi::Change(const Request& request, Response* response, rpc::Done done, Fill fill,
                   Describe describe) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status = CheckScope(*store_, request, kScopeUseOf<Request>);
  status.Update(CheckTimeIsConfirmed(*state));
  const int64_t now_ms = clock_->WallMillis();
  meta::v1::Command command;
  if (status.ok()) status = fill(*state, command, now_ms);
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(done), [response, now_ms, describe](const meta::v1::Result& result) {
                describe(result, now_ms, response);
              });
}

void GcApi::AdvanceTxnSafePoint(const pdpb::AdvanceTxnSafePointRequest& request,
                                pdpb::AdvanceTxnSafePointResponse* response, rpc::Done done) {
  Change(
      request, response, std::move(done),
      [&](const LeaderState& state, meta::v1::Command& command, int64_t) -> absl::Status {
        RETURN_IF_ERROR(CheckSafePoint(*store_, *clock_, request.target()));
        NoteGcApplication(*store_, state, *clock_, CallerText(request.header()), request.target());
        command.mutable_advance_txn_safe_point()->set_target(request.target());
        return absl::OkStatus();
      },
      [](const meta::v1::Result& result, int64_t, pdpb::AdvanceTxnSafePointResponse* response) {
        response->set_old_txn_safe_point(result.safe_point().old_value());
        response->set_new_txn_safe_point(result.safe_point().new_value());
        response->set_blocker_description(result.safe_point().blocker());
      });
}

void GcApi::AdvanceGCSafePoint(const pdpb::AdvanceGCSafePointRequest& request,
                               pdpb::AdvanceGCSafePointResponse* response, rpc::Done done) {
  Change(
      request, response, std::move(done),
      [&](const LeaderState&, meta::v1::Command& command, int64_t) {
        command.mutable_advance_gc_safe_point()->set_target(request.target());
        return absl::OkStatus();
      },
      [](const meta::v1::Result& result, int64_t, pdpb::AdvanceGCSafePointResponse* response) {
        response->set_old_gc_safe_point(result.safe_point().old_value());
        response->set_new_gc_safe_point(result.safe_point().new_value());
      });
}

void GcApi::SetGCBarrier(const pdpb::SetGCBarrierRequest& request,
                         pdpb::SetGCBarrierResponse* response, rpc::Admitted call) {
  rpc::Done& done = call.done;
  Change(
      request, response, std::move(done),
      [&](const LeaderState&, meta::v1::Command& command, int64_t now_ms) -> absl::Status {
        RETURN_IF_ERROR(CheckSafePoint(*store_, *clock_, request.barrier_ts()));
        return BarrierChange(store_, call.caller.get(), &request.header(), request.barrier_id(),
                             now_ms)
            .Set(request.barrier_ts(), request.ttl_seconds(), command);
      },
      [name = request.barrier_id()](const meta::v1::Result& result, int64_t now_ms,
                                    pdpb::SetGCBarrierResponse* response) {
        DescribeBarrier(result.barrier(), now_ms, response->mutable_new_barrier_info());
        response->mutable_new_barrier_info()->set_barrier_id(name);
      });
}

void GcApi::DeleteGCBarrier(const pdpb::DeleteGCBarrierRequest& request,
                            pdpb::DeleteGCBarrierResponse* response, rpc::Admitted call) {
  rpc::Done& done = call.done;
  Change(
      request, response, std::move(done),
      [&](const LeaderState&, meta::v1::Command& command, int64_t now_ms) {
        return BarrierChange(store_, call.caller.get(), &request.header(), request.barrier_id(),
                             now_ms)
            .Delete(command);
      },
      [name = request.barrier_id()](const meta::v1::Result& result, int64_t now_ms,
                                    pdpb::DeleteGCBarrierResponse* response) {
        if (!result.has_barrier()) return;
        DescribeBarrier(result.barrier(), now_ms, response->mutable_deleted_barrier_info());
        response->mutable_deleted_barrier_info()->set_barrier_id(name);
      });
}

void GcApi::GetGCSafePoint(const pdpb::GetGCSafePointRequest& request,
                           pdpb::GetGCSafePointResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  response->set_safe_point(MustRead(store_->reader().Gc()).gc_safe_point());
  std::move(done)(absl::OkStatus());
}

void GcApi::UpdateGCSafePoint(const pdpb::UpdateGCSafePointRequest& request,
                              pdpb::UpdateGCSafePointResponse* response, rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const absl::Status status = CheckSafePoint(*store_, *clock_, request.safe_point());
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  NoteGcApplication(*store_, *state, *clock_, CallerText(request.header()), request.safe_point());
  meta::v1::Command command;
  command.mutable_advance_gc_safe_point()->set_target(request.safe_point());
  command.mutable_advance_gc_safe_point()->set_with_txn_safe_point(true);
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(done),
              [this, response, target = request.safe_point()](const meta::v1::Result& result) {
                const uint64_t point = result.safe_point().new_value();
                const bool is_passed = point > target && EndsRoundOfTidb(store_->reader(), target);
                response->set_new_safe_point(is_passed ? target : point);
              });
}

void GcApi::UpdateServiceGCSafePoint(const pdpb::UpdateServiceGCSafePointRequest& request,
                                     pdpb::UpdateServiceGCSafePointResponse* response,
                                     rpc::Admitted call) {
  rpc::Done& done = call.done;
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const int64_t now_ms = clock_->WallMillis();
  const BarrierChange change(store_, call.caller.get(), &request.header(), request.service_id(),
                             now_ms);
  meta::v1::Command command;
  const auto plan = [&]() -> absl::Status {
    RETURN_IF_ERROR(CheckTimeIsConfirmed(*state));
    if (request.service_id() != kGcWorker && request.ttl() <= 0) return change.Delete(command);
    RETURN_IF_ERROR(CheckSafePoint(*store_, *clock_, request.safe_point()));
    if (request.service_id() != kGcWorker)
      return change.Set(request.safe_point(), request.ttl(), command);
    RETURN_IF_ERROR(change.AdvanceSafePoint(request.safe_point(), command));
    NoteGcApplication(*store_, *state, *clock_, CallerText(request.header()), request.safe_point());
    return absl::OkStatus();
  };
  if (const absl::Status status = plan(); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  auto answer = [this, state, now_ms, response,
                 call = std::move(call)](const absl::StatusOr<meta::v1::Result>& result) mutable {
    // An older point is not an error here: the response has the lowest one, which shows the caller
    // that its own is not protected.
    if (!result.ok() && !absl::IsFailedPrecondition(result.status())) {
      return FinishWithError(result.status(), response->mutable_header(), std::move(call.done));
    }
    DescribeLowestService(*store_, call.caller.get(), now_ms, response);
    std::move(call.done)(absl::OkStatus());
  };
  ProposeAudited(store_, state->term, std::move(command), std::move(answer));
}

void GcApi::GetStatus(const gc::v1::GetStatusRequest& request, gc::v1::GetStatusResponse* response,
                      rpc::Admitted call) {
  rpc::Done& done = call.done;
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  DescribeGc(*state, store_->reader(), *clock_, *response);
  if (call.caller != nullptr) {
    NameBarriers(store_->reader(), *call.caller, clock_->WallMillis(), *response);
    if (call.caller->sees_only_its_own()) HideOthers(store_->reader(), *call.caller, *response);
  }
  std::move(done)(absl::OkStatus());
}

void GcApi::Run(const gc::v1::RunRequest& request, gc::v1::RunResponse* response, rpc::Done done) {
  const auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (const absl::Status status = CheckRun(request); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  const meta::v1::GcState points = MustRead(store_->reader().Gc());
  const RunPlan plan = PlanRun(*state, points, request);
  response->set_blocker(plan.blocker);
  auto answer = [this, state, response,
                 done = std::move(done)](const absl::StatusOr<meta::v1::Result>& result) mutable {
    // FailedPrecondition: the safe point has passed the target meanwhile.
    if (!result.ok() && !absl::IsFailedPrecondition(result.status())) {
      return FinishWithError(result.status(), response->mutable_header(), std::move(done));
    }
    if (result.ok() && !result->safe_point().blocker().empty()) {
      response->set_blocker(result->safe_point().blocker());
    }
    const meta::v1::GcState reached = MustRead(store_->reader().Gc());
    if (response->blocker().empty() && !reached.holds().empty()) {
      response->set_blocker("barriers or readers in the keyspaces that `flotilla gc status` lists");
    }
    response->set_txn_safe_point(reached.txn_safe_point());
    state->gc.Request(response->txn_safe_point());
    std::move(done)(absl::OkStatus());
  };
  if (plan.target.highest() <= points.txn_safe_point()) return answer(meta::v1::Result());
  meta::v1::Command command;
  command.mutable_advance_txn_safe_point()->set_target(plan.target.highest());
  plan.target.Save(command.mutable_advance_txn_safe_point()->mutable_readers());
  *command.mutable_audit() =
      AuditNote(request.header(), "run", "garbage collection")
          .Add("retention", "", absl::StrCat(env::Millis(plan.retention) / 1000, " s"))
          .Take();
  ProposeAudited(store_, state->term, std::move(command), std::move(answer));
}

void GcApi::Resume(const gc::v1::ResumeRequest& request, gc::v1::ResumeResponse* response,
                   rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (MustRead(store_->reader().Gc()).tidb_since_ms() == 0)
    return std::move(done)(absl::OkStatus());
  meta::v1::Command command;
  command.mutable_resume_gc();
  *command.mutable_audit() = AuditNote(request.header(), "resume", "garbage collection")
                                 .Add("collector", "TiDB", "PD")
                                 .Take();
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(done),
              [response](const meta::v1::Result&) { response->set_resumed(true); });
}

}  // namespace flotilla::pd
