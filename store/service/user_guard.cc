#include "store/service/user_guard.h"

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "common/rpc/store_commands.h"
#include "store/service/user_keys.h"

namespace flotilla::store {
namespace {

class GuardedMethod final : public rpc::UnaryHandler {
 public:
  GuardedMethod(std::unique_ptr<rpc::UnaryHandler> handler, const UserGuard* guard,
                Tenants* tenants)
      : handler_(std::move(handler)),
        guard_(guard),
        tenants_(tenants),
        kind_(guard->KindOfCall(
            {nullptr, handler_->NewRequest().get(), handler_->NewResponse().get()})) {}

  void Handle(Message& request, Message* response, env::Duration allowed,
              rpc::Admitted call) override {
    if (call.caller != nullptr && call.caller->rights.has_value()) {
      const UserCall user{call.caller.get(), &request, response};
      call.done = [this, user, held = call.caller,
                   done = std::move(call.done)](absl::Status status) mutable {
        guard_->Screen(user);
        std::move(done)(std::move(status));
      };
      if (!guard_->Admit(user, call.done)) return;
    }
    const Demand demand =
        kind_ == nullptr ? Demand{.is_counted = false} : kind_->demand(request, guard_->codec());
    if (!demand.is_counted) return handler_->Handle(request, response, allowed, std::move(call));
    Ticket& ticket = AddTicket(demand, request, response, call);
    if (tenants_->TryEnter(ticket)) [[likely]]
      return handler_->Handle(request, response, allowed, std::move(call));
    // Other writes must not wait for their turn behind it.
    call.permit.reset();
    tenants_->Wait(ticket, std::min(allowed, kind_->allowed(request)),
                   [this, &request, response, allowed,
                    call = std::move(call)](const absl::Status& turn) mutable {
                     if (!turn.ok()) return kind_->refuse(turn, response, std::move(call.done));
                     handler_->Handle(request, response, allowed, std::move(call));
                   });
  }

  std::unique_ptr<Message> NewRequest() const override { return handler_->NewRequest(); }
  std::unique_ptr<Message> NewResponse() const override { return handler_->NewResponse(); }
  bool HasRegionErrors() const override { return handler_->HasRegionErrors(); }
  absl::StatusOr<std::unique_ptr<rpc::Permit>> Admit(size_t bytes,
                                                     env::Duration allowed) const override {
    return handler_->Admit(bytes, allowed);
  }
  void Refuse(const absl::Status& error, Message* response) const override {
    handler_->Refuse(error, response);
  }
  const errorpb::Error* RegionErrorIn(const Message& response) const override {
    return handler_->RegionErrorIn(response);
  }

 private:
  // It lives until the call is answered.
  Ticket& AddTicket(const Demand& demand, const Message& request, const Message* response,
                    rpc::Admitted& call) {
    auto owned = std::make_unique<Ticket>();
    Ticket& ticket = *owned;
    ticket.account =
        tenants_->accounts().Find(demand.keyspace, call.caller == nullptr ? "" : call.caller->name);
    ticket.demand = demand;
    ticket.bytes = request.ByteSizeLong();
    ticket.came = tenants_->clock().Now();
    if (call.origin != nullptr) {
      call.origin->SetLabel(
          [this, account = ticket.account] { return tenants_->accounts().LabelOf(*account); });
    }
    call.done = [this, &request, response, origin = call.origin, owned = std::move(owned),
                 done = std::move(call.done)](absl::Status status) mutable {
      if (owned->is_audited && status.ok()) {
        AuditedRequest entries(tenants_, &guard_->codec(), *owned->account,
                               origin == nullptr ? "" : origin->address());
        kind_->audit(request, *response, entries);
      }
      tenants_->End(*owned, !status.ok() || kind_->has_failed(*response),
                    owned->demand.writes ? 0 : response->ByteSizeLong(), tenants_->clock().Now());
      std::move(done)(std::move(status));
    };
    return ticket;
  }

