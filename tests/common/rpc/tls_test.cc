// Mutual TLS: who is let in and may do what, who is not, and certificates that are renewed
// meanwhile.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <memory>
#include <string>
#include <vector>

#include "common/http/server.h"
#include "common/rpc/channel.h"
#include "common/rpc/protocol_probe.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/rpc/tls_fixture.h"

namespace flotilla::rpc {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;

TEST_F(TlsTest, OnlyWhoHasTheRoleMayCall) {
  StartServer();
  Caller client(pki_.Issue("flotilla-client"), &registry_);
  Caller admin(pki_.Issue("flotilla-admin"), &registry_);
  Caller pd(pki_.Issue("flotilla-pd"), &registry_);
  EXPECT_TRUE(Get(client).ok()) << Get(client);
  EXPECT_TRUE(Get(admin).ok());
  for (int i = 0; i < 3; ++i) {
    const absl::Status refused = Get(pd);
    EXPECT_TRUE(absl::IsPermissionDenied(refused)) << refused;
    EXPECT_TRUE(WasNotExecuted(refused));
    EXPECT_THAT(std::string(refused.message()),
                AllOf(HasSubstr("client or admin"), HasSubstr("\"flotilla-pd\"")));
  }
  EXPECT_TRUE(Get(client).ok());
  EXPECT_EQ(log_.Count("\"flotilla-pd\""), 1) << "one line a window";
  EXPECT_THAT(server_->registry().ToText(),
              HasSubstr("flotilla_rpc_denied_total{server=\"server\"} 3"));
}

TEST_F(TlsTest, AProbeTellsWhoSpeaksTls) {
  constexpr std::chrono::seconds kPatience(5);
  StartServer();
  EXPECT_EQ(ProbeProtocol(server_->address(), kPatience), Protocol::kTls);
  TestServer plain;
  plain.Start();
  EXPECT_EQ(ProbeProtocol(plain.address(), kPatience), Protocol::kPlaintext);
  const std::string address = plain.address();
  plain.Stop(std::chrono::seconds(0));
  EXPECT_EQ(ProbeProtocol(address, kPatience), Protocol::kUnknown);
  EXPECT_EQ(ProbeProtocol("no address", kPatience), Protocol::kUnknown);
}

TEST_F(TlsTest, StreamsOfRaftAreForStores) {
  StartServer();
  Caller client(pki_.Issue("flotilla-client"), &registry_);
  const auto refused = std::make_shared<SilentStream>();
  const auto control =
      client.client.loop().OpenStream(client.client.pool().Get(server_->address()),
                                      "flotilla.raft.v1.RaftTransport/Exchange", refused);
  ASSERT_TRUE(refused->ended_.WaitUntil([](const auto& status) { return status.has_value(); }));
  EXPECT_TRUE(absl::IsPermissionDenied(*refused->ended_.Get())) << *refused->ended_.Get();

  Caller store(pki_.Issue("flotilla-store"), &registry_);
  const auto taken = std::make_shared<SilentStream>();
  const auto open =
      store.client.loop().OpenStream(store.client.pool().Get(server_->address()),
                                     "flotilla.raft.v1.RaftTransport/Exchange", taken);
  ASSERT_TRUE(tls::AwaitRenewal([&] {
    return server_->registry().ToText().find("flotilla_rpc_open_streams{server=\"server\"} 1") !=
           std::string::npos;
  }));
  EXPECT_FALSE(taken->ended_.Get().has_value());
}

TEST_F(TlsTest, WhoeverIsNotKnownIsTurnedAwayAndTheOthersAreServed) {
  StartServer();
  Caller client(pki_.Issue("flotilla-client"), &registry_);
  const auto is_served = [&] { return Get(client).ok(); };

  TlsClient good(server_->port());
  good.Show(pki_.Make("flotilla-client"));
  EXPECT_TRUE(good.Connect());

  TlsClient nobody(server_->port());
  for (int i = 0; i < 5; ++i) EXPECT_FALSE(nobody.Connect()) << "no certificate";
  EXPECT_TRUE(is_served());

  const auto other = tls::CertificateAuthority::Make("Test authority", pki_.Hours(-1, 1));
  TlsClient stranger(server_->port());
  stranger.Show(*other->Issue("flotilla-client", {}, pki_.Hours(-1, 1)));
  for (int i = 0; i < 5; ++i) EXPECT_FALSE(stranger.Connect()) << "of another authority";
  EXPECT_TRUE(is_served());

  TlsClient late(server_->port());
  late.Show(*pki_.authority().Issue("flotilla-client", {}, pki_.Hours(-3, -1)));
  EXPECT_FALSE(late.Connect()) << "expired";
  EXPECT_TRUE(is_served());

  for (const int version : {TLS1_VERSION, TLS1_1_VERSION}) {
    TlsClient old(server_->port());
    old.Show(pki_.Make("flotilla-client"));
    old.SetNewestVersion(version);
    EXPECT_FALSE(old.Connect()) << "TLS 1.0 and 1.1";
    old.SetNewestVersion(TLS1_2_VERSION);
    EXPECT_TRUE(old.Connect()) << "TLS 1.2";
  }
  TestClient plain;
  const absl::Status plaintext = Get(plain);
  EXPECT_TRUE(absl::IsUnauthenticated(plaintext)) << plaintext;
  EXPECT_THAT(std::string(plaintext.message()), HasSubstr("TLS only"));
  EXPECT_TRUE(is_served());

  EXPECT_EQ(log_.Count("did not return a certificate"), 1) << "one line a window";
  EXPECT_EQ(log_.Count("certificate verify failed"), 1);
  EXPECT_EQ(log_.Count("unsupported protocol"), 1);
}

TEST_F(TlsTest, AClientTakesOnlyTheServerThatItDials) {
  StartServer(pki_.Save("elsewhere", pki_.Make("flotilla-store", {"elsewhere.example.com"})));
  Caller client(pki_.Issue("flotilla-client"), &registry_);
  EXPECT_TRUE(absl::IsUnavailable(Get(client))) << Get(client);
}

TEST_F(TlsTest, RenewedCertificatesAreUsedWithoutARestart) {
  StartServer(pki_.Save("server", pki_.Make("before", {"127.0.0.1"})));
  TlsClient visitor(server_->port());
  visitor.Show(pki_.Make("flotilla-client"));
  ASSERT_TRUE(visitor.Connect());
  EXPECT_THAT(visitor.server_names(), Contains("before"));
  Caller client(pki_.Save("caller", pki_.Make("nobody")), &registry_);
  EXPECT_TRUE(absl::IsPermissionDenied(Get(client)));

  pki_.Save("server", pki_.Make("after", {"127.0.0.1"}));
  EXPECT_TRUE(tls::AwaitRenewal(
      [&] { return visitor.Connect() && visitor.server_names().front() == "after"; }));
  pki_.Save("caller", pki_.Make("flotilla-client"));
  EXPECT_TRUE(tls::AwaitRenewal([&] { return Get(client).ok(); }));
}

TEST_F(TlsTest, AServerWithoutGoodFilesDoesNotStart) {
  tls::Files files = pki_.Issue("flotilla-store");
  files.key = pki_.Issue("other").key;
  ServerOptions options;
  options.guard = GuardOf(files);
  env::SystemClock clock;
  GrpcEventLoop loop("test", &clock);
  Server server(options, &loop, &registry_);
  EXPECT_THAT(std::string(server.Start().message()), HasSubstr("is not the key of"));
  EXPECT_FALSE(http::Server({.guard = options.guard}).Start().ok());
}

class HttpsTest : public TlsTest {
 protected:
  void SetUp() override {
    const tls::Files files = pki_.Issue("flotilla-store");
    http_ = std::make_unique<http::Server>(http::ServerOptions{.guard = GuardOf(files)});
    for (const char* path : {"/health", "/status"}) {
      http_->Get(path, [](const http::Request&) { return http::Response{200, "fine"}; });
    }
    http_->Add("POST", "/status", [](const http::Request&) { return http::Response{200, "done"}; });
    ASSERT_TRUE(http_->Start().ok());
  }
  // 0: no connection.
  int Ask(httplib::SSLClient& client, const std::string& path) const {
    client.set_ca_cert_path(pki_.Path("ca.pem"));
    const auto answer = client.Get(path);
    return answer ? answer->status : 0;
  }
  httplib::SSLClient ClientOf(const tls::Files& files) const {
    return httplib::SSLClient("127.0.0.1", http_->port(), files.cert, files.key);
  }

