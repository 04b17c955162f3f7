#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "flotilla/raft.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/rpc/raw_connection.h"

namespace flotilla::rpc {
namespace {

class WindowCreditTest : public ::testing::Test {
 protected:
  class Sink final : public TypedStreamHandler<raft::v1::CheckedBatch, raft::v1::ExchangeResponse> {
   public:
    explicit Sink(Box<int> received) : received_(std::move(received)) {}
    void OnClosed(const absl::Status& /*status*/) override {}

   protected:
    void OnMessage(raft::v1::CheckedBatch* /*batch*/) override {
      received_.Update([](int& count) { ++count; });
    }
    bool Fill(raft::v1::ExchangeResponse* /*response*/) override { return false; }

   private:
    const Box<int> received_;
  };

  // Sends small messages, each when the server waits for it, and counts the updates of windows.
  static int UpdatesFor(int messages) {
    ServerOptions options;
    options.probes_bandwidth = false;
    TestServer server(options);
    const Box<int> received, settled;
    server.server().AddStream({"flotilla.raft.v1.RaftTransport/Exchange", auth::kStores},
                              [&](auto) { return std::make_shared<Sink>(received); });
    server.Start();
    RawConnection client(server.port());
    EXPECT_TRUE(client.SayHello());
    EXPECT_TRUE(client.OpenStream("flotilla.raft.v1.RaftTransport/Exchange"));
    raft::v1::CheckedBatch batch;
    batch.set_batch(std::string(100, 'b'));
    for (int sent = 1; sent <= messages; ++sent) {
      EXPECT_TRUE(client.SendMessage(batch.SerializeAsString()));
      const auto is_there = [sent](int count) { return count == sent; };
      if (!received.WaitUntil(is_there)) return messages;
      server.loop().Post([settled, sent] { settled.Set(sent); });
      EXPECT_TRUE(settled.WaitUntil(is_there));
    }
    client.SendFrame(RawConnection::kPing, "12345678");
    int updates = 0;
    for (auto frame = client.Receive(); frame && frame->type != RawConnection::kPing;
         frame = client.Receive()) {
      updates += frame->type == RawConnection::kWindowUpdate ? 1 : 0;
    }
    return updates;
  }
};

TEST_F(WindowCreditTest, SmallMessagesAreNotAcknowledgedOneByOne) {
  EXPECT_LT(UpdatesFor(100), 10);
}

}  // namespace
}  // namespace flotilla::rpc
