// A store's server with TLS, and callers with certificates.
#ifndef FLOTILLA_TESTS_COMMON_RPC_TLS_FIXTURE_H_
#define FLOTILLA_TESTS_COMMON_RPC_TLS_FIXTURE_H_

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/process.h"
#include "common/rpc/stream.h"
#include "common/transport/raft_receiver.h"
#include "flotilla/raft.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tests/common/tls/log_lines.h"
#include "tests/common/tls/pki.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {

class GreetingApi {
 public:
  void RawGet(const kvrpcpb::RawGetRequest& /*request*/, kvrpcpb::RawGetResponse* response,
              Done done) {
    response->set_value("hello");
    std::move(done)(absl::OkStatus());
  }
};

// Sends nothing; tells how the stream ended.
class SilentStream final : public ClientStreamHandler {
 public:
  std::unique_ptr<Message> NewIncoming() const override {
    return std::make_unique<raft::v1::ExchangeResponse>();
  }
  std::unique_ptr<Message> NewOutgoing() const override {
    return std::make_unique<raft::v1::CheckedBatch>();
  }
  void OnIncoming(Message* /*message*/) override {}
  bool FillNext(Message* /*message*/) override { return false; }
  void OnClosed(const absl::Status& status) override { ended_.Set(status); }

  Box<std::optional<absl::Status>> ended_;
};

// A client whose identity is in files.
struct Caller {
  Caller(const tls::Files& files, metrics::Registry* registry)
      : identity(std::make_shared<tls::Identity>(files, registry)),
        client(ChannelOptions{.identity = identity}) {}
  std::shared_ptr<tls::Identity> identity;
  TestClient client;
};

class TlsTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { TakeGrpcLog(); }

  tls::Guard GuardOf(const tls::Files& files) {
    config::Security security = lists_;
    security.ca = files.ca;
    security.cert = files.cert;
    security.key = files.key;
    return tls::Guard(security, tls::Role::kStore, &registry_);
  }

  // A store's server, by the certificate in those files.
  void StartServer(const tls::Files& files, ServerOptions options = {}) {
    ASSERT_NE(tikvpb::BatchCommandsRequest::descriptor(), nullptr);
    guard_ = GuardOf(files);
    options.guard = guard_;
    server_ = std::make_unique<TestServer>(options);
    server_->server().Bind({"tikvpb.Tikv/RawGet", auth::kClients}, &GreetingApi::RawGet, &api_);
    server_->server().AddStream({"flotilla.raft.v1.RaftTransport/Exchange", auth::kStores},
                                receiver_.acceptor());
    server_->Start();
  }
  void StartServer() { StartServer(pki_.Issue("flotilla-store")); }

  absl::Status Get(Caller& caller) { return Get(caller.client); }
  absl::Status Get(TestClient& client) {
    Box<std::vector<absl::Status>> results;
    CallUnary<kvrpcpb::RawGetResponse>(
        &client.loop(), client.pool().Get(server_->address()), "tikvpb.Tikv/RawGet",
        kvrpcpb::RawGetRequest(), {}, [results](absl::StatusOr<kvrpcpb::RawGetResponse> got) {
          results.Update([&](auto& all) { all.push_back(got.status()); });
        });
    EXPECT_TRUE(results.WaitUntil([](const auto& all) { return !all.empty(); }));
    return results.Get().front();
  }

  LogLines log_;
  const tls::Pki pki_{"rpc"};
  metrics::Registry registry_;
  // Who has which role.
  config::Security lists_;
  tls::Guard guard_;
  GreetingApi api_;
  RaftReceiver receiver_{StoreId(1), ClusterId(1), [](net::Envelope /*envelope*/) {}, &registry_};
  std::unique_ptr<TestServer> server_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_TESTS_COMMON_RPC_TLS_FIXTURE_H_
