// A batch stream's client that sends one message, whatever is in it.
#ifndef FLOTILLA_TESTS_STORE_SERVICE_FRAME_SENDER_H_
#define FLOTILLA_TESTS_STORE_SERVICE_FRAME_SENDER_H_

#include <memory>
#include <optional>
#include <utility>

#include "flotilla/batch_frame.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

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

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_SERVICE_FRAME_SENDER_H_
