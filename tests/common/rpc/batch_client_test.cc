// BatchCommands over loopback: coalescing, many in flight, deadlines, broken and returning servers.

#include "common/rpc/batch_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "common/env/wake_gate.h"
#include "common/errors/region_error.h"
#include "common/tcp/listen_socket.h"
#include "tests/common/rpc/echo_stream.h"
#include "tests/common/rpc/loopback.h"
#include "tests/support/await.h"

namespace flotilla::rpc {
namespace {

using Request = BatchClient::Request;
using Response = BatchClient::Response;

Request Get(const std::string& key) {
  Request request;
  request.mutable_rawget()->set_key(key);
  return request;
}

class BatchClientTest : public ::testing::Test {
 protected:
  void StartServer(ServerOptions options = {}) {
    server_ = std::make_unique<TestServer>(options);
    server_->server().AddStream({"tikvpb.Tikv/BatchCommands", auth::kClients},
                                [this](std::shared_ptr<StreamControl> control) {
                                  auto stream =
                                      std::make_shared<EchoStream>(std::move(control), counts_);
                                  stream_.Set(stream);
                                  return stream;
                                });
    server_->Start();
  }

  void Connect(BatchClientOptions options = {}) {
    batch_ = std::make_unique<BatchClient>(&client_.loop(), client_.pool().Get(server_->address()),
                                           options, env::Random(1));
  }

  void TearDown() override {
    batch_.reset();
    stream_.Set(nullptr);
  }

  using Results = Box<std::vector<absl::StatusOr<Response>>>;

  Results Send(Request request, env::Duration timeout = kTestDeadline) {
    Results results;
    batch_->Send(std::move(request), timeout, [results](absl::StatusOr<Response> result) mutable {
      results.Update([&](auto& all) { all.push_back(std::move(result)); });
    });
    return results;
  }

  absl::StatusOr<Response> Await(const Results& results) {
    if (!results.WaitUntil([](const auto& all) { return !all.empty(); })) {
      return absl::InternalError("the test's deadline is over");
    }
    EXPECT_EQ(results.Get().size(), 1u);
    return results.Get().front();
  }

  // A request opens a new stream, once the wait after a broken one is over.
  bool IsAnsweredAgain() {
    return flotilla::Await(kTestDeadline, [this] { return Await(Send(Get("again"))).ok(); });
  }

