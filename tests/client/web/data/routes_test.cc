// What a real cluster cannot show on demand: races and failures at chosen moments.
// tests/web/http_api_test.py has the rest.
#include "client/web/data/routes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "client/toolkit/range_reader.h"
#include "client/web/data/etag.h"
#include "client/web/data/json_thread.h"
#include "client/web/sql/routes.h"
#include "common/pdclient/waiter.h"
#include "tests/client/fake/oversized_write.h"
#include "tests/client/web/test_server.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/tls/pki.h"
#include "tests/support/await.h"

namespace flotilla::web::testing {
namespace {

using client::testing::Script;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// `count` records of 100 KB, ten to a batch of the import.
std::string LargeLines(int count) {
  std::string lines;
  for (int i = 0; i < count; ++i) {
    lines += R"({"key":"k)" + std::to_string(1000 + i) + R"(","value":")" +
             std::string(100'000, 'v') + "\"}\n";
  }
  return lines;
}

class DataRoutesTest : public ::testing::Test {
 protected:
  void Put(const std::string& key, const std::string& value) {
    ASSERT_EQ(server_.Send("PUT", "/raw/" + key, value).status, 204);
    server_.cluster().ClearRequests();
  }
  std::string Get(const std::string& key) { return server_.Send("GET", "/raw/" + key).body; }
  // For the request to a store that follows `skipped` others.
  void ScriptAfter(int skipped, Script script) {
    for (int i = 0; i < skipped; ++i) server_.cluster().AddScript(0, Script());
    server_.cluster().AddScript(0, std::move(script));
  }
  Script Overwrite(const std::string& key, const std::string& value) {
    Script script;
    script.before = [this, key, value] { server_.cluster().Spoil(key, value); };
    return script;
  }
  static Script Failure(absl::Status status, bool is_applied = false) {
    Script script;
    script.rpc_error = std::move(status);
    script.apply_first = is_applied;
    return script;
  }
  static Script LostResponse() { return Failure(absl::UnavailableError("connection reset"), true); }
  static Headers IfMatch(const std::string& value) {
    return {{"If-Match", '"' + data::ETagOf(value) + '"'}};
  }

