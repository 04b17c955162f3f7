#include "store/service/batch_stream.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "common/base/status_macros.h"
#include "common/rpc/parsing_cost.h"
#include "store/request/local_reader.h"
#include "store/service/unsupported.h"

namespace flotilla::store {
namespace {

using tikvpb::BatchCommandsRequest;
using tikvpb::BatchCommandsResponse;

// What goes into one message.
constexpr size_t kMaxAnswers = 1024;
constexpr size_t kMaxAnswerBytes = 1 << 20;
// Clients pack whatever they have into one message, and to send a large one again costs more than
// to keep it: it is handled in pieces of this size, as there is room for them, instead of being
// refused.
constexpr size_t kLargeBytes = 1 << 20;
constexpr int kManyRequests = 8192;
// What a stream has in flight of a large message. A client has four streams, and a store lets so
// many writes wait (WriteLimits::max_waiting_bytes).
constexpr size_t kLargeShare = 24 << 20;
// Raft workers are woken after so many requests of a message at the latest.
constexpr int kMaxHeldRequests = 128;
// The regions of so many requests are loaded into the CPU's cache together.
constexpr int kPrefetched = 16;
// Interval at which a stream's client gets the store's health.
constexpr env::Duration kFeedbackInterval = std::chrono::seconds(1);
// This many answers of one region are worth a message of their own: the client can then work
// while the store does. A client of many regions has other stores' answers to work on.
constexpr size_t kEnoughAnswers = 64;

absl::Status Unparsable() {
  return absl::InvalidArgumentError("a request of the batch cannot be parsed");
}

}  // namespace

struct BatchStream::Commands {
  const Method* Find(int field) const {
    const auto index = static_cast<size_t>(field);
    return index < by_field.size() ? by_field[index] : nullptr;
  }

  std::vector<const Method*> by_field;
  rpc::RegionErrorCounters region_errors;
};

struct BatchStream::Item final : Call {
  explicit Item(BatchStream* of) : stream(of) {}
  void Finish(std::unique_ptr<Call> self, absl::Status status) override {
    const std::shared_ptr<BatchStream> held = std::move(keeps_stream);
    held->Finish(ItemPtr(static_cast<Item*>(self.release())), status);
  }
  std::string address() const override { return stream->address_; }

