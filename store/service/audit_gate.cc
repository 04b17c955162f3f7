#include "store/service/audit_gate.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/mutex.h"
#include "common/errors/region_error.h"
#include "store/tenant/audit_buffer.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kAuditBackoffMs = 200;
// Each region of a restore has the same entry.
constexpr env::Duration kRepeatsCountAfter = std::chrono::seconds(1);

}  // namespace

struct AuditGate::Queue : std::enable_shared_from_this<Queue> {
  struct Waiting {
    audit::v1::Entry entry;
    // Equal for entries that differ only in their time.
    std::string identity;
    rpc::Done done;
  };

  explicit Queue(const Parts& own) : parts(own) {}

  void MaybeSend() {
    audit::v1::AppendRequest request;
    {
      MutexLock lock(mutex);
      if (!sent.empty() || waiting.empty()) return;
      AuditBuffer merged;
      auto end = waiting.begin();
      for (; end != waiting.end() && merged.bytes() < AuditBuffer::kMaxReportBytes; ++end) {
        merged.Add(end->entry);
        sent.push_back(std::move(*end));
      }
      waiting.erase(waiting.begin(), end);
      merged.Peek(*request.mutable_entries(), SIZE_MAX);
    }
    parts.pd->CallMethod<audit::v1::AppendRequest, audit::v1::AppendResponse>(
        "flotilla.audit.v1.AuditLog/Append", std::move(request),
        [self = shared_from_this()](const auto& answer) { self->OnAnswer(answer.status()); });
  }

  void OnAnswer(const absl::Status& status) {
    std::vector<Waiting> answered;
    {
      MutexLock lock(mutex);
      if (is_stopped) return;
      answered.swap(sent);
      if (status.ok()) recorded = {answered.back().identity, parts.clock->Now()};
    }
    MaybeSend();
    for (Waiting& one : answered) {
      std::move(one.done)(status.ok() ? status : Refusal(status.message()));
    }
  }

  static absl::Status Refusal(absl::string_view cause) {
    return errors::ServerIsBusy(
        absl::StrCat("PD's audit log must record this request before it runs: ", cause),
        kAuditBackoffMs);
  }

  const Parts parts;
  Mutex mutex;
  bool is_stopped ABSL_GUARDED_BY(mutex) = false;
  std::vector<Waiting> waiting ABSL_GUARDED_BY(mutex);
  std::vector<Waiting> sent ABSL_GUARDED_BY(mutex);
  std::pair<std::string, env::Instant> recorded ABSL_GUARDED_BY(mutex);
};

AuditGate::AuditGate(const Parts& parts) : parts_(parts), queue_(std::make_shared<Queue>(parts)) {}

void AuditGate::Record(const kvrpcpb::Context* region, audit::v1::Entry entry, rpc::Done done) {
  if (region != nullptr) {
    const absl::StatusOr<RegionViewPtr> admitted = parts_.reader->Admit(*region, Access::kAny);
    if (!admitted.ok()) return std::move(done)(admitted.status());
    if (const RegionView& view = **admitted; !view.IsLedHere()) {
      const metapb::Peer* const leader = view.region.FindPeer(PeerId(view.peer->leader.load()));
      return std::move(done)(errors::NotLeader(view.region.id(), leader));
    }
  }
  audit::v1::Entry timeless = entry;
  timeless.clear_at_ms();
  std::string identity = timeless.SerializeAsString();
  std::optional<absl::Status> outcome;
  {
    MutexLock lock(queue_->mutex);
    const auto& [last, at] = queue_->recorded;
    if (queue_->is_stopped) {
      outcome = Queue::Refusal("the store is stopping");
    } else if (identity == last && parts_.clock->Now() < at + kRepeatsCountAfter) {
      outcome = absl::OkStatus();
    } else {
      queue_->waiting.push_back(
          {std::move(entry), std::move(identity), std::exchange(done, nullptr)});
    }
  }
  outcome.has_value() ? std::move(done)(*outcome) : queue_->MaybeSend();
}

void AuditGate::Stop() {
  std::vector<Queue::Waiting> stopped;
  {
    MutexLock lock(queue_->mutex);
    queue_->is_stopped = true;
    stopped.swap(queue_->sent);
    for (Queue::Waiting& one : std::exchange(queue_->waiting, {}))
      stopped.push_back(std::move(one));
  }
  for (Queue::Waiting& one : stopped) std::move(one.done)(Queue::Refusal("the store is stopping"));
}

}  // namespace flotilla::store
