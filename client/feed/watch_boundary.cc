// The compiled side of flotilla/client/internal/watch_boundary.h.
#include "flotilla/client/internal/watch_boundary.h"

#include <string>
#include <vector>

#include "client/feed/follow.h"
#include "flotilla/client/watch.h"

namespace flotilla::client::boundary {
namespace {

using internal::Copy;
using internal::View;

static_assert(static_cast<int>(Change::Kind::kCurrent) == feed::v1::Event::Kind_MAX);

absl::Status Serve(const WatchRequest& request, const WatchCallbacks& callbacks, void* context) {
  const std::chrono::milliseconds interval(request.progress_interval_ms);
  if (interval < std::chrono::milliseconds(100) || interval > std::chrono::seconds(30)) {
    return absl::InvalidArgumentError("progress_interval must be from 100 ms to 30 s");
  }
  const feed::Options options{.ranges = {{Copy(request.range.key), Copy(request.range.value)}},
                              .after = request.after,
                              .with_contents = request.with_contents,
                              .with_old_values = request.with_old_values,
                              .by_commit = request.by_commit,
                              .progress_interval = interval};
  const auto pass = [&](const feed::Batch& batch) {
    std::vector<WatchEvent> events;
    events.reserve(batch.events.size());
    for (const feed::v1::Event& event : batch.events) {
      events.push_back({event.kind(), event.has_old_value(), View(event.key()),
                        View(event.end_key()), View(event.value()), View(event.old_value()),
                        event.timestamp(), event.until(),
                        static_cast<int64_t>(event.expire_at_ms())});
    }
    const std::string delay(batch.delay.message());
    return callbacks.on_changes(context, events.data(), events.size(), batch.resolved, View(delay));
  };
  return feed::Follow(request.raw != nullptr ? client::RangeSource::Of(request.raw)
                                             : client::RangeSource::Of(request.transactions),
                      options, Copy(request.feed), pass);
}

}  // namespace

extern "C" void flotilla_client_v1_watch(const WatchRequest* request,
                                         const WatchCallbacks* callbacks, void* context) {
  const absl::Status status = Serve(*request, *callbacks, context);
  const std::string error(status.GetPayload(internal::kTxnErrorMark).value_or(absl::Cord()));
  TxnAnswer answer;
  answer.code = static_cast<int32_t>(status.code());
  answer.message = {status.message().data(), status.message().size()};
  answer.error = View(error);
  callbacks->on_end(context, &answer);
}

}  // namespace flotilla::client::boundary
