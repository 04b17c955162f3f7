#include "store/service/entrance.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "common/backup/fence.h"
#include "common/base/request_sources.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "common/rpc/caller_check.h"
#include "store/request/local_reader.h"
#include "store/service/audit_gate.h"
#include "store/service/batch_stream.h"
#include "store/service/unsupported.h"
#include "store/service/user_guard.h"

namespace flotilla::store {
namespace {

bool IsLimited(const Call& call) { return call.caller != nullptr && call.caller->is_limited(); }

const kvrpcpb::Context& ContextOf(const Call& call) {
  const kvrpcpb::Context* const context =
      call.request == nullptr ? nullptr : call.method->ContextOf(*call.request);
  return context == nullptr ? kvrpcpb::Context::default_instance() : *context;
}

// Adds what follows from the class of work. Returns false if the request belongs to no keyspace.
bool CompleteDemand(const Call& call, bool has_key, Demand& demand) {
  const WorkClass work = call.method->facts().work;
  // An erasure latches its whole region.
  demand.may_queue = work != WorkClass::kUrgent && work != WorkClass::kErasure;
  switch (work) {
    case WorkClass::kRead:
    case WorkClass::kScan:
      demand.needs_rate = true;
      demand.reads_range = work == WorkClass::kScan;
      return call.method->facts().has_keys;
    case WorkClass::kWrite:
    case WorkClass::kLock: {
      const std::string_view source = ContextOf(call).request_source();
      // A region refuses a mirror's writes unless it is that mirror's standby.
      demand.is_mirrored = source.starts_with(backup::kMirrorSource);
      demand.needs_rate = demand.spends_quota() || demand.uses_reserve || work == WorkClass::kLock;
      demand.is_background = source == kLoadSource;
      demand.is_bulk = demand.is_background && work == WorkClass::kWrite;
      demand.writes = true;
      return true;
    }
    case WorkClass::kErasure:
      demand.writes = demand.destroys = true;
      return true;
    case WorkClass::kUrgent:
      demand.writes = demand.ends_transaction = true;
      return has_key;
    case WorkClass::kQuery:
    case WorkClass::kCopy:
      // The backups, logs and mirrors of a cluster must not depend on the quota of one team.
      demand.needs_rate = work == WorkClass::kQuery || IsLimited(call);
      demand.reads_range = demand.is_background = true;
      return true;
    case WorkClass::kControl:
    case WorkClass::kWait:
      break;
  }
  demand.writes = demand.destroys;
  demand.is_background = true;
  return demand.destroys;
}

bool MayHaveApplied(const Call& call) {
  if (call.method->facts().is_for_store) return true;
  const errorpb::Error* const error = call.method->RegionErrorIn(*call.response);
  if (error == nullptr) return !call.method->HasKeyErrorIn(*call.response);
  return error->has_undetermined_result() ||
         errors::Mentions(error->message(), errors::kDeadlineWords);
}

struct SingleCall final : Call {
  void Finish(std::unique_ptr<Call> /*self*/, absl::Status status) override {
    if (status.ok()) entrance->OnAnswered(*this);
    entrance->End(*this, status, charge.demand.writes ? 0 : response->ByteSizeLong(),
                  entrance->parts().clock->Now());
    std::move(transport.done)(std::move(status));
  }
  std::string address() const override {
    return transport.origin == nullptr ? "" : transport.origin->address();
  }

  Entrance* entrance = nullptr;
  rpc::Admitted transport;
};

class UnaryAdapter final : public rpc::UnaryHandler {
 public:
  UnaryAdapter(Entrance* entrance, const Method* method) : entrance_(entrance), method_(method) {}

  std::unique_ptr<Message> NewRequest() const override {
    return std::unique_ptr<Message>(method_->facts().request->New());
  }
  std::unique_ptr<Message> NewResponse() const override {
    return std::unique_ptr<Message>(method_->facts().response->New());
  }
  absl::Status Admit(size_t bytes, env::Duration allowed, rpc::Room& room) const override {
    if (!method_->facts().is_limited) return absl::OkStatus();
    const Entrance::Parts& parts = entrance_->parts();
    const absl::Status status = entrance_->Admit(*method_, bytes, allowed, parts.clock->Now());
    return status.ok()
               ? room.Take(parts.in_flight, bytes, method_->facts().work == WorkClass::kUrgent)
               : status;
  }
  void Refuse(const absl::Status& error, Message* response) const override {
    method_->Refuse(error, response, [](const absl::Status&) {});
  }
  const errorpb::Error* RegionErrorIn(const Message& response) const override {
    return method_->RegionErrorIn(response);
  }
  void Handle(Message& request, Message* response, env::Duration allowed,
              rpc::Admitted transport) override {
    auto call = std::make_unique<SingleCall>();
    call->method = method_;
    call->request = &request;
    call->response = response;
    call->caller = std::move(transport.caller);
    call->charge.bytes = request.ByteSizeLong();
    call->charge.came = call->ticket.last = entrance_->parts().clock->Now();
    call->entrance = entrance_;
    call->transport = std::move(transport);
    kvrpcpb::Context* const context = method_->ContextOf(request);
    if (context != nullptr && allowed != rpc::kNoDeadline) rpc::LimitExecution(*context, allowed);
    std::shared_ptr<Account> account;
    const absl::Status refusal = entrance_->Examine(*call, account);
    entrance_->Start(Responder(std::move(call)), refusal);
  }

