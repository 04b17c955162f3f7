#include "store/service/batch_stream.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/mutex.h"
#include "common/rpc/parsing_cost.h"
#include "common/rpc/store_commands.h"
#include "flotilla/batch_frame.pb.h"
#include "store/request/api_reply.h"
#include "store/service/unsupported.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {
namespace {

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
// Interval at which a stream's client gets the store's health.
constexpr env::Duration kFeedbackInterval = std::chrono::seconds(1);

}  // namespace

void BatchCommands::OnMessage(BatchCommandsFrame* message) {
  if (message->requests_size() != message->request_ids_size()) {
    Close(absl::InvalidArgumentError("request_ids and requests differ in number"));
    return;
  }
  if (message->requests().empty()) return;
  const auto control = Control();
  if (control == nullptr) return;
  if (auth::CallerPtr caller = control->caller(); caller != caller_) {
    caller_ = std::move(caller);
    account_ = nullptr;
  }
  const size_t bytes = message->ByteSizeLong();
  if (bytes > kLargeBytes || message->requests_size() > kManyRequests) {
    large_ = std::make_unique<BatchCommandsFrame>();
    large_->Swap(message);
    next_ = 0;
    return HandleLarge();
  }
  const int count = message->requests_size();
  absl::Status refusal = in_flight_->Enter(static_cast<size_t>(count), bytes);
  if (!refusal.ok()) in_flight_->Grow(static_cast<size_t>(count), bytes);
  Handle(message, 0, count, bytes, std::move(refusal));
}

void BatchCommands::HandleLarge() {
  const size_t share = std::min(kLargeShare, in_flight_->of_a_stream().bytes);
  while (next_ < large_->requests_size()) {
    // Answers wake the stream, and leave room for more.
    if (outstanding_bytes_.load() >= share) return;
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
    Handle(large_.get(), from, end, bytes, absl::OkStatus());
  }
  large_ = nullptr;
}

void BatchCommands::AwaitRoom() {
  if (awaits_room_.exchange(true)) return;
  // A stream that ends meanwhile must give back what it has in flight.
  in_flight_->AwaitRoom([weak = weak_from_this()] {
    const std::shared_ptr<BatchCommands> self = weak.lock();
    if (self == nullptr) return;
    self->awaits_room_.store(false);
    if (const auto control = self->Control(); control != nullptr) control->Wake();
  });
}

void BatchCommands::Handle(BatchCommandsFrame* message, int from, int end, size_t bytes,
                           absl::Status refusal) {
  auto* batch = new Batch;
  batch->stream = shared_from_this();
  batch->bytes = bytes;
  batch->came = metrics_->Now();
  batch->refusal = std::move(refusal);
  batch->caller = caller_;
  const auto count = static_cast<size_t>(end - from);
  batch->items.resize(count);
  // One more, so that the batch lives until all its requests were dispatched.
  batch->left = count + 1;
  outstanding_.fetch_add(count);
  outstanding_bytes_.fetch_add(bytes);
  std::unique_ptr<env::WakeGate::Hold> hold;
  for (int i = from; i < end; ++i) {
    if ((i - from) % kMaxHeldRequests == 0) hold.reset();
    Item& item = batch->items[static_cast<size_t>(i - from)];
    item.batch = batch;
    item.id = message->request_ids(i);
    std::string& unparsed = *message->mutable_requests(i);
    item.ticket.bytes = unparsed.size();
    if (const BatchCommand write = WriteIn(unparsed); write != BatchCommand::CMD_NOT_SET) {
      if (Refuse(write, unparsed, item)) continue;
      if (hold == nullptr) hold = std::make_unique<env::WakeGate::Hold>(&apis_.gates->requests);
    }
    if (!MakeRoomToParse(unparsed, item)) continue;
    const bool is_parsed = item.request.ParseFromString(unparsed);
    // Not all of a large message should be there twice.
    if (message == large_.get()) std::string().swap(unparsed);
    if (is_parsed) {
      MaybeNameReader(item.request);
      Dispatch(item.request.cmd_case(), batch->refusal, item);
    } else {
      item.Finish(absl::InvalidArgumentError(absl::StrCat(
          "request ", i, " of a batch of ", message->requests_size(), " cannot be parsed")));
    }
  }
  batch->Leave();
}

