// Commands as bytes. batch_client_test.cc and entrance_test.cc have whole streams.
#include "common/rpc/batch_command.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "flotilla/batch_frame.pb.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {
namespace {

TEST(UnparsedRequestTest, ACommandIsToldByItsFirstByte) {
  using Request = tikvpb::BatchCommandsRequest::Request;
  Request request;
  request.mutable_rawbatchput()->add_pairs()->set_key("k");
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).field, Request::kRawBatchPut);
  request.mutable_rawget()->set_key("k");
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).field, Request::kRawGet);
  request.mutable_empty();  // A tag of two bytes.
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).field, Request::kEmpty);
  for (const std::string_view not_a_request :
       {"", "\xff", "\x78\x01", "\x80\x80\x80\x80\x80\x80"}) {
    EXPECT_EQ(UnparsedCommand(not_a_request).field, Request::CMD_NOT_SET);
  }
}

TEST(UnparsedRequestTest, HowLongAClientWaitsIsFoundInItsContext) {
  tikvpb::BatchCommandsRequest::Request request;
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).MaxExecutionMs(), 0u);
  kvrpcpb::RawPutRequest* const put = request.mutable_rawput();
  put->set_key("k");
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).MaxExecutionMs(), 0u);
  kvrpcpb::Context* const context = put->mutable_context();
  context->set_region_id(3);
  context->mutable_peer()->set_store_id(1);
  context->set_request_source("test");
  EXPECT_EQ(UnparsedCommand(request.SerializeAsString()).MaxExecutionMs(), 0u);
  context->set_max_execution_duration_ms(20'000);
  const std::string whole = request.SerializeAsString();
  EXPECT_EQ(UnparsedCommand(whole).MaxExecutionMs(), 20'000u);
  EXPECT_EQ(UnparsedCommand(whole).RegionId(), 3u);
  for (size_t i = 0; i < whole.size(); ++i) {
    const uint64_t found = UnparsedCommand(whole.substr(0, i)).MaxExecutionMs();
    EXPECT_LE(found, 20'000u) << i;
  }
}

TEST(FrameWriterTest, AFrameIsTheProtocolsMessageOnTheWire) {
  tikvpb::BatchCommandsRequest wanted;
  wanted.add_requests()->mutable_rawput()->set_value(std::string(300, 'v'));
  wanted.add_requests()->mutable_empty();
  wanted.add_requests()->mutable_get()->set_key("k");
  const std::string wire = wanted.SerializeAsString();
  batch::v1::BatchCommandsFrame frame;
  FrameWriter writer;
  using Request = tikvpb::BatchCommandsRequest::Request;
  writer.Add(Request::kRawPut, wanted.requests(0).rawput(), *frame.mutable_requests());
  writer.Add(Request::kEmpty, wanted.requests(1).empty(), *frame.mutable_requests());
  writer.Add(FrameWriter::kWhole, wanted.requests(2), *frame.mutable_requests());
  EXPECT_EQ(frame.SerializeAsString(), wire);
}

TEST(FrameWriterTest, AFrameKeepsLittleHoweverItsCommandsVary) {
  kvrpcpb::RawPutRequest small;
  kvrpcpb::RawPutRequest large;
  large.set_value(std::string(kKeptFrameBytes / 3, 'v'));
  ASSERT_LT(small.ByteSizeLong(), large.ByteSizeLong());
  batch::v1::BatchCommandsFrame frame;
  FrameWriter writer;
  for (int place = 100; place > 0; --place) {
    writer.Begin(frame);
    EXPECT_LT(frame.SpaceUsedLong(), kKeptFrameBytes + 10'000);
    for (int i = 1; i <= place; ++i)
      writer.Add(1, i == place ? large : small, *frame.mutable_requests());
    frame.Clear();
  }
}

}  // namespace
}  // namespace flotilla::rpc