  env::BatchGates gates_;
  Box<EchoStream::Counts> counts_;
  Box<std::shared_ptr<EchoStream>> stream_;
  std::unique_ptr<TestServer> server_;
  TestClient client_;
  std::unique_ptr<BatchClient> batch_;
};

TEST_F(BatchClientTest, AnswersFindTheirRequests) {
  StartServer();
  Connect();
  std::vector<Results> results;
  for (int i = 0; i < 100; ++i) results.push_back(Send(Get(std::to_string(i))));
  for (int i = 0; i < 100; ++i) {
    const absl::StatusOr<Response> response = Await(results[i]);
    ASSERT_TRUE(response.ok()) << response.status();
    EXPECT_EQ(response->rawget().value(), std::to_string(i));
  }
  EXPECT_EQ(batch_->pending(), 0u);
}

TEST_F(BatchClientTest, RequestsOfOneHoldTravelInOneMessage) {
  StartServer();
  Connect({.backoff = {}, .gates = &gates_});
  const auto await_loop = [this] {
    const Box<bool> has_run;
    client_.loop().Post([has_run] { has_run.Set(true); });
    ASSERT_TRUE(has_run.WaitUntil(std::identity()));
  };
  await_loop();
  BatchClient ungated(&client_.loop(), client_.pool().Get(server_->address()), {}, env::Random(2));
  Results last;
  {
    const env::WakeGate::Hold hold(&gates_.requests);
    Send(Get("first"));
    // A round trip, in which the first request would be sent without the gate.
    const Box<bool> is_answered;
    ungated.Send(Get("other"), kTestDeadline, [is_answered](auto) { is_answered.Set(true); });
    ASSERT_TRUE(is_answered.WaitUntil(std::identity()));
    last = Send(Get("last"));
  }
  ASSERT_TRUE(Await(last).ok());
  ASSERT_TRUE(counts_.WaitUntil([](const auto& counts) { return counts.requests == 3; }));
  EXPECT_EQ(counts_.Get().batches, 2u);
}

TEST_F(BatchClientTest, ManyGetsTravelInSeveralMessagesAndAsManyPutsInOne) {
  StartServer();
  Connect();
  const auto messages_for = [this](const Request& request) {
    constexpr size_t kRequests = 256;
    counts_.Set({});
    client_.loop().Post([this, request] {
      for (size_t i = 0; i < kRequests; ++i) Send(request);
    });
    EXPECT_TRUE(counts_.WaitUntil([](const auto& all) { return all.requests == kRequests; }));
    EXPECT_TRUE(flotilla::Await(kTestDeadline, [this] { return batch_->pending() == 0; }));
    return counts_.Get().batches;
  };
  Request put;
  put.mutable_rawput()->set_key("a");
  EXPECT_EQ(messages_for(Get("a")), 2u);
  EXPECT_EQ(messages_for(put), 1u);
}

// The loop goes on when the result is set to false.
Box<bool> Block(EventLoop& loop) {
  Box<bool> is_blocked;
  loop.Post([is_blocked] {
    is_blocked.Set(true);
    EXPECT_TRUE(is_blocked.WaitUntil(std::logical_not()));
  });
  EXPECT_TRUE(is_blocked.WaitUntil(std::identity()));
  return is_blocked;
}

TEST_F(BatchClientTest, RequestsCausedByAnswersOnSeveralConnectionsTravelInOneMessage) {
  constexpr size_t kOthers = 3;
  StartServer();
  Connect();
  Send(Get("hold"));
  ASSERT_TRUE(counts_.WaitUntil([](const auto& all) { return all.held == 1; }));
  const auto travel_together = [this] {
    counts_.Set({});
    std::vector<std::unique_ptr<BatchClient>> others;
    std::vector<std::shared_ptr<EchoStream>> streams;
    for (size_t i = 1; i <= kOthers; ++i) {
      others.push_back(std::make_unique<BatchClient>(&client_.loop(),
                                                     client_.pool().NewChannel(server_->address()),
                                                     BatchClientOptions(), env::Random(i)));
      others.back()->Send(Get("hold"), kTestDeadline, [this](auto) { Send(Get("next")); });
      EXPECT_TRUE(counts_.WaitUntil([i](const auto& all) { return all.held == i; }));
      streams.push_back(stream_.Get());
    }
    const Box<bool> is_client_blocked = Block(client_.loop());
    for (const auto& stream : streams) server_->loop().Post([stream] { stream->AnswerHeld(); });
    EXPECT_TRUE(counts_.WaitUntil([](const auto& all) { return all.written >= kOthers; }));
    // In one process, the server's thread would read the client's sockets too.
    const Box<bool> is_server_blocked = Block(server_->loop());
    is_client_blocked.Set(false);
    EXPECT_TRUE(flotilla::Await(kTestDeadline, [this] { return batch_->pending() > kOthers; }));
    is_server_blocked.Set(false);
    EXPECT_TRUE(flotilla::Await(kTestDeadline, [this] { return batch_->pending() == 1; }));
    return counts_.Get().batches == kOthers + 1;
  };
  // Now and then the client's polls find only events of the server's sockets.
  EXPECT_TRUE(flotilla::Await(kTestDeadline, travel_together));
}

TEST_F(BatchClientTest, CallbacksRunWhileTheGateOfResponsesIsHeld) {
  StartServer();
  Connect({.backoff = {}, .gates = &gates_});
  const Box<std::string> order;
  batch_->Send(Get("a"), kTestDeadline, [this, order](auto) {
    gates_.responses.Pass([order] { order.Update([](auto& text) { text += "woken"; }); });
    order.Update([](auto& text) { text += "called, "; });
  });
  ASSERT_TRUE(order.WaitUntil([](const auto& text) { return text.size() == 13; }));
  EXPECT_EQ(order.Get(), "called, woken");
}

TEST_F(BatchClientTest, AHoldMayOutliveTheClientAndItsLoop) {
  StartServer();
  const env::WakeGate::Hold hold(&gates_.requests);
  const Box<bool> has_ended;
  TestClient other;
  BatchClient(&other.loop(), other.pool().Get(server_->address()),
              {.backoff = {}, .gates = &gates_}, env::Random(2))
      .Send(Get("hold"), kTestDeadline, [has_ended](auto) { has_ended.Set(true); });
  EXPECT_TRUE(has_ended.WaitUntil(std::identity()));
}

TEST_F(BatchClientTest, HundredThousandInFlight) {
  StartServer();
  Connect();
  constexpr int kRequests = 100'000;
  struct Tally {
    int right = 0;
    int wrong = 0;
  };
  Box<Tally> tally;
  for (int i = 0; i < kRequests; ++i) {
    std::string key = std::to_string(i);
    Request request = Get(key);
    batch_->Send(std::move(request), kTestDeadline,
                 [tally, key = std::move(key)](absl::StatusOr<Response> result) mutable {
                   const bool right = result.ok() && result->rawget().value() == key;
                   tally.Update([right](Tally& t) { ++(right ? t.right : t.wrong); });
                 });
  }
  ASSERT_TRUE(tally.WaitUntil([](const Tally& t) { return t.right + t.wrong == kRequests; }));
  EXPECT_EQ(tally.Get().wrong, 0);
  // They went in far fewer messages than there were requests.
  EXPECT_EQ(counts_.Get().requests, size_t{kRequests});
  EXPECT_LT(counts_.Get().batches, size_t{kRequests} / 10);
}

TEST_F(BatchClientTest, UnknownCommandIsUnimplemented) {
  StartServer();
  Connect();
  Request request;
  request.mutable_rawput()->set_key("k");
  const absl::StatusOr<Response> response = Await(Send(std::move(request)));
  EXPECT_TRUE(absl::IsUnimplemented(response.status())) << response.status();
}

TEST_F(BatchClientTest, RequestThatWasSentAndNotAnsweredInTimeIsUndetermined) {
  StartServer();
  Connect();
  // The time may end before the request is sent, and its outcome is then known.
  bool was_sent = false;
  for (env::Duration time = std::chrono::microseconds(1); !was_sent; time *= 4) {
    const absl::Status status = Await(Send(Get("hold"), time)).status();
    EXPECT_EQ(batch_->pending(), 0u);
    ASSERT_TRUE(Await(Send(Get("next"))).ok());
    was_sent = counts_.Get().held > 0;
    ASSERT_EQ(errors::IsUndetermined(status), was_sent) << status;
  }
}

TEST_F(BatchClientTest, BrokenStreamFailsWhatIsPendingAsUndetermined) {
  StartServer();
  Connect();
  std::vector<Results> held;
  for (int i = 0; i < 10; ++i) held.push_back(Send(Get("hold")));
  ASSERT_TRUE(counts_.WaitUntil([](const auto& counts) { return counts.held == 10; }));
  stream_.Get()->control()->Close(absl::UnavailableError("the test ends it"));
  for (const Results& results : held) {
    const absl::StatusOr<Response> response = Await(results);
    EXPECT_TRUE(errors::IsUndetermined(response.status())) << response.status();
  }
  EXPECT_TRUE(IsAnsweredAgain());
}

TEST_F(BatchClientTest, UnreachableServerFailsRequestsAsNeverSent) {
  StartServer();
  Connect();
  server_->Stop(std::chrono::seconds(0));
  Await(Send(Get("notices the broken stream"))).IgnoreError();
  for (int i = 0; i < 3; ++i) {
    const absl::StatusOr<Response> response = Await(Send(Get("k")));
    EXPECT_TRUE(absl::IsUnavailable(response.status())) << response.status();
    EXPECT_FALSE(errors::IsUndetermined(response.status()));
  }
}

TEST_F(BatchClientTest, BeforeTheNextAttemptToConnectRequestsAreRefusedAtOnce) {
  StartServer();
  Connect({.backoff = {.first = std::chrono::hours(1), .max = std::chrono::hours(1)}});
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  server_->Stop(std::chrono::seconds(0));
  Await(Send(Get("notices the broken stream"))).IgnoreError();
  for (int i = 0; i < 3; ++i) {
    const absl::StatusOr<Response> response = Await(Send(Get("k")));
    EXPECT_TRUE(absl::IsUnavailable(response.status())) << response.status();
  }
}

TEST_F(BatchClientTest, AfterAFailureRequestsDoNotWaitForAnAddressThatIsSilent) {
  StartServer();
  TestClient patient({.quick_attempt = std::chrono::hours(1)});
  const std::string address = server_->address();
  batch_ = std::make_unique<BatchClient>(&patient.loop(), patient.pool().Get(address),
                                         BatchClientOptions(), env::Random(1));
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  server_->Stop(std::chrono::seconds(0));
  server_.reset();
  const auto silent = tcp::Listen(address);
  ASSERT_TRUE(silent.ok()) << silent.status();
  EXPECT_TRUE(flotilla::Await(kTestDeadline, [this] {
    const absl::Status status = Await(Send(Get("k"))).status();
    return absl::IsUnavailable(status) && absl::StrContains(status.message(), "has not accepted");
  }));
  batch_.reset();
}

TEST_F(BatchClientTest, ServerThatComesBackIsUsedAgain) {
  StartServer();
  Connect();
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  ServerOptions options;
  options.listen_address = server_->address();
  server_->Stop(std::chrono::seconds(0));
  StartServer(options);
  EXPECT_TRUE(IsAnsweredAgain());
}

TEST_F(BatchClientTest, TooManyPendingAreRefused) {
  StartServer();
  BatchClientOptions options;
  options.max_pending = 2;
  Connect(options);
  const Results first = Send(Get("hold")), second = Send(Get("hold"));
  const Results third = Send(Get("k"));
  ASSERT_EQ(third.Get().size(), 1u) << "refused before Send returns";
  EXPECT_TRUE(absl::IsResourceExhausted(third.Get().front().status()));
}

TEST_F(BatchClientTest, DestructionEndsWhatIsPending) {
  StartServer();
  Connect();
  const Results held = Send(Get("hold"));
  ASSERT_TRUE(counts_.WaitUntil([](const auto& counts) { return counts.held == 1; }));
  batch_.reset();
  const absl::StatusOr<Response> response = Await(held);
  EXPECT_TRUE(errors::IsUndetermined(response.status())) << response.status();
  EXPECT_TRUE(counts_.WaitUntil([](const auto& counts) { return counts.closed == 1; }));
}

TEST_F(BatchClientTest, DrainingServerEndsAQuietStream) {
  StartServer();
  Connect();
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  const env::SystemClock clock;
  const env::Instant begin = clock.Now();
  server_->Stop(std::chrono::seconds(15));
  EXPECT_LT(clock.Now() - begin, std::chrono::seconds(10));
  EXPECT_EQ(counts_.Get().closed, 1u);
}

TEST_F(BatchClientTest, WhatADrainingServerDidNotReadWasNotExecuted) {
  StartServer();
  Connect();
  ASSERT_TRUE(Await(Send(Get("last"))).ok());
  const Results unread = Send(Get("k"));
  server_->Stop(std::chrono::seconds(15));
  const absl::StatusOr<Response> response = Await(unread);
  EXPECT_TRUE(absl::IsUnavailable(response.status())) << response.status();
  EXPECT_FALSE(errors::IsUndetermined(response.status())) << response.status();
  EXPECT_EQ(counts_.Get().requests, 1u);
}

TEST_F(BatchClientTest, ADrainingServerWaitsForNoClientThatNeverFallsSilent) {
  StartServer();
  Connect();
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  Box<bool> stopped;
  std::thread stopping([this, stopped] {
    const env::SystemClock clock;
    const env::Instant begin = clock.Now();
    server_->Stop(std::chrono::seconds(12));
    EXPECT_LT(clock.Now() - begin, std::chrono::seconds(9));
    stopped.Set(true);
  });
  while (!stopped.Get()) {
    const absl::StatusOr<Response> response = Await(Send(Get("k")));
    EXPECT_FALSE(errors::IsUndetermined(response.status())) << response.status();
  }
  stopping.join();
}

// gRPC cancels streams that arrive during its shutdown, without the mark "not executed".
TEST_F(BatchClientTest, AfterARefusalRequestsWaitUntilAStreamIsServed) {
  StartServer();
  Connect();
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  ServerOptions options;
  options.listen_address = server_->address();
  server_->Stop(std::chrono::seconds(15));
  counts_.Update([](EchoStream::Counts& counts) { counts.to_cancel = 2; });
  StartServer(options);
  EXPECT_TRUE(flotilla::Await(kTestDeadline, [this] {
    const absl::Status status = Await(Send(Get("k"))).status();
    EXPECT_FALSE(errors::IsUndetermined(status)) << status;
    return status.ok();
  }));
  EXPECT_EQ(counts_.Get().to_cancel, 0u);
}

TEST_F(BatchClientTest, WhatADrainingServerOwesIsUndeterminedInTheEnd) {
  StartServer();
  Connect();
  const Results held = Send(Get("hold"));
  ASSERT_TRUE(counts_.WaitUntil([](const auto& counts) { return counts.held == 1; }));
  server_->Stop(std::chrono::milliseconds(300));
  const absl::StatusOr<Response> response = Await(held);
  EXPECT_TRUE(errors::IsUndetermined(response.status())) << response.status();
}

TEST_F(BatchClientTest, TooManyStreamsAreRefused) {
  ServerOptions options;
  options.max_streams = 1;
  StartServer(options);
  Connect();
  ASSERT_TRUE(Await(Send(Get("k"))).ok());
  const std::unique_ptr<BatchClient> first = std::move(batch_);
  Connect();
  const absl::StatusOr<Response> refused = Await(Send(Get("k")));
  EXPECT_TRUE(absl::IsUnavailable(refused.status())) << refused.status();
  EXPECT_FALSE(errors::IsUndetermined(refused.status())) << refused.status();
  batch_ = nullptr;
  EXPECT_EQ(counts_.Get().requests, 1u);
}

}  // namespace
}  // namespace flotilla::rpc
