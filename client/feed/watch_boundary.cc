// The compiled side of flotilla/client/internal/watch_boundary.h, and AdminClient's feeds.
#include "flotilla/client/internal/watch_boundary.h"

#include <string>
#include <vector>

#include "client/feed/follow.h"
#include "client/sdk/backup_jobs.h"
#include "client/sdk/boundary_client.h"
#include "client/sdk/txn/engine.h"
#include "common/base/status_macros.h"
#include "flotilla/client/watch.h"

namespace flotilla::client::boundary {

struct Stream {
  // The feed would drop a callback that is replaced, but the application's must be called.
  class Waiting {
   public:
    void Replace(void (*ready)(void*), void* context) {
      {
        MutexLock lock(mutex_);
        std::swap(ready, ready_);
        std::swap(context, context_);
      }
      const env::ApplicationCode application;
      if (ready != nullptr) ready(context);
    }

   private:
    Mutex mutex_;
    void (*ready_)(void*) ABSL_GUARDED_BY(mutex_) = nullptr;
    void* context_ ABSL_GUARDED_BY(mutex_) = nullptr;
  };

  std::shared_ptr<feed::Feed> feed;
  std::shared_ptr<const CallGuard> guard;
  std::shared_ptr<Waiting> waiting = std::make_shared<Waiting>();
};

namespace {

using internal::Copy;
using internal::View;

static_assert(static_cast<int>(Change::Kind::kCurrent) == feed::v1::Event::Kind_MAX);

const CallGuard* GuardOf(const WatchRequest& request) {
  if (request.raw != nullptr) return request.raw->guard;
  return request.transactions == nullptr ? nullptr : request.transactions->guard;
}

RangeSource SourceOf(const WatchRequest& request) {
  return request.raw != nullptr ? RangeSource::Of(request.raw)
                                : RangeSource::Of(request.transactions);
}

absl::StatusOr<feed::Options> FeedOptionsOf(const WatchRequest& request) {
  const std::chrono::milliseconds interval(request.progress_interval_ms);
  if (interval < std::chrono::milliseconds(100) || interval > std::chrono::seconds(30)) {
    return absl::InvalidArgumentError("progress_interval must be from 100 ms to 30 s");
  }
  return feed::Options{.ranges = {{Copy(request.range.key), Copy(request.range.value)}},
                       .after = request.after,
                       .with_contents = request.with_contents,
                       .with_old_values = request.with_old_values,
                       .by_commit = request.by_commit,
                       .progress_interval = interval};
}

bool Pass(const feed::Batch& batch, const WatchCallbacks& callbacks, void* context) {
  std::vector<WatchEvent> events;
  events.reserve(batch.events.size());
  for (const feed::v1::Event& event : batch.events) {
    events.push_back({event.kind(), event.has_old_value(), View(event.key()), View(event.end_key()),
                      View(event.value()), View(event.old_value()), event.timestamp(),
                      event.until(), static_cast<int64_t>(event.expire_at_ms())});
  }
  const std::string delay(batch.delay.message());
  const env::ApplicationCode application;
  return callbacks.on_changes(context, events.data(), events.size(), batch.resolved, View(delay));
}

void End(const absl::Status& status, const WatchCallbacks& callbacks, void* context) {
  const std::string error(status.GetPayload(internal::kTxnErrorMark).value_or(absl::Cord()));
  TxnAnswer answer;
  answer.code = static_cast<int32_t>(status.code());
  answer.message = {status.message().data(), status.message().size()};
  answer.error = View(error);
  const env::ApplicationCode application;
  callbacks.on_end(context, &answer);
}

absl::Status Serve(const WatchRequest& request, const WatchCallbacks& callbacks, void* context) {
  RETURN_IF_ERROR(CallGuard::CheckBlockingCall(GuardOf(request)));
  ASSIGN_OR_RETURN(const feed::Options options, FeedOptionsOf(request));
  return feed::Follow(SourceOf(request), options, Copy(request.feed),
                      [&](const feed::Batch& batch) { return Pass(batch, callbacks, context); });
}

absl::StatusOr<Stream*> OpenStream(const WatchRequest& request) {
  RETURN_IF_ERROR(CallGuard::CheckCall(GuardOf(request)));
  if (request.feed.size > 0) {
    return absl::InvalidArgumentError(
        "a ChangeStream takes no WatchOptions::feed; use Watch, or resume with `after`");
  }
  ASSIGN_OR_RETURN(const feed::Options options, FeedOptionsOf(request));
  ASSIGN_OR_RETURN(auto feed, feed::Feed::Open(SourceOf(request), options));
  return new Stream{std::move(feed), CallGuard::Share(GuardOf(request))};
}

absl::Status TakeFrom(Stream& stream, const WatchCallbacks& callbacks, void* context) {
  RETURN_IF_ERROR(CallGuard::CheckCall(stream.guard.get()));
  ASSIGN_OR_RETURN(const std::optional<feed::Batch> batch, stream.feed->Take());
  if (batch.has_value()) Pass(*batch, callbacks, context);
  return absl::OkStatus();
}

absl::Status ServeFeeds(const AdminCall& call) {
  Admin& admin = call.connection.admin();
  if (call.request.command == AdminCommand::kCreateFeed) {
    return feed::CreateNamed(admin.pd(), call.text(0), call.numbers()[0]).status();
  }
  if (call.request.command == AdminCommand::kDeleteFeed) {
    return feed::DeleteNamed(admin.gc(), call.text(0));
  }
  ASSIGN_OR_RETURN(const auto jobs, GetBackupJobs(admin.pd()));
  for (const auto& feed : jobs.feeds()) {
    call.AddRow({feed.name()}, {feed.position(), static_cast<uint64_t>(feed.lag_ms())});
  }
  return absl::OkStatus();
}

}  // namespace

extern "C" {

void flotilla_client_v1_watch(const WatchRequest* request, const WatchCallbacks* callbacks,
                              void* context) {
  const env::LibraryCode library;
  End(Serve(*request, *callbacks, context), *callbacks, context);
}

Stream* flotilla_client_v1_stream_open(const WatchRequest* request, Done done, void* context) {
  const env::LibraryCode library;
  const absl::StatusOr<Stream*> stream = OpenStream(*request);
  if (!stream.ok()) Report(stream.status(), done, context);
  return stream.value_or(nullptr);
}

void flotilla_client_v1_stream_take(Stream* stream, const WatchCallbacks* callbacks,
                                    void* context) {
  const env::LibraryCode library;
  End(TakeFrom(*stream, *callbacks, context), *callbacks, context);
}

void flotilla_client_v1_stream_wait(Stream* stream, void (*ready)(void*), void* context) {
  const env::LibraryCode library;
  // A callback may close the stream.
  const Stream kept = *stream;
  kept.waiting->Replace(ready, context);
  auto wake = [waiting = kept.waiting] { waiting->Replace(nullptr, nullptr); };
  CallGuard::CheckCall(kept.guard.get()).ok() ? kept.feed->WhenReady(wake) : wake();
}

void flotilla_client_v1_stream_close(Stream* stream) {
  const env::LibraryCode library;
  if (!CallGuard::MayRelease(stream->guard.get(), "ChangeStream")) {
    CallGuard::Leak(stream);
    return;
  }
  stream->feed->Cancel();
  delete stream;
}

void flotilla_client_v1_admin_feeds(Client* connection, const AdminRequest* request,
                                    void* context) {
  AdminCall::Run(connection, request, context, ServeFeeds);
}

}  // extern "C"

}  // namespace flotilla::client::boundary
