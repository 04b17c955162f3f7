// GET /watch/raw and GET /watch/txn: a feed as server-sent events.
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/feed/feed.h"
#include "client/toolkit/feed_text.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"

namespace flotilla::web::data {
namespace {

// It takes the next batch only when the socket has taken the previous one. It is kept alive by the
// callback that it waits for.
class EventStream : public std::enable_shared_from_this<EventStream> {
 public:
  EventStream(Request request, const Arguments& arguments, std::shared_ptr<feed::Feed> feed)
      : request_(std::move(request)),
        form_(arguments.form),
        by_commit_(arguments.by_commit),
        has_contents_(arguments.contents),
        needs_reset_(arguments.contents),
        feed_(std::move(feed)) {}
  ~EventStream() {
    feed_->Cancel();
    Hold({});
  }

  void Next() {
    Hold({});
    feed_->WhenReady([self = shared_from_this()] { self->OnReady(); });
  }

 private:
  // A backlog comes as one batch, whose text could exceed the server's limit of unsent bytes.
  static constexpr size_t kWriteBytes = 256 << 10;

  // Slow clients then leave all feeds less room to read ahead.
  void Hold(feed::Batch batch) {
    *request_.feed_bytes -= std::exchange(held_bytes_, 0);
    batch_ = std::move(batch);
    sent_ = 0;
    for (const feed::v1::Event& event : batch_.events) {
      held_bytes_ += sizeof(event) + event.ByteSizeLong();
    }
    *request_.feed_bytes += held_bytes_;
  }

  void OnReady() {
    Call& call = *request_.call;
    absl::StatusOr<std::optional<feed::Batch>> taken = feed_->Take();
    if (!taken.ok()) return call.FailWithEvent(taken.status());
    if (!taken->has_value()) return Next();
    Hold(**std::move(taken));
    if (!call.has_responded()) {
      if (!batch_.delay.ok()) return call.FailWithEvent(batch_.delay);
      call.BeginEvents();
    }
    Send();
  }

  void Send() {
    request_.json_thread->Run(std::min(held_bytes_, kWriteBytes), [self = shared_from_this()] {
      self->request_.call->Write(self->FormatSome(), [self](bool is_written) {
        if (is_written) self->sent_ < self->batch_.events.size() ? self->Send() : self->Next();
      });
    });
  }

  // An id is a position up to which the client has all changes. So a client that reconnects during
  // the contents has none, and gets them again.
  std::optional<uint64_t> IdOf(size_t index) const {
    if (!by_commit_ || (has_contents_ && resolved_ == 0)) return std::nullopt;
    const uint64_t id = feed::PositionFrom(feed_->cluster(), batch_.events[index].timestamp());
    const bool is_last =
        index + 1 == batch_.events.size() || batch_.events[index + 1].timestamp() > id;
    return is_last && id > resolved_ && id <= batch_.resolved ? std::optional(id) : std::nullopt;
  }

  std::string FormatSome() {
    std::string text;
    const auto out = std::back_inserter(text);
    if (std::exchange(needs_reset_, false)) text += "event: reset\ndata: {\"type\":\"reset\"}\n\n";
    for (; sent_ < batch_.events.size(); ++sent_) {
      if (text.size() >= kWriteBytes) return text;
      const feed::v1::Event& event = batch_.events[sent_];
      if (const auto id = IdOf(sent_)) fmt::format_to(out, "id: {}\n", *id);
      fmt::format_to(out, "event: {}\ndata: {}\n\n", toolkit::EventType(event),
                     toolkit::EventToJson(event, form_));
    }
    if (batch_.resolved > resolved_) {
      resolved_ = batch_.resolved;
      fmt::format_to(out, "id: {}\nevent: resolved\ndata: {}\n\n", resolved_,
                     toolkit::ResolvedToJson(resolved_));
    }
    if (!batch_.delay.ok()) {
      fmt::format_to(out, "event: delay\ndata: {}\n\n", ToApiError(batch_.delay).ToJson());
    }
    return text;
  }

  const Request request_;
  const toolkit::ByteForm form_;
  const bool by_commit_;
  const bool has_contents_;
  bool needs_reset_;
  const std::shared_ptr<feed::Feed> feed_;
  feed::Batch batch_;
  // The number of its events that are formatted.
  size_t sent_ = 0;
  size_t held_bytes_ = 0;
  // The last one that was sent.
  uint64_t resolved_ = 0;
};

}  // namespace

absl::Status WatchKeys(const Request& request) {
  const Call& call = *request.call;
  ASSIGN_OR_RETURN(Arguments arguments,
                   ParseArguments(call.query(), {"hex", "prefix", "start", "end", "after",
                                                 "contents", "old_values", "order"}));
  if (const auto id = call.request().Header("last-event-id"); id && !id->empty()) {
    ASSIGN_OR_RETURN(arguments.after, ParseRevision("Last-Event-ID", *id));
    arguments.contents = false;
  }
  const client::Range range = arguments.range.value_or(client::Range());
  const Keyspace& keyspace = call.keyspace();
  // A server has many feeds, so each reads less ahead than that of a command.
  ASSIGN_OR_RETURN(
      std::shared_ptr<feed::Feed> feed,
      feed::Feed::Open(request.keys.space == Space::kRaw
                           ? client::RangeSource::Of(keyspace.raw->core())
                           : client::RangeSource::Of((*keyspace.transactions)->engine()),
                       {.ranges = {{range.start, range.end}},
                        .after = arguments.after,
                        .with_contents = arguments.contents,
                        .with_old_values = arguments.old_values,
                        .by_commit = arguments.by_commit,
                        .piece_bytes = 256 << 10,
                        .shared_bytes = request.feed_bytes}));
  // The client may leave before a store has accepted the feed.
  request.call->WatchClient();
  request.call->WhenClosed([feed] { feed->Cancel(); });
  std::make_shared<EventStream>(request, arguments, std::move(feed))->Next();
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