 private:
  Entrance* const entrance_;
  const Method* const method_;
};

}  // namespace

Entrance::Entrance(Parts parts)
    : parts_(std::move(parts)),
      methods_(parts_.metrics),
      slow_(parts_.slow_after),
      figures_(parts_.metrics, [this](metrics::Samples& samples) { AddMetrics(samples); }) {}

void Entrance::Bind(rpc::MethodBinder& server) {
  for (const auto& method : methods_.all()) {
    server.AddUnary(method->facts().rpc, std::make_unique<UnaryAdapter>(this, method.get()));
  }
  BindUnsupported(server);
  server.AddStream({"tikvpb.Tikv/BatchCommands", kApplications, /*is_thread_safe=*/true},
                   BatchStream::AcceptorFor(this));
}

absl::Status Entrance::Admit(const Method& method, size_t bytes, env::Duration allowed,
                             env::Instant now) const {
  if (!method.is_queued_write()) return absl::OkStatus();
  // Its entry would be about as large; a smaller one is measured once it is made.
  if (bytes > 2 * parts_.max_entry_bytes) [[unlikely]]
    return errors::RaftEntryTooLarge(RegionId(0), bytes, parts_.max_entry_bytes);
  return parts_.writes->Check(bytes, allowed, now);
}

absl::Status Entrance::Examine(Call& call, std::shared_ptr<Account>& recent) const {
  const Method& method = *call.method;
  const auth::Caller* const caller = call.caller.get();
  RequestKeys keys(caller != nullptr && caller->rights.has_value() ? caller : nullptr,
                   parts_.codec);
  Demand& demand = call.charge.demand = method.Examine(*call.request, keys, *parts_.codec);
  if (!keys.status().ok()) [[unlikely]]
    return keys.status();
  const bool is_counted = CompleteDemand(call, !keys.first().empty(), demand);
  // The context's keyspace does not count, because a client can leave it out.
  const uint32_t keyspace = parts_.codec->KeyspaceOfKey(keys.first()).value_or(kPlainKeys);
  call.ticket.flow = {parts_.sharing->is_enabled() ? keyspace : 0, demand.is_background};
  if (!is_counted) return absl::OkStatus();
  if (recent == nullptr || recent->tenant->id != keyspace) [[unlikely]] {
    recent = parts_.tenants->accounts().Find(keyspace, caller == nullptr ? "" : caller->name);
  }
  call.charge.account = recent;
  // A backup of all keyspaces does not make a store shared.
  if (method.IsOneOf({WorkClass::kRead, WorkClass::kScan, WorkClass::kWrite, WorkClass::kLock})) {
    parts_.sharing->OnRequest(keyspace, call.charge.came);
  }
  return absl::OkStatus();
}

void Entrance::Start(Responder done, const absl::Status& refusal) const {
  Call& call = done.call();
  if (!refusal.ok()) [[unlikely]]
    return call.method->Refuse(refusal, call.response, std::move(done));
  if (IsLimited(call) && parts_.users->TakeOver(done)) return;
  if (call.charge.account == nullptr || parts_.tenants->TryEnter(call.charge)) [[likely]]
    return Run(std::move(done));
  auto proceed = [this, &call, done = std::move(done)](const absl::Status& turn) mutable {
    EndStage(&call.ticket, Ticket::kRate, parts_.clock->Now());
    turn.ok() ? Run(std::move(done)) : Start(std::move(done), turn);
  };
  parts_.tenants->Wait(call.charge, LocalReader::TimeOf(ContextOf(call)), std::move(proceed));
}

void Entrance::Run(Responder done) const {
  Call& call = done.call();
  if (!call.charge.demand.destroys || parts_.audit == nullptr || !parts_.audit->is_available())
      [[likely]] {
    return call.method->Handle(std::move(done));
  }
  call.charge.is_audited = false;
  AuditedRequest entries(parts_.tenants, parts_.codec, *call.charge.account, call.address());
  call.method->Audit(*call.request, entries);
  audit::v1::Entry event = entries.TakeEvent();
  if (event.changes().empty()) return call.method->Handle(std::move(done));
  const kvrpcpb::Context* const region =
      call.method->facts().is_for_store ? nullptr : &ContextOf(call);
  auto proceed = [this, &call, done = std::move(done)](absl::Status status) mutable {
    // The client has given up, and must not find its keys deleted later.
    if (status.ok() &&
        parts_.clock->Now() > call.charge.came + LocalReader::TimeOf(ContextOf(call))) {
      status = errors::ServerIsBusy("PD's audit log has recorded this request too late", 0);
    }
    status.ok() ? call.method->Handle(std::move(done)) : Start(std::move(done), status);
  };
  parts_.audit->Record(region, std::move(event), std::move(proceed));
}

void Entrance::OnAnswered(const Call& call) const {
  if (IsLimited(call)) parts_.users->Screen(call);
  if (!call.charge.is_audited || !MayHaveApplied(call)) [[likely]]
    return;
  AuditedRequest entries(parts_.tenants, parts_.codec, *call.charge.account, call.address());
  call.method->Audit(*call.request, entries);
}

rpc::MethodMetrics::Outcome Entrance::End(Call& call, const absl::Status& status,
                                          size_t answer_bytes, env::Instant now) {
  using Outcome = rpc::MethodMetrics::Outcome;
  const Method& method = *call.method;
  Outcome outcome = Outcome::kError;
  if (status.ok() && method.RegionErrorIn(*call.response) == nullptr) {
    outcome = method.HasKeyErrorIn(*call.response) ? Outcome::kKeyError : Outcome::kSuccess;
  }
  if (call.charge.account != nullptr) {
    const auto& stages = call.ticket.stages;
    // Tenants has counted a wait for the rate.
    if (stages[Ticket::kWriteQueue].count() > 0 && stages[Ticket::kRate].count() == 0)
      ++call.charge.account->delayed;
    Tenants::End(call.charge, outcome != Outcome::kSuccess, answer_bytes, now);
  }
  const env::Duration took = now - call.charge.came;
  if (slow_.IsSlow(took) && method.facts().work != WorkClass::kWait) [[unlikely]] {
    slow_.Write(now, took, [&] { return DescribeSlow(call, now); });
  }
  return outcome;
}

std::string Entrance::DescribeSlow(Call& call, env::Instant now) const {
  std::string text = fmt::format("{} of {} took {:.3f} s", call.method->facts().rpc.name,
                                 call.address(), env::Seconds(now - call.charge.came));
  if (call.charge.account != nullptr)
    text += ", in " + parts_.tenants->accounts().TextOf(call.charge.account->tenant->id);
  if (call.caller != nullptr) text += ", for " + rpc::CallerIdOf(call.caller->name, "");
  if (const uint64_t region = ContextOf(call).region_id())
    text += fmt::format(", region {}", region);
  EndStage(&call.ticket, Ticket::kAnswer, now);
  char separator = ':';
  for (size_t stage = 0; stage < call.ticket.stages.size(); ++stage) {
    if (call.ticket.stages[stage].count() == 0) continue;
    text += fmt::format("{} {:.3f} s {}", std::exchange(separator, ','),
                        env::Seconds(call.ticket.stages[stage]), Ticket::kStageTexts[stage]);
  }
  return text;
}

void Entrance::AddMetrics(metrics::Samples& samples) const {
  for (const auto& [reason, count] : {std::pair{"rate", parts_.tenants->CountWaiting()},
                                      {"share", parts_.writes->waiting_writes()}}) {
    samples.AddGauge("flotilla_store_tenant_waiting",
                     "Requests that wait for their keyspace's rate, or for its share of the writes",
                     static_cast<double>(count), {{"reason", reason}});
  }
  const uint64_t writes = parts_.writes->limiter().limit() / WriteLimiter::kOverheadBytes;
  samples.AddGauge("flotilla_store_tenant_window",
                   "Small writes that may be in progress; 0: only one keyspace uses the store",
                   parts_.sharing->IsShared(parts_.clock->Now()) ? static_cast<double>(writes) : 0);
  samples.AddGauge("flotilla_store_audit_bytes", "Entries of the audit log that wait for PD",
                   static_cast<double>(parts_.tenants->audit().bytes()));
}

}  // namespace flotilla::store
