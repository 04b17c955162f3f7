// Waits for a call that calls back.
#ifndef FLOTILLA_CLIENT_INTERNAL_WAIT_H_
#define FLOTILLA_CLIENT_INTERNAL_WAIT_H_

#include <future>
#include <utility>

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

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_WAIT_H_
