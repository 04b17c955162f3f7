#include "common/http/server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/http/encoding.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/support/await.h"

namespace flotilla::http {
namespace {

using rpc::Box;
using rpc::kTestDeadline;
using rpc::RawConnection;
using std::chrono::milliseconds;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class HttpServerTest : public ::testing::Test {
 protected:
  Server& Make(ServerOptions options = {}) {
    options.registry = &metrics_;
    server_ = std::make_unique<Server>(std::move(options));
    server_->Get("/health", [](const Request&) { return Response{200, "fine"}; });
    server_->Get("/page", [](const Request&) { return Response{200, "page"}; });
    server_->Add("POST", "/echo", [](const Request& request) {
      return Response{201, request.body, "text/plain"};
    });
    return *server_;
  }
  void Start() {
    const absl::Status status = server_->Start();
    ASSERT_TRUE(status.ok()) << status;
    client_ = std::make_unique<httplib::Client>("127.0.0.1", server_->port());
    client_->set_read_timeout(kTestDeadline);
  }
  // 0: no response.
  int Ask(const std::string& path) {
    const auto answer = httplib::Client("127.0.0.1", server_->port()).Get(path);
    return answer ? answer->status : 0;
  }
  // All that the server answers to these bytes until it closes the connection.
  std::string Converse(const std::string& bytes) {
    RawConnection connection(server_->port());
    EXPECT_TRUE(connection.Send(bytes));
    return connection.ReceiveAll();
  }
  // Connections on which a request has begun and does not end.
  void OpenSlow(int count) {
    for (int i = 0; i < count; ++i) {
      slow_.push_back(std::make_unique<RawConnection>(server_->port()));
      ASSERT_TRUE(slow_.back()->Send("GET /page HTTP/1.1\r\nHost: h\r\nA: "));
    }
  }
  [[nodiscard]] bool AwaitMetric(const std::string& line) {
    return Await(kTestDeadline,
                 [&] { return metrics_.ToText().find(line + "\n") != std::string::npos; });
  }

  metrics::Registry metrics_;
  std::unique_ptr<Server> server_;
  std::unique_ptr<httplib::Client> client_;
  std::deque<std::unique_ptr<RawConnection>> slow_;
};

TEST_F(HttpServerTest, RoutesWithCapturesAndQuery) {
  Make().Get("/region/{id:0-9}", [](const Request& request) {
    return Response{200, request.captures.at(0) + " " + *FindParameter(request.query, "full")};
  });
  Start();
  const auto region = client_->Get("/region/17?full=yes");
  ASSERT_TRUE(region);
  EXPECT_EQ(region->status, 200);
  EXPECT_EQ(region->body, "17 yes");
  EXPECT_EQ(region->get_header_value("Content-Type"), "application/json");
  const auto echo = client_->Post("/echo", "hello", "text/plain");
  ASSERT_TRUE(echo);
  EXPECT_EQ(echo->status, 201);
  EXPECT_EQ(echo->body, "hello");
  EXPECT_EQ(client_->Get("/nowhere")->status, 404);
  const auto wrong = client_->Get("/echo");
  EXPECT_EQ(wrong->status, 405);
  EXPECT_EQ(wrong->get_header_value("Allow"), "POST");
}

TEST_F(HttpServerTest, QueriesAreTakenApartAsClientsPutThemTogether) {
  Make().Get("/key/{key...}", [](const Request& request) {
    std::string body = request.captures.at(0);
    for (const auto& [name, value] : request.query) body += "|" + name + "=" + value;
    return Response{200, body};
  });
  Start();
  EXPECT_THAT(
      Converse("GET /key/a%2Fb+c?k=YWI=&q=what?&s=a+b%26&flag&k=second&=&&%=5% HTTP/1.0\r\n\r\n"),
      ::testing::EndsWith("a/b+c|k=YWI=|q=what?|s=a b&|flag=|k=second|=|%=5%"));
}

TEST_F(HttpServerTest, Metrics) {
  metrics_.AddCounter("flotilla_test_things_total", "Things").Increment(3);
  Make().AddMetrics(&metrics_);
  Start();
  const auto metrics = client_->Get("/metrics");
  ASSERT_TRUE(metrics);
  EXPECT_THAT(metrics->body, HasSubstr("flotilla_test_things_total 3"));
}

TEST_F(HttpServerTest, LargePagesAreCompressedForClientsThatAskForIt) {
  const std::string page(100'000, 'x');
  Make().Get("/large", [&](const Request&) { return Response{200, page}; });
  Start();
  // Later versions of the client ask for compression by themselves.
  const auto plain = client_->Get("/large", httplib::Headers{{"Accept-Encoding", "identity"}});
  EXPECT_EQ(plain->body, page);
  EXPECT_FALSE(plain->has_header("Content-Encoding"));
  EXPECT_EQ(plain->get_header_value("Vary"), "Accept-Encoding");
  const auto packed = client_->Get("/large", httplib::Headers{{"Accept-Encoding", "gzip, br"}});
  EXPECT_EQ(packed->get_header_value("Content-Encoding"), "gzip");
  EXPECT_EQ(packed->body, page);
  EXPECT_LT(std::stoi(packed->get_header_value("Content-Length")), 1000);
}

TEST_F(HttpServerTest, ResponsesAndRefusalsHaveADate) {
  EXPECT_EQ(HttpDate(784'111'777'999), "Sun, 06 Nov 1994 08:49:37 GMT");
  EXPECT_EQ(HttpDate(1'709'251'199'000), "Thu, 29 Feb 2024 23:59:59 GMT");
  Make();
  Start();
  for (const auto& [request, status] :
       {std::pair("GET /page HTTP/1.0\r\n\r\n", "200"),
        {"GET /page HTTP/1.1\r\n\r\n", "400"},
        {"POST /echo HTTP/1.0\r\nContent-Encoding: gzip\r\n\r\n", "415"},
        {"GET http://evil.example/page HTTP/1.1\r\nHost: h\r\n\r\n", "403"}}) {
    EXPECT_THAT(Converse(request),
                AllOf(StartsWith(std::string("HTTP/1.1 ") + status), HasSubstr("\r\nDate: ")));
  }
}

TEST_F(HttpServerTest, HealthChecksMayUseOptions) {
  Make().Get("/ready", [](const Request&) { return Response{503, "starting"}; });
  Start();
  for (const auto& [path, status] : {std::pair("/", "200"),
                                     {"*", "200"},
                                     {"/health", "200"},
                                     {"/ready", "503"},
                                     {"/page", "405"}}) {
    EXPECT_THAT(Converse(std::string("OPTIONS ") + path + " HTTP/1.0\r\n\r\n"),
                StartsWith(std::string("HTTP/1.1 ") + status));
  }
}

TEST_F(HttpServerTest, BodyOverTheLimitIsRefused) {
  Make({.max_body_bytes = 1000});
  Start();
  EXPECT_EQ(client_->Post("/echo", std::string(1000, 'x'), "text/plain")->status, 201);
  EXPECT_EQ(client_->Post("/echo", std::string(1001, 'x'), "text/plain")->status, 413);
  // What curl calls a form unless it is told otherwise is a body like any other.
  EXPECT_EQ(client_->Post("/echo", "{\"a\":1}", "application/x-www-form-urlencoded")->body,
            "{\"a\":1}");
}

TEST_F(HttpServerTest, AConnectionServesManyRequests) {
  Make();
  Start();
  RawConnection connection(server_->port());
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(connection.Send("GET /page HTTP/1.1\r\nHost: h\r\n\r\n"));
    EXPECT_THAT(connection.ReceiveUntil("page"), StartsWith("HTTP/1.1 200 OK\r\n")) << i;
  }
  // Also all at once.
  const std::string all = Converse(
      "GET /page HTTP/1.1\r\nHost: h\r\n\r\nPOST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: "
      "3\r\n\r\nabc"
      "GET /health HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
  EXPECT_THAT(all, AllOf(HasSubstr("\r\n\r\npageHTTP/1.1 201 Created\r\n"),
                         HasSubstr("\r\n\r\nabcHTTP/1.1 200 OK\r\n"), ::testing::EndsWith("fine")));
}

TEST_F(HttpServerTest, HeadChunksAndExpectations) {
  Make();
  Start();
  const std::string head = Converse("HEAD /page HTTP/1.0\r\n\r\n");
  EXPECT_THAT(head, AllOf(HasSubstr("Content-Length: 4\r\n"), ::testing::EndsWith("\r\n\r\n")));
  EXPECT_THAT(
      Converse(
          "POST /echo HTTP/1.1\r\nHost: h\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n"
          "\r\n3\r\nabc\r\n0\r\n\r\n"),
      ::testing::EndsWith("\r\n\r\nabc"));
  RawConnection curl(server_->port());
  ASSERT_TRUE(curl.Send(
      "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n"));
  EXPECT_EQ(curl.ReceiveUntil("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  ASSERT_TRUE(curl.Send("abc"));
  EXPECT_THAT(curl.ReceiveUntil("abc"), StartsWith("HTTP/1.1 201"));
}

// By its Content-Length alone a client would take the body for the next response.
TEST_F(HttpServerTest, ARefusedHeadHasNoBody) {
  Make({.max_body_bytes = 10});
  Start();
  for (const auto& [request, status] :
       {std::pair("HEAD /page HTTP/1.1\r\nHost: evil.example\r\n\r\n", "403"),
        {"HEAD /page HTTP/1.1\r\nHost: h\r\nContent-Length: 11\r\n\r\n", "413"},
        {"HEAD /page HTTP/1.1\r\nHost: h\r\nmalformed\r\n\r\n", "400"},
        {"HEAD /nowhere HTTP/1.0\r\n\r\n", "404"}}) {
    EXPECT_THAT(Converse(request),
                AllOf(StartsWith(std::string("HTTP/1.1 ") + status), HasSubstr("Content-Length: "),
                      ::testing::EndsWith("\r\n\r\n")));
  }
}

TEST_F(HttpServerTest, SlowClientsKeepNobodyFromAnAnswer) {
  Make();
  Start();
  OpenSlow(200);
  EXPECT_EQ(Ask("/page"), 200);
  EXPECT_EQ(Ask("/health"), 200);
}

TEST_F(HttpServerTest, ARequestHasOneDeadlineHoweverItsBytesDrip) {
  Make({.request_timeout = milliseconds(300)});
  Start();
  RawConnection slow(server_->port());
  ASSERT_TRUE(slow.Send("GET /page HTTP/1.1\r\nHost: h\r\nA: "));
  slow.SetReceiveTimeout(milliseconds(20));
  std::string answer;
  // Each byte comes long before the time is over.
  const bool answered = Await(kTestDeadline, [&] {
    slow.Send("x");
    answer = slow.ReceiveUntil("\r\n");
    return !answer.empty();
  });
  EXPECT_TRUE(answered);
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 408 "));
  EXPECT_TRUE(RawConnection(server_->port()).AwaitClose()) << "one that says nothing";
  EXPECT_TRUE(
      AwaitMetric("flotilla_http_connections_dropped_total{reason=\"timeout\",server=\"http\"} 2"));
}

TEST_F(HttpServerTest, EndlessHeadersEndAtTheLimit) {
  Make();
  Start();
  RawConnection endless(server_->port());
  ASSERT_TRUE(endless.Send("GET /health HTTP/1.1\r\nHost: h\r\n"));
  const std::string header = "A: " + std::string(1000, 'x') + "\r\n";
  // The server throws some away, so that the client reads why, and closes then.
  int sent = 0;
  while (sent < 100'000 && endless.Send(header)) ++sent;
  EXPECT_LT(sent, 20'000);
  EXPECT_EQ(Converse("GET /health HTTP/1.1\r\nHost: h\r\n" + header + std::string(32 << 10, 'x'))
                .substr(0, 13),
            "HTTP/1.1 431 ");
}

TEST_F(HttpServerTest, AtTheLimitTheOldestThatStandsStillMakesRoom) {
  constexpr const char* kOpen[] = {"flotilla_http_connections{server=\"http\"} 8\n",
                                   "flotilla_http_connections{server=\"http\"} 9\n",
                                   "flotilla_http_connections{server=\"http\"} 10\n"};
  Make({.max_connections = 10});
  Start();
  OpenSlow(30);
  EXPECT_EQ(Ask("/health"), 200);
  EXPECT_EQ(Ask("/page"), 200);
  EXPECT_TRUE(slow_.front()->AwaitClose());
  // The two that asked may have taken a place each before they closed.
  EXPECT_TRUE(Await(kTestDeadline, [&] {
    const std::string metrics = metrics_.ToText();
    return std::any_of(std::begin(kOpen), std::end(kOpen),
                       [&](const char* open) { return metrics.find(open) != std::string::npos; });
  }));
}

TEST_F(HttpServerTest, HealthIsAnsweredWhileAllHandlersAreBusy) {
  Box<bool> may_go_on;
  Make({.threads = 2, .max_waiting_requests = 3}).Get("/hold", [&](const Request&) {
    EXPECT_TRUE(may_go_on.WaitUntil([](bool may) { return may; }));
    return Response{};
  });
  Start();
  std::vector<std::thread> visitors;
  Box<int> refused;
  for (int i = 0; i < 8; ++i) {
    visitors.emplace_back([&] {
      if (Ask("/hold") == 503) refused.Update([](int& count) { ++count; });
    });
  }
  EXPECT_TRUE(refused.WaitUntil([](int count) { return count == 3; }));
  EXPECT_EQ(Ask("/health"), 200);
  EXPECT_THAT(Converse("HEAD /hold HTTP/1.1\r\nHost: h\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 503 "), ::testing::EndsWith("\r\n\r\n")));
  may_go_on.Set(true);
  for (std::thread& visitor : visitors) visitor.join();
  EXPECT_EQ(refused.Get(), 3) << "two run, three wait, and the others hear of it at once";
}

TEST_F(HttpServerTest, ResponsesThatNobodyReadsDoNotFillTheMemory) {
  const std::string page(8 << 20, 'x');
  Box<int> made;
  Make({.request_timeout = milliseconds(500), .max_unsent_bytes = 10 << 20})
      .Get("/large", [&](const Request&) {
        made.Update([](int& count) { ++count; });
        return Response{200, page};
      });
  Start();
  for (int i = 0; i < 20; ++i) {
    slow_.push_back(std::make_unique<RawConnection>(server_->port()));
    EXPECT_TRUE(slow_.back()->Send("GET /large HTTP/1.1\r\nHost: h\r\n\r\n"));
  }
  EXPECT_TRUE(made.WaitUntil([](int count) { return count >= 2; }));
  EXPECT_EQ(Ask("/health"), 200);
  // Those that run when the limit is passed still bring theirs.
  EXPECT_LE(made.Get(), 2 + ServerOptions().threads);
  EXPECT_TRUE(made.WaitUntil([](int count) { return count == 20; })) << "the others had their turn";
  server_.reset();  // The last handler may still read `page`.
}

TEST_F(HttpServerTest, PortInUseAndBadAddressAreRefused) {
  Make();
  Start();
  ServerOptions options;
  options.listen_address = "127.0.0.1:" + std::to_string(server_->port());
  Server second(options);
  EXPECT_TRUE(absl::IsUnavailable(second.Start()));
  for (const char* bad : {"localhost", "127.0.0.1:x", "127.0.0.1:70000"}) {
    options.listen_address = bad;
    EXPECT_TRUE(absl::IsInvalidArgument(Server(options).Start())) << bad;
  }
}

TEST_F(HttpServerTest, ItSurvivesWithoutDescriptors) {
  Make();
  Start();
  EXPECT_EQ(Ask("/health"), 200);
  RawConnection late;
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit none = before;
  none.rlim_cur = 3;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  EXPECT_TRUE(late.Connect(server_->port()));
  late.SetReceiveTimeout(milliseconds(300));
  EXPECT_EQ(late.ReceiveUntil("x"), "");
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_EQ(Ask("/health"), 200);
}

TEST_F(HttpServerTest, StopTwiceAndWithoutStart) {
  Server never({});
  never.Stop();
  Make();
  Start();
  server_->Stop();
  server_->Stop();
}

TEST_F(HttpServerTest, StopWaitsForNoClientAndAnswersWhatIsUnderWay) {
  Box<bool> begun;
  Box<bool> may_go_on;
  Make({.request_timeout = std::chrono::hours(1)}).Get("/hold", [&](const Request&) {
    begun.Set(true);
    EXPECT_TRUE(may_go_on.WaitUntil([](bool may) { return may; }));
    return Response{200, "held"};
  });
  Start();
  OpenSlow(50);
  std::thread visitor([&] {
    const auto held = client_->Get("/hold");
    ASSERT_TRUE(held);
    EXPECT_EQ(held->body, "held");
  });
  ASSERT_TRUE(begun.WaitUntil([](bool yes) { return yes; }));
  std::thread stop([&] { server_->Stop(); });
  for (const auto& connection : slow_) EXPECT_TRUE(connection->AwaitClose());
  may_go_on.Set(true);
  visitor.join();
  stop.join();
  EXPECT_FALSE(RawConnection().Connect(server_->port()));
}

// Without TLS, a web page must not read or change anything through its reader's browser.
class HttpVisitorTest : public HttpServerTest {
 protected:
  void SetUp() override {
    Make({.host_names = {"pd-0.prod.example.com:2379"}});
    Start();
  }
  int Get(const std::string& host, const std::string& path = "/page") {
    return client_->Get(path, httplib::Headers{{"Host", host}})->status;
  }
  int Post(const httplib::Headers& headers) {
    return client_->Post("/echo", headers, "x", "text/plain")->status;
  }
};

TEST_F(HttpVisitorTest, HostMustBeOurs) {
  for (const char* own : {"127.0.0.1:2379", "10.1.2.3", "[::1]:2379", "localhost:2379", "LOCALHOST",
                          "pd", "store1:20180", "pd-0.pd.default.svc", "pd-0.prod.example.com",
                          "PD-0.prod.example.com.:2379", "box.local"}) {
    EXPECT_EQ(Get(own), 200) << own;
  }
  for (const char* other :
       {"evil.example", "evil.example:2379", "127.0.0.1.evil.example", "prod.example.com",
        "localhost.evil.example", "pd-0.prod.example.com.evil.example"}) {
    EXPECT_EQ(Get(other), 403) << other;
    EXPECT_EQ(Get(other, "/health"), 200) << "a load balancer's: " << other;
  }
  EXPECT_THAT(Converse("GET /page HTTP/1.0\r\n\r\n"), StartsWith("HTTP/1.1 200 "));
}

TEST_F(HttpVisitorTest, OtherSitesChangeNothing) {
  EXPECT_EQ(Post({}), 201) << "no browser";
  const std::string self = "127.0.0.1:" + std::to_string(server_->port());
  EXPECT_EQ(Post({{"Host", self}, {"Origin", "http://" + self}}), 201);
  EXPECT_EQ(Post({{"Host", self}, {"Origin", "http://evil.example"}}), 403);
  EXPECT_EQ(Post({{"Host", self}, {"Origin", "http://127.0.0.1:1"}}), 403) << "another port";
  EXPECT_EQ(Post({{"Host", self}, {"Origin", "null"}}), 403);
  EXPECT_EQ(Post({{"Host", "pd:80"}, {"Origin", "http://pd"}}), 201) << "the default port";
  EXPECT_EQ(Post({{"Host", "pd:80"}, {"Origin", "https://pd"}}), 403);
  EXPECT_EQ(Post({{"Host", self}, {"Origin", self}}), 403) << "no scheme";
  EXPECT_EQ(Post({{"Host", self},
                  {"Origin", "http://proxy"},
                  {"X-Forwarded-Host", "proxy"},
                  {"Sec-Fetch-Site", "same-origin"}}),
            403)
      << "only the web server trusts these headers";
}

}  // namespace
}  // namespace flotilla::http
