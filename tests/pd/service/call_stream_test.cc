#include "pd/service/call_stream.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <vector>

#include "tests/pd/stream_control.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {
namespace {

// Answers when the test says so.
class SlowApi {
 public:
  void Tso(const pdpb::TsoRequest& request, pdpb::TsoResponse* response, rpc::Done done) {
    response->set_count(request.count());
    waiting.push_back(std::move(done));
  }

  std::vector<rpc::Done> waiting;
};

class CallStreamTest : public testing::Test {
 protected:
  void Request(uint32_t count) {
    pdpb::TsoRequest request;
    request.set_count(count);
    stream_->OnIncoming(&request);
  }
  std::optional<uint32_t> Next() {
    pdpb::TsoResponse response;
    if (!stream_->FillNext(&response)) return std::nullopt;
    return response.count();
  }

  SlowApi api_;
  const std::shared_ptr<RecordingControl> control_ = std::make_shared<RecordingControl>();
  const std::shared_ptr<rpc::StreamHandler> stream_ =
      std::make_shared<CallStream<SlowApi, pdpb::TsoRequest, pdpb::TsoResponse>>(
          &SlowApi::Tso, &api_, 2, control_);
};

TEST_F(CallStreamTest, ResponsesLeaveInTheOrderOfTheRequests) {
  Request(1);
  EXPECT_TRUE(stream_->ReadyToRead());
  Request(2);
  EXPECT_FALSE(stream_->ReadyToRead());
  std::move(api_.waiting[1])(absl::OkStatus());
  EXPECT_EQ(control_->wakes, 0);
  EXPECT_EQ(Next(), std::nullopt);
  std::move(api_.waiting[0])(absl::OkStatus());
  EXPECT_EQ(control_->wakes, 1);
  EXPECT_EQ(Next(), 1u);
  EXPECT_TRUE(stream_->HasOutstanding());
  EXPECT_EQ(Next(), 2u);
  EXPECT_FALSE(stream_->HasOutstanding());
  EXPECT_TRUE(stream_->ReadyToRead());
}

TEST_F(CallStreamTest, AFailedRequestEndsTheStream) {
  Request(1);
  std::move(api_.waiting[0])(absl::UnavailableError("not leader"));
  ASSERT_TRUE(control_->closed.has_value());
  EXPECT_EQ(*control_->closed, absl::UnavailableError("not leader"));
}

TEST_F(CallStreamTest, ResponsesThatComeAfterTheEndAreDropped) {
  Request(1);
  stream_->OnClosed(absl::CancelledError("client gone"));
  std::move(api_.waiting[0])(absl::OkStatus());
  EXPECT_EQ(Next(), std::nullopt);
}

}  // namespace
}  // namespace flotilla::pd
