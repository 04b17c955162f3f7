#include <gtest/gtest.h>

#include "common/rpc/caller_check.h"
#include "tests/common/rpc/loopback.h"
#include "tikv/global_config.pb.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/pd_extra.pb.h"
#include "tikv/resource_manager.pb.h"

namespace flotilla::rpc {
namespace {

TEST(CallerNoteTest, IsForRequestsToPdWithoutAHeader) {
  EXPECT_TRUE(TakesCallerNote(*pdpb::StoreGlobalConfigRequest::descriptor()));
  EXPECT_TRUE(TakesCallerNote(*pdextra::PutResourceGroupRequest::descriptor()));
  EXPECT_FALSE(TakesCallerNote(*pdpb::PutStoreRequest::descriptor())) << "its header has it";
  EXPECT_FALSE(TakesCallerNote(*kvrpcpb::RawPutRequest::descriptor()));
}

TEST(CallerNoteTest, KeepsOnlyTheClaimOfATokenAndOnlyAfterTheCertificate) {
  EXPECT_EQ(CallerIdOf("web", "token:ann"), "web for token ann");
  EXPECT_EQ(CallerIdOf("", "token:ann"), "(no TLS) for token ann");
  for (const char* claim : {"", "admin", "token:", "x token:ann"}) {
    EXPECT_EQ(CallerIdOf("web", claim), "web") << claim;
    EXPECT_EQ(CallerIdOf("", claim), "") << claim;
  }
  EXPECT_EQ(CallerIdOf("w\n", "token:x y\n\xff"), R"(w\n for token x\x20y\n\xff)");
  const std::string longest(64, 'x');
  EXPECT_EQ(CallerIdOf("web", "token:" + longest), "web for token " + longest);
  EXPECT_EQ(CallerIdOf("web", "token:" + longest + "y"), "web for token " + longest + "...");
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

TEST(CallerNoteTest, TheTimeLeftIsNotedBesideTheCaller) {
  pdpb::StoreGlobalConfigRequest request;
  PutCallerNote({}, request);
  EXPECT_EQ(TimeNoteOf(request), env::Duration::max());
  PutTimeNote(std::chrono::seconds(9), request);
  PutTimeNote(std::chrono::seconds(2), request);
  EXPECT_EQ(TimeNoteOf(request), std::chrono::seconds(2));
}

struct TimeReader {
  void Store(const pdpb::StoreGlobalConfigRequest& request,
             pdpb::StoreGlobalConfigResponse* /*response*/, Done done) {
    left.Set(TimeNoteOf(request));
    std::move(done)(absl::OkStatus());
  }
  Box<env::Duration> left;
};

TEST(CallerNoteTest, AServerNotesTheDeadlineOfTheCallAndNotWhatTheCallerWrote) {
  // Links the .proto that declares the service.
  ASSERT_NE(pdextra::SetExternalTimestampRequest::descriptor(), nullptr);
  TimeReader reader;
  TestServer server;
  server.server().Bind({"pdpb.PD/StoreGlobalConfig", auth::kAdmins}, &TimeReader::Store, &reader);
  server.Start();
  TestClient client;
  pdpb::StoreGlobalConfigRequest request;
  PutTimeNote(std::chrono::hours(5), request);
  CallUnary<pdpb::StoreGlobalConfigResponse>(
      &client.loop(), client.pool().Get(server.address()), "pdpb.PD/StoreGlobalConfig", request,
      {.timeout = std::chrono::minutes(30)},
      [](const absl::StatusOr<pdpb::StoreGlobalConfigResponse>&) {});
  ASSERT_TRUE(reader.left.WaitUntil([](env::Duration left) { return left.count() != 0; }));
  EXPECT_EQ(std::chrono::round<std::chrono::minutes>(reader.left.Get()).count(), 30);
}

}  // namespace
}  // namespace flotilla::rpc
