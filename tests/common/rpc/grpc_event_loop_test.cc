#include "common/rpc/grpc_event_loop.h"

#include <grpc/grpc.h>
#include <grpcpp/completion_queue.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/completion.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/rpc/raw_connection.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {
namespace {

class GrpcEventLoopTest : public ::testing::Test {
 protected:
  void SetUp() override { loop_.Start(); }
  void TearDown() override { loop_.Stop(); }

  env::SystemClock clock_;
  GrpcEventLoop loop_{"test", &clock_};
};

TEST_F(GrpcEventLoopTest, WhatWaitsForAPauseComesAfterWhatIsThere) {
  Box<std::string> order;
  loop_.Post([&] {
    loop_.RunBeforeWaiting([&] { order.Update([](std::string& o) { o += "C"; }); });
    order.Update([](std::string& o) { o += "A"; });
    loop_.Post([&] { order.Update([](std::string& o) { o += "B"; }); });
  });
  EXPECT_TRUE(order.WaitUntil([](const std::string& o) { return o.size() == 3; }));
  EXPECT_EQ(order.Get(), "ABC");
}

TEST_F(GrpcEventLoopTest, ABriefStageThatTheLoopWakesRunsOnIt) {
  struct Brief final : env::Stage {
    std::string_view name() const override { return "brief"; }
    bool is_brief() const override { return true; }
    bool RunOnce() override {
      on_loop.Set(loop->InLoopThread());
      return false;
    }
    GrpcEventLoop* loop = nullptr;
    Box<std::optional<bool>> on_loop;
  } stage;
  stage.loop = &loop_;
  env::ThreadScheduler scheduler(&clock_);
  env::Waker* const waker = scheduler.Add(&stage);
  scheduler.Start();
  // The stage's own thread takes the wake-ups that come before it sleeps.
  const env::Instant give_up = clock_.Now() + kTestDeadline;
  do {
    ASSERT_LT(clock_.Now(), give_up);
    stage.on_loop.Set(std::nullopt);
    loop_.Post([waker] { waker->Wake(); });
    ASSERT_TRUE(stage.on_loop.WaitUntil([](const auto& ran) { return ran.has_value(); }));
  } while (stage.on_loop.Get() != true);
  loop_.Stop();
}

TEST_F(GrpcEventLoopTest, WhatWaitsForAPauseIsNotKeptWaitingByALoopThatHasNone) {
  Box<std::optional<int>> rounds_before;
  int rounds = 0;  // Loop thread.
  std::function<void()> again = [&] {
    if (++rounds < 10'000 && !rounds_before.Get().has_value()) loop_.Post([&] { again(); });
  };
  loop_.Post([&] {
    loop_.RunBeforeWaiting([&] { rounds_before.Set(rounds); });
    again();
  });
  ASSERT_TRUE(rounds_before.WaitUntil([](const auto& r) { return r.has_value(); }));
  EXPECT_LT(*rounds_before.Get(), 100);
  loop_.Stop();  // One more round may wait, with references to what is here.
}

TEST_F(GrpcEventLoopTest, WhatWaitsForAPauseRunsWhenTheLoopStops) {
  Box<bool> ran;
  loop_.Post([&] { loop_.RunBeforeWaiting([ran] { ran.Set(true); }); });
  loop_.Stop();
  EXPECT_TRUE(ran.Get());
}

// It keeps an event in the loop's queue, as a flood of messages does. Loop thread only.
// An empty batch of a call is in the queue at once, while a current gRPC delivers an alarm later,
// from another thread.
class Flood final : public Completion, public grpc::internal::CompletionQueueTag {
 public:
  explicit Flood(GrpcEventLoop* loop)
      : loop_(loop),
        channel_(grpc_lame_client_channel_create("flood", GRPC_STATUS_UNAVAILABLE, "unused")),
        call_(grpc_channel_create_call(channel_, nullptr, GRPC_PROPAGATE_DEFAULTS,
                                       loop->queue()->cq(), grpc_slice_from_static_string("/flood"),
                                       nullptr, gpr_inf_future(GPR_CLOCK_MONOTONIC), nullptr)) {}
  ~Flood() override {
    grpc_call_unref(call_);
    grpc_channel_destroy(channel_);
  }

  void Start(int64_t events) {
    left = events;
    CompletionQueueTag* tag = this;
    EXPECT_EQ(grpc_call_start_batch(call_, nullptr, 0, tag, nullptr), GRPC_CALL_OK);
  }

  int64_t left = 0;

 private:
  bool FinalizeResult(void** tag, bool* /*ok*/) override {
    *tag = HandOver();
    return true;
  }
  void OnCompletion(bool /*ok*/) override {
    if (--left > 0 && !loop_->stopping()) Start(left);
  }

  GrpcEventLoop* const loop_;
  grpc_channel* const channel_;
  grpc_call* const call_;
};

// Returns how many of the events were still to come when a timer ran that listens.
int64_t LeftAfterListening(GrpcEventLoop& loop, int64_t events) {
  Flood flood(&loop);
  Box<std::optional<int64_t>> left;
  loop.Post([&] {
    flood.Start(events);
    loop.RunAfterListening({}, [&] { left.Set(flood.left); });
  });
  EXPECT_TRUE(left.WaitUntil([](const auto& value) { return value.has_value(); }));
  loop.Stop();
  return left.Get().value_or(-1);
}

TEST_F(GrpcEventLoopTest, ATimerThatListensComesAfterWhatHasArrived) {
  EXPECT_EQ(LeftAfterListening(loop_, 200), 0);
}

TEST_F(GrpcEventLoopTest, ATimerThatListensRunsDuringAnEndlessFlood) {
  EXPECT_GT(LeftAfterListening(loop_, INT64_MAX), 0);
}

TEST_F(GrpcEventLoopTest, ATimerThatListensRunsWhenTheLoopStops) {
  Box<bool> ran;
  loop_.RunAfterListening(std::chrono::hours(1), [ran] { ran.Set(true); });
  loop_.Stop();
  EXPECT_TRUE(ran.Get());
}

// Lets requests gather after each message, and notes how often its thread has slept until then.
class Refuser final
    : public TypedStreamHandler<tikvpb::BatchCommandsRequest, tikvpb::BatchCommandsResponse> {
 public:
  Refuser(std::shared_ptr<StreamControl> control, Box<std::vector<int64_t>> sleeps)
      : control_(std::move(control)), sleeps_(std::move(sleeps)) {}
  void OnClosed(const absl::Status& /*status*/) override {}

 protected:
  void OnMessage(tikvpb::BatchCommandsRequest* /*batch*/) override {
    control_->Gather();
    rusage usage = {};
    ASSERT_EQ(getrusage(RUSAGE_THREAD, &usage), 0);
    sleeps_.Update([&](std::vector<int64_t>& all) { all.push_back(usage.ru_nvcsw); });
  }
  bool Fill(tikvpb::BatchCommandsResponse* /*batch*/) override { return false; }

 private:
  const std::shared_ptr<StreamControl> control_;
  const Box<std::vector<int64_t>> sleeps_;
};

TEST_F(GrpcEventLoopTest, RequestsGatherOnlyAfterAllConnectionsWereRead) {
  // Any loop of the process would read the server's sockets.
  loop_.Stop();
  constexpr int kConnections = 64;
  const Box<std::vector<int64_t>> sleeps;
  const Box<int> streams;
  TestServer server;
  server.server().AddStream({"tikvpb.Tikv/BatchCommands", auth::kClients}, [&](auto control) {
    streams.Update([](int& count) { ++count; });
    return std::make_shared<Refuser>(std::move(control), sleeps);
  });
  server.Start();
  std::deque<RawConnection> clients;
  for (int i = 0; i < kConnections; ++i) {
    RawConnection& client = clients.emplace_back(server.port());
    ASSERT_TRUE(client.SayHello() && client.OpenStream("tikvpb.Tikv/BatchCommands"));
  }
  ASSERT_TRUE(streams.WaitUntil([](int count) { return count == kConnections; }));

  // The loop sends the messages itself, so all have arrived before it reads one. The second
  // message of a connection makes gRPC's next poll return empty.
  server.loop().Post([&] {
    for (RawConnection& client : clients)
      EXPECT_TRUE(client.SendMessage("") && client.SendMessage(""));
  });
  EXPECT_TRUE(
      sleeps.WaitUntil([](const auto& all) { return all.size() == size_t{2} * kConnections; }));
  server.Stop(std::chrono::seconds(0));
  ASSERT_FALSE(sleeps.Get().empty());
  EXPECT_LT(sleeps.Get().back() - sleeps.Get().front(), kConnections / 2);
}

// A stop does not wait for requests that are left to gather.
TEST_F(GrpcEventLoopTest, ALoopThatLetsRequestsGatherStops) {
  Box<bool> ran;
  loop_.Post([&] {
    loop_.Gather();
    ran.Set(true);
  });
  EXPECT_TRUE(ran.WaitUntil([](bool r) { return r; }));
  loop_.Stop();
}

}  // namespace
}  // namespace flotilla::rpc
