#include "pd/api/operator_api.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/schedule/steered_operator.h"

namespace flotilla::pd {
namespace {

void Fill(const OperatorRecord& record, steering::v1::Operator* op) {
  op->set_id(record.id);
  op->set_desc(record.desc);
  op->set_kind(std::string(KindName(record.kind)));
  op->set_priority(std::string(PriorityName(record.priority)));
  op->set_region_id(record.region_id.value());
  op->set_status(record.status);
  for (const std::string& step : record.steps) op->add_steps(step);
  op->mutable_step_details()->Assign(record.step_details.begin(), record.step_details.end());
  op->set_steps_done(static_cast<uint32_t>(record.steps_done));
  op->set_reason(record.purpose);
  op->set_end_reason(record.reason);
  op->set_began_at_ms(record.began_at_ms);
  op->set_ended_at_ms(record.ended_at_ms);
  if (record.result != nullptr) *op->mutable_result() = *record.result;
}

absl::StatusOr<Operator> PlanRequested(const LeaderState& state,
                                       const steering::v1::StartOperatorRequest& request) {
  absl::StatusOr<Operator> op =
      absl::NotFoundError(absl::StrCat("region ", request.region_id(), " does not exist"));
  state.coordinator->Look([&](const ScheduleView& view) {
    const RegionPtr region = view.cluster.regions.Find(RegionId(request.region_id()));
    if (region != nullptr) op = PlanSteered(view, *region, request);
  });
  return op;
}

// Starts the operator and returns the outcome.
absl::Status Start(LeaderState& state, Operator op, steering::v1::Operator* answer) {
  const RegionId id = op.region_id;
  OperatorRecord record;
  RETURN_IF_ERROR(state.operators.Add(std::move(op), &record));
  Fill(record, answer);
  if (const RegionPtr region = state.cluster.GetRegion(id)) state.coordinator->Push(*region);
  return absl::OkStatus();
}

}  // namespace

void OperatorApi::Audit(const LeaderState& state, const steering::v1::StartOperatorRequest& request,
                        const steering::v1::Operator& op) const {
  // All was so already.
  if (op.steps().empty()) return;
  AuditNote note(request.header(), "begin to change", absl::StrCat("region ", op.region_id()));
  const RegionPtr region = state.cluster.GetRegion(RegionId(op.region_id()));
  std::string stores;
  if (region != nullptr) {
    for (const metapb::Peer& peer : region->meta.peers()) {
      absl::StrAppend(&stores, stores.empty() ? "" : " ", peer.store_id(),
                      peer.id() == region->leader.id() ? "*" : "");
    }
  }
  note.Add("replicas", absl::StrCat("on stores ", stores), absl::StrJoin(op.steps(), ", "));
  RecordAudit(store_, state, note.Take());
}

void OperatorApi::StartOperator(const steering::v1::StartOperatorRequest& request,
                                steering::v1::StartOperatorResponse* response, rpc::Done done) {
  auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<Operator> op = PlanRequested(*state, request);
  if (!op.ok()) return FinishWithError(op.status(), response->mutable_header(), std::move(done));
  const uint32_t ids = WantedIds(*op);
  auto start = [this, state, &request, op = *std::move(op), response,
                done = std::move(done)](absl::StatusOr<uint64_t> first) mutable {
    absl::Status status = first.status();
    if (status.ok()) {
      uint64_t next = *first;
      GiveIds(op, [&next] { return PeerId(next++); });
      status = Start(*state, std::move(op), response->mutable_operator_());
      if (status.ok()) Audit(*state, request, response->operator_());
    }
    FinishWithError(status, response->mutable_header(), std::move(done));
  };
  // The ids are allocated after the plan, so they are above every id that the region has.
  ids == 0 ? start(0) : state->ids->Allocate(ids, std::move(start));
}

void OperatorApi::GetOperatorPreview(const steering::v1::StartOperatorRequest& request,
                                     steering::v1::StartOperatorResponse* response,
                                     rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<Operator> op = PlanRequested(*state, request);
  const absl::StatusOr<OperatorRecord> record =
      op.ok() ? state->operators.Preview(*std::move(op)) : op.status();
  if (record.ok()) Fill(*record, response->mutable_operator_());
  FinishWithError(record.status(), response->mutable_header(), std::move(done));
}

void OperatorApi::GetOperators(const steering::v1::GetOperatorsRequest& request,
                               steering::v1::GetOperatorsResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const auto is_wanted = [&request](const OperatorRecord& record) {
    return (request.region_id() == 0 || record.region_id.value() == request.region_id()) &&
           (request.operator_id() == 0 || record.id == request.operator_id());
  };
  for (const OperatorRecord& record : state->operators.Running()) {
    if (is_wanted(record)) Fill(record, response->add_running());
  }
  const uint32_t limit = std::min(request.history(), kMaxOperatorsPerPage);
  for (const OperatorRecord& record : state->operators.Ended(is_wanted, limit)) {
    Fill(record, response->add_ended());
  }
  if (request.with_plan()) *response->mutable_plan() = state->coordinator->Plan();
  response->set_leadership_term(state->term.value());
  state->cluster.WithView(
      [response](const ClusterView& view) { response->set_now_ms(view.wall_ms); });
  std::move(done)(absl::OkStatus());
}

void OperatorApi::CancelOperator(const steering::v1::CancelOperatorRequest& request,
                                 steering::v1::CancelOperatorResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const RegionId region(request.region_id());
  if (!state->operators.Cancel(region, "cancelled by hand")) {
    return FinishWithError(
        absl::NotFoundError(absl::StrCat("region ", region.value(), " has no operator under way")),
        response->mutable_header(), std::move(done));
  }
  const std::optional<OperatorRecord> record = state->operators.Status(region);
  if (record.has_value()) Fill(*record, response->mutable_operator_());
  RecordAudit(
      store_, *state,
      AuditNote(request.header(), "cancel operator of", absl::StrCat("region ", region.value()))
          .Add(response->operator_().desc(), "running", "cancelled")
          .Take());
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
