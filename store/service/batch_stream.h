// Many requests on one stream, each answered by its id when it is done, in any order and grouping
// (public protocol: tikvpb.Tikv/BatchCommands).
//
// Reads from memory run on the stream's loop, so that thread is a resource too. In a shared store
// the requests take turns on it, by their flows.
//
// Thread: the stream's loop, but requests proceed and finish on any.
#ifndef FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_
#define FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/rpc/batch_command.h"
#include "flotilla/batch_frame.pb.h"
#include "store/service/entrance.h"
#include "store/service/message_pool.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

class BatchStream final
    : public rpc::TypedStreamHandler<batch::v1::BatchCommandsFrame, batch::v1::BatchAnswersFrame>,
      public std::enable_shared_from_this<BatchStream> {
 public:
  using Frame = batch::v1::BatchCommandsFrame;
  using Answers = batch::v1::BatchAnswersFrame;
  // What all streams of a store share.
  struct Commands;

  // The streams serve those methods of `entrance` whose messages the protocol has in its batches.
  static rpc::StreamAcceptor AcceptorFor(Entrance* entrance);
  BatchStream(Entrance* entrance, std::shared_ptr<Commands> commands,
              std::shared_ptr<MessagePool> pool, std::shared_ptr<rpc::StreamControl> control);
  // Releases what was still in flight on a broken stream.
  ~BatchStream() override;

  void OnMessage(Frame* message) override;
  bool Fill(Answers* message) override;
  bool HasFullMessage() override;
  bool ReadyToRead() override;
  bool HasOutstanding() override { return outstanding_ != 0 || large_ != nullptr; }
  void OnClosed(const absl::Status& status) override;

 private:
  struct Item;
  using ItemPtr = std::unique_ptr<Item>;

  // Handles as much of the large message as there is room for.
  void HandleLarge();
  void AwaitRoom();
  // Handles the requests [from, end) of a message, which are in flight. `refusal` says that too
  // much was in flight before.
  void Handle(Frame* message, int from, int end, const absl::Status& refusal);
  void PrefetchRegions(const Frame& message, int from, int end) const;
  // Gives the item its method and messages. Returns the reason if it is not to be executed.
  absl::Status Prepare(std::string_view unparsed, const absl::Status& refusal, Item& item);
  // Likewise for a request that is anything but one known command.
  absl::Status PrepareOther(std::string_view unparsed, const absl::Status& refusal, Item& item);
  void Start(ItemPtr item, const absl::Status& refusal);
  void MaybeAwaitTurn();
  void Finish(ItemPtr item, const absl::Status& status);
  void AddAnswer(Item& item, env::Instant now, Answers* message);
  // Sends the client the store's health: on request, and at intervals.
  void AttachFeedback(env::Instant now, Answers* message);
  void Shrink(size_t requests, size_t bytes, size_t answer_bytes = 0);
  // Null once the stream is closed.
  std::shared_ptr<rpc::StreamControl> Control();

  Entrance* const entrance_;
  rpc::InFlight* const in_flight_;
  const std::shared_ptr<Commands> commands_;
  const std::shared_ptr<MessagePool> pool_;
  const std::string address_;
  // What this stream has of `in_flight_`, until the answers are sent.
  size_t outstanding_ = 0;
  size_t request_bytes_ = 0;
  std::atomic<size_t> answer_bytes_{0};

  Mutex mutex_;
  std::shared_ptr<rpc::StreamControl> control_ ABSL_GUARDED_BY(mutex_);
  std::vector<ItemPtr> answers_ ABSL_GUARDED_BY(mutex_);
  // Answers that were taken and did not fit the last message.
  std::vector<ItemPtr> filling_;
  size_t filled_ = 0;
  rpc::FrameWriter writer_;
  // Requests that wait for their turn on the loop.
  std::deque<ItemPtr> backlog_;
  bool awaits_turn_ = false;
  // A large message, and the first of its requests that waits for room.
  std::unique_ptr<Frame> large_;
  int next_ = 0;
  std::atomic<bool> awaits_room_{false};
  env::Instant next_feedback_{};
  struct {
    auth::CallerPtr caller;
    std::shared_ptr<Account> account;
    // So many of the last requests were for this region.
    uint64_t region = 0;
    size_t requests = 0;
  } last_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_BATCH_STREAM_H_
