#include "pd/service/member_report.h"

#include <utility>

#include "common/base/log.h"

namespace flotilla::pd {

MemberReport::MemberReport(const ServiceParts& parts)
    : parts_(parts),
      dropped_(parts.metrics->AddCounter(
          "flotilla_pd_audit_dropped_total",
          "Audit entries that this member has only logged, because too many waited for a leader")) {
}

void MemberReport::Add(audit::v1::Entry entry) {
  MutexLock lock(outbox_->mutex);
  if (outbox_->entries.size() < kMaxEntries) return outbox_->entries.Add(std::move(entry));
  dropped_.Increment();
  LOG_WARN("audit: entry not replicated: {}", AuditText(entry));
}

template <typename Response, typename Request>
void MemberReport::CallLeader(const char* method, Request request, rpc::Done done) const {
  const std::optional<Member> leader = parts_.members->Find(parts_.leadership->leader());
  if (!leader.has_value()) return std::move(done)(absl::UnavailableError("PD has no leader"));
  request.mutable_header()->set_cluster_id(MustRead(parts_.store->reader().Cluster()).cluster_id());
  rpc::CallUnary<Response>(
      parts_.network.loop, parts_.network.channels->Get(leader->address), method, request,
      {.timeout = std::chrono::seconds(3)},
      [done = std::move(done)](const absl::StatusOr<Response>& response) mutable {
        if (!response.ok() || !response->header().has_error())
          return std::move(done)(response.status());
        std::move(done)(absl::UnknownError(response->header().error().message()));
      });
}

bool MemberReport::RunOnce() {
  next_report_ = parts_.clock->Now() + kInterval;
  SendEntries();
  if (parts_.users != nullptr && parts_.leadership->Current() == nullptr &&
      parts_.users->TakeWantsKeys()) {
    auth::v1::GetRequest request;
    request.set_known_version(parts_.users->version());
    request.set_wants_keys(true);
    // If this fails, the client's next attempt asks again.
    CallLeader<auth::v1::GetResponse>("flotilla.auth.v1.Auth/Get", std::move(request),
                                      [](const absl::Status&) {});
  }
  return false;
}

void MemberReport::SendEntries() {
  audit::v1::AppendRequest request;
  {
    MutexLock lock(outbox_->mutex);
    if (outbox_->entries.empty() || std::exchange(outbox_->is_sending, true)) return;
    *request.mutable_entries() = outbox_->entries;
  }
  rpc::Done done = [outbox = outbox_, count = request.entries_size()](const absl::Status& status) {
    MutexLock lock(outbox->mutex);
    outbox->is_sending = false;
    if (status.ok()) outbox->entries.DeleteSubrange(0, count);
  };
  if (const auto state = parts_.leadership->Current()) {
    meta::v1::RecordActivity activity;
    activity.mutable_entries()->Swap(request.mutable_entries());
    return RecordActivity(parts_.store, *state, std::move(activity), std::move(done));
  }
  CallLeader<audit::v1::AppendResponse>("flotilla.audit.v1.AuditLog/Append", std::move(request),
                                        std::move(done));
}

}  // namespace flotilla::pd
