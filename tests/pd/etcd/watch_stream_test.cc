#include "pd/etcd/watch_stream.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "pd/etcd/global_config_api.h"
#include "pd/etcd/meta_storage_api.h"
#include "tests/pd/leader_fixture.h"
#include "tests/pd/stream_control.h"
#include "tikv/global_config.pb.h"

namespace flotilla::pd {
namespace {

template <typename Api, typename Request, typename Response>
struct Client {
  Client(const Api* api, KeyHistory* history)
      : control(std::make_shared<RecordingControl>()),
        stream(std::make_shared<WatchStream<Api, Request, Response>>(api, history, control)) {}
  ~Client() { stream->OnClosed(absl::CancelledError("the client went away")); }

  void Send(Request request) { stream->OnIncoming(&request); }
  std::optional<Response> Next() {
    Response response;
    if (!stream->FillNext(&response)) return std::nullopt;
    return response;
  }

  const std::shared_ptr<RecordingControl> control;
  const std::shared_ptr<rpc::StreamHandler> stream;
};

class WatchStreamTest : public LeaderFixture {
 protected:
  using KeyClient =
      Client<MetaStorageApi, meta_storagepb::WatchRequest, meta_storagepb::WatchResponse>;
  using ConfigClient =
      Client<GlobalConfigApi, pdpb::WatchGlobalConfigRequest, pdpb::WatchGlobalConfigResponse>;

  void Put(const std::string& key, const std::string& value) {
    meta::v1::Command command;
    auto& change = *command.mutable_change_etcd()->add_changes();
    change.set_key(key);
    change.set_value(value);
    ASSERT_TRUE(store_.Apply(command).ok());
  }

  MetaStorageApi storage_{&leadership_, &shared_keys_};
  GlobalConfigApi config_{&shared_keys_};
};

TEST_F(WatchStreamTest, SendsChangesUntilTheClientDisconnects) {
  KeyClient client(&storage_, &store_.history());
  EXPECT_EQ(client.Next(), std::nullopt) << "nothing was asked yet";
  meta_storagepb::WatchRequest request;
  request.set_key("a");
  client.Send(request);
  EXPECT_EQ(client.Next(), std::nullopt);
  EXPECT_TRUE(client.stream->HasOutstanding());
  const int wakes = client.control->wakes;
  Put("b", "other");
  EXPECT_EQ(client.control->wakes, wakes);
  Put("a", "1");
  EXPECT_EQ(client.control->wakes, wakes + 1);
  const auto response = client.Next();
  ASSERT_TRUE(response.has_value());
  ASSERT_EQ(response->events_size(), 1);
  EXPECT_EQ(response->events(0).kv().value(), "1");
  EXPECT_EQ(client.Next(), std::nullopt);
}

TEST_F(WatchStreamTest, ADroppedRevisionEndsTheWatchWithDataCompacted) {
  Put("/global/config/a", "1");
  store_.history().Reset(store_.reader().Cluster()->etcd_revision());
  ConfigClient client(&config_, &store_.history());
  pdpb::WatchGlobalConfigRequest request;
  request.set_revision(1);
  client.Send(request);
  const auto response = client.Next();
  ASSERT_TRUE(response.has_value());
  EXPECT_EQ(response->header().error().type(), pdpb::DATA_COMPACTED);
  ASSERT_TRUE(client.control->closed.has_value());
  EXPECT_EQ(client.control->closed->code(), absl::StatusCode::kOutOfRange);
  EXPECT_EQ(client.Next(), std::nullopt);
}

TEST_F(WatchStreamTest, DeletedConfigurationComesWithItsLastValue) {
  Put("/global/config/a", "1");
  Put("/global/other", "2");
  meta::v1::Command command;
  command.mutable_change_etcd()->add_changes()->set_key("/global/config/a");
  command.mutable_change_etcd()->mutable_changes(0)->set_deletes(true);
  ASSERT_TRUE(store_.Apply(command).ok());
  ConfigClient client(&config_, &store_.history());
  pdpb::WatchGlobalConfigRequest request;
  request.set_revision(2);
  client.Send(request);
  const auto response = client.Next();
  ASSERT_TRUE(response.has_value());
  ASSERT_EQ(response->changes_size(), 2);
  EXPECT_EQ(response->changes(0).payload(), "1");
  EXPECT_EQ(response->changes(1).kind(), pdpb::DELETE);
  EXPECT_EQ(response->changes(1).payload(), "1");
  EXPECT_EQ(response->revision(), 4);
}

TEST_F(WatchStreamTest, AMemberThatDoesNotLeadSendsWatchersOfKeysAway) {
  StepDown();
  KeyClient client(&storage_, &store_.history());
  meta_storagepb::WatchRequest request;
  request.set_key("a");
  client.Send(request);
  EXPECT_EQ(client.control->closed, NotLeaderStatus());
}

}  // namespace
}  // namespace flotilla::pd