  const std::unique_ptr<rpc::UnaryHandler> handler_;
  const UserGuard* const guard_;
  Tenants* const tenants_;
  const RequestKind* const kind_;
};

// As PD shows them (pd/api/visible_regions.h).
void CutRegions(const auth::Rights& rights,
                google::protobuf::RepeatedPtrField<metapb::Region>& regions) {
  for (int i = regions.size() - 1; i >= 0; --i) {
    metapb::Region& region = regions[i];
    const auto seen = rights.boundaries(auth::kRead).Hull({region.start_key(), region.end_key()});
    if (seen.has_value()) {
      region.set_start_key(seen->start);
      region.set_end_key(seen->end);
    } else {
      regions.DeleteSubrange(i, 1);
    }
  }
}

void HideBoundaries(const auth::Rights& rights, errorpb::Error& error) {
  if (error.has_epoch_not_match()) {
    CutRegions(rights, *error.mutable_epoch_not_match()->mutable_current_regions());
  }
  if (error.has_key_not_in_region()) {
    const uint64_t id = error.key_not_in_region().region_id();
    error.Clear();
    error.set_message(absl::StrCat("a key of the request lies outside of region ", id));
    error.mutable_key_not_in_region()->set_region_id(id);
  }
}

void HideBoundaries(const auth::Rights& rights, kvrpcpb::SplitRegionResponse& response) {
  CutRegions(rights, *response.mutable_regions());
  if (response.regions().empty()) return;
  *response.mutable_left() = response.regions(0);
  *response.mutable_right() = *response.regions().rbegin();
}

}  // namespace

UserGuard::UserGuard(const LockProxy::Parts& parts) : codec_(parts.codec), locks_(parts) {
#define FLOTILLA_RULE(COST, NAME, MESSAGE, ...) \
  AddRule<kvrpcpb::MESSAGE##Request, kvrpcpb::MESSAGE##Response>();
  // The batch stream would end at a command without a rule, so all of its commands have one.
  FLOTILLA_STREAM_COMMANDS(FLOTILLA_RULE)
#undef FLOTILLA_RULE
  AddRule<coprocessor::Request, coprocessor::Response>();
  AddRule<kvrpcpb::RawGetKeyTTLRequest, kvrpcpb::RawGetKeyTTLResponse>();
  AddRule<kvrpcpb::RawChecksumRequest, kvrpcpb::RawChecksumResponse>();
  AddRule<kvrpcpb::RawCASRequest, kvrpcpb::RawCASResponse>();
  AddRule<kvrpcpb::SplitRegionRequest, kvrpcpb::SplitRegionResponse>();
  AddRule<kvrpcpb::UnsafeDestroyRangeRequest, kvrpcpb::UnsafeDestroyRangeResponse>();
  AddRule<kvrpcpb::MvccGetByKeyRequest, kvrpcpb::MvccGetByKeyResponse>();
  AddRule<kvrpcpb::StoreSafeTSRequest, kvrpcpb::StoreSafeTSResponse>();
  AddRule<kvrpcpb::RawScanRequest, dataset::v1::ScanResponse>();
  AddRule<dataset::v1::ChecksumRequest, dataset::v1::ChecksumResponse>();
  AddRule<dataset::v1::TxnChecksumRequest, dataset::v1::ChecksumResponse>();
  AddRule<dataset::v1::GetLimitsRequest, dataset::v1::GetLimitsResponse>();
  AddRule<group::v1::GetRequest, group::v1::GetResponse>();
  AddRule<group::v1::WriteRequest, group::v1::WriteResponse>();
  AddRule<txnpb::ListWaitersRequest, txnpb::ListWaitersResponse>();
  AddRule<query::v1::MapRequest, query::v1::MapResponse>();
  AddRule<backup::v1::ExportRequest, backup::v1::ExportResponse>();
  AddRule<feed::v1::ReadRequest, feed::v1::ReadResponse>();
  AddRule<feed::v1::WaitRequest, feed::v1::WaitResponse>();
}

template <typename Request, typename Response>
void UserGuard::AddRule() {
  rules_[{Request::descriptor(), Response::descriptor()}] = {
      &UserGuard::AdmitAs<Request, Response>, &UserGuard::ScreenAs<Request, Response>,
      &KindOf<Request, Response>::kValue};
}

const UserGuard::Rule* UserGuard::RuleOf(const UserCall& call) const {
  const auto found =
      rules_.find(Types(call.request->GetDescriptor(), call.response->GetDescriptor()));
  return found == rules_.end() ? nullptr : &found->second;
}

const RequestKind* UserGuard::KindOfCall(const UserCall& call) const {
  if (const Rule* const rule = RuleOf(call)) return rule->kind;
  // Users may not restore, but a restore is audited.
  if (call.request->GetDescriptor() != backup::v1::FenceRequest::descriptor()) return nullptr;
  return &KindOf<backup::v1::FenceRequest, backup::v1::FenceResponse>::kValue;
}

bool UserGuard::Admit(const UserCall& call, rpc::Done& done) const {
  if (const Rule* const rule = RuleOf(call)) [[likely]]
    return (this->*rule->admit)(call, done);
  absl::Status refusal = call.user->Refuse(absl::StrCat(
      "may not ask for a ", call.response->GetDescriptor()->name(), ", which no grant allows"));
  if (refusal.ok()) return true;
  std::move(done)(std::move(refusal));
  return false;
}

void UserGuard::Screen(const UserCall& call) const {
  if (!call.user->is_limited()) return;
  if (const Rule* const rule = RuleOf(call)) (this->*rule->screen)(call);
}

template <typename Request, typename Response>
bool UserGuard::AdmitAs(const UserCall& call, rpc::Done& done) const {
  auto& request = static_cast<Request&>(*call.request);
  auto* const response = static_cast<Response*>(call.response);
  KeyCheck check(call.user, codec_);
  check.Add(request);
  if (!check.status().ok()) [[unlikely]] {
    RefuseRequest(check.status(), response, std::move(done));
    return false;
  }
  if (!call.user->is_limited()) return true;
  if constexpr (std::is_same_v<Request, kvrpcpb::CheckTxnStatusRequest>) {
    LockProxy::Restrain(*call.user->rights, request);
  }
  if constexpr (std::is_same_v<Request, kvrpcpb::ResolveLockRequest> ||
                std::is_same_v<Request, kvrpcpb::PessimisticRollbackRequest>) {
    return !locks_.TakeOver(*call.user->rights, request, response, done);
  }
  return true;
}

template <typename Request, typename Response>
void UserGuard::ScreenAs(const UserCall& call) const {
  const auth::Rights& rights = *call.user->rights;
  auto& response = static_cast<Response&>(*call.response);
  if constexpr (requires { response.has_region_error(); }) {
    if (response.has_region_error())
      return HideBoundaries(rights, *response.mutable_region_error());
  }
  if constexpr (requires { response.error().has_locked(); }) {
    if (response.has_error()) ScreenKeyError(rights, *response.mutable_error());
  }
  if constexpr (requires { response.key_error(); }) {
    if (response.has_key_error()) ScreenKeyError(rights, *response.mutable_key_error());
  }
  if constexpr (requires { response.errors(); }) {
    for (kvrpcpb::KeyError& error : *response.mutable_errors()) ScreenKeyError(rights, error);
  }
  if constexpr (requires { response.pairs(); }) {
    for (kvrpcpb::KvPair& pair : *response.mutable_pairs()) {
      if (pair.has_error()) ScreenKeyError(rights, *pair.mutable_error());
    }
  }
  if constexpr (requires { response.locks(); }) {
    for (kvrpcpb::LockInfo& lock : *response.mutable_locks()) locks_.OnLockMet(rights, lock);
  }
  if constexpr (requires { response.locked(); }) {
    if (response.has_locked()) locks_.OnLockMet(rights, *response.mutable_locked());
  }
  if constexpr (std::is_same_v<Response, kvrpcpb::CheckTxnStatusResponse>) {
    locks_.OnStatus(rights, static_cast<const Request&>(*call.request), response);
  } else if constexpr (std::is_same_v<Response, kvrpcpb::SplitRegionResponse>) {
    HideBoundaries(rights, response);
  } else if constexpr (std::is_same_v<Response, kvrpcpb::MvccGetByKeyResponse>) {
    const auto is_hidden = [&](const auto& key) { return !rights.keys(auth::kRead).Contains(key); };
    if (std::ranges::any_of(response.info().lock().secondaries(), is_hidden)) {
      response.mutable_info()->mutable_lock()->clear_secondaries();
    }
  }
}

void UserGuard::ScreenKeyError(const auth::Rights& rights, kvrpcpb::KeyError& error) const {
  const auth::KeySet& readable = rights.keys(auth::kRead);
  if (error.has_locked()) locks_.OnLockMet(rights, *error.mutable_locked());
  if (error.has_primary_mismatch() &&
      !readable.Contains(error.primary_mismatch().lock_info().key())) {
    error.mutable_primary_mismatch()->clear_lock_info();
  }
  if (!error.has_deadlock()) return;
  kvrpcpb::Deadlock& deadlock = *error.mutable_deadlock();
  if (!readable.Contains(deadlock.deadlock_key())) deadlock.clear_deadlock_key();
  for (auto& wait : *deadlock.mutable_wait_chain()) {
    if (readable.Contains(wait.key())) continue;
    wait.clear_key();
    wait.clear_resource_group_tag();
  }
}

void GuardedBinder::AddUnary(std::string_view method, std::unique_ptr<rpc::UnaryHandler> handler) {
  server_->AddUnary(method, std::make_unique<GuardedMethod>(std::move(handler), guard_, tenants_));
}

}  // namespace flotilla::store
