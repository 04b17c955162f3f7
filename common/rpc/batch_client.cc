// Requests wait in a queue until the stream takes them, and in a table of slots until they are
// answered. A request's id is its slot and the slot's generation, so an answer that comes too late
// cannot be taken for another request's.

#include "common/rpc/batch_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/mutex.h"
#include "common/errors/region_error.h"
#include "common/rpc/batch_command.h"
#include "common/rpc/channel.h"
#include "flotilla/batch_frame.pb.h"

namespace flotilla::rpc {
namespace {

// Minimum interval between two deadline checks.
constexpr env::Duration kSweepInterval = std::chrono::milliseconds(20);
// After a failure, requests wait this long for the next connection. The address of a pod that has
// ended drops packets, so the attempt takes much longer to fail, while another store already leads.
constexpr env::Duration kReconnectWait = std::chrono::milliseconds(250);
// No request has it: generations begin at 1.
constexpr uint64_t kProbeId = 0;
// This many requests are worth a message of their own: the store can then work while the client
// does.
constexpr size_t kEnoughRequests = 64;
// A store answers all gets of a message together. If they were all that is in flight, the client
// and the store would take turns. Writes gain from larger messages, because they share log entries.
constexpr size_t kMaxGets = 2 * kEnoughRequests;

using batch::v1::BatchAnswersFrame;
using batch::v1::BatchCommandsFrame;

absl::Status ParseAnswer(const std::string& answer, const BatchClient::Command& to,
                         const std::string& address) {
  const UnparsedCommand command(answer);
  if (command.field == to.field && command.is_alone &&
      to.response->ParseFromArray(command.body.data(), static_cast<int>(command.body.size())))
      [[likely]] {
    return absl::OkStatus();
  }
  BatchClient::Response whole;
  const bool is_parsed = whole.ParseFromString(answer);
  if (is_parsed && whole.cmd_case() == BatchClient::Response::CMD_NOT_SET)
    return absl::UnimplementedError(address + " does not support the command");
  if (!is_parsed || (to.field != FrameWriter::kWhole && to.field != whole.cmd_case()))
    return errors::Undetermined("the answer of " + address + " does not fit the request");
  const auto* const arm = whole.GetDescriptor()->FindFieldByNumber(to.field);
  to.response->CopyFrom(arm == nullptr ? whole : whole.GetReflection()->GetMessage(whole, arm));
  return absl::OkStatus();
}

}  // namespace

// The table of requests that wait for an answer. Not thread-safe: its owner locks.
class BatchClient::Pending {
 public:
  struct Ended {
    Done callback;
    Command command;
    bool sent = false;
  };

  uint64_t Add(env::Instant deadline, const Command& command, Done callback) {
    if (free_.empty()) {
      free_.push_back(static_cast<uint32_t>(slots_.size()));
      slots_.emplace_back();
    }
    const uint32_t index = free_.back();
    free_.pop_back();
    Slot& slot = slots_[index];
    slot.used = true;
    slot.sent = false;
    slot.command = command;
    slot.deadline = deadline;
    slot.callback = std::move(callback);
    ++size_;
    return uint64_t{slot.generation} << 32 | index;
  }

  // Null when the request has ended already, or the next sweep will end it.
  const Command* MarkSent(uint64_t id, env::Instant now) {
    Slot* const slot = Find(id);
    if (slot == nullptr || slot->deadline <= now) return nullptr;
    slot->sent = true;
    return &slot->command;
  }

  // Null callback when the request has ended already.
  Ended Take(uint64_t id) {
    Slot* const slot = Find(id);
    return slot == nullptr ? Ended() : Free(slot);
  }

  // Ends those whose deadline is at `now` or before. Returns the soonest of the others' deadlines.
  env::Instant TakeExpired(env::Instant now, std::vector<Ended>* out) {
    env::Instant soonest = env::Instant::max();
    for (Slot& slot : slots_) {
      if (!slot.used) continue;
      if (slot.deadline <= now) {
        out->push_back(Free(&slot));
      } else {
        soonest = std::min(soonest, slot.deadline);
      }
    }
    return soonest;
  }

  void Abandon(env::Instant now) {
    for (Slot& slot : slots_) {
      if (slot.command.may_abandon || !slot.sent) slot.deadline = now;
    }
  }

  void TakeAll(std::vector<Ended>* out) {
    for (Slot& slot : slots_) {
      if (slot.used) out->push_back(Free(&slot));
    }
  }

  size_t size() const { return size_; }

 private:
  struct Slot {
    bool used = false;
    bool sent = false;
    uint32_t generation = 1;
    env::Instant deadline;
    Command command;
    Done callback;
  };

