// Connects coroutines with functions whose last parameter is a callback.
//
// A coroutine continues inside the callback that it awaits, so it runs on the same threads as a
// chain of callbacks would. It is never destroyed early: every callback is called exactly once,
// also when the client closes. (The public AsyncCall allocates, and may continue on either thread.)
#ifndef FLOTILLA_CLIENT_SDK_TXN_AWAIT_H_
#define FLOTILLA_CLIENT_SDK_TXN_AWAIT_H_

#include <coroutine>
#include <functional>
#include <optional>
#include <utility>

#include "client/sdk/txn/services.h"
#include "common/base/status_macros.h"
#include "flotilla/client/task.h"

// As in common/base/status_macros.h, for coroutines.
#define CO_RETURN_IF_ERROR(...)                                              \
  do {                                                                       \
    if (absl::Status flotilla_status = (__VA_ARGS__); !flotilla_status.ok()) \
      co_return flotilla_status;                                             \
  } while (false)
#define FLOTILLA_CO_ASSIGN_OR_RETURN(temporary, lhs, expression) \
  auto temporary = (expression);                                 \
  if (!temporary.ok()) co_return temporary.status();             \
  lhs = *std::move(temporary)
#define CO_ASSIGN_OR_RETURN(lhs, ...) \
  FLOTILLA_CO_ASSIGN_OR_RETURN(FLOTILLA_CONCAT(flotilla_statusor_, __LINE__), lhs, (__VA_ARGS__))

namespace flotilla::client::txn {

template <typename T, typename Start>
class CallbackAwaiter {
 public:
  explicit CallbackAwaiter(Start start) : start_(start) {}

  bool await_ready() { return false; }
  // The coroutine may have ended before this returns. If it were inlined, clang 14 could keep its
  // temporaries in the coroutine's frame.
  [[gnu::noinline]] void await_suspend(std::coroutine_handle<> coroutine) {
    start_([this, coroutine](T result) {
      result_.emplace(std::move(result));
      coroutine.resume();
    });
  }
  T await_resume() { return *std::move(result_); }

 private:
  Start start_;
  std::optional<T> result_;
};

// `co_await Await<T>(function, arguments...)` returns the T with which the function calls back.
// Pass structs as variables: GCC 12 may destroy the members of a braced temporary twice.
template <typename T, typename... Call>
auto Await(Call&&... call) {
  auto start = [&](auto done) { std::invoke(std::forward<Call>(call)..., std::move(done)); };
  return CallbackAwaiter<T, decltype(start)>(start);
}

inline auto AwaitTimestamp(Services* services, const RetryBudget& budget) {
  auto start = [services, &budget](auto done) { services->GetTimestamp(budget, std::move(done)); };
  return CallbackAwaiter<absl::StatusOr<Timestamp>, decltype(start)>(start);
}

// Starts `task` on this thread, and calls back with its result.
template <typename T>
internal::Detached Spawn(Task<absl::StatusOr<T>> task, Callback<T> callback) {
  absl::StatusOr<T> result = co_await std::move(task);
  std::move(callback)(std::move(result));
}

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_AWAIT_H_
