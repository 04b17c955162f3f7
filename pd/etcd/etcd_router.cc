#include "pd/etcd/etcd_router.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/errors/region_error.h"
#include "pd/meta/etcd_space.h"

namespace flotilla::pd {
namespace {

using meta::v1::EtcdAnswer;
using meta::v1::EtcdCall;

// A leader answers these from memory, so one that takes longer has probably stopped.
constexpr env::Duration kLeaseQueryTimeout = std::chrono::seconds(1);

EtcdAnswer NotLeader() {
  EtcdAnswer answer;
  answer.set_obstacle(EtcdAnswer::NOT_LEADER);
  return answer;
}

absl::Status NoLeader() { return absl::UnavailableError("etcdserver: no leader"); }

absl::Status OutcomeUnknown() {
  return absl::UnavailableError(
      "etcdserver: request timed out, possibly due to previous leader failure");
}

absl::StatusOr<EtcdAnswer> AnswerOfResult(absl::StatusOr<meta::v1::Result> result) {
  if (errors::IsUndetermined(result.status())) return OutcomeUnknown();
  if (absl::IsUnavailable(result.status())) return NotLeader();
  if (!result.ok()) return result.status();
  EtcdAnswer answer;
  answer.set_revision(SeenRevision(result->etcd().revision()));
  if (result->has_txn()) *answer.mutable_txn() = std::move(*result->mutable_txn());
  if (result->has_lease()) *answer.mutable_lease() = result->lease();
  return answer;
}

}  // namespace

void EtcdRouter::Call(EtcdCall call, env::Duration allowed, OnAnswer done) {
  if (allowed <= env::Duration::zero()) {
    return std::move(done)(absl::UnavailableError("etcdserver: request timed out"));
  }
  const env::Instant now = keys_->clock().Now();
  const auto pending = std::make_shared<Pending>(
      Pending{std::move(call), std::move(done), now + std::min(allowed, kPatience),
              now + std::min<env::Duration>(allowed, std::chrono::minutes(1))});
  pending->slot = waiting_.Take(pending->call.caller().caller_id());
  if (pending->slot != nullptr) return Attempt(pending);
  Finish(pending, absl::ResourceExhaustedError("etcdserver: too many requests"));
}

void EtcdRouter::Sync(const pdpb::RequestHeader& caller, rpc::Done done) {
  EtcdCall call;
  *call.mutable_caller() = caller;
  Call(std::move(call), kPatience,
       [done = std::move(done)](const absl::StatusOr<EtcdAnswer>& answer) mutable {
         std::move(done)(answer.status());
       });
}

void EtcdRouter::Attempt(const PendingPtr& pending) {
  if (pending->call.body_case() == EtcdCall::BODY_NOT_SET) {
    return keys_->Sync([this, pending](const absl::Status& status) {
      OnAttempt(pending, status.ok() ? EtcdAnswer() : NotLeader());
    });
  }
  if (network_.loop == nullptr || keys_->leadership().leader() == members_->self().id) {
    return Execute(pending->call, [this, pending](absl::StatusOr<EtcdAnswer> answer) {
      OnAttempt(pending, std::move(answer));
    });
  }
  if (!pending->call.has_command()) return Forward(pending);
  // A write that is sent to a leader that has failed has an unknown outcome. A read confirms the
  // leader first and can be repeated, so only writes in flight at the moment of a failure are lost.
  keys_->Sync([this, pending](const absl::Status& status) {
    if (status.ok()) return Forward(pending);
    OnAttempt(pending, NotLeader());
  });
}

void EtcdRouter::Forward(const PendingPtr& pending) {
  const std::optional<Member> leader = members_->Find(keys_->leadership().leader());
  const env::Duration left = pending->abandoned - keys_->clock().Now();
  if (!leader.has_value() || left <= env::Duration::zero()) {
    return OnAttempt(pending, NotLeader());
  }
  const bool writes = pending->call.has_command();
  auto on_answer = [this, pending, writes](absl::StatusOr<EtcdAnswer> answer) {
    const absl::Status status = answer.status();
    if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
        absl::IsCancelled(status)) {
      if (writes && !rpc::WasNotExecuted(status)) return Finish(pending, OutcomeUnknown());
      answer = NotLeader();
    }
    OnAttempt(pending, std::move(answer));
  };
  const env::Duration timeout = std::min(left, writes ? kPatience : kLeaseQueryTimeout);
  rpc::CallUnary<EtcdAnswer>(network_.loop, network_.channels->Get(leader->address),
                             kEtcdServeMethod, pending->call,
                             {.timeout = timeout, .wait_for_ready = writes}, std::move(on_answer));
}

void EtcdRouter::OnAttempt(const PendingPtr& pending, absl::StatusOr<EtcdAnswer> answer) {
  if (!answer.ok() || answer->obstacle() == EtcdAnswer::NONE) {
    return Finish(pending, std::move(answer));
  }
  Retry(pending);
}

void EtcdRouter::Retry(const PendingPtr& pending) {
  rpc::EventLoop* const loop = network_.loop;
  if (loop == nullptr || loop->stopping() || keys_->clock().Now() >= pending->deadline) {
    return Finish(pending, NoLeader());
  }
  loop->RunAfter(kRetryInterval, [this, pending] {
    if (network_.loop->stopping() || keys_->clock().Now() >= pending->abandoned) {
      return Finish(pending, NoLeader());
    }
    Attempt(pending);
  });
}

void EtcdRouter::Finish(const PendingPtr& pending, absl::StatusOr<EtcdAnswer> answer) {
  pending->slot = nullptr;
  std::move(pending->done)(std::move(answer));
}

void EtcdRouter::Serve(const EtcdCall& call, EtcdAnswer* answer, rpc::Done done) {
  Execute(call, [answer, done = std::move(done)](absl::StatusOr<EtcdAnswer> given) mutable {
    if (!given.ok()) return std::move(done)(given.status());
    *answer = *std::move(given);
    std::move(done)(absl::OkStatus());
  });
}

void EtcdRouter::Execute(const EtcdCall& call, OnAnswer done) {
  const std::shared_ptr<LeaderState> state = keys_->leadership().Current();
  if (state == nullptr) return std::move(done)(NotLeader());
  if (!call.has_command()) return std::move(done)(AnswerFromTimers(*state, call));
  keys_->Run(state, call.caller(), call.command(),
             [done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
               std::move(done)(AnswerOfResult(std::move(result)));
             });
}

EtcdAnswer EtcdRouter::AnswerFromTimers(LeaderState& state, const EtcdCall& call) const {
  EtcdAnswer answer;
  answer.set_revision(keys_->Revision());
  const int64_t id = call.has_keep_alive() ? call.keep_alive() : call.time_to_live();
  if (const auto lease = MustRead(keys_->reader().EtcdLease(id)); lease.has_value()) {
    if (call.has_keep_alive()) state.leases.Renew(*lease);
    if (const auto seconds = state.leases.RemainingSeconds(*lease); seconds.has_value()) {
      *answer.mutable_lease() = *lease;
      answer.set_remaining_seconds(*seconds);
    }
  }
  // A deposed leader's renewal would not count.
  return keys_->leadership().StillLeads(state) ? answer : NotLeader();
}

}  // namespace flotilla::pd