bool BatchCommands::Refuse(BatchCommand write, std::string& unparsed, Item& item) {
  absl::Status refusal = item.batch->refusal;
  if (refusal.ok()) {
    const env::Duration allowed = LocalReader::TimeOf(MaxExecutionMsIn(unparsed));
    auto permit = apis_.raw->AdmitWrite(unparsed.size(), allowed);
    refusal = permit.status();
    if (permit.ok()) item.permit = *std::move(permit);
  }
  if (refusal.ok()) return false;
  // The request is not kept. If it counted until the rest of its message is done, a flood of
  // refused writes would use up the room for which large messages wait, and starve their streams.
  item.batch->bytes -= unparsed.size();
  Shrink(0, unparsed.size());
  if (large_ != nullptr) std::string().swap(unparsed);
  Dispatch(write, refusal, item);
  Gather();
  return true;
}

bool BatchCommands::MakeRoomToParse(const std::string& unparsed, Item& item) {
  if (unparsed.size() <= rpc::kAlwaysParsedBytes) [[likely]]
    return true;
  absl::StatusOr<size_t> cost = rpc::ParsingCost(
      unparsed, *BatchCommandsRequest::Request::descriptor(), in_flight_->max_parsing_bytes());
  if (cost.ok()) {
    item.batch->bytes += *cost;
    outstanding_bytes_.fetch_add(*cost);
    in_flight_->Grow(0, *cost);
    return true;
  }
  const BatchCommand command = RefusableIn(unparsed);
  command == BatchCommand::CMD_NOT_SET ? item.Finish(cost.status())
                                       : Dispatch(command, cost.status(), item);
  return false;
}

void BatchCommands::MaybeNameReader(const BatchCommandsRequest::Request& request) {
  if (!request.has_get() && !request.has_scan() && !request.has_batchget() &&
      !request.has_coprocessor()) {
    return;
  }
  const uint64_t version =
      std::max({request.get().version(), request.scan().version(), request.batchget().version(),
                request.coprocessor().start_ts()});
  SnapshotReaders* const readers = apis_.txn->readers();
  if (readers == nullptr || !readers->WantsCaller(version)) [[likely]]
    return;
  readers->SetCaller(version, address_);
}

bool BatchCommands::TryEnter(const Demand& demand, Item& item) {
  if (!demand.is_counted) return true;
  if (account_ == nullptr || account_->tenant->id != demand.keyspace) [[unlikely]] {
    account_ =
        apis_.tenants->accounts().Find(demand.keyspace, caller_ == nullptr ? "" : caller_->name);
  }
  item.ticket.account = account_;
  item.ticket.demand = demand;
  item.ticket.came = item.batch->came;
  return apis_.tenants->TryEnter(item.ticket);
}

void BatchCommands::Audit(const Item& item) {
  AuditedRequest entries(apis_.tenants, &apis_.users->codec(), *item.ticket.account, address_);
  item.kind->audit(*item.call.request, *item.call.response, entries);
}

void BatchCommands::Gather() {
  MutexLock lock(mutex_);
  if (control_ != nullptr) control_->Gather();
}

void BatchCommands::Batch::Leave() {
  if (left.fetch_sub(1) != 1) return;
  stream->Shrink(0, bytes);
  delete this;
}

void BatchCommands::Shrink(size_t requests, size_t bytes, size_t answer_bytes) {
  outstanding_.fetch_sub(requests);
  outstanding_bytes_.fetch_sub(bytes);
  in_flight_->Leave(requests, bytes, answer_bytes);
}

void BatchCommands::Item::Finish(const absl::Status& status) {
  permit.reset();
  Batch* const owner = batch;
  const std::shared_ptr<BatchCommands> stream = owner->stream;
  if (!status.ok()) {
    // Such as another cluster's client: nothing on this stream will ever be right. The stream's
    // status is the answer, because clients misread an empty response.
    stream->Close(status);
    return owner->Leave();
  }
  if (call.user != nullptr) stream->apis_.users->Screen(call);
  if (ticket.is_audited) [[unlikely]]
    stream->Audit(*this);
  Answer answer{id, response.ByteSizeLong(), owner->came, std::move(response), std::move(ticket)};
  stream->outstanding_bytes_.fetch_add(answer.bytes);
  stream->answer_bytes_.fetch_add(answer.bytes);
  stream->in_flight_->AddAnswer(answer.bytes);
  // Before the answer wakes the stream, which may then read again.
  owner->Leave();
  stream->Push(std::move(answer));
}

