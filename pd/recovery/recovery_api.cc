#include "pd/recovery/recovery_api.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/auth/caller.h"
#include "common/base/status_macros.h"
#include "pd/member/raft_meta_store.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {

namespace {

// Between the clocks of two members.
constexpr int64_t kMaxSkewMs = int64_t{24} * 3600 * 1000;

}  // namespace

using pdrecovery::v1::PlanRequest;
using pdrecovery::v1::RefreshCopyRequest;
using pdrecovery::v1::RefreshCopyResponse;

void RecoveryApi::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.pdrecovery.v1.PdRecovery/RefreshCopy", auth::kStores},
              &RecoveryApi::RefreshCopy, this);
  binder.Bind({"flotilla.pdrecovery.v1.PdRecovery/Plan", auth::kAdmins}, &RecoveryApi::Plan, this);
  binder.Bind({"flotilla.pdrecovery.v1.PdRecovery/Apply", auth::kAdmins}, &RecoveryApi::Apply,
              this);
}

void RecoveryApi::RefreshCopy(const RefreshCopyRequest& request, RefreshCopyResponse* response,
                              rpc::Done done) {
  const auto cluster = parts_.store->reader().Cluster();
  if (!cluster.ok()) return std::move(done)(cluster.status());
  const bool is_ours = request.copy().cluster_id() == cluster->cluster_id();
  if (!is_ours && cluster->bootstrapped()) {
    return std::move(done)(absl::FailedPreconditionError(
        absl::StrCat("mismatch cluster id, need ", cluster->cluster_id(), " but got ",
                     request.copy().cluster_id())));
  }
  const int64_t recovered_at_ms = request.copy().position().recovered_at_ms();
  // A store cannot stop PD by reporting a recovery in the future.
  const bool is_possible = recovered_at_ms < parts_.clock->WallMillis() + kMaxSkewMs;
  if (is_ours && cluster->bootstrapped() && is_possible &&
      recovered_at_ms > cluster->recovered_at_ms()) {
    parts_.on_superseded(recovered_at_ms);
    return std::move(done)(absl::FailedPreconditionError("PD was recovered without this member"));
  }
  const std::shared_ptr<LeaderState> state = parts_.leadership->Current();
  if (is_ours && cluster->bootstrapped() && state != nullptr) {
    auto copy = copies_.ChangesSince(request.copy().checksum(), parts_.store->reader(), *state);
    if (!copy.ok()) return std::move(done)(copy.status());
    if (!parts_.leadership->StillLeads(*state)) return std::move(done)(absl::OkStatus());
    response->set_is_leader(true);
    *response->mutable_copy() = *std::move(copy);
    return std::move(done)(absl::OkStatus());
  }
  if (!cluster->bootstrapped() || parts_.leadership->leader() == PeerId()) {
    response->set_wants_pairs(Remember(request));
  } else {
    // The outage is over, so forget what the stores reported during it.
    MutexLock lock(mutex_);
    reports_.clear();
    copy_.reset();
  }
  std::move(done)(absl::OkStatus());
}

bool RecoveryApi::Remember(RefreshCopyRequest report) {
  MutexLock lock(mutex_);
  const pdrecovery::v1::Copy& offered = report.copy();
  const auto is_held = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return offered.checksum() == 0 ||
           (copy_.has_value() && !IsLater(offered.position(), copy_->position()));
  };
  if (!is_held() && copy_.has_value() && copy_->checksum() == offered.checksum()) {
    *copy_->mutable_position() = offered.position();
  }
  if (!is_held() && offered.pairs_size() > 0 && ChecksumOf(offered) == offered.checksum()) {
    copy_ = offered;
  }
  const bool wants_pairs = !is_held();
  report.mutable_copy()->clear_pairs();
  const uint64_t store = report.store().id();
  if (reports_.contains(store) || reports_.size() < kMaxStores) {
    reports_[store] = {std::move(report), parts_.clock->Now()};
  }
  return wants_pairs;
}

absl::StatusOr<Recovery> RecoveryApi::MakePlan(const PlanRequest& request) {
  RecoveryView view;
  view.self = ToProto(parts_.members->self());
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, parts_.store->reader().Cluster());
  view.is_used = cluster.bootstrapped();
  if (view.is_used) {
    ASSIGN_OR_RETURN(view.disk, MakeCopy(parts_.store->reader()));
    // What is in the log counts, applied or not.
    const absl::StatusOr<raftlog::GroupState> log = parts_.log->Load(kMetaGroup);
    if (!absl::IsNotFound(log.status())) RETURN_IF_ERROR(log.status());
    if (log.ok() && log->last.index.value() > view.disk.position().index()) {
      view.disk.mutable_position()->set_term(log->last.term.value());
      view.disk.mutable_position()->set_index(log->last.index.value());
    }
  }
  const PeerId leader = parts_.leadership->leader();
  const std::optional<Member> known = parts_.members->Find(leader);
  const bool is_self = leader == parts_.members->self().id;
  if (leader != PeerId() && (!is_self || parts_.leadership->Current() != nullptr)) {
    view.leader = known.has_value() ? known->name : "unknown";
  }
  view.wall_ms = parts_.clock->WallMillis();
  view.request = request;
  MutexLock lock(mutex_);
  view.new_id = PeerId(std::max<uint64_t>(1, random_.Next()));
  for (const auto& [store, report] : reports_) {
    view.reports.push_back({report.request, parts_.clock->Now() - report.at});
  }
  view.copy = copy_;
  return PlanRecovery(view);
}

void RecoveryApi::Plan(const PlanRequest& request, pdrecovery::v1::PlanResponse* response,
                       rpc::Done done) {
  absl::StatusOr<Recovery> recovery = MakePlan(request);
  if (recovery.ok()) *response = std::move(recovery->plan);
  std::move(done)(recovery.status());
}

void RecoveryApi::Apply(const pdrecovery::v1::ApplyRequest& request, pdrecovery::v1::ApplyResponse*,
                        rpc::Admitted call) {
  rpc::Done done = std::move(call.done);
  const absl::StatusOr<Recovery> recovery = MakePlan(request.plan());
  if (!recovery.ok()) return std::move(done)(recovery.status());
  pdrecovery::v1::Order order = recovery->order;
  audit::v1::Entry& entry = *order.mutable_audit();
  if (call.caller != nullptr) entry.set_who(absl::CHexEscape(call.caller->name));
  if (call.origin != nullptr) entry.set_address(call.origin->address());
  if (request.rejoin()) {
    const auto cluster = parts_.store->reader().Cluster();
    if (!cluster.ok()) return std::move(done)(cluster.status());
    // An empty member joins as soon as the recovered PD has a leader. It may be a voter a moment
    // later, and PD could lose its majority again if that voter dropped its data.
    const bool is_joining = parts_.joins && cluster->cluster_id() == 0;
    const bool has_joined = request.has_earlier_recovery_ms() &&
                            cluster->recovered_at_ms() > request.earlier_recovery_ms();
    if (is_joining || has_joined) return std::move(done)(absl::OkStatus());
    // Only if nothing is lost with it, because another member continues.
    if (!recovery->plan.is_unused() && parts_.leadership->leader() != PeerId()) {
      return std::move(done)(absl::FailedPreconditionError("this member has a leader"));
    }
    order.Clear();
    order.set_rejoin(true);
    order.set_member_id(recovery->new_id.value());
  } else if (!recovery->plan.refusal().empty()) {
    return std::move(done)(absl::FailedPreconditionError(recovery->plan.refusal()));
  }
  std::move(done)(parts_.carry_out(order));
}

}  // namespace flotilla::pd
