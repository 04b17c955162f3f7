// A store's side of BatchCommands, for tests of the client's side.
#ifndef FLOTILLA_TESTS_COMMON_RPC_ECHO_STREAM_H_
#define FLOTILLA_TESTS_COMMON_RPC_ECHO_STREAM_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/stream.h"
#include "common/rpc/stream_queue.h"
#include "tests/common/rpc/loopback.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {

// Answers each get with its key, backwards within a batch; keeps those for "hold"; knows no puts;
// reads nothing after "last".
class EchoStream final
    : public TypedStreamHandler<tikvpb::BatchCommandsRequest, tikvpb::BatchCommandsResponse> {
 public:
  using Response = tikvpb::BatchCommandsResponse::Response;

  struct Counts {
    size_t batches = 0;
    size_t requests = 0;
    size_t held = 0;
    size_t written = 0;
    size_t closed = 0;
    size_t to_cancel = 0;  // So many streams are cancelled at their first message.
  };

  EchoStream(std::shared_ptr<StreamControl> control, Box<Counts> counts)
      : control_(std::move(control)), counts_(std::move(counts)), queue_(1 << 20, 1 << 30) {}

  void OnMessage(tikvpb::BatchCommandsRequest* batch) override {
    if (counts_.Get().to_cancel > 0) {
      counts_.Update([](Counts& counts) { --counts.to_cancel; });
      return control_->Close(absl::CancelledError());
    }
    size_t held = 0;
    for (int i = batch->requests_size() - 1; i >= 0; --i) {
      std::pair<uint64_t, Response> answer(batch->request_ids(i), Response());
      if (batch->requests(i).has_rawget()) {
        const std::string& key = batch->requests(i).rawget().key();
        if (key == "hold") {
          ++held;
          held_.push_back(answer.first);
          continue;
        }
        if (key == "last") reads_on_ = false;
        answer.second.mutable_rawget()->set_value(key);
      }
      ASSERT_TRUE(queue_.TryPush(std::move(answer), 1));
    }
    counts_.Update([&](Counts& counts) {
      ++counts.batches;
      counts.requests += batch->requests_size();
      counts.held += held;
    });
  }

  bool Fill(tikvpb::BatchCommandsResponse* batch) override {
    if (is_writing_) counts_.Update([](Counts& counts) { ++counts.written; });
    is_writing_ = queue_.TakeUpTo(1024, 1 << 20, [&](std::pair<uint64_t, Response> answer) {
      batch->add_request_ids(answer.first);
      *batch->add_responses() = std::move(answer.second);
    }) > 0;
    return is_writing_;
  }

  // Loop thread only.
  void AnswerHeld() {
    for (const uint64_t id : std::exchange(held_, {})) {
      ASSERT_TRUE(queue_.TryPush({id, Response()}, 1));
    }
    control_->Wake();
  }

  bool ReadyToRead() override { return reads_on_; }
  bool HasOutstanding() override { return counts_.Get().held > 0; }
  void OnClosed(const absl::Status& /*status*/) override {
    counts_.Update([](Counts& counts) { ++counts.closed; });
  }

  std::shared_ptr<StreamControl> control() { return control_; }

 private:
  const std::shared_ptr<StreamControl> control_;
  Box<Counts> counts_;
  StreamQueue<std::pair<uint64_t, Response>> queue_;
  // Loop thread only.
  bool reads_on_ = true;
  bool is_writing_ = false;
  std::vector<uint64_t> held_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_TESTS_COMMON_RPC_ECHO_STREAM_H_
