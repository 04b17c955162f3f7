#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/escaping.h"
#include "common/tls/secret.h"
#include "tests/client/web/test_server.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/tls/log_lines.h"
#include "tests/common/tls/pki.h"

namespace flotilla::web::testing {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

void AddGuardedRoutes(Router& router, const Services&) {
  const Handler name = [](const CallPtr& call) { call->Respond({.body = call->caller().name}); };
  router.Add({.method = "GET", .path = "/thing", .role = Role::kRead}, name);
  router.Add({.method = "PUT", .path = "/thing", .role = Role::kWrite}, name);
  // Without a role it requires admin.
  router.Add({.method = "POST", .path = "/thing"}, name);
  router.Add({.method = "GET", .path = "/events", .role = Role::kRead, .streams_response = true},
             [](const CallPtr& call) {
               call->BeginEvents();
               call->WhenClosed([call] {});
             });
  router.Add({.method = "PUT", .path = "/upload", .role = Role::kWrite, .streams_body = true},
             [](const CallPtr& call) { call->ReadBody([call](auto) {}); });
}

bool AwaitStatus(const TestServer& server, const Headers& headers, int status) {
  return Await(rpc::kTestDeadline,
               [&] { return server.Send("GET", "/thing", "", headers).status == status; });
}

// Returns `headers` with the cookie.
Headers LogIn(const TestServer& server, const std::string& token, Headers headers) {
  const Reply reply =
      server.Send("POST", "/api/session", R"({"token":" )" + token + R"(\n"})", headers);
  const std::string cookie = reply.Header("set-cookie");
  EXPECT_THAT(cookie, EndsWith("; Path=/; HttpOnly; SameSite=Strict"));
  headers.emplace_back("Cookie", "other=1; " + cookie.substr(0, cookie.find(';')));
  return headers;
}

TEST(AccessTest, EachRoleIncludesTheLowerOnes) {
  ASSERT_TRUE(base::SetLogLevel("info").ok());
  const LogLines log;
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const std::pair<const char*, Role> routes[] = {
      {"GET", Role::kRead}, {"PUT", Role::kWrite}, {"POST", Role::kAdmin}};
  for (const auto& [method, required] : routes) {
    for (const Role role : {Role::kRead, Role::kWrite, Role::kAdmin}) {
      EXPECT_EQ(server.Send(method, "/thing", "", server.As(role)).status,
                role >= required ? 200 : 403);
    }
    EXPECT_EQ(server.Send(method, "/thing").status, 401);
  }
  EXPECT_EQ(server.Send("PUT", "/thing", "v", server.As(Role::kRead)).ErrorMessage(),
            "this request requires the role write, but the token reader has the role read");
  EXPECT_EQ(log.Count("POST /thing by root from 127.0.0.1:"), 1);
  EXPECT_EQ(server.Send("GET", "/metrics").status, 401);
  EXPECT_EQ(server.Send("GET", "/health").status, 200);
  EXPECT_EQ(server.Send("GET", "/ready").status, 200);
}

TEST(AccessTest, ATokenForMetricsReadsNothingElse) {
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const std::string token = CreateToken(server.token_file(), "prometheus", kMetricsRole).value();
  const Headers headers = {{"Authorization", "Bearer " + token}};
  ASSERT_TRUE(AwaitStatus(server, headers, 403));
  EXPECT_THAT(server.Send("GET", "/metrics", "", headers).body, HasSubstr("flotilla_web_tokens 4"));
  EXPECT_EQ(server.Send("GET", "/thing", "", headers).ErrorMessage(),
            "this request requires the role read, but the token prometheus has the role metrics");
  EXPECT_EQ(server.Send("PUT", "/thing", "v", headers).status, 403);
  EXPECT_EQ(server.Send("GET", "/api/session", "", headers).status, 403);
  EXPECT_EQ(server.Send("POST", "/api/session", R"({"token":")" + token + R"("})").status, 403);
}

TEST(AccessTest, InvalidTokensAreRefusedCountedAndRarelyLogged) {
  const LogLines log;
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const std::string token = server.token(Role::kAdmin);
  for (const std::string& header : {"Bearer " + token + "0", "Bearer " + token.substr(0, 60),
                                    std::string("Bearer"), "Basic " + token, token}) {
    const Reply reply = server.Send("GET", "/thing", "", {{"Authorization", header}});
    EXPECT_EQ(reply.ErrorCode(), "UNAUTHENTICATED") << header;
    EXPECT_THAT(reply.Header("www-authenticate"), StartsWith("Bearer"));
  }
  for (int i = 0; i < 20; ++i) server.Send("GET", "/thing", "", {{"Authorization", "Bearer x"}});
  EXPECT_THAT(log.Count("invalid or revoked"),
              ::testing::AllOf(::testing::Ge(1), ::testing::Le(5)));
  EXPECT_EQ(log.Count(token.substr(0, 60)), 0);
  EXPECT_THAT(server.Send("GET", "/metrics", "", {{"Authorization", "bearer  " + token}}).body,
              HasSubstr("flotilla_web_denied_total{reason=\"token\"} 25"));
}

TEST(AccessTest, ALoginWorksAtEveryInstanceUntilItsTokenIsRevoked) {
  const TestServer first(&AddGuardedRoutes, {.login = true});
  TestServerOptions options;
  options.web.tokens = first.token_file();
  const TestServer second(&AddGuardedRoutes, options);
  EXPECT_EQ(first.Send("GET", "/api/session").status, 401);
  EXPECT_EQ(first.Send("POST", "/api/session", R"({"token":"x"})").status, 401);
  EXPECT_EQ(first.Send("POST", "/api/session", R"({"token":1})").status, 400);
  // Behind a proxy that rewrites Host to the address of each instance.
  const Headers cookie = LogIn(first, first.token(Role::kWrite), {{"X-Forwarded-Host", "proxy"}});
  EXPECT_EQ(second.Send("GET", "/api/session", "", cookie).body,
            "{\"login\":true,\"name\":\"writer\",\"role\":\"write\"}\n");
  EXPECT_THAT(second.Send("DELETE", "/api/session").Header("set-cookie"), HasSubstr("Max-Age=0"));
  ASSERT_TRUE(RevokeToken(first.token_file(), "writer").ok());
  EXPECT_TRUE(AwaitStatus(first, cookie, 401));
  EXPECT_TRUE(AwaitStatus(second, cookie, 401));
}

TEST(AccessTest, EachPortOfAHostHasItsOwnCookie) {
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const std::string cookies =
      LogIn(server, server.token(Role::kRead), {{"Host", "[::1]:1"}}).back().second + "; " +
      LogIn(server, server.token(Role::kWrite), {{"Host", "[::1]:12"}}).back().second + "; " +
      LogIn(server, server.token(Role::kAdmin), {{"Host", "[::1]"}}).back().second;
  const auto send = [&](const char* method, const char* host) {
    return server.Send(method, "/api/session", "", {{"Host", host}, {"Cookie", cookies}});
  };
  EXPECT_EQ(send("GET", "[::1]:1").Json().value("role", ""), "read");
  EXPECT_EQ(send("GET", "[::1]:12").Json().value("role", ""), "write");
  EXPECT_EQ(send("GET", "[::1]").Json().value("role", ""), "admin");
  EXPECT_EQ(send("GET", "[::1]:2").status, 401);
  EXPECT_THAT(send("DELETE", "[::1]:12").Header("set-cookie"), StartsWith("flotilla_token_12=;"));
}

TEST(AccessTest, RevocationEndsStreamsOfThatTokenOnly) {
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const auto head = [&](const std::string& line, Role role) {
    return line + " HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer " + server.token(role) + "\r\n";
  };
  rpc::RawConnection revoked(server.port());
  rpc::RawConnection kept(server.port());
  rpc::RawConnection upload(server.port());
  ASSERT_TRUE(revoked.Send(head("GET /events", Role::kWrite) + "\r\n"));
  ASSERT_TRUE(kept.Send(head("GET /events", Role::kRead) + "\r\n"));
  ASSERT_TRUE(upload.Send(head("PUT /upload", Role::kWrite) +
                          "Expect: 100-continue\r\nContent-Length: 5\r\n\r\n"));
  ASSERT_THAT(revoked.ReceiveUntil("retry"), EndsWith("retry"));
  ASSERT_THAT(kept.ReceiveUntil("retry"), EndsWith("retry"));
  ASSERT_THAT(upload.ReceiveUntil("\r\n\r\n"), HasSubstr("100 Continue"));
  ASSERT_TRUE(RevokeToken(server.token_file(), "writer").ok());
  EXPECT_TRUE(revoked.AwaitClose());
  EXPECT_THAT(upload.ReceiveAll(), StartsWith("HTTP/1.1 401"));
  EXPECT_THAT(server.Send("GET", "/metrics", "", server.As(Role::kRead)).body,
              HasSubstr("\nflotilla_web_streams 1\n"));
}

TEST(AccessTest, ABrokenFileKeepsThePreviousTokensAndIsReported) {
  const LogLines log;
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const auto expect_unchanged = [&](const std::string& problem) {
    EXPECT_TRUE(Await(rpc::kTestDeadline, [&] { return log.Count(problem) > 0; })) << problem;
    EXPECT_EQ(server.Send("GET", "/thing").status, 401);
    EXPECT_THAT(server.Send("GET", "/metrics", "", server.As(Role::kRead)).body,
                HasSubstr("\nflotilla_web_token_file_valid 0\n"));
  };
  std::ofstream(server.token_file(), std::ios::app) << "nonsense\n";
  expect_unchanged("line 5: expected NAME ROLE");
  std::filesystem::remove(server.token_file());
  expect_unchanged("No such file");
  // An empty file is valid, and admits no client.
  std::ofstream(server.token_file()) << "";
  EXPECT_TRUE(AwaitStatus(server, server.As(Role::kRead), 401));
  EXPECT_EQ(server.Send("GET", "/thing").status, 401);
  EXPECT_EQ(log.Count("no client can log in"), 1);
  const std::string token = CreateToken(server.token_file(), "new", Role::kRead).value();
  EXPECT_TRUE(AwaitStatus(server, {{"Authorization", "Bearer " + token}}, 200));
}

TEST(AccessTest, ABrokenFileRevokesAndDemotesButGrantsNothing) {
  const TestServer server(&AddGuardedRoutes, {.login = true});
  const auto line = [](const std::string& name_and_role, const std::string& token) {
    return name_and_role + " sha256:" + absl::BytesToHexString(tls::Sha256(token)) + "\n";
  };
  const auto role_of = [&](Role token) {
    return server.Send("GET", "/api/session", "", server.As(token)).Json().value("role", "none");
  };
  const auto replace = [&](const std::string& text) {
    std::ofstream(server.token_file() + ".new") << text;
    std::filesystem::rename(server.token_file() + ".new", server.token_file());
  };
  const Headers added = {{"Authorization", "Bearer added"}};
  const std::string lines = line("reader admin", server.token(Role::kRead)) +
                            line("root write", server.token(Role::kAdmin)) +
                            line("new read", "added");
  replace("typo\n" + lines);
  EXPECT_TRUE(AwaitStatus(server, server.As(Role::kWrite), 401));
  EXPECT_EQ(role_of(Role::kAdmin), "write");
  EXPECT_EQ(role_of(Role::kRead), "read");
  EXPECT_EQ(server.Send("GET", "/thing", "", added).status, 401);
  replace(lines);
  EXPECT_TRUE(AwaitStatus(server, added, 200));
  EXPECT_EQ(role_of(Role::kRead), "admin");
}

TEST(AccessTest, HostMustNameTheServer) {
  TestServerOptions options;
  options.web.allowed_hosts = {"https://Console.example.com/", "*.example.org"};
  const TestServer server(&AddGuardedRoutes, options);
  const auto status = [&](const char* path, const char* host) {
    return server.Send("GET", path, "", {{"Host", host}}).status;
  };
  for (const char* host : {"localhost:9000", "[::1]:8379", "10.1.2.3", "web.flotilla.svc:8379",
                           "console.example.com", "a.example.org:443"}) {
    EXPECT_EQ(status("/thing", host), 200) << host;
  }
  for (const char* host : {"example.com", "console.example.com.example.net", "aexample.org",
                           "127.0.0.1.example.net:8379"}) {
    EXPECT_EQ(status("/thing", host), 403) << host;
    EXPECT_EQ(status("/", host), 403) << host;
    EXPECT_EQ(status("/health", host), 200) << host;
  }
}

TEST(AccessTest, PagesOfOtherOriginsAreRefusedAlsoWithoutTokens) {
  TestServerOptions options;
  options.web.allowed_hosts = {"console.example.com"};
  const TestServer server(&AddGuardedRoutes, options);
  const std::string own = "http://127.0.0.1:" + std::to_string(server.port());
  const std::pair<Headers, int> cases[] = {
      {{}, 200},
      {{{"Origin", own}}, 200},
      {{{"Sec-Fetch-Site", "none"}}, 200},
      // Behind a port forward, and behind proxies that rewrite Host.
      {{{"Origin", "http://localhost:9000"}, {"Host", "localhost:9000"}}, 200},
      {{{"Origin", "https://example.com"}, {"Sec-Fetch-Site", "same-origin"}}, 200},
      {{{"Origin", "http://proxy:81"}, {"X-Forwarded-Host", "proxy:81"}}, 200},
      {{{"Origin", "http://console.example.com"}}, 200},
      {{{"Origin", "http://console.example.com:81"}}, 403},
      {{{"Origin", "http://example.net"}}, 403},
      {{{"Origin", "http://127.0.0.1:1"}}, 403},
      {{{"Origin", "null"}}, 403},
      {{{"Origin", own}, {"Sec-Fetch-Site", "same-site"}}, 403},
      {{{"Sec-Fetch-Site", "cross-site"}}, 403}};
  for (const auto& [headers, status] : cases) {
    for (const char* method : {"GET", "PUT"}) {
      EXPECT_EQ(server.Send(method, "/thing", "", headers).status, status)
          << method << ::testing::PrintToString(headers);
    }
    EXPECT_EQ(server.Send("POST", "/api/session", R"({"token":""})", headers).status, status);
  }
  const Reply preflight = server.Send("OPTIONS", "/thing", "", {{"Origin", "http://example.net"}});
  EXPECT_EQ(preflight.status, 405);
  EXPECT_EQ(preflight.Header("access-control-allow-origin"), "");
  EXPECT_EQ(server.Send("GET", "/api/session").Json()["role"], "admin");
}

TEST(AccessTest, BehindAProxyOnlyThePublicNameAndPortAreTheOwnOrigin) {
  TestServerOptions options;
  options.web.allowed_hosts = {"kv.example.com", "*.example.org", "*.example.net:8080"};
  const TestServer server(&AddGuardedRoutes, options);
  const std::tuple<const char*, Headers, int> cases[] = {
      // The proxy replaces Host.
      {"http://a.example.org", {}, 200},
      {"http://a.example.org", {{"Host", "upstream"}}, 200},
      {"http://a.example.org:81", {}, 403},
      {"http://aexample.org", {}, 403},
      // It passes the name on, without the port.
      {"http://a.example.net:8080", {{"Host", "a.example.net"}}, 200},
      {"http://b.example.net:8080", {{"Host", "a.example.net"}}, 403},
      {"http://b.example.org", {{"Host", "a.example.org"}}, 403},
      {"http://b.example.org", {{"Host", "kv.example.com"}}, 403},
      {"http://b.example.org", {{"X-Forwarded-Host", "proxy"}}, 403},
      {"http://kv.example.com:81", {{"Host", "kv.example.com"}}, 403},
      {"http://kv.example.com:81", {{"Host", "kv.example.com"}, {"X-Forwarded-Port", "81"}}, 200},
      {"http://proxy", {{"X-Forwarded-Host", "proxy:80, inner:81"}}, 200},
      {"https://proxy", {{"X-Forwarded-Host", "proxy:80"}}, 403}};
  for (auto [origin, headers, status] : cases) {
    headers.emplace_back("Origin", origin);
    EXPECT_EQ(server.Send("PUT", "/thing", "", headers).status, status)
        << ::testing::PrintToString(headers);
  }
  EXPECT_THAT(server.Send("PUT", "/thing", "", {{"Origin", "http://proxy:81"}}).ErrorMessage(),
              HasSubstr("--allow-host proxy:81"));
}

TEST(AccessTest, PagesOfListedOriginsUseTheApiWithATokenButNotWithTheCookie) {
  TestServerOptions options{.login = true};
  options.web.allowed_origins = {"https://App.example.com:443/", "http://*.example.org:5173"};
  const TestServer server(&AddGuardedRoutes, options);
  const auto from = [&](const char* origin, const char* method, Headers headers,
                        const std::string& body = "") {
    headers.insert(headers.end(), {{"Origin", origin}, {"Sec-Fetch-Site", "same-site"}});
    return server.Send(method, "/thing", body, headers);
  };
  const Headers preflight = {{"Access-Control-Request-Method", "PUT"},
                             {"Access-Control-Request-Headers", "authorization,if-match"}};
  const Headers cookie = LogIn(server, server.token(Role::kWrite), {});
  for (const char* origin : {"https://app.example.com", "http://a.example.org:5173"}) {
    EXPECT_EQ(from(origin, "OPTIONS", preflight).Header("access-control-allow-headers"),
              "authorization,if-match");
    const std::pair<Reply, int> replies[] = {
        {from(origin, "OPTIONS", preflight), 204},
        {from(origin, "PUT", server.As(Role::kWrite)), 200},
        {from(origin, "PUT", server.As(Role::kRead)), 403},
        {from(origin, "PUT", cookie), 401},
        {from(origin, "PUT", server.As(Role::kWrite), std::string(2 << 20, 'x')), 413}};
    for (const auto& [reply, status] : replies) {
      EXPECT_EQ(reply.status, status);
      EXPECT_EQ(reply.Header("access-control-allow-origin"), origin);
      EXPECT_THAT(reply.Header("access-control-expose-headers"),
                  HasSubstr("ETag, Flotilla-Revision"));
      EXPECT_EQ(reply.Header("access-control-allow-credentials"), "");
      EXPECT_EQ(reply.Header("vary"), "Origin");
    }
  }
  for (const char* origin : {"http://app.example.com", "https://app.example.com:8443", "null",
                             "https://app.example.com.example.net", "http://example.org:5173"}) {
    for (const Reply& reply :
         {from(origin, "OPTIONS", preflight), from(origin, "PUT", server.As(Role::kWrite))}) {
      EXPECT_EQ(reply.status, 403) << origin;
      EXPECT_EQ(reply.Header("access-control-allow-origin"), "") << origin;
    }
  }
  EXPECT_EQ(from("https://app.example.com", "GET", {{"Host", "example.net"}}).status, 403);
}

TEST(AccessTest, TheCertificateIsRenewedAndItsNamesAreHosts) {
  const tls::Pki pki("web");
  const tls::Files files = pki.Save("web", pki.Make("first", {"one.example.com"}));
  TestServerOptions options{.login = true};
  options.web.https_cert = files.cert;
  options.web.https_key = files.key;
  TestServer server(&AddGuardedRoutes, options);
  EXPECT_THAT(server.web().url(), StartsWith("https://127.0.0.1:"));
  const auto log_in = [&](const std::string& host) {
    const std::string body = R"({"token":")" + server.token(Role::kRead) + "\"}";
    return rpc::TlsClient(server.port())
        .Ask("POST /api/session HTTP/1.0\r\nHost: " + host +
             "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  };
  EXPECT_THAT(log_in("one.example.com"), HasSubstr("SameSite=Strict; Secure\r\n"));
  EXPECT_THAT(log_in("two.example.com"), StartsWith("HTTP/1.1 403"));
  EXPECT_THAT(server.Send("GET", "/health").ErrorMessage(), HasSubstr("use https://"));
  pki.Save("web", pki.Make("second", {"two.example.com"}));
  EXPECT_TRUE(
      tls::AwaitRenewal([&] { return log_in("two.example.com").starts_with("HTTP/1.1 200"); }));
  EXPECT_THAT(log_in("one.example.com"), Not(StartsWith("HTTP/1.1 200")));
}

}  // namespace
}  // namespace flotilla::web::testing
