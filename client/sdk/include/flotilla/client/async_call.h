// One call of a client that has not begun yet: awaited by a coroutine or turned into a future.
// AsyncClient makes them.
//
// In a coroutine, `co_await call`:
//   - begins the call and resumes the coroutine with its result, on the executor of the
//     AsyncClient. Without an executor that is a thread of the client, where callbacks run: up to
//     its next suspension the coroutine must neither block nor destroy the client. A call that ends
//     at once, as one with a wrong argument, does not suspend the coroutine.
//   - is cancelled by a std::stop_token (StopWith): the coroutine resumes with Cancelled, or, if it
//     was a write that had begun, Undetermined. The call continues without it.
//   - may be abandoned: a suspended coroutine may be destroyed on the executor's thread, if it has
//     only one. The result is dropped. Without an executor a coroutine must run to its end, which
//     stopping it or destroying the client brings about.
#ifndef FLOTILLA_CLIENT_ASYNC_CALL_H_
#define FLOTILLA_CLIENT_ASYNC_CALL_H_

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <version>

#ifdef __cpp_impl_coroutine
#include <coroutine>
#endif

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {

// Runs a function soon, on a thread of its choice: posts it to an event loop or a thread pool.
using CoroutineExecutor = std::function<void(std::function<void()>)>;

enum class CallKind { kRead, kWrite };

// T: absl::Status or an absl::StatusOr.
template <typename T>
class [[nodiscard]] AsyncCall {
 public:
  using Start = absl::AnyInvocable<void(absl::AnyInvocable<void(T) &&>) &&>;

  // `start(done)` begins the call, which ends by calling `done` once. An empty `executor` stands
  // for the thread that calls `done`.
  AsyncCall(CallKind kind, Start start, CoroutineExecutor executor = {})
      : kind_(kind), start_(std::move(start)), executor_(std::move(executor)) {}

  // Begins the call. The future may be dropped: the call continues.
  std::future<T> Future() && {
    std::promise<T> promise;
    std::future<T> future = promise.get_future();
    std::move(start_)(
        [promise = std::move(promise)](T value) mutable { promise.set_value(std::move(value)); });
    return future;
  }

  // A stop request ends the wait of a coroutine for this call.
  AsyncCall StopWith(std::stop_token token) && {
    stop_ = std::move(token);
    return std::move(*this);
  }

#ifdef __cpp_impl_coroutine
  class Awaiter;
  Awaiter operator co_await() && { return Awaiter(std::move(*this)); }
#endif

 private:
  CallKind kind_;
  Start start_;
  CoroutineExecutor executor_;
  std::stop_token stop_;
};

#ifdef __cpp_impl_coroutine
template <typename T>
class AsyncCall<T>::Awaiter {
 public:
  explicit Awaiter(AsyncCall call) : call_(std::move(call)), wait_(std::make_shared<Wait>()) {}
  Awaiter(const Awaiter&) = delete;
  Awaiter& operator=(const Awaiter&) = delete;
  ~Awaiter() { wait_->is_abandoned.store(true); }

  bool await_ready() {
    if (!call_.stop_.stop_requested()) return false;
    wait_->result.emplace(absl::CancelledError("stopped before it began"));
    return true;
  }

  // False: the result is there already.
  bool await_suspend(std::coroutine_handle<> coroutine) {
    // Held here too: the awaiter is gone as soon as the coroutine is resumed elsewhere.
    const std::shared_ptr<Wait> wait = wait_;
    wait->coroutine = coroutine;
    wait->executor = std::move(call_.executor_);
    std::move(call_.start_)([wait](T value) { wait->End(std::move(value)); });
    if (call_.stop_.stop_possible()) {
      stop_.emplace(std::move(call_.stop_), OnStop{wait.get(), call_.kind_});
    }
    // The coroutine is not resumed before this call, so that the awaiter still exists.
    return !wait->HasEndedEarly();
  }

  T await_resume() { return *std::move(wait_->result); }

 private:
  // Shared with the callback, which may outlive the coroutine.
  struct Wait : std::enable_shared_from_this<Wait> {
    // The first end counts: the call's or a stop.
    void End(T value) {
      if (has_ended.exchange(true)) return;
      result.emplace(std::move(value));
      if (!is_past_start.exchange(true)) return;  // await_suspend continues the coroutine.
      if (!executor) return Resume();
      executor([wait = this->shared_from_this()] { wait->Resume(); });
    }
    void Resume() {
      if (!is_abandoned.load()) coroutine.resume();
    }
    // Asked once, when the call has been begun.
    bool HasEndedEarly() { return is_past_start.exchange(true); }

    std::coroutine_handle<> coroutine;
    CoroutineExecutor executor;
    std::optional<T> result;
    std::atomic<bool> has_ended{false};
    // Set by the first of two: the end, and the return of the function that began the call.
    std::atomic<bool> is_past_start{false};
    std::atomic<bool> is_abandoned{false};
  };

  struct OnStop {
    void operator()() const {
      // Ending resumes the coroutine, which may destroy the awaiter.
      const std::shared_ptr<Wait> kept = wait->shared_from_this();
      kept->End(kind == CallKind::kRead
                    ? absl::CancelledError("stopped")
                    : internal::Undetermined("stopped: the write may or may not take effect"));
    }
    Wait* wait;
    CallKind kind;
  };

  AsyncCall call_;
  std::shared_ptr<Wait> wait_;
  std::optional<std::stop_callback<OnStop>> stop_;
};
#endif

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ASYNC_CALL_H_
