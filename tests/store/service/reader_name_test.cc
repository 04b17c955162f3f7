// The stream of BatchCommands over loopback names the client that holds garbage collection back.
#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "common/rpc/batch_client.h"
#include "tests/common/rpc/loopback.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

TEST(ReaderNameTest, AStreamNamesItsClientIfItReadsAnOldSnapshot) {
  DirectRegion region(ApiVersion::kV2);
  DirectTxns txns(&region);
  SnapshotReaders& readers = txns.readers;
  rpc::TestServer server{rpc::ServerOptions()};
  region.parts->entrance.Bind(server.server());
  server.Start();
  readers.OnRead(100);
  readers.EndWindow();
  rpc::TestClient client;
  rpc::BatchClient batch(&client.loop(), client.pool().Get(server.address()), {}, env::Random(1));
  for (const uint64_t version : {200u, 100u}) {
    rpc::BatchClient::Request request;
    request.mutable_scan()->set_version(version);
    region.FillContext(request.mutable_scan()->mutable_context());
    rpc::Box<bool> answered;
    batch.Send(std::move(request), rpc::kTestDeadline,
               [answered](const auto& response) { answered.Set(response.ok()); });
    EXPECT_TRUE(answered.WaitUntil([](bool is_answered) { return is_answered; }));
    EXPECT_EQ(readers.List().at(0).caller.starts_with("127.0.0.1:"), version == 100);
  }
  server.Stop(std::chrono::seconds(1));
}

}  // namespace
}  // namespace flotilla::store
