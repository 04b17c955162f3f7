// A simulated cluster with a reader of feeds, and with single requests of feeds to its stores.
#ifndef FLOTILLA_TESTS_SIM_SCENARIOS_FEED_CLUSTER_H_
#define FLOTILLA_TESTS_SIM_SCENARIOS_FEED_CLUSTER_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/feed/feed.h"
#include "tests/sim/node/txn_process.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {

template <typename Events>
std::vector<std::string> TextsOf(const Events& events, size_t prefix_bytes) {
  std::vector<std::string> texts;
  for (const feed::v1::Event& event : events) {
    const std::string& rest = event.end_key().empty() ? event.value() : event.end_key();
    texts.push_back(absl::StrCat(feed::v1::Event::Kind_Name(event.kind()), " ",
                                 event.key().substr(prefix_bytes), " ",
                                 rest.substr(event.end_key().empty() ? 0 : prefix_bytes)));
  }
  return texts;
}

class FeedTest : public TxnClusterTest {
 protected:
  using Event = feed::v1::Event;
  template <typename Request, typename Response>
  struct FeedCall {
    Request request;
    Response response;
    bool is_done = false;
  };
  using ReadCall = FeedCall<feed::v1::ReadRequest, feed::v1::ReadResponse>;
  using WaitCall = FeedCall<feed::v1::WaitRequest, feed::v1::WaitResponse>;

  void TearDown() override {
    process_.reset();
    raw_.reset();
    TxnClusterTest::TearDown();
  }

  // --- Single requests for the keys below "m" ---------------------------------------------------
  std::shared_ptr<ReadCall> BeginRead(StoreNode& store, Timestamp after,
                                      const feed::v1::Bookmark& bookmark = {}) {
    auto call = std::make_shared<ReadCall>();
    feed::v1::ReadRequest& request = call->request;
    Address(store, left_, *request.mutable_context());
    request.mutable_context()->set_replica_read(!ViewOn(store, left_)->IsLedHere());
    request.mutable_range()->set_start_key(Key(""));
    request.mutable_range()->set_end_key(Key("m"));
    request.set_transactional(true);
    request.set_after(after);
    request.set_version(Now());
    request.set_may_resolve_less(true);
    request.set_max_bytes(1 << 20);
    *request.mutable_bookmark() = bookmark;
    store.core().txns().feeds().Read(request, &call->response,
                                     [call](const absl::Status&) { call->is_done = true; });
    return call;
  }
  feed::v1::ReadResponse ReadAfter(Timestamp after, const feed::v1::Bookmark& bookmark = {}) {
    const auto call = BeginRead(Leader(left_), after, bookmark);
    EXPECT_TRUE(RunUntil([&] { return call->is_done; }));
    return call->response;
  }
  static std::vector<std::string> In(const feed::v1::ReadResponse& response) {
    EXPECT_TRUE(IsOk(response));
    return TextsOf(response.events(), 4);
  }
  // For the keys below "c".
  std::shared_ptr<WaitCall> BeginWait(const feed::v1::ReadResponse& last, uint64_t ms) {
    auto call = std::make_shared<WaitCall>();
    feed::v1::WaitRequest& request = call->request;
    Address(Leader(left_), left_, *request.mutable_context());
    request.mutable_context()->set_cluster_id(cluster_->clients()[0]->pd().cluster_id().value());
    request.mutable_range()->set_start_key(Key(""));
    request.mutable_range()->set_end_key(Key("c"));
    *request.mutable_bookmark() = last.bookmark();
    request.set_after(last.resolved());
    request.set_wait_ms(ms);
    Leader(left_).core().txns().feeds().Wait(
        request, &call->response, {[call](const absl::Status&) { call->is_done = true; }});
    return call;
  }

  // --- A client's feed of the whole keyspace ----------------------------------------------------
  client::ClientOptions ClientOptions() {
    client::ClientOptions options;
    // A feed must not end because its client is full.
    options.max_in_flight = 1;
    options.pd_addresses = {cluster_->pd().front()->host()};
    return options;
  }
  void Open(feed::Options options) {
    bool is_connected = false;
    process_ = std::make_unique<TxnProcess>(&cluster_->world(), &cluster_->fabric(), "reader",
                                            ClientOptions(), env::Random(1),
                                            [&](TxnProcess&) { is_connected = true; });
    process_->UseKeyspace(KeyspaceId(1));
    ASSERT_TRUE(RunUntil([&] { return is_connected; }));
    options.progress_interval = std::chrono::milliseconds(500);
    feed_ = feed::Feed::Open(client::RangeSource::Of(process_->txn().engine()), options).value();
  }
  void TakeBatch() {
    const std::optional<feed::Batch> batch = feed_->Take().value();
    if (!batch.has_value()) return;
    for (const Event& event : batch->events) {
      EXPECT_TRUE(event.kind() == Event::CURRENT || event.timestamp() > resolved_);
      events_.push_back(event);
    }
    EXPECT_GE(batch->resolved, resolved_);
    resolved_ = batch->resolved;
  }
  // What the feed has delivered since the last call, when it has resolved the present.
  std::vector<std::string> CatchUp() {
    const Timestamp present = Now();
    for (int look = 0; look < 1000 && resolved_ < present; ++look) {
      RunFor(std::chrono::milliseconds(10));
      TakeBatch();
    }
    EXPECT_GE(resolved_, present);
    return TextsOf(std::exchange(events_, {}), 0);
  }
  client::RawClient& RawClient(uint32_t keyspace) {
    raw_ = std::make_unique<ClientNode>(&cluster_->world(), &cluster_->fabric(), "raw",
                                        ClientNodeOptions{ClientOptions(), 0, KeyspaceId(keyspace)},
                                        env::Random(1));
    CHECK_OK(raw_->Connect());
    return raw_->raw();
  }

  std::unique_ptr<TxnProcess> process_;
  std::unique_ptr<ClientNode> raw_;
  std::shared_ptr<feed::Feed> feed_;
  std::vector<Event> events_;
  Timestamp resolved_ = 0;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_SCENARIOS_FEED_CLUSTER_H_
