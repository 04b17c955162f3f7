#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "flotilla/raft.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/rpc/raw_connection.h"

namespace flotilla::rpc {
namespace {

class WindowCreditTest : public ::testing::Test {
 protected:
  static constexpr uint8_t kData = 0, kWindowUpdate = 8;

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

  // A literal of RFC 7541, 6.2.2.
  static std::string Header(std::string_view name, std::string_view value) {
    std::string field(1, '\0');
    for (const std::string_view part : {name, value})
      field.append(1, static_cast<char>(part.size())).append(part);
    return field;
  }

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
    client.SendFrame(RawConnection::kHeaders,
                     Header(":method", "POST") + Header(":scheme", "http") +
                         Header(":path", "/flotilla.raft.v1.RaftTransport/Exchange") +
                         Header(":authority", "test") + Header("te", "trailers") +
                         Header("content-type", "application/grpc"),
                     RawConnection::kEndHeaders, 1);
    raft::v1::CheckedBatch batch;
    batch.set_batch(std::string(100, 'b'));
    const std::string bytes = batch.SerializeAsString();
    const std::string message = std::string(4, '\0') + static_cast<char>(bytes.size()) + bytes;
    for (int sent = 1; sent <= messages; ++sent) {
      client.SendFrame(kData, message, 0, 1);
      const auto is_there = [sent](int count) { return count == sent; };
      if (!received.WaitUntil(is_there)) return messages;
      server.loop().Post([settled, sent] { settled.Set(sent); });
      EXPECT_TRUE(settled.WaitUntil(is_there));
    }
    client.SendFrame(RawConnection::kPing, "12345678");
    int updates = 0;
    for (auto frame = client.Receive(); frame && frame->type != RawConnection::kPing;
         frame = client.Receive()) {
      updates += frame->type == kWindowUpdate ? 1 : 0;
    }
    return updates;
  }
};

TEST_F(WindowCreditTest, SmallMessagesAreNotAcknowledgedOneByOne) {
  EXPECT_LT(UpdatesFor(100), 10);
}

}  // namespace
}  // namespace flotilla::rpc
