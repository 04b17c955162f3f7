#include "pd/api/usage_api.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "common/auth/caller.h"
#include "common/auth/visible.h"
#include "common/base/usage.h"
#include "common/config/value.h"
#include "pd/api/audit.h"

namespace flotilla::pd {
namespace {

using usage::v1::KeyspaceUsage;

constexpr char kPlainKeysName[] = "(no keyspace)";

std::string KeyspaceLabel(const MetaReader& reader, uint32_t id) {
  if (id == kPlainKeys) return kPlainKeysName;
  const auto keyspace = MustRead(reader.Keyspace(id));
  return keyspace.has_value() ? keyspace->name() : kOtherNames;
}

audit::v1::Entry DescribeQuotaChange(const pdpb::RequestHeader& caller,
                                     const usage::v1::Quota& before,
                                     const usage::v1::Quota& change) {
  usage::v1::Quota after = before;
  after.MergeFrom(change);
  const auto size = [](uint64_t bytes) {
    return bytes == 0 ? "" : config::FormatSize(static_cast<int64_t>(bytes));
  };
  const auto rate = [](uint64_t requests) {
    return requests == 0 ? "" : absl::StrCat(requests, "/s");
  };
  return AuditNote(caller, "change", "keyspace " + change.keyspace())
      .Add("size quota", size(before.size_bytes()), size(after.size_bytes()))
      .Add("request quota", rate(before.requests_per_second()), rate(after.requests_per_second()))
      .Add("audit of writes", before.audits_writes() ? "on" : "off",
           after.audits_writes() ? "on" : "off")
      .Take();
}

void AddTotals(metrics::Samples& samples, const char* by, const UsageTotals& totals) {
  for (const auto& [name, total] : totals.all()) {
    const metrics::Labels labels = {{"by", by}, {"name", name}};
    const usage::v1::Use& use = total.use;
    samples.AddCounter("flotilla_usage_requests_total",
                       "Requests to stores, by keyspace or by user",
                       static_cast<double>(use.requests()), labels);
    samples.AddCounter("flotilla_usage_errors_total", "Requests that were answered with an error",
                       static_cast<double>(use.errors()), labels);
    samples.AddCounter("flotilla_usage_delayed_total",
                       "Requests that waited for their keyspace's rate or share",
                       static_cast<double>(use.delayed()), labels);
    samples.AddCounter("flotilla_usage_read_bytes_total", "Bytes of the responses to reads",
                       static_cast<double>(use.read_bytes()), labels);
    samples.AddCounter("flotilla_usage_written_bytes_total", "Bytes of the requests that write",
                       static_cast<double>(use.written_bytes()), labels);
    samples.AddCounter("flotilla_usage_cpu_seconds_total",
                       "Estimated part of the CPU time of the stores that served the requests",
                       use.cpu_seconds(), labels);
    samples.AddCounter("flotilla_usage_latency_seconds_total",
                       "Sum of the times that stores took for the requests", use.seconds(), labels);
  }
}

}  // namespace

UsageApi::UsageApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock,
                   metrics::Registry* metrics)
    : guard_(guard),
      store_(store),
      clock_(clock),
      metrics_(metrics, [this](metrics::Samples& samples) { AddMetrics(samples); }) {}

std::vector<KeyspaceUsage> UsageApi::Describe() const {
  const MetaReader reader = store_->reader().Frozen();
  std::map<uint32_t, KeyspaceUsage> rows;
  for (const keyspacepb::KeyspaceMeta& keyspace : MustRead(reader.Keyspaces(0, 0))) {
    rows[keyspace.id()].set_name(keyspace.name());
  }
  for (const usage::v1::Quota& quota : MustRead(reader.Quotas())) {
    *rows[quota.keyspace_id()].mutable_quota() = quota;
  }
  rows[kPlainKeys].set_name(kPlainKeysName);
  rows[kOtherKeyspaces].set_name(kOtherNames);
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  const auto [uses, seconds] = book_.RecentUses(now);
  std::map<uint32_t, usage::v1::Use> sums;
  for (const auto& [account, use] : uses) {
    const uint32_t id = rows.contains(account.first) ? account.first : kOtherKeyspaces;
    AddUse(sums[id], use);
    KeyspaceUsage::User& user = *rows[id].add_users();
    user.set_name(account.second);
    *user.mutable_rates() = RatesOf(use, seconds);
  }
  std::vector<KeyspaceUsage> all;
  for (auto& [id, row] : rows) {
    *row.mutable_size() = book_.SizeOf(id, now);
    *row.mutable_rates() = RatesOf(sums[id], seconds);
    if (id >= kOtherKeyspaces && row.users().empty() && row.size().bytes() == 0) continue;
    all.push_back(std::move(row));
  }
  return all;
}

