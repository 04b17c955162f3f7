// Defers wake-ups while a thread hands over a batch item by item.
//
// A thread that is woken for the first item runs at once, often on the producer's core, and takes
// that item alone. One batch then becomes many, and each of them costs system calls and context
// switches in every later stage.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENV_WAKE_GATE_H_
#define FLOTILLA_COMMON_ENV_WAKE_GATE_H_

#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/env/stage.h"

namespace flotilla::env {

class WakeGate {
 public:
  using Wakeup = absl::AnyInvocable<void() &&>;

  // Closes the gate for its lifetime, in which the thread must not wait for another one. Its end
  // runs all deferred wake-ups even if other holds remain, so overlapping holds starve no thread.
  class Hold {
   public:
    // `gate` may be null.
    explicit Hold(WakeGate* gate) : gate_(gate) {
      if (gate_ != nullptr) gate_->Close();
    }
    ~Hold() {
      if (gate_ != nullptr) gate_->Open();
    }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

   private:
    WakeGate* const gate_;
  };

  // Runs `wakeup` now, or when the next hold ends.
  void Pass(Wakeup wakeup) {
    {
      MutexLock lock(mutex_);
      if (holds_ > 0) return deferred_.push_back(std::move(wakeup));
    }
    std::move(wakeup)();
  }

 private:
  void Close() {
    MutexLock lock(mutex_);
    ++holds_;
  }
  void Open() {
    std::vector<Wakeup> due;
    {
      MutexLock lock(mutex_);
      --holds_;
      due.swap(deferred_);
    }
    for (Wakeup& wakeup : due) std::move(wakeup)();
  }

  Mutex mutex_;
  int holds_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<Wakeup> deferred_ ABSL_GUARDED_BY(mutex_);
};

// Keeps a batch together on its way to the thread that serves it, and back. In a store, that is the
// way from a client's stream to the Raft groups; in the web server, from the HTTP loop to the
// stores, where each small message would cost a round of replication.
struct BatchGates {
  // The caller holds it while it hands over several requests. The serving side is woken through it.
  WakeGate requests;
  // The serving side holds it while it runs several callbacks. They wake the caller through it.
  WakeGate responses;
};

// Wakes a stage through a gate. Both must outlive it.
class GatedWaker final : public Waker {
 public:
  GatedWaker(WakeGate* gate, Waker* waker) : gate_(gate), waker_(waker) {}

  void Wake() override {
    gate_->Pass([waker = waker_] { waker->Wake(); });
  }

 private:
  WakeGate* const gate_;
  Waker* const waker_;
};

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_WAKE_GATE_H_