void BatchCommands::Push(Answer answer) {
  std::shared_ptr<rpc::StreamControl> control;
  {
    MutexLock lock(mutex_);
    const bool was_empty = answers_.empty();
    answers_.push_back(std::move(answer));
    if (was_empty) control = control_;
  }
  if (control == nullptr) return;
  apis_.gates->responses.Pass([control = std::move(control)] { control->Wake(); });
}

void BatchCommands::Close(absl::Status status) {
  if (const auto control = Control(); control != nullptr) control->Close(std::move(status));
}

void BatchCommands::AttachFeedback(env::Instant now, BatchCommandsResponse* message) {
  for (const BatchCommandsResponse::Response& response : message->responses()) {
    if (!response.has_gethealthfeedback()) continue;
    *message->mutable_health_feedback() = response.gethealthfeedback().health_feedback();
  }
  if (!message->has_health_feedback()) {
    if (now < next_feedback_) return;
    *message->mutable_health_feedback() = apis_.raw->NextHealthFeedback();
  }
  next_feedback_ = now + kFeedbackInterval;
}

bool BatchCommands::Fill(BatchCommandsResponse* message) {
  if (large_ != nullptr) HandleLarge();
  if (filled_ == filling_.size()) {
    filling_.clear();
    filled_ = 0;
    MutexLock lock(mutex_);
    filling_.swap(answers_);
  }
  if (filling_.empty()) return false;
  const env::Instant now = metrics_->Now();
  size_t bytes = 0;
  size_t count = 0;
  while (filled_ < filling_.size() && count < kMaxAnswers && bytes < kMaxAnswerBytes) {
    Answer& answer = filling_[filled_++];
    bytes += answer.bytes;
    const Account* const account = answer.ticket.account.get();
    const bool is_success = metrics_->OnAnswer(answer.response, answer.came, now, [&] {
      return account == nullptr ? "" : apis_.tenants->accounts().LabelOf(*account);
    });
    if (account != nullptr) apis_.tenants->End(answer.ticket, !is_success, answer.bytes, now);
    message->add_request_ids(answer.id);
    message->add_responses()->Swap(&answer.response);
    ++count;
  }
  AttachFeedback(now, message);
  answer_bytes_.fetch_sub(bytes);
  Shrink(count, bytes, bytes);
  return true;
}

void BatchCommands::Dispatch(BatchCommand command, const absl::Status& refusal, Item& item) {
  using Request = BatchCommandsRequest::Request;
  Request& request = item.request;
  BatchCommandsResponse::Response& response = item.response;
  switch (command) {
#define FLOTILLA_RUN(COST, MESSAGE, FIELD, ...)                             \
  case Request::k##MESSAGE:                                                 \
    return Run(rpc::CommandCost::COST, refusal, *request.mutable_##FIELD(), \
               response.mutable_##FIELD(), item, __VA_ARGS__);
#define FLOTILLA_RAW(COST, NAME, ...) FLOTILLA_RUN(COST, __VA_ARGS__, apis_.raw, &KvApi::NAME)
#define FLOTILLA_TXN(COST, NAME, ...) FLOTILLA_RUN(COST, __VA_ARGS__, apis_.txn, &TxnApi::NAME)
    FLOTILLA_RAW_STREAM_COMMANDS(FLOTILLA_RAW)
    FLOTILLA_TXN_STREAM_COMMANDS(FLOTILLA_TXN)
#undef FLOTILLA_TXN
#undef FLOTILLA_RAW
#undef FLOTILLA_RUN
    case Request::kCoprocessor:
      return Run(rpc::CommandCost::kScan, refusal, *request.mutable_coprocessor(),
                 response.mutable_coprocessor(), item, apis_.coprocessor,
                 &CoprocessorApi::Coprocessor);
    case Request::kEmpty:
      response.mutable_empty()->set_test_id(request.empty().test_id());
      return item.Finish(absl::OkStatus());
    case Request::CMD_NOT_SET:
      RefuseUndeclared(request, &response);
      return item.Finish(absl::OkStatus());
  }
}

rpc::StreamAcceptor BatchCommandsAcceptor(CommandApis apis, rpc::InFlight* in_flight,
                                          std::shared_ptr<CommandMetrics> metrics) {
  return
      [apis, in_flight, metrics = std::move(metrics)](std::shared_ptr<rpc::StreamControl> control) {
        return std::make_shared<BatchCommands>(apis, in_flight, metrics, std::move(control));
      };
}

}  // namespace flotilla::store
