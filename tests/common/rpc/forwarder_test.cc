// A client, a proxy and a target over loopback, with TLS.
#include "common/rpc/forwarder.h"

#include <gmock/gmock.h>

#include "common/errors/region_error.h"
#include "common/rpc/batch_client.h"
#include "common/rpc/caller_check.h"
#include "tests/common/rpc/tls_fixture.h"

namespace flotilla::rpc {
namespace {

using ::testing::HasSubstr;

// Answers each get with the name of its caller, unless it is to hold them.
class NamingStream final
    : public TypedStreamHandler<tikvpb::BatchCommandsRequest, tikvpb::BatchCommandsResponse> {
 public:
  NamingStream(std::string caller, Box<int> executed)
      : caller_(std::move(caller)), executed_(std::move(executed)) {}
  bool HasOutstanding() override { return holds_ || !answers_.request_ids().empty(); }
  void OnClosed(const absl::Status&) override {}

 private:
  void OnMessage(tikvpb::BatchCommandsRequest* batch) override {
    for (int i = 0; i < batch->requests_size(); ++i) {
      if (batch->requests(i).has_rawget()) executed_.Update([](int& count) { ++count; });
      holds_ |= batch->requests(i).rawget().key() == "hold";
      answers_.add_request_ids(batch->request_ids(i));
      answers_.add_responses()->mutable_rawget()->set_value(caller_);
    }
  }
  bool Fill(tikvpb::BatchCommandsResponse* batch) override {
    if (!holds_) batch->Swap(&answers_);
    return !batch->request_ids().empty();
  }

  const std::string caller_;
  const Box<int> executed_;
  tikvpb::BatchCommandsResponse answers_;
  bool holds_ = false;
};

class ForwarderTest : public TlsTest {
 public:
  void NameCaller(const kvrpcpb::RawGetRequest&, kvrpcpb::RawGetResponse* response, Admitted call) {
    response->set_value(call.caller->name);
    std::move(call.done)(absl::OkStatus());
  }

 protected:
  using Answers = Box<std::vector<absl::StatusOr<std::string>>>;

  void StartBoth(const ForwardingLimits& limits = {}, bool is_enabled = true) {
    const Method get{"tikvpb.Tikv/RawGet", auth::kClients, /*is_thread_safe=*/true};
    const Method batch{"tikvpb.Tikv/BatchCommands", auth::kClients, /*is_thread_safe=*/true};
    target_.server().Bind(get, &ForwarderTest::NameCaller, this);
    target_.server().AddStream(batch, [this](const auto& control) {
      return std::make_shared<NamingStream>(control->caller()->name, executed_);
    });
    target_.server().AddStream({"flotilla.raft.v1.RaftTransport/Exchange", auth::kStores},
                               receiver_.acceptor());
    target_.Start();
    const Forwarder::Targets targets = {{target_.address(), Forwarder::Target::kPacedPeer}};
    std::make_shared<Forwarder>(
        Forwarder::Parts{&proxy_.loop(), &pool_, &registry_, "to",
                         [](const auto& address) { return address == "self"; },
                         [targets](const auto& done) { done(targets); }, is_enabled, limits})
        ->Bind(proxy_.server());
    proxy_.server().Bind(get, &GreetingApi::RawGet, &api_);
    proxy_.server().AddStream(batch, nullptr);
    proxy_.Start();
  }

  std::shared_ptr<Channel> Detour(const std::string& to) {
    return std::make_shared<Channel>(to, app_.client.pool().Get(proxy_.address()));
  }
  std::shared_ptr<Channel> WithHeaders(Headers headers) {
    return std::make_shared<Channel>(app_.client.pool().Get(proxy_.address()), std::move(headers));
  }
  BatchClient StreamOn(const std::shared_ptr<Channel>& channel) {
    return {&app_.client.loop(), channel, {}, env::Random(1)};
  }
  static absl::StatusOr<std::string> First(const Answers& answers) {
    CHECK(answers.WaitUntil([](const auto& all) { return !all.empty(); }));
    return answers.Get().front();
  }
  absl::StatusOr<std::string> Ask(const std::shared_ptr<Channel>& channel, size_t bytes = 1) {
    kvrpcpb::RawGetRequest request;
    request.set_key(std::string(bytes, 'k'));
    const Answers answers;
    CallUnary<kvrpcpb::RawGetResponse>(&app_.client.loop(), channel, "tikvpb.Tikv/RawGet", request,
                                       {kTestDeadline}, [answers](const auto& got) {
                                         got.ok() ? answers.Set({got->value()})
                                                  : answers.Set({got.status()});
                                       });
    return First(answers);
  }
  static Answers Send(BatchClient& stream, const std::string& key) {
    BatchClient::Request request;
    request.mutable_rawget()->set_key(key);
    Answers answers;
    stream.Send(request, kTestDeadline, [answers](const auto& got) {
      got.ok() ? answers.Set({got->rawget().value()}) : answers.Set({got.status()});
    });
    return answers;
  }
  static void ExpectRefusal(const absl::StatusOr<std::string>& answer, const char* reason) {
    EXPECT_TRUE(WasNotExecuted(answer.status())) << answer.status();
    EXPECT_THAT(answer.status().ToString(), HasSubstr(reason));
  }

