#include "pd/etcd/key_reads.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/rpc/caller_check.h"
#include "tests/pd/etcd_fixture.h"

namespace flotilla::pd {
namespace {

class KeyReadsTest : public EtcdFixture, private env::Waker {
 protected:
  KeyReadsTest() { shared_keys_.reads().SetWaker(this); }
  void Wake() override {}

  // Each adds its caller's name to `served_`, or "!" if it fails.
  void Read(const std::string& caller, bool is_serializable = false) {
    auto& [request, response] = calls_.emplace_back();
    request.set_key("k");
    request.set_serializable(is_serializable);
    pdpb::RequestHeader header;
    header.set_caller_id(caller);
    rpc::PutCallerNote(header, request);
    etcd_.Range(request, &response, {[this, caller](const absl::Status& status) {
                  served_ += status.ok() ? caller : "!";
                }});
  }
  void Serve(int count) {
    for (int i = 0; i < count; ++i) shared_keys_.reads().RunOnce();
  }

  std::deque<std::pair<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>> calls_;
  std::string served_;
};

TEST_F(KeyReadsTest, ReadsRunOnTheirOwnStageAndCallersTakeTurns) {
  for (const char* caller : {"a", "a", "a", "b"}) Read(caller);
  Read("b", /*is_serializable=*/true);
  EXPECT_EQ(served_, "");
  Serve(5);
  EXPECT_EQ(served_, "ababa");
}

TEST_F(KeyReadsTest, AFloodLeavesRoomForOthersAndExpires) {
  for (size_t i = 0; i <= KeyReads::kMaxWaiting; ++i) Read("a");
  Read("b");
  Serve(2);
  clock_.Advance(KeyReads::kPatience);
  Serve(1);
  EXPECT_EQ(served_, "!ab!");
}

}  // namespace
}  // namespace flotilla::pd