  Slot* Find(uint64_t id) {
    const uint64_t index = id & UINT32_MAX;
    if (index >= slots_.size()) return nullptr;
    Slot& slot = slots_[index];
    return slot.used && slot.generation == id >> 32 ? &slot : nullptr;
  }

  Ended Free(Slot* slot) {
    slot->used = false;
    ++slot->generation;
    free_.push_back(static_cast<uint32_t>(slot - slots_.data()));
    --size_;
    return {std::move(slot->callback), slot->command, slot->sent};
  }

  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
  size_t size_ = 0;
};

class BatchClient::Delegate final : public StreamDelegate,
                                    public std::enable_shared_from_this<Delegate> {
 public:
  Delegate(EventLoop* loop, std::shared_ptr<Channel> channel, const BatchClientOptions& options)
      : loop_(loop), channel_(std::move(channel)), options_(options) {}

  // OK when the request waits to be sent now; `done` is taken only then.
  absl::Status Enqueue(const Command& command, env::Duration timeout, Done& done);
  void Abandon() {
    const env::Instant now = loop_->clock().Now();
    {
      MutexLock lock(mutex_);
      pending_.Abandon(now);
      queue_.clear();
      queued_bytes_ = 0;
      sweep_at_ = now;
    }
    ScheduleSweep(now);
  }

  size_t pending() const {
    MutexLock lock(mutex_);
    return pending_.size();
  }

  void Connect(ConnectDone done) override;
  void OnUp() override {
    has_failed_ = false;
    MutexLock lock(mutex_);
    down_ = absl::OkStatus();
  }
  std::unique_ptr<Message> NewIncoming() const override {
    return std::make_unique<BatchAnswersFrame>();
  }
  std::unique_ptr<Message> NewOutgoing() const override {
    return std::make_unique<BatchCommandsFrame>();
  }
  bool WantsStream() override {
    MutexLock lock(mutex_);
    down_ = absl::OkStatus();
    return !queue_.empty();
  }
  bool FillNext(Message* message) override;
  // Answers on other streams cause requests on this one. If each answer led to a message for
  // every store, the messages would get smaller with each round.
  bool ExpectsMore() override {
    MutexLock lock(mutex_);
    return !queue_.empty() && queue_.size() < kEnoughRequests && pending_.size() > 1;
  }
  void OnIncoming(Message* message) override;
  void OnDown(const absl::Status& status, bool was_up) override;

 private:
  struct Queued {
    uint64_t id;
    size_t bytes;
  };

  // After a server has refused a stream, requests wait until an empty command is answered:
  //  1. A server that shuts down ends the stream, and reports that it executed nothing more.
  //  2. The client opens another one and sends a write.
  //  3. gRPC, shutting down, cancels that stream before the server sees it, and without that
  //     report. The write would be undetermined.
  enum class Probe { kNotNeeded, kNeeded, kSent };

  // Adds the ids of as many requests as fit a message, and puts their commands into `sending_`.
  void TakeQueued(BatchCommandsFrame& frame);
  // Ends all requests, and refuses further ones with `not_sent`.
  void Fail(const absl::Status& not_sent, const absl::Status& sent);
  // Sweeps at `at`, which is sweep_at_ until a sooner one is scheduled.
  void ScheduleSweep(env::Instant at);
  void Sweep(env::Instant at);

  EventLoop* const loop_;
  const std::shared_ptr<Channel> channel_;
  const BatchClientOptions options_;
  // Loop thread only: reused between messages.
  std::vector<std::pair<Pending::Ended, const std::string*>> answers_;
  std::vector<Command> sending_;
  FrameWriter writer_;
  // Loop thread only: the stream has not been up since it last broke, and the number of attempts.
  bool has_failed_ = false;
  uint64_t attempts_ = 0;

  mutable Mutex mutex_;
  Pending pending_ ABSL_GUARDED_BY(mutex_);
  std::deque<Queued> queue_ ABSL_GUARDED_BY(mutex_);
  size_t queued_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // When the deadlines are looked at: not before the first one passes, because thousands of clients
  // that wait for a busy server should not use its CPU meanwhile.
  env::Instant sweep_at_ ABSL_GUARDED_BY(mutex_) = env::Instant::max();
  // Why the stream is down, from a failure until it may connect again. Requests are refused
  // meanwhile, so that their callers can try another store instead of waiting.
  absl::Status down_ ABSL_GUARDED_BY(mutex_);
  Probe probe_ ABSL_GUARDED_BY(mutex_) = Probe::kNotNeeded;
};

absl::Status BatchClient::Delegate::Enqueue(const Command& command, env::Duration timeout,
                                            Done& done) {
  const size_t bytes = command.request->ByteSizeLong();
  const env::Instant deadline = loop_->clock().Now() + timeout;
  bool is_soonest = false;
  {
    MutexLock lock(mutex_);
    if (!down_.ok()) return down_;
    if (pending_.size() >= options_.max_pending ||
        queued_bytes_ + bytes > options_.max_queued_bytes) {
      return absl::ResourceExhaustedError(ToAbsl(
          fmt::format("{} requests ({} bytes not sent) wait for {}, the limits are {} and {} bytes",
                      pending_.size(), queued_bytes_, channel_->address(), options_.max_pending,
                      options_.max_queued_bytes)));
    }
    queue_.push_back({pending_.Add(deadline, command, std::move(done)), bytes});
    queued_bytes_ += bytes;
    is_soonest = deadline < sweep_at_;
    if (is_soonest) sweep_at_ = deadline;
  }
  if (is_soonest) ScheduleSweep(deadline);
  return absl::OkStatus();
}

void BatchClient::Delegate::Connect(ConnectDone done) {
  const uint64_t attempt = ++attempts_;
  if (has_failed_) {
    loop_->RunAfter(kReconnectWait, [weak = weak_from_this(), attempt] {
      const std::shared_ptr<Delegate> self = weak.lock();
      if (self == nullptr || !self->has_failed_ || self->attempts_ != attempt) return;
      // The attempt goes on, and nothing has been sent.
      const absl::Status status =
          absl::UnavailableError(self->channel_->address() + " has not accepted a connection yet");
      self->Fail(status, status);
    });
  }
  std::move(done)(channel_);
}

bool BatchClient::Delegate::FillNext(Message* message) {
  auto& frame = static_cast<BatchCommandsFrame&>(*message);
  writer_.Begin(frame);
  TakeQueued(frame);
  // Only this thread ends requests, so they are still there.
  for (const Command& command : sending_)
    writer_.Add(command.field, *command.request, *frame.mutable_requests());
  sending_.clear();
  return frame.requests_size() > 0;
}

void BatchClient::Delegate::TakeQueued(BatchCommandsFrame& frame) {
  size_t bytes = 0;
  size_t gets = 0;
  const env::Instant now = loop_->clock().Now();
  MutexLock lock(mutex_);
  if (probe_ == Probe::kNeeded) {
    probe_ = Probe::kSent;
    sending_.push_back({Request::kEmpty, &tikvpb::BatchCommandsEmptyRequest::default_instance()});
    frame.add_request_ids(kProbeId);
  }
  while (probe_ == Probe::kNotNeeded && !queue_.empty() &&
         sending_.size() < options_.max_batch_requests && bytes < options_.max_batch_bytes &&
         gets < kMaxGets) {
    const Queued next = queue_.front();
    queue_.pop_front();
    queued_bytes_ -= next.bytes;
    const Command* const command = pending_.MarkSent(next.id, now);
    if (command == nullptr) continue;
    bytes += next.bytes;
    if (command->field == Request::kRawGet || command->field == Request::kGet) ++gets;
    sending_.push_back(*command);
    frame.add_request_ids(next.id);
  }
}

void BatchClient::Delegate::OnIncoming(Message* message) {
  auto& frame = static_cast<BatchAnswersFrame&>(*message);
  const int count = std::min(frame.responses_size(), frame.request_ids_size());
  {
    MutexLock lock(mutex_);
    probe_ = Probe::kNotNeeded;
    for (int i = 0; i < count; ++i) {
      Pending::Ended request = pending_.Take(frame.request_ids(i));
      if (request.callback) answers_.emplace_back(std::move(request), &frame.responses(i));
    }
  }
  const env::WakeGate::Hold hold(options_.gates == nullptr ? nullptr : &options_.gates->responses);
  for (auto& [request, answer] : answers_)
    std::move(request.callback)(ParseAnswer(*answer, request.command, channel_->address()));
  answers_.clear();
  size_t kept_bytes = 0;
  for (const std::string& answer : frame.responses()) kept_bytes += answer.capacity();
  if (kept_bytes > kKeptFrameBytes) frame = BatchAnswersFrame();
}

void BatchClient::Delegate::OnDown(const absl::Status& status, bool /*was_up*/) {
  const std::string reason =
      fmt::format("the stream to {} broke: {}", channel_->address(), FromAbsl(status.message()));
  // For a caller without permission a retry is useless.
  const bool is_final = absl::IsCancelled(status) || absl::IsPermissionDenied(status) ||
                        absl::IsUnauthenticated(status);
  const absl::Status not_sent(is_final ? status.code() : absl::StatusCode::kUnavailable,
                              ToAbsl(reason));
  has_failed_ = true;
  // The timer of this attempt must not replace the reason.
  ++attempts_;
  {
    MutexLock lock(mutex_);
    if (WasNotExecuted(status) || probe_ == Probe::kSent) probe_ = Probe::kNeeded;
  }
  Fail(not_sent, WasNotExecuted(status) ? not_sent : errors::Undetermined(reason));
}

void BatchClient::Delegate::Fail(const absl::Status& not_sent, const absl::Status& sent) {
  std::vector<Pending::Ended> ended;
  {
    MutexLock lock(mutex_);
    pending_.TakeAll(&ended);
    queue_.clear();
    queued_bytes_ = 0;
    down_ = not_sent;
  }
  for (Pending::Ended& request : ended) std::move(request.callback)(request.sent ? sent : not_sent);
}

void BatchClient::Delegate::ScheduleSweep(env::Instant at) {
  loop_->RunAfter(at - loop_->clock().Now(), [weak = weak_from_this(), at] {
    if (const std::shared_ptr<Delegate> self = weak.lock()) self->Sweep(at);
  });
}

void BatchClient::Delegate::Sweep(env::Instant at) {
  // When the loop stops, the broken stream ends what still waits.
  if (loop_->stopping()) return;
  std::vector<Pending::Ended> expired;
  env::Instant next;
  {
    MutexLock lock(mutex_);
    if (at != sweep_at_) return;
    const env::Instant now = loop_->clock().Now();
    next = pending_.TakeExpired(now, &expired);
    if (next != env::Instant::max()) next = std::max(next, now + kSweepInterval);
    sweep_at_ = next;
  }
  const std::string reason = fmt::format("no answer from {} in time", channel_->address());
  for (Pending::Ended& request : expired) {
    std::move(request.callback)(request.sent ? errors::Undetermined(reason)
                                             : absl::DeadlineExceededError(ToAbsl(reason)));
  }
  if (next != env::Instant::max()) ScheduleSweep(next);
}

// Wakes the stream through a gate, which may defer that until the client and its loop are gone.
class BatchClient::GatedStream : public std::enable_shared_from_this<GatedStream> {
 public:
  GatedStream(env::WakeGate* gate, ReconnectingStream* stream) : gate_(gate), stream_(stream) {}

