// A coroutine type for applications that have none of their own.
//
//   Task<absl::Status> Copy(AsyncClient client, std::string from, std::string to) {
//     const auto value = co_await client.Get(from);
//     if (!value.ok()) co_return value.status();
//     co_return co_await client.Put(to, value->value_or(""));
//   }
//   absl::Status status = Copy(async, "a", "b").Future().get();
//
// Any other coroutine type can await the operations of AsyncClient just as well.
#ifndef FLOTILLA_CLIENT_TASK_H_
#define FLOTILLA_CLIENT_TASK_H_

#include <version>

#ifdef __cpp_impl_coroutine

#include <coroutine>
#include <exception>
#include <future>
#include <optional>
#include <utility>

namespace flotilla::client {

template <typename T>
class Task;

namespace internal {

// What all tasks' promises do: they begin when awaited, and end by resuming what awaits them.
class TaskPromiseBase {
 public:
  std::suspend_always initial_suspend() noexcept { return {}; }
  auto final_suspend() noexcept {
    struct ResumeAwaiting {
      bool await_ready() noexcept { return false; }
      std::coroutine_handle<> await_suspend(std::coroutine_handle<>) noexcept { return next; }
      void await_resume() noexcept {}
      std::coroutine_handle<> next;
    };
    return ResumeAwaiting{awaiting};
  }
  void unhandled_exception() noexcept { exception = std::current_exception(); }

  std::coroutine_handle<> awaiting;
  std::exception_ptr exception;
};

template <typename T>
class TaskPromise : public TaskPromiseBase {
 public:
  Task<T> get_return_object();
  template <typename U>
  void return_value(U&& value) {
    value_.emplace(std::forward<U>(value));
  }
  T Take() { return *std::move(value_); }
  void Fulfil(std::promise<T>& promise) { promise.set_value(Take()); }

 private:
  std::optional<T> value_;
};

template <>
class TaskPromise<void> : public TaskPromiseBase {
 public:
  Task<void> get_return_object();
  void return_void() {}
  void Take() {}
  void Fulfil(std::promise<void>& promise) { promise.set_value(); }
};

// A coroutine that nothing awaits: it begins at once and frees itself.
struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() noexcept { std::terminate(); }
  };
};

}  // namespace internal

// Does nothing until it is awaited or Future is called, once. Owns its coroutine: destroying a task
// that is suspended destroys what it awaits as well (async_call.h says when that is allowed).
template <typename T>
class [[nodiscard]] Task {
 public:
  using promise_type = internal::TaskPromise<T>;

  explicit Task(std::coroutine_handle<promise_type> coroutine) : coroutine_(coroutine) {}
  Task(Task&& other) noexcept : coroutine_(std::exchange(other.coroutine_, nullptr)) {}
  Task& operator=(Task&& other) noexcept {
    std::swap(coroutine_, other.coroutine_);
    return *this;
  }
  ~Task() {
    if (coroutine_) coroutine_.destroy();
  }

  // Awaited by another coroutine, which resumes where the task ends.
  auto operator co_await() && noexcept {
    struct Awaiter : End {
      decltype(auto) await_resume() {
        if (this->promise().exception) std::rethrow_exception(this->promise().exception);
        return this->promise().Take();
      }
    };
    return Awaiter{{coroutine_}};
  }

  // Runs the task on this thread up to its first suspension. The future gets its result, also when
  // the task throws an exception; it may be dropped, and the task continues.
  std::future<T> Future() && {
    std::promise<T> promise;
    std::future<T> future = promise.get_future();
    Run(std::move(*this), std::move(promise));
    return future;
  }

 private:
  // Awaits the task's end, whatever it is.
  struct End {
    bool await_ready() noexcept { return false; }
    std::coroutine_handle<> await_suspend(std::coroutine_handle<> awaiting) noexcept {
      coroutine.promise().awaiting = awaiting;
      return coroutine;
    }
    void await_resume() noexcept {}
    promise_type& promise() { return coroutine.promise(); }

    std::coroutine_handle<promise_type> coroutine;
  };

  static internal::Detached Run(Task task, std::promise<T> promise) {
    co_await End{task.coroutine_};
    promise_type& ended = task.coroutine_.promise();
    if (ended.exception) {
      promise.set_exception(ended.exception);
    } else {
      ended.Fulfil(promise);
    }
  }

  std::coroutine_handle<promise_type> coroutine_;
};

namespace internal {

template <typename T>
Task<T> TaskPromise<T>::get_return_object() {
  return Task<T>(std::coroutine_handle<TaskPromise>::from_promise(*this));
}

inline Task<void> TaskPromise<void>::get_return_object() {
  return Task<void>(std::coroutine_handle<TaskPromise>::from_promise(*this));
}

}  // namespace internal

}  // namespace flotilla::client

#endif  // __cpp_impl_coroutine

#endif  // FLOTILLA_CLIENT_TASK_H_
