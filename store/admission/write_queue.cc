#include "store/admission/write_queue.h"

#include <algorithm>
#include <utility>

#include "common/base/fair_shares.h"

namespace flotilla::store {
namespace {

// The speed of a younger queue is not known. What was longer ago counts less and less.
constexpr env::Duration kSettled = std::chrono::seconds(2);
// After that the writes in progress count as stuck, and others are sent past them.
constexpr env::Duration kStuck = std::chrono::seconds(1);
// Some clients wait longer than they declare.
constexpr env::Duration kMaxWait = std::chrono::seconds(10);
// A flow may always have this part of the least limit in progress. So a light one shares the next
// sync with a flood, instead of waiting for the end of the present one.
constexpr uint64_t kReserveDivisor = 16;

void Fail(multiraft::Proposal& proposal, const absl::Status& status) {
  proposal.settled.reset();
  std::move(proposal.callback)(status);
}

}  // namespace

absl::Status WriteQueue::Check(uint64_t bytes, env::Duration allowed, env::Instant now) {
  bytes += WriteLimiter::kOverheadBytes;
  if ((waiting_writes() == 0 && limiter_->HasRoomFor(bytes)) || sharing_->IsShared(now))
    return absl::OkStatus();
  MutexLock lock(mutex_);
  return MayWait({}, bytes, allowed, now) ? absl::OkStatus() : limiter_->Refuse();
}

void WriteQueue::Propose(RegionId region_id, multiraft::Proposal proposal, Ticket* ticket,
                         bool is_urgent) {
  const env::Instant now = clock_->Now();
  EndStage(ticket, Ticket::kHandler, now);
  const env::Duration allowed = proposal.deadline - now;
  if (allowed < kMinPatience && !is_urgent) [[unlikely]] {
    if (const absl::Status late = limiter_->CheckInTime(allowed); !late.ok())
      return Fail(proposal, late);
  }
  const uint64_t bytes = proposal.command.size() + WriteLimiter::kOverheadBytes;
  Write write{region_id, std::move(proposal), ticket, FlowOf(ticket), bytes};
  if (is_urgent) {
    limiter_->EnterAnyway(bytes);
  } else if (waiting_writes() != 0 || !limiter_->TryEnter(bytes)) {
    return Enqueue(std::move(write), allowed, now);
  }
  Send(write, now);
}

void WriteQueue::Enqueue(Write write, env::Duration allowed, env::Instant now) {
  const env::Flow flow = write.flow;
  const uint64_t bytes = write.bytes;
  const WriteLimits& limits = limiter_->limits();
  const bool has_reserve = InProgressOf(flow) + bytes <= limits.min_bytes / kReserveDivisor &&
                           limiter_->in_flight() < limits.max_bytes + limits.min_bytes;
  bool enters = false;
  bool waits = false;
  {
    MutexLock lock(mutex_);
    enters = is_stopped_ || (has_reserve && queue_.BacklogOf(flow).items == 0);
    waits = !enters && MayWait(flow, bytes, allowed, now);
    if (waits) {
      if (queue_.empty()) {
        formed_at_ = moved_at_ = now;
        sent_bytes_ = 0;
      }
      // If the estimate was wrong, the client should still learn that nothing was written.
      write.gives_up = now + allowed / 4 * 3;
      queue_.Push(flow, bytes, std::exchange(write, {}));
      ++waiting_writes_;
      if (!std::exchange(is_watched_, true) && waker_ != nullptr) waker_->Wake();
      // A write that ends from now on sees the queue.
      if (!limiter_->HasRoomFor(queue_.next_cost())) return;
    }
  }
  if (waits) return SendWaiting();
  if (!enters) return Fail(write.proposal, limiter_->Refuse());
  limiter_->EnterAnyway(bytes);
  Send(write, now);
}

bool WriteQueue::MayWait(env::Flow flow, uint64_t bytes, env::Duration allowed,
                         env::Instant now) const {
  const bool is_shared = sharing_->IsShared(now);
  if (allowed < kMinPatience && !is_shared) return false;
  if (queue_.empty()) return true;
  const WriteLimits& limits = limiter_->limits();
  const auto all = queue_.backlog();
  uint64_t ahead = all.cost + bytes;
  if (ahead > limits.max_waiting_bytes) return false;
  if (is_shared) {
    const auto own = queue_.BacklogOf(flow);
    if (!FairShares::Allows(limits.max_waiting_bytes_of_flow, own.cost, all.cost) ||
        !FairShares::Allows(limits.max_waiting_of_flow, own.items, all.items)) {
      return false;
    }
    ahead = std::min(ahead, (own.cost + bytes) * queue_.waiting_flows());
  }
  const env::Duration stood = now - formed_at_;
  if (stood < kSettled) return true;
  const double rounds =
      sent_bytes_ == 0 ? 1 : static_cast<double>(ahead) / static_cast<double>(sent_bytes_);
  return stood * rounds <= std::min(allowed / 2, kMaxWait);
}

void WriteQueue::Send(Write& write, env::Instant now) {
  EndStage(write.ticket, Ticket::kWriteQueue, now);
  InProgressOf(write.flow) += write.bytes;
  write.proposal.callback = [this, ticket = write.ticket, flow = write.flow, bytes = write.bytes,
                             now, callback = std::move(write.proposal.callback)](
                                absl::StatusOr<multiraft::Applied> applied) mutable {
    InProgressOf(flow) -= bytes;
    if (applied.ok()) {
      OnApplied(*applied, ticket, bytes, now);
    } else {
      EndStage(ticket, Ticket::kCommit, clock_->Now());
      limiter_->Leave(bytes);
    }
    std::move(callback)(std::move(applied));
    if (waiting_writes() != 0) SendWaiting();
  };
  groups_->Propose(write.region_id, std::move(write.proposal));
}

void WriteQueue::OnApplied(const multiraft::Applied& applied, Ticket* ticket, uint64_t bytes,
                           env::Instant entered) {
  const env::Instant now = clock_->Now();
  EndStage(ticket, Ticket::kProposal, applied.proposed);
  EndStage(ticket, Ticket::kCommit, applied.committed);
  EndStage(ticket, Ticket::kApply, now);
  if (sharing_->IsShared(now)) {
    const env::Duration for_commit = applied.committed - applied.proposed;
    const env::Duration for_threads = now - entered - for_commit;
    limiter_->OnSharedWrite(for_threads - std::max(sharing_->delay(), for_commit / 2));
  }
  limiter_->LeaveApplied(bytes, entered, now);
}

// The gates make the writes enter together when a whole batch has ended, so that they share a
// message and a sync.
void WriteQueue::SendWaiting() {
  if (is_sending_.load() || is_sending_.exchange(true)) return;
  gates_->responses.Pass([this] {
    const env::WakeGate::Hold hold(&gates_->requests);
    while (true) {
      const env::Instant now = clock_->Now();
      std::vector<Write> due = TakeDue(now);
      if (due.empty()) return;
      for (Write& write : due) Send(write, now);
    }
  });
}

std::vector<WriteQueue::Write> WriteQueue::TakeDue(env::Instant now) {
  std::vector<Write> due;
  MutexLock lock(mutex_);
  // This comes first, so that a write whose end the following lines miss starts another round.
  is_sending_ = false;
  while (!queue_.empty() &&
         (limiter_->TryEnter(queue_.next_cost()) ||
          (now - moved_at_ >= kStuck && limiter_->EnterBesideStuck(queue_.next_cost())))) {
    sent_bytes_ += due.emplace_back(queue_.Pop()).bytes;
    moved_at_ = now;
  }
  if (due.empty()) return due;
  is_sending_ = true;
  waiting_writes_ -= due.size();
  if (const env::Duration stood = now - formed_at_; stood > 2 * kSettled) {
    formed_at_ = now - stood / 2;
    sent_bytes_ /= 2;
  }
  return due;
}

bool WriteQueue::RunOnce() {
  const env::Instant now = clock_->Now();
  std::vector<Write> late;
  {
    MutexLock lock(mutex_);
    late = queue_.TakeIf([now](const Write& write) { return write.gives_up <= now; });
    waiting_writes_ -= late.size();
    is_watched_ = !queue_.empty();
    next_look_ = is_watched_ ? std::optional(now + kStuck / 4) : std::nullopt;
  }
  for (Write& write : late) {
    EndStage(write.ticket, Ticket::kWriteQueue, now);
    Fail(write.proposal, limiter_->Refuse());
  }
  SendWaiting();
  return false;
}

void WriteQueue::Stop() {
  std::vector<Write> waiting;
  {
    MutexLock lock(mutex_);
    is_stopped_ = true;
    waiting = queue_.TakeAll();
    waiting_writes_ = 0;
  }
  for (Write& write : waiting)
    Fail(write.proposal, absl::UnavailableError("the store is stopping"));
}

uint64_t WriteQueue::waiting_bytes() const {
  MutexLock lock(mutex_);
  return queue_.backlog().cost;
}

bool WriteQueue::WaitsInVain() const {
  MutexLock lock(mutex_);
  return !queue_.empty() && limiter_->HasRoomFor(queue_.next_cost());
}

}  // namespace flotilla::store
