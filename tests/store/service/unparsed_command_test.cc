// What the store reads of a request without parsing it. entrance_test.cc has whole streams.
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "store/service/batch_stream.h"

namespace flotilla::store {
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
  for (size_t i = 0; i < whole.size(); ++i) {
    const uint64_t found = UnparsedCommand(whole.substr(0, i)).MaxExecutionMs();
    EXPECT_LE(found, 20'000u) << i;
  }
}

}  // namespace
}  // namespace flotilla::store
