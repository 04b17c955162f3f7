// Nobody keeps rights by staying connected: expired certificates, authorities and names that were
// taken out, on open connections; and what it costs those who renew in time: nothing.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <memory>
#include <string>

#include "common/http/server.h"
#include "common/rpc/channel.h"
#include "tests/common/auth/users.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/rpc/tls_fixture.h"
#include "tests/common/tls/sign_again.h"

namespace flotilla::rpc {
namespace {

using ::testing::HasSubstr;

constexpr char kExchange[] = "flotilla.raft.v1.RaftTransport/Exchange";

class CallerRightsTest : public TlsTest {
 protected:
  // Good for a few more seconds.
  tls::KeyPair MakeShort(const std::string& name) const {
    const int64_t now = env::SystemClock().WallMillis() / 1000;
    return *pki_.authority().Issue(name, {"127.0.0.1"}, {now - 3600, now + 3});
  }
  // Open until something ends it.
  std::shared_ptr<SilentStream> OpenExchange(Caller& caller) {
    const auto stream = std::make_shared<SilentStream>();
    controls_.push_back(caller.client.loop().OpenStream(
        caller.client.pool().Get(server_->address()), kExchange, stream));
    return stream;
  }
  static absl::Status AwaitEnd(const SilentStream& stream) {
    const auto has_ended = [](const auto& status) { return status.has_value(); };
    if (!stream.ended_.WaitUntil(has_ended)) return absl::OkStatus();
    return *stream.ended_.Get();
  }

  void TearDown() override { server_.reset(); }
  void Revoke(const tls::KeyPair& pair) {
    users_.Set("head { version: 1 } revoked { serial: '" +
               tls::PeerCertificate::Read(pair.cert)->serial() + "' }");
  }

