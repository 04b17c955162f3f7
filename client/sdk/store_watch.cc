#include "client/sdk/store_watch.h"

namespace flotilla::client {
namespace {

constexpr env::Duration kWatchInterval = std::chrono::milliseconds(250);
constexpr int kLooksUntilProbe = 2;
constexpr int kLooksUntilSilent = 4;
// A silent store that no call has wanted for a minute is forgotten.
constexpr int kLooksUntilForgotten = 240;

}  // namespace

bool StoreWatch::BeginCall() {
  if (is_silent_.load(std::memory_order_relaxed)) [[unlikely]] {
    was_wanted_ = true;
    return false;
  }
  ++open_calls_;
  if (!is_looking_ && !is_looking_.exchange(true)) LookLater();
  return true;
}

void StoreWatch::EndCall(const absl::Status& status) {
  --open_calls_;
  (status.ok() ? has_answered_ : was_wanted_).store(true, std::memory_order_relaxed);
  if (actions_.detours == nullptr) return;
  if (status.ok()) [[likely]] {
    ReportReached();
  } else if (absl::IsUnavailable(status)) {
    actions_.detours->OnRefused(actions_.address);
  }
}

void StoreWatch::ReportReached() {
  if (!was_reached_ && !was_reached_.exchange(true)) actions_.detours->OnReached(actions_.address);
}

void StoreWatch::Reset() {
  has_answered_ = true;
  is_silent_ = false;
}

void StoreWatch::LookLater() {
  loop_->RunAfterListening(kWatchInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock(); self != nullptr && !self->loop_->stopping()) self->Look();
  });
}

void StoreWatch::Look() {
  idle_looks_ = was_wanted_.exchange(false) || open_calls_ > 0 ? 0 : idle_looks_ + 1;
  if (has_answered_.exchange(false) || idle_looks_ >= kLooksUntilForgotten) {
    quiet_looks_ = 0;
    is_silent_ = false;
    is_looking_ = false;
    if (open_calls_ == 0 || is_looking_.exchange(true)) return;
  } else if (++quiet_looks_ >= kLooksUntilProbe) {
    if (quiet_looks_ >= kLooksUntilSilent && !is_silent_.exchange(true)) actions_.on_silent();
    if (is_silent_ && idle_looks_ == 0 && actions_.detours != nullptr) {
      was_reached_ = false;
      actions_.detours->OnSilent(actions_.address);
    }
    Probe();
  }
  LookLater();
}

void StoreWatch::Probe() {
  if (std::exchange(is_probing_, true)) return;
  actions_.probe([self = shared_from_this()](const absl::Status& status) {
    self->is_probing_ = false;
    // After any other failure calls fail at once too, and report the cause themselves.
    if (absl::IsDeadlineExceeded(status)) return;
    if (status.ok() && self->actions_.detours != nullptr) self->ReportReached();
    self->Reset();
  });
}

}  // namespace flotilla::client
