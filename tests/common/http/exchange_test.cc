#include "common/http/exchange.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "common/base/check.h"
#include "common/env/wake_gate.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/common/rpc/tls_client.h"
#include "tests/common/tls/pki.h"

namespace flotilla::http {
namespace {

using rpc::Box;
using rpc::RawConnection;
using rpc::TlsClient;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// Hands every exchange to the test. Bodies of PUT are streamed, others may have 10 bytes.
class HttpExchangeTest : public ::testing::Test, public Service {
 protected:
  using ExchangePtr = std::shared_ptr<Exchange>;

  Admission Admit(const Message& head, const std::string&) override {
    return {std::make_shared<Exchange>("Fixed: yes\r\n"), head.method == "PUT", max_body_bytes_};
  }
  void Serve(ExchangePtr exchange) override {
    const Box<bool> passed;
    gates_.requests.Pass([passed] { passed.Set(true); });
    was_gate_open_.Set(passed.Get());
    served_.Update([&](auto& served) { served.push_back(std::move(exchange)); });
  }
  Response Describe(const Error& error, const Message&) override {
    return {error.status, "refused: " + error.message};
  }

  // The loops call this object, so they end before its destructor begins.
  void TearDown() override { server_.reset(); }

  void Start(ServerOptions options = {}) {
    options.service = this;
    server_ = std::make_unique<Server>(options);
    ASSERT_TRUE(server_->Start().ok());
  }
  int port() const { return server_->port(); }

  ExchangePtr Next() {
    CHECK(served_.WaitUntil([](const auto& served) { return !served.empty(); }));
    ExchangePtr next;
    served_.Update([&](auto& served) {
      next = std::move(served.front());
      served.erase(served.begin());
    });
    return next;
  }
  ExchangePtr Ask(RawConnection& connection,
                  const std::string& request = "GET / HTTP/1.1\r\nHost: h\r\n\r\n") {
    EXPECT_TRUE(connection.Send(request));
    return Next();
  }
  static Box<bool> WatchClose(const ExchangePtr& exchange) {
    const Box<bool> closed;
    exchange->WhenClosed([closed] { closed.Set(true); });
    return closed;
  }
  static bool Happens(const Box<bool>& event) { return event.WaitUntil(std::identity()); }
  // Returns when the loop has handled all that was sent to it before.
  void AwaitLoop() {
    RawConnection other(port());
    Ask(other)->Respond({.body = "end"});
    EXPECT_THAT(other.ReceiveUntil("end"), EndsWith("end"));
  }

