// Notices that a store has fallen silent, once for all its regions. After half a second with open
// calls and no answer it sends a probe, which any running store answers at once. If that takes
// another half second, the store counts as silent until something arrives from it. A client that is
// itself too busy to read its answers waits up to five times as long.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_STORE_WATCH_H_
#define FLOTILLA_CLIENT_SDK_STORE_WATCH_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "common/rpc/detours.h"
#include "common/rpc/done.h"
#include "common/rpc/event_loop.h"

namespace flotilla::client {

class StoreWatch final : public std::enable_shared_from_this<StoreWatch> {
 public:
  static constexpr env::Duration kProbeTimeout = std::chrono::seconds(2);

  // These are called on the loop's thread, and so must the probe's callback be.
  struct Actions {
    std::function<void(rpc::Done)> probe;
    std::function<void()> on_silent;
    // If set, it learns how the store at `address` answers.
    std::shared_ptr<rpc::Detours> detours = nullptr;
    std::string address = {};
  };

  StoreWatch(rpc::EventLoop* loop, Actions actions) : loop_(loop), actions_(std::move(actions)) {}

  // False: the store is silent, so the call must not be sent. Otherwise EndCall must follow.
  [[nodiscard]] bool BeginCall();
  void EndCall(const absl::Status& status);
  // Calls take another way from now on.
  void Reset();
  bool is_silent() const { return is_silent_; }

 private:
  // Tells the detours of the first answer, and of the first one after a silence.
  void ReportReached();
  void LookLater();
  void Look();
  void Probe();

  rpc::EventLoop* const loop_;
  const Actions actions_;
  std::atomic<int64_t> open_calls_{0};
  std::atomic<bool> is_looking_{false};
  std::atomic<bool> is_silent_{false};
  std::atomic<bool> was_reached_{false};
  // These two cover the time since the last look.
  std::atomic<bool> was_wanted_{false};
  std::atomic<bool> has_answered_{false};
  // Loop thread only. Time is counted in looks, so that a pause of this process blames no store.
  int quiet_looks_ = 0;
  int idle_looks_ = 0;
  bool is_probing_ = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_STORE_WATCH_H_