  TestServer server_{&AddDataRoutes};
};

TEST_F(DataRoutesTest, TheDescriptionHasExactlyTheRoutes) {
  metrics::Registry registry;
  Router router(&registry);
  AddDataRoutes(router, {nullptr, server_.web().services().clock, &registry});
  AddSqlRoutes(router, {nullptr, server_.web().services().clock, &registry});
  std::set<std::string> routes;
  for (const Router::Entry& entry : router.entries()) {
    routes.insert(entry.route.method + " " + absl::StrReplaceAll(entry.route.path, {{"...", ""}}));
  }
  // Routes of the console are no part of the API.
  routes.erase("GET /api/databases");
  const nlohmann::json description = server_.Send("GET", "/openapi.json").Json();
  std::set<std::string> described;
  for (const auto& [path, methods] : description.at("paths").items()) {
    for (const auto& [method, operation] : methods.items()) {
      described.insert(absl::AsciiStrToUpper(method) + " " + path);
    }
  }
  EXPECT_EQ(routes, described);
}

TEST_F(DataRoutesTest, AWriteBetweenCheckAndSwapFailsThePrecondition) {
  for (const std::string method : {"PUT", "DELETE"}) {
    Put("k", "old");
    ScriptAfter(1, Overwrite("k", "theirs"));
    const Reply reply =
        server_.Send(method, "/raw/k", method == "PUT" ? "mine" : "", IfMatch("old"));
    EXPECT_EQ(reply.status, 412) << method;
    EXPECT_EQ(reply.Header("etag"), IfMatch("theirs").front().second);
    EXPECT_EQ(Get("k"), "theirs");
  }
}

TEST_F(DataRoutesTest, AWriteBetweenCheckAndSwapIsOverwrittenIfThePreconditionStillHolds) {
  Put("k", "old");
  ScriptAfter(1, Overwrite("k", "theirs"));
  EXPECT_EQ(server_.Send("PUT", "/raw/k", "mine", {{"If-Match", "*"}}).status, 204);
  EXPECT_EQ(Get("k"), "mine");
}

TEST_F(DataRoutesTest, AnOversizedSwapIsExplainedWhereverItIsRefused) {
  Put("k", "old");
  for (const Script& refusal : client::testing::OversizedWrites()) {
    ScriptAfter(1, refusal);
    const Reply reply = server_.Send("PUT", "/raw/k", "mine", IfMatch("old"));
    EXPECT_EQ(reply.status, 400);
    EXPECT_THAT(reply.ErrorMessage(), HasSubstr("counts the old and the new value together"));
  }
}

TEST_F(DataRoutesTest, SwapAttemptsAreBounded) {
  Put("k", "old");
  for (int i = 0; i < 200; ++i) ScriptAfter(0, Overwrite("k", std::to_string(i)));
  const Reply reply = server_.Send("PUT", "/raw/k", "mine", {{"If-Match", "*"}});
  EXPECT_EQ(reply.status, 409);
  EXPECT_THAT(reply.ErrorMessage(), HasSubstr("100 attempts"));
}

TEST_F(DataRoutesTest, AnUndeterminedWriteIsReportedAndNotRetried) {
  const auto expect_undetermined = [this](const std::string& method, const std::string& target,
                                          const std::string& body, const Headers& headers) {
    SCOPED_TRACE(method + " " + target);
    Put("k", "old");
    const int reads = headers.empty() ? 0 : 1;
    ScriptAfter(reads, LostResponse());
    const Reply reply = server_.Send(method, target, body, headers);
    EXPECT_EQ(reply.status, 504);
    EXPECT_EQ(reply.ErrorCode(), "UNDETERMINED");
    EXPECT_EQ(server_.cluster().requests().size(), reads + 1u);
  };
  expect_undetermined("PUT", "/raw/k", "new", {});
  expect_undetermined("PUT", "/raw/k", "new", IfMatch("old"));
  expect_undetermined("DELETE", "/raw/k", "", {});
  expect_undetermined("DELETE", "/raw/k", "", IfMatch("old"));
  expect_undetermined("POST", "/raw", R"({"operations":[{"op":"delete","key":"k"}]})", {});
  expect_undetermined("POST", "/import/raw", R"({"key":"k","value":"new"})", {});
}

TEST_F(DataRoutesTest, ABatchThatIsPartlyWrittenIsUndetermined) {
  ScriptAfter(1, Failure(absl::PermissionDeniedError("refused")));
  const Reply reply = server_.Send(
      "POST", "/raw",
      R"({"operations":[{"op":"put","key":"a","value":"1"},{"op":"delete","key":"b"}]})");
  EXPECT_EQ(reply.status, 504);
  EXPECT_THAT(reply.ErrorMessage(), HasSubstr("partly written"));
  EXPECT_EQ(Get("a"), "1");
}

TEST_F(DataRoutesTest, AFailedImportNamesWhatWasWrittenAndStops) {
  // Each record is a request to the store.
  ScriptAfter(25, LostResponse());
  const nlohmann::json error =
      server_.Send("POST", "/import/raw", LargeLines(50)).Json().at("error");
  EXPECT_EQ(error.at("code"), "UNDETERMINED");
  EXPECT_THAT(error.at("message").get<std::string>(), HasSubstr("lines 21 to 30"));
  EXPECT_EQ(error.at("written"), 20);
  EXPECT_EQ(error.at("next_line"), 21);
  EXPECT_GE(server_.cluster().entries().size(), 21u);
  EXPECT_LE(server_.cluster().entries().size(), 30u);
}

TEST_F(DataRoutesTest, AnExportThatFailsHalfwayEndsInAnErrorAndIsNotTerminated) {
  ASSERT_EQ(server_.Send("POST", "/import/raw", LargeLines(150)).status, 200);
  // More pages than the export reads ahead.
  constexpr int kGoodPages = 12;
  ScriptAfter(kGoodPages, Failure(absl::InvalidArgumentError("broken")));
  const Reply partial = server_.Stream("/export/raw", [](const std::string&) { return false; });
  EXPECT_EQ(partial.status, 200);
  EXPECT_TRUE(partial.body.starts_with(R"({"key":"k1000")"));
  const std::string last = partial.body.substr(partial.body.rfind('\n', partial.body.size() - 2));
  EXPECT_THAT(nlohmann::json::parse(last).at("error").dump(), HasSubstr("broken"));
  EXPECT_EQ(server_.Send("POST", "/import/raw", partial.body).status, 400);

  ScriptAfter(kGoodPages, Failure(absl::InvalidArgumentError("broken")));
  EXPECT_EQ(server_.Send("GET", "/export/raw").status, 0);
  ScriptAfter(0, Failure(absl::InvalidArgumentError("broken")));
  EXPECT_EQ(server_.Send("GET", "/export/raw").status, 400);
}

TEST_F(DataRoutesTest, ACompressedExportThatFailsHasItsErrorAndNoEnd) {
  ASSERT_EQ(server_.Send("POST", "/import/raw", LargeLines(150)).status, 200);
  ScriptAfter(12, Failure(absl::InvalidArgumentError("broken")));
  const Reply partial = server_.Stream("/export/raw", [](const std::string&) { return false; },
                                       {{"Accept-Encoding", "gzip"}});
  EXPECT_EQ(partial.Header("content-encoding"), "gzip");
  EXPECT_TRUE(partial.body.ends_with("broken\"}}\n"));
}

TEST_F(DataRoutesTest, OnlyOneImportAtATimeReadsALongLine) {
  const std::string line = R"({"key":"k","value":")" + std::string(2'300'000, 'v') + "\"}\n";
  const std::string head =
      "POST /import/raw HTTP/1.0\r\nContent-Length: " + std::to_string(line.size()) + "\r\n\r\n";
  const auto has_metric = [this](const std::string& text) {
    return server_.Send("GET", "/metrics").body.find(text) != std::string::npos;
  };
  rpc::RawConnection first(server_.port());
  ASSERT_TRUE(first.Send(head + line.substr(0, line.size() - 1)));
  ASSERT_TRUE(Await(rpc::kTestDeadline, [&] { return !has_metric("import_line_bytes 0\n"); }));
  rpc::RawConnection second(server_.port());
  std::thread sender([&] { EXPECT_TRUE(second.Send(head + line)); });
  EXPECT_TRUE(Await(rpc::kTestDeadline, [&] { return has_metric("flotilla_web_streams 2\n"); }));
  // Short lines do not wait.
  EXPECT_EQ(server_.Send("POST", "/import/raw", LargeLines(30)).status, 200);
  EXPECT_EQ(server_.Send("GET", "/raw/k").status, 404);
  EXPECT_TRUE(first.Send("\n"));
  sender.join();
  EXPECT_THAT(first.ReceiveAll(), HasSubstr(R"({"written":1})"));
  EXPECT_THAT(second.ReceiveAll(), HasSubstr(R"({"written":1})"));
}

TEST_F(DataRoutesTest, ScansHaveTtls) {
  Put("k?ttl=1m", "v");
  EXPECT_EQ(server_.Send("GET", "/raw").body,
            "{\"items\":[{\"key\":\"k\",\"value\":\"v\",\"ttl_seconds\":60}]}\n");
}

TEST_F(DataRoutesTest, ARecordHasTheValueAndTtlOfOneWrite) {
  Put("k%00", "next");
  EXPECT_EQ(server_.Send("GET", "/raw/k?format=json").status, 404);
  Put("k?ttl=1m", "v");
  const nlohmann::json record = server_.Send("GET", "/raw/k?format=json").Json();
  EXPECT_EQ(record.at("value"), "v");
  EXPECT_EQ(record.at("ttl_seconds"), 60);
  EXPECT_EQ(server_.cluster().requests().size(), 1u);
}

TEST_F(DataRoutesTest, AScanReadsLittleMoreThanItsPage) {
  ASSERT_EQ(server_.Send("POST", "/import/raw", LargeLines(150)).status, 200);
  // A larger response would be refused, and be requested again in halves.
  server_.cluster().LimitAnswers(5 << 20);
  server_.cluster().ClearRequests();
  EXPECT_EQ(server_.Send("GET", "/raw?limit=1000").Json().at("items").size(), 42u);
  EXPECT_EQ(server_.cluster().requests().size(), 2u);
}

TEST_F(DataRoutesTest, PagesOfAnExportAreLimitedByBytes) {
  ASSERT_EQ(server_.Send("POST", "/import/raw", LargeLines(30)).status, 200);
  for (int i = 0; i < 20; ++i) Put("a" + std::to_string(i), "small");
  const auto keyspace = server_.web().services().backend->OpenAndWait("DEFAULT").value();
  toolkit::RangeReader reader(keyspace->data_sets, {client::Range()}, {});
  std::vector<size_t> sizes;
  while (const size_t size = reader.NextPage().value().size()) sizes.push_back(size);
  EXPECT_THAT(sizes, ElementsAre(16, 15, 11, 8));
}

TEST(DataTlsTest, AnExportRequiresChunks) {
  const tls::Pki pki("export");
  const tls::Files files = pki.Issue("web");
  TestServerOptions options;
  options.web.https_cert = files.cert;
  options.web.https_key = files.key;
  const TestServer server(&AddDataRoutes, options);
  const auto get = [&](const std::string& target_and_version) {
    return rpc::TlsClient(server.port())
        .Ask("GET " + target_and_version + "\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  };
  EXPECT_THAT(get("/export/raw HTTP/1.0"), HasSubstr("proxy_http_version 1.1"));
  EXPECT_THAT(get("/export/raw HTTP/1.1"), ::testing::EndsWith("\r\n\r\n0\r\n\r\n"));
  EXPECT_THAT(get("/raw HTTP/1.0"), ::testing::StartsWith("HTTP/1.1 200"));
}

TEST(JsonThreadTest, RefusesLargeTasksWhileTooManyBytesWait) {
  metrics::Registry registry;
  data::JsonThread thread(&registry);
  pdclient::StatusWaiter gate;
  pdclient::StatusWaiter drained;
  thread.Run(1 << 20, [&gate] { gate.Wait().IgnoreError(); });
  thread.Run(256 << 20, [done = drained.callback()] { done(absl::OkStatus()); });
  EXPECT_TRUE(absl::IsUnavailable(thread.TryRun(1 << 20, [] { ADD_FAILURE(); })));
  EXPECT_TRUE(thread.TryRun(100, [] {}).ok());
  gate.callback()(absl::OkStatus());
  drained.Wait().IgnoreError();
  EXPECT_TRUE(thread.TryRun(1 << 20, [] {}).ok());
}

TEST(RecordJsonTest, OnlyTheMembersOfARecordAreKept) {
  const auto parse = [](std::string_view text) {
    return toolkit::ParseJson(text, toolkit::JsonDetail::kMembers);
  };
  EXPECT_EQ(parse(R"({"a":[[],1],"b":{"c":2},"d":"e"})").value().dump(),
            R"({"a":[],"b":{},"d":"e"})");
  EXPECT_FALSE(parse(R"({"a":[1,]})").ok());
}

TEST(DataRolesTest, ReadersCannotWrite) {
  TestServer server(&AddDataRoutes, {.login = true});
  const auto statuses = [&server](const Headers& as) {
    return std::vector<int>{
        server.Send("GET", "/raw/none", "", as).status,
        server.Send("GET", "/raw", "", as).status,
        server.Send("GET", "/export/raw", "", as).status,
        server.Send("POST", "/raw", R"({"operations":[{"op":"get","key":"k"}]})", as).status,
        server.Send("POST", "/raw", R"({"operations":[{"op":"delete","key":"k"}]})", as).status,
        server.Send("DELETE", "/raw/k", "", as).status,
        server.Send("PUT", "/raw/k", "v", as).status,
        server.Send("POST", "/import/raw", R"({"key":"k","value":"v"})", as).status};
  };
  EXPECT_THAT(statuses({}), ::testing::Each(401));
  EXPECT_THAT(statuses(server.As(Role::kRead)),
              ElementsAre(404, 200, 200, 200, 403, 403, 403, 403));
  EXPECT_TRUE(server.cluster().entries().empty());
  EXPECT_THAT(statuses(server.As(Role::kWrite)),
              ElementsAre(404, 200, 200, 200, 200, 204, 204, 200));
}

}  // namespace
}  // namespace flotilla::web::testing
