// Refusals of a store's service over loopback, in the bytes that other clients parse.
#include "store/service/unsupported.h"

#include <gmock/gmock.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "tests/common/rpc/loopback.h"
#include "tests/store/kv/direct_region.h"
#include "tikv/tikv_extra.pb.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;

// Sends one message, and keeps the responses by their ids.
class BatchExchange final : public rpc::ClientStreamHandler {
 public:
  using Responses = std::map<uint64_t, tikvpb::BatchCommandsResponse::Response>;

  explicit BatchExchange(tikvpb::BatchCommandsRequest request) : request_(std::move(request)) {}

  std::unique_ptr<Message> NewIncoming() const override {
    return std::make_unique<tikvpb::BatchCommandsResponse>();
  }
  std::unique_ptr<Message> NewOutgoing() const override {
    return std::make_unique<tikvpb::BatchCommandsRequest>();
  }
  void OnIncoming(Message* message) override {
    const auto& batch = *static_cast<tikvpb::BatchCommandsResponse*>(message);
    responses.Update([&batch](Responses& all) {
      for (int i = 0; i < batch.responses_size(); ++i)
        all[batch.request_ids(i)] = batch.responses(i);
    });
  }
  bool FillNext(Message* message) override {
    if (std::exchange(is_sent_, true)) return false;
    message->CopyFrom(request_);
    return true;
  }
  void OnClosed(const absl::Status& status) override { closed.Set(status); }

  rpc::Box<Responses> responses;
  rpc::Box<std::optional<absl::Status>> closed;

 private:
  const tikvpb::BatchCommandsRequest request_;
  bool is_sent_ = false;
};

class UnsupportedTest : public ::testing::Test {
 protected:
  void SetUp() override {
    region_.parts->entrance.Bind(server_.server());
    server_.Start();
    channel_ = client_.pool().Get(server_.address());
  }
  void TearDown() override { server_.Stop(std::chrono::seconds(1)); }

  template <typename Response>
  Response Ask(const std::string& method) {
    using Result = std::optional<absl::StatusOr<Response>>;
    rpc::Box<Result> result;
    rpc::CallUnary<Response>(
        &client_.loop(), channel_, "tikvpb.Tikv/" + method, tikvextra::Request(), {},
        [result](absl::StatusOr<Response> response) { result.Set(std::move(response)); });
    CHECK(result.WaitUntil([](const Result& r) { return r.has_value(); }));
    EXPECT_TRUE(result.Get()->ok()) << method << ": " << result.Get()->status();
    return result.Get()->value_or(Response());
  }
  // The only field of a message, which must have that number.
  static std::string OnlyField(const std::string& message, int number) {
    google::protobuf::UnknownFieldSet fields;
    EXPECT_TRUE(fields.ParseFromString(message));
    const bool is_there = fields.field_count() == 1 && fields.field(0).number() == number;
    return is_there ? std::string(fields.field(0).length_delimited()) : "(no such field)";
  }

  DirectRegion region_{ApiVersion::kV1};
  rpc::TestServer server_{rpc::ServerOptions()};
  rpc::TestClient client_;
  std::shared_ptr<rpc::Channel> channel_;
};

TEST_F(UnsupportedTest, UnaryCallsAreAnsweredWithTheirReason) {
  const auto* const service = tikvextra::Request::descriptor()->file()->service(0);
  for (int i = 0; i < service->method_count(); ++i) {
    const std::string name(service->method(i)->name());
    if (name == "GetLockWaitInfo") continue;  // It is served.
    // It keeps all fields as unknown ones.
    const auto answer = Ask<tikvextra::Acknowledgement>(name);
    if (name == "BroadcastTxnStatus") continue;
    EXPECT_THAT(answer.SerializeAsString(), HasSubstr("Unsupported: " + name + ": "));
  }
}

TEST_F(UnsupportedTest, EveryCommandOfTheStreamGetsAResponseOfItsOwnType) {
  // By the command's number: the path of field numbers to the reason. 77 stands for a new command.
  const std::map<int, std::vector<int>> paths = {{5, {2}},     {11, {2, 3}}, {34, {2}},
                                                 {35, {2}},    {36, {2}},    {37, {2, 3}},
                                                 {38, {2, 3}}, {40, {}},     {77, {1}}};
  tikvpb::BatchCommandsRequest batch;
  for (const auto& [number, path] : paths) {
    auto* const request = batch.add_requests();
    request->GetReflection()->MutableUnknownFields(request)->AddLengthDelimited(number, "");
    batch.add_request_ids(static_cast<uint64_t>(number));
  }
  const auto exchange = std::make_shared<BatchExchange>(batch);
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands", exchange);
  ASSERT_TRUE(
      exchange->responses.WaitUntil([&](const auto& all) { return all.size() == paths.size(); }));
  for (const auto& [id, response] : exchange->responses.Get()) {
    const int number = static_cast<int>(id);
    std::string bytes = OnlyField(response.SerializeAsString(), number);
    for (const int field : paths.at(number)) bytes = OnlyField(bytes, field);
    EXPECT_TRUE(number == 40 ? bytes.empty() : bytes.find("Unsupported: ") != std::string::npos)
        << number << ": " << bytes;
  }
  stream->Close(absl::CancelledError("done"));
}

TEST_F(UnsupportedTest, ARequestThatEndsItsStreamGetsNoEmptyResponse) {
  tikvpb::BatchCommandsRequest batch;
  batch.add_requests()->mutable_rawget()->mutable_context()->set_cluster_id(8);
  batch.add_request_ids(1);
  const auto exchange = std::make_shared<BatchExchange>(batch);
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands", exchange);
  ASSERT_TRUE(exchange->closed.WaitUntil([](const auto& status) { return status.has_value(); }));
  EXPECT_THAT(exchange->closed.Get()->ToString(), HasSubstr("cluster id mismatch"));
  EXPECT_EQ(exchange->responses.Get().size(), 0u);
}

TEST_F(UnsupportedTest, UnsafeDestroyRangeIsNeverRefusedWithOnlyARegionError) {
  region_.in_flight.Grow(rpc::InFlightLimits().requests, 0);
  EXPECT_THAT(Ask<kvrpcpb::UnsafeDestroyRangeResponse>("UnsafeDestroyRange").error(),
              HasSubstr("InvalidRange"));
  region_.in_flight.Leave(rpc::InFlightLimits().requests, 0);
}

}  // namespace
}  // namespace flotilla::store
