#include "store/request/write_admission.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::store {
namespace {

// Before that the speed of a queue is not known; what was longer ago counts less and less.
constexpr env::Duration kSettled = std::chrono::seconds(2);
// After that the writes in progress count as stuck, and others are sent past them.
constexpr env::Duration kStuck = std::chrono::seconds(1);
// The rest of the client's timeout is for the write itself. Some clients wait longer than they
// declare.
constexpr int kPartOfTime = 2;
constexpr env::Duration kMaxWait = std::chrono::seconds(10);

}  // namespace

class WriteAdmission::WritePermit final : public rpc::Permit {
 public:
  WritePermit(WriteAdmission* admission, uint64_t bytes, std::optional<env::Instant> due_since)
      : admission_(admission), bytes_(bytes), due_since_(due_since) {}
  ~WritePermit() override {
    if (!due_since_) {
      admission_->waiting_bytes_.fetch_sub(bytes_);
    } else if (was_executed_) {
      admission_->limiter_->LeaveApplied(bytes_, *due_since_);
    } else {
      admission_->limiter_->Leave(bytes_);
    }
    if (admission_->waiting_bytes_.load() != 0) [[unlikely]]
      admission_->SendWaiting();
  }

  bool is_due() const override { return due_since_.has_value(); }
  void AwaitTurn(absl::AnyInvocable<void() &&> proceed) override {
    admission_->Queue({this, std::move(proceed)});
  }
  void OnExecuted() override { was_executed_ = true; }

  uint64_t bytes() const { return bytes_; }
  void OnDue(env::Instant now) { due_since_ = now; }

 private:
  WriteAdmission* const admission_;
  // Counted by the limiter once it is due, and as waiting until then.
  const uint64_t bytes_;
  std::optional<env::Instant> due_since_;
  bool was_executed_ = false;
};

absl::StatusOr<std::unique_ptr<rpc::Permit>> WriteAdmission::Acquire(uint64_t bytes,
                                                                     env::Duration allowed) {
  bytes += WriteLimiter::kOverheadBytes;
  if (allowed < kMinPatience) RETURN_IF_ERROR(limiter_->CheckInTime(allowed));
  // Writes are admitted in order.
  if (waiting_bytes_.load() == 0 && limiter_->TryEnter(bytes)) [[likely]]
    return std::make_unique<WritePermit>(this, bytes, clock_->Now());
  MutexLock lock(mutex_);
  if (!MayWait(bytes, allowed)) return limiter_->Refuse();
  waiting_bytes_.fetch_add(bytes);
  return std::make_unique<WritePermit>(this, bytes, std::nullopt);
}

std::unique_ptr<rpc::Permit> WriteAdmission::AcquireUrgent(uint64_t bytes) {
  bytes += WriteLimiter::kOverheadBytes;
  limiter_->EnterAnyway(bytes);
  return std::make_unique<WritePermit>(this, bytes, clock_->Now());
}

void WriteAdmission::Queue(Waiting write) {
  bool was_watched = false;
  {
    MutexLock lock(mutex_);
    if (queue_.empty()) {
      formed_at_ = moved_at_ = clock_->Now();
      sent_bytes_ = 0;
    }
    queue_.push_back(std::move(write));
    was_watched = std::exchange(is_watched_, true);
  }
  if (!was_watched && waker_ != nullptr) waker_->Wake();
  // What was under way may all have ended before this one was in the queue.
  SendWaiting();
}

bool WriteAdmission::RunOnce() {
  SendWaiting();
  MutexLock lock(mutex_);
  is_watched_ = !queue_.empty();
  next_look_.reset();
  if (!is_watched_) return false;
  // When the front is stuck; if it is already, there is no room beside what is under way.
  const env::Instant now = clock_->Now();
  const env::Instant stuck_at = moved_at_ + kStuck;
  next_look_ = now < stuck_at ? stuck_at : now + kStuck;
  return false;
}

void WriteAdmission::SendWaiting() {
  {
    MutexLock lock(mutex_);
    // That thread, or this one further up its stack, looks again after each.
    if (is_sending_) return;
    is_sending_ = true;
  }
  while (std::optional<Waiting> write = TakeNext()) std::move(write->proceed)();
}

std::optional<WriteAdmission::Waiting> WriteAdmission::TakeNext() {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  const auto enter = [this, now](uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return limiter_->TryEnter(bytes) ||
           (now - moved_at_ >= kStuck && limiter_->EnterBesideStuck(bytes));
  };
  if (queue_.empty() || !enter(queue_.front().permit->bytes())) {
    is_sending_ = false;
    return std::nullopt;
  }
  moved_at_ = now;
  Waiting write = std::move(queue_.front());
  queue_.pop_front();
  write.permit->OnDue(now);
  waiting_bytes_.fetch_sub(write.permit->bytes());
  sent_bytes_ += write.permit->bytes();
  if (const env::Duration stood = now - formed_at_; stood > 2 * kSettled) {
    formed_at_ = now - stood / 2;
    sent_bytes_ /= 2;
  }
  return write;
}

bool WriteAdmission::MayWait(uint64_t bytes, env::Duration allowed) const {
  if (allowed < kMinPatience) return false;
  if (queue_.empty()) return true;
  return waiting_bytes_.load() + bytes <= limiter_->limits().max_waiting_bytes &&
         ExpectedWait(bytes) <= std::min<env::Duration>(allowed / kPartOfTime, kMaxWait);
}

env::Duration WriteAdmission::ExpectedWait(uint64_t bytes) const {
  const env::Duration stood = clock_->Now() - formed_at_;
  if (stood < kSettled) return env::Duration::zero();
  if (sent_bytes_ == 0) return stood;
  const double ahead = static_cast<double>(waiting_bytes_.load() + bytes);
  return std::chrono::duration_cast<env::Duration>(stood *
                                                   (ahead / static_cast<double>(sent_bytes_)));
}

}  // namespace flotilla::store