void UsageApi::GetUsage(const usage::v1::GetUsageRequest& request,
                        usage::v1::GetUsageResponse* response, rpc::Admitted call) {
  const auto state =
      guard_->EnterBootstrapped(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  for (KeyspaceUsage& row : Describe()) *response->add_keyspaces() = std::move(row);
  if (call.caller != nullptr) auth::KeepVisible(*response, *call.caller);
  for (const StoreInfo& store : state->cluster.Stores()) {
    if (store.IsTombstone() || store.meta.physically_destroyed()) continue;
    MutexLock lock(mutex_);
    if (!book_.HasReported(store.meta.id(), clock_->Now())) {
      response->add_silent_stores(store.meta.id());
    }
  }
  std::move(call.done)(absl::OkStatus());
}

void UsageApi::SetQuota(const usage::v1::SetQuotaRequest& request,
                        usage::v1::SetQuotaResponse* response, rpc::Done done) {
  auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  meta::v1::Command command;
  usage::v1::Quota& change = *command.mutable_set_quota() = request.change();
  change.DiscardUnknownFields();
  const auto keyspace = MustRead(store_->reader().KeyspaceByName(change.keyspace()));
  command.set_mirror_writer(request.mirror_writer());
  if (!keyspace.has_value()) {
    return FinishWithError(
        absl::NotFoundError(absl::StrCat("keyspace \"", change.keyspace(), "\" does not exist")),
        response->mutable_header(), std::move(done));
  }
  change.set_keyspace_id(keyspace->id());
  *response->mutable_before() = MustRead(store_->reader().Quota(keyspace->id()));
  *command.mutable_audit() = DescribeQuotaChange(request.header(), response->before(), change);
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(done), [](const meta::v1::Result&) {});
}

void UsageApi::Enter(const usage::v1::ReportRequest& request, usage::v1::ReportResponse* response) {
  const MetaReader reader = store_->reader();
  for (const uint32_t id : request.unnamed()) {
    if (const auto keyspace = MustRead(reader.Keyspace(id))) {
      (*response->mutable_names())[id] = keyspace->name();
    }
  }
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  book_.Add(request, now);
  response->set_stores(static_cast<uint32_t>(book_.stores()));
  for (const usage::v1::Use& use : request.uses()) {
    by_keyspace_.Add(KeyspaceLabel(reader, use.keyspace_id()), use, now);
    if (!use.user().empty()) by_user_.Add(use.user(), use, now);
  }
  const uint64_t last_change = MustRead(reader.LastChange());
  if (std::exchange(quotas_as_of_, last_change) != last_change) {
    quotas_ = MustRead(reader.Quotas());
    std::string all;
    for (const usage::v1::Quota& quota : quotas_) quota.AppendToString(&all);
    quotas_hash_ = std::hash<std::string>()(all) | 1;
  }
  response->set_quotas_hash(quotas_hash_);
  for (const usage::v1::Quota& quota : quotas_) {
    const usage::v1::Size size = book_.SizeOf(quota.keyspace_id(), now);
    const auto rate = static_cast<double>(quota.requests_per_second());
    const double share =
        rate == 0 ? 0 : book_.ShareOf(request.store_id(), quota.keyspace_id(), rate, now);
    if (request.quotas_hash() == quotas_hash_) {
      response->add_requests_per_second(share);
      response->add_bytes(size.bytes());
      response->add_unmeasured_bytes(size.unmeasured_bytes());
      continue;
    }
    usage::v1::Allowance& allowance = *response->add_allowances();
    *allowance.mutable_quota() = quota;
    *allowance.mutable_size() = size;
    allowance.set_requests_per_second(share);
  }
}

void UsageApi::Report(const usage::v1::ReportRequest& request, usage::v1::ReportResponse* response,
                      rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  Enter(request, response);
  meta::v1::RecordActivity activity;
  *activity.mutable_entries() = request.entries();
  RecordActivity(store_, *state, std::move(activity), std::move(done));
}

void UsageApi::AddMetrics(metrics::Samples& samples) const {
  if (guard_->leadership().Current() == nullptr) return;
  std::vector<KeyspaceUsage> rows = Describe();
  // The fullest quotas come first, and then the largest keyspaces.
  std::ranges::sort(rows, std::greater(), [](const KeyspaceUsage& row) {
    const auto bytes = static_cast<double>(row.size().bytes());
    const auto quota = static_cast<double>(row.quota().size_bytes());
    return std::pair(quota > 0 ? 1 + bytes / quota : 0, bytes);
  });
  rows.resize(std::min(rows.size(), UsageTotals::kMaxNames));
  for (const KeyspaceUsage& row : rows) {
    const metrics::Labels labels = {{"keyspace", row.name()}};
    samples.AddGauge("flotilla_keyspace_bytes", "Keys and values of one replica, with old versions",
                     static_cast<double>(row.size().bytes()), labels);
    samples.AddGauge("flotilla_keyspace_keys", "Keys of a keyspace; each version counts",
                     static_cast<double>(row.size().keys()), labels);
    samples.AddGauge("flotilla_keyspace_quota_bytes", "The size that its quota allows; 0: any",
                     static_cast<double>(row.quota().size_bytes()), labels);
    samples.AddGauge("flotilla_keyspace_latency_p99_seconds",
                     "The 99th percentile of its requests to stores in the last ten seconds",
                     row.rates().p99_seconds(), labels);
  }
  MutexLock lock(mutex_);
  AddTotals(samples, "keyspace", by_keyspace_);
  AddTotals(samples, "user", by_user_);
}

}  // namespace flotilla::pd
