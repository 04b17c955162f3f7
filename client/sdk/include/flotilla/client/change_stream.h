// Watch (watch.h) without a thread of its own, for coroutines and callbacks.
//
//   absl::StatusOr<ChangeStream> stream = ChangeStream::Open(*client, options);
//   while (stream.ok()) {
//     const absl::StatusOr<Changes> changes = co_await stream->Next(stop_token);
//     ...
//   }
#ifndef FLOTILLA_CLIENT_CHANGE_STREAM_H_
#define FLOTILLA_CLIENT_CHANGE_STREAM_H_

#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "flotilla/client/async_call.h"
#include "flotilla/client/task.h"
#include "flotilla/client/watch.h"

namespace flotilla::client {

// A movable handle, which must be destroyed before its client. One call at a time; none blocks.
class ChangeStream {
 public:
  // They refuse WatchOptions::feed: save Changes::resolved yourself, and resume with `after`.
  // `executor` resumes coroutines; without it the client's threads do.
  static absl::StatusOr<ChangeStream> Open(RawClient& client, const WatchOptions& options,
                                           CoroutineExecutor executor = {}) {
    return Open(internal::RequestOf(client.core(), nullptr, options), std::move(executor));
  }
  static absl::StatusOr<ChangeStream> Open(TxnClient& client, const WatchOptions& options,
                                           CoroutineExecutor executor = {}) {
    return Open(internal::RequestOf(nullptr, client.engine(), options), std::move(executor));
  }

  // What has come since the last call, if anything. A failure is final, as that of Watch.
  absl::StatusOr<std::optional<Changes>> Take() {
    std::optional<Changes> taken;
    const OnChanges keep = [&taken](const Changes& changes) {
      return (taken = changes).has_value();
    };
    internal::WatchCaller caller{keep};
    boundary::flotilla_client_v1_stream_take(stream_.get(), &caller.callbacks, &caller);
    if (!caller.status.ok()) return caller.status;
    return taken;
  }
  // Calls back once, when Take may have something, or when another call replaces this one.
  void WhenReady(absl::AnyInvocable<void() &&> callback) {
    using Callback = absl::AnyInvocable<void() &&>;
    const auto call = [](void* context) {
      std::move (*std::unique_ptr<Callback>(static_cast<Callback*>(context)))();
    };
    boundary::flotilla_client_v1_stream_wait(stream_.get(), call,
                                             new Callback(std::move(callback)));
  }

#ifdef __cpp_impl_coroutine
  // The next changes, or a later `resolved` or `delay` without events. Cancelled after a stop
  // request, which loses nothing: the next call goes on from there.
  Task<absl::StatusOr<Changes>> Next(std::stop_token stop = {}) {
    while (!stop.stop_requested()) {
      absl::StatusOr<std::optional<Changes>> taken = Take();
      if (!taken.ok()) co_return taken.status();
      if (taken->has_value()) co_return **std::move(taken);
      (co_await Ready().StopWith(stop)).IgnoreError();
    }
    co_return absl::CancelledError("stopped");
  }
#endif

 private:
  struct Close {
    void operator()(boundary::Stream* stream) const {
      boundary::flotilla_client_v1_stream_close(stream);
    }
  };

  ChangeStream(boundary::Stream* stream, CoroutineExecutor executor)
      : stream_(stream), executor_(std::move(executor)) {}

  static absl::StatusOr<ChangeStream> Open(const boundary::WatchRequest& request,
                                           CoroutineExecutor executor) {
    absl::Status failure;
    boundary::Stream* const stream =
        boundary::flotilla_client_v1_stream_open(&request, internal::KeepStatus, &failure);
    if (stream == nullptr) return failure;
    return ChangeStream(stream, std::move(executor));
  }
  AsyncCall<absl::Status> Ready() {
    auto start = [this](auto done) {
      WhenReady([done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
    };
    return {CallKind::kRead, start, executor_};
  }

  std::unique_ptr<boundary::Stream, Close> stream_;
  CoroutineExecutor executor_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CHANGE_STREAM_H_
