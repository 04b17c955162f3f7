#include <gtest/gtest.h>

#include "common/rpc/caller_check.h"
#include "tikv/global_config.pb.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/resource_manager.pb.h"

namespace flotilla::rpc {
namespace {

TEST(CallerNoteTest, IsForRequestsToPdWithoutAHeader) {
  EXPECT_TRUE(TakesCallerNote(*pdpb::StoreGlobalConfigRequest::descriptor()));
  EXPECT_TRUE(TakesCallerNote(*pdextra::PutResourceGroupRequest::descriptor()));
  EXPECT_FALSE(TakesCallerNote(*pdpb::PutStoreRequest::descriptor())) << "its header has it";
  EXPECT_FALSE(TakesCallerNote(*kvrpcpb::RawPutRequest::descriptor()));
}

TEST(CallerNoteTest, ReplacesWhatTheCallerWrote) {
  pdpb::StoreGlobalConfigRequest request;
  EXPECT_EQ(CallerNoteOf(request).caller_id(), "");
  pdpb::RequestHeader caller;
  caller.set_caller_id("forged");
  PutCallerNote(caller, request);
  pdpb::StoreGlobalConfigRequest received;
  ASSERT_TRUE(received.ParseFromString(request.SerializeAsString()));
  caller.set_caller_id("client");
  PutCallerNote(caller, received);
  EXPECT_EQ(CallerNoteOf(received).caller_id(), "client");
}

}  // namespace
}  // namespace flotilla::rpc
