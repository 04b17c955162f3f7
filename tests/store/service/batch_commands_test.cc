// What the store reads of a request without parsing it. kv_service_test.cc has whole streams.
#include "store/service/batch_commands.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace flotilla::store {
namespace {

TEST(UnparsedRequestTest, AWriteIsToldByItsFirstByte) {
  using Request = tikvpb::BatchCommandsRequest::Request;
  Request request;
  request.mutable_rawbatchput()->add_pairs()->set_key("k");
  EXPECT_EQ(WriteIn(request.SerializeAsString()), Request::kRawBatchPut);
  request.mutable_rawget()->set_key("k");
  EXPECT_EQ(WriteIn(request.SerializeAsString()), Request::CMD_NOT_SET);
  request.mutable_empty();  // A tag of two bytes.
  EXPECT_EQ(WriteIn(request.SerializeAsString()), Request::CMD_NOT_SET);
  for (const std::string_view not_a_request :
       {"", "\xff", "\x78\x01", "\x80\x80\x80\x80\x80\x80"}) {
    EXPECT_EQ(WriteIn(not_a_request), Request::CMD_NOT_SET);
  }
}

TEST(UnparsedRequestTest, HowLongAClientWaitsIsFoundInItsContext) {
  tikvpb::BatchCommandsRequest::Request request;
  EXPECT_EQ(MaxExecutionMsIn(request.SerializeAsString()), 0u);
  kvrpcpb::RawPutRequest* const put = request.mutable_rawput();
  put->set_key("k");
  EXPECT_EQ(MaxExecutionMsIn(request.SerializeAsString()), 0u);
  kvrpcpb::Context* const context = put->mutable_context();
  context->set_region_id(3);
  context->mutable_peer()->set_store_id(1);
  context->set_request_source("test");
  EXPECT_EQ(MaxExecutionMsIn(request.SerializeAsString()), 0u);
  context->set_max_execution_duration_ms(20'000);
  const std::string whole = request.SerializeAsString();
  EXPECT_EQ(MaxExecutionMsIn(whole), 20'000u);
  for (size_t i = 0; i < whole.size(); ++i) {
    const uint64_t found = MaxExecutionMsIn(whole.substr(0, i));
    EXPECT_LE(found, 20'000u) << i;
  }
}

}  // namespace
}  // namespace flotilla::store
