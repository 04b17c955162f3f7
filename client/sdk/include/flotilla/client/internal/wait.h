// Waits for a call that calls back.
#ifndef FLOTILLA_CLIENT_INTERNAL_WAIT_H_
#define FLOTILLA_CLIENT_INTERNAL_WAIT_H_

#include <future>
#include <utility>

#include "absl/status/status.h"
#include "flotilla/client/internal/boundary.h"

namespace flotilla::client::internal {

// Calls `start(done)` and returns the T with which `done` is called.
template <typename T, typename Start>
T WaitFor(Start start) {
  // The callback owns the promise: the caller may return while set_value still runs.
  std::promise<T> promise;
  std::future<T> future = promise.get_future();
  start([promise = std::move(promise)](T value) mutable { promise.set_value(std::move(value)); });
  return future.get();
}

inline absl::Status BlockingInCallback() {
  return absl::FailedPreconditionError(
      "a blocking call in a callback of the same client would wait for its own thread; use the "
      "form that ends in Async, or co_await");
}

inline bool IsOwnThread(const boundary::RawCore* raw) {
  return boundary::flotilla_client_v1_is_own_thread(raw, nullptr, nullptr);
}
inline bool IsOwnThread(const boundary::TxnHandle* handle) {
  return boundary::flotilla_client_v1_is_own_thread(nullptr, handle, nullptr);
}
inline bool IsOwnThread(const boundary::TxnEngine* engine) {
  return boundary::flotilla_client_v1_is_own_thread(nullptr, nullptr, engine);
}

// WaitFor a call of the client to which `keys` belong, unless this is one of its threads.
template <typename T, typename Keys, typename Start>
T WaitFor(const Keys* keys, Start start) {
  if (IsOwnThread(keys)) return BlockingInCallback();
  return WaitFor<T>(std::move(start));
}

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_WAIT_H_
