// Clients of the batch stream that work with whole messages.
#ifndef FLOTILLA_TESTS_STORE_SERVICE_STREAM_CLIENTS_H_
#define FLOTILLA_TESTS_STORE_SERVICE_STREAM_CLIENTS_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "flotilla/batch_frame.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

// Sends one message, whatever is in it.
class FrameSender final : public rpc::ClientStreamHandler {
 public:
  explicit FrameSender(batch::v1::BatchCommandsFrame frame) : frame_(std::move(frame)) {}

  std::unique_ptr<google::protobuf::Message> NewIncoming() const override {
    return std::make_unique<tikvpb::BatchCommandsResponse>();
  }
  std::unique_ptr<google::protobuf::Message> NewOutgoing() const override {
    return std::make_unique<batch::v1::BatchCommandsFrame>();
  }
  void OnIncoming(google::protobuf::Message*) override {}
  bool FillNext(google::protobuf::Message* message) override {
    if (std::exchange(sent_, true)) return false;
    message->CopyFrom(frame_);
    return true;
  }
  void OnClosed(const absl::Status& status) override { closed.Set(status); }

  rpc::Box<std::optional<absl::Status>> closed;

 private:
  const batch::v1::BatchCommandsFrame frame_;
  bool sent_ = false;
};

// Keeps the feedback that came with each message.
class FeedbackReader final : public rpc::ClientStreamHandler {
 public:
  std::unique_ptr<google::protobuf::Message> NewIncoming() const override {
    return std::make_unique<tikvpb::BatchCommandsResponse>();
  }
  std::unique_ptr<google::protobuf::Message> NewOutgoing() const override {
    return std::make_unique<tikvpb::BatchCommandsRequest>();
  }
  void OnIncoming(google::protobuf::Message* message) override {
    answers.Update(
        [&](auto& all) { all.push_back(*static_cast<tikvpb::BatchCommandsResponse*>(message)); });
  }
  bool FillNext(google::protobuf::Message* message) override {
    std::optional<tikvpb::BatchCommandsRequest::Request> taken;
    next.Update([&taken](auto& waiting) { taken = std::exchange(waiting, std::nullopt); });
    if (!taken.has_value()) return false;
    auto* const request = static_cast<tikvpb::BatchCommandsRequest*>(message);
    *request->add_requests() = *std::move(taken);
    request->add_request_ids(1);
    return true;
  }
  void OnClosed(const absl::Status&) override {}

  rpc::Box<std::vector<tikvpb::BatchCommandsResponse>> answers;
  rpc::Box<std::optional<tikvpb::BatchCommandsRequest::Request>> next;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_SERVICE_STREAM_CLIENTS_H_