  std::unique_ptr<http::Server> http_;
};

TEST_F(HttpsTest, PagesAreForRolesAndHealthIsForAnybody) {
  httplib::SSLClient nobody("127.0.0.1", http_->port());
  EXPECT_EQ(Ask(nobody, "/health"), 200);
  EXPECT_EQ(Ask(nobody, "/status"), 401);
  httplib::SSLClient stranger = ClientOf(pki_.Issue("stranger"));
  EXPECT_EQ(Ask(stranger, "/status"), 403);
  httplib::SSLClient client = ClientOf(pki_.Issue("flotilla-client"));
  EXPECT_EQ(Ask(client, "/status"), 200);
  EXPECT_EQ(client.Post("/status", "", "text/plain")->status, 403);
  EXPECT_EQ(log_.Count("over HTTP"), 1) << "one line a window";
  httplib::SSLClient admin = ClientOf(pki_.Issue("flotilla-admin"));
  EXPECT_EQ(Ask(admin, "/status"), 200);
  EXPECT_EQ(admin.Post("/status", "", "text/plain")->status, 200);
  EXPECT_EQ(log_.Count("handshake failed"), 0);
  const auto plaintext = httplib::Client("127.0.0.1", http_->port()).Get("/health");
  ASSERT_TRUE(plaintext);
  EXPECT_EQ(plaintext->status, 400);
  EXPECT_THAT(plaintext->body, HasSubstr("https://"));
}

TEST_F(HttpsTest, ACertificateOfAnotherAuthorityIsRefused) {
  const auto other = tls::CertificateAuthority::Make("Test authority", pki_.Hours(-1, 1));
  httplib::SSLClient client =
      ClientOf(pki_.Save("other", *other->Issue("flotilla-admin", {}, pki_.Hours(-1, 1))));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Ask(client, "/health"), 0);
  EXPECT_TRUE(tls::AwaitRenewal([&] { return log_.Count("certificate verify failed") > 0; }));
  EXPECT_EQ(log_.Count("HTTP port: TLS handshake with"), 1) << "one line a window";
}

TEST_F(HttpsTest, OldVersionsOfTlsAreRefused) {
  TlsClient visitor(http_->port());
  visitor.SetNewestVersion(TLS1_1_VERSION);
  EXPECT_FALSE(visitor.Connect());
  visitor.SetNewestVersion(TLS1_2_VERSION);
  EXPECT_TRUE(visitor.Connect());
}

TEST_F(HttpsTest, ARenewedCertificateIsUsed) {
  pki_.Save("flotilla-store", pki_.Make("flotilla-store", {"elsewhere.example.com"}));
  // The client takes only a server of the address that it dials.
  EXPECT_TRUE(tls::AwaitRenewal([&] {
    httplib::SSLClient nobody("127.0.0.1", http_->port());
    return Ask(nobody, "/health") == 0;
  }));
}

}  // namespace
}  // namespace flotilla::rpc
