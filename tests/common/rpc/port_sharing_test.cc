// gRPC and HTTP at one port, with TLS and without.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <memory>
#include <string>

#include "common/http/server.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "common/tcp/connection_sorter.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/tls/pki.h"
#include "tests/support/await.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {
namespace {

using ::testing::AnyOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class SharedPortApi {
 public:
  void RawGet(const kvrpcpb::RawGetRequest& request, kvrpcpb::RawGetResponse* response, Done done) {
    response->set_value(request.key());
    std::move(done)(absl::OkStatus());
  }
};

class PortSharingTest : public ::testing::Test {
 protected:
  void Start(ServerOptions options = {}) {
    ASSERT_NE(tikvpb::BatchCommandsRequest::descriptor(), nullptr);
    http_ = std::make_unique<http::Server>(
        http::ServerOptions{.listen_address = "", .guard = options.guard});
    http_->Get("/page", [](const http::Request&) { return http::Response{200, "page"}; });
    ASSERT_TRUE(http_->Start().ok());
    server_ = std::make_unique<TestServer>(std::move(options));
    server_->server().Bind({"tikvpb.Tikv/RawGet", auth::kClients}, &SharedPortApi::RawGet, &api_);
    server_->server().ShareWith(http_.get());
    server_->Start();
  }
  tls::Guard GuardOf(const tls::Files& files) {
    config::Security security;
    security.ca = files.ca;
    security.cert = files.cert;
    security.key = files.key;
    return tls::Guard(security, tls::Role::kPd, &registry_);
  }
  absl::Status Call(TestClient& client) {
    Box<std::vector<absl::Status>> results;
    CallUnary<kvrpcpb::RawGetResponse>(
        &client.loop(), client.pool().Get(server_->address()), "tikvpb.Tikv/RawGet",
        kvrpcpb::RawGetRequest(), {}, [results](absl::StatusOr<kvrpcpb::RawGetResponse> got) {
          results.Update([&](auto& all) { all.push_back(got.status()); });
        });
    EXPECT_TRUE(results.WaitUntil([](const auto& all) { return !all.empty(); }));
    return results.Get().front();
  }

  const tls::Pki pki_{"port_sharing"};
  metrics::Registry registry_;
  SharedPortApi api_;
  std::unique_ptr<http::Server> http_;
  std::unique_ptr<TestServer> server_;
};

TEST_F(PortSharingTest, InPlaintextTheFirstBytesTell) {
  Start();
  TestClient client;
  httplib::Client http("127.0.0.1", server_->port());
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(Call(client).ok()) << Call(client);
    EXPECT_EQ(http.Get("/page")->body, "page");
  }
  // Both may come byte by byte.
  RawConnection slow(server_->port());
  for (const char byte : std::string("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")) {
    ASSERT_TRUE(slow.Send(std::string(1, byte)));
  }
  EXPECT_TRUE(slow.SendFrame(RawConnection::kSettings, "") && slow.Ping());
  RawConnection put(server_->port());
  for (const char byte : std::string("PRINT /page HTTP/1.0\r\n\r\n")) {
    ASSERT_TRUE(put.Send(std::string(1, byte)));
  }
  EXPECT_THAT(put.ReceiveAll(), StartsWith("HTTP/1.1 405 "));
}

TEST_F(PortSharingTest, OneThatSaysTooLittleIsClosedAndHoldsUpNobody) {
  Start({.handshake_timeout = std::chrono::milliseconds(300)});
  RawConnection mute(server_->port());
  RawConnection undecided(server_->port());
  ASSERT_TRUE(undecided.Send("PRI"));
  TestClient client;
  EXPECT_TRUE(Call(client).ok());
  EXPECT_TRUE(mute.AwaitClose());
  EXPECT_TRUE(undecided.AwaitClose());
  EXPECT_TRUE(Call(client).ok());
}

TEST_F(PortSharingTest, WithTlsTheOfferedProtocolsTell) {
  Start({.guard = GuardOf(pki_.Issue("flotilla-pd"))});
  const tls::Files files = pki_.Issue("flotilla-client");
  const auto identity = std::make_shared<tls::Identity>(files, &registry_);
  TestClient client(ChannelOptions{.identity = identity});
  // It has no role for the method, but it has arrived.
  EXPECT_TRUE(Call(client).ok()) << Call(client);
  // httplib offers nothing, browsers and curl both.
  httplib::SSLClient http("127.0.0.1", server_->port(), files.cert, files.key);
  http.set_ca_cert_path(pki_.Path("ca.pem"));
  const auto page = http.Get("/page");
  ASSERT_TRUE(page) << httplib::to_string(page.error());
  EXPECT_EQ(page->body, "page");
  TlsClient browser(server_->port());
  browser.Show(pki_.Make("flotilla-client"));
  browser.Offer({"h2", "http/1.1"});
  EXPECT_THAT(browser.Ask("GET /page HTTP/1.0\r\n\r\n"), HasSubstr("page"));
  EXPECT_EQ(browser.protocol(), "http/1.1");
  browser.Offer({"h2"});
  EXPECT_TRUE(browser.Connect());
  EXPECT_EQ(browser.protocol(), "h2");
  browser.Offer({"grpc-exp", "h2"});
  EXPECT_TRUE(browser.Connect());
  EXPECT_THAT(browser.protocol(), AnyOf("h2", "grpc-exp"));
}

// As Go's gRPC does with a TLS configuration that names both protocols. It connects again by
// itself.
TEST_F(PortSharingTest, AClientOfGrpcThatOffersBothIsKnownAtItsSecondConnection) {
  Start({.guard = GuardOf(pki_.Issue("flotilla-pd"))});
  TlsClient program(server_->port());
  program.Show(pki_.Make("flotilla-client"));
  program.Offer({"h2", "http/1.1"});
  program.Connect();
  EXPECT_EQ(program.protocol(), "http/1.1");
  EXPECT_TRUE(
      Await(kTestDeadline, [&program] { return program.Connect() && program.protocol() == "h2"; }));
  // Its HTTP client has other cipher suites.
  TlsClient http(server_->port());
  http.Show(pki_.Make("flotilla-client"));
  http.Offer({"h2", "http/1.1"});
  http.SetNewestVersion(TLS1_2_VERSION);
  EXPECT_THAT(http.Ask("GET /page HTTP/1.0\r\n\r\n"), HasSubstr("page"));
}

TEST(ProtocolMemoryTest, ForgetsSoonAndIsBounded) {
  tcp::ProtocolMemory memory;
  const env::Instant now{};
  memory.OnHttp2("a", now);
  EXPECT_TRUE(memory.SpeaksHttp2("a", now));
  EXPECT_FALSE(memory.SpeaksHttp2("b", now));
  EXPECT_FALSE(memory.SpeaksHttp2("a", now + tcp::ProtocolMemory::kTime));
  for (size_t i = 0; i < tcp::ProtocolMemory::kMaxClients; ++i)
    memory.OnHttp2(std::to_string(i), now);
  memory.OnHttp2("c", now);
  EXPECT_FALSE(memory.SpeaksHttp2("c", now));
  memory.OnHttp2("c", now + tcp::ProtocolMemory::kTime);
  EXPECT_TRUE(memory.SpeaksHttp2("c", now + tcp::ProtocolMemory::kTime));
}

}  // namespace
}  // namespace flotilla::rpc
