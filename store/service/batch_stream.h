// The handler of one batch stream (batch_commands.h). Internal to store/service.
//
// Thread: the stream's loop, but requests proceed and finish on any.
#ifndef FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_
#define FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/rpc/store_commands.h"
#include "flotilla/batch_frame.pb.h"
#include "store/service/batch_commands.h"

namespace flotilla::store {

class BatchCommands final
    : public rpc::TypedStreamHandler<batch::v1::BatchCommandsFrame, tikvpb::BatchCommandsResponse>,
      public std::enable_shared_from_this<BatchCommands> {
 public:
  using BatchCommandsFrame = batch::v1::BatchCommandsFrame;
  using BatchCommandsRequest = tikvpb::BatchCommandsRequest;
  using BatchCommandsResponse = tikvpb::BatchCommandsResponse;

  BatchCommands(CommandApis apis, rpc::InFlight* in_flight, std::shared_ptr<CommandMetrics> metrics,
                std::shared_ptr<rpc::StreamControl> control)
      : apis_(apis),
        in_flight_(in_flight),
        metrics_(std::move(metrics)),
        address_(rpc::AddressIn(control->peer())),
        control_(std::move(control)) {}
  // Releases what was still in flight on a broken stream.
  ~BatchCommands() override {
    in_flight_->Leave(outstanding_.load(), outstanding_bytes_.load(), answer_bytes_.load());
  }

  void OnMessage(BatchCommandsFrame* message) override;
  bool Fill(BatchCommandsResponse* message) override;
  bool HasFullMessage() override {
    if (last_.requests < kEnoughAnswers) return false;
    MutexLock lock(mutex_);
    return answers_.size() >= kEnoughAnswers;
  }
  bool ReadyToRead() override {
    return large_ == nullptr && outstanding_.load() < in_flight_->of_a_stream().requests &&
           outstanding_bytes_.load() < in_flight_->of_a_stream().bytes;
  }
  bool HasOutstanding() override { return outstanding_.load() != 0 || large_ != nullptr; }
  void OnClosed(const absl::Status&) override {
    large_ = nullptr;
    MutexLock lock(mutex_);
    control_.reset();
  }

 private:
  // This many answers of one region are worth a message of their own: the client can then work
  // while the store does. A client of many regions has other stores' answers to work on.
  static constexpr size_t kEnoughAnswers = 64;

  struct Item;
  // One message's requests and their responses, which the handlers point to until all are done. It
  // keeps the stream alive, and deletes itself with its last item.
  struct Batch {
    std::shared_ptr<BatchCommands> stream;
    std::vector<Item> items;
    std::atomic<size_t> left;
    size_t bytes = 0;
    env::Instant came;
    // The whole batch is refused with this status if too much was in flight.
    absl::Status refusal;
    // Null without TLS.
    auth::CallerPtr caller;

    // One of the requests, or their dispatch, is over; may delete the batch.
    void Leave();
  };
  struct Item {
    Batch* batch = nullptr;
    uint64_t id = 0;
    BatchCommandsRequest::Request request;
    BatchCommandsResponse::Response response;
    // A write's permit stays here until its handler takes it.
    std::unique_ptr<rpc::Permit> permit;
    // It has a user if the request has gone to the guard.
    UserCall call;
    const RequestKind* kind = nullptr;
    Ticket ticket;

    // May delete the batch, and the item with it.
    void Finish(const absl::Status& status);
  };
  struct Answer {
    uint64_t id;
    size_t bytes;
    env::Instant came;
    BatchCommandsResponse::Response response;
    Ticket ticket;
  };

  // The requests [from, end) of a message, which are in flight.
  void Handle(BatchCommandsFrame* message, int from, int end, size_t bytes, absl::Status refusal);
  // As much of the large message as there is room for.
  void HandleLarge();
  void AwaitRoom();
  // Sends the client the store's health: on request, and at intervals.
  void AttachFeedback(env::Instant now, BatchCommandsResponse* message);
  // Acquires the permit of a write; true if it got none, and was answered.
  bool Refuse(BatchCommand write, std::string& unparsed, Item& item);
  // Counts what the request will take beyond its size; false if that is too much, and was answered.
  bool MakeRoomToParse(const std::string& unparsed, Item& item);
  void Gather();
  // Passes on the client's address if it reads a snapshot that holds garbage collection back.
  void MaybeNameReader(const BatchCommandsRequest::Request& request);
  // Executes the item's request, which is a `command`, or answers it with the `refusal`.
  void Dispatch(BatchCommand command, const absl::Status& refusal, Item& item);
  template <typename Api, typename Request, typename Response, typename Call>
  void Run(rpc::CommandCost cost, const absl::Status& refusal, Request& request, Response* response,
           Item& item, Api* api, void (Api::*method)(const Request&, Response*, Call)) {
    const uint64_t region_id = request.context().region_id();
    last_.requests = std::exchange(last_.region, region_id) == region_id ? last_.requests + 1 : 1;
    // One word: it needs no allocation.
    const auto finish = [item = &item](absl::Status status) { item->Finish(status); };
    if (!refusal.ok() && cost != rpc::CommandCost::kControl) [[unlikely]]
      return Reply(refusal, response, finish);
    item.call = {nullptr, &request, response};
    if (const auth::Caller* const caller = item.batch->caller.get();
        caller != nullptr && caller->rights.has_value()) {
      item.call.user = caller;
      if (rpc::Done done = finish; !apis_.users->Admit(item.call, done)) return;
    }
    std::unique_ptr<rpc::Permit>* const permit = &item.permit;
    const auto start = [=, &request] {
      if constexpr (std::is_same_v<Call, rpc::Admitted>) {
        (api->*method)(request, response, {finish, std::move(*permit)});
      } else {
        (api->*method)(request, response, finish);
      }
    };
    item.kind = &KindOf<Request, Response>::kValue;
    if (apis_.tenants == nullptr || TryEnter(DemandOf(request, apis_.users->codec()), item))
        [[likely]]
      return start();
    // Other writes must not wait for their turn behind it.
    item.permit.reset();
    apis_.tenants->Wait(item.ticket, item.kind->allowed(request), [=](const absl::Status& turn) {
      turn.ok() ? start() : RefuseRequest(turn, response, finish);
    });
  }
  // Fills in the item's ticket. False: it must wait.
  bool TryEnter(const Demand& demand, Item& item);
  void Audit(const Item& item);
  void Shrink(size_t requests, size_t bytes, size_t answer_bytes = 0);
  void Push(Answer answer);
  void Close(absl::Status status);
  // Null once the stream is closed.
  std::shared_ptr<rpc::StreamControl> Control() {
    MutexLock lock(mutex_);
    return control_;
  }

  const CommandApis apis_;
  rpc::InFlight* const in_flight_;
  const std::shared_ptr<CommandMetrics> metrics_;
  const std::string address_;
  // What this stream has of in_flight_: requests until their answers are sent, and the bytes of
  // both.
  std::atomic<size_t> outstanding_{0};
  std::atomic<size_t> outstanding_bytes_{0};
  std::atomic<size_t> answer_bytes_{0};
  Mutex mutex_;
  std::shared_ptr<rpc::StreamControl> control_ ABSL_GUARDED_BY(mutex_);
  std::vector<Answer> answers_ ABSL_GUARDED_BY(mutex_);
  // Loop thread only: answers that were taken and did not fit the last message.
  std::vector<Answer> filling_;
  size_t filled_ = 0;
  // So many of the last requests were for this region.
  struct {
    uint64_t region = 0;
    size_t requests = 0;
  } last_;
  // A large message, and the first of its requests that waits for room.
  std::unique_ptr<BatchCommandsFrame> large_;
  int next_ = 0;
  std::atomic<bool> awaits_room_{false};
  env::Instant next_feedback_{};
  // As of the last message, and its last request.
  auth::CallerPtr caller_;
  std::shared_ptr<Account> account_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_