  // More than the buffers of a connection hold.
  const std::string huge_ = std::string(24 << 20, 'x');
  size_t max_body_bytes_ = 10;
  env::BatchGates gates_;
  Box<bool> was_gate_open_;
  Box<std::vector<ExchangePtr>> served_;
  std::unique_ptr<Server> server_;
};

TEST_F(HttpExchangeTest, ResponsesComeLaterAndInAnyOrder) {
  Start();
  RawConnection first(port());
  RawConnection second(port());
  const ExchangePtr slow =
      Ask(first, "POST /a%2F?b HTTP/1.1\r\nHost: h\r\nX: y\r\nContent-Length: 2\r\n\r\nhi");
  EXPECT_EQ(slow->request().RawPath(), "/a%2F");
  EXPECT_EQ(slow->request().Header("x"), "y");
  EXPECT_EQ(slow->TakeBody(), "hi");
  EXPECT_THAT(slow->peer(), StartsWith("127.0.0.1:"));
  Ask(second)->Respond({.body = "quick"});
  EXPECT_THAT(second.ReceiveUntil("quick"), EndsWith("quick"));
  slow->Respond({201, "slow", "text/plain", {{"A", "b"}, {"Split", "x\r\nInjected: y"}}});
  EXPECT_THAT(first.ReceiveUntil("slow"),
              ::testing::MatchesRegex(
                  "HTTP/1.1 201 Created\r\nDate: [^\r]* GMT\r\nContent-Type: text/plain\r\n"
                  "A: b\r\nFixed: yes\r\nContent-Length: 4\r\n\r\nslow"));
}

TEST_F(HttpExchangeTest, ARelayHoldsItsGateOnlyWhileItServesRequests) {
  Start({.gates = &gates_});
  RawConnection connection(port());
  const ExchangePtr exchange = Ask(connection);
  EXPECT_FALSE(was_gate_open_.Get());
  const Box<bool> passed;
  gates_.requests.Pass([passed] { passed.Set(true); });
  EXPECT_TRUE(Happens(passed));
  {
    const env::WakeGate::Hold hold(&gates_.responses);
    exchange->Respond({.body = "late"});
  }
  EXPECT_THAT(connection.ReceiveUntil("late"), EndsWith("late"));
}

TEST_F(HttpExchangeTest, AnExchangeThatIsOverCannotTouchTheNextOne) {
  Start();
  RawConnection connection(port());
  const ExchangePtr first =
      Ask(connection, "GET /1 HTTP/1.1\r\nHost: h\r\n\r\nGET /2 HTTP/1.1\r\nHost: h\r\n\r\n");
  // This one arrives while the first is served.
  ASSERT_TRUE(connection.Send("GET /3 HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"));
  first->Respond({.body = "one"});
  const ExchangePtr second = Next();
  EXPECT_TRUE(first->is_closed());
  first->Respond({.body = "again"});
  first->Abort();
  EXPECT_FALSE(first->WriteAndWait("again"));
  EXPECT_TRUE(absl::IsCancelled(first->ReadBodyAndWait().status()));
  second->Respond({.status = 204, .body = "again"});
  Next()->Respond({.body = "three"});
  const std::string all = connection.ReceiveAll();
  EXPECT_THAT(all,
              ::testing::ContainsRegex("oneHTTP/1.1 204[^/]*/json[^0-9]*HTTP/1.1 200.*three$"));
  EXPECT_THAT(all, Not(HasSubstr("again")));
}

TEST_F(HttpExchangeTest, TheServiceLimitsBodiesAndWordsRefusals) {
  Start({.max_target_bytes = 20});
  const auto response_to = [&](const std::string& request) {
    RawConnection connection(port());
    EXPECT_TRUE(connection.Send(request));
    return connection.ReceiveAll();
  };
  const std::string early = response_to(
      "POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 11\r\n\r\n");
  EXPECT_THAT(early, StartsWith("HTTP/1.1 413"));
  EXPECT_THAT(early, EndsWith("refused: the body has more than 10 bytes"));
  EXPECT_THAT(response_to("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
                          "6\r\nabcdef\r\n5\r\nabcde\r\n0\r\n\r\n"),
              StartsWith("HTTP/1.1 413"));
  EXPECT_THAT(response_to("GET /" + std::string(20, 'a') + " HTTP/1.1\r\nHost: h\r\n\r\n"),
              EndsWith("refused: the path has more than 20 bytes"));
  EXPECT_TRUE(served_.Get().empty());
}

TEST_F(HttpExchangeTest, AStreamIsChunkedAndKeepsTheConnection) {
  Start();
  RawConnection connection(port());
  const ExchangePtr stream = Ask(connection);
  const Box<bool> closed = WatchClose(stream);
  stream->BeginStream({.body = "a"});
  EXPECT_THAT(connection.ReceiveUntil("1\r\na\r\n"), HasSubstr("Transfer-Encoding: chunked"));
  EXPECT_TRUE(stream->WriteAndWait(""));
  EXPECT_TRUE(stream->WriteAndWait("0123456789"));
  EXPECT_FALSE(closed.Get());
  stream->End();
  EXPECT_EQ(connection.ReceiveUntil("0\r\n\r\n"), "a\r\n0123456789\r\n0\r\n\r\n");
  EXPECT_TRUE(Happens(closed));

  const ExchangePtr head = Ask(connection, "HEAD / HTTP/1.1\r\nHost: h\r\n\r\n");
  head->BeginStream({.body = "hidden"});
  EXPECT_FALSE(head->WriteAndWait("hidden"));
  EXPECT_THAT(connection.ReceiveUntil("\r\n\r\n"), StartsWith("HTTP/1.1 200"));

  const ExchangePtr old = Ask(connection, "GET / HTTP/1.0\r\n\r\n");
  old->BeginStream({.body = "a"});
  old->Write("b");
  old->End();
  const std::string unchunked = connection.ReceiveAll();
  EXPECT_THAT(unchunked, StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(unchunked, EndsWith("no\r\n\r\nab"));
}

TEST_F(HttpExchangeTest, ADroppedStreamIsVisiblyIncomplete) {
  Start();
  RawConnection connection(port());
  Ask(connection)->BeginStream({.body = "a"});
  EXPECT_THAT(connection.ReceiveAll(), EndsWith("1\r\na\r\n"));
}

TEST_F(HttpExchangeTest, WithoutChunksOnlyAnIncompleteStreamEndsWithAReset) {
  Start();
  for (const bool is_complete : {false, true}) {
    RawConnection connection(port());
    const ExchangePtr stream = Ask(connection, "GET / HTTP/1.0\r\n\r\n");
    stream->BeginStream({.body = "first"});
    ASSERT_THAT(connection.ReceiveUntil("first"), EndsWith("first"));
    is_complete ? stream->End() : stream->Abort();
    errno = 0;
    connection.ReceiveAll();
    EXPECT_EQ(errno == ECONNRESET, !is_complete);
  }
}

TEST_F(HttpExchangeTest, AClientThatSendsAllBeforeItReadsGetsTheRefusal) {
  Start({.request_timeout = std::chrono::hours(1)});
  const std::string request = fmt::format(
      "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: {}\r\n\r\n{}", huge_.size(), huge_);
  RawConnection connection(port());
  EXPECT_TRUE(connection.Send(request));
  EXPECT_THAT(connection.ReceiveAll(), EndsWith("refused: the body has more than 10 bytes"));
}

TEST_F(HttpExchangeTest, AWriteIsDoneOnlyWhenTheClientReads) {
  Start();
  RawConnection connection(port());
  const ExchangePtr stream = Ask(connection, "GET / HTTP/1.0\r\n\r\n");
  stream->BeginStream({});
  const Box<bool> written;
  stream->Write(huge_, [written, stream](bool sent) {
    written.Set(sent);
    stream->End();
  });
  AwaitLoop();
  EXPECT_FALSE(written.Get());
  EXPECT_TRUE(connection.ReceiveAll().ends_with(huge_));
  EXPECT_TRUE(written.Get());
}

TEST_F(HttpExchangeTest, AnIdleStreamNoticesThatItsClientLeft) {
  Start();
  auto connection = std::make_unique<RawConnection>(port());
  const ExchangePtr stream = Ask(*connection);
  const Box<bool> closed = WatchClose(stream);
  stream->BeginStream({.body = "a"});
  connection->ReceiveUntil("1\r\na\r\n");
  connection.reset();
  EXPECT_TRUE(Happens(closed));
  EXPECT_TRUE(stream->is_closed());
  EXPECT_FALSE(stream->WriteAndWait("b"));
}

TEST_F(HttpExchangeTest, AClientThatFallsBehindIsDisconnected) {
  Start({.request_timeout = std::chrono::hours(1)});
  RawConnection connection(port());
  const ExchangePtr stream = Ask(connection);
  stream->BeginStream({.body = huge_});
  EXPECT_FALSE(stream->WriteAndWait("more"));
  EXPECT_TRUE(stream->is_closed());
}

TEST_F(HttpExchangeTest, UnsentResponsesAreBoundedInMemory) {
  Start({.request_timeout = std::chrono::hours(1), .max_unsent_bytes = 1 << 20});
  RawConnection connection(port());
  Ask(connection)->Respond({.body = huge_});
  AwaitLoop();
  AwaitLoop();
  EXPECT_LT(connection.ReceiveAll().size(), huge_.size());
}

TEST_F(HttpExchangeTest, SeveralLoopsShareTheLimitOfConnections) {
  Start({.max_connections = 2, .loops = 4});
  RawConnection busy(port());
  const ExchangePtr waiting = Ask(busy);
  RawConnection idle(port());
  Ask(idle)->Respond({.body = "done"});
  ASSERT_THAT(idle.ReceiveUntil("done"), EndsWith("done"));
  // Its own loop and the next two have no connection to close.
  RawConnection newcomer(port());
  const ExchangePtr admitted = Ask(newcomer);
  EXPECT_TRUE(idle.AwaitClose());
  EXPECT_TRUE(RawConnection(port()).AwaitClose());
  waiting->Respond({.body = "late"});
  EXPECT_THAT(busy.ReceiveUntil("late"), EndsWith("late"));
}

TEST_F(HttpExchangeTest, TheSlowestReaderOfAllLoopsIsDropped) {
  // Either response fits by itself, and the two do not, whatever the sockets take.
  Start({.request_timeout = std::chrono::hours(1), .max_unsent_bytes = 52 << 20, .loops = 2});
  RawConnection slowest(port());
  const ExchangePtr larger = Ask(slowest);
  RawConnection slow(port());
  const ExchangePtr smaller = Ask(slow);
  const Box<bool> dropped = WatchClose(larger);
  larger->BeginStream({.body = huge_ + huge_});
  for (int i = 0; i < 4; ++i) AwaitLoop();
  EXPECT_FALSE(dropped.Get());
  smaller->BeginStream({.body = huge_});
  EXPECT_TRUE(Happens(dropped));
  for (int i = 0; i < 4; ++i) AwaitLoop();
  EXPECT_FALSE(smaller->is_closed());
}

TEST_F(HttpExchangeTest, TheLargestRequestOfAllLoopsIsDropped) {
  max_body_bytes_ = 8 << 20;
  Start({.request_timeout = std::chrono::hours(1), .max_request_bytes = 3 << 20, .loops = 4});
  const auto begin = [](RawConnection& connection, size_t bytes) {
    connection.Send(fmt::format("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: {}\r\n\r\n{}",
                                bytes + 1, std::string(bytes, 'x')));
  };
  // Buffers grow by doubling, so that the first holds at most 3 MiB, and any other less than it.
  RawConnection largest(port());
  begin(largest, 1400 << 10);
  std::vector<std::unique_ptr<RawConnection>> others(4);
  for (auto& other : others) {
    other = std::make_unique<RawConnection>(port());
    begin(*other, 500 << 10);
  }
  EXPECT_THAT(largest.ReceiveUntil("later"), StartsWith("HTTP/1.1 503"));
}

TEST_F(HttpExchangeTest, OnlyAStalledClientTimesOut) {
  Start({.request_timeout = std::chrono::milliseconds(500)});
  RawConnection idle(port());
  const ExchangePtr quiet = Ask(idle);
  quiet->BeginStream({});
  RawConnection reader(port());
  const ExchangePtr download = Ask(reader);
  const Box<bool> closed = WatchClose(download);
  download->BeginStream({.body = huge_});
  RawConnection writer(port());
  const ExchangePtr upload = Ask(writer, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\n");
  EXPECT_TRUE(absl::IsCancelled(upload->ReadBodyAndWait().status()));
  EXPECT_TRUE(Happens(closed));
  EXPECT_TRUE(quiet->WriteAndWait("still here"));
}

TEST_F(HttpExchangeTest, ABodyIsReadOnlyOnDemand) {
  Start({.max_request_bytes = 1 << 20});
  RawConnection connection(port());
  const ExchangePtr upload = Ask(
      connection,
      fmt::format("PUT / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: {}\r\n\r\n",
                  huge_.size()));
  const Box<bool> sent;
  std::thread sender([&] {
    EXPECT_EQ(connection.ReceiveUntil("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    sent.Set(connection.Send(huge_));
  });
  std::string body = upload->ReadBodyAndWait().value();
  AwaitLoop();
  EXPECT_FALSE(sent.Get());
  for (std::string piece = "?"; !piece.empty(); body += piece) {
    piece = upload->ReadBodyAndWait().value();
    EXPECT_LE(piece.size(), 16u << 10);
  }
  sender.join();
  EXPECT_TRUE(body == huge_);
  upload->Respond({.body = "done"});
  EXPECT_THAT(connection.ReceiveAll(), EndsWith("done"));
}

TEST_F(HttpExchangeTest, BodyAndResponseStreamAtOnce) {
  Start();
  RawConnection connection(port());
  const ExchangePtr both =
      Ask(connection, "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n");
  both->BeginStream({.body = both->ReadBodyAndWait().value()});
  EXPECT_THAT(connection.ReceiveUntil("ab\r\n"), EndsWith("2\r\nab\r\n"));
  ASSERT_TRUE(connection.Send("nonsense\r\n"));
  EXPECT_EQ(both->ReadBodyAndWait().status(),
            absl::InvalidArgumentError("the chunk size is not a number"));
}

TEST_F(HttpExchangeTest, ATruncatedBodyIsAnError) {
  Start();
  auto connection = std::make_unique<RawConnection>(port());
  const ExchangePtr upload =
      Ask(*connection, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nab");
  connection.reset();
  EXPECT_EQ(upload->ReadBodyAndWait().value(), "ab");
  EXPECT_TRUE(absl::IsCancelled(upload->ReadBodyAndWait().status()));
}

TEST_F(HttpExchangeTest, AnUnreadBodyIsNeverTakenForARequest) {
  Start();
  RawConnection connection(port());
  Ask(connection, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nab")
      ->Respond({.body = "whole"});
  EXPECT_THAT(connection.ReceiveUntil("whole"), Not(HasSubstr("Connection: close")));
  Ask(connection, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 18\r\n\r\n")->Respond({403, ""});
  ASSERT_TRUE(connection.Send("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  EXPECT_THAT(connection.ReceiveAll(), HasSubstr("Connection: close"));
  EXPECT_TRUE(served_.Get().empty());
}

TEST_F(HttpExchangeTest, ExchangesOutliveTheServer) {
  Start();
  RawConnection connection(port());
  const ExchangePtr stream = Ask(connection);
  const Box<bool> closed = WatchClose(stream);
  stream->BeginStream({});
  server_.reset();
  EXPECT_TRUE(closed.Get());
  EXPECT_FALSE(stream->WriteAndWait("late"));
  EXPECT_TRUE(WatchClose(stream).Get());
}

TEST_F(HttpExchangeTest, TlsWithoutAuthoritiesAsksForNoCertificate) {
  const tls::Pki pki("exchange");
  const tls::Files files = pki.Issue("web");
  metrics::Registry registry;
  Start({.identity = std::make_shared<const tls::Identity>(
             tls::Files{"", files.cert, files.key, /*has_ca=*/false}, &registry)});
  const std::string body(100'000, 'x');
  std::thread responder([&] {
    const ExchangePtr stream = Next();
    stream->BeginStream({.body = body});
    EXPECT_TRUE(stream->WriteAndWait("end"));
    stream->End();
  });
  TlsClient client(port());
  // The server would refuse it if it asked.
  client.Show(tls::Pki("stranger").Make("stranger"));
  EXPECT_TRUE(client.Ask("GET / HTTP/1.0\r\n\r\n").ends_with(body + "end"));
  responder.join();
  server_.reset();
}

TEST_F(HttpExchangeTest, WithoutChunksOnlyACompleteStreamEndsWithCloseNotify) {
  const tls::Pki pki("exchange");
  const tls::Files files = pki.Issue("web");
  metrics::Registry registry;
  Start({.identity = std::make_shared<const tls::Identity>(
             tls::Files{"", files.cert, files.key, /*has_ca=*/false}, &registry)});
  for (const bool is_complete : {false, true}) {
    std::thread responder([&] {
      const ExchangePtr stream = Next();
      stream->BeginStream({.body = "first"});
      is_complete ? stream->End() : stream->Abort();
    });
    TlsClient client(port());
    client.Ask("GET / HTTP/1.0\r\n\r\n");
    responder.join();
    EXPECT_EQ(client.got_close_notify(), is_complete);
  }
  server_.reset();
}

}  // namespace
}  // namespace flotilla::http
