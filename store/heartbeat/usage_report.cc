#include "store/heartbeat/usage_report.h"

#include <functional>
#include <set>
#include <utility>
#include <vector>

namespace flotilla::store {
namespace {

using usage::v1::ReportRequest;
using usage::v1::ReportResponse;

constexpr char kReportMethod[] = "flotilla.usage.v1.Usage/Report";

}  // namespace

UsageReport::UsageReport(const Parts& parts, KeyspaceSizes sizes)
    : PdPoller("usage", &parts.tenants->clock(), kInterval, /*first_delay=*/kInterval),
      parts_(parts),
      sizes_(std::move(sizes)),
      sent_at_(parts.tenants->clock().Now()) {}

void UsageReport::FetchQuotas(pdclient::PdClient& pd, pdclient::StatusCallback done) {
  ReportRequest request;
  request.set_store_id(parts_.store_id.value());
  pd.CallMethod<ReportRequest, ReportResponse>(
      kReportMethod, std::move(request),
      [this, done = std::move(done)](const absl::StatusOr<ReportResponse>& answer) mutable {
        if (answer.ok()) Follow(*answer);
        std::move(done)(answer.status());
      });
}

void UsageReport::OnReported(int sent_entries, const absl::StatusOr<ReportResponse>& answer) {
  AuditBuffer& audit = parts_.tenants->audit();
  if (!answer.ok()) return parts_.tenants->SetLimits(without_pd_);
  audit.Confirm(sent_entries);
  Follow(*answer);
  if (audit.bytes() > AuditBuffer::kMaxReportBytes) PollWithin(env::Duration::zero());
}

void UsageReport::Poll() {
  Tenants& tenants = *parts_.tenants;
  ReportRequest request;
  request.set_store_id(parts_.store_id.value());
  request.set_quotas_hash(known_.quotas_hash());
  request.set_seconds(env::Seconds(polled_at() - std::exchange(sent_at_, polled_at())));
  const env::Duration cpu = parts_.process_cpu == nullptr ? cpu_ : parts_.process_cpu();
  std::set<uint32_t> keyspaces;
  for (usage::v1::Use& use : tenants.accounts().Take(cpu - std::exchange(cpu_, cpu))) {
    keyspaces.insert(use.keyspace_id());
    *request.add_uses() = std::move(use);
  }
  for (usage::v1::Size& size : sizes_.Survey()) {
    keyspaces.insert(size.keyspace_id());
    if (size.bytes() + size.unmeasured_bytes() > 0) *request.add_sizes() = std::move(size);
  }
  for (const uint32_t id : keyspaces) {
    if (!tenants.accounts().HasName(id)) request.add_unnamed(id);
  }
  for (usage::v1::Demand& demand : tenants.TakeDemands(request.seconds())) {
    *request.add_demands() = std::move(demand);
  }
  // While the buffer is full, the directory goes on counting.
  if (parts_.users != nullptr && !tenants.audit().is_full()) {
    for (audit::v1::Entry& entry : parts_.users->TakeRefusals()) {
      entry.set_at_ms(tenants.clock().WallMillis());
      entry.set_subject(entry.subject() + " at store " + std::to_string(parts_.store_id.value()));
      tenants.audit().Add(std::move(entry));
    }
  }
  tenants.audit().Peek(*request.mutable_entries());
  const auto done =
      OnAnswer(std::bind_front(&UsageReport::OnReported, this, request.entries_size()));
  parts_.pd->CallMethod<ReportRequest, ReportResponse>(kReportMethod, std::move(request), done);
}

void UsageReport::Follow(const ReportResponse& answer) {
  Accounts& accounts = parts_.tenants->accounts();
  for (const auto& [id, name] : answer.names()) accounts.SetName(id, name);
  if (answer.quotas_hash() != known_.quotas_hash()) known_ = answer;
  const int updated = std::min({known_.allowances_size(), answer.requests_per_second_size(),
                                answer.bytes_size(), answer.unmeasured_bytes_size()});
  for (int i = 0; i < updated; ++i) {
    usage::v1::Allowance& allowance = *known_.mutable_allowances(i);
    allowance.set_requests_per_second(answer.requests_per_second(i));
    allowance.mutable_size()->set_bytes(answer.bytes(i));
    allowance.mutable_size()->set_unmeasured_bytes(answer.unmeasured_bytes(i));
  }
  sizes_.Follow(known_, parts_.tenants->clock().Now());
  std::vector<TenantLimits> all;
  without_pd_.clear();
  for (const usage::v1::Allowance& allowance : known_.allowances()) {
    const usage::v1::Quota& quota = allowance.quota();
    accounts.SetName(quota.keyspace_id(), quota.keyspace());
    TenantLimits& limits = all.emplace_back(TenantLimits{quota.keyspace_id()});
    if (quota.requests_per_second() > 0)
      limits.requests_per_second = allowance.requests_per_second();
    if (sizes_.IsSpent(quota.keyspace_id())) limits.spent_bytes = quota.size_bytes();
    limits.is_audited = quota.audits_writes();
    std::optional<double>& rate = without_pd_.emplace_back(limits).requests_per_second;
    if (rate.has_value() && answer.stores() != 0) {
      rate = std::max(*rate, static_cast<double>(quota.requests_per_second()) / answer.stores());
    }
  }
  parts_.tenants->SetLimits(all);
}

}  // namespace flotilla::store