  const tls::Guard store_ = GuardOf(pki_.Issue("flotilla-store"));
  Box<int> executed_;
  ChannelPool pool_{{.identity = store_.identity}};
  TestServer target_{{.guard = store_}};
  TestServer proxy_{{.guard = store_}, /*threads=*/2};
  Caller app_{pki_.Issue("flotilla-client"), &registry_};
};

TEST_F(ForwarderTest, TheTargetSeesTheOriginalCaller) {
  StartBoth();
  for (const auto& channel :
       {Detour(target_.address()), WithHeaders({{"to", "https://" + target_.address()}})}) {
    EXPECT_EQ(Ask(channel).value_or(""), "flotilla-client");
    BatchClient stream = StreamOn(channel);
    EXPECT_EQ(First(Send(stream, "k")).value_or(""), "flotilla-client");
  }
  EXPECT_EQ(Ask(WithHeaders({{"to", "self"}})).value_or(""), "hello");
}

TEST_F(ForwarderTest, ACallerGetsNeitherTheProxysRightsNorThoseThatItClaims) {
  StartBoth();
  const auto stream = std::make_shared<SilentStream>();
  app_.client.loop().OpenStream(Detour(target_.address()),
                                "flotilla.raft.v1.RaftTransport/Exchange", stream);
  EXPECT_TRUE(stream->ended_.WaitUntil(
      [](const auto& end) { return end.has_value() && absl::IsPermissionDenied(*end); }));
  const auth::CallerPtr admin = auth::Identify(nullptr, {{"flotilla-admin"}, "1"});
  const Headers claim = HeadersForCaller(admin.get(), "");
  ExpectRefusal(Ask(WithHeaders(claim)), "may not forward");
  const auth::CallerPtr store =
      auth::Identify(nullptr, {{"flotilla-store"}, "2", tls::Role::kStore});
  EXPECT_FALSE(ForwardedCaller(*store, claim[0].second, {lists_, tls::Role::kPd}).ok());
}

TEST_F(ForwarderTest, OnlyMembersAreTargets) {
  StartBoth();
  StartServer();
  ExpectRefusal(Ask(Detour(server_->address())), "no peer of this server");
}

TEST_F(ForwarderTest, ItCanBeTurnedOff) {
  StartBoth({}, /*is_enabled=*/false);
  ExpectRefusal(Ask(WithHeaders({{"to", target_.address()}})), "server.forwarding");
}

TEST_F(ForwarderTest, RateMemoryAndCallsAreBounded) {
  StartBoth({.calls = 2, .bytes = 0, .bytes_per_second = 1});
  const auto detour = Detour(target_.address());
  ExpectRefusal(Ask(detour, 1 << 20), "MiB of forwarded messages");
  EXPECT_TRUE(Ask(detour).ok());
  ExpectRefusal(Ask(detour), "before its deadline");
  const auto budget = std::make_shared<ForwardingBudget>(ForwardingLimits{.calls = 1},
                                                         &proxy_.loop().clock(), &registry_);
  const auto share = budget->Take("app");
  EXPECT_TRUE(share.ok() && !budget->Take("app").ok());
}

TEST_F(ForwarderTest, AProxyThatStopsCallsNoExecutedRequestUnsent) {
  StartBoth();
  BatchClient held = StreamOn(Detour(target_.address()));
  const Answers unknown = Send(held, "hold");
  ASSERT_TRUE(executed_.WaitUntil([](int count) { return count == 1; }));
  BatchClient busy = StreamOn(Detour(target_.address()));
  ASSERT_TRUE(First(Send(busy, "k")).ok());
  std::vector<Answers> sent(2000);
  for (Answers& answers : sent) answers = Send(busy, std::string(10'000, 'k'));
  proxy_.Stop(kTestDeadline);
  EXPECT_TRUE(errors::IsUndetermined(First(unknown).status()));
  int possible = 2;
  for (const Answers& answers : sent)
    possible += First(answers).ok() || errors::IsUndetermined(First(answers).status());
  EXPECT_LE(executed_.Get(), possible);
}

TEST_F(ForwarderTest, AStreamToAFrozenTargetEnds) {
  StartBoth();
  BatchClient stream = StreamOn(WithHeaders({{"to", target_.address()}}));
  ASSERT_TRUE(First(Send(stream, "k")).ok());
  Box<bool> thaws;
  Box<bool> is_frozen;
  target_.loop().Post([thaws, is_frozen] {
    is_frozen.Set(true);
    EXPECT_TRUE(thaws.WaitUntil(std::identity()));
  });
  ASSERT_TRUE(is_frozen.WaitUntil(std::identity()));
  EXPECT_THAT(First(Send(stream, "k")).status().ToString(),
              HasSubstr("does not answer the forwarding server"));
  thaws.Set(true);
}

}  // namespace
}  // namespace flotilla::rpc