  auth::TestUsers users_;
  std::vector<std::shared_ptr<StreamControl>> controls_;
};

TEST_F(CallerRightsTest, TheyEndWithTheCertificateAndComeBackWithANewOne) {
  StartServer();
  Caller client(pki_.Save("client", MakeShort("flotilla-client")), &registry_);
  Caller store(pki_.Save("peer", MakeShort("flotilla-store")), &registry_);
  ASSERT_TRUE(Get(client).ok()) << Get(client);
  const auto stream = OpenExchange(store);
  EXPECT_TRUE(tls::AwaitRenewal([&] { return !Get(client).ok(); }));
  const absl::Status late = Get(client);
  EXPECT_TRUE(absl::IsUnavailable(late)) << late;
  EXPECT_TRUE(WasNotExecuted(late)) << "so that the SDK tries again, by then with a new one";
  EXPECT_THAT(std::string(late.message()), HasSubstr("certificate has expired"));
  EXPECT_TRUE(absl::IsUnavailable(AwaitEnd(*stream))) << AwaitEnd(*stream);
  // A client that renews by itself shows its new certificate only when it connects.
  EXPECT_TRUE(tls::AwaitRenewal([&] {
    return Get(client).message().find("not accepted any more") == std::string::npos;
  })) << "the connection stays";

  pki_.Save("client", pki_.Make("flotilla-client"));
  EXPECT_TRUE(tls::AwaitRenewal([&] { return Get(client).ok(); }));
}

TEST_F(CallerRightsTest, TheyEndWithTheAuthority) {
  // The server is of another authority than the caller, and trusts both at first.
  const auto other = tls::CertificateAuthority::Make("Other authority", pki_.Hours(-1, 1));
  const std::string both = pki_.authority().pair().cert + other->pair().cert;
  const auto own = *other->Issue("flotilla-store", {"127.0.0.1"}, pki_.Hours(-1, 1));
  const tls::Files files = pki_.Save("server", own);
  pki_.Write("both.pem", both);
  pki_.Write("server-ca.pem", both);
  StartServer({pki_.Path("server-ca.pem"), files.cert, files.key});
  tls::Files admin = pki_.Issue("flotilla-admin");
  admin.ca = pki_.Path("both.pem");
  Caller caller(admin, &registry_);
  ASSERT_TRUE(Get(caller).ok()) << Get(caller);
  pki_.Write("server-ca.pem", other->pair().cert);
  EXPECT_TRUE(tls::AwaitRenewal([&] { return !Get(caller).ok(); }));
}

TEST_F(CallerRightsTest, TheyFollowTheLists) {
  StartServer();
  Caller client(pki_.Issue("flotilla-client"), &registry_);
  Caller store(pki_.Issue("flotilla-store"), &registry_);
  ASSERT_TRUE(Get(client).ok());
  const auto stream = OpenExchange(store);
  config::Security lists;
  lists.client_names = {"another"};
  lists.store_names = {"another"};
  guard_.access->SetLists(lists);
  EXPECT_TRUE(absl::IsPermissionDenied(Get(client))) << Get(client);
  EXPECT_TRUE(absl::IsPermissionDenied(AwaitEnd(*stream))) << AwaitEnd(*stream);
}

TEST_F(CallerRightsTest, AnEMailNameCountsAlikeForBothProtocols) {
  lists_.client_names = {"ops@example.com"};
  StartServer();
  http::Server http({.guard = guard_});
  http.Get("/page", [](const http::Request&) { return http::Response{200, "page"}; });
  ASSERT_TRUE(http.Start().ok());
  tls::KeyPair pair = pki_.Make("somebody", {});
  pair.cert = tls::SignAgain(pair.cert, pki_.authority().pair(), "email:ops@example.com");
  const tls::Files files = pki_.Save("ops", pair);
  Caller ops(files, &registry_);
  EXPECT_TRUE(Get(ops).ok()) << Get(ops);
  httplib::SSLClient browser("127.0.0.1", http.port(), files.cert, files.key);
  browser.set_ca_cert_path(pki_.Path("ca.pem"));
  const auto page = browser.Get("/page");
  ASSERT_TRUE(page);
  EXPECT_EQ(page->status, 200);
}

TEST_F(CallerRightsTest, HttpTakesAPartialChainAsGrpcDoes) {
  const auto other = tls::CertificateAuthority::Make("Other authority", pki_.Hours(-1, 1));
  const std::string partial = tls::SignAgain(other->pair().cert, pki_.authority().pair());
  pki_.Write("partial.pem", partial);
  const auto issue = [&](const std::string& name) {
    tls::Files files = pki_.Save(name, *other->Issue(name, {"127.0.0.1"}, pki_.Hours(-1, 1)));
    files.ca = pki_.Path("partial.pem");
    return files;
  };
  StartServer(issue("flotilla-store"));
  http::Server http({.guard = guard_});
  http.Get("/page", [](const http::Request&) { return http::Response{200, "page"}; });
  ASSERT_TRUE(http.Start().ok());
  const tls::Files files = issue("flotilla-client");
  Caller client(files, &registry_);
  EXPECT_TRUE(Get(client).ok()) << Get(client);
  TlsClient browser(http.port());
  browser.Show(*other->Issue("flotilla-client", {}, pki_.Hours(-1, 1)));
  EXPECT_THAT(browser.Ask("GET /page HTTP/1.0\r\n\r\n"), HasSubstr("page"));
}

TEST_F(CallerRightsTest, AnAuthorityBetweenTheTrustedOneAndTheCallerIsSentAlong) {
  StartServer();
  http::Server http({.guard = guard_});
  http.Get("/page", [](const http::Request&) { return http::Response{200, "page"}; });
  ASSERT_TRUE(http.Start().ok());
  const auto between = tls::CertificateAuthority::Make("Authority between", pki_.Hours(-1, 1));
  tls::KeyPair pair = *between->Issue("flotilla-client", {}, pki_.Hours(-1, 1));
  pair.cert += tls::SignAgain(between->pair().cert, pki_.authority().pair());
  Caller client(pki_.Save("below", pair), &registry_);
  EXPECT_TRUE(Get(client).ok()) << Get(client);
  // httplib's client sends the first certificate of a file alone.
  TlsClient browser(http.port());
  browser.Show(pair);
  EXPECT_THAT(browser.Ask("GET /page HTTP/1.0\r\n\r\n"), HasSubstr("page"));
}

TEST_F(CallerRightsTest, ARevocationClosesOlderConnectionsAndRefusesNewOnes) {
  StartServer(pki_.Issue("flotilla-store"), {.users = &users_.directory});
  const tls::KeyPair pair = pki_.Make("flotilla-client");
  Caller client(pki_.Save("client", pair), &registry_);
  ASSERT_TRUE(Get(client).ok());
  Revoke(pair);
  const absl::Status first = Get(client);
  EXPECT_TRUE(absl::IsUnavailable(first) && WasNotExecuted(first)) << first;
  EXPECT_TRUE(users_.directory.TakeRefusals().empty()) << "it may have renewed in time";
  EXPECT_TRUE(tls::AwaitRenewal([&] { return absl::IsPermissionDenied(Get(client)); }));
  EXPECT_EQ(users_.directory.TakeRefusals().size(), 1U);
}

TEST_F(CallerRightsTest, ARefusedClientReadsItsFilesAtOnce) {
  StartServer(pki_.Issue("flotilla-store"), {.users = &users_.directory});
  const tls::KeyPair pair = pki_.Make("flotilla-client");
  Caller client(pki_.Save("client", pair), &registry_);
  pki_.Save("client", pki_.Make("flotilla-client"));
  Revoke(pair);
  const absl::Status first = Get(client);
  EXPECT_FALSE(absl::IsPermissionDenied(first)) << first;
  EXPECT_TRUE(Get(client).ok());
}

}  // namespace
}  // namespace flotilla::rpc
