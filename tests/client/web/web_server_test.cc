#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "client/web/assets.h"
#include "common/http/compression.h"
#include "tests/client/web/test_server.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/support/await.h"

namespace flotilla::web::testing {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

void AddNoRoutes(Router&, const Services&) {}

void AddKeyspaceRoute(Router& router, const Services&) {
  router.Add(
      {.method = "PUT", .path = "/keys/{key...}", .opens_keyspace = true}, [](const CallPtr& call) {
        call->keyspace().raw->PutAsync(
            call->Parameter("key"), call->TakeBody(), {}, [call](absl::Status status) {
              status.ok() ? call->Respond({.body = call->keyspace().name}) : call->Fail(status);
            });
      });
}

TEST(WebServerTest, PathsAndQueriesAreDecodedToBytes) {
  const TestServer server([](Router& router, const Services&) {
    router.Add({.method = "GET", .path = "/a/{id}/b/{rest...}"}, [](const CallPtr& call) {
      call->Respond({.body = call->Parameter("id") + "|" + call->Parameter("rest") + "|" +
                             std::string(call->Query("q").value_or("none"))});
    });
  });
  EXPECT_EQ(server.Send("GET", "/a/1%2F2/b/x//../+%00%ff?q=a+b%26=&q=2").body,
            std::string("1/2|x//../+\0\xff|a b&=", 19));
  EXPECT_EQ(server.Send("GET", "/a/1/b/").body, "1||none");
  EXPECT_EQ(server.Send("HEAD", "/a/1/b/").Header("content-length"), "7");
  EXPECT_EQ(server.Send("GET", "/a/1/b/" + std::string(30'000, 'k')).status, 200);
  for (const char* path : {"/a//b/x", "/a/1/b", "/a/1/bb/x", "/health/"}) {
    EXPECT_EQ(server.Send("GET", path).ErrorCode(), "NOT_FOUND") << path;
  }
  for (const char* path : {"/a/1/b/%", "/a/1/b/%4", "/a/1/b/%4g", "/a/1/b/%-1", "/a/1/b/?q=50%"}) {
    // Later releases of cpp-httplib would escape the query.
    rpc::RawConnection raw(server.port());
    ASSERT_TRUE(raw.Send("GET " + std::string(path) + " HTTP/1.0\r\n\r\n"));
    EXPECT_THAT(raw.ReceiveAll(), ::testing::AllOf(HasSubstr(" 400 "), HasSubstr("%25"))) << path;
  }
  EXPECT_EQ(server.Send("PUT", "/api/session").Header("allow"), "GET, POST, DELETE");
}

TEST(WebServerTest, EveryFailureIsJsonThatABrowserDoesNotRun) {
  const TestServer server([](Router& router, const Services&) {
    router.Add({.method = "PUT", .path = "/drop", .max_body_bytes = 3}, [](const CallPtr&) {});
    router.Add({.method = "GET", .path = "/throw"},
               [](const CallPtr& call) { call->RespondJson(nlohmann::json("\xff").dump()); });
    router.Add({.method = "GET", .path = "/unknown"}, [](const CallPtr& call) {
      call->Fail(client::internal::Undetermined("<b>\xff\""));
    });
  });
  const std::tuple<Reply, int, std::string> cases[] = {
      {server.Send("PUT", "/drop", "abc"), 500, "dropped"},
      {server.Send("PUT", "/drop", "abcd"), 413, "more than 3 bytes"},
      {server.Send("GET", "/throw"), 500, "internal error"},
      {server.Send("GET", "/unknown"), 504, "<b>\ufffd\""},
      {server.Send("GET", "/" + std::string(33'000, 'k')), 414, "32768"}};
  for (const auto& [reply, status, message] : cases) {
    EXPECT_EQ(reply.status, status);
    EXPECT_THAT(reply.ErrorMessage(), HasSubstr(message));
    EXPECT_EQ(reply.ErrorCode() == "UNDETERMINED", status == 504);
    EXPECT_EQ(reply.Header("content-type"), "application/json");
    EXPECT_EQ(reply.Header("x-content-type-options"), "nosniff");
    EXPECT_THAT(reply.Header("content-security-policy"),
                EndsWith("frame-ancestors 'none'; sandbox"));
  }
  EXPECT_EQ(ToApiError(absl::DeadlineExceededError("no effect")).status, 503);
}

TEST(WebServerTest, BlockedWorkersDelayNeitherDataNorHealthChecks) {
  const rpc::Box<int> running;
  const rpc::Box<bool> released;
  TestServerOptions options;
  options.web.workers = options.web.transfer_workers = 1;
  options.web.max_waiting_for_worker = 0;
  const Handler block = [=](const CallPtr& call) {
    running.Update([](int& count) { ++count; });
    call->RespondJson(released.WaitUntil(std::identity()) ? "released" : "");
  };
  const TestServer server(
      [&](Router& router, const Services& services) {
        AddKeyspaceRoute(router, services);
        router.Add({.method = "GET", .path = "/admin", .run_on = RunOn::kWorker}, block);
        router.Add({.method = "GET", .path = "/copy", .run_on = RunOn::kTransferWorker}, block);
      },
      options);
  rpc::RawConnection admin(server.port());
  rpc::RawConnection copy(server.port());
  ASSERT_TRUE(admin.Send("GET /admin HTTP/1.0\r\n\r\n") && copy.Send("GET /copy HTTP/1.0\r\n\r\n"));
  ASSERT_TRUE(running.WaitUntil([](int count) { return count == 2; }));
  EXPECT_EQ(server.Send("GET", "/admin").status, 503);
  EXPECT_EQ(server.Send("GET", "/copy").Header("retry-after"), "1");
  EXPECT_EQ(server.Send("PUT", "/keys/a", "v").status, 200);
  EXPECT_EQ(server.Send("GET", "/ready").status, 200);
  EXPECT_THAT(server.Send("GET", "/metrics").body, HasSubstr("\nflotilla_web_busy_total 2\n"));
  released.Set(true);
  EXPECT_THAT(admin.ReceiveAll(), EndsWith("released\n"));
}

TEST(WebServerTest, LargeBodiesWaitUntilOthersAreServed) {
  const rpc::Box<std::vector<CallPtr>> held;
  TestServerOptions options;
  options.web.max_served_body_bytes = 1 << 20;
  options.web.client.timeout = std::chrono::hours(1);
  const TestServer server(
      [&](Router& router, const Services&) {
        router.Add({.method = "PUT", .path = "/hold"}, [held](const CallPtr& call) {
          held.Update([&](auto& calls) { calls.push_back(call); });
        });
        router.Add({.method = "PUT", .path = "/echo"},
                   [](const CallPtr& call) { call->Respond({.body = call->TakeBody()}); });
      },
      options);
  const auto await_one = [&] {
    return held.WaitUntil([](auto& calls) { return calls.size() == 1; });
  };
  const auto put = [](rpc::RawConnection& connection, const std::string& header,
                      const std::string& body) {
    return connection.Send("PUT /hold HTTP/1.0\r\n" + header +
                           "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  };
  const std::string large(600'000, 'x');
  rpc::RawConnection first(server.port());
  rpc::RawConnection second(server.port());
  ASSERT_TRUE(put(first, "", large) && await_one());
  ASSERT_TRUE(put(second, "Content-Encoding: gzip\r\n", http::Deflater().Finish(large)));
  EXPECT_EQ(server.Send("PUT", "/echo", "small").body, "small");
  EXPECT_THAT(server.Send("GET", "/metrics").body, HasSubstr("\nflotilla_web_body_bytes 600000\n"));
  for (rpc::RawConnection* connection : {&first, &second}) {
    ASSERT_TRUE(await_one());
    held.Update([&](auto& calls) {
      calls.front()->Respond({.body = calls.front()->TakeBody() == large ? "same" : "other"});
      calls.clear();
    });
    EXPECT_THAT(connection->ReceiveAll(), EndsWith("same"));
  }
}

TEST(WebServerTest, AChangeRefusesParametersAndHeadersThatItWouldIgnore) {
  const TestServer server([](Router& router, const Services&) {
    router.Add({.method = "POST", .path = "/change"},
               [](const CallPtr& call) { call->Respond({}); });
  });
  EXPECT_EQ(server.Send("POST", "/change?keyspace=a").status, 200);
  EXPECT_EQ(server.Send("POST", "/change?keyspace=a&keyspace=b").status, 400);
  EXPECT_EQ(server.Send("POST", "/change?dry_run").status, 400);
  EXPECT_EQ(server.Send("POST", "/change", "", {{"If-Match", "*"}}).status, 400);
}

TEST(WebServerTest, EventStreamsAreLimitedAndEndWithTheServer) {
  TestServerOptions options;
  options.web.max_streams = 1;
  int stops = 0;
  TestServer server(
      [&](Router& router, const Services&) {
        router.AtStop([&] { ++stops; });
        router.Add({.method = "GET", .path = "/events", .streams_response = true},
                   [](const CallPtr& call) {
                     call->BeginEvents();
                     call->SendEvent("tick", "a\r\nevent: b\rc");
                     call->WhenClosed([call] {});
                   });
      },
      options);
  const auto listen = [&] {
    return server.Stream("/events",
                         [](const std::string& body) { return body.ends_with("c\n\n"); });
  };
  const Reply first = listen();
  EXPECT_EQ(first.Header("content-type"), "text/event-stream");
  EXPECT_EQ(first.body, "retry: 1000\n\nevent: tick\ndata: a\ndata: event: b\ndata: c\n\n");
  ASSERT_TRUE(Await(rpc::kTestDeadline, [&] {
    return server.Send("GET", "/metrics").body.find("\nflotilla_web_streams 0\n") !=
           std::string::npos;
  }));
  rpc::RawConnection open(server.port());
  ASSERT_TRUE(open.Send("GET /events HTTP/1.1\r\nHost: h\r\n\r\n"));
  ASSERT_THAT(open.ReceiveUntil("tick"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(listen().ErrorMessage(), HasSubstr("1 streams are open"));
  server.web().Stop();
  server.web().Stop();
  EXPECT_TRUE(open.AwaitClose());
  EXPECT_EQ(stops, 1);
}

TEST(WebServerTest, ThreadsFollowTheCpuBudget) {
  for (const auto& [cores, threads] : {std::pair(1, 1u), {2, 1u}, {16, 8u}}) {
    const rpc::Box<std::set<std::thread::id>> loops;
    const auto note = [&](const CallPtr& call) {
      loops.Update([](auto& ids) { ids.insert(std::this_thread::get_id()); });
      call->Respond({});
    };
    TestServerOptions options;
    options.web.cpu_budget = cores;
    TestServer server(
        [&](Router& router, const Services&) { router.Add({.method = "GET", .path = "/x"}, note); },
        options);
    for (int i = 0; i < 16; ++i) EXPECT_EQ(server.Send("GET", "/x").status, 200);
    EXPECT_EQ(loops.Get().size(), threads);
    EXPECT_EQ(server.web().services().backend->options().threads, threads);
  }
}

TEST(WebServerTest, ManyLoopsShareFilesAccessControlAndTheLimitOfStreams) {
  constexpr int kClients = 16;
  TestServerOptions options;
  options.web.cpu_budget = 16;
  options.web.max_streams = 5;
  TestServer server(
      [](Router& router, const Services& services) {
        AddKeyspaceRoute(router, services);
        router.Add({.method = "GET", .path = "/events", .streams_response = true},
                   [](const CallPtr& call) {
                     call->BeginEvents();
                     call->WhenClosed([call] {});
                   });
      },
      options);
  std::vector<rpc::RawConnection> streams(kClients);
  std::atomic<int> accepted = 0;
  const auto visit = [&](int i) {
    const std::string host = "h" + std::to_string(i);
    EXPECT_EQ(server.Send("GET", "/", "", {{"Accept-Encoding", "gzip"}, {"Host", host}}).status,
              200);
    EXPECT_EQ(server.Send("GET", "/", "", {{"Host", host + ".example.com"}}).status, 403);
    EXPECT_EQ(server.Send("PUT", "/keys/" + host, "v").status, 200);
    EXPECT_TRUE(streams[i].Connect(server.port()));
    EXPECT_TRUE(streams[i].Send("GET /events HTTP/1.1\r\nHost: h\r\n\r\n"));
    accepted += streams[i].ReceiveUntil("\r\n\r\n").starts_with("HTTP/1.1 200");
  };
  std::vector<std::future<void>> visits;
  visits.reserve(kClients);
  for (int i = 0; i < kClients; ++i) visits.push_back(std::async(std::launch::async, visit, i));
  for (std::future<void>& one : visits) one.get();
  EXPECT_EQ(accepted, 5);
}

TEST(WebServerTest, StartsWhileTheClusterIsDownAndConnectsLater) {
  client::testing::FakeCluster cluster(client::KeyCodec::V2(KeyspaceId(7)), 3);
  cli::testing::FakeProbe probe;
  const rpc::Box<bool> is_up;
  // Each poll fails, and arranges the same for the next one.
  std::function<void()> fail = [&] {
    if (is_up.Get()) return;
    cluster.AddPdError(absl::UnavailableError("connection refused"));
    cluster.BeforePd("pdpb.PD/GetAllStores", fail);
  };
  cluster.BeforePd("pdpb.PD/GetAllStores", fail);
  const TestServer server(&AddKeyspaceRoute,
                          {.open_session =
                               [&](const client::ClientOptions& options) {
                                 return std::make_unique<cli::testing::FakeSession>(
                                     &cluster, options, &probe, nullptr);
                               },
                           .awaits_cluster = false});
  EXPECT_EQ(server.Send("GET", "/health").status, 200);
  EXPECT_EQ(server.Send("GET", "/ready").status, 503);
  EXPECT_EQ(server.Send("OPTIONS", "/ready").status, 503);
  EXPECT_EQ(server.Send("OPTIONS", "/").status, 200);
  EXPECT_EQ(server.Send("PUT", "/keys/a", "v").ErrorMessage(),
            "the cluster is unavailable: connection refused");
  is_up.Set(true);
  EXPECT_TRUE(
      Await(rpc::kTestDeadline, [&] { return server.Send("GET", "/ready").status == 200; }));
  EXPECT_EQ(server.Send("PUT", "/keys/a", "v").body, "DEFAULT");
  EXPECT_EQ(cluster.entries().size(), 1u);
}

TEST(WebServerTest, TheCacheOfClientsIsBoundedAndEvictsOnlyUnusedOnes) {
  TestServerOptions options;
  options.web.max_keyspaces = 2;
  TestServer server(&AddKeyspaceRoute, options);
  Backend& backend = *server.web().services().backend;
  ASSERT_TRUE(backend.admin().value()->CreateKeyspace("a", {}).ok());
  ASSERT_TRUE(backend.admin().value()->CreateKeyspace("b", {}).ok());
  const auto put = [&](const std::string& name) {
    return server.Send("PUT", "/keys/k?keyspace=" + name, "v");
  };
  EXPECT_EQ(put("nope").ErrorMessage(), "there is no keyspace nope");
  EXPECT_EQ(put("").status, 400);
  for (const std::string name : {"db", "prefix", "start", "end", "cursor"}) {
    EXPECT_THAT(put("a&" + name + "=").ErrorMessage(), HasSubstr(name + " is empty"));
  }
  EXPECT_EQ(put("%ff").status, 400);
  const auto held = backend.OpenAndWait("DEFAULT").value();
  auto other = backend.OpenAndWait("a").value();
  EXPECT_THAT(put("b").ErrorMessage(), HasSubstr("2 other keyspaces"));
  const std::weak_ptr<const Keyspace> evicted = std::exchange(other, nullptr);
  EXPECT_TRUE(Await(rpc::kTestDeadline, [&] { return put("b").body == "b"; }));
  EXPECT_TRUE(evicted.expired());
  EXPECT_EQ(backend.OpenAndWait("DEFAULT").value(), held);
}

TEST(WebServerTest, AKeyspaceThatIsCreatedAgainGetsANewClient) {
  TestServerOptions options;
  options.web.poll_interval = std::chrono::milliseconds(10);
  TestServer server(&AddNoRoutes, options);
  Backend& backend = *server.web().services().backend;
  client::Admin& admin = *backend.admin().value();
  ASSERT_TRUE(admin.CreateKeyspace("a", {}).ok());
  const auto old = backend.OpenAndWait("a").value();
  ASSERT_TRUE(admin.DeleteKeyspace("a").ok());
  ASSERT_TRUE(admin.CreateKeyspace("a", {}).ok());
  EXPECT_TRUE(Await(rpc::kTestDeadline, [&] { return backend.OpenAndWait("a").value() != old; }));
  EXPECT_TRUE(old->raw->Get("k").ok()) << "it stays open while it is in use";
  ASSERT_TRUE(admin.DeleteKeyspace("a").ok());
  EXPECT_TRUE(Await(rpc::kTestDeadline,
                    [&] { return absl::IsNotFound(backend.OpenAndWait("a").status()); }));
}

TEST(AssetsTest, FilesHaveTypesTagsAndACompressedForm) {
  const std::string script(2000, ';');
  Assets assets({{"index.html", "<p>"}, {"a/index.html", "<a>"}, {"a/b.js", script}});
  const auto get = [&](const std::string& target, const Headers& headers = {}) {
    http::Message request;
    request.target = target;
    request.headers = headers;
    return assets.Get(request).value_or(http::Response{404, ""});
  };
  EXPECT_EQ(get("/?x").body, "<p>");
  EXPECT_EQ(get("/a/").content_type, "text/html; charset=utf-8");
  EXPECT_EQ(get("/a").headers, (Headers{{"Location", "a/"}}));
  EXPECT_EQ(get("/a/../index.html").status, 404);
  EXPECT_EQ(get("/a/b.js").content_type, "text/javascript; charset=utf-8");
  const std::string etag = get("/a/b.js").headers.at(0).second;
  EXPECT_EQ(get("/a/b.js", {{"if-none-match", etag}}).status, 304);
  EXPECT_EQ(get("/", {{"if-none-match", etag}}).status, 200);
  EXPECT_EQ(http::Inflate(get("/a/b.js", {{"accept-encoding", "br, gzip"}}).body, 2000).value(),
            script);
  EXPECT_EQ(get("/", {{"accept-encoding", "gzip"}}).body, "<p>") << "it would grow";
}

TEST(AssetsTest, EmbeddedFilesNeedNoLoginAndHaveAStrictPolicy) {
  const TestServer server(&AddNoRoutes, {.login = true});
  ASSERT_FALSE(EmbeddedFiles().empty());
  for (const auto& [path, content] : EmbeddedFiles()) {
    // A link on another site may lead here.
    const Reply reply =
        server.Send("GET", "/" + std::string(path), "",
                    {{"Sec-Fetch-Site", "cross-site"}, {"Accept-Encoding", "gzip"}});
    EXPECT_TRUE(reply.body == content) << path;
    EXPECT_NE(reply.Header("content-type"), "application/octet-stream") << path;
    EXPECT_THAT(reply.Header("content-security-policy"),
                StartsWith("default-src 'none'; script-src 'self' 'wasm-unsafe-eval';"));
  }
}

}  // namespace
}  // namespace flotilla::web::testing
