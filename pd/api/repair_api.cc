#include "pd/api/repair_api.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/log.h"
#include "common/base/proto_text.h"
#include "common/pdclient/quarantine.h"
#include "pd/api/audit.h"
#include "pd/schedule/replica_rebuild.h"
#include "pd/schedule/store_loss.h"

namespace flotilla::pd {
namespace {

using repair::v1::Comparison;

// What is to be kept of a comparison; nullopt: nothing changes.
std::optional<meta::v1::Finding> FindingOf(const Comparison& comparison, int64_t now_ms) {
  meta::v1::Finding finding;
  finding.set_region_id(comparison.region().id());
  if (comparison.agreement() == Comparison::EQUAL) return finding;
  if (comparison.agreement() != Comparison::DIFFERS) return std::nullopt;
  for (const Comparison::Replica& replica : comparison.replicas()) {
    if (replica.verdict() == Comparison::DISAGREES) *finding.add_differing() = replica.peer();
  }
  finding.set_has_majority(comparison.has_majority());
  finding.set_found_at_ms(now_ms);
  return finding;
}

// It has no differing replica once all of them were rebuilt.
repair::v1::RegionCheck CheckOf(const meta::v1::Finding& finding, const LeaderState& state) {
  repair::v1::RegionCheck check;
  const RegionPtr region = state.cluster.GetRegion(RegionId(finding.region_id()));
  for (const metapb::Peer& peer : finding.differing()) {
    if (region != nullptr && region->FindPeer(PeerId(peer.id())) != nullptr) {
      *check.add_differing() = peer;
    }
  }
  check.set_region_id(finding.region_id());
  check.set_has_majority(finding.has_majority());
  check.set_agreement(Comparison::DIFFERS);
  check.set_checked_at_ms(finding.found_at_ms());
  return check;
}

audit::v1::Entry DescribeLoss(const pdpb::RequestHeader& caller, const LeaderState& state,
                              StoreId id) {
  const std::optional<StoreInfo> store = state.cluster.GetStore(id);
  const std::string address = store.has_value() ? store->meta.address() : "";
  const bool is_lost = store.has_value() && store->meta.physically_destroyed();
  return AuditNote(caller, "declare lost", absl::StrCat("store ", id.value(), " at ", address))
      .Add("state", is_lost ? "lost" : "in the cluster", "lost")
      .Take();
}

}  // namespace

void RepairApi::DeclareLost(const repair::v1::DeclareLostRequest& request,
                            repair::v1::DeclareLostResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const StoreId id(request.store_id());
  absl::Status status;
  state->cluster.WithView([&](const ClusterView& view) { status = CheckMayDeclareLost(view, id); });
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  meta::v1::Command command;
  command.mutable_declare_lost()->set_store_id(id.value());
  *command.mutable_audit() = DescribeLoss(request.header(), *state, id);
  auto on_result = [this, state, id, response](const meta::v1::Result&) {
    state->ReloadStore(store_->reader(), id.value()).IgnoreError();
    response->set_replicas(state->cluster.PeerCount(id));
    LOG_WARN("store {}: declared lost, PD recreates its {} replicas on other stores", id,
             response->replicas());
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

void RepairApi::GiveUpStores(const recovery::v1::GiveUpStoresRequest& request,
                             recovery::v1::GiveUpStoresResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status;
  state->cluster.WithView([&](const ClusterView& view) {
    for (const uint64_t id : request.store_ids()) status.Update(CheckIsSilent(view, StoreId(id)));
  });
  if (!status.ok()) {
    FinishWithError(status, response->mutable_header(), std::move(done));
  } else if (request.check_only()) {
    std::move(done)(absl::OkStatus());
  } else {
    for (const uint64_t id : request.store_ids()) {
      RecordAudit(store_, *state, DescribeLoss(request.header(), *state, StoreId(id)));
    }
    RecordAudit(store_, *state,
                AuditNote(request.header(), "begin to recover", "regions without a majority")
                    .Add("lost stores", "", absl::StrJoin(request.store_ids(), ", "))
                    .Take());
    GiveUp(std::move(state), {request.store_ids().begin(), request.store_ids().end()},
           response->mutable_header(), std::move(done));
  }
}

void RepairApi::GiveUp(std::shared_ptr<LeaderState> state, std::vector<uint64_t> stores,
                       pdpb::ResponseHeader* header, rpc::Done done) {
  if (stores.empty()) return std::move(done)(absl::OkStatus());
  const uint64_t id = stores.back();
  stores.pop_back();
  meta::v1::Command command;
  command.mutable_declare_lost()->set_store_id(id);
  const Term term = state->term;
  store_->Propose(
      term, std::move(command),
      [this, id, state = std::move(state), stores = std::move(stores), header,
       done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
        if (!result.ok()) {
          return FinishWithError(result.status(), header, std::move(done));
        }
        LOG_WARN("store {}: declared lost, although regions lose their majority with it", id);
        state->ReloadStore(store_->reader(), id).IgnoreError();
        GiveUp(std::move(state), std::move(stores), header, std::move(done));
      });
}

absl::StatusOr<Operator> RepairApi::Plan(LeaderState& state, RegionId region_id,
                                         StoreId store) const {
  const RegionPtr region = state.cluster.GetRegion(region_id);
  if (region == nullptr) {
    return absl::NotFoundError(absl::StrCat("region ", region_id.value(), " does not exist"));
  }
  if (state.operators.HasOperator(region_id)) {
    return absl::AlreadyExistsError(
        absl::StrCat("region ", region_id.value(), " has an operator under way: try again later"));
  }
  RebuildRequest request{.store = store, .differing = {}};
  const auto finding = store_->reader().Finding(region_id.value());
  if (!finding.ok()) return finding.status();
  // Without a majority that agrees, only the administrator can decide which replica is right.
  if (finding->has_value() && (*finding)->has_majority()) {
    for (const metapb::Peer& peer : (*finding)->differing()) {
      request.differing.insert(PeerId(peer.id()));
    }
  }
  absl::StatusOr<Operator> op = absl::UnknownError("");
  state.coordinator->Look(
      [&](const ScheduleView& view) { op = PlanRebuild(view, *region, request); });
  return op;
}

void RepairApi::RebuildReplica(const repair::v1::RebuildReplicaRequest& request,
                               repair::v1::RebuildReplicaResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const StoreId store(request.store_id());
  absl::StatusOr<Operator> op = Plan(*state, RegionId(request.region_id()), store);
  if (!op.ok()) {
    return FinishWithError(op.status(), response->mutable_header(), std::move(done));
  }
  audit::v1::Entry entry =
      AuditNote(request.header(), "rebuild replica of",
                absl::StrCat("region ", request.region_id()))
          .Add(absl::StrCat("replica on store ", store.value()), "as it was", "rebuilt")
          .Take();
  // Allocated after the plan, so above every id that the region has.
  state->ids->Allocate(1, [this, state, store, entry, op = *std::move(op), response,
                           done = std::move(done)](absl::StatusOr<uint64_t> id) mutable {
    absl::Status status = id.status();
    const RegionPtr region = state->cluster.GetRegion(op.region_id);
    if (status.ok() && region == nullptr) status = absl::NotFoundError("the region is gone");
    if (status.ok()) {
      GiveIds(op, [&] { return PeerId(*id); });
      for (const OpStep& step : op.steps) response->add_steps(Describe(step));
      const metapb::Peer* old = region->PeerOn(store);
      if (old != nullptr) response->set_old_peer_id(old->id());
      status = state->operators.Add(std::move(op));
    }
    if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
    RecordAudit(store_, *state, entry);
    state->coordinator->Push(*region);
    std::move(done)(absl::OkStatus());
  });
}

void RepairApi::ReportCheck(const repair::v1::ReportCheckRequest& request,
                            repair::v1::ReportCheckResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const Comparison& comparison = request.comparison();
  const RegionId region(comparison.region().id());
  state->checks.Put(region, {clock_->WallMillis(), comparison.agreement()});
  const std::optional<meta::v1::Finding> finding = FindingOf(comparison, clock_->WallMillis());
  const auto known = store_->reader().Finding(region.value());
  const bool is_known = known.ok() && known->has_value();
  // All replicas were quarantined when this comparison began, and an operator has decided since.
  const bool is_overruled = is_known && (*known)->has_majority() && !comparison.has_majority() &&
                            !HasTrustedVoter(comparison.region()) &&
                            !CheckOf(**known, *state).differing().empty();
  if (!finding.has_value() || is_overruled || (finding->differing().empty() && !is_known)) {
    return std::move(done)(absl::OkStatus());
  }
  if (!finding->differing().empty())
    LOG_ERROR("PD leader: replicas differ: {}", OneLineText(*finding));
  meta::v1::Command command;
  *command.mutable_record_finding()->mutable_finding() = *finding;
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              [](const meta::v1::Result&) {});
}

void RepairApi::GetChecks(const repair::v1::GetChecksRequest& request,
                          repair::v1::GetChecksResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto findings = store_->reader().Findings();
  if (!findings.ok()) return std::move(done)(findings.status());
  absl::btree_map<RegionId, repair::v1::RegionCheck> checks;
  for (const auto& [region, entry] : state->checks.All()) {
    if (state->cluster.GetRegion(region) == nullptr) continue;
    checks[region].set_checked_at_ms(entry.checked_at_ms);
    checks[region].set_agreement(entry.agreement);
  }
  for (const meta::v1::Finding& finding : *findings) {
    repair::v1::RegionCheck found = CheckOf(finding, *state);
    if (found.differing().empty()) continue;
    repair::v1::RegionCheck& check = checks[RegionId(finding.region_id())];
    found.set_checked_at_ms(std::max(check.checked_at_ms(), found.checked_at_ms()));
    check = std::move(found);
  }
  for (auto& [region, check] : checks) {
    check.set_region_id(region.value());
    *response->add_checks() = std::move(check);
  }
  std::move(done)(absl::OkStatus());
}

void RepairApi::GetFindings(const quarantine::v1::GetFindingsRequest& request,
                            quarantine::v1::GetFindingsResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto findings = store_->reader().Findings();
  if (!findings.ok()) return std::move(done)(findings.status());
  for (const meta::v1::Finding& finding : *findings) {
    repair::v1::RegionCheck check = CheckOf(finding, *state);
    if (!check.differing().empty()) *response->add_findings() = std::move(check);
  }
  std::move(done)(absl::OkStatus());
}

void RepairApi::TrustReplica(const quarantine::v1::TrustReplicaRequest& request,
                             quarantine::v1::TrustReplicaResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const RegionPtr region = state->cluster.GetRegion(RegionId(request.region_id()));
  const metapb::Peer* const trusted =
      region == nullptr ? nullptr : region->PeerOn(StoreId(request.store_id()));
  const std::string subject = absl::StrCat("region ", request.region_id());
  absl::Status status;
  if (trusted == nullptr || trusted->role() != metapb::Voter) {
    status =
        absl::NotFoundError(absl::StrCat(subject, " has no voter on store ", request.store_id()));
  } else if (!HasQuarantined(region->meta)) {
    status = absl::FailedPreconditionError(absl::StrCat(
        "no replica of ", subject, " is quarantined; `flotilla region check` compares them"));
  } else if (IsQuarantined(*trusted) && HasTrustedVoter(region->meta)) {
    status = absl::FailedPreconditionError(absl::StrCat(
        "another replica of ", subject, " is known to be right, and this one is being rebuilt"));
  }
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
  // The decision is in effect already.
  if (HasTrustedVoter(region->meta)) return std::move(done)(absl::OkStatus());
  meta::v1::Command command;
  meta::v1::Finding& finding = *command.mutable_record_finding()->mutable_finding();
  finding.set_region_id(request.region_id());
  finding.set_has_majority(true);
  finding.set_found_at_ms(clock_->WallMillis());
  for (const metapb::Peer& peer : region->meta.peers()) {
    if (&peer != trusted) *finding.add_differing() = peer;
  }
  *command.mutable_audit() =
      AuditNote(request.header(), "trust replica of", subject)
          .Add(absl::StrCat("replica on store ", request.store_id()), "quarantined", "trusted")
          .Take();
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              [](const meta::v1::Result&) {});
}

}  // namespace flotilla::pd