  void Wake() {
    if (is_deferred_.exchange(true)) return;
    gate_->Pass([self = shared_from_this()] {
      self->is_deferred_.store(false);
      MutexLock lock(self->mutex_);
      if (self->stream_ != nullptr) self->stream_->Wake();
    });
  }

  void Detach() {
    MutexLock lock(mutex_);
    stream_ = nullptr;
  }

 private:
  env::WakeGate* const gate_;
  std::atomic<bool> is_deferred_{false};
  Mutex mutex_;
  ReconnectingStream* stream_ ABSL_GUARDED_BY(mutex_);
};

BatchClient::BatchClient(EventLoop* loop, std::shared_ptr<Channel> channel,
                         const BatchClientOptions& options, env::Random random)
    : delegate_(std::make_shared<Delegate>(loop, std::move(channel), options)),
      stream_(std::make_shared<ReconnectingStream>(loop, "tikvpb.Tikv/BatchCommands",
                                                   options.backoff, random, delegate_)) {
  if (options.gates != nullptr) {
    gated_ = std::make_shared<GatedStream>(&options.gates->requests, stream_.get());
  }
  stream_->Start();
}

BatchClient::~BatchClient() {
  if (gated_ != nullptr) gated_->Detach();
  stream_->Stop();
}

void BatchClient::Send(Request request, env::Duration timeout, Callback done) {
  auto messages = std::make_unique<std::pair<Request, Response>>(std::move(request), Response());
  Command command{FrameWriter::kWhole, &messages->first, &messages->second};
  if (const int field = messages->first.cmd_case(); field != Request::CMD_NOT_SET) {
    command = {field,
               &Request::GetReflection()->GetMessage(
                   messages->first, Request::descriptor()->FindFieldByNumber(field)),
               Response::GetReflection()->MutableMessage(
                   &messages->second, Response::descriptor()->FindFieldByNumber(field))};
  }
  Send(command, timeout,
       [messages = std::move(messages), done = std::move(done)](absl::Status status) mutable {
         if (!status.ok()) return std::move(done)(std::move(status));
         std::move(done)(std::move(messages->second));
       });
}

void BatchClient::Send(const Command& command, env::Duration timeout, Done done) {
  absl::Status status = delegate_->Enqueue(command, timeout, done);
  if (!status.ok()) {
    std::move(done)(std::move(status));
    return;
  }
  if (gated_ != nullptr) return gated_->Wake();
  stream_->Wake();
}

void BatchClient::Abandon() { delegate_->Abandon(); }

size_t BatchClient::pending() const { return delegate_->pending(); }

}  // namespace flotilla::rpc