  BatchStream* const stream;
  // It is set while a handler has the item.
  std::shared_ptr<BatchStream> keeps_stream;
  std::unique_ptr<MessagePool::Messages> messages;
  // The response of an item without a method.
  std::unique_ptr<BatchCommandsResponse::Response> whole;
  int field = rpc::FrameWriter::kWhole;
  uint64_t id = 0;
  // These two count as in flight.
  size_t request_bytes = 0;
  size_t answer_bytes = 0;
};

rpc::StreamAcceptor BatchStream::AcceptorFor(Entrance* entrance) {
  auto commands = std::make_shared<Commands>(Commands{{}, {entrance->parts().metrics, "store"}});
  const google::protobuf::Descriptor& answers = *BatchCommandsResponse::Response::descriptor();
  for (int i = 0; i < answers.field_count(); ++i) {
    for (const auto& method : entrance->methods().all()) {
      const Method::Facts& facts = method->facts();
      if (facts.response->GetDescriptor() != answers.field(i)->message_type() ||
          !facts.rpc.name.starts_with("tikvpb.Tikv/"))
        continue;
      // The server checks the roles only for the stream as a whole.
      CHECK(facts.rpc.callers.has_users && facts.rpc.callers.roles.Meets(tls::Role::kClient))
          << facts.rpc.name;
      const auto field = static_cast<size_t>(answers.field(i)->number());
      commands->by_field.resize(std::max(commands->by_field.size(), field + 1));
      commands->by_field[field] = method.get();
    }
  }
  // Each loop makes a pool in its copy of the function.
  return [entrance, commands, pool = std::shared_ptr<MessagePool>()](
             std::shared_ptr<rpc::StreamControl> control) mutable {
    if (pool == nullptr) pool = std::make_shared<MessagePool>();
    return std::make_shared<BatchStream>(entrance, commands, pool, std::move(control));
  };
}

BatchStream::BatchStream(Entrance* entrance, std::shared_ptr<Commands> commands,
                         std::shared_ptr<MessagePool> pool,
                         std::shared_ptr<rpc::StreamControl> control)
    : entrance_(entrance),
      in_flight_(entrance->parts().in_flight),
      commands_(std::move(commands)),
      pool_(std::move(pool)),
      address_(rpc::AddressIn(control->peer())),
      control_(std::move(control)) {}

BatchStream::~BatchStream() { Shrink(outstanding_, request_bytes_, answer_bytes_); }

bool BatchStream::ReadyToRead() {
  const rpc::InFlightLimits& limits = in_flight_->of_a_stream();
  return large_ == nullptr && backlog_.size() <= rpc::kRequestsOfTurn &&
         outstanding_ < limits.requests && request_bytes_ + answer_bytes_ < limits.bytes;
}

void BatchStream::OnMessage(Frame* message) {
  const auto control = Control();
  if (control == nullptr) return;
  const int count = message->requests_size();
  if (count != message->request_ids_size()) {
    return control->Close(absl::InvalidArgumentError("request_ids and requests differ in number"));
  }
  if (count == 0) return;
  if (auth::CallerPtr caller = control->caller(); caller != last_.caller) {
    last_.caller = std::move(caller);
    last_.account = nullptr;
  }
  size_t bytes = 0;
  for (const std::string& request : message->requests()) bytes += request.size();
  if (bytes > kLargeBytes || count > kManyRequests) {
    large_ = std::make_unique<Frame>();
    large_->Swap(message);
    next_ = 0;
    return HandleLarge();
  }
  const absl::Status refusal = in_flight_->Enter(static_cast<size_t>(count), bytes);
  if (!refusal.ok()) in_flight_->Grow(static_cast<size_t>(count), bytes);
  Handle(message, 0, count, refusal);
}

void BatchStream::HandleLarge() {
  const size_t share = std::min(kLargeShare, in_flight_->of_a_stream().bytes);
  while (next_ < large_->requests_size()) {
    // Answers wake the stream, and leave room for more.
    if (request_bytes_ + answer_bytes_ >= share) return;
    const int from = next_;
    size_t bytes = 0;
    int end = from;
    for (; end < std::min(large_->requests_size(), from + kManyRequests); ++end) {
      const size_t more = large_->requests(end).size();
      if (end > from && bytes + more > kLargeBytes) break;
      bytes += more;
    }
    if (!in_flight_->TryEnter(static_cast<size_t>(end - from), bytes)) return AwaitRoom();
    next_ = end;
    Handle(large_.get(), from, end, absl::OkStatus());
  }
  large_ = nullptr;
}

void BatchStream::AwaitRoom() {
  if (awaits_room_.exchange(true)) return;
  // A stream that ends meanwhile must give back what it has in flight.
  in_flight_->AwaitRoom([weak = weak_from_this()] {
    const std::shared_ptr<BatchStream> self = weak.lock();
    if (self == nullptr) return;
    self->awaits_room_.store(false);
    if (const auto control = self->Control(); control != nullptr) control->Wake();
  });
}

void BatchStream::Handle(Frame* message, int from, int end, const absl::Status& refusal) {
  const Entrance::Parts& store = entrance_->parts();
  const env::Instant now = store.clock->Now();
  const bool takes_turns = store.sharing->IsShared(now);
  outstanding_ += static_cast<size_t>(end - from);
  for (int first = from; first < end; first += kMaxHeldRequests) {
    std::optional<env::WakeGate::Hold> hold;
    for (int i = first; i < std::min(end, first + kMaxHeldRequests); ++i) {
      if ((i - from) % kPrefetched == 0) PrefetchRegions(*message, i, end);
      std::string& unparsed = *message->mutable_requests(i);
      auto item = std::make_unique<Item>(this);
      item->id = message->request_ids(i);
      item->caller = last_.caller;
      item->charge.came = item->ticket.last = now;
      item->charge.bytes = item->request_bytes = unparsed.size();
      request_bytes_ += unparsed.size();
      const absl::Status status = Prepare(unparsed, refusal, *item);
      // Not all of a large message should be there twice.
      if (message == large_.get()) std::string().swap(unparsed);
      if (item->method == nullptr) [[unlikely]] {
        Finish(std::move(item), status);
      } else if (takes_turns && status.ok()) {
        backlog_.push_back(std::move(item));
      } else {
        if (!hold.has_value() && item->method->is_queued_write())
          hold.emplace(&store.gates->requests);
        Start(std::move(item), status);
      }
    }
  }
  MaybeAwaitTurn();
}

void BatchStream::PrefetchRegions(const Frame& message, int from, int end) const {
  const RegionIndex* const index = entrance_->parts().regions;
  // A region that has had several requests in a row is likely to have the next ones too.
  if (index == nullptr || last_.requests > 2) return;
  std::array<RegionId, kPrefetched> regions;
  const auto count = static_cast<size_t>(std::min(end - from, kPrefetched));
  for (size_t i = 0; i < count; ++i) {
    const rpc::UnparsedCommand command(message.requests(from + static_cast<int>(i)));
    regions[i] = RegionId(command.RegionId());
  }
  index->Prefetch(std::span(regions).first(count));
}

absl::Status BatchStream::Prepare(std::string_view unparsed, const absl::Status& refusal,
                                  Item& item) {
  const rpc::UnparsedCommand command(unparsed);
  const Method* const method = commands_->Find(command.field);
  if (method == nullptr || !command.is_alone) [[unlikely]]
    return PrepareOther(unparsed, refusal, item);
  const Method::Facts& facts = method->facts();
  item.method = method;
  item.field = command.field;
  item.messages = pool_->Take(static_cast<size_t>(command.field), *facts.request, *facts.response,
                              unparsed.size());
  item.response = item.messages->response.get();
  absl::Status status = facts.is_limited ? refusal : absl::OkStatus();
  if (!status.ok() && facts.work == WorkClass::kUrgent && in_flight_->HasReserve())
    status = absl::OkStatus();
  if (status.ok() && method->is_queued_write()) {
    status = entrance_->Admit(*method, unparsed.size(),
                              LocalReader::TimeOf(command.MaxExecutionMs()), item.charge.came);
  }
  if (!status.ok()) [[unlikely]] {
    // Otherwise a flood of refused writes would use up the room for which large messages wait.
    Shrink(0, std::exchange(item.request_bytes, 0));
    if (const auto control = Control(); control != nullptr && method->is_queued_write())
      control->Gather();
    return status;
  }
  if (unparsed.size() > rpc::kAlwaysParsedBytes) [[unlikely]] {
    ASSIGN_OR_RETURN(const size_t cost,
                     rpc::ParsingCost(command.body, *facts.request->GetDescriptor(),
                                      in_flight_->max_parsing_bytes()));
    item.request_bytes += cost;
    request_bytes_ += cost;
    in_flight_->Grow(0, cost);
  }
  item.request = item.messages->request;
  if (!item.request->ParseFromArray(command.body.data(), static_cast<int>(command.body.size()))) {
    item.method = nullptr;
    return Unparsable();
  }
  const uint64_t region = method->ContextOf(*item.request)->region_id();
  last_.requests = std::exchange(last_.region, region) == region ? last_.requests + 1 : 1;
  return entrance_->Examine(item, last_.account);
}

absl::Status BatchStream::PrepareOther(std::string_view unparsed, const absl::Status& refusal,
                                       Item& item) {
  BatchCommandsRequest::Request request;
  if (unparsed.size() > rpc::kAlwaysParsedBytes) {
    RETURN_IF_ERROR(
        rpc::ParsingCost(unparsed, *request.GetDescriptor(), in_flight_->max_parsing_bytes())
            .status());
  }
  if (!request.ParseFromArray(unparsed.data(), static_cast<int>(unparsed.size())))
    return Unparsable();
  if (commands_->Find(request.cmd_case()) != nullptr) {
    request.GetReflection()->MutableUnknownFields(&request)->Clear();
    return Prepare(request.SerializeAsString(), refusal, item);
  }
  item.whole = std::make_unique<BatchCommandsResponse::Response>();
  item.response = item.whole.get();
  request.has_empty() ? item.whole->mutable_empty()->set_test_id(request.empty().test_id())
                      : RefuseUndeclared(request, item.whole.get());
  return absl::OkStatus();
}

void BatchStream::Start(ItemPtr item, const absl::Status& refusal) {
  item->keeps_stream = shared_from_this();
  entrance_->Start(Responder(std::move(item)), refusal);
}

void BatchStream::MaybeAwaitTurn() {
  if (backlog_.empty() || std::exchange(awaits_turn_, true)) return;
  const size_t count = std::min(backlog_.size(), rpc::kRequestsOfTurn);
  Control()->AwaitTurn(backlog_.front()->ticket.flow, count,
                       [this, weak = weak_from_this(), count] {
                         const std::shared_ptr<BatchStream> self = weak.lock();
                         if (self == nullptr || backlog_.empty()) return;
                         const env::Instant now = entrance_->parts().clock->Now();
                         const env::WakeGate::Hold hold(&entrance_->parts().gates->requests);
                         for (size_t i = 0; i < count; ++i) {
                           EndStage(&backlog_.front()->ticket, Ticket::kTurn, now);
                           Start(std::move(backlog_.front()), absl::OkStatus());
                           backlog_.pop_front();
                         }
                         awaits_turn_ = false;
                         // The stream may read again.
                         Control()->Wake();
                         MaybeAwaitTurn();
                       });
}

void BatchStream::Finish(ItemPtr item, const absl::Status& status) {
  if (!status.ok()) {
    // Such as another cluster's client: nothing on this stream will ever be right. The stream's
    // status is the answer, because clients misread an empty response.
    if (const auto control = Control()) control->Close(status);
    return;
  }
  if (item->request != nullptr) entrance_->OnAnswered(*item);
  item->answer_bytes = item->response->ByteSizeLong();
  if (item->answer_bytes > 0) {
    answer_bytes_ += item->answer_bytes;
    in_flight_->AddAnswer(item->answer_bytes);
  }
  std::shared_ptr<rpc::StreamControl> control;
  {
    MutexLock lock(mutex_);
    if (answers_.empty()) control = control_;
    answers_.push_back(std::move(item));
  }
  if (control == nullptr) return;
  entrance_->parts().gates->responses.Pass([control = std::move(control)] { control->Wake(); });
}

bool BatchStream::HasFullMessage() {
  if (last_.requests < kEnoughAnswers) return false;
  MutexLock lock(mutex_);
  return answers_.size() >= kEnoughAnswers;
}

bool BatchStream::Fill(Answers* message) {
  writer_.Begin(*message);
  if (large_ != nullptr) HandleLarge();
  if (filled_ == filling_.size()) {
    filling_.clear();
    filled_ = 0;
    MutexLock lock(mutex_);
    filling_.swap(answers_);
  }
  if (filling_.empty()) return false;
  const env::Instant now = entrance_->parts().clock->Now();
  size_t count = 0;
  size_t request_bytes = 0;
  size_t answer_bytes = 0;
  for (; filled_ < filling_.size() && count < kMaxAnswers && answer_bytes < kMaxAnswerBytes;
       ++count) {
    const ItemPtr item = std::move(filling_[filled_++]);
    request_bytes += item->request_bytes;
    answer_bytes += item->answer_bytes;
    AddAnswer(*item, now, message);
  }
  AttachFeedback(now, message);
  Shrink(count, request_bytes, answer_bytes);
  return true;
}

void BatchStream::AddAnswer(Item& item, env::Instant now, Answers* message) {
  using Response = BatchCommandsResponse::Response;
  message->add_request_ids(item.id);
  writer_.Add(item.field, *item.response, *message->mutable_responses());
  if (item.method == nullptr) [[unlikely]]
    return;
  // A command has the same metrics as the unary call, which the server counts.
  const rpc::MethodMetrics& metrics = item.method->facts().metrics;
  metrics.requests.Increment();
  metrics.OnEnded(entrance_->End(item, absl::OkStatus(), item.answer_bytes, now),
                  env::Seconds(now - item.charge.came));
  if (const errorpb::Error* error = item.method->RegionErrorIn(*item.response))
    commands_->region_errors.Count(*error);
  if (item.field == Response::kGetHealthFeedback) [[unlikely]] {
    *message->mutable_health_feedback() =
        static_cast<const kvrpcpb::GetHealthFeedbackResponse&>(*item.response).health_feedback();
  }
  const bool is_plain = item.field == Response::kRawGet || item.field == Response::kRawPut;
  pool_->Return(static_cast<size_t>(item.field), std::move(item.messages),
                item.request_bytes + item.answer_bytes, is_plain);
}

void BatchStream::AttachFeedback(env::Instant now, Answers* message) {
  if (!message->has_health_feedback()) {
    if (now < next_feedback_) return;
    *message->mutable_health_feedback() = entrance_->parts().health();
  }
  next_feedback_ = now + kFeedbackInterval;
}

void BatchStream::Shrink(size_t requests, size_t bytes, size_t answer_bytes) {
  outstanding_ -= requests;
  request_bytes_ -= bytes;
  answer_bytes_ -= answer_bytes;
  in_flight_->Leave(requests, bytes + answer_bytes, answer_bytes);
}

void BatchStream::OnClosed(const absl::Status& /*status*/) {
  large_ = nullptr;
  backlog_.clear();
  MutexLock lock(mutex_);
  control_.reset();
}

std::shared_ptr<rpc::StreamControl> BatchStream::Control() {
  MutexLock lock(mutex_);
  return control_;
}

}  // namespace flotilla::store
