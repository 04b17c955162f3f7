// The stream of BatchCommands over loopback names the client that holds garbage collection back.
#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "common/rpc/batch_client.h"
#include "store/service/kv_service.h"
#include "tests/common/rpc/loopback.h"
#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

TEST(ReaderNameTest, AStreamNamesItsClientIfItReadsAnOldSnapshot) {
  const env::SystemClock clock;
  DirectRegion region(ApiVersion::kV2);
  DirectTxns txns(&region);
  SnapshotReaders readers(&clock, &txns.safe_points);
  TxnReader reader(region.dependencies, region.limits,
                   {.safe_ts = {}, .prepare_at_leader = {}, .readers = &readers});
  metrics::Registry metrics;
  TxnApi api(region.dependencies, region.limits,
             {&reader, &txns.scheduler, &txns.version, &txns.safe_points, &metrics, {}});
  env::BatchGates gates;
  rpc::InFlight in_flight{{.requests = 4096, .bytes = 1 << 20}, &metrics};
  rpc::TestServer server{rpc::ServerOptions{.in_flight = &in_flight}};
  BindKvService(server.server(), {region.api.get(), &api, &gates}, &in_flight,
                std::make_shared<CommandMetrics>(&clock, &metrics, std::chrono::milliseconds(0)));
  server.Start();
  readers.OnRead(100);
  readers.EndWindow();
  rpc::TestClient client;
  rpc::BatchClient batch(&client.loop(), client.pool().Get(server.address()), {}, env::Random(1));
  for (const uint64_t version : {200u, 100u}) {
    // It names no region, so it is refused before it reads.
    rpc::BatchClient::Request request;
    request.mutable_scan()->set_version(version);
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
